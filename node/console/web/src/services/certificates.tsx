import type { AcmCertificateDetail as Certificate, AcmDomainValidation as Validation } from '../api.gen';
import { call, every, ownARN } from '../lib/api';
import { apply, change } from '../lib/changes';
import { base64 } from '../lib/format';
import { type Action, ActionButtons, form, harmless } from '../resource/action';
import { links, stacked, stateColumn, timeColumn } from '../resource/columns';
import { type Option, splitLines } from '../resource/fields';
import { type Kind, listOf, openDetail, pagesOf } from '../resource/kind';
import { List, Section } from '../resource/list';
import { found, ifAllowed } from '../resource/load';
import { acm as t } from '../text';
import { Page } from '../ui/basic';
import { Area } from '../ui/form';
import { nameInARN } from './elb';
import type { Options } from './options';

type Row = Pick<Certificate, 'CertificateArn' | 'DomainName' | 'Status' | 'Type' | 'NotAfter'>;

const idOf = (c: Row) => c.CertificateArn?.split('/').at(-1) ?? '';

// ACM lists only RSA_1024 and RSA_2048 by default.
const KeyTypes = ['RSA_1024', 'RSA_2048', 'RSA_3072', 'RSA_4096', 'EC_prime256v1', 'EC_secp384r1', 'EC_secp521r1'];

export const certificates: Kind<Row, Certificate> = {
	path: 'certificates',
	text: t,
	list: (signal) => every('acm/ListCertificates', { Includes: { KeyTypes } }, 'CertificateSummaryList', signal),
	get: async (id, signal) =>
		found(
			(await call('acm/DescribeCertificate', { CertificateArn: ownARN('acm', `certificate/${id}`) }, signal))
				.Certificate,
			id,
		),
	poll: true,
	id: idOf,
	name: (c) => c.DomainName,
	arn: (c) => c.CertificateArn,
	state: (c) => c.Status,
	columns: [
		{ name: t.type, value: (c) => (c.Type === 'IMPORTED' ? t.imported : t.managed), wide: true },
		timeColumn(t.expires, (c: Row) => c.NotAfter),
	],
	facts: (c) => [
		[t.names, stacked(c.SubjectAlternativeNames)],
		[t.issuer, c.Issuer],
		[t.usedBy, links('load-balancers', c.InUseBy?.map(nameInARN))],
		[t.renewal, c.RenewalSummary?.RenewalStatus],
		[t.failure, c.FailureReason],
	],
	sections: (c) => c.Type !== 'IMPORTED' && <Validations of={c.DomainValidationOptions ?? []} />,
	tags: ({ CertificateArn = '' }) => ({
		list: async (signal) => (await call('acm/ListTagsForCertificate', { CertificateArn }, signal)).Tags,
		add: (Tags) => call('acm/AddTagsToCertificate', { CertificateArn, Tags }),
		remove: (keys) => call('acm/RemoveTagsFromCertificate', { CertificateArn, Tags: keys.map((Key) => ({ Key })) }),
	}),
	create: request,
	actions: (c) => [c.Type === 'IMPORTED' && importForm(c.CertificateArn)],
	remove: {
		name: t.remove,
		warning: t.removeWarning,
		submit: ({ CertificateArn = '' }) => call('acm/DeleteCertificate', { CertificateArn }),
	},
};

export default pagesOf(certificates, () => (
	<Page
		title={t.title}
		actions={
			<>
				<ActionButtons actions={[importForm()]} />
				<ActionButtons kind="main" actions={[request()]} />
			</>
		}
	>
		<List {...listOf(certificates)} />
	</Page>
));

// certificateOptions lists what a listener can use.
export const certificateOptions: Options = async (signal) => {
	const issued = (await certificates.list(signal)).filter((c) => c.Status === 'ISSUED');
	const ofIAM = await ifAllowed(every('iam/ListServerCertificates', {}, 'ServerCertificateMetadataList', signal));
	return [
		...issued.map((c): Option => [c.CertificateArn ?? '', `${c.DomainName} (${idOf(c).slice(0, 8)})`]),
		...(ofIAM ?? []).map((c): Option => [c.Arn ?? '', `${c.ServerCertificateName} (IAM)`]),
	];
};

function request(): Action {
	return form({
		name: t.request,
		initial: { names: '' },
		fields: (bind) => <Area label={t.names} hint={t.namesHint} {...bind('names')} required />,
		submit: async (v) => {
			const names = splitLines(v.names);
			const input = { DomainName: names[0] ?? '', SubjectAlternativeNames: names, ValidationMethod: 'DNS' };
			openDetail(certificates, idOf(await call('acm/RequestCertificate', input)));
		},
	});
}

function importForm(CertificateArn?: string): Action {
	return form({
		name: CertificateArn ? t.reimport : t.import,
		wide: true,
		initial: { body: '', key: '' },
		fields: (bind) => (
			<>
				<Area label={t.body} {...bind('body')} required />
				<Area label={t.key} {...bind('key')} required />
			</>
		),
		submit: async (v) => {
			const input = { CertificateArn, Certificate: base64(v.body), PrivateKey: base64(v.key) };
			openDetail(certificates, idOf(await call('acm/ImportCertificate', input)));
		},
	});
}

async function createRecords(pending: Validation[]) {
	const zones = (await every('route53/ListHostedZones', {}, 'HostedZones'))
		.filter((z) => !z.Config?.PrivateZone)
		.map(({ Id = '', Name = '' }) => ({ Id, Name }))
		.sort((a, b) => b.Name.length - a.Name.length);
	const changes = pending.map(({ DomainName = '', ResourceRecord: r }) => {
		const zone = zones.find((z) => r?.Name?.endsWith(`.${z.Name}`));
		if (!zone || !r) {
			throw new Error(t.noZone(DomainName));
		}
		// A name and its wildcard share a record, whose name only ACM uses.
		const ResourceRecordSet = { Name: r.Name, Type: r.Type, TTL: 300, ResourceRecords: [{ Value: r.Value }] };
		const ChangeBatch = { Changes: [{ Action: 'UPSERT', ResourceRecordSet }] };
		return change('route53/ChangeResourceRecordSets', { HostedZoneId: zone.Id.replace(/.*\//, ''), ChangeBatch });
	});
	await apply(changes);
}

function Validations({ of }: { of: Validation[] }) {
	const pending = of.filter((x) => x.ResourceRecord && x.ValidationStatus !== 'SUCCESS');
	return (
		<Section<Validation>
			title={t.validation}
			rows={of}
			id={(x) => x.DomainName ?? ''}
			columns={[
				{ name: t.domain, value: (x) => x.DomainName },
				stateColumn((x: Validation) => x.ValidationStatus),
				{
					name: t.record,
					value: (x) => x.ResourceRecord?.Name,
					show: ({ ResourceRecord: r }) => r && stacked([r.Name, r.Value]),
				},
			]}
			actions={[pending.length > 0 && harmless(t.createRecords, t.recordsEffect, () => createRecords(pending))]}
		/>
	);
}
