import { Plus, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { ApiError, call, every } from '../lib/api';
import { useAction, useLoad } from '../lib/load';
import { go, path } from '../lib/router';
import { access, words } from '../text';
import { Badge, Button, Card, Copied, Failure, Loading, Page } from '../ui/basic';
import { Confirm } from '../ui/dialog';
import { Form } from '../ui/form';
import { JSONEditor } from '../ui/lazy';
import { PolicyProblem, usePolicyCheck } from '../ui/policy';
import { Table } from '../ui/table';
import { readable } from './entity';
import { firstPolicy, WritePolicy } from './permissions';
import { removePolicy } from './remove';

const isAWS = (arn: string | undefined) => arn?.startsWith('arn:aws:iam::aws:') ?? false;

export function Policies() {
	const list = useLoad((signal) => every('iam/ListPolicies', {}, 'Policies', signal), []);
	const [making, setMaking] = useState(false);
	return (
		<>
			<Failure of={list.error} />
			<Table
				label={access.policies}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(p) => p.Arn ?? ''}
				sort={access.inUse}
				descending
				tools={
					<Button kind="main" icon={Plus} onClick={() => setMaking(true)}>
						{access.newPolicy}
					</Button>
				}
				empty={<p>{access.noPolicies}</p>}
				columns={[
					{
						name: words.name,
						value: (p) => p.PolicyName,
						show: (p) => <a href={path('access', 'policies', p.Arn ?? '')}>{p.PolicyName}</a>,
					},
					{
						name: access.policyType,
						value: (p) => (isAWS(p.Arn) ? access.aws : access.own),
						show: (p) => <Badge tone={isAWS(p.Arn) ? 'plain' : 'good'}>{isAWS(p.Arn) ? access.aws : access.own}</Badge>,
					},
					{ name: access.inUse, value: (p) => p.AttachmentCount ?? 0, right: true },
				]}
			/>
			{making && (
				<WritePolicy
					name=""
					text={firstPolicy}
					close={() => setMaking(false)}
					save={async (PolicyName, PolicyDocument) => {
						const made = await call('iam/CreatePolicy', { PolicyName, PolicyDocument });
						go(path('access', 'policies', made.Policy?.Arn ?? ''));
					}}
				/>
			)}
		</>
	);
}

export function Policy({ arn }: { arn: string }) {
	const now = useLoad(
		async (signal) => {
			const p = (await call('iam/GetPolicy', { PolicyArn: arn }, signal)).Policy;
			const version = await call('iam/GetPolicyVersion', { PolicyArn: arn, VersionId: p?.DefaultVersionId ?? 'v1' }, signal);
			return { name: p?.PolicyName ?? arn, text: readable(version.PolicyVersion?.Document) };
		},
		[arn],
	);
	const [ending, setEnding] = useState(false);
	return (
		<Page
			title={now.data?.name ?? arn.split('/').pop()}
			trail={[[access.policies, '/access?tab=policies']]}
			actions={
				!isAWS(arn) && (
					<Button icon={Trash2} onClick={() => setEnding(true)}>
						{access.deletePolicy}
					</Button>
				)
			}
		>
			<Failure of={now.error} />
			<p>
				<Copied text={arn} />
			</p>
			{now.data ? <Document key={now.data.text} arn={arn} text={now.data.text} done={now.reload} /> : now.loading && <Loading />}
			{ending && (
				<Confirm
					title={`${words.delete} ${now.data?.name}`}
					action={access.deletePolicy}
					close={() => setEnding(false)}
					act={() => removePolicy(arn).then(() => go('/access?tab=policies'))}
				>
					<p>{access.deletePolicyAsk}</p>
				</Confirm>
			)}
		</Page>
	);
}

// addVersion makes a document the default version. The oldest version is deleted only after IAM has refused the new one
// for the number of versions, so an invalid document costs none.
async function addVersion(PolicyArn: string, PolicyDocument: string): Promise<void> {
	const create = () => call('iam/CreatePolicyVersion', { PolicyArn, PolicyDocument, SetAsDefault: true });
	try {
		await create();
	} catch (e) {
		if (!(e instanceof ApiError && e.code === 'LimitExceeded' && /version/i.test(e.message))) {
			throw e;
		}
		const oldest = (await every('iam/ListPolicyVersions', { PolicyArn }, 'Versions')).findLast((v) => !v.IsDefaultVersion);
		await call('iam/DeletePolicyVersion', { PolicyArn, VersionId: oldest?.VersionId ?? '' });
		await create();
	}
}

function Document({ arn, text, done }: { arn: string; text: string; done: () => void }) {
	const [doc, set] = useState(text);
	const problem = usePolicyCheck(isAWS(arn) ? undefined : doc, 'identity');
	const save = useAction(async () => {
		await addVersion(arn, doc);
		done();
	});
	if (isAWS(arn)) {
		return (
			<Card>
				<JSONEditor label={access.policy} value={text} readOnly />
			</Card>
		);
	}
	return (
		<Card>
			<Form action={words.save} busy={save.busy} error={save.error} disabled={doc === text} send={() => void save.run()}>
				<JSONEditor label={access.policy} value={doc} set={set} />
				<PolicyProblem problem={problem} />
			</Form>
		</Card>
	);
}
