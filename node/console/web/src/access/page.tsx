import { place } from '../lib/router';
import { access } from '../text';
import { Page } from '../ui/basic';
import { Tabs } from '../ui/tabs';
import { Group, Groups } from './groups';
import { Policies, Policy } from './policies';
import { Role, Roles } from './roles';
import { Simulator } from './simulator';
import { Trail } from './trail';
import { User } from './user';
import { Users } from './users';

export default function Access() {
	const [, kind, name] = place.use().parts;
	if (name) {
		switch (kind) {
			case 'users':
				return <User key={name} name={name} />;
			case 'groups':
				return <Group key={name} name={name} />;
			case 'roles':
				return <Role key={name} name={name} />;
			case 'policies':
				return <Policy key={name} arn={name} />;
		}
	}
	return (
		<Page title={access.title}>
			<Tabs
				label={access.tabs}
				tabs={[
					{ id: 'users', name: access.users, show: () => <Users /> },
					{ id: 'groups', name: access.groups, show: () => <Groups /> },
					{ id: 'roles', name: access.roles, show: () => <Roles /> },
					{ id: 'policies', name: access.policies, show: () => <Policies /> },
					{ id: 'simulator', name: access.simulator, show: () => <Simulator /> },
					{ id: 'trail', name: access.trail, show: () => <Trail /> },
				]}
			/>
		</Page>
	);
}
