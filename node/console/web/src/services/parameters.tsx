import { useState } from 'preact/hooks';
import type { SsmParameterMetadata as Parameter, SsmParameterHistory as Version } from '../api.gen';
import { call, every } from '../lib/api';
import { useLoad } from '../lib/load';
import { type Action, ActionButtons, form } from '../resource/action';
import { timeColumn } from '../resource/columns';
import { Inline, SelectOne } from '../resource/fields';
import { type Kind, openDetail, pagesOf } from '../resource/kind';
import { Section } from '../resource/list';
import { found, ifAllowed, LoadFailure } from '../resource/load';
import { resource, ssm as t, words } from '../text';
import { Button, Card, Copied } from '../ui/basic';
import { Area, Choice, Text } from '../ui/form';
import { keyOptions } from './kms';

type Detail = Parameter & { Name: string };

const MaxResults = 50; // the largest page of Parameter Store
const secure = (p: { Type?: string }) => p.Type === 'SecureString';

export const parameters: Kind<Parameter, Detail> = {
	path: 'parameters',
	text: t,
	list: (signal) => every('ssm/DescribeParameters', { MaxResults }, 'Parameters', signal),
	get: async (Name, signal) => {
		const ParameterFilters = [{ Key: 'Name', Option: 'Equals', Values: [Name] }];
		// A policy cannot limit DescribeParameters to one parameter.
		const versions =
			(await ifAllowed(every('ssm/DescribeParameters', { ParameterFilters }, 'Parameters', signal))) ??
			(await every('ssm/GetParameterHistory', { Name }, 'Parameters', signal));
		return { ...found(versions.at(-1), Name), Name };
	},
	id: (p) => p.Name ?? '',
	arn: (p) => p.ARN,
	columns: [
		{ name: resource.type, value: (p) => p.Type },
		{ name: resource.version, value: (p) => p.Version, wide: true },
		{ name: resource.description, value: (p) => p.Description || undefined, wide: true },
		{ ...timeColumn(t.modified, (p: Parameter) => p.LastModifiedDate), wide: true },
	],
	facts: (p) => [
		[t.tier, p.Tier],
		[t.key, p.KeyId],
	],
	sections: (p) => (
		<>
			<Value key={p.Version} of={p} />
			<Versions of={p} />
		</>
	),
	tags: ({ Name }) => {
		const parameter = { ResourceType: 'Parameter', ResourceId: Name };
		return {
			list: (signal) => every('ssm/ListTagsForResource', parameter, 'TagList', signal),
			add: (Tags) => call('ssm/AddTagsToResource', { ...parameter, Tags }),
			remove: (TagKeys) => call('ssm/RemoveTagsFromResource', { ...parameter, TagKeys }),
		};
	},
	create,
	actions: () => [],
	remove: { name: t.delete, warning: t.deleteWarning, submit: ({ Name }) => call('ssm/DeleteParameter', { Name }) },
};

export default pagesOf(parameters);

function create(): Action {
	return form({
		name: t.create,
		initial: { Name: '', Description: '', Type: 'String', Tier: 'Standard', KeyId: '', Value: '' },
		fields: (bind, v) => (
			<>
				<Text label={words.name} placeholder="/app/db/password" {...bind('Name')} required />
				<Text label={resource.description} {...bind('Description')} />
				<Inline>
					<Choice label={resource.type} options={['String', 'StringList', 'SecureString']} {...bind('Type')} />
					<Choice label={t.tier} options={Object.entries(t.tiers)} {...bind('Tier')} />
				</Inline>
				{secure(v) && <SelectOne label={t.key} none="alias/aws/ssm" options={keyOptions} {...bind('KeyId')} />}
				<Area label={words.value} hint={v.Type === 'StringList' && t.listHint} {...bind('Value')} required />
			</>
		),
		submit: async (v) => {
			const Name = v.Name.trim();
			await call('ssm/PutParameter', { ...v, Name, KeyId: (secure(v) && v.KeyId) || undefined });
			openDetail(parameters, Name);
		},
	});
}

function edit({ Name, Type, Tier, KeyId, DataType, AllowedPattern, Description = '' }: Detail, Value = ''): Action {
	return form({
		name: t.edit,
		edits: true,
		initial: { Value, Description },
		fields: (bind) => (
			<>
				<Area label={words.value} hint={t.editHint} {...bind('Value')} required />
				<Text label={resource.description} {...bind('Description')} />
			</>
		),
		submit: (v) =>
			call('ssm/PutParameter', { Name, Type, Tier, KeyId, DataType, AllowedPattern, ...v, Overwrite: true }),
	});
}

// Value requests a secret only when the user asks to see it.
function Value({ of }: { of: Detail }) {
	const [shown, show] = useState(!secure(of));
	const { data, error, loading } = useLoad(
		async (signal) => (shown ? call('ssm/GetParameter', { Name: of.Name, WithDecryption: true }, signal) : undefined),
		[shown],
	);
	const value = data?.Parameter?.Value;
	return (
		<Card
			title={words.value}
			actions={
				<>
					{secure(of) && <Button onClick={() => show(!shown)}>{shown ? t.hide : t.show}</Button>}
					<ActionButtons actions={[!loading && edit(of, value)]} />
				</>
			}
		>
			<LoadFailure of={error} />
			{shown ? value && <Copied text={value} block /> : <p class="quiet">{t.encrypted}</p>}
		</Card>
	);
}

function Versions({ of: { Name } }: { of: Detail }) {
	return (
		<Section<Version>
			title={resource.history}
			rows={async (signal) =>
				(await every('ssm/GetParameterHistory', { Name, MaxResults }, 'Parameters', signal)).reverse()
			}
			id={(v) => String(v.Version)}
			columns={[
				{ name: resource.version, value: (v) => v.Version },
				{ name: words.value, value: (v) => (secure(v) ? t.encrypted : v.Value) },
				{ name: t.labels, value: (v) => v.Labels?.join(', ') || undefined, wide: true },
				timeColumn(t.modified, (v) => v.LastModifiedDate),
				{ name: t.modifiedBy, value: (v) => v.LastModifiedUser?.split(':').pop(), wide: true },
			]}
		/>
	);
}
