// Users sign in with passwords and MFA codes, see what their policies allow, and a tenant sees nothing of the cluster.

import { strict as assert } from 'node:assert';
import { createHmac } from 'node:crypto';
import { accessible, api, clean, flow, load, open, press, settled, shot, step, submit, visit, write } from './lab';

// code is what an authenticator app shows (RFC 6238).
function code(seed: string, step = Math.floor(Date.now() / 30_000)): string {
	const letters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';
	const bits = [...seed.replace(/=+$/, '')].map((c) => letters.indexOf(c).toString(2).padStart(5, '0')).join('');
	const key = Buffer.from((bits.match(/.{8}/g) ?? []).map((b) => Number.parseInt(b, 2)));
	const counter = Buffer.alloc(8);
	counter.writeBigUInt64BE(BigInt(step));
	const mac = createHmac('sha1', key).update(counter).digest();
	const at = (mac[19] ?? 0) & 15;
	return String((mac.readUInt32BE(at) & 0x7fffffff) % 1_000_000).padStart(6, '0');
}

await flow(async (v) => {
	const { page } = v;
	const user = `ada-${Date.now()}`;
	const account = (await page.locator('.who span').innerText()).trim();
	const policy = (...Statement: object[]) => ({ Version: '2012-10-17', Statement });
	const edit = (editor: string, statement: object) => ({
		wrong: () => write(v, editor, policy({ ...statement, Effect: 'Maybe' })),
		right: () => write(v, editor, policy(statement)),
	});
	await step(v, 'a user is made, with a password', async () => {
		await open(v, '/access?new=1');
		const dialog = page.getByRole('dialog');
		await dialog.getByLabel('Name', { exact: true }).fill(user);
		await dialog.getByLabel('Permissions policy', { exact: true }).selectOption('ReadOnlyAccess');
		await accessible(v, 'the dialog for a user');
		await submit(v, 'Create user', {
			wrong: { 'Console password': 'x' },
			error: /password/i,
			right: { 'Console password': 'First-Password-1' },
		});
		await page.getByRole('heading', { name: user, level: 1 }).waitFor();
		await page.getByRole('link', { name: 'ReadOnlyAccess' }).waitFor();
	});
	let seed = '';
	let used = 0;
	await step(v, 'the user gets an MFA device', async () => {
		await page.getByRole('button', { name: 'Assign MFA device' }).click();
		const dialog = page.getByRole('dialog');
		seed = await dialog.locator('code').innerText();
		used = Math.floor(Date.now() / 30_000);
		await dialog.getByLabel('MFA code 1').fill(code(seed, used - 1));
		await accessible(v, 'the dialog for an MFA device');
		await submit(v, 'Assign MFA device', {
			wrong: { 'MFA code 2': '000000' },
			error: /code/i,
			right: { 'MFA code 2': code(seed, used) },
		});
		await dialog.waitFor({ state: 'detached' });
		await accessible(v, 'a user');
		await shot(v, 'user', true);
	});
	await step(v, 'a policy is written and simulated', async () => {
		await page.getByRole('button', { name: 'Create inline policy' }).click();
		const dialog = page.getByRole('dialog');
		await dialog.getByLabel('Policy name').fill('no-secrets');
		await submit(
			v,
			'Save changes',
			edit('Policy', { Effect: 'Deny', Action: 's3:GetObject', Resource: 'arn:aws:s3:::secrets/*' }),
		);
		await dialog.waitFor({ state: 'detached' });
		await open(v, '/access?tab=simulator');
		await page.getByLabel('Principal', { exact: true }).selectOption({ label: `Users: ${user}` });
		await page.getByLabel('Actions').fill('s3:GetObject, s3:ListBucket');
		await page.getByLabel('Resource').fill('arn:aws:s3:::secrets/plan');
		await submit(v, 'Run simulation');
		await page.getByRole('row', { name: /s3:GetObject denied/ }).waitFor();
		await page.getByRole('row', { name: /s3:ListBucket allowed/ }).waitFor();
		await accessible(v, 'the simulator');
		await shot(v, 'simulator');
	});
	const guest = await visit();
	await step(guest, 'the user replaces the password and signs in with a code', async () => {
		const p = guest.page;
		await load(p);
		await p.getByLabel('Account ID or alias').fill(account);
		await p.getByLabel('User name').fill(user);
		await submit(guest, 'Sign in', {
			wrong: { Password: 'wrong' },
			error: 'incorrect account, user name or password',
			right: { Password: 'First-Password-1' },
		});
		await p.getByLabel('New password').fill('Second-Password-2');
		await p.getByRole('button', { name: 'Sign in' }).click();
		await p.getByLabel('MFA code').waitFor();
		await accessible(guest, 'the sign-in with a code');
		while (Math.floor(Date.now() / 30_000) <= used) {
			await p.waitForTimeout(1000); // each code works once
		}
		await p.getByLabel('MFA code').fill(code(seed));
		await p.getByRole('button', { name: 'Sign in' }).click();
		await p.getByRole('heading', { name: 'Overview', level: 1 }).waitFor();
	});
	await step(guest, 'the user sees what the policy allows, and is told the rest', async () => {
		const p = guest.page;
		assert.equal(await p.getByRole('link', { name: 'Cluster', exact: true }).count(), 0); // that takes hive:ViewCluster
		await open(guest, '/buckets');
		await settled(guest);
		await p.getByRole('button', { name: 'Create bucket' }).first().click();
		await p.getByLabel('Name', { exact: true }).fill('not-mine');
		await p.getByRole('dialog').getByRole('button', { name: 'Create bucket' }).click();
		await p.getByText(/not authorized|Access Denied/).waitFor();
	});
	await step(guest, 'a deletion that lacks its last permission removes nothing', async () => {
		const PolicyDocument = JSON.stringify(policy({ Effect: 'Allow', Action: 'iam:DeleteAccessKey', Resource: '*' }));
		await api(v, 'iam/PutUserPolicy', { UserName: user, PolicyName: 'keys', PolicyDocument });
		await api(v, 'iam/CreateUser', { UserName: 'robot' });
		await api(v, 'iam/CreateAccessKey', { UserName: 'robot' });
		await open(guest, '/access/users/robot');
		await press(guest, 'Delete user');
		await guest.page.getByRole('dialog').getByRole('button', { name: 'Delete user' }).click();
		await guest.page.getByText(/not authorized.*iam:DeleteUser/).waitFor();
		assert.equal((await api(v, 'iam/ListAccessKeys', { UserName: 'robot' })).AccessKeyMetadata?.length, 1);
	});
	await guest.context.close();
	await step(v, 'removing a policy or an MFA device asks first', async () => {
		await open(v, `/access/users/${user}`);
		await press(v, 'Delete no-secrets');
		await submit(v, 'Remove');
		await press(v, 'Detach ReadOnlyAccess');
		await submit(v, 'Remove');
		await press(v, /^Remove arn:.*:mfa/);
		await submit(v, 'Remove', { refuse: /DeleteVirtualMFADevice$/ });
		await page
			.getByRole('button', { name: /no-secrets|ReadOnlyAccess|:mfa/ })
			.first()
			.waitFor({ state: 'detached' });
	});
	await step(v, 'a policy is created and edited beyond five versions', async () => {
		await open(v, '/access?tab=policies');
		await press(v, 'Create policy');
		await submit(v, 'Save changes', { wrong: { 'Policy name': 'a b' }, right: { 'Policy name': 'readers' } });
		const PolicyDocument = JSON.stringify(policy({ Effect: 'Allow', Action: 's3:Get*', Resource: '*' }));
		const PolicyArn = `arn:aws:iam::${account}:policy/readers`;
		for (let n = 2; n <= 5; n++) {
			await api(v, 'iam/CreatePolicyVersion', { PolicyArn, PolicyDocument });
		}
		await submit(v, 'Save changes', edit('Policy', { Effect: 'Allow', Action: 's3:List*', Resource: '*' }));
		const { Versions = [] } = await api(v, 'iam/ListPolicyVersions', { PolicyArn });
		assert.deepEqual(Versions.map((x) => x.VersionId).sort(), ['v1', 'v3', 'v4', 'v5', 'v6']);
		await shot(v, 'policy');
	});
	await step(v, 'a group gets the policy and a member', async () => {
		await open(v, '/access?tab=groups');
		await press(v, 'Create group');
		await submit(v, 'Create group', { wrong: { Name: 'a b' }, right: { Name: 'staff' } });
		await press(v, 'Attach policy');
		await submit(v, 'Attach policy', { right: { Policy: 'readers' } });
		await shot(v, 'group');
		await open(v, `/access/users/${user}`);
		await submit(v, 'Add to group', { right: { 'Add to group': 'staff' } });
		await press(v, 'Remove from staff');
		await submit(v, 'Remove');
	});
	await step(v, 'tags, keys and the password of a user are changed', async () => {
		await press(v, 'Manage tags');
		await submit(v, 'Save changes', { wrong: { 'Value 1': 'ops' }, error: 'no key', right: { 'Key 1': 'team' } });
		await page.getByText('team = ops').waitFor();
		await press(v, 'Create access key');
		await press(v, /^Deactivate key/);
		await submit(v, 'Deactivate key');
		await press(v, /^Delete AKIA/);
		await submit(v, 'Delete');
		await submit(v, 'Set password', { wrong: { 'New password': 'x' }, right: { 'New password': 'Third-Password-3' } });
		await press(v, 'Disable console access');
		await submit(v, 'Disable console access');
		await page.getByText('The user has no password.').waitFor();
	});
	await step(v, 'a role is created, edited and deleted', async () => {
		await open(v, '/access?tab=roles');
		await press(v, 'Create role');
		await submit(v, 'Create role', { right: { Name: 'builder' }, refuse: /AddRoleToInstanceProfile$/ });
		await submit(
			v,
			'Save changes',
			edit('Trust policy', { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: account } }),
		);
		await shot(v, 'role');
		await press(v, 'Delete role');
		await submit(v, 'Delete role', { refuse: /DeleteRole$/ });
	});
	await step(v, 'a deletion that fails at its last step is undone', async () => {
		await api(v, 'iam/AddUserToGroup', { GroupName: 'staff', UserName: 'robot' });
		await open(v, '/access/groups/staff');
		await page.getByRole('link', { name: 'readers' }).click();
		await press(v, 'Delete policy');
		await submit(v, 'Delete policy', {
			wrong: {},
			refuse: /DeletePolicy$/,
			right: async () =>
				assert.equal((await api(v, 'iam/ListAttachedGroupPolicies', { GroupName: 'staff' })).AttachedPolicies?.length, 1),
		});
		await open(v, '/access/groups/staff');
		await press(v, 'Delete group');
		await submit(v, 'Delete group', { refuse: /DeleteGroup$/ });
		await open(v, '/access/users/robot');
		await press(v, 'Delete user');
		await submit(v, 'Delete user', { refuse: /DeleteUser$/ });
	});
	await step(v, 'the audit trail has the denied check', async () => {
		await open(v, '/access?tab=trail');
		await submit(v, 'Search events', { right: { 'Lookup attribute': 'Username', Value: user }, refuse: /LookupEvents$/ });
		await page.getByRole('row', { name: /DeleteUser.*AccessDenied/ }).waitFor();
		await shot(v, 'trail');
	});
	await step(v, 'an account is made for a tenant', async () => {
		await open(v, '/cluster?tab=accounts');
		await page.getByRole('button', { name: 'Create account' }).click();
		await page.getByRole('dialog').getByLabel('Name').fill(`tenant-${Date.now()}`);
		await page.getByRole('dialog').getByRole('button', { name: 'Create' }).click();
		await page.getByText('Root access key.').waitFor();
	});
	const [key, secret] = await page.getByRole('dialog').locator('code').allInnerTexts();
	const tenant = await visit();
	await step(tenant, 'the tenant sees nothing of the cluster', async () => {
		const p = tenant.page;
		await load(p);
		await p.getByRole('button', { name: 'Access key', exact: true }).click();
		await p.getByLabel('Access key ID').fill(key ?? '');
		await p.getByLabel('Secret access key').fill(secret ?? '');
		await p.getByRole('button', { name: 'Sign in' }).click();
		await p.getByRole('heading', { name: 'Overview', level: 1 }).waitFor();
		await settled(tenant);
		assert.equal(await p.getByRole('link', { name: 'Cluster', exact: true }).count(), 0);
		assert.equal(await p.getByRole('heading', { name: 'Nodes' }).count(), 0);
		await accessible(tenant, 'the overview of a tenant');
		await open(tenant, '/cluster');
		await p.getByText('This page is for operators').waitFor();
	});
	clean(tenant);
});
