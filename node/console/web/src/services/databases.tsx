import type { RdsDBInstance as Database, RdsDBSnapshot as Snapshot } from '../api.gen';
import { call, every } from '../lib/api';
import { bytes, time } from '../lib/format';
import { type Action, ActionButtons, type Bind, destructive, form, harmless } from '../resource/action';
import { inPercent, MetricCharts, single } from '../resource/charts';
import { links, stateColumn, timeColumn } from '../resource/columns';
import { Inline, Integer, type Option, SelectMany, SelectOne } from '../resource/fields';
import { type Kind, listOf, openDetail, pagesOf } from '../resource/kind';
import { List, Section } from '../resource/list';
import { found, type Loader } from '../resource/load';
import { Obstacles } from '../resource/obstacles';
import { rds as t, words } from '../text';
import { Copied, Notice, Page } from '../ui/basic';
import { Text, Tick } from '../ui/form';
import { databaseObstacles } from './connectivity';
import { securityGroupOptions } from './options';

const nameOf = (db: Database) => db.DBInstanceIdentifier ?? '';
const named = (db: Database) => ({ DBInstanceIdentifier: nameOf(db) });
const groupsOf = (db: Database) => db.VpcSecurityGroups?.map((g) => g.VpcSecurityGroupId ?? '') ?? [];
const secretName = (arn: string) => arn.split(':secret:')[1]?.replace(/-\w{6}$/, '') ?? '';
const yesNo = (value?: boolean) => (value ? t.yes : t.no);

const charts = [
	single(t.cpu, 'CPUUtilization', 'Average', inPercent),
	single(t.connections, 'DatabaseConnections', 'Maximum'),
	single(t.freeStorage, 'FreeStorageSpace', 'Average', bytes),
];

export const databases: Kind<Database> = {
	path: 'databases',
	text: t,
	list: (signal) => every('rds/DescribeDBInstances', {}, 'DBInstances', signal),
	get: async (name, signal) =>
		found((await call('rds/DescribeDBInstances', { DBInstanceIdentifier: name }, signal)).DBInstances?.[0], name),
	poll: true,
	id: nameOf,
	arn: (db) => db.DBInstanceArn,
	state: (db) => db.DBInstanceStatus,
	columns: [
		{ name: t.version, value: (db) => db.EngineVersion },
		{ name: t.instanceClass, value: (db) => db.DBInstanceClass, wide: true },
		{ name: t.storage, value: (db) => db.AllocatedStorage, wide: true },
		{ name: t.zone, value: (db) => db.AvailabilityZone, wide: true },
	],
	facts: (db) => [
		[t.endpoint, db.Endpoint && <Copied text={`${db.Endpoint.Address}:${db.Endpoint.Port}`} />],
		[t.user, db.MasterUsername],
		[t.password, db.MasterUserSecret?.SecretArn && links('secrets', [secretName(db.MasterUserSecret.SecretArn)])],
		[t.multiAZ, yesNo(db.MultiAZ)],
		[t.encrypted, yesNo(db.StorageEncrypted)],
		[t.protection, yesNo(db.DeletionProtection)],
		[t.retention, db.BackupRetentionPeriod],
		[t.restorable, db.LatestRestorableTime && time(db.LatestRestorableTime)],
		[t.parameters, db.DBParameterGroups?.map((g) => `${g.DBParameterGroupName} (${g.ParameterApplyStatus})`).join()],
	],
	sections: (db) => (
		<>
			{db.StatusInfos?.map((info) => (
				<Notice key={info.Message} tone="warn">
					{info.Message}
				</Notice>
			))}
			<Obstacles key={`${db.Endpoint?.Port} ${groupsOf(db)}`} find={(signal) => databaseObstacles(db, signal)} />
			<MetricCharts
				namespace="AWS/RDS"
				dimension={{ Name: 'DBInstanceIdentifier', Value: nameOf(db) }}
				charts={charts}
			/>
			<Snapshots of={db} />
		</>
	),
	tags: ({ DBInstanceArn: ResourceName = '' }) => ({
		list: async (signal) => (await call('rds/ListTagsForResource', { ResourceName }, signal)).TagList ?? [],
		add: (Tags) => call('rds/AddTagsToResource', { ResourceName, Tags }),
		remove: (TagKeys) => call('rds/RemoveTagsFromResource', { ResourceName, TagKeys }),
	}),
	create,
	actions: (db) => [
		db.DBInstanceStatus !== 'deleting' && modify(db),
		db.DBInstanceStatus === 'stopped' && harmless(t.start, t.startEffect, () => call('rds/StartDBInstance', named(db))),
		db.DBInstanceStatus === 'available' &&
			destructive(t.stop, t.disconnects, () => call('rds/StopDBInstance', named(db))),
		db.DBInstanceStatus === 'available' &&
			destructive(t.reboot, t.disconnects, () => call('rds/RebootDBInstance', named(db))),
		!!db.LatestRestorableTime && restoreToTime(db),
	],
	remove: {
		name: t.remove,
		warning: t.removeWarning,
		submit: (db) =>
			call('rds/DeleteDBInstance', {
				...named(db),
				...(db.Endpoint
					? { FinalDBSnapshotIdentifier: `${nameOf(db)}-final-${Date.now()}` }
					: { SkipFinalSnapshot: true }),
			}),
	},
};

export default pagesOf(databases, () => (
	<Page title={t.title} actions={<ActionButtons kind="main" actions={[create()]} />}>
		<List {...listOf(databases)} />
		<Snapshots />
	</Page>
));

const classOptions: Loader<Option[]> = async (signal) => {
	const offers = await every(
		'rds/DescribeOrderableDBInstanceOptions',
		{ Engine: 'postgres' },
		'OrderableDBInstanceOptions',
		signal,
	);
	return [...new Set(offers.map((o) => o.DBInstanceClass ?? ''))].map((name) => [name, name]);
};

const subnetGroupOptions: Loader<Option[]> = async (signal) =>
	(await every('rds/DescribeDBSubnetGroups', {}, 'DBSubnetGroups', signal)).map(({ DBSubnetGroupName: name = '' }) => [
		name,
		name,
	]);

type Settings = {
	DBInstanceClass: string;
	storage: string;
	retention: string;
	MultiAZ: boolean;
	DeletionProtection: boolean;
};

const settingsOf = (v: Settings) => ({
	DBInstanceClass: v.DBInstanceClass,
	AllocatedStorage: Number(v.storage),
	BackupRetentionPeriod: Number(v.retention),
	MultiAZ: v.MultiAZ,
	DeletionProtection: v.DeletionProtection,
});

function SettingsFields({ value, set }: { value: Settings; set: (value: Settings) => void }) {
	const bind: Bind<Settings> = (key) => ({ value: value[key], set: (field) => set({ ...value, [key]: field }) });
	return (
		<>
			<SelectOne label={t.instanceClass} options={classOptions} {...bind('DBInstanceClass')} />
			<Inline>
				<Integer label={t.storage} {...bind('storage')} />
				<Integer label={t.retention} {...bind('retention')} />
			</Inline>
			<Tick label={t.multiAZ} hint={t.multiAZHint} {...bind('MultiAZ')} />
			<Tick label={t.protection} {...bind('DeletionProtection')} />
		</>
	);
}

function create(): Action {
	const settings: Settings = {
		DBInstanceClass: 'db.t3.micro',
		storage: '20',
		retention: '7',
		MultiAZ: false,
		DeletionProtection: false,
	};
	return form({
		name: t.create,
		initial: { settings, name: '', MasterUsername: 'postgres', DBSubnetGroupName: '' },
		fields: (bind) => (
			<>
				<Text label={words.name} placeholder="shop" {...bind('name')} required />
				<Text label={t.user} hint={t.userHint} {...bind('MasterUsername')} required />
				<SelectOne
					label={t.subnetGroup}
					none={t.defaultVPC}
					options={subnetGroupOptions}
					{...bind('DBSubnetGroupName')}
				/>
				<SettingsFields {...bind('settings')} />
			</>
		),
		submit: async ({ name, MasterUsername, DBSubnetGroupName, settings }) => {
			const { DBInstance } = await call('rds/CreateDBInstance', {
				DBInstanceIdentifier: name.trim(),
				Engine: 'postgres',
				MasterUsername,
				ManageMasterUserPassword: true,
				StorageEncrypted: true,
				...settingsOf(settings),
				...(DBSubnetGroupName && { DBSubnetGroupName }),
			});
			openDetail(databases, DBInstance?.DBInstanceIdentifier);
		},
	});
}

function modify(db: Database): Action {
	return form({
		name: t.modify,
		edits: true,
		initial: {
			settings: {
				DBInstanceClass: db.DBInstanceClass ?? '',
				storage: String(db.AllocatedStorage),
				retention: String(db.BackupRetentionPeriod),
				MultiAZ: !!db.MultiAZ,
				DeletionProtection: !!db.DeletionProtection,
			},
			VpcSecurityGroupIds: groupsOf(db),
		},
		fields: (bind) => (
			<>
				<SettingsFields {...bind('settings')} />
				<SelectMany
					label={t.securityGroups}
					options={securityGroupOptions(db.DBSubnetGroup?.VpcId)}
					{...bind('VpcSecurityGroupIds')}
				/>
				<p class="quiet">{t.modifyEffect}</p>
			</>
		),
		submit: ({ VpcSecurityGroupIds, settings }) =>
			call('rds/ModifyDBInstance', {
				...named(db),
				...settingsOf(settings),
				VpcSecurityGroupIds,
				ApplyImmediately: true,
			}),
	});
}

// besides returns the settings that put a restored database in the same network.
const besides = (db: Database) => ({
	DBSubnetGroupName: db.DBSubnetGroup?.DBSubnetGroupName ?? '',
	VpcSecurityGroupIds: groupsOf(db),
	ManageMasterUserPassword: !!db.MasterUserSecret,
});

function restoreToTime(db: Database): Action {
	return form({
		name: t.restoreToTime,
		initial: { name: `${nameOf(db)}-restored`, RestoreTime: db.LatestRestorableTime ?? '' },
		fields: (bind) => (
			<>
				<Text label={t.newName} {...bind('name')} required />
				<Text label={t.restoreTime} hint={t.restoreTimeHint} {...bind('RestoreTime')} required />
			</>
		),
		submit: async ({ name, RestoreTime }) => {
			const { DBInstance } = await call('rds/RestoreDBInstanceToPointInTime', {
				SourceDBInstanceIdentifier: nameOf(db),
				TargetDBInstanceIdentifier: name.trim(),
				RestoreTime,
				...besides(db),
			});
			openDetail(databases, DBInstance?.DBInstanceIdentifier);
		},
	});
}

function askName(name: string, label: string, submit: (name: string) => Promise<unknown>): Action {
	return form({
		name,
		initial: { name: '' },
		fields: (bind) => <Text label={label} {...bind('name')} required />,
		submit: (v) => submit(v.name.trim()),
	});
}

function restoreSnapshot(DBSnapshotIdentifier: string, original?: Database): Action {
	return form({
		name: t.restoreSnapshot,
		initial: { name: '', DBSubnetGroupName: '' },
		fields: (bind) => (
			<>
				<Text label={t.newName} {...bind('name')} required />
				{!original && (
					<SelectOne
						label={t.subnetGroup}
						none={t.defaultVPC}
						options={subnetGroupOptions}
						{...bind('DBSubnetGroupName')}
					/>
				)}
			</>
		),
		submit: async ({ name, DBSubnetGroupName }) => {
			// A managed password was deleted with its database.
			const settings = original
				? besides(original)
				: { ManageMasterUserPassword: true, ...(DBSubnetGroupName && { DBSubnetGroupName }) };
			const input = { DBSnapshotIdentifier, DBInstanceIdentifier: name.trim(), ...settings };
			openDetail(
				databases,
				(await call('rds/RestoreDBInstanceFromDBSnapshot', input)).DBInstance?.DBInstanceIdentifier,
			);
		},
	});
}

// Snapshots lists those of one database, or all, including the final ones of deleted databases.
function Snapshots({ of }: { of?: Database }) {
	return (
		<Section<Snapshot>
			title={t.snapshots}
			poll
			rows={(signal) => every('rds/DescribeDBSnapshots', of ? named(of) : {}, 'DBSnapshots', signal)}
			id={(s) => s.DBSnapshotIdentifier ?? ''}
			columns={[
				{ name: words.name, value: (s) => s.DBSnapshotIdentifier },
				{ name: t.noun, value: (s) => s.DBInstanceIdentifier, wide: true },
				stateColumn((s: Snapshot) => s.Status),
				timeColumn(t.created, (s: Snapshot) => s.SnapshotCreateTime),
			]}
			actions={[
				!!of &&
					askName(t.createSnapshot, words.name, (DBSnapshotIdentifier) =>
						call('rds/CreateDBSnapshot', { ...named(of), DBSnapshotIdentifier }),
					),
			]}
			rowActions={({ DBSnapshotIdentifier = '' }) => [
				restoreSnapshot(DBSnapshotIdentifier, of),
				destructive(t.removeSnapshot, t.removeSnapshotWarning, () =>
					call('rds/DeleteDBSnapshot', { DBSnapshotIdentifier }),
				),
			]}
		/>
	);
}
