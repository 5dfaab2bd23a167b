import { Archive, HardDrive, type LucideIcon, Network, Server, Users } from 'lucide-preact';
import { listInstances } from '../instances/data';
import { attempt, call, every, session } from '../lib/api';
import { number } from '../lib/format';
import { useLoad } from '../lib/load';
import { overview as words } from '../text';
import { Card, Copied, Failure, Page } from '../ui/basic';
import { Activity } from './activity';
import { ClusterPart } from './cluster';

// Overview is the first page: the cluster for its operators, and for everybody what their account has.
export function Overview() {
	const who = session.use();
	return (
		<Page title={words.title}>
			{who?.operator && <ClusterPart />}
			<AccountPart />
			<Activity />
		</Page>
	);
}

// what the account has; a number is missing if the user may not see it.
async function counts(signal: AbortSignal) {
	const count = async (list: () => Promise<unknown[] | undefined>) => {
		try {
			return (await list())?.length;
		} catch (e) {
			if (signal.aborted) {
				throw e;
			}
			return undefined;
		}
	};
	const [buckets, instances, volumes, networks, summary] = await Promise.all([
		count(async () => (await call('s3/ListBuckets', {}, signal)).Buckets ?? []),
		count(async () => (await listInstances(signal)).filter((i) => i.State?.Name !== 'terminated')),
		count(() => every('ec2/DescribeVolumes', {}, 'Volumes', signal)),
		count(() => every('ec2/DescribeVpcs', {}, 'Vpcs', signal)),
		attempt('iam/GetAccountSummary', {}, signal),
	]);
	return { buckets, instances, volumes, networks, users: summary?.SummaryMap?.Users };
}

function AccountPart() {
	const who = session.use();
	const have = useLoad(counts, [], { on: (e) => e.account === who?.account });
	const tiles: [string, string, LucideIcon, number | undefined][] = [
		[words.buckets, '/buckets', Archive, have.data?.buckets],
		[words.instances, '/instances', Server, have.data?.instances],
		[words.volumes, '/volumes', HardDrive, have.data?.volumes],
		[words.networks, '/networks', Network, have.data?.networks],
		[words.users, '/access', Users, have.data?.users],
	];
	const isNew = have.data && !have.data.buckets && !have.data.instances;
	return (
		<Card title={words.yourAccount}>
			<Failure of={have.error} />
			<div class="tiles">
				{tiles.map(([name, to, Icon, n]) => (
					<a key={name} href={to}>
						<Icon size={20} aria-hidden="true" />
						<strong>{n === undefined ? '–' : number(n)}</strong>
						<span>{name}</span>
					</a>
				))}
			</div>
			{isNew && (
				<div class="grid">
					{(
						[
							[words.firstBucket, words.firstBucketHint, '/buckets?new=1'],
							[words.firstInstance, words.firstInstanceHint, '/instances/launch'],
							[words.firstUser, words.firstUserHint, '/access?new=1'],
						] as const
					).map(([name, hint, to]) => (
						<a key={to} href={to} class="start">
							<strong>{name}</strong>
							<span>{hint}</span>
						</a>
					))}
				</div>
			)}
			{who && (
				<p class="row quiet">
					{words.useCLIHint} <Copied text={`aws --endpoint-url ${who.endpoint} --region ${who.region} s3 ls`} />
				</p>
			)}
		</Card>
	);
}
