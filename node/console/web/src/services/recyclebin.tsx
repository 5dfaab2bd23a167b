import type { RbinGetRuleOutput as Rule, RbinResourceTag as RuleTag } from '../api.gen';
import { call, every } from '../lib/api';
import { time } from '../lib/format';
import { type Action, ActionButtons, destructive, form, harmless } from '../resource/action';
import { stacked, stateColumn, timeColumn } from '../resource/columns';
import { formatPair, formatPairs, Inline, Integer, parsePairs } from '../resource/fields';
import { type Kind, listOf, openDetail, pagesOf } from '../resource/kind';
import { Section } from '../resource/list';
import { inBatches, type Loader } from '../resource/load';
import { resource, shell, rbin as t, words } from '../text';
import { Page } from '../ui/basic';
import { Area, Choice, Text } from '../ui/form';
import type { Tag } from '../ui/tags';

const typeNames = new Map(Object.entries(t.types));

async function list(signal: AbortSignal): Promise<Rule[]> {
	const byType = await inBatches([...typeNames.keys()], async (ResourceType) =>
		(await every('rbin/ListRules', { ResourceType }, 'Rules', signal)).map((rule) => ({ ...rule, ResourceType })),
	);
	return byType.flat();
}

const pairsOf = (tags: RuleTag[] = []) => tags.map((x) => ({ Key: x.ResourceTagKey, Value: x.ResourceTagValue }));

function scopeOf(rule: Rule): { scope: keyof typeof t.scopes; pairs: Partial<Tag>[] } {
	if (rule.ResourceTags?.length) {
		return { scope: 'only', pairs: pairsOf(rule.ResourceTags) };
	}
	return { scope: rule.ExcludeResourceTags?.length ? 'except' : 'all', pairs: pairsOf(rule.ExcludeResourceTags) };
}

export const retentionRules: Kind<Rule> = {
	path: 'recycle-bin',
	text: t,
	list,
	get: (Identifier, signal) => call('rbin/GetRule', { Identifier }, signal),
	id: (r) => r.Identifier ?? '',
	name: (r) => r.Description,
	arn: (r) => r.RuleArn,
	columns: [
		{ name: t.type, value: (r) => typeNames.get(r.ResourceType ?? '') },
		{ name: t.days, value: (r) => r.RetentionPeriod?.RetentionPeriodValue },
		{ ...stateColumn((r: Rule) => r.LockState ?? 'unlocked', t.lockState), wide: true },
	],
	facts: (r) => [
		[t.scope, t.scopes[scopeOf(r).scope]],
		[t.tags, stacked(scopeOf(r).pairs.map(formatPair))],
		[t.unlockDelay, r.LockConfiguration?.UnlockDelay?.UnlockDelayValue],
		[t.lockEnds, r.LockEndTime && time(r.LockEndTime)],
	],
	tags: ({ RuleArn: ResourceArn = '' }) => ({
		list: (signal) => every('rbin/ListTagsForResource', { ResourceArn }, 'Tags', signal),
		add: (Tags) => call('rbin/TagResource', { ResourceArn, Tags }),
		remove: (TagKeys) => call('rbin/UntagResource', { ResourceArn, TagKeys }),
	}),
	create: () => ruleForm({}),
	actions: (r) =>
		r.LockState === 'locked'
			? [destructive(t.unlock, t.unlockWarning, () => call('rbin/UnlockRule', { Identifier: r.Identifier ?? '' }))]
			: [r.LockState !== 'pending_unlock' && ruleForm(r), scopeOf(r).scope === 'all' && lock(r)],
	remove: {
		name: t.delete,
		warning: t.deleteWarning,
		submit: ({ Identifier = '' }) => call('rbin/DeleteRule', { Identifier }),
	},
};

export default pagesOf(retentionRules, () => (
	<Page title={shell.recycleBin} actions={<ActionButtons kind="main" actions={[retentionRules.create()]} />}>
		<Section {...listOf(retentionRules)} />
		{bins.map((bin) => (
			<Contents key={bin.title} bin={bin} />
		))}
	</Page>
));

function ruleForm(old: Rule): Action {
	const { Identifier } = old;
	const { scope, pairs }: { scope: string; pairs: Partial<Tag>[] } = scopeOf(old);
	return form({
		name: Identifier ? t.edit : t.create,
		edits: Boolean(Identifier),
		initial: {
			description: old.Description ?? '',
			type: old.ResourceType ?? 'EBS_VOLUME',
			days: String(old.RetentionPeriod?.RetentionPeriodValue ?? 7),
			scope,
			tags: formatPairs(pairs),
		},
		fields: (bind, v) => (
			<>
				<Text label={words.name} {...bind('description')} />
				<Inline>
					<Choice label={t.type} options={[...typeNames]} {...bind('type')} disabled={Boolean(Identifier)} />
					<Integer label={t.days} hint={t.daysHint(v.type === 'EBS_VOLUME' ? 7 : 365)} {...bind('days')} />
				</Inline>
				<Choice label={t.scope} options={Object.entries(t.scopes)} {...bind('scope')} />
				{v.scope !== 'all' && <Area label={t.tags} hint={t.tagsHint} rows={3} {...bind('tags')} required />}
			</>
		),
		submit: async (v) => {
			const tags = parsePairs(v.tags, pairs).map((x) => ({ ResourceTagKey: x.Key, ResourceTagValue: x.Value }));
			const rule = {
				Description: v.description,
				RetentionPeriod: { RetentionPeriodValue: Number(v.days), RetentionPeriodUnit: 'DAYS' },
				ResourceTags: v.scope === 'only' ? tags : [],
				ExcludeResourceTags: v.scope === 'except' ? tags : [],
			};
			if (Identifier) {
				await call('rbin/UpdateRule', { Identifier, ...rule });
			} else {
				openDetail(retentionRules, (await call('rbin/CreateRule', { ResourceType: v.type, ...rule })).Identifier);
			}
		},
	});
}

function lock({ Identifier = '', LockConfiguration }: Rule): Action {
	return form({
		name: t.lock,
		warning: t.lockWarning,
		initial: { days: String(LockConfiguration?.UnlockDelay?.UnlockDelayValue ?? 7) },
		fields: (bind) => <Integer label={t.unlockDelay} hint={t.unlockDelayHint} {...bind('days')} />,
		submit: (v) =>
			call('rbin/LockRule', {
				Identifier,
				LockConfiguration: { UnlockDelay: { UnlockDelayValue: Number(v.days), UnlockDelayUnit: 'DAYS' } },
			}),
	});
}

interface Retained {
	id: string;
	details?: string;
	RecycleBinEnterTime?: string;
	RecycleBinExitTime?: string;
}

interface Bin {
	title: string;
	list: Loader<Retained[]>;
	restore: (id: string) => Action;
}

// Each type has its own list, because each needs its own permission.
export const bins: Bin[] = [
	{
		title: t.volumes,
		list: async (signal) => {
			const volumes = await every('ec2/ListVolumesInRecycleBin', {}, 'Volumes', signal);
			return volumes.map((v) => ({ ...v, id: v.VolumeId ?? '', details: `${v.Size} GiB, ${v.AvailabilityZone}` }));
		},
		restore: (VolumeId) =>
			harmless(t.restoreVolume, t.restoreEffect(VolumeId), () => call('ec2/RestoreVolumeFromRecycleBin', { VolumeId })),
	},
	{
		title: t.snapshots,
		list: async (signal) => {
			const snapshots = await every('ec2/ListSnapshotsInRecycleBin', {}, 'Snapshots', signal);
			return snapshots.map((s) => ({ ...s, id: s.SnapshotId ?? '', details: s.Description || s.VolumeId }));
		},
		restore: (SnapshotId) =>
			harmless(t.restoreSnapshot, t.restoreEffect(SnapshotId), () =>
				call('ec2/RestoreSnapshotFromRecycleBin', { SnapshotId }),
			),
	},
	{
		title: t.images,
		list: async (signal) => {
			const images = await every('ec2/ListImagesInRecycleBin', {}, 'Images', signal);
			return images.map((i) => ({ ...i, id: i.ImageId ?? '', details: i.Name }));
		},
		restore: (ImageId) =>
			harmless(t.restoreImage, t.restoreImageEffect(ImageId), () =>
				call('ec2/RestoreImageFromRecycleBin', { ImageId }),
			),
	},
];

function Contents({ bin }: { bin: Bin }) {
	return (
		<Section<Retained>
			title={bin.title}
			rows={bin.list}
			id={(r) => r.id}
			columns={[
				{ name: resource.id, value: (r) => r.id },
				{ name: resource.details, value: (r) => r.details, wide: true },
				{ ...timeColumn(t.deleted, (r: Retained) => r.RecycleBinEnterTime), wide: true },
				timeColumn(t.expires, (r) => r.RecycleBinExitTime),
			]}
			rowActions={(r) => [bin.restore(r.id)]}
		/>
	);
}
