import { Plus, Trash2, X } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { IamAccessKey } from '../api.gen';
import { attempt, call, every } from '../lib/api';
import { apply, change } from '../lib/changes';
import { time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { go, path } from '../lib/router';
import { access, words } from '../text';
import { Button, Card, Copied, Facts, Failure, Loading, Page, State } from '../ui/basic';
import { Confirm, Dialog, useConfirm } from '../ui/dialog';
import { Choice, Form, Text, Tick } from '../ui/form';
import { TagEditor } from '../ui/tags';
import { Permissions } from './permissions';
import { deviceRemoval, removeUser } from './remove';
import { NewKey } from './users';

type Loaded = Awaited<ReturnType<typeof load>>;

async function load(UserName: string, signal?: AbortSignal) {
	const [user, keys, groups, profile, mfa, allGroups] = await Promise.all([
		call('iam/GetUser', { UserName }, signal),
		every('iam/ListAccessKeys', { UserName }, 'AccessKeyMetadata', signal),
		every('iam/ListGroupsForUser', { UserName }, 'Groups', signal),
		attempt('iam/GetLoginProfile', { UserName }, signal),
		attempt('iam/ListMFADevices', { UserName }, signal),
		attempt('iam/ListGroups', {}, signal),
	]);
	return {
		user: user.User,
		keys,
		groups,
		profile: profile?.LoginProfile,
		mfa: mfa?.MFADevices ?? [],
		allGroups: allGroups?.Groups ?? [],
	};
}

export function User({ name }: { name: string }) {
	const now = useLoad((signal) => load(name, signal), [name]);
	const [ending, setEnding] = useState(false);
	const u = now.data;
	const trail: [string, string][] = [[access.users, '/access']];
	return (
		<Page
			title={name}
			trail={trail}
			actions={
				<Button icon={Trash2} onClick={() => setEnding(true)}>
					{access.deleteUser}
				</Button>
			}
		>
			<Failure of={now.error} />
			{!u && now.loading && <Loading />}
			{u && (
				<>
					<Card>
						<Facts
							rows={[
								['ARN', <Copied key="arn" text={u.user?.Arn ?? ''} />],
								[words.created, time(u.user?.CreateDate)],
							]}
						/>
						<TagEditor
							tags={u.user?.Tags ?? []}
							save={async (Tags, TagKeys) => {
								const restore = change('iam/TagUser', { UserName: name, Tags: u.user?.Tags ?? [] });
								await apply([
									...(TagKeys.length > 0 ? [change('iam/UntagUser', { UserName: name, TagKeys }, restore)] : []),
									...(Tags.length > 0 ? [change('iam/TagUser', { UserName: name, Tags })] : []),
								]);
								now.reload();
							}}
						/>
					</Card>
					<Permissions of={{ kind: 'user', name }} />
					<div class="halves">
						<Membership name={name} u={u} done={now.reload} />
						<Keys name={name} u={u} done={now.reload} />
						<SignIn name={name} u={u} done={now.reload} />
						<Devices name={name} u={u} done={now.reload} />
					</div>
				</>
			)}
			{ending && u && (
				<Confirm
					title={access.deleteUser}
					action={access.deleteUser}
					close={() => setEnding(false)}
					act={async () => {
						await removeUser(name);
						go('/access');
					}}
				>
					<p>{access.deleteAsk(name)}</p>
				</Confirm>
			)}
		</Page>
	);
}

interface PartProps {
	name: string;
	u: Loaded;
	done: () => void;
}

function Membership({ name, u, done }: PartProps) {
	const others = u.allGroups.filter((g) => !u.groups.some((x) => x.GroupName === g.GroupName));
	const [group, set] = useState('');
	const act = useAction(async (GroupName: string) => {
		await call('iam/AddUserToGroup', { GroupName, UserName: name });
		done();
	});
	const [confirm, dialog] = useConfirm(done);
	const leave = (GroupName: string) =>
		confirm({
			title: access.leave(GroupName),
			action: words.remove,
			warning: access.groupWarning,
			act: () => call('iam/RemoveUserFromGroup', { GroupName, UserName: name }),
		});
	const chosen = (others.find((g) => g.GroupName === group) ?? others[0])?.GroupName ?? '';
	return (
		<Card title={access.memberOf}>
			{dialog}
			{u.groups.length === 0 && <p class="quiet">{words.none}</p>}
			<ul class="plain-list">
				{u.groups.map((g) => (
					<li key={g.GroupName} class="row">
						<a href={path('access', 'groups', g.GroupName ?? '')}>{g.GroupName}</a>
						<button
							type="button"
							class="icon-button"
							aria-label={access.leave(g.GroupName ?? '')}
							onClick={() => leave(g.GroupName ?? '')}
						>
							<X size={14} aria-hidden="true" />
						</button>
					</li>
				))}
			</ul>
			{others.length > 0 && (
				<Form action={access.join} busy={act.busy} error={act.error} send={() => void act.run(chosen)}>
					<Choice label={access.join} value={chosen} set={set} options={others.map((g) => g.GroupName ?? '')} />
				</Form>
			)}
		</Card>
	);
}

function Keys({ name, u, done }: PartProps) {
	const [made, setMade] = useState<IamAccessKey>();
	const make = useAction(async () => {
		setMade((await call('iam/CreateAccessKey', { UserName: name })).AccessKey);
		done();
	});
	const act = useAction(async (AccessKeyId: string) => {
		await call('iam/UpdateAccessKey', { UserName: name, AccessKeyId, Status: 'Active' });
		done();
	});
	const [confirm, dialog] = useConfirm(done);
	const deactivate = (AccessKeyId: string) =>
		confirm({
			title: `${access.deactivate} ${AccessKeyId}`,
			action: access.deactivate,
			warning: access.deactivateWarning,
			act: () => call('iam/UpdateAccessKey', { UserName: name, AccessKeyId, Status: 'Inactive' }),
		});
	const erase = (AccessKeyId: string) =>
		confirm({
			title: `${words.delete} ${AccessKeyId}`,
			action: words.delete,
			warning: access.keyWarning,
			act: () => call('iam/DeleteAccessKey', { UserName: name, AccessKeyId }),
		});
	return (
		<Card
			title={access.keys}
			actions={
				<Button icon={Plus} busy={make.busy} onClick={() => void make.run()}>
					{access.newKey}
				</Button>
			}
		>
			<Failure of={make.error ?? act.error} />
			{dialog}
			{made && <NewKey of={made} />}
			{u.keys.length === 0 && <p class="quiet">{words.none}</p>}
			<ul class="plain-list stack">
				{u.keys.map((k) => (
					<li key={k.AccessKeyId} class="row">
						<code>{k.AccessKeyId}</code>
						<State of={k.Status} />
						<Button kind="quiet" onClick={() => void (k.Status === 'Active' ? deactivate : act.run)(k.AccessKeyId ?? '')}>
							{`${k.Status === 'Active' ? access.deactivate : access.activate}`}
							<span class="hidden"> {k.AccessKeyId}</span>
						</Button>
						<button
							type="button"
							class="icon-button"
							aria-label={`${words.delete} ${k.AccessKeyId}`}
							onClick={() => erase(k.AccessKeyId ?? '')}
						>
							<Trash2 size={14} aria-hidden="true" />
						</button>
					</li>
				))}
			</ul>
		</Card>
	);
}

function SignIn({ name, u, done }: PartProps) {
	const [password, set] = useState('');
	const [reset, setReset] = useState(true);
	const save = useAction(async () => {
		const op = u.profile ? 'iam/UpdateLoginProfile' : 'iam/CreateLoginProfile';
		await call(op, { UserName: name, Password: password, PasswordResetRequired: reset });
		set('');
		done();
	});
	const [confirm, dialog] = useConfirm(done);
	const disable = () =>
		confirm({
			title: access.takePassword,
			action: access.takePassword,
			warning: access.passwordWarning,
			act: () => call('iam/DeleteLoginProfile', { UserName: name }),
		});
	return (
		<Card title={access.signIn}>
			<p>{u.profile ? access.hasPassword : access.noPassword}</p>
			<Form action={access.savePassword} busy={save.busy} error={save.error} disabled={!password} send={() => void save.run()}>
				<Text label={access.setPassword} type="password" autocomplete="new-password" value={password} set={set} />
				<Tick label={access.resetHint} value={reset} set={setReset} />
			</Form>
			{dialog}
			{u.profile && (
				<div>
					<Button kind="quiet" onClick={disable}>
						{access.takePassword}
					</Button>
				</div>
			)}
		</Card>
	);
}

function Devices({ name, u, done }: PartProps) {
	const [making, setMaking] = useState(false);
	const [confirm, dialog] = useConfirm(done);
	const take = (SerialNumber: string) =>
		confirm({
			title: `${words.remove} ${SerialNumber.split('/').pop()}`,
			action: words.remove,
			warning: access.mfaWarning,
			act: () => apply(deviceRemoval(name, SerialNumber)),
		});
	return (
		<Card
			title={access.mfa}
			actions={
				<Button icon={Plus} onClick={() => setMaking(true)}>
					{access.newMFA}
				</Button>
			}
		>
			{dialog}
			{u.mfa.length === 0 && <p class="quiet">{access.noMFA}</p>}
			<ul class="plain-list">
				{u.mfa.map((d) => (
					<li key={d.SerialNumber} class="row">
						<code>{d.SerialNumber?.split('/').pop()}</code>
						<button
							type="button"
							class="icon-button"
							aria-label={`${words.remove} ${d.SerialNumber}`}
							onClick={() => take(d.SerialNumber ?? '')}
						>
							<Trash2 size={14} aria-hidden="true" />
						</button>
					</li>
				))}
			</ul>
			{making && <NewDevice name={name} device={freeDeviceName(name, u)} close={() => setMaking(false)} done={done} />}
		</Card>
	);
}

// freeDeviceName returns a name that none of the user's MFA devices has.
function freeDeviceName(user: string, u: Loaded): string {
	const taken = u.mfa.map((d) => d.SerialNumber?.split('/').pop());
	let name = user;
	for (let n = 2; taken.includes(name); n++) {
		name = `${user}-${n}`;
	}
	return name;
}

function NewDevice({ name, device, close, done }: { name: string; device: string; close: () => void; done: () => void }) {
	const made = useLoad(async () => {
		// A device that was made and never enabled is of no use to anybody.
		for (const old of (await call('iam/ListVirtualMFADevices', { AssignmentStatus: 'Unassigned' })).VirtualMFADevices ?? []) {
			if (old.SerialNumber?.endsWith(`:mfa/${device}`)) {
				await call('iam/DeleteVirtualMFADevice', { SerialNumber: old.SerialNumber });
			}
		}
		return (await call('iam/CreateVirtualMFADevice', { VirtualMFADeviceName: device })).VirtualMFADevice;
	}, [name]);
	const [one, setOne] = useState('');
	const [two, setTwo] = useState('');
	const enable = useAction(async () => {
		await call('iam/EnableMFADevice', {
			UserName: name,
			SerialNumber: made.data?.SerialNumber ?? '',
			AuthenticationCode1: one,
			AuthenticationCode2: two,
		});
		done();
		close();
	});
	return (
		<Dialog title={access.newMFA} close={close}>
			<Failure of={made.error} />
			{made.data && (
				<Form action={access.newMFA} busy={enable.busy} error={enable.error} cancel={close} send={() => void enable.run()}>
					<p>{access.scan}</p>
					<img class="qr" src={`data:image/png;base64,${made.data.QRCodePNG}`} alt="" />
					<Copied text={atob(made.data.Base32StringSeed ?? '')} />
					<Text label={access.firstCode} inputMode="numeric" value={one} set={setOne} required />
					<Text label={access.secondCode} inputMode="numeric" value={two} set={setTwo} required />
				</Form>
			)}
		</Dialog>
	);
}
