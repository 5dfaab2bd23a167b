import { useState } from 'preact/hooks';
import type {
	SecretsmanagerDescribeSecretOutput as Secret,
	SecretsmanagerSecretVersionsListEntry as Version,
} from '../api.gen';
import { call, every } from '../lib/api';
import { time } from '../lib/format';
import { useLoad } from '../lib/load';
import { type Action, ActionButtons, destructive, editDescription, form, harmless } from '../resource/action';
import { timeColumn } from '../resource/columns';
import { Integer, SelectOne } from '../resource/fields';
import { type Kind, openDetail, pagesOf } from '../resource/kind';
import { Section } from '../resource/list';
import { LoadFailure } from '../resource/load';
import { ResourcePolicy } from '../resource/policy';
import { resource, secretsmanager as t, words } from '../text';
import { Button, Card, Copied } from '../ui/basic';
import { Area, Text } from '../ui/form';
import { keyOptions } from './kms';

type Detail = Secret & { SecretId: string };

const managedKey = 'alias/aws/secretsmanager';
const current = 'AWSCURRENT';

const currentVersion = (s: Secret) =>
	Object.entries(s.VersionIdsToStages ?? {}).find(([, stages]) => stages.includes(current))?.[0];

export const secrets: Kind<Secret, Detail> = {
	path: 'secrets',
	text: t,
	list: (signal) => every('secretsmanager/ListSecrets', { IncludePlannedDeletion: true }, 'SecretList', signal),
	get: async (SecretId, signal) => ({
		...(await call('secretsmanager/DescribeSecret', { SecretId }, signal)),
		SecretId,
	}),
	id: (s) => s.Name ?? '',
	arn: (s) => s.ARN,
	state: (s) => (s.DeletedDate ? 'PendingDeletion' : 'Enabled'),
	columns: [
		{ name: resource.description, value: (s) => s.Description, wide: true },
		{ ...timeColumn(t.changed, (s: Secret) => s.LastChangedDate), wide: true },
	],
	facts: (s) => [
		[t.key, s.KmsKeyId ?? managedKey],
		[t.accessed, s.LastAccessedDate?.slice(0, 10)],
		[t.deletion, s.DeletedDate && time(s.DeletedDate)],
	],
	sections: (s) =>
		!s.DeletedDate && (
			<>
				<Value key={currentVersion(s)} of={s} />
				<Versions of={s} />
				<Policy of={s} />
			</>
		),
	tags: ({ SecretId }) => ({
		list: async (signal) => (await call('secretsmanager/DescribeSecret', { SecretId }, signal)).Tags ?? [],
		add: (Tags) => call('secretsmanager/TagResource', { SecretId, Tags }),
		remove: (TagKeys) => call('secretsmanager/UntagResource', { SecretId, TagKeys }),
	}),
	create,
	actions: ({ SecretId, DeletedDate, Description }) =>
		DeletedDate
			? [harmless(t.restore, t.restoreEffect, () => call('secretsmanager/RestoreSecret', { SecretId }))]
			: [
					editDescription(Description, (Description) => call('secretsmanager/UpdateSecret', { SecretId, Description })),
					scheduleDeletion(SecretId),
				],
};

export default pagesOf(secrets);

function create(): Action {
	return form({
		name: t.create,
		initial: { Name: '', Description: '', KmsKeyId: '', SecretString: '' },
		fields: (bind) => (
			<>
				<Text label={words.name} placeholder="app/db" {...bind('Name')} required />
				<Text label={resource.description} {...bind('Description')} />
				<SelectOne label={t.key} none={managedKey} options={keyOptions} {...bind('KmsKeyId')} />
				<Area label={words.value} {...bind('SecretString')} required />
			</>
		),
		submit: async (v) => {
			const Name = v.Name.trim();
			await call('secretsmanager/CreateSecret', { ...v, Name, KmsKeyId: v.KmsKeyId || undefined });
			openDetail(secrets, Name);
		},
	});
}

function scheduleDeletion(SecretId: string): Action {
	return form({
		name: t.scheduleDeletion,
		warning: t.deletionWarning,
		initial: { days: '30' },
		fields: (bind) => <Integer label={t.window} hint={t.windowHint} {...bind('days')} />,
		submit: (v) => call('secretsmanager/DeleteSecret', { SecretId, RecoveryWindowInDays: Number(v.days) }),
	});
}

// Value requests the value only when the user asks to see it, because the audit trail records each read.
function Value({ of: { SecretId } }: { of: Detail }) {
	const [shown, show] = useState(false);
	const { data, error } = useLoad(
		async (signal) => (shown ? call('secretsmanager/GetSecretValue', { SecretId }, signal) : undefined),
		[shown],
	);
	const edit = form({
		name: t.edit,
		edits: true,
		initial: { SecretId, SecretString: data?.SecretString ?? '' },
		fields: (bind) => <Area label={words.value} hint={t.editHint} {...bind('SecretString')} required />,
		submit: (input) => call('secretsmanager/PutSecretValue', input),
	});
	const value = data?.SecretString ?? data?.SecretBinary;
	return (
		<Card
			title={words.value}
			actions={
				<>
					<Button onClick={() => show(!shown)}>{shown ? t.hide : t.show}</Button>
					<ActionButtons actions={[edit]} />
				</>
			}
		>
			<LoadFailure of={error} />
			{shown && data?.SecretBinary && <p class="quiet">{t.binary}</p>}
			{shown ? value && <Copied text={value} block /> : <p class="quiet">{t.encrypted}</p>}
		</Card>
	);
}

function Versions({ of }: { of: Detail }) {
	const { SecretId } = of;
	const RemoveFromVersionId = currentVersion(of);
	const makeCurrent = (MoveToVersionId?: string) =>
		call('secretsmanager/UpdateSecretVersionStage', {
			SecretId,
			VersionStage: current,
			MoveToVersionId,
			RemoveFromVersionId,
		});
	return (
		<Section<Version>
			title={t.versions}
			rows={async (signal) =>
				(
					await every('secretsmanager/ListSecretVersionIds', { SecretId, IncludeDeprecated: true }, 'Versions', signal)
				).reverse()
			}
			id={(v) => v.VersionId ?? ''}
			columns={[
				{ name: resource.version, value: (v) => v.VersionId },
				{ name: t.labels, value: (v) => v.VersionStages?.join(', ') || undefined },
				{ ...timeColumn(t.created, (v: Version) => v.CreatedDate), wide: true },
			]}
			rowActions={({ VersionId }) => [
				VersionId !== RemoveFromVersionId &&
					destructive(t.makeCurrent, t.makeCurrentWarning, () => makeCurrent(VersionId)),
			]}
		/>
	);
}

function Policy({ of: { SecretId } }: { of: Detail }) {
	return (
		<ResourcePolicy
			load={async (signal) => ({
				policy: (await call('secretsmanager/GetResourcePolicy', { SecretId }, signal)).ResourcePolicy,
			})}
			save={(ResourcePolicy) =>
				call('secretsmanager/PutResourcePolicy', { SecretId, ResourcePolicy, BlockPublicPolicy: true })
			}
			remove={() => call('secretsmanager/DeleteResourcePolicy', { SecretId })}
		/>
	);
}
