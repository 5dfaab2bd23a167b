import { resource as t } from '../text';
import { Card, Copied } from '../ui/basic';
import { JSONEditor } from '../ui/lazy';
import { ActionButtons, destructive, form } from './action';
import { type Loader, LoadFailure, useResource } from './load';

interface Props {
	load: Loader<{ policy?: string }>;
	save: (policy: string) => Promise<unknown>;
	remove?: () => Promise<unknown>;
}

const blank = JSON.stringify({ Version: '2012-10-17', Statement: [] }, null, 2);

// ResourcePolicy shows and edits the policy that is attached to a resource.
export function ResourcePolicy({ load, save, remove }: Props) {
	const { data, error } = useResource(load);
	const policy = data?.policy && JSON.stringify(JSON.parse(data.policy), null, 2);
	const edit = form({
		name: t.editPolicy,
		edits: true,
		wide: true,
		initial: { policy: policy || blank },
		fields: (bind) => <JSONEditor label={t.policy} {...bind('policy')} />,
		submit: (v) => save(v.policy),
	});
	const drop = !!remove && destructive(t.deletePolicy, t.deletePolicyWarning, remove);
	return (
		<Card title={t.policy} actions={<ActionButtons actions={[!!data && edit, !!policy && drop]} />}>
			<LoadFailure of={error} />
			{policy ? <Copied text={policy} block /> : data && <p class="quiet">{t.noPolicy}</p>}
		</Card>
	);
}
