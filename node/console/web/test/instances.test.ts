// An instance is launched, and somebody logs in to it in the browser. HIVE_IMAGE is the name of the tiny image of test/guest, whose ec2-user
// has the password hive. HIVE_ENDPOINT is the URL of a node for the aws CLI.
import { strict as assert } from 'node:assert';
import { spawnSync } from 'node:child_process';
import { accessible, env, flow, open, patience, settled, shot, step } from './lab';

const boots = 3 * patience; // emulation takes long on a busy machine

await flow(async (v) => {
	const { page } = v;
	await step(v, 'a key pair is made and its private key saved', async () => {
		await open(v, '/key-pairs');
		await page.getByRole('button', { name: 'Create key pair' }).first().click();
		await page.getByLabel('Name', { exact: true }).fill('laptop');
		const saving = page.waitForEvent('download');
		await page.getByRole('dialog').getByRole('button', { name: 'Create' }).click();
		assert.equal((await saving).suggestedFilename(), 'laptop.pem');
		await page.getByRole('cell', { name: 'laptop', exact: true }).waitFor();
		await accessible(v, 'the key pairs');
	});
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
		await page.getByText('aws ec2 run-instances').waitFor();
		await page.getByText('resource "aws_instance" "web"').waitFor();
		await page.getByText('aws ec2 create-security-group').waitFor();
		await accessible(v, 'the launch of an instance');
		await shot(v, 'launch');
		await page.getByRole('button', { name: 'Launch instance', exact: true }).click();
		await page.getByRole('heading', { name: /^web/ }).waitFor();
	});
	await step(v, 'it runs', async () => {
		await page.locator('h1 .badge', { hasText: 'running' }).waitFor({ timeout: boots });
		await settled(v);
		await accessible(v, 'an instance');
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
		await page.waitForFunction(() => ((document.querySelector('.screen canvas') as HTMLCanvasElement | null)?.width ?? 0) > 300);
		await page.waitForTimeout(1000);
		await accessible(v, 'the screen');
		await shot(v, 'screen');
	});
});

async function optionOf(v: { page: import('playwright-core').Page }, label: string, start: string): Promise<string> {
	const all = await v.page.getByLabel(label, { exact: true }).locator('option').allInnerTexts();
	const found = all.find((t) => t.startsWith(start));
	assert(found, `no ${label} begins with ${start}: ${all.join(', ')}`);
	return found;
}
