import { ApiError, call, type In, type Op, type Out, session } from '../lib/api';
import { type Doc, docs, isDoc } from '../lib/doc';
import { objects } from '../text';
import type { Part } from '../ui/docform';

const f = objects.field;

// Config is something that a bucket can be told. Its document is what AWS's operation takes.
export interface Config {
	id: string; // of its texts
	parts: Part[];
	start: Doc; // what one begins with; see startOf
	load: (Bucket: string, signal: AbortSignal) => Promise<Doc | undefined>;
	save: (Bucket: string, doc: Doc) => Promise<unknown>;
	remove?: (Bucket: string) => Promise<unknown>;
	policy?: boolean; // the document is a policy, which is checked before it is saved
}

const nonEmpty = (doc: unknown): Doc | undefined => (isDoc(doc) && Object.keys(doc).length > 0 ? doc : undefined);

// read returns undefined if the bucket does not have the setting. Other refusals say nothing about the setting.
async function read<K extends Op>(op: K, input: In<K>, signal: AbortSignal): Promise<Out<K> | undefined> {
	try {
		return await call(op, input, signal);
	} catch (e) {
		if (e instanceof ApiError && e.code !== 'NoSuchBucket' && /^NoSuch|NotFoundError$/.test(e.code)) {
			return undefined;
		}
		throw e;
	}
}

const ruleTarget: Part[] = [
	{ at: 'ID', label: f.ruleName },
	{
		at: 'Status',
		label: f.status,
		options: [
			['Enabled', f.enabled],
			['Disabled', objects.off],
		],
	},
	{ at: 'Filter.Prefix', label: f.prefix },
];

export const configs: Config[] = [
	{
		id: 'Versioning',
		start: { Status: 'Enabled' },
		parts: [
			{
				at: 'Status',
				label: f.status,
				options: [
					['Enabled', f.enabled],
					['Suspended', f.suspended],
				],
			},
		],
		load: async (Bucket, signal) => nonEmpty(await read('s3/GetBucketVersioning', { Bucket }, signal)),
		save: (Bucket, doc) => call('s3/PutBucketVersioning', { Bucket, VersioningConfiguration: doc }),
	},
	{
		id: 'Encryption',
		start: { Rules: [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'AES256' } }] },
		parts: [
			{
				at: 'Rules',
				list: f.rule,
				add: f.addRule,
				start: { ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'AES256' } },
				parts: [
					{
						at: 'ApplyServerSideEncryptionByDefault.SSEAlgorithm',
						label: f.algorithm,
						options: [
							['AES256', f.ownKey],
							['aws:kms', f.kmsKey],
						],
					},
					{ at: 'ApplyServerSideEncryptionByDefault.KMSMasterKeyID', label: f.keyId },
				],
			},
		],
		load: async (Bucket, signal) =>
			nonEmpty((await read('s3/GetBucketEncryption', { Bucket }, signal))?.ServerSideEncryptionConfiguration),
		save: (Bucket, doc) => call('s3/PutBucketEncryption', { Bucket, ServerSideEncryptionConfiguration: doc }),
		remove: (Bucket) => call('s3/DeleteBucketEncryption', { Bucket }),
	},
	{
		id: 'PublicAccess',
		start: { BlockPublicAcls: true, IgnorePublicAcls: true, BlockPublicPolicy: true, RestrictPublicBuckets: true },
		parts: [
			{ at: 'BlockPublicAcls', label: f.blockAcls, kind: 'tick' },
			{ at: 'IgnorePublicAcls', label: f.ignoreAcls, kind: 'tick' },
			{ at: 'BlockPublicPolicy', label: f.blockPolicy, kind: 'tick' },
			{ at: 'RestrictPublicBuckets', label: f.restrict, kind: 'tick' },
		],
		load: async (Bucket, signal) =>
			nonEmpty((await read('s3/GetPublicAccessBlock', { Bucket }, signal))?.PublicAccessBlockConfiguration),
		save: (Bucket, doc) => call('s3/PutPublicAccessBlock', { Bucket, PublicAccessBlockConfiguration: doc }),
		remove: (Bucket) => call('s3/DeletePublicAccessBlock', { Bucket }),
	},
	{
		id: 'Ownership',
		start: { Rules: [{ ObjectOwnership: 'BucketOwnerEnforced' }] },
		parts: [
			{
				at: 'Rules',
				list: f.rule,
				add: f.addRule,
				start: { ObjectOwnership: 'BucketOwnerEnforced' },
				parts: [
					{
						at: 'ObjectOwnership',
						label: f.ownership,
						options: [
							['BucketOwnerEnforced', f.enforced],
							['BucketOwnerPreferred', f.preferred],
							['ObjectWriter', f.writer],
						],
					},
				],
			},
		],
		load: async (Bucket, signal) =>
			nonEmpty((await read('s3/GetBucketOwnershipControls', { Bucket }, signal))?.OwnershipControls),
		save: (Bucket, doc) => call('s3/PutBucketOwnershipControls', { Bucket, OwnershipControls: doc }),
		remove: (Bucket) => call('s3/DeleteBucketOwnershipControls', { Bucket }),
	},
	{
		id: 'Policy',
		policy: true,
		start: {
			Version: '2012-10-17',
			Statement: [
				{
					Effect: 'Allow',
					Principal: { AWS: 'arn:aws:iam::ACCOUNT:root' },
					Action: ['s3:GetObject'],
					Resource: ['arn:aws:s3:::THIS-BUCKET/*'],
				},
			],
		},
		parts: [],
		load: async (Bucket, signal) => {
			const text = (await read('s3/GetBucketPolicy', { Bucket }, signal))?.Policy;
			return text ? nonEmpty(JSON.parse(text)) : undefined;
		},
		save: (Bucket, doc) => call('s3/PutBucketPolicy', { Bucket, Policy: JSON.stringify(doc) }),
		remove: (Bucket) => call('s3/DeleteBucketPolicy', { Bucket }),
	},
	{
		id: 'Lifecycle',
		start: {
			Rules: [
				{ ID: 'rule-1', Status: 'Enabled', Filter: { Prefix: '' }, AbortIncompleteMultipartUpload: { DaysAfterInitiation: 7 } },
			],
		},
		parts: [
			{
				at: 'Rules',
				list: f.rule,
				add: f.addRule,
				start: { ID: '', Status: 'Enabled', Filter: { Prefix: '' } },
				parts: [
					...ruleTarget,
					{ at: 'Expiration.Days', label: f.expire, kind: 'number' },
					{ at: 'NoncurrentVersionExpiration.NoncurrentDays', label: f.expireOld, kind: 'number' },
					{ at: 'AbortIncompleteMultipartUpload.DaysAfterInitiation', label: f.abort, kind: 'number' },
				],
			},
		],
		load: async (Bucket, signal) => {
			const have = await read('s3/GetBucketLifecycleConfiguration', { Bucket }, signal);
			return have?.Rules ? { Rules: have.Rules } : undefined;
		},
		save: (Bucket, doc) => call('s3/PutBucketLifecycleConfiguration', { Bucket, LifecycleConfiguration: withFilters(doc) }),
		remove: (Bucket) => call('s3/DeleteBucketLifecycle', { Bucket }),
	},
	{
		id: 'CORS',
		start: { CORSRules: [{ AllowedOrigins: ['*'], AllowedMethods: ['GET'] }] },
		parts: [
			{
				at: 'CORSRules',
				list: f.rule,
				add: f.addRule,
				start: { AllowedOrigins: ['*'], AllowedMethods: ['GET'] },
				parts: [
					{ at: 'AllowedOrigins', label: f.origins, hint: f.originsHint, kind: 'lines' },
					{ at: 'AllowedMethods', label: f.methods, hint: f.methodsHint, kind: 'lines' },
					{ at: 'AllowedHeaders', label: f.headers, kind: 'lines' },
					{ at: 'ExposeHeaders', label: f.expose, kind: 'lines' },
					{ at: 'MaxAgeSeconds', label: f.maxAge, kind: 'number' },
				],
			},
		],
		load: async (Bucket, signal) => nonEmpty(await read('s3/GetBucketCors', { Bucket }, signal)),
		save: (Bucket, doc) => call('s3/PutBucketCors', { Bucket, CORSConfiguration: doc }),
		remove: (Bucket) => call('s3/DeleteBucketCors', { Bucket }),
	},
	{
		id: 'Tags',
		start: { TagSet: [{ Key: '', Value: '' }] },
		parts: [
			{
				at: 'TagSet',
				list: f.tag,
				add: f.addTag,
				start: { Key: '', Value: '' },
				parts: [
					{ at: 'Key', label: 'Key' },
					{ at: 'Value', label: 'Value' },
				],
			},
		],
		load: async (Bucket, signal) => nonEmpty(await read('s3/GetBucketTagging', { Bucket }, signal)),
		save: (Bucket, doc) => call('s3/PutBucketTagging', { Bucket, Tagging: withValues(doc) }),
		remove: (Bucket) => call('s3/DeleteBucketTagging', { Bucket }),
	},
	{
		id: 'ObjectLock',
		start: { ObjectLockEnabled: 'Enabled', Rule: { DefaultRetention: { Mode: 'GOVERNANCE', Days: 30 } } },
		parts: [
			{
				at: 'Rule.DefaultRetention.Mode',
				label: objects.mode,
				options: [
					['GOVERNANCE', objects.governance],
					['COMPLIANCE', objects.compliance],
				],
			},
			{ at: 'Rule.DefaultRetention.Days', label: f.days, kind: 'number' },
		],
		load: async (Bucket, signal) =>
			nonEmpty((await read('s3/GetObjectLockConfiguration', { Bucket }, signal))?.ObjectLockConfiguration),
		save: (Bucket, doc) => call('s3/PutObjectLockConfiguration', { Bucket, ObjectLockConfiguration: doc }),
	},
	{
		id: 'Website',
		start: { IndexDocument: { Suffix: 'index.html' } },
		parts: [
			{ at: 'IndexDocument.Suffix', label: f.index },
			{ at: 'ErrorDocument.Key', label: f.error },
		],
		load: async (Bucket, signal) => nonEmpty(await read('s3/GetBucketWebsite', { Bucket }, signal)),
		save: (Bucket, doc) => call('s3/PutBucketWebsite', { Bucket, WebsiteConfiguration: doc }),
		remove: (Bucket) => call('s3/DeleteBucketWebsite', { Bucket }),
	},
	{
		id: 'Logging',
		start: { LoggingEnabled: { TargetBucket: '', TargetPrefix: 'log/' } },
		parts: [
			{ at: 'LoggingEnabled.TargetBucket', label: f.target },
			{ at: 'LoggingEnabled.TargetPrefix', label: f.targetPrefix },
		],
		load: async (Bucket, signal) => nonEmpty(await read('s3/GetBucketLogging', { Bucket }, signal)),
		save: (Bucket, doc) => call('s3/PutBucketLogging', { Bucket, BucketLoggingStatus: doc }),
		remove: (Bucket) => call('s3/PutBucketLogging', { Bucket, BucketLoggingStatus: {} }),
	},
	{
		id: 'Notifications',
		start: {
			QueueConfigurations: [{ Id: 'all', QueueArn: 'arn:aws:sqs:REGION:ACCOUNT:TARGET', Events: ['s3:ObjectCreated:*'] }],
		},
		parts: [],
		load: async (Bucket, signal) => nonEmpty(await read('s3/GetBucketNotificationConfiguration', { Bucket }, signal)),
		save: (Bucket, doc) => call('s3/PutBucketNotificationConfiguration', { Bucket, NotificationConfiguration: doc }),
		remove: (Bucket) => call('s3/PutBucketNotificationConfiguration', { Bucket, NotificationConfiguration: {} }),
	},
	{
		id: 'Replication',
		start: {
			Role: 'arn:aws:iam::ACCOUNT:role/ROLE',
			Rules: [
				{
					ID: 'all',
					Priority: 1,
					Status: 'Enabled',
					Filter: { Prefix: '' },
					DeleteMarkerReplication: { Status: 'Disabled' },
					Destination: { Bucket: 'arn:aws:s3:::TARGET' },
				},
			],
		},
		parts: [],
		load: async (Bucket, signal) =>
			nonEmpty((await read('s3/GetBucketReplication', { Bucket }, signal))?.ReplicationConfiguration),
		save: (Bucket, doc) => call('s3/PutBucketReplication', { Bucket, ReplicationConfiguration: doc }),
		remove: (Bucket) => call('s3/DeleteBucketReplication', { Bucket }),
	},
	{
		id: 'RequestPayment',
		start: { Payer: 'BucketOwner' },
		parts: [
			{
				at: 'Payer',
				label: f.payer,
				options: [
					['BucketOwner', f.owner],
					['Requester', f.requester],
				],
			},
		],
		load: async (Bucket, signal) => nonEmpty(await read('s3/GetBucketRequestPayment', { Bucket }, signal)),
		save: (Bucket, doc) => call('s3/PutBucketRequestPayment', { Bucket, RequestPaymentConfiguration: doc }),
	},
	{
		id: 'Acceleration',
		start: { Status: 'Enabled' },
		parts: [
			{
				at: 'Status',
				label: f.status,
				options: [
					['Enabled', f.enabled],
					['Suspended', objects.off],
				],
			},
		],
		load: async (Bucket, signal) => nonEmpty(await read('s3/GetBucketAccelerateConfiguration', { Bucket }, signal)),
		save: (Bucket, doc) => call('s3/PutBucketAccelerateConfiguration', { Bucket, AccelerateConfiguration: doc }),
	},
];

// startOf returns the document with which one begins, with the names of this account and bucket.
export function startOf(config: Config, bucket: string): Doc {
	const { account = '', region = '' } = session.get() ?? {};
	const names: Record<string, string> = { ACCOUNT: account, REGION: region, 'THIS-BUCKET': bucket };
	return (
		nonEmpty(JSON.parse(JSON.stringify(config.start).replace(/ACCOUNT|REGION|THIS-BUCKET/g, (name) => names[name] || name))) ?? {}
	);
}

// withFilters gives rules without a filter an empty one, which S3 asks for: the form leaves empty members out.
function withFilters(doc: Doc): Doc {
	const rules = docs(doc.Rules);
	return { ...doc, Rules: rules.map((r) => ('Filter' in r || 'Prefix' in r ? r : { ...r, Filter: { Prefix: '' } })) };
}

// withValues gives tags without a value an empty one.
function withValues(doc: Doc): Doc {
	return { TagSet: docs(doc.TagSet).map((t) => ({ Key: '', Value: '', ...t })) };
}
