import { Plus } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { IamAccessKey } from '../api.gen';
import { call, every } from '../lib/api';
import { apply, change } from '../lib/changes';
import { time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { go, path, place, query } from '../lib/router';
import { access, words } from '../text';
import { Button, Copied, Empty, Failure, Notice } from '../ui/basic';
import { Dialog } from '../ui/dialog';
import { Choice, Form, Text, Tick } from '../ui/form';
import { Table } from '../ui/table';

const ofIAM = (e: { source: string }) => e.source === 'aws.iam';

export function Users() {
	const list = useLoad((signal) => every('iam/ListUsers', {}, 'Users', signal), [], { on: ofIAM });
	const making = place.use().query.has('new');
	const make = (
		<Button kind="main" icon={Plus} onClick={() => query({ new: '1' })}>
			{access.newUser}
		</Button>
	);
	return (
		<>
			<Failure of={list.error} />
			<Table
				label={access.users}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(u) => u.UserId ?? ''}
				sort={access.userName}
				tools={(list.data?.length ?? 0) > 0 && make}
				empty={
					<Empty title={access.noUsers}>
						<p>{access.noUsersHint}</p>
						{make}
					</Empty>
				}
				columns={[
					{
						name: access.userName,
						value: (u) => u.UserName,
						show: (u) => <a href={path('access', 'users', u.UserName ?? '')}>{u.UserName}</a>,
					},
					{ name: 'ARN', value: (u) => u.Arn, show: (u) => <code>{u.Arn}</code>, wide: true },
					{ name: words.created, value: (u) => u.CreateDate, show: (u) => time(u.CreateDate) },
				]}
			/>
			{making && <NewUser close={() => query({ new: undefined })} />}
		</>
	);
}

// What a new user can be given at once: policies of AWS.
const first: [string, string][] = [
	['', access.nothing],
	['ReadOnlyAccess', 'ReadOnlyAccess'],
	['AmazonS3FullAccess', 'AmazonS3FullAccess'],
	['AmazonEC2FullAccess', 'AmazonEC2FullAccess'],
	['PowerUserAccess', 'PowerUserAccess'],
	['AdministratorAccess', 'AdministratorAccess'],
];

function NewUser({ close }: { close: () => void }) {
	const [name, setName] = useState('');
	const [password, setPassword] = useState('');
	const [reset, setReset] = useState(true);
	const [policy, setPolicy] = useState('');
	const [withKey, setWithKey] = useState(false);
	const [key, setKey] = useState<IamAccessKey>();
	const make = useAction(async () => {
		const user = { UserName: name };
		const changes = [change('iam/CreateUser', user, change('iam/DeleteUser', user))];
		if (password) {
			const profile = { ...user, Password: password, PasswordResetRequired: reset };
			changes.push(change('iam/CreateLoginProfile', profile, change('iam/DeleteLoginProfile', user)));
		}
		if (policy) {
			const attachment = { ...user, PolicyArn: `arn:aws:iam::aws:policy/${policy}` };
			changes.push(change('iam/AttachUserPolicy', attachment, change('iam/DetachUserPolicy', attachment)));
		}
		if (withKey) {
			const run = async () => setKey((await call('iam/CreateAccessKey', user)).AccessKey);
			changes.push({ ...change('iam/CreateAccessKey', user), run });
		}
		await apply(changes);
		if (!withKey) {
			go(path('access', 'users', name));
		}
	});
	return (
		<Dialog title={access.newUser} close={close}>
			{key ? (
				<>
					<NewKey of={key} />
					<a href={path('access', 'users', name)}>{name}</a>
				</>
			) : (
				<Form action={access.newUser} busy={make.busy} error={make.error} cancel={close} send={() => void make.run()}>
					<Text label={access.userName} value={name} set={setName} required />
					<Choice label={access.permission} value={policy} set={setPolicy} options={first} />
					<Text
						label={access.password}
						hint={access.passwordHint}
						type="password"
						autocomplete="new-password"
						value={password}
						set={setPassword}
					/>
					{password && <Tick label={access.resetHint} value={reset} set={setReset} />}
					<Tick label={access.withKey} value={withKey} set={setWithKey} />
				</Form>
			)}
		</Dialog>
	);
}

// NewKey shows a new access key with its secret.
export function NewKey({ of }: { of: IamAccessKey }) {
	return (
		<Notice tone="warn" title={access.keyOnce}>
			<p>
				{access.accessKey}: <Copied text={of.AccessKeyId ?? ''} />
			</p>
			<p>
				{access.secret}: <Copied text={of.SecretAccessKey ?? ''} />
			</p>
		</Notice>
	);
}
