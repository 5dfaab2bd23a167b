// The bucket settings that objects.test.ts does not submit both ways, and a version that cannot be read.

import { strict as assert } from 'node:assert';
import { objects } from '../src/text';
import { api, env, flow, open, press, request, type Submission, settled, step, submit, write } from './lab';

await flow(async (v) => {
	const Bucket = 'settings';
	const target = 'settings-target';
	const { Account } = await api(v, 'sts/GetCallerIdentity', {});
	for (const name of [Bucket, target]) {
		await api(v, 's3/CreateBucket', {
			Bucket: name,
			CreateBucketConfiguration: { LocationConstraint: env('AWS_DEFAULT_REGION') },
		});
	}
	await api(v, 's3/PutBucketVersioning', { Bucket: target, VersioningConfiguration: { Status: 'Enabled' } });
	const policy = (statement: object) => JSON.stringify({ Version: '2012-10-17', Statement: [statement] });
	await api(v, 'iam/CreateRole', {
		RoleName: 'replication',
		AssumeRolePolicyDocument: policy({ Effect: 'Allow', Principal: { Service: 's3.amazonaws.com' }, Action: 'sts:AssumeRole' }),
	});

	const json = (id: string, doc: object) => () => write(v, `${objects.config[id]}: JSON`, doc);
	const { field } = objects;
	const settings: Record<string, Submission> = {
		Versioning: {},
		Encryption: {},
		PublicAccess: {},
		Ownership: {},
		CORS: { wrong: { [field.methods]: 'FETCH' }, right: { [field.methods]: 'GET' } },
		Tags: { wrong: { Key: 'aws:team' }, right: { Key: 'team' } },
		ObjectLock: { wrong: { [field.days]: '99999' }, right: { [field.days]: '1' } },
		Website: { wrong: { [field.index]: 'a/b' }, right: { [field.index]: 'index.html' } },
		Logging: { wrong: { [field.target]: 'missing' }, right: { [field.target]: target } },
		Notifications: { wrong: {}, right: json('Notifications', { EventBridgeConfiguration: {} }) },
		RequestPayment: {},
		Acceleration: {},
	};
	const save = (id: string, submission: Submission) =>
		step(v, `the setting ${id} is saved`, async () => {
			await open(v, `/buckets/${Bucket}?tab=settings&part=${id}`);
			await submit(v, 'Save changes', submission);
		});
	await api(v, 's3/PutBucketVersioning', { Bucket, VersioningConfiguration: { Status: 'Enabled' } });
	await save('Replication', {
		wrong: {},
		right: json('Replication', {
			Role: `arn:aws:iam::${Account}:role/replication`,
			Rules: [{ Status: 'Enabled', Prefix: 'none/', Destination: { Bucket: `arn:aws:s3:::${target}` } }],
		}),
	});
	await api(v, 's3/DeleteBucketReplication', { Bucket });
	for (const [id, submission] of Object.entries(settings)) {
		await save(id, submission);
	}
	assert.equal((await api(v, 's3/GetBucketLogging', { Bucket })).LoggingEnabled?.TargetBucket, target);
	await api(v, 's3/DeleteBucket', { Bucket });
	await api(v, 'iam/DeleteRole', { RoleName: 'replication' });

	await step(v, 'an unreadable version is not taken for a delete marker', async () => {
		await request(v, 'PUT', `/-/objects/${target}/secret`, '{}');
		await api(v, 's3/PutBucketPolicy', {
			Bucket: target,
			Policy: policy({ Effect: 'Deny', Principal: '*', Action: 's3:GetObject*', Resource: `arn:aws:s3:::${target}/*` }),
		});
		await open(v, `/buckets/${target}?versions=1`);
		await press(v, 'secret');
		await v.page.getByRole('dialog').getByRole('alert').waitFor();
		await settled(v);
		assert.equal(await v.page.getByRole('button', { name: objects.undelete }).count(), 0);
	});
});
