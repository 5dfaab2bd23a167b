// Submits every form of the cluster pages, except those of maintenance, for which scaling.test.ts has an instance.
// HIVE_SPARE_NODE names a fourth node, which is removed. HIVE_BACKUPS is an empty directory.
// HIVE_RECIPIENT and HIVE_BACKUP_KEY are an age key pair.
import { strict as assert } from 'node:assert';
import type { Account, Capacity, Key, Problem, Status } from '../src/api.gen';
import { api, env, flow, open, patience, press, request, shot, step, submit } from './lab';
import { act, confirmDelete, gone, jump, operator, review, shows, until } from './resources';

await flow(async (v) => {
	const { page } = v;
	await step(v, 'nodes', async () => {
		await open(v, '/cluster');
		await press(v, 'Add node');
		await submit(v, 'Create join command');
		await shows(v, / join .*--token /);
		await press(v, 'Close');
		await review(v, 'nodes');
		const spare = env('HIVE_SPARE_NODE');
		await jump(v, spare, spare);
		await act(v, 'Drain node');
		await shows(v, 'The node is drained and can be removed.', 3 * patience);
		await confirmDelete(v, 'Remove node', spare);
		assert.equal((await operator<Status>(v, 'status')).members.length, 3);
	});
	await step(v, 'address pools', async () => {
		const Range = '198.19.77.32-198.19.77.40';
		await open(v, '/cluster?tab=pools');
		await act(v, 'Add address pool', {
			wrong: { Range: '198.19.77', Zone: `${env('AWS_DEFAULT_REGION')}a`, 'Elastic IPs only': true },
			error: 'expected a range',
			right: { Range },
		});
		await shows(v, '0 of 9');
		await review(v, 'address-pools');
		await act(v, `Remove pool: ${Range}`);
		await gone(v, Range);
	});
	await step(v, 'accounts', async () => {
		await open(v, '/cluster?tab=accounts');
		await press(v, 'Create account');
		await submit(v, 'Create account', { wrong: { Name: 'x'.repeat(300) }, right: { Name: 'research' } });
		await shows(v, /^Root access key/);
		await press(v, 'Close');
		await page.getByRole('link', { name: 'research' }).click();
		await page.locator('td button').first().click();
		await submit(v, 'Save changes', { right: { Limit: '77' } });
		await page.getByRole('button', { name: /^77 / }).waitFor();
		await act(v, 'Suspend account');
		await act(v, 'Resume account');
		await act(v, 'Create root access key');
		await shows(v, /^Root access key/);
		await review(v, 'account');
		await confirmDelete(v, 'Delete account', 'research');
		assert(!(await operator<Account[]>(v, 'accounts')).some((a) => a.name === 'research'));
	});
	await step(v, 'settings', async () => {
		await open(v, '/cluster?tab=settings&row=traces.percent');
		await act(v, 'traces.percent', { wrong: { Value: 'many' }, right: { Value: '2.5' } });
		await shows(v, '2.5');
		await open(v, '/cluster?tab=settings&row=s3.acls');
		await press(v, 's3.acls');
		await page.getByLabel('Value', { exact: true }).fill('true');
		await press(v, 'Save changes');
		await shows(v, /no longer block public access/);
		await submit(v, 'Save changes');
		await shows(v, 'true');
		await act(v, 's3.acls', { right: { Value: '' } });
		await gone(v, 'true');
	});
	await step(v, 'backups', async () => {
		const directory = 'Backup directory (shared by all nodes)';
		await api(v, 'secretsmanager/CreateSecret', {
			Name: 'saved',
			SecretString: 'hunter1',
			ClientRequestToken: crypto.randomUUID(),
		});
		await open(v, '/cluster?tab=backups');
		await act(v, 'Use existing key', {
			wrong: { 'Public encryption key': 'age1' },
			right: { 'Public encryption key': env('HIVE_RECIPIENT') },
		});
		await submit(v, 'Save changes', {
			wrong: { [directory]: 'backups', 'Include object and volume data': false },
			right: { [directory]: env('HIVE_BACKUPS') },
		});
		await shows(v, 'Last backup', 3 * patience);
		await page.reload();
		assert.equal(await page.getByLabel('Include object and volume data').isChecked(), false);
	});
	await step(v, 'a secret is restored', async () => {
		const key = 'Private backup key';
		await act(v, 'Browse backup', { wrong: { [key]: env('HIVE_RECIPIENT') }, right: { [key]: env('HIVE_BACKUP_KEY') } });
		await act(v, 'Restore: saved', { right: { 'New name': 'copy' } });
		await shows(v, 'completed');
		assert.equal((await api(v, 'secretsmanager/GetSecretValue', { SecretId: 'copy' })).SecretString, 'hunter1');
		await review(v, 'backups');
	});
	await step(v, 'usage, and the trend of a cluster that was empty ten days ago', async () => {
		assert.match(await request(v, 'GET', '/-/operate/v1/usage.csv'), /^day,account_id,/);
		const now = { usable_bytes: 100 * 2 ** 30, free_bytes: 80 * 2 ** 30 };
		const status = { ...(await operator<Status>(v, 'status')), capacity: now };
		const history: Capacity[] = [
			{ ...now, day: '2026-12-01', free_bytes: now.usable_bytes },
			{ ...now, day: '2026-12-11' },
		];
		await page.route(/\/v1\/status/, (route) => route.fulfill({ json: status }));
		await page.route(/\/v1\/capacity/, (route) => route.fulfill({ json: history }));
		await open(v, '/');
		await shows(v, 'Growing by 2 GiB a day: full in about 40 days.');
		await shot(v, 'trend');
		await page.unrouteAll({ behavior: 'wait' });
	});
	await step(v, 'key rotation', async () => {
		const key = async () => (await operator<Key[]>(v, 'keys')).find((k) => k.kind === 'settings');
		const before = await key();
		await open(v, '/cluster?tab=keys');
		await act(v, 'Rotate settings');
		await until(v, 'the key is rotated', () => key().then((k) => !k?.rotation && k?.fingerprint !== before?.fingerprint));
	});
	await step(v, 'the cluster is healthy', () =>
		until(v, 'no problem remains', async () => !(await operator<Problem[] | null>(v, 'problems'))?.length),
	);
});
