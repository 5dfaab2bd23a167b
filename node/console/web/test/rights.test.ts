// Opens every page without rights, with rights to one resource, and with a failing API. Each must say what is wrong.
import { strict as assert } from 'node:assert';
import { api, flow, open, settled, shot, signIn, step, type Visit, visit } from './lab';
import { shows } from './resources';

// The overview shows dashes for what it cannot count, and the simulator requests nothing at first.
const idle = /^\/$|tab=simulator/;

async function openAll(v: Visit, name: string, explanation: RegExp) {
	const paths = await v.page
		.locator('nav a[href^="/"]:not([href$=".txt"])')
		.evaluateAll((all) => all.map((a) => a.getAttribute('href') ?? ''));
	assert(paths.length > 20, `the navigation has only ${paths}`);
	const explains = async () => {
		await settled(v);
		const { pathname, search } = new URL(v.page.url());
		if (!idle.test(pathname + search)) {
			await shows(v, explanation);
		}
	};
	for (const path of paths) {
		await step(v, `${path}, ${name}`, async () => {
			await open(v, path);
			await v.page.locator(`nav a[aria-current][href="${path}"]`).waitFor();
			await explains();
			for (const tab of (await v.page.getByRole('tab').all()).slice(1)) {
				await tab.click();
				await explains();
			}
			if (path === '/' || path === '/volumes') {
				await shot(v, `${name}${path}`.replace(/\W+/g, '-'));
			}
		});
	}
}

await flow(async (root) => {
	const name = 'limited';
	await api(root, 'iam/CreateUser', { UserName: name });
	const { AccessKey } = await api(root, 'iam/CreateAccessKey', { UserName: name });
	const user = await visit();
	await signIn(user, AccessKey?.AccessKeyId, AccessKey?.SecretAccessKey);
	await openAll(user, 'no rights', /permission|not authorized|denied/i);

	await api(root, 'sqs/CreateQueue', { QueueName: name });
	await api(root, 'sns/CreateTopic', { Name: name });
	await api(root, 'logs/CreateLogGroup', { LogGroupName: name });
	await api(root, 'ssm/PutParameter', { Name: name, Type: 'String', Value: 'x' });
	await api(root, 'secretsmanager/CreateSecret', { Name: name, SecretString: 'x', ClientRequestToken: crypto.randomUUID() });
	const { KeyMetadata: key } = await api(root, 'kms/CreateKey', {});
	const Resource = [key?.Arn, ...['sqs', 'sns', 'logs', 'ssm', 'secretsmanager'].map((s) => `arn:aws:${s}:*:*:*${name}*`)];
	const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement: { Effect: 'Allow', Action: '*', Resource } });
	await api(root, 'iam/PutUserPolicy', { UserName: name, PolicyName: name, PolicyDocument });
	for (const [path, action] of Object.entries({
		[`/queues/${name}`]: 'Send message',
		[`/topics/${name}`]: 'Publish message',
		[`/logs/${name}`]: 'Filter events',
		[`/parameters/${name}`]: 'Edit parameter',
		[`/secrets/${name}`]: 'Set value',
		[`/kms/${key?.KeyId}`]: 'Edit key policy',
	})) {
		await step(user, `${path}, rights to it alone`, async () => {
			await open(user, path);
			await shows(user, action);
			await settled(user);
			assert.deepEqual(await user.page.locator('.notice.bad').allInnerTexts(), []);
		});
	}
	await user.context.close();
	await api(root, 'ssm/DeleteParameter', { Name: name });

	const json = { Code: 'ServiceUnavailable', Message: 'The API fails.' };
	await root.page.route(/\/-\/(api|operate)\//, (route) => route.fulfill({ headers: { 'Hive-Status': '503' }, json }));
	await root.page.reload();
	await shows(root, /The API fails/);
	await openAll(root, 'failing API', /The API fails/);
});
