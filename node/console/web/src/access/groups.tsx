import { Plus, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { call, every } from '../lib/api';
import { time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { go, path } from '../lib/router';
import { access, words } from '../text';
import { Button, Card, Empty, Failure, Page } from '../ui/basic';
import { Confirm, Dialog } from '../ui/dialog';
import { Form, Text } from '../ui/form';
import { Table } from '../ui/table';
import { Permissions } from './permissions';
import { removeGroup } from './remove';

export function Groups() {
	const list = useLoad((signal) => every('iam/ListGroups', {}, 'Groups', signal), []);
	const [making, setMaking] = useState(false);
	const [name, set] = useState('');
	const make = useAction(async () => {
		await call('iam/CreateGroup', { GroupName: name });
		go(path('access', 'groups', name));
	});
	const button = (
		<Button kind="main" icon={Plus} onClick={() => setMaking(true)}>
			{access.newGroup}
		</Button>
	);
	return (
		<>
			<Failure of={list.error} />
			<Table
				label={access.groups}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(g) => g.GroupId ?? ''}
				tools={(list.data?.length ?? 0) > 0 && button}
				empty={
					<Empty title={access.noGroups}>
						<p>{access.noGroupsHint}</p>
						{button}
					</Empty>
				}
				columns={[
					{
						name: words.name,
						value: (g) => g.GroupName,
						show: (g) => <a href={path('access', 'groups', g.GroupName ?? '')}>{g.GroupName}</a>,
					},
					{ name: words.created, value: (g) => g.CreateDate, show: (g) => time(g.CreateDate) },
				]}
			/>
			{making && (
				<Dialog title={access.newGroup} close={() => setMaking(false)}>
					<Form
						action={access.newGroup}
						busy={make.busy}
						error={make.error}
						cancel={() => setMaking(false)}
						send={() => void make.run()}
					>
						<Text label={words.name} value={name} set={set} required />
					</Form>
				</Dialog>
			)}
		</>
	);
}

export function Group({ name }: { name: string }) {
	const members = useLoad((signal) => every('iam/GetGroup', { GroupName: name }, 'Users', signal), [name]);
	const [ending, setEnding] = useState(false);
	return (
		<Page
			title={name}
			trail={[[access.groups, '/access?tab=groups']]}
			actions={
				<Button icon={Trash2} onClick={() => setEnding(true)}>
					{access.deleteGroup}
				</Button>
			}
		>
			<Failure of={members.error} />
			<Permissions of={{ kind: 'group', name }} />
			<Card title={access.members}>
				{members.data?.length === 0 && <p class="quiet">{words.none}</p>}
				<ul class="plain-list">
					{members.data?.map((u) => (
						<li key={u.UserName}>
							<a href={path('access', 'users', u.UserName ?? '')}>{u.UserName}</a>
						</li>
					))}
				</ul>
			</Card>
			{ending && (
				<Confirm
					title={`${words.delete} ${name}`}
					action={access.deleteGroup}
					close={() => setEnding(false)}
					act={async () => {
						await removeGroup(name);
						go('/access?tab=groups');
					}}
				>
					<p>{access.deleteGroupAsk}</p>
				</Confirm>
			)}
		</Page>
	);
}
