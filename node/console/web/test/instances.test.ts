// An instance is launched, and somebody logs in to it in the browser. HIVE_IMAGE is the name of the tiny image of test/guest, whose ec2-user
// has the password hive. HIVE_ENDPOINT is the URL of a node for the aws CLI.

import { strict as assert } from 'node:assert';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { accessible, api, choose, env, fill, flow, open, patience, press, settled, shot, step, submit } from './lab';

const boots = 3 * patience; // emulation takes long on a busy machine

const downloads = mkdtempSync(join(tmpdir(), 'hive-console-'));
process.on('exit', () => rmSync(downloads, { recursive: true }));

await flow(async (v) => {
	const { page } = v;
	await step(v, 'the aws CLI takes the command that is shown', async () => {
		await open(v, '/instances/launch');
		await page.getByLabel('Name', { exact: true }).fill("it's $HOME");
		await page.getByLabel('Image', { exact: true }).selectOption({ label: await optionOf(v, 'Image', env('HIVE_IMAGE')) });
		await page.getByLabel('User data').fill("#!/bin/sh\necho 'it is' $HOME\n");
		await page.getByLabel('Allow SSH traffic from anywhere').uncheck();
		const command = await page.locator('pre', { hasText: 'aws ec2 run-instances' }).innerText();
		const said = spawnSync('bash', ['-c', `${command} --dry-run --endpoint-url ${env('HIVE_ENDPOINT')}`], {
			encoding: 'utf8',
			env: { ...process.env, AWS_ACCESS_KEY_ID: env('HIVE_ACCESS_KEY'), AWS_SECRET_ACCESS_KEY: env('HIVE_SECRET_KEY') },
		});
		assert.match(said.stderr, /DryRunOperation/);
		await open(v, '/instances');
	});
	await step(v, 'an instance is launched', async () => {
		await open(v, '/instances/launch');
		await page.getByLabel('Name', { exact: true }).fill('web');
		await page.getByLabel('Image', { exact: true }).selectOption({ label: await optionOf(v, 'Image', env('HIVE_IMAGE')) });
		await page.getByLabel('Type', { exact: true }).selectOption('t3.nano');
		await press(v, 'Create key pair');
		const saving = page.waitForEvent('download');
		await submit(v, 'Create key pair', {
			wrong: { Name: 'laptop', 'Public key': 'no key ☹' },
			error: /key/i,
			right: { 'Public key': '' },
		});
		const saved = await saving;
		assert.equal(saved.suggestedFilename(), 'laptop.pem');
		await saved.saveAs(join(downloads, 'laptop.pem'));
		await page.getByText('aws ec2 run-instances').waitFor();
		await page.getByText('resource "aws_instance" "web"').waitFor();
		await page.getByText('aws ec2 create-security-group').waitFor();
		await accessible(v, 'the launch of an instance');
		await shot(v, 'launch', true);
		// The page has to offer an address to an instance that gets none from its subnet.
		const SubnetId = await page.getByLabel('Subnet').inputValue();
		const autoAssign = (Value: boolean) => api(v, 'ec2/ModifySubnetAttribute', { SubnetId, MapPublicIpOnLaunch: { Value } });
		await autoAssign(false);
		await submit(v, 'Launch instance', {
			wrong: { 'Save as launch template': 'site', 'Root volume size (GiB)': '9999999' },
			right: { 'Root volume size (GiB)': '' },
		});
		await autoAssign(true);
		await page.getByRole('heading', { name: /^web/ }).waitFor();
	});
	await step(v, 'it runs', async () => {
		await page.locator('h1 .badge', { hasText: 'running' }).waitFor({ timeout: boots });
		await settled(v);
		await accessible(v, 'an instance');
		await shot(v, 'instance', true);
	});
	await step(v, 'somebody logs in at its serial console', async () => {
		await page.getByRole('tab', { name: 'Serial console' }).click();
		await page.getByRole('button', { name: 'Connect' }).click();
		const rows = page.locator('.xterm-rows');
		await rows.waitFor();
		const shows = async (what: RegExp, press?: string) => {
			for (const until = Date.now() + boots; !what.test(await rows.innerText()); ) {
				assert(Date.now() < until, `${what} does not come: ${await rows.innerText()}`);
				if (press) {
					await page.keyboard.press(press);
				}
				await page.waitForTimeout(1000);
			}
		};
		await shows(/login: *$/m, 'Enter');
		await page.keyboard.type('ec2-user\n');
		await shows(/Password: *$/m);
		await page.keyboard.type('hive\n');
		await shows(/\$ *$/m);
		await page.keyboard.type('echo $((6*7))-is-the-answer\n');
		await rows.getByText('42-is-the-answer').first().waitFor();
		await accessible(v, 'the serial console');
		await shot(v, 'serial');
	});
	await step(v, 'its screen is shown', async () => {
		await page.getByRole('tab', { name: 'Screen' }).click();
		await page.getByRole('button', { name: 'Connect' }).click();
		await page.waitForFunction(() => (document.querySelector<HTMLCanvasElement>('.screen canvas')?.width ?? 0) > 300);
		await page.waitForTimeout(1000);
		await accessible(v, 'the screen');
		await shot(v, 'screen');
		await press(v, 'Send Ctrl+Alt+Del');
		await press(v, 'Cancel');
	});
	const id = new URL(page.url()).pathname.split('/').pop() ?? '';
	const tab = (name: string) => page.getByRole('tab', { name }).click();
	const fact = (name: string) => page.locator(`dt:text-is("${name}") + dd`);
	const state = (hasText: string) => page.locator('h1 .badge', { hasText }).waitFor({ timeout: boots });
	const disks = async () =>
		(await api(v, 'ec2/DescribeInstances', { InstanceIds: [id] })).Reservations?.[0]?.Instances?.[0]?.BlockDeviceMappings?.map(
			(m) => m.Ebs,
		);
	let login = '';
	const ssh = async (command: string) => {
		const options =
			'-F /dev/null -o BatchMode=yes -o ConnectTimeout=10 -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null';
		for (const until = Date.now() + boots; ; await page.waitForTimeout(1000)) {
			const said = spawnSync('bash', ['-ec', `${login} ${options} '${command}'`], { cwd: downloads, encoding: 'utf8' });
			if (said.status === 0) {
				return said.stdout.trim();
			}
			assert(Date.now() < until, `${login}: ${said.stderr}`);
		}
	};
	await step(v, 'the SSH command on its page works', async () => {
		await tab('Details');
		await press(v, 'Assign Elastic IP');
		await submit(v, 'Assign Elastic IP', { refuse: /AssociateAddress$/ });
		const address = await fact('Public IP address').locator('code').innerText();
		login = await page.locator('pre', { hasText: `@${address}` }).innerText();
		assert.equal(await ssh('echo old >note; sync; whoami'), 'ec2-user');
	});
	await step(v, 'its groups and role are changed', async () => {
		await choose(v, 'Change security groups');
		await submit(v, 'Change security groups', {
			wrong: { ssh: false },
			error: 'at least one',
			right: { ssh: true, default: true },
		});
		await fact('Security groups').getByText('default').waitFor();
		await api(v, 'iam/CreateInstanceProfile', { InstanceProfileName: 'site' });
		for (const role of ['site', 'None']) {
			await choose(v, 'Change IAM role');
			await submit(v, 'Change IAM role', { right: { 'IAM role': role } });
			await fact('IAM role').getByText(role).waitFor();
		}
	});
	await step(v, 'it migrates', async () => {
		const from = await fact('Node').innerText();
		await choose(v, 'Migrate instance');
		await submit(v, 'Migrate instance', { right: () => page.getByLabel('Target node').selectOption({ index: 1 }) });
		await fact('Node').filter({ hasNotText: from }).waitFor();
	});
	await step(v, 'it is rolled back to a snapshot', async () => {
		await tab('Snapshots');
		await press(v, 'Create snapshot');
		await submit(v, 'Create snapshot', { wrong: { Description: 'x'.repeat(300) }, right: { Description: 'before the upgrade' } });
		await page.getByText('completed').waitFor();
		await accessible(v, 'the snapshots of an instance');
		assert.equal(await ssh('echo new >note; sync; cat note'), 'new');
		await press(v, 'Roll back');
		await shot(v, 'roll-back');
		await submit(v, 'Roll back', { refuse: /StopInstances$/ });
		assert.equal(await ssh('cat note'), 'old');
		assert.equal((await disks())?.[0]?.DeleteOnTermination, true);
		await tab('Monitoring');
		await settled(v);
		await shot(v, 'monitoring', true);
	});
	await step(v, 'reboot and stop ask first', async () => {
		await choose(v, 'Reboot instance');
		await submit(v, 'Reboot instance');
		await choose(v, 'Stop instance');
		await submit(v, 'Stop instance');
		await api(v, 'ec2/StopInstances', { InstanceIds: [id], Force: true }); // a booting guest ignores its power button
		await state('stopped');
	});
	await step(v, 'a rollback that fails halfway puts the old volume back', async () => {
		const old = (await disks())?.[0]?.VolumeId;
		await tab('Snapshots');
		await press(v, 'Roll back');
		await submit(v, 'Roll back', {
			wrong: {},
			refuse: /AttachVolume$/,
			right: async () =>
				assert.deepEqual(
					(await disks())?.map((d) => [d?.VolumeId, d?.DeleteOnTermination]),
					[[old, true]],
				),
		});
		await press(v, 'Delete snapshot');
		await submit(v, 'Delete snapshot');
	});
	await step(v, 'it gets another type and becomes an image', async () => {
		await tab('Details');
		await choose(v, 'Change instance type');
		await submit(v, 'Change instance type', { right: { Type: 't3.micro' } });
		await fact('Type').getByText('t3.micro – 2 vCPU, 1 GiB').waitFor();
		await press(v, 'Create image');
		await submit(v, 'Create image', { wrong: { Name: '!' }, right: { Name: 'web-image' } });
		await page.getByText('web-image').first().waitFor();
	});
	await step(v, 'a volume is created, attached, grown, saved, detached and deleted', async () => {
		await open(v, '/volumes');
		await press(v, 'Create volume');
		await submit(v, 'Create volume', { wrong: { Name: 'scratch', 'Size (GiB)': '9999999' }, right: { 'Size (GiB)': '1' } });
		await page.getByRole('row', { name: 'scratch' }).getByRole('checkbox').check();
		await choose(v, 'Attach volume');
		await submit(v, 'Attach volume', { wrong: { Instances: id, Device: 'D:' }, right: { Device: '/dev/sdf' } });
		await choose(v, 'Increase size');
		await submit(v, 'Increase size', { wrong: { 'Size (GiB)': '9999999' }, right: { 'Size (GiB)': '2' } });
		await choose(v, 'Create snapshot');
		await submit(v, 'Create snapshot', { right: { Description: 'spare' } });
		await shot(v, 'volumes');
		await choose(v, 'Detach volume');
		await submit(v, 'Detach volume');
		await choose(v, 'Delete volume');
		await submit(v, 'Delete');
	});
	await step(v, 'a snapshot is not deleted while an image uses it', async () => {
		await tab('Snapshots');
		await page.getByRole('row', { name: 'spare completed' }).getByRole('checkbox').check();
		await choose(v, 'Create image');
		await submit(v, 'Create image', { wrong: { Name: 'web-image' }, right: { Name: 'spare' } });
		const { Images } = await api(v, 'ec2/DescribeImages', { Filters: [{ Name: 'name', Values: ['spare'] }] });
		await choose(v, 'Delete snapshot');
		await submit(v, 'Delete', {
			wrong: {},
			error: 'in use',
			right: () => api(v, 'ec2/DeregisterImage', { ImageId: Images?.[0]?.ImageId ?? '' }),
		});
	});
	await step(v, 'the template launches an instance, whose tags are saved beside those of AWS', async () => {
		await open(v, '/instances?tab=templates');
		await page.getByRole('row', { name: /^site/ }).getByRole('button', { name: 'Launch instance' }).click();
		await fact('Security groups').getByText('ssh').waitFor();
		await press(v, 'Manage tags');
		await submit(v, 'Save changes', { wrong: { 'Key 1': 'aws:team' }, right: { 'Key 1': 'team' } });
		await page.getByText('team = web').waitFor();
		await page.getByText('aws:ec2launchtemplate:id').waitFor();
		await choose(v, 'Terminate instance');
		await submit(v, 'Terminate instance');
	});
	await step(v, 'the template and the key pair are deleted', async () => {
		await open(v, '/instances');
		await page.getByText(id).waitFor();
		await shot(v, 'instances');
		await tab('Launch templates');
		await page.getByRole('row', { name: /^site/ }).getByRole('button', { name: 'Delete template' }).click();
		await submit(v, 'Delete template');
		await open(v, '/key-pairs');
		await fill(page, { 'Select laptop': true });
		await accessible(v, 'the key pairs');
		await shot(v, 'key-pairs');
		await press(v, 'Delete key pair');
		await submit(v, 'Delete key pair');
	});
});

async function optionOf(v: { page: import('playwright-core').Page }, label: string, start: string): Promise<string> {
	const all = await v.page.getByLabel(label, { exact: true }).locator('option').allInnerTexts();
	const found = all.find((t) => t.startsWith(start));
	assert(found, `no ${label} begins with ${start}: ${all.join(', ')}`);
	return found;
}
