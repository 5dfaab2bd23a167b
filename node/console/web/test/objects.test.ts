// A bucket is made, files are uploaded, previewed, shared, deleted and restored, and settings are written.

import { strict as assert } from 'node:assert';
import { randomBytes } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { accessible, api, fill, flow, open, press, request, settled, shot, step, submit, write } from './lab';

process.env.NODE_TLS_REJECT_UNAUTHORIZED = '0'; // the certificate is that of the cluster's own CA

await flow(async (v) => {
	const { page } = v;
	const bucket = `pictures-${Date.now()}`;
	await step(v, 'a bucket is made', async () => {
		await open(v, '/buckets');
		await page.getByRole('button', { name: 'Create bucket' }).first().click();
		await page.getByLabel('Name', { exact: true }).fill(bucket);
		await page.getByLabel('Enable versioning').check();
		await accessible(v, 'the dialog for a bucket');
		await submit(v, 'Create bucket', { refuse: /PutBucketVersioning$/ });
		await page.getByRole('heading', { name: bucket, level: 1 }).waitFor();
		await page.getByText('No objects').waitFor();
	});
	const hostile = '<img src=x onerror=alert(1)> & "notes".txt';
	await step(v, 'files are uploaded, a large one in parts', async () => {
		const large = join(tmpdir(), `${bucket}.bin`);
		writeFileSync(large, randomBytes(40 << 20));
		await page.locator('input[type=file]').first().setInputFiles([large]);
		await page
			.locator('input[type=file]')
			.first()
			.setInputFiles([
				{ name: hostile, mimeType: 'text/plain', buffer: Buffer.from('first') },
				{ name: 'page.html', mimeType: 'text/html', buffer: Buffer.from('<script>parent.document.title="taken"</script>') },
			]);
		await page.getByRole('button', { name: /^Cancel .*bin$/ }).click();
		await page.getByRole('button', { name: /^Retry .*bin$/ }).click();
		await page.getByText('All uploads finished').waitFor();
		rmSync(large);
		await page.getByRole('button', { name: hostile }).waitFor();
		await page.getByRole('cell', { name: '40 MiB' }).waitFor();
		await page.getByRole('button', { name: 'Clear list' }).click();
		await accessible(v, 'a bucket');
		await shot(v, 'bucket');
	});
	await step(v, 'an object is previewed and shared', async () => {
		await page.getByRole('button', { name: hostile }).click();
		const dialog = page.getByRole('dialog');
		await dialog.getByText('first', { exact: true }).waitFor();
		await dialog.getByRole('button', { name: 'Share' }).click();
		await submit(v, 'Create presigned URL');
		const link = await dialog.locator('pre', { hasText: 'X-Amz-Signature' }).innerText();
		await accessible(v, 'an object');
		const answer = await fetch(link);
		assert.equal(answer.status, 200, await answer.clone().text());
		assert.equal(await answer.text(), 'first');
		const other = await fetch(link.replace('X-Amz-Expires=', 'X-Amz-Expires=1'));
		assert.equal(other.status, 403);
		await page.keyboard.press('Escape');
		await dialog.waitFor({ state: 'detached' });
	});
	await step(v, 'a page that somebody has stored runs nothing here', async () => {
		const other = await v.context.newPage();
		const answer = await other.goto(`${new URL(page.url()).origin}/-/objects/${bucket}/page.html`);
		assert.equal(answer?.status(), 200);
		assert.match(answer?.headers()['content-security-policy'] ?? '', /^sandbox/);
		assert.notEqual(await other.title(), 'taken');
		await other.close();
	});
	await step(v, 'an object is deleted, and restored from its versions', async () => {
		await page.getByLabel(`Select ${hostile}`).check();
		await page.getByRole('button', { name: 'Delete 1 item' }).click();
		await page.getByText('This adds delete markers.').waitFor();
		await submit(v, 'Delete');
		await page.getByRole('button', { name: hostile }).waitFor({ state: 'detached' });
		await page.getByLabel('Show versions').check();
		await page
			.getByRole('row', { name: /delete marker/ })
			.getByRole('button', { name: hostile })
			.click();
		await page.getByRole('button', { name: 'Remove delete marker' }).click();
		await submit(v, 'Remove delete marker');
		await page.getByRole('dialog').waitFor({ state: 'detached' });
		await page.getByLabel('Show versions').uncheck();
		await page.getByRole('button', { name: hostile }).waitFor();
	});
	await step(v, 'settings are written in a form and as JSON', async () => {
		await page.getByRole('tab', { name: 'Settings' }).click();
		await page.getByRole('button', { name: /^Lifecycle/ }).click();
		await page.getByLabel('Expire current versions').fill('30');
		await page.getByRole('textbox', { name: 'Lifecycle: JSON' }).getByText('"Days": 30').waitFor();
		await accessible(v, 'the settings of a bucket');
		await press(v, 'Save changes');
		await page.getByText('These rules delete the objects').waitFor();
		await submit(v, 'Save changes');
		await page.getByRole('button', { name: /^Lifecycle.*on$/ }).waitFor();
		await page.getByRole('button', { name: /^Policy/ }).click();
		const editor = page.getByRole('textbox', { name: 'Policy: JSON' });
		await editor.click();
		await page.keyboard.press('Control+a');
		await page.keyboard.type('{"Version":"2012-10-17","Statement":[{"Effect":"Maybe"}]}'); // brackets are typed as they are
		await page.locator('.notice.warn').waitFor();
		const policy = {
			Version: '2012-10-17',
			Statement: [{ Effect: 'Deny', Principal: '*', Action: 's3:DeleteBucket', Resource: `arn:aws:s3:::${bucket}` }],
		};
		await submit(v, 'Save changes', {
			wrong: {},
			right: async () => {
				await write(v, 'Policy: JSON', policy);
				await page.locator('.notice.warn').waitFor({ state: 'detached' });
			},
		});
		await page.getByRole('button', { name: /^Policy.*\. ?set$/ }).waitFor();
	});
	const setting = (name: string) => page.getByRole('button', { name: new RegExp(`^${name}`) });
	const badge = (name: string, text: string) => setting(name).getByText(text, { exact: true }).waitFor();
	const save = () => page.getByRole('button', { name: 'Save changes' }).click();
	const answer = async (name: string) => {
		await page.getByRole('dialog').getByRole('button', { name, exact: true }).click();
		await page.getByRole('dialog').waitFor({ state: 'detached' });
	};
	await step(v, 'removing a protection asks first', async () => {
		const block = 'Block public access';
		await badge(block, 'on');
		await setting(block).click();
		await page.getByRole('button', { name: `Remove ${block}` }).click();
		await page.getByRole('dialog').getByText('can then make objects public').waitFor();
		await accessible(v, 'the confirmation');
		await shot(v, 'bucket-confirmation');
		await answer('Cancel');
		await badge(block, 'on');
		await page.getByLabel('Ignore all public ACLs').uncheck();
		await save();
		await answer('Save changes');
		await badge(block, 'partial (3 of 4)');
		await page.getByRole('button', { name: `Remove ${block}` }).click();
		await submit(v, 'Remove');
		await badge(block, 'off');
	});
	await step(v, 'badges follow the content', async () => {
		await badge('Requester pays', 'bucket owner');
		await badge('Object ownership', 'ACLs disabled');
		await badge('Versioning', 'on');
		await setting('Versioning').click();
		await page.getByLabel('Status').selectOption('Suspended');
		await save();
		await answer('Save changes');
		await badge('Versioning', 'suspended');
		await setting('Lifecycle').click();
		await page.getByLabel('Status').selectOption('Disabled');
		await save();
		await badge('Lifecycle', 'off');
		await setting('Policy').click();
		await page.getByRole('textbox', { name: 'Policy: JSON' }).click();
		await page.keyboard.press('Control+a');
		const Statement = [
			{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${bucket}/*` },
			{ Effect: 'Deny', Principal: '*', Action: 's3:GetBucketCORS', Resource: `arn:aws:s3:::${bucket}` },
		];
		await page.keyboard.insertText(JSON.stringify({ Version: '2012-10-17', Statement }));
		await save();
		await answer('Save changes');
		await badge('Policy', 'public');
		await badge('Cross-origin', 'unknown');
		await setting('Policy').click();
		await shot(v, 'bucket-settings');
	});
	await step(v, 'the commands tell what was done', async () => {
		await page.getByRole('button', { name: /^Commands/ }).click();
		const dialog = page.getByRole('dialog');
		await dialog
			.getByText(new RegExp(`aws s3api create-bucket[^]*--bucket ${bucket}`))
			.first()
			.waitFor();
		await dialog.getByText(`aws s3api put-bucket-policy`).first().waitFor();
		await accessible(v, 'the commands');
		await page.keyboard.press('Escape');
	});
	const Bucket = bucket;
	const put = (key: string) => request(v, 'PUT', `/-/objects/${bucket}/${key}`, '{}');
	const versions = async (Prefix: string) => {
		const out = await api(v, 's3/ListObjectVersions', { Bucket, Prefix });
		return (out.Versions?.length ?? 0) + (out.DeleteMarkers?.length ?? 0);
	};
	await step(v, 'the bucket shows its size', async () => {
		await page.getByRole('tab', { name: 'Usage' }).click();
		await page.getByText('Total bucket size: 40 MiB').waitFor();
		await settled(v);
		await shot(v, 'bucket-usage');
		await open(v, '/buckets');
		await page.getByRole('row', { name: `${bucket} 40 MiB 3` }).waitFor();
		await shot(v, 'buckets');
	});
	await step(v, 'search finds a key beyond the first thousand', async () => {
		await api(v, 's3/PutBucketVersioning', { Bucket, VersioningConfiguration: { Status: 'Enabled' } });
		await open(v, `/buckets/${bucket}`);
		await press(v, 'Create folder');
		await submit(v, 'Create folder', { right: { 'Folder name': 'logs' }, error: '503' });
		// Delete markers are the cheapest way to a long listing.
		await api(v, 's3/DeleteObjects', {
			Bucket,
			Delete: { Objects: Array.from({ length: 1000 }, (_, i) => ({ Key: `logs/${i}` })) },
		});
		await put('logs/zebra');
		await open(v, `/buckets/${bucket}?prefix=logs/&versions=1`);
		await page.getByText('Show more').waitFor();
		await fill(page, { 'Find objects by prefix': 'zebra' });
		await press(v, 'zebra');
		await press(v, 'Manage tags');
		await submit(v, 'Save changes', { wrong: { 'Key 1': 'aws:kind' }, right: { 'Key 1': 'kind' } });
		await press(v, 'Restore version');
		await submit(v, 'Restore version');
		assert.equal(await versions('logs/zebra'), 2);
	});
	await step(v, 'a permanent deletion leaves no version, and spares longer keys', async () => {
		await put('page.html.old');
		await open(v, `/buckets/${bucket}`);
		await fill(page, { 'Select logs/': true, 'Select page.html': true });
		await press(v, 'Delete 2 items');
		await submit(v, 'Delete', { right: { 'Permanently delete all versions': true } });
		assert.deepEqual([await versions('logs/'), await versions('page.html')], [0, 1]);
	});
	await step(v, 'a bucket that a policy protects keeps its objects', async () => {
		const Statement = [{ Effect: 'Deny', Principal: '*', Action: 's3:DeleteBucket', Resource: `arn:aws:s3:::${bucket}` }];
		await api(v, 's3/PutBucketPolicy', { Bucket, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
		await press(v, 'Delete bucket');
		await submit(v, 'Delete bucket', {
			wrong: { [`Type ${bucket} to confirm`]: bucket },
			error: /denied|not authorized/i,
			right: async () => {
				assert.equal(await versions(''), 3);
				await api(v, 's3/DeleteBucketPolicy', { Bucket });
			},
		});
	});
	await step(v, 'a bucket with a locked object keeps the others too', async () => {
		await press(v, 'Create bucket');
		await submit(v, 'Create bucket', { wrong: { Name: 'a..b', 'Object Lock': true }, right: { Name: bucket } });
		await Promise.all([put('free'), put('locked')]);
		await open(v, `/buckets/${bucket}?object=locked`);
		await page.getByLabel('Legal hold').click();
		await submit(v, 'Save retention', { wrong: { 'Retain until': '2001-01-01' }, right: { 'Retain until': '2099-01-01' } });
		await page.getByLabel('Legal hold').click();
		await submit(v, 'Remove');
		await fill(page, { Mode: 'COMPLIANCE' });
		await press(v, 'Save retention');
		await page.getByText('not even the root user').waitFor();
		await submit(v, 'Save retention');
		await shot(v, 'object');
		await press(v, 'Close');
		await press(v, 'Delete bucket');
		await fill(page, { [`Type ${bucket} to confirm`]: bucket });
		await page.keyboard.press('Enter');
		await page.getByText('Object Lock protects locked').waitFor();
		assert.equal(await versions(''), 2);
	});
});
