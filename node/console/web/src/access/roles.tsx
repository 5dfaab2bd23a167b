import { Plus, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { call, every, session } from '../lib/api';
import { apply, change } from '../lib/changes';
import { time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { go, path } from '../lib/router';
import { access, words } from '../text';
import { Button, Card, Copied, Empty, Facts, Failure, Page } from '../ui/basic';
import { Confirm, Dialog } from '../ui/dialog';
import { Choice, Form, Text } from '../ui/form';
import { JSONEditor } from '../ui/lazy';
import { PolicyProblem, usePolicyCheck } from '../ui/policy';
import { Table } from '../ui/table';
import { readable } from './entity';
import { Permissions } from './permissions';
import { removeRole } from './remove';

export function Roles() {
	const list = useLoad((signal) => every('iam/ListRoles', {}, 'Roles', signal), []);
	const [making, setMaking] = useState(false);
	const button = (
		<Button kind="main" icon={Plus} onClick={() => setMaking(true)}>
			{access.newRole}
		</Button>
	);
	return (
		<>
			<Failure of={list.error} />
			<Table
				label={access.roles}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(r) => r.RoleId ?? ''}
				tools={(list.data?.length ?? 0) > 0 && button}
				empty={
					<Empty title={access.noRoles}>
						<p>{access.noRolesHint}</p>
						{button}
					</Empty>
				}
				columns={[
					{
						name: words.name,
						value: (r) => r.RoleName,
						show: (r) => <a href={path('access', 'roles', r.RoleName ?? '')}>{r.RoleName}</a>,
					},
					{ name: words.created, value: (r) => r.CreateDate, show: (r) => time(r.CreateDate) },
				]}
			/>
			{making && <NewRole close={() => setMaking(false)} />}
		</>
	);
}

const trust = (principal: object) =>
	JSON.stringify(
		{ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Principal: principal, Action: 'sts:AssumeRole' }] },
		null,
		2,
	);

function NewRole({ close }: { close: () => void }) {
	const account = session.get()?.account ?? '';
	const known: Record<string, string> = {
		ec2: trust({ Service: 'ec2.amazonaws.com' }),
		account: trust({ AWS: `arn:aws:iam::${account}:root` }),
	};
	const [name, setName] = useState('');
	const [who, setWho] = useState('ec2');
	const [doc, setDoc] = useState(known.ec2 ?? '');
	const problem = usePolicyCheck(doc, 'trust');
	const make = useAction(async () => {
		const role = { RoleName: name };
		const profile = { InstanceProfileName: name };
		const changes = [change('iam/CreateRole', { ...role, AssumeRolePolicyDocument: doc }, change('iam/DeleteRole', role))];
		if (who === 'ec2') {
			changes.push(
				change('iam/CreateInstanceProfile', profile, change('iam/DeleteInstanceProfile', profile)),
				change('iam/AddRoleToInstanceProfile', { ...profile, ...role }),
			);
		}
		await apply(changes);
		go(path('access', 'roles', name));
	});
	return (
		<Dialog title={access.newRole} close={close} wide>
			<Form action={access.newRole} busy={make.busy} error={make.error} cancel={close} send={() => void make.run()}>
				<Text label={words.name} value={name} set={setName} required />
				<Choice
					label={access.trusts}
					value={who}
					set={(w) => {
						setWho(w);
						setDoc(known[w] ?? doc);
					}}
					options={[
						['ec2', access.trustEC2],
						['account', access.trustAccount],
						['other', access.trustOther],
					]}
				/>
				<JSONEditor label={access.trustPolicy} value={doc} set={setDoc} />
				<PolicyProblem problem={problem} />
			</Form>
		</Dialog>
	);
}

export function Role({ name }: { name: string }) {
	const role = useLoad(async (signal) => (await call('iam/GetRole', { RoleName: name }, signal)).Role, [name]);
	const [ending, setEnding] = useState(false);
	return (
		<Page
			title={name}
			trail={[[access.roles, '/access?tab=roles']]}
			actions={
				<Button icon={Trash2} onClick={() => setEnding(true)}>
					{access.deleteRole}
				</Button>
			}
		>
			<Failure of={role.error} />
			{role.data && (
				<>
					<Card>
						<Facts
							rows={[
								['ARN', <Copied key="arn" text={role.data.Arn ?? ''} />],
								[words.created, time(role.data.CreateDate)],
								[access.lastUsed, time(role.data.RoleLastUsed?.LastUsedDate)],
							]}
						/>
					</Card>
					<Permissions of={{ kind: 'role', name }} />
					<Trust
						key={role.data.AssumeRolePolicyDocument}
						name={name}
						text={readable(role.data.AssumeRolePolicyDocument)}
						done={role.reload}
					/>
				</>
			)}
			{ending && (
				<Confirm
					title={`${words.delete} ${name}`}
					action={access.deleteRole}
					close={() => setEnding(false)}
					act={() => removeRole(name).then(() => go('/access?tab=roles'))}
				>
					<p>{access.deleteRoleAsk}</p>
				</Confirm>
			)}
		</Page>
	);
}

function Trust({ name, text, done }: { name: string; text: string; done: () => void }) {
	const [doc, set] = useState(text);
	const problem = usePolicyCheck(doc, 'trust');
	const save = useAction(async () => {
		await call('iam/UpdateAssumeRolePolicy', { RoleName: name, PolicyDocument: doc });
		done();
	});
	return (
		<Card title={access.trusts}>
			<Form action={words.save} busy={save.busy} error={save.error} disabled={doc === text} send={() => void save.run()}>
				<JSONEditor label={access.trustPolicy} value={doc} set={set} />
				<PolicyProblem problem={problem} />
			</Form>
		</Card>
	);
}
