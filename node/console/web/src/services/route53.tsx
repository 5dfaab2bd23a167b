import type {
	Route53Change as Change,
	Route53ResourceRecordSet as RecordSet,
	Route53VPC as VPC,
	Route53HostedZone as Zone,
} from '../api.gen';
import { call, every, type Out, session } from '../lib/api';
import { type Action, destructive, editDescription, form } from '../resource/action';
import { linkColumn, stacked } from '../resource/columns';
import { Inline, Integer, SelectOne, splitLines } from '../resource/fields';
import { type Kind, openDetail, pagesOf } from '../resource/kind';
import { Section } from '../resource/list';
import { resource, route53 as t } from '../text';
import { Area, Choice, Text } from '../ui/form';
import { type Options, vpcOptions } from './options';

const zoneID = (zone?: Zone) => zone?.Id?.replace('/hostedzone/', '') ?? '';

// domain removes the final dot of a name, and the escape with which Route 53 returns a wildcard.
export const domain = (name = '') => name.replace(/\.$/, '').replace('\\052', '*');

const vpcInput = (VPCId?: string): VPC => ({ VPCId, VPCRegion: session.get()?.region });

async function get(Id: string, signal: AbortSignal) {
	const { HostedZone, VPCs = [] } = await call('route53/GetHostedZone', { Id }, signal);
	return { ...HostedZone, Id, VPCs };
}

type Detail = Awaited<ReturnType<typeof get>>;

export const hostedZones: Kind<Zone, Detail> = {
	path: 'route53',
	text: t,
	list: (signal) => every('route53/ListHostedZones', {}, 'HostedZones', signal),
	get,
	id: zoneID,
	name: (z) => domain(z.Name),
	arn: (z) => `arn:aws:route53:::hostedzone/${zoneID(z)}`,
	columns: [
		{ name: resource.type, value: (z) => (z.Config?.PrivateZone ? t.private : t.public) },
		{ name: t.records, value: (z) => z.ResourceRecordSetCount },
		{ name: resource.description, value: (z) => z.Config?.Comment || undefined, wide: true },
		{ name: t.id, value: zoneID, wide: true },
	],
	sections: (z) => (
		<>
			<Records zone={z} />
			{z.Config?.PrivateZone && <VPCs zone={z} />}
		</>
	),
	tags: ({ Id }) => {
		const zone = { ResourceType: 'hostedzone', ResourceId: Id };
		return {
			list: async (signal) => (await call('route53/ListTagsForResource', zone, signal)).ResourceTagSet?.Tags,
			add: (AddTags) => call('route53/ChangeTagsForResource', { ...zone, AddTags }),
			remove: (RemoveTagKeys) => call('route53/ChangeTagsForResource', { ...zone, RemoveTagKeys }),
		};
	},
	create,
	actions: ({ Id, Config }) => [
		editDescription(Config?.Comment, (Comment) => call('route53/UpdateHostedZoneComment', { Id, Comment })),
	],
	remove: { name: t.delete, warning: t.deleteWarning, submit: ({ Id }) => call('route53/DeleteHostedZone', { Id }) },
};

export default pagesOf(hostedZones);

function create(): Action {
	return form({
		name: t.create,
		initial: { name: '', description: '', vpc: '' },
		fields: (bind) => (
			<>
				<Text label={t.domain} placeholder="example.com" {...bind('name')} required />
				<Text label={resource.description} {...bind('description')} />
				<SelectOne label={resource.vpc} hint={t.vpcHint} none={t.noVPC} options={vpcOptions} {...bind('vpc')} />
			</>
		),
		submit: async (v) => {
			const { HostedZone } = await call('route53/CreateHostedZone', {
				Name: v.name.trim(),
				CallerReference: crypto.randomUUID(),
				HostedZoneConfig: { Comment: v.description, PrivateZone: Boolean(v.vpc) },
				VPC: v.vpc ? vpcInput(v.vpc) : undefined,
			});
			openDetail(hostedZones, zoneID(HostedZone));
		},
	});
}

// listRecords returns all records of a zone. This listing continues at a name and type instead of a token.
export async function listRecords(HostedZoneId: string, signal: AbortSignal): Promise<RecordSet[]> {
	const records: RecordSet[] = [];
	let page: Out<'route53/ListResourceRecordSets'> = {};
	do {
		const start = {
			StartRecordName: page.NextRecordName,
			StartRecordType: page.NextRecordType,
			StartRecordIdentifier: page.NextRecordIdentifier,
		};
		page = await call('route53/ListResourceRecordSets', { HostedZoneId, ...start }, signal);
		records.push(...(page.ResourceRecordSets ?? []));
	} while (page.IsTruncated);
	return records;
}

export const recordID = (r: RecordSet) => [r.Name, r.Type, r.SetIdentifier].join(' ').trim();

export const recordValues = (r: RecordSet) =>
	r.AliasTarget ? [t.aliasOf(domain(r.AliasTarget.DNSName))] : (r.ResourceRecords ?? []).map((x) => x.Value ?? '');

const change = (zone: Detail, ...Changes: Change[]) =>
	call('route53/ChangeResourceRecordSets', { HostedZoneId: zone.Id, ChangeBatch: { Changes } });

function Records({ zone }: { zone: Detail }) {
	const mandatory = (r: RecordSet) => r.Name === zone.Name && (r.Type === 'SOA' || r.Type === 'NS');
	return (
		<Section<RecordSet>
			title={t.records}
			rows={(signal) => listRecords(zone.Id, signal)}
			id={recordID}
			columns={[
				{ name: t.recordName, value: (r) => domain(r.Name) + (r.SetIdentifier ? ` (${r.SetIdentifier})` : '') },
				{ name: resource.type, value: (r) => r.Type },
				{ name: t.values, value: (r) => recordValues(r).join(' '), show: (r) => stacked(recordValues(r)) },
				{ name: t.ttl, value: (r) => r.TTL, right: true, wide: true },
			]}
			actions={[recordForm(zone)]}
			rowActions={(r) => [
				!r.AliasTarget && recordForm(zone, r),
				!mandatory(r) &&
					destructive(t.deleteRecord, t.deleteRecordWarning(r.Type, domain(r.Name)), () =>
						change(zone, { Action: 'DELETE', ResourceRecordSet: r }),
					),
			]}
		/>
	);
}

const examples: Record<string, string> = {
	A: '192.0.2.10',
	AAAA: '2001:db8::10',
	CAA: '0 issue "ca.example.com"',
	CNAME: 'www.example.com',
	MX: '10 mail.example.com',
	NS: 'ns1.example.com',
	PTR: 'www.example.com',
	SRV: '1 10 5269 xmpp.example.com',
	TXT: '"text in quotes"',
};

// qualify accepts a name that is relative to the zone, or complete.
function qualify(typed: string, zone: string): string {
	const name = typed.trim().toLowerCase();
	if (name === '' || name === '@') {
		return zone;
	}
	return name.endsWith('.') || `.${name}`.endsWith(`.${zone}`) ? name : `${name}.${zone}`;
}

function recordForm(zone: Detail, old?: RecordSet): Action {
	const origin = domain(zone.Name);
	return form({
		name: old ? t.editRecord : t.createRecord,
		edits: Boolean(old),
		initial: {
			name: domain(old?.Name),
			type: old?.Type ?? 'A',
			ttl: String(old?.TTL ?? 300),
			values: recordValues(old ?? {}).join('\n'),
		},
		fields: (bind, v) => (
			<>
				<Text
					label={t.recordName}
					hint={!old && t.fullName(qualify(v.name, origin))}
					{...bind('name')}
					disabled={Boolean(old)}
				/>
				<Inline>
					<Choice
						label={resource.type}
						options={old ? [v.type] : Object.keys(examples)}
						{...bind('type')}
						disabled={Boolean(old)}
					/>
					<Integer label={t.ttl} {...bind('ttl')} />
				</Inline>
				<Area label={t.values} hint={resource.onePerLine} placeholder={examples[v.type]} {...bind('values')} required />
			</>
		),
		submit: (v) =>
			change(zone, {
				Action: old ? 'UPSERT' : 'CREATE',
				ResourceRecordSet: {
					...(old ?? { Name: qualify(v.name, origin), Type: v.type }),
					TTL: Number(v.ttl),
					ResourceRecords: splitLines(v.values).map((Value) => ({ Value })),
				},
			}),
	});
}

function VPCs({ zone }: { zone: Detail }) {
	const input = (vpc?: string) => ({ HostedZoneId: zone.Id, VPC: vpcInput(vpc) });
	const others: Options = async (signal) =>
		(await vpcOptions(signal)).filter(([id]) => !zone.VPCs.some((v) => v.VPCId === id));
	const associate = form({
		name: t.associate,
		initial: { vpc: '' },
		fields: (bind) => <SelectOne label={resource.vpc} options={others} {...bind('vpc')} />,
		submit: (v) => call('route53/AssociateVPCWithHostedZone', input(v.vpc)),
	});
	return (
		<Section<VPC>
			title={t.vpcs}
			rows={zone.VPCs}
			id={(v) => v.VPCId ?? ''}
			columns={[linkColumn(resource.vpc, 'networks', (v) => [v.VPCId])]}
			actions={[associate]}
			rowActions={({ VPCId }) => [
				destructive(t.disassociate, t.disassociateWarning(VPCId), () =>
					call('route53/DisassociateVPCFromHostedZone', input(VPCId)),
				),
			]}
		/>
	);
}
