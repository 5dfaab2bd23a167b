import { Plus, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Account as AccountRow, Progress, Quota, RootKey } from '../api.gen';
import { operate, steps } from '../lib/api';
import { noteCommand, quoted } from '../lib/commands';
import { number, time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { go, path } from '../lib/router';
import { ActionButtons, destructive, harmless } from '../resource/action';
import { useResource } from '../resource/load';
import { access, cluster, words } from '../text';
import { Button, Card, Copied, Facts, Failure, Loading, Notice, Page, State } from '../ui/basic';
import { Confirm, Dialog } from '../ui/dialog';
import { Form, Text } from '../ui/form';
import { Table } from '../ui/table';

export function Accounts() {
	const list = useLoad((signal) => operate<AccountRow[]>('GET', 'accounts', undefined, signal), [], {
		on: (e) => e.account === 'cluster',
	});
	const [making, setMaking] = useState(false);
	return (
		<>
			<Failure of={list.error} />
			<Table
				label={cluster.accounts}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(a) => a.account_id}
				empty={<p>–</p>}
				tools={
					<Button kind="main" icon={Plus} onClick={() => setMaking(true)}>
						{cluster.newAccount}
					</Button>
				}
				columns={[
					{
						name: cluster.accountName,
						value: (a) => a.name,
						show: (a) => <a href={path('cluster', 'accounts', a.account_id)}>{a.name || a.account_id}</a>,
					},
					{ name: 'ID', value: (a) => a.account_id, show: (a) => <code>{a.account_id}</code> },
					{ name: words.state, value: (a) => a.state, show: (a) => <State of={a.state} /> },
					{ name: words.created, value: (a) => a.created, show: (a) => time(a.created), wide: true },
				]}
			/>
			{making && (
				<NewAccount
					close={() => {
						setMaking(false);
						list.reload();
					}}
				/>
			)}
		</>
	);
}

function ShownKey({ of }: { of: RootKey }) {
	return (
		<Notice tone="warn" title={cluster.rootKey}>
			<p>
				{access.accessKey}: <Copied text={of.access_key_id} />
			</p>
			<p>
				{access.secret}: <Copied text={of.secret_access_key} />
			</p>
		</Notice>
	);
}

function NewAccount({ close }: { close: () => void }) {
	const [name, set] = useState('');
	const [key, setKey] = useState<RootKey>();
	const make = useAction(async () => {
		setKey(await operate<RootKey>('POST', 'accounts', { name }));
		noteCommand(`hive account create ${quoted(name)}`);
	});
	return (
		<Dialog title={cluster.newAccount} close={close}>
			{key ? (
				<ShownKey of={key} />
			) : (
				<Form action={cluster.newAccount} busy={make.busy} error={make.error} cancel={close} send={() => void make.run()}>
					<Text label={cluster.accountName} hint={cluster.accountHint} value={name} set={set} required />
				</Form>
			)}
		</Dialog>
	);
}

export function Account({ id }: { id: string }) {
	const now = useResource((signal) => operate<AccountRow>('GET', `accounts/${id}`, undefined, signal));
	const [key, setKey] = useState<RootKey>();
	const [ending, setEnding] = useState(false);
	const [step, setStep] = useState('');
	const a = now.data;
	const suspend = async (suspended: boolean) => {
		await operate('PATCH', `accounts/${id}`, { suspended });
		noteCommand(`hive account ${suspended ? 'suspend' : 'resume'} ${id}`);
	};
	const actions = [
		a?.state === 'suspended'
			? harmless(cluster.resume, cluster.resumeEffect, () => suspend(false))
			: destructive(cluster.suspend, cluster.suspendWarning, () => suspend(true)),
		harmless(cluster.newRootKey, cluster.rootKeyEffect, async () => {
			setKey(await operate<RootKey>('POST', `accounts/${id}/root-keys`));
			noteCommand(`hive account new-root-key ${id}`);
		}),
	];
	return (
		<Page
			title={
				<>
					{a?.name || id} {a && <State of={a.state} />}
				</>
			}
			trail={[[cluster.accounts, '/cluster?tab=accounts']]}
			actions={
				<>
					<ActionButtons actions={actions} />
					<Button icon={Trash2} onClick={() => setEnding(true)}>
						{cluster.deleteAccount}
					</Button>
				</>
			}
		>
			<Failure of={now.error} />
			{!a && now.loading && <Loading />}
			{key && <ShownKey of={key} />}
			{a && (
				<>
					<Card>
						<Facts
							rows={[
								['ID', <Copied key="id" text={a.account_id} />],
								[words.created, time(a.created)],
								[cluster.resources, a.resources?.join(', ') || words.none],
								[access.keys, a.root_access_keys?.join(', ')],
							]}
						/>
					</Card>
					<Card title={cluster.quotas}>
						<Table
							label={cluster.quotas}
							rows={a.quotas ?? []}
							id={(q) => q.name}
							sort={words.name}
							empty={<p>–</p>}
							columns={[
								{ name: words.name, value: (q) => q.name },
								{ name: cluster.used, value: (q) => q.used, show: (q) => amount(q.used), right: true },
								{
									name: cluster.limit,
									value: (q) => q.limit,
									show: (q) => <Limit account={id} q={q} done={now.reload} />,
									right: true,
								},
							]}
						/>
					</Card>
				</>
			)}
			{ending && (
				<Confirm
					title={cluster.deleteAccount}
					action={cluster.deleteAccount}
					type={a?.name || id}
					close={() => setEnding(false)}
					act={async () => {
						await steps<Progress>('DELETE', `accounts/${id}?force=true`, undefined, (s) => setStep(s.step));
						noteCommand(`hive account delete ${id} --force`);
						go('/cluster?tab=accounts');
					}}
				>
					<p>{cluster.deleteAccountAsk}</p>
					{step && <p role="status">{step}</p>}
				</Confirm>
			)}
		</Page>
	);
}

/** A negative number stands for no limit, or for usage that is not measured. */
const amount = (n: number) => (n < 0 ? '–' : number(n));

function Limit({ account, q, done }: { account: string; q: Quota; done: () => void }) {
	const [editing, setEditing] = useState(false);
	const [value, set] = useState(q.default ? '' : String(q.limit));
	const save = useAction(async () => {
		await operate('PATCH', `accounts/${account}`, { quotas: { [q.name]: value === '' ? -1 : Number(value) } });
		noteCommand(`hive account quota ${account} ${q.name}=${value || 'default'}`);
		setEditing(false);
		done();
	});
	return (
		<>
			<button type="button" class="link" onClick={() => setEditing(true)}>
				{amount(q.limit)}
				<span class="hidden"> {q.name}</span>
			</button>
			{editing && (
				<Dialog title={q.name} close={() => setEditing(false)}>
					<Form
						action={words.save}
						busy={save.busy}
						error={save.error}
						cancel={() => setEditing(false)}
						send={() => void save.run()}
					>
						<Text label={cluster.limit} hint={cluster.limitHint} type="number" min={0} value={value} set={set} />
					</Form>
				</Dialog>
			)}
		</>
	);
}
