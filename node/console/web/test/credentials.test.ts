// A user who may manage only their own credentials does so, and is told why other pages show nothing.
import { strict as assert } from 'node:assert';
import { api, fill, flow, load, open, press, step, visit } from './lab';
import { act, gone, review, search, shows } from './resources';

await flow(async (root) => {
	const UserName = 'selfservice';
	const [first, second] = ['First-password-1', 'Second-password-2'];
	const arn = (await api(root, 'iam/CreateUser', { UserName })).User?.Arn ?? '';
	const Action = ['ChangePassword', 'ListAccessKeys', 'CreateAccessKey', 'UpdateAccessKey', 'DeleteAccessKey'].map(
		(a) => `iam:${a}`,
	);
	const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action, Resource: arn }] });
	await api(root, 'iam/PutUserPolicy', { UserName, PolicyName: 'own', PolicyDocument });
	await api(root, 'iam/CreateLoginProfile', { UserName, Password: first });
	await root.context.close();

	const v = await visit();
	const signIn = async (Password: string) => {
		await fill(v.page, { 'Account ID or alias': arn.split(':')[4] ?? '', 'User name': UserName, Password });
		await press(v, 'Sign in');
		await v.page.getByRole('link', { name: 'My credentials' }).click();
	};
	await step(v, 'the user changes their password', async () => {
		await load(v.page);
		await signIn(first);
		await act(v, 'Change password', {
			wrong: { 'Current password': 'forgotten', 'New password': second, 'Confirm new password': second },
			error: 'incorrect',
			right: { 'Current password': first },
		});
		await shows(v, 'Your password was changed.');
		await press(v, 'Sign out');
		await signIn(second);
	});
	await step(v, 'the user manages an access key', async () => {
		await act(v, 'Create access key');
		const id = await v.page.locator('.notice code').first().innerText();
		await act(v, `Deactivate key: ${id}`);
		await act(v, `Activate key: ${id}`);
		await shows(v, 'Active');
		await review(v, 'credentials');
		await act(v, `Delete key: ${id}`);
		await gone(v, id);
	});
	await step(v, 'other pages name the missing permission', async () => {
		for (const [path, permission] of Object.entries({
			cluster: 'hive:ViewCluster',
			'load-balancers': 'DescribeLoadBalancers',
			'target-groups': 'DescribeTargetGroups',
			'auto-scaling': 'DescribeAutoScalingGroups',
			kms: 'kms:ListKeys',
			route53: 'ListHostedZones',
			parameters: 'DescribeParameters',
			alarms: 'DescribeAlarms',
			'snapshot-schedules': 'GetLifecyclePolicies',
			'recycle-bin': 'rbin:ListRules',
		})) {
			await open(v, `/${path}`);
			await v.page.locator('.notice', { hasText: 'You do not have permission' }).getByText(permission).waitFor();
			assert.equal(await v.page.locator('.empty').count(), 0, `${path} claims to be empty`);
		}
		await review(v, 'denied');
		await search(v, UserName);
		await v.page.getByText('Not searched, because you lack permission').waitFor();
		assert.equal(await v.page.getByRole('option').count(), 0);
	});
});
