// A security group is opened in the page, and a web server in an instance answers. HIVE_IMAGE is as for instances.test.ts.
import { strict as assert } from 'node:assert';
import { accessible, env, flow, open, patience, settled, shot, step } from './lab';

const boots = 3 * patience;

await flow(async (v) => {
	const { page } = v;
	let address = '';
	await step(v, 'a web server is launched', async () => {
		await open(v, '/instances/launch');
		await page.getByLabel('Name', { exact: true }).fill('shop');
		const images = await page.getByLabel('Image', { exact: true }).locator('option').allInnerTexts();
		await page
			.getByLabel('Image', { exact: true })
			.selectOption({ label: images.find((i) => i.startsWith(env('HIVE_IMAGE'))) ?? '' });
		await page.getByLabel('Type', { exact: true }).selectOption('t3.nano');
		await page.getByLabel('Allow SSH traffic from anywhere').uncheck();
		await page
			.getByLabel('User data')
			.fill('#!/bin/sh\nmkdir -p /srv\necho open for business >/srv/index.html\nhttpd -p 80 -h /srv\n');
		await page.getByRole('button', { name: 'Launch instance', exact: true }).click();
		await page.locator('h1 .badge', { hasText: 'running' }).waitFor({ timeout: boots });
		address = (await page.locator('dl > div', { hasText: 'Public IP address' }).locator('code').innerText()).trim();
	});
	const answer = async () => {
		try {
			return (await fetch(`http://${address}/`, { signal: AbortSignal.timeout(2000) })).text();
		} catch {
			return '';
		}
	};
	const check = async () => {
		await page.getByRole('tab', { name: 'Resource map' }).click();
		await page.getByRole('button', { name: /^Internet/ }).click();
		await page.getByRole('button', { name: /^shop/ }).click();
		await page.getByLabel('Port', { exact: true }).fill('80');
		await page.getByRole('button', { name: 'Analyze path' }).click();
	};
	await step(v, 'the picture tells what keeps visitors out', async () => {
		await open(v, '/networks');
		await page.getByRole('link', { name: /^vpc-/ }).first().click();
		await settled(v);
		await check();
		await page.getByText('Not reachable: traffic from Internet to shop is blocked.').waitFor();
		await page.getByText('To allow this traffic').waitFor();
		await accessible(v, 'the picture of a network');
		await shot(v, 'network');
		assert.equal(await answer(), '');
	});
	await step(v, 'the group is opened', async () => {
		await page.getByRole('tab', { name: 'Security groups' }).click();
		await page.getByRole('button', { name: 'Add rule: default' }).click();
		await page.getByLabel('Type', { exact: true }).selectOption('http');
		await accessible(v, 'the dialog for a rule');
		await page.getByRole('dialog').getByRole('button', { name: 'Add' }).click();
		await page.getByText('TCP 80').waitFor();
		await accessible(v, 'the security groups');
	});
	await step(v, 'the web server answers', async () => {
		await check();
		await page.getByText('Reachable: traffic from Internet to shop and its replies are allowed.').waitFor();
		for (const until = Date.now() + boots; !(await answer()).includes('open for business'); ) {
			assert(Date.now() < until, `${address} does not answer`);
			await page.waitForTimeout(500);
		}
	});
});
