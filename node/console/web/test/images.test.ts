// Images are pulled, imported and deregistered. The cluster's images.mirror is HIVE_MIRROR, and HIVE_DISK is a small
// QCOW2 file.
import { strict as assert } from 'node:assert';
import { readFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { accessible, env, fill, flow, open, shot, step, submit } from './lab';

await flow(async (v) => {
	const { page } = v;
	const disk = readFileSync(env('HIVE_DISK'));
	const dialog = page.getByRole('dialog');
	const start = (name: string) => page.getByRole('button', { name }).first().click();
	const choose = (name: string, buffer: Buffer) =>
		dialog.getByLabel('File', { exact: true }).setInputFiles({ name, buffer, mimeType: 'application/octet-stream' });
	const listed = async (name: string | RegExp) => {
		await dialog.getByText(/Image ami-\w+ is available/).waitFor();
		await dialog.getByRole('button', { name: 'Close' }).click();
		await page.getByRole('cell', { name, exact: true }).waitFor();
	};
	await open(v, '/images');

	await step(v, 'an operator pulls an image', async () => {
		await start('Pull image');
		await fill(dialog, { 'Operating system': 'debian:12' });
		await accessible(v, 'the pull dialog');
		await Promise.all([
			submit(v, 'Pull image', {
				wrong: { 'Mirror URL': `${env('HIVE_MIRROR')}/missing` },
				error: '404 Not Found',
				right: { 'Mirror URL': '' },
			}),
			dialog
				.getByText('Downloading', { exact: true })
				.waitFor()
				.then(() => shot(v, 'images-pull')),
		]);
		await listed(/^debian-12-amd64-/);
	});
	await step(v, 'a truncated file is refused, and a compressed one is imported', async () => {
		await start('Import image');
		await accessible(v, 'the import dialog');
		await submit(v, 'Import image', {
			wrong: () => choose('truncated.img.gz', gzipSync(disk).subarray(0, 100)),
			error: 'damaged or truncated',
			right: () => shot(v, 'images-import').then(() => choose('server-24.04.img.gz', gzipSync(disk))),
		});
		await listed('server-24.04');
	});
	await step(v, 'a name in use is refused, and a QCOW2 named .img is imported', async () => {
		await start('Import image');
		await submit(v, 'Import image', {
			wrong: () => choose('server-24.04.img', disk),
			error: 'already exists',
			right: { Name: 'server-copy' },
		});
		await listed('server-copy');
		await shot(v, 'images');
	});
	await step(v, 'images are deregistered', async () => {
		const rows = page.getByRole('row').filter({ hasText: /server-|debian-12/ });
		assert.equal(await rows.count(), 3);
		for (const row of await rows.all()) {
			await row.getByRole('checkbox').check();
		}
		await start('Deregister image');
		await submit(v, 'Deregister image');
		await rows.first().waitFor({ state: 'detached' });
	});
});
