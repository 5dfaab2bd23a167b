// Submits every form of KMS, Parameter Store, Secrets Manager, SQS, SNS, logs, Route 53, alarms, snapshot schedules and
// the Recycle Bin.
import { strict as assert } from 'node:assert';
import type { Operations } from '../src/api.gen';
import { api, env, fill, flow, open, press, step, type Visit, write } from './lab';
import { act, confirmDelete, gone, jump, retag, review, reviewWithList, search, shows, until } from './resources';

const currentID = (v: Visit) => new URL(v.page.url()).pathname.split('/').pop() ?? '';

async function kms(v: Visit) {
	const count = async () => (await api(v, 'kms/ListKeys', {})).Keys?.length ?? 0;
	await api(v, 'kms/ListAliases', {}); // creates the AWS managed key
	const before = await count();
	await open(v, '/kms');
	await act(v, 'Create key', { wrong: { Alias: 'app secrets' }, error: 'Invalid alias', right: { Alias: 'secrets' } });
	await open(v, '/kms');
	await act(v, 'Create key', { right: { Alias: 'ledger' }, refuse: /CreateAlias$/ });
	assert.equal(await count(), before + 2, 'a retry created another key');
	await act(v, 'Edit description', { right: { Description: 'Encrypts the ledger' } });
	await shows(v, 'Encrypts the ledger');
	const period = 'Rotation period (days)';
	await act(v, 'Edit rotation', { wrong: { 'Automatic rotation': true, [period]: '5' }, right: { [period]: '180' } });
	await shows(v, 'Every 180 days');
	await act(v, 'Add alias', { wrong: { Alias: 'secrets' }, right: { Alias: 'books' } });
	await act(v, 'Delete alias: alias/books');
	const policy = { ...JSON.parse(await v.page.locator('main pre').innerText()), Id: 'edited' };
	await act(v, 'Edit key policy', {
		wrong: () => write(v, 'Key policy', { Statement: 1 }),
		right: () => write(v, 'Key policy', policy),
	});
	await shows(v, /"Id": "edited"/);
	await retag(v, 'finance');
	await reviewWithList(v, 'kms', 'ledger');
	await act(v, 'Schedule key deletion', { wrong: { 'Waiting period (days)': '1' }, right: { 'Waiting period (days)': '7' } });
	await act(v, 'Cancel key deletion');
	await act(v, 'Enable key');
	await act(v, 'Disable key');
	await v.page.locator('h1', { hasText: 'Disabled' }).waitFor();

	const signer = await api(v, 'kms/CreateKey', { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' });
	const { KeyId = '', AWSAccountId } = signer.KeyMetadata ?? {};
	await api(v, 'kms/CreateGrant', { KeyId, GranteePrincipal: AWSAccountId, Operations: ['Sign'] });
	await open(v, `/kms/${KeyId}`);
	await shows(v, 'ECC_NIST_P256');
	assert.equal(await v.page.getByText('Edit rotation').count(), 0);
	await act(v, `Revoke grant: arn:aws:iam::${AWSAccountId}:root`);
	assert.equal((await api(v, 'kms/ListGrants', { KeyId })).Grants?.length ?? 0, 0);
}

async function parameters(v: Visit) {
	const Name = '/shop/db/password';
	const key = async () => (await api(v, 'ssm/DescribeParameters', {})).Parameters?.find((p) => p.Name === Name)?.KeyId;
	await open(v, '/parameters');
	await act(v, 'Create parameter', {
		wrong: { Name: '/shop/db password', Type: 'SecureString', 'KMS key': 'alias/secrets', Value: 'hunter1' },
		right: { Name },
	});
	const before = await key();
	assert.notEqual(before, 'alias/aws/ssm');
	await act(v, 'Edit parameter', { wrong: { Value: 'x'.repeat(5000) }, right: { Value: 'hunter2' } });
	assert.equal(await key(), before);
	await retag(v, 'shop');
	await v.page.getByRole('button', { name: /^Commands/ }).click();
	await v.page.getByText('aws ssm put-parameter').first().waitFor();
	assert.doesNotMatch(await v.page.content(), /hunter/);
	await v.page.reload(); // the URL has escaped slashes
	await press(v, 'Show value');
	await shows(v, 'hunter2');
	await reviewWithList(v, 'parameter', Name);
	await confirmDelete(v, 'Delete parameter', Name);
	await shows(v, 'No parameters');
}

async function secrets(v: Visit) {
	const SecretId = 'shop/db';
	await open(v, '/secrets');
	await act(v, 'Create secret', {
		wrong: { Name: 'shop db', 'KMS key': 'alias/secrets', Value: 'hunter1' },
		right: { Name: SecretId },
	});
	const { VersionId } = await api(v, 'secretsmanager/GetSecretValue', { SecretId });
	await act(v, 'Set value', { right: { Value: 'hunter2' } });
	await v.page.getByRole('button', { name: /^Commands/ }).click();
	await v.page.getByText('aws secretsmanager put-secret-value').first().waitFor();
	assert.doesNotMatch(await v.page.content(), /hunter/);
	await v.page.reload();
	await act(v, `Make current: ${VersionId}`);
	await press(v, 'Show value');
	await shows(v, 'hunter1');
	const Statement = { Effect: 'Deny', Principal: '*', Action: 'secretsmanager:PutSecretValue', Resource: '*' };
	await act(v, 'Edit resource policy', {
		wrong: () => write(v, 'Resource policy', { Statement: 1 }),
		right: () => write(v, 'Resource policy', { Statement }),
	});
	await shows(v, /secretsmanager:PutSecretValue/);
	await reviewWithList(v, 'secret', SecretId);
	await act(v, 'Delete resource policy');
	const window = 'Recovery window (days)';
	await act(v, 'Schedule deletion', { wrong: { [window]: '1' }, right: { [window]: '7' } });
	await act(v, 'Restore secret');
	await shows(v, 'Set value');
	await api(v, 'secretsmanager/DeleteSecret', { SecretId, ForceDeleteWithoutRecovery: true });
}

// The engine's disk is blank, so the database stays in the status creating. The test supplies its endpoint.
async function databases(v: Visit) {
	await v.page.route(/DescribeDBInstances$/, async (route) => {
		const response = await route.fetch();
		const json: Operations['rds/DescribeDBInstances']['out'] = await response.json();
		for (const db of json.DBInstances ?? []) {
			db.Endpoint = { Address: 'shop.example.com', Port: 5432 };
		}
		await route.fulfill({ response, json });
	});
	await open(v, '/databases');
	await act(v, 'Create database', { wrong: { Name: 'my shop', 'Deletion protection': true }, right: { Name: 'Shop' } });
	const storage = 'Storage (GiB)';
	await act(v, 'Edit settings', { wrong: { [storage]: '10', 'Deletion protection': false }, right: { [storage]: '25' } });
	await shows(v, '25');
	// The default group would admit the instances of other flows.
	const { GroupId = '' } = await api(v, 'ec2/CreateSecurityGroup', { GroupName: 'database', Description: 'No rules' });
	await api(v, 'rds/ModifyDBInstance', { DBInstanceIdentifier: 'shop', VpcSecurityGroupIds: [GroupId] });
	await reviewWithList(v, 'database', 'shop');
	await act(v, 'Allow access from the VPC');
	await gone(v, 'Allow access from the VPC');
	await v.page.unrouteAll({ behavior: 'wait' });
	await v.page.reload();
	await confirmDelete(v, 'Delete database', 'shop');
	await gone(v, 'shop');
}

async function queues(v: Visit) {
	await api(v, 'sqs/CreateQueue', { QueueName: 'dead.fifo', Attributes: { FifoQueue: 'true' } });
	await open(v, '/queues');
	await act(v, 'Create queue', { wrong: { Name: 'dead', FIFO: true }, error: 'is in use', right: { Name: 'jobs' } });
	await shows(v, /^https:.*:9999\/\d{12}\/jobs\.fifo$/);
	const visibility = 'Visibility timeout (seconds)';
	await act(v, 'Edit settings', {
		wrong: { [visibility]: '99999', 'Dead-letter queue': 'dead.fifo', 'Maximum receives': '1' },
		right: { [visibility]: '60' },
	});
	await act(v, 'Send message', { right: { 'Message body': '<b>order 7</b>', 'Message group ID': 'shop' } });
	await act(v, 'Poll for messages');
	await shows(v, '<b>order 7</b>');
	await reviewWithList(v, 'queue', 'jobs.fifo');
	await act(v, 'Poll for messages');
	await shows(v, 'No messages are available.');
	await open(v, '/queues/dead.fifo');
	await act(v, 'Start redrive');
	await shows(v, /completed/i);
	await open(v, '/queues/jobs.fifo');
	await confirmDelete(v, 'Purge queue', 'jobs.fifo');
	await confirmDelete(v, 'Delete queue', 'jobs.fifo');
	await api(v, 'sqs/DeleteQueue', { QueueUrl: 'dead.fifo' });
}

async function topics(v: Visit) {
	await open(v, '/topics');
	await act(v, 'Create topic', { wrong: { Name: 'my news', 'Display name': '<b>News</b>' }, right: { Name: 'news' } });
	const { QueueUrl = '' } = await api(v, 'sqs/CreateQueue', { QueueName: 'inbox' });
	await act(v, 'Create subscription', {
		wrong: { Protocol: 'SQS', Endpoint: 'arn:inbox' },
		right: { Endpoint: 'inbox' },
	});
	await shows(v, 'Confirmed');
	await reviewWithList(v, 'topic', 'news');
	await act(v, 'Allow delivery');
	await gone(v, 'Allow delivery');
	await act(v, 'Publish message', { right: { 'Message body': 'order 7' } });
	const { Messages } = await api(v, 'sqs/ReceiveMessage', { QueueUrl, WaitTimeSeconds: 20 });
	assert.match(Messages?.[0]?.Body ?? '', /order 7/);
	await api(v, 'sqs/DeleteQueue', { QueueUrl });
	await confirmDelete(v, 'Delete topic', 'news');
}

async function logGroups(v: Visit) {
	const stream = { LogGroupName: '/shop/web', LogStreamName: 'web-1' };
	await open(v, '/logs');
	await act(v, 'Create log group', { wrong: { Name: 'my logs' }, right: { Name: stream.LogGroupName } });
	await api(v, 'logs/CreateLogStream', stream);
	const LogEvents = ['<b>started</b>', 'ERROR disk'].map((Message) => ({ Timestamp: Date.now(), Message }));
	await api(v, 'logs/PutLogEvents', { ...stream, LogEvents });
	await shows(v, /web-1 <b>started<\/b>/); // the page follows
	await act(v, 'Edit retention', { right: { Retention: '7 days' } });
	const day = 86_400_000;
	const earlier = Array.from({ length: 210 }, (_, i) => ({ Timestamp: Date.now() - 3 * day, Message: `line ${i}` }));
	await api(v, 'logs/PutLogEvents', { ...stream, LogEvents: earlier });
	await press(v, 'Older events');
	await shows(v, '12 events, newest first.');
	await act(v, 'Filter events', {
		right: { From: new Date(Date.now() - day).toISOString().slice(0, 16) },
		refuse: /FilterLogEvents$/,
	});
	await shows(v, '2 events, newest first.');
	await act(v, 'Filter events', { wrong: { 'Filter pattern': '{' }, right: { 'Filter pattern': 'ERROR' } });
	await shows(v, '1 event for ERROR, newest first.');
	await act(v, 'Create metric filter', {
		wrong: { Name: 'errors', Namespace: 'AWS/EC2', 'Metric name': 'Errors' },
		right: { Namespace: 'Shop' },
	});
	await act(v, 'Create metric filter', {
		wrong: { Name: 'errors', Namespace: 'Shop', 'Metric name': 'Lines' },
		error: 'is in use',
		right: { Name: 'lines' },
	});
	await reviewWithList(v, 'log-group', stream.LogGroupName);
	await confirmDelete(v, 'Delete log group', stream.LogGroupName);
}

async function route53(v: Visit) {
	const newVPC = async () => (await api(v, 'ec2/CreateVpc', { CidrBlock: '10.53.0.0/16' })).Vpc?.VpcId ?? '';
	const [first, second] = [await newVPC(), await newVPC()];
	await open(v, '/route53');
	await act(v, 'Create hosted zone', {
		wrong: { 'Domain name': 'shop..internal', VPC: first },
		right: { 'Domain name': 'shop.internal' },
	});
	await act(v, 'Edit description', { wrong: { Description: 'x'.repeat(300) }, right: { Description: 'Shop backends' } });
	await shows(v, 'Shop backends');
	await act(v, 'Create record', { wrong: { 'Record name': '*.db', Values: '10.53.1' }, right: { Values: '10.53.1.1' } });
	await act(v, 'Edit record: *.db.shop.internal', { wrong: { Values: 'db' }, right: { Values: '10.53.1.2\n10.53.1.3\n' } });
	await shows(v, '10.53.1.3');
	await act(v, 'Associate VPC', { right: { VPC: second } });
	await act(v, `Disassociate VPC: ${second}`);
	await gone(v, second);
	await retag(v, 'dns');
	await reviewWithList(v, 'route53', 'shop.internal');
	await act(v, 'Delete record: *.db.shop.internal');

	const HostedZoneId = currentID(v);
	const records = Array.from({ length: 310 }, (_, i) => ({
		Name: `host${1000 + i}.shop.internal`,
		Type: 'A',
		TTL: 60,
		ResourceRecords: [{ Value: `10.53.${2 + (i >> 8)}.${i & 255}` }],
	}));
	const change = (Action: string) =>
		api(v, 'route53/ChangeResourceRecordSets', {
			HostedZoneId,
			ChangeBatch: { Changes: records.map((ResourceRecordSet) => ({ Action, ResourceRecordSet })) },
		});
	await change('CREATE');
	await open(v, '/route53');
	await jump(v, '10.53.3.53', 'shop.internal'); // on the second page of the listing
	await shows(v, 'host1309.shop.internal');
	await press(v, 'Show all 312 rows');
	await shows(v, 'host1000.shop.internal');
	await act(v, 'Delete hosted zone', {
		wrong: { 'Type shop.internal to confirm': 'shop.internal' },
		error: /record/,
		right: () => change('DELETE'),
	});
	await shows(v, 'No hosted zones');
	await api(v, 'ec2/DeleteVpc', { VpcId: first });
	await api(v, 'ec2/DeleteVpc', { VpcId: second });
}

async function alarms(v: Visit) {
	const metric = { MetricName: 'Orders', Dimensions: [{ Name: 'Store', Value: 'web' }] };
	const MetricData = Array.from({ length: 30 }, (_, i) => ({
		...metric,
		Value: 20 + ((i * 7) % 30),
		Timestamp: new Date(Date.now() - i * 300_000).toISOString(),
	}));
	await api(v, 'monitoring/PutMetricData', { Namespace: 'Shop', MetricData });
	const Metrics = [
		{ Id: 'm', ReturnData: false, MetricStat: { Metric: { Namespace: 'Shop', ...metric }, Period: 300, Stat: 'Sum' } },
		{ Id: 'e', ReturnData: true, Expression: 'm * 12' },
	];
	await api(v, 'monitoring/PutMetricAlarm', {
		AlarmName: 'hourly',
		Metrics,
		ComparisonOperator: 'LessThanThreshold',
		Threshold: 1,
		EvaluationPeriods: 3,
	});
	await open(v, '/alarms');
	await act(v, 'Create alarm', {
		wrong: { Name: 'hourly', Namespace: 'Shop', Metric: 'Orders', 'Resource with data': 'Store=web', Threshold: '40.5' },
		error: 'is in use',
		right: { Name: 'many orders' },
	});
	await shows(v, 'Orders > 40.5');
	await v.page.locator('main canvas').waitFor();
	await retag(v, 'sales');
	await reviewWithList(v, 'alarm', 'many orders');
	await confirmDelete(v, 'Delete alarm', 'many orders');

	// Editing keeps what the form does not show: the expression, and that actions are disabled.
	await open(v, '/alarms/hourly');
	await act(v, 'Disable actions');
	await shows(v, 'Disabled');
	await act(v, 'Edit alarm', { wrong: { 'Datapoints to alarm': '4' }, right: { 'Datapoints to alarm': '2' } });
	await shows(v, 'm * 12 < 1 in 2 of 3 periods');
	await act(v, 'Enable actions');
	await shows(v, 'Enabled');
	await confirmDelete(v, 'Delete alarm', 'hourly');
	await shows(v, 'No alarms');
}

async function schedules(v: Visit) {
	const start = 'Start time (UTC)';
	await open(v, '/snapshot-schedules');
	await act(v, 'Create lifecycle policy', {
		wrong: { Name: 'Nightly', 'Target tags': 'backup=daily', [start]: '25:00' },
		right: async () => {
			const { Roles } = await api(v, 'iam/ListRoles', {});
			assert(!Roles?.some((r) => r.RoleName?.includes('Lifecycle')), 'the failed attempt left its role');
			await fill(v.page, { [start]: '03:00' });
		},
	});
	await act(v, 'Edit policy', { wrong: { 'Target tags': 'backup' }, error: 'KEY=VALUE', right: { 'Target tags': 'backup=yes' } });
	await shows(v, 'Volumes tagged backup=yes');
	await act(v, 'Add schedule', { wrong: { Name: 'Schedule 1', Frequency: 'Custom' }, right: { Name: 'Weekly' } });
	await act(v, 'Edit schedule: Weekly', { wrong: { Keep: '5000' }, right: { Keep: '4' } });
	await shows(v, '4 snapshots');
	await retag(v, 'storage');
	await reviewWithList(v, 'snapshot-schedule', 'Nightly');
	await act(v, 'Delete schedule: Weekly');
	await gone(v, 'Weekly');
	await act(v, 'Disable policy');
	await act(v, 'Enable policy');
	await shows(v, 'ENABLED');
	await confirmDelete(v, 'Delete policy', 'Nightly');
	await shows(v, 'No lifecycle policies');
}

async function recycleBin(v: Visit) {
	const days = 'Retention (days)';
	await open(v, '/recycle-bin');
	await act(v, 'Create retention rule', {
		wrong: { Name: 'Keep volumes', [days]: '30', 'Applies to': 'only', 'Resource tags': 'env=prod' },
		right: { [days]: '7' },
	});
	await shows(v, 'env=prod');
	await act(v, 'Edit rule', { wrong: { [days]: '0', 'Applies to': 'all' }, right: { [days]: '3' } });
	await shows(v, 'All resources');
	await retag(v, 'operations');
	await review(v, 'retention-rule');

	const RetentionPeriod = { RetentionPeriodValue: 1, RetentionPeriodUnit: 'DAYS' };
	const rule = async (ResourceType: string) =>
		(await api(v, 'rbin/CreateRule', { ResourceType, RetentionPeriod })).Identifier ?? '';
	const [snapshotRule, imageRule] = [await rule('EBS_SNAPSHOT'), await rule('EC2_IMAGE')];
	const { VolumeId = '' } = await api(v, 'ec2/CreateVolume', { AvailabilityZone: `${env('AWS_DEFAULT_REGION')}a`, Size: 1 });
	await until(
		v,
		'the volume is available',
		async () => (await api(v, 'ec2/DescribeVolumes', { VolumeIds: [VolumeId] })).Volumes?.[0]?.State === 'available',
	);
	const { SnapshotId = '' } = await api(v, 'ec2/CreateSnapshot', { VolumeId });
	await until(
		v,
		'the snapshot is complete',
		async () => (await api(v, 'ec2/DescribeSnapshots', { SnapshotIds: [SnapshotId] })).Snapshots?.[0]?.State === 'completed',
	);
	const { ImageId = '' } = await api(v, 'ec2/RegisterImage', {
		Name: 'recycled',
		Architecture: 'x86_64',
		RootDeviceName: '/dev/sda1',
		BlockDeviceMappings: [{ DeviceName: '/dev/sda1', Ebs: { SnapshotId } }],
	});
	const deleteAll = async () => {
		await api(v, 'ec2/DeregisterImage', { ImageId });
		await api(v, 'ec2/DeleteSnapshot', { SnapshotId });
		await api(v, 'ec2/DeleteVolume', { VolumeId });
	};
	await deleteAll();
	await confirmDelete(v, 'Delete rule', 'Keep volumes');
	await shows(v, ImageId);
	await review(v, 'recycle-bin');
	await act(v, `Restore volume: ${VolumeId}`);
	await act(v, `Restore snapshot: ${SnapshotId}`);
	await act(v, `Restore image: ${ImageId}`);
	await jump(v, VolumeId, 'Volumes');
	await api(v, 'rbin/DeleteRule', { Identifier: snapshotRule });
	await api(v, 'rbin/DeleteRule', { Identifier: imageRule });
	await deleteAll(); // fails unless all were restored

	await open(v, `/recycle-bin/${await rule('EC2_IMAGE')}`);
	await act(v, 'Lock rule', { wrong: { 'Unlock delay (days)': '1' }, right: { 'Unlock delay (days)': '7' } });
	await act(v, 'Unlock rule');
	await shows(v, 'pending_unlock');
}

async function globalSearch(v: Visit) {
	const { page } = v;
	await Promise.all(
		Array.from({ length: 55 }, (_, i) => api(v, 'ssm/PutParameter', { Name: `/ledger/${100 + i}`, Type: 'String', Value: 'x' })),
	);
	await jump(v, 'parameter store', 'Parameters');
	await shows(v, 'Page 1 of 2, 55 rows');
	await jump(v, 'TEAM=finance', 'ledger');
	await search(v, 'ledger');
	await review(v, 'search');
	for (const key of ['ArrowDown', 'ArrowDown', 'ArrowUp', 'Enter']) {
		await page.keyboard.press(key);
	}
	await page.locator('h1', { hasText: '/ledger/100' }).waitFor();
	await page.keyboard.press('/');
	await page.keyboard.type('no such thing');
	await page.getByText('0 results', { exact: true }).waitFor();
	await page.keyboard.press('Escape');
	await page.locator('dialog').waitFor({ state: 'detached' });
}

await flow(async (v) => {
	for (const part of [
		kms,
		parameters,
		secrets,
		databases,
		queues,
		topics,
		logGroups,
		route53,
		alarms,
		schedules,
		recycleBin,
		globalSearch,
	]) {
		await step(v, part.name, () => part(v));
	}
});
