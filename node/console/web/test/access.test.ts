// Users sign in with passwords and MFA codes, see what their policies allow, and a tenant sees nothing of the cluster.
import { strict as assert } from 'node:assert';
import { createHmac } from 'node:crypto';
import { accessible, clean, flow, load, open, settled, shot, step, visit } from './lab';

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
	await step(v, 'a user is made, with a password', async () => {
		await open(v, '/access?new=1');
		const dialog = page.getByRole('dialog');
		await dialog.getByLabel('Name', { exact: true }).fill(user);
		await dialog.getByLabel('Permissions policy', { exact: true }).selectOption('ReadOnlyAccess');
		await dialog.getByLabel('Console password').fill('First-Password-1');
		await accessible(v, 'the dialog for a user');
		await dialog.getByRole('button', { name: 'Create' }).click();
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
		await dialog.getByLabel('MFA code 2').fill(code(seed, used));
		await accessible(v, 'the dialog for an MFA device');
		await dialog.getByRole('button', { name: 'Assign MFA device' }).click();
		await dialog.waitFor({ state: 'detached' });
		await accessible(v, 'a user');
		await shot(v, 'user');
	});
	await step(v, 'a policy is written and simulated', async () => {
		await page.getByRole('button', { name: 'Create inline policy' }).click();
		const dialog = page.getByRole('dialog');
		await dialog.getByLabel('Policy name').fill('no-secrets');
		await dialog.getByRole('textbox', { name: 'Policy', exact: true }).click();
		await page.keyboard.press('Control+a');
		const statement = { Effect: 'Deny', Action: 's3:GetObject', Resource: 'arn:aws:s3:::secrets/*' };
		await page.keyboard.insertText(JSON.stringify({ Version: '2012-10-17', Statement: [statement] }, null, 1));
		await dialog.getByRole('button', { name: 'Save' }).click();
		await dialog.waitFor({ state: 'detached' });
		await open(v, '/access?tab=simulator');
		await page.getByLabel('Principal', { exact: true }).selectOption({ label: `Users: ${user}` });
		await page.getByLabel('Actions').fill('s3:GetObject, s3:ListBucket');
		await page.getByLabel('Resource').fill('arn:aws:s3:::secrets/plan');
		await page.getByRole('button', { name: 'Run simulation' }).click();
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
		await p.getByLabel('Password', { exact: true }).fill('wrong');
		await p.getByRole('button', { name: 'Sign in' }).click();
		await p.getByText('incorrect account, user name or password').waitFor();
		await p.getByLabel('Password', { exact: true }).fill('First-Password-1');
		await p.getByRole('button', { name: 'Sign in' }).click();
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
	await guest.context.close();
	await step(v, 'removing a policy or an MFA device asks first', async () => {
		await open(v, `/access/users/${user}`);
		for (const name of ['Delete no-secrets', 'Detach ReadOnlyAccess', /^Remove arn:.*:mfa/]) {
			await page.getByRole('button', { name }).click();
			await page.getByRole('dialog').getByRole('button', { name: 'Remove', exact: true }).click();
			await page.getByRole('dialog').waitFor({ state: 'detached' });
			await page.getByRole('button', { name }).waitFor({ state: 'detached' });
		}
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
		await p.getByText('Page not found').waitFor();
	});
	clean(tenant);
});
