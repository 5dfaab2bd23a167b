// The forms for ISOs. test/guest_iso_nightly_test.go runs a real installer on the screen.
import { strict as assert } from 'node:assert';
import { accessible, api, flow, open, press, shot, step, submit } from './lab';

// isoOf returns a file of 20 sectors whose primary volume descriptor declares a number of sectors.
function isoOf(sectors: number): Buffer {
	const file = Buffer.alloc(20 * 2048);
	file.write('\x01CD001', 16 * 2048);
	file.writeUInt32LE(sectors, 16 * 2048 + 80);
	return file;
}

await flow(async (v) => {
	const { page } = v;
	const pick = (name: string, buffer: Buffer) => () =>
		page.getByLabel('ISO file').setInputFiles({ name, mimeType: 'application/octet-stream', buffer });
	const inRow = (row: RegExp, name: string) => page.getByRole('row', { name: row }).getByRole('button', { name });
	const volumes = async () =>
		(await api(v, 'ec2/DescribeVolumes', { Filters: [{ Name: 'snapshot-id', Values: snapshots }] })).Volumes?.length ?? 0;
	let snapshots: string[] = [];
	let id = '';

	await step(v, 'upload', async () => {
		await open(v, '/isos');
		for (const [name, bad, error] of [
			['setup.iso', Buffer.from('<html>'), /not an ISO/],
			['drivers.iso', isoOf(21), /truncated/],
		] as const) {
			await press(v, 'Upload ISO');
			await submit(v, 'Upload ISO', {
				wrong: pick(name, bad),
				error,
				right: async () => {
					await pick(name, isoOf(20))();
					await page.getByLabel('Staging bucket').fill('iso-staging');
				},
			});
		}
		await api(v, 's3/DeleteBucket', { Bucket: 'iso-staging' }); // fails unless it is empty again
		await inRow(/drivers/, 'Install').waitFor();
		snapshots = await page.locator('main td code').allInnerTexts();
		await accessible(v, 'the ISOs');
		await shot(v, 'isos');
	});

	await step(v, 'install', async () => {
		await inRow(/setup/, 'Install').click();
		await accessible(v, 'the installation form');
		await shot(v, 'iso-install');
		await submit(v, 'Install', {
			wrong: {
				'Instance name': 'x'.repeat(300),
				'Instance type': 't2.nano',
				'Root volume size (GiB)': '1',
				'Drivers ISO': 'drivers',
				Firmware: 'Legacy BIOS',
				'SATA disks': true,
			},
			error: /256/,
			right: { 'Instance name': 'from-iso' },
		});
		await page.getByRole('tabpanel').getByRole('button', { name: 'Connect', exact: true }).waitFor();
		id = /i-\w+/.exec(page.url())?.[0] ?? '';
		const left = await api(v, 'ec2/DescribeImages', { Filters: [{ Name: 'name', Values: ['iso-installer-*'] }] });
		assert.deepEqual(left.Images ?? [], []);
		assert.equal(await volumes(), 2);
	});

	await step(v, 'eject and insert', async () => {
		await page.getByRole('tab', { name: 'CD-ROM' }).click();
		await inRow(/sr0 setup/, 'Eject').click();
		await submit(v, 'Eject', { refuse: /DeleteVolume$/ });
		await inRow(/sr0 Empty/, 'Insert ISO').click();
		assert.equal(await volumes(), 1);
		await submit(v, 'Insert ISO', { right: { ISO: 'drivers' }, refuse: /AttachVolume$/ });
		await inRow(/sr0 drivers/, 'Eject').waitFor();
		assert.equal(await volumes(), 2);
		await shot(v, 'iso-drives');
	});

	await step(v, 'delete', async () => {
		await api(v, 'ec2/TerminateInstances', { InstanceIds: [id] });
		await open(v, '/isos');
		for (const name of [/setup/, /drivers/]) {
			await inRow(name, 'Delete').click();
			await submit(v, 'Delete');
		}
		await page.getByText('No ISOs').waitFor();
	});
});
