import { useState } from 'preact/hooks';
import type { IamAccessKey, IamAccessKeyMetadata } from '../api.gen';
import { call, every, session } from '../lib/api';
import { ActionButtons, destructive, form, harmless } from '../resource/action';
import { stateColumn, timeColumn } from '../resource/columns';
import { Section } from '../resource/list';
import { access, shell, credentials as t, words } from '../text';
import { Card, Copied, Notice, Page } from '../ui/basic';
import { Text } from '../ui/form';
import { NewKey } from './users';

// Credentials manages the password and access keys of whoever is signed in. It reads nothing else, so it works for a
// user who may do only that.
export default function Credentials() {
	const who = session.use();
	const permanent = who?.root || who?.arn?.includes(':user/');
	return (
		<Page title={shell.credentials}>
			<p class="quiet">
				<Copied text={who?.arn ?? ''} />
			</p>
			{permanent ? (
				<>
					{who?.root ? <Notice>{t.rootHint}</Notice> : <Password />}
					<AccessKeys />
				</>
			) : (
				<Notice>{t.temporary}</Notice>
			)}
		</Page>
	);
}

function Password() {
	const [changed, setChanged] = useState(false);
	const change = form({
		name: t.change,
		initial: { OldPassword: '', NewPassword: '', repeated: '' },
		fields: (bind) => (
			<>
				<Text label={t.current} type="password" autocomplete="current-password" {...bind('OldPassword')} required />
				<Text label={t.new} type="password" autocomplete="new-password" {...bind('NewPassword')} required />
				<Text label={t.confirm} type="password" autocomplete="new-password" {...bind('repeated')} required />
			</>
		),
		submit: async ({ repeated, ...input }) => {
			setChanged(false);
			if (repeated !== input.NewPassword) {
				throw new Error(t.mismatch);
			}
			await call('iam/ChangePassword', input);
			setChanged(true);
		},
	});
	return (
		<Card title={t.password} actions={<ActionButtons actions={[change]} />}>
			{changed ? <Notice tone="good">{t.changed}</Notice> : <p class="quiet">{t.passwordHint}</p>}
		</Card>
	);
}

// Without a user name, IAM's operations on access keys apply to the caller.
function AccessKeys() {
	const [created, setCreated] = useState<IamAccessKey>();
	const create = async () => setCreated((await call('iam/CreateAccessKey', {})).AccessKey);
	const setStatus = (AccessKeyId: string, Status: string) => call('iam/UpdateAccessKey', { AccessKeyId, Status });
	const remove = async (AccessKeyId: string) => {
		await call('iam/DeleteAccessKey', { AccessKeyId });
		setCreated((key) => (key?.AccessKeyId === AccessKeyId ? undefined : key));
	};
	return (
		<>
			{created && <NewKey of={created} />}
			<Section<IamAccessKeyMetadata>
				title={access.keys}
				rows={(signal) => every('iam/ListAccessKeys', {}, 'AccessKeyMetadata', signal)}
				id={(k) => k.AccessKeyId ?? ''}
				columns={[
					{ name: access.accessKey, value: (k) => k.AccessKeyId },
					stateColumn((k) => k.Status),
					timeColumn(words.created, (k) => k.CreateDate),
				]}
				actions={[harmless(access.newKey, t.createEffect, create)]}
				rowActions={({ AccessKeyId: id = '', Status }) => [
					Status === 'Active'
						? destructive(access.deactivate, t.deactivateWarning(id), () => setStatus(id, 'Inactive'))
						: harmless(access.activate, t.activateEffect(id), () => setStatus(id, 'Active')),
					destructive(t.deleteKey, t.deleteWarning(id), () => remove(id)),
				]}
			/>
		</>
	);
}
