import type {
	Ec2Snapshot,
	DlmLifecyclePolicy as Policy,
	DlmPolicyDetails as PolicyDetails,
	DlmSchedule as Schedule,
} from '../api.gen';
import { call, every, type In } from '../lib/api';
import { except, type OnFailure, withUndo } from '../lib/changes';
import { plural, time } from '../lib/format';
import { type Action, type Bind, destructive, form, harmless } from '../resource/action';
import { stateColumn, timeColumn } from '../resource/columns';
import { formatPairs, Inline, Integer, type Option, parsePairs } from '../resource/fields';
import { type Kind, openDetail, pagesOf } from '../resource/kind';
import { Section } from '../resource/list';
import { found, ifAllowed, inBatches } from '../resource/load';
import { resource, dlm as t, words } from '../text';
import { Failure } from '../ui/basic';
import { Area, Choice, Text, Tick } from '../ui/form';
import type { Tag } from '../ui/tags';

const get = async (PolicyId: string, signal?: AbortSignal) =>
	found((await call('dlm/GetLifecyclePolicy', { PolicyId }, signal)).Policy, PolicyId);

async function list(signal: AbortSignal): Promise<Policy[]> {
	const summaries = await every('dlm/GetLifecyclePolicies', {}, 'Policies', signal);
	return inBatches(summaries, async (p) => (await ifAllowed(get(p.PolicyId ?? '', signal))) ?? p);
}

const frequency = ({ CreateRule: rule }: Schedule) =>
	rule?.CronExpression ?? t.everyHours(rule?.Interval, rule?.Times?.[0] ?? '09:00');

const retention = ({ RetainRule: rule }: Schedule) =>
	rule?.Count ? plural(rule.Count, t.snapshot) : `${rule?.Interval} ${rule?.IntervalUnit?.toLowerCase()}`;

const targetTypes = new Map(Object.entries(t.targetTypes));

function targets({ DefaultPolicy, PolicyDetails: d }: Policy): string | undefined {
	return DefaultPolicy
		? t.allVolumes
		: d && t.tagged(targetTypes.get(d.ResourceTypes?.[0] ?? ''), formatPairs(d.TargetTags, ', '));
}

export const lifecyclePolicies: Kind<Policy> = {
	path: 'snapshot-schedules',
	text: t,
	list,
	get,
	id: (p) => p.PolicyId ?? '',
	name: (p) => p.Description,
	arn: (p) => p.PolicyArn,
	state: (p) => p.State,
	columns: [
		{ name: t.targets, value: targets, wide: true },
		{ name: t.frequency, value: (p) => p.PolicyDetails?.Schedules?.map(frequency).join('; '), wide: true },
	],
	facts: (p) => [
		[t.createInterval, p.PolicyDetails?.CreateInterval],
		[t.retainInterval, p.PolicyDetails?.RetainInterval],
		[t.role, p.ExecutionRoleArn?.split('/').pop()],
		[words.created, time(p.DateCreated)],
	],
	sections: (p) => (
		<>
			{p.State === 'ERROR' && <Failure of={p.StatusMessage} title={t.failed} />}
			{!p.DefaultPolicy && <Schedules policy={p} />}
			<Snapshots policy={p} />
		</>
	),
	tags: ({ PolicyArn: ResourceArn = '' }) => ({
		list: async (signal) => {
			const { Tags = {} } = await call('dlm/ListTagsForResource', { ResourceArn }, signal);
			return Object.entries(Tags).map(([Key, Value]) => ({ Key, Value }));
		},
		add: (tags) =>
			call('dlm/TagResource', { ResourceArn, Tags: Object.fromEntries(tags.map((x) => [x.Key, x.Value])) }),
		remove: (TagKeys) => call('dlm/UntagResource', { ResourceArn, TagKeys }),
	}),
	create,
	actions: (p) => [
		edit(p),
		p.State === 'DISABLED'
			? harmless(t.enable, t.enableEffect, () => update(p, { State: 'ENABLED' }))
			: destructive(t.disable, t.disableWarning, () => update(p, { State: 'DISABLED' })),
	],
	remove: {
		name: t.delete,
		warning: t.deleteWarning,
		submit: ({ PolicyId = '' }) => call('dlm/DeleteLifecyclePolicy', { PolicyId }),
	},
};

export default pagesOf(lifecyclePolicies);

const update = ({ PolicyId = '' }: Policy, change: Partial<In<'dlm/UpdateLifecyclePolicy'>>) =>
	call('dlm/UpdateLifecyclePolicy', { PolicyId, ...change });

// currentDetails reads a policy again before an update replaces its details, to keep changes made elsewhere.
const currentDetails = async (p: Policy): Promise<PolicyDetails> => (await get(p.PolicyId ?? '')).PolicyDetails ?? {};

const defaultRole = 'AWSDataLifecycleManagerDefaultRole';
const defaultRolePolicy = 'arn:aws:iam::aws:policy/service-role/AWSDataLifecycleManagerServiceRole';

// ensureDefaultRole does what `aws dlm create-default-role` does, and returns the role's ARN.
async function ensureDefaultRole(onFailure: OnFailure): Promise<string> {
	const RoleName = defaultRole;
	const existing = await call('iam/GetRole', { RoleName }).catch(except(/^NoSuchEntity$/));
	if (existing) {
		return existing.Role?.Arn ?? '';
	}
	const AssumeRolePolicyDocument = JSON.stringify({
		Version: '2012-10-17',
		Statement: [{ Effect: 'Allow', Principal: { Service: 'dlm.amazonaws.com' }, Action: 'sts:AssumeRole' }],
	});
	const { Role } = await call('iam/CreateRole', { RoleName, AssumeRolePolicyDocument });
	onFailure(() => call('iam/DeleteRole', { RoleName }));
	await call('iam/AttachRolePolicy', { RoleName, PolicyArn: defaultRolePolicy });
	onFailure(() => call('iam/DetachRolePolicy', { RoleName, PolicyArn: defaultRolePolicy }));
	return Role?.Arn ?? '';
}

function create(): Action {
	return form({
		name: t.create,
		initial: { description: '', type: 'VOLUME', tags: '', role: '', schedule: scheduleValues({}) },
		fields: (bind) => (
			<>
				<Inline>
					<Text label={words.name} {...bind('description')} required />
					<Choice label={t.targets} options={[...targetTypes]} {...bind('type')} />
				</Inline>
				<Area label={t.targetTags} hint={t.targetTagsHint} rows={2} {...bind('tags')} required />
				<ScheduleFields {...bind('schedule')} />
				<Text label={t.roleARN} hint={t.roleHint(defaultRole)} {...bind('role')} />
			</>
		),
		submit: (v) =>
			withUndo(async (onFailure) => {
				const TargetTags = targetTags(v.tags);
				const { PolicyId } = await call('dlm/CreateLifecyclePolicy', {
					Description: v.description,
					State: 'ENABLED',
					ExecutionRoleArn: v.role || (await ensureDefaultRole(onFailure)),
					PolicyDetails: {
						ResourceTypes: [v.type],
						TargetTags,
						Schedules: [scheduleOf(v.schedule, { Name: t.firstSchedule })],
					},
				});
				openDetail(lifecyclePolicies, PolicyId);
			}),
	});
}

function targetTags(text: string, before?: Partial<Tag>[]): Partial<Tag>[] {
	const tags = parsePairs(text, before);
	const incomplete = tags.find((x) => x.Value === undefined);
	if (incomplete) {
		throw new Error(t.tagWithoutValue(incomplete.Key));
	}
	return tags;
}

function edit(p: Policy): Action {
	const before = p.PolicyDetails?.TargetTags;
	return form({
		name: t.edit,
		edits: true,
		initial: { description: p.Description ?? '', tags: formatPairs(before), role: p.ExecutionRoleArn ?? '' },
		fields: (bind) => (
			<>
				<Text label={words.name} {...bind('description')} required />
				{!p.DefaultPolicy && <Area label={t.targetTags} hint={t.targetTagsHint} rows={2} {...bind('tags')} required />}
				<Text label={t.roleARN} {...bind('role')} required />
			</>
		),
		submit: async (v) =>
			update(p, {
				Description: v.description,
				ExecutionRoleArn: v.role === p.ExecutionRoleArn ? undefined : v.role, // sending it requires iam:PassRole
				PolicyDetails: p.DefaultPolicy
					? undefined
					: { ...(await currentDetails(p)), TargetTags: targetTags(v.tags, before) },
			}),
	});
}

function scheduleValues({ Name, CreateRule, RetainRule, CopyTags }: Schedule) {
	return {
		hours: CreateRule?.CronExpression ? 'cron' : String(CreateRule?.Interval ?? 24),
		start: CreateRule?.Times?.[0] ?? '09:00',
		cron: CreateRule?.CronExpression ?? 'cron(0 17 ? * FRI *)',
		keep: String(RetainRule?.Count || RetainRule?.Interval || 7),
		unit: RetainRule?.IntervalUnit || 'count',
		copyTags: CopyTags ?? Name === undefined,
	};
}

type ScheduleValues = ReturnType<typeof scheduleValues>;

function scheduleOf(v: ScheduleValues, rest: Schedule): Schedule {
	const timing =
		v.hours === 'cron'
			? { CronExpression: v.cron }
			: { Interval: Number(v.hours), IntervalUnit: 'HOURS', Times: [v.start] };
	return {
		...rest,
		CopyTags: v.copyTags,
		CreateRule: { Location: rest.CreateRule?.Location, ...timing },
		RetainRule: v.unit === 'count' ? { Count: Number(v.keep) } : { Interval: Number(v.keep), IntervalUnit: v.unit },
	};
}

const intervals = [1, 2, 3, 4, 6, 8, 12, 24].map((n): Option => [String(n), t.everyHours(n)]);

function ScheduleFields({ value: values, set }: { value: ScheduleValues; set: (to: ScheduleValues) => void }) {
	const bind: Bind<ScheduleValues> = (key) => ({ value: values[key], set: (to) => set({ ...values, [key]: to }) });
	return (
		<>
			<Inline>
				<Choice label={t.frequency} options={[...intervals, ['cron', t.custom]]} {...bind('hours')} />
				{values.hours === 'cron' ? (
					<Text label={t.cron} {...bind('cron')} required />
				) : (
					<Text label={t.start} {...bind('start')} required />
				)}
			</Inline>
			<Inline>
				<Integer label={t.keep} {...bind('keep')} />
				<Choice label={t.unit} options={Object.entries(t.units)} {...bind('unit')} />
			</Inline>
			<Tick label={t.copyTags} {...bind('copyTags')} />
		</>
	);
}

async function changeSchedules(p: Policy, change: (all: Schedule[]) => Schedule[]) {
	const details = await currentDetails(p);
	await update(p, { PolicyDetails: { ...details, Schedules: change(details.Schedules ?? []) } });
}

function scheduleForm(p: Policy, old?: Schedule): Action {
	return form({
		name: old ? t.editSchedule : t.addSchedule,
		edits: Boolean(old),
		initial: { name: old?.Name ?? '', schedule: scheduleValues(old ?? {}) },
		fields: (bind) => (
			<>
				<Text label={words.name} {...bind('name')} disabled={Boolean(old)} required />
				<ScheduleFields {...bind('schedule')} />
				{old && <p class="hint">{t.retentionWarning}</p>}
			</>
		),
		submit: (v) =>
			changeSchedules(p, (all) =>
				old
					? all.map((s) => (s.Name === old.Name ? scheduleOf(v.schedule, s) : s))
					: [...all, scheduleOf(v.schedule, { Name: v.name })],
			),
	});
}

function Schedules({ policy }: { policy: Policy }) {
	const schedules = policy.PolicyDetails?.Schedules ?? [];
	return (
		<Section<Schedule>
			title={t.schedules}
			rows={schedules}
			id={(s) => s.Name ?? ''}
			columns={[
				{ name: words.name, value: (s) => s.Name },
				{ name: t.frequency, value: frequency },
				{ name: t.keep, value: retention },
			]}
			actions={[scheduleForm(policy)]}
			rowActions={(s) => [
				scheduleForm(policy, s),
				schedules.length > 1 &&
					destructive(t.deleteSchedule, t.deleteWarning, () =>
						changeSchedules(policy, (all) => all.filter((other) => other.Name !== s.Name)),
					),
			]}
		/>
	);
}

function Snapshots({ policy: { PolicyId = '' } }: { policy: Policy }) {
	const input = { OwnerIds: ['self'], Filters: [{ Name: 'tag:aws:dlm:lifecycle-policy-id', Values: [PolicyId] }] };
	return (
		<Section<Ec2Snapshot>
			title={t.snapshots}
			rows={(signal) => every('ec2/DescribeSnapshots', input, 'Snapshots', signal)}
			id={(s) => s.SnapshotId ?? ''}
			columns={[
				{ name: resource.id, value: (s) => s.SnapshotId },
				stateColumn((s) => s.State),
				{ name: t.volume, value: (s) => s.VolumeId, wide: true },
				timeColumn(words.created, (s) => s.StartTime),
			]}
		/>
	);
}
