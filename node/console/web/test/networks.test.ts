// A security group is opened in the page, and a web server in an instance answers. HIVE_IMAGE is as for instances.test.ts.

import { strict as assert } from 'node:assert';
import { accessible, api, env, flow, open, patience, press, request, settled, shot, step, submit } from './lab';

const boots = 3 * patience;

await flow(async (v) => {
	const { page } = v;
	let address = '';
	let shop = '';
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
		shop = page.url().split('/').pop() ?? '';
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
		await submit(v, 'Analyze path', { wrong: { Port: 'web' }, right: { Port: '80' } });
	};
	await step(v, 'the picture tells what keeps visitors out', async () => {
		await page.getByRole('link', { name: /^vpc-/ }).first().click();
		await settled(v);
		await check();
		await page.getByText('Not reachable: traffic from Internet to shop is blocked.').waitFor();
		await page.getByText('To allow this traffic').waitFor();
		await accessible(v, 'the picture of a network');
		await shot(v, 'network', true);
		assert.equal(await answer(), '');
	});
	await step(v, 'the group is opened', async () => {
		await page.getByRole('tab', { name: 'Security groups' }).click();
		await page.getByRole('button', { name: 'Add rule: default' }).click();
		await page.getByLabel('Type', { exact: true }).selectOption('http');
		await accessible(v, 'the dialog for a rule');
		await submit(v, 'Add rule', {
			wrong: { 'Source or destination': 'everybody' },
			right: { 'Source or destination': '0.0.0.0/0' },
		});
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
	await step(v, 'the instance’s page opens port 22', async () => {
		await open(v, `/instances/${shop}`);
		await press(v, 'Allow SSH');
		await submit(v, 'Allow SSH', { refuse: /ModifyInstanceAttribute$/ });
		await page.getByRole('link', { name: /default, ssh|ssh, default/ }).waitFor();
		await api(v, 'ec2/StopInstances', { InstanceIds: [shop], Force: true });
		await page.locator('h1 .badge', { hasText: 'stopped' }).waitFor();
	});
	await step(v, 'an Elastic IP is associated, disassociated and released', async () => {
		await open(v, '/networks?tab=addresses');
		await press(v, 'Allocate Elastic IP');
		await press(v, 'Associate address');
		await submit(v, 'Associate address', { right: { 'Associated with': shop } });
		await page.getByRole('row', { name: shop }).getByRole('button', { name: 'Disassociate address' }).click();
		await shot(v, 'addresses');
		await submit(v, 'Disassociate address');
		await press(v, 'Release address');
		await submit(v, 'Release address');
	});
	const inventory = async () => [
		(await api(v, 'ec2/DescribeVpcs', {})).Vpcs?.length,
		(await api(v, 'ec2/DescribeSubnets', {})).Subnets?.length,
		(await api(v, 'ec2/DescribeInternetGateways', {})).InternetGateways?.length,
	];
	const before = await inventory();
	await step(v, 'a VPC whose creation fails halfway leaves nothing', async () => {
		await press(v, 'Create VPC');
		await submit(v, 'Create VPC', {
			wrong: { Name: 'office' },
			refuse: /ModifySubnetAttribute$/,
			right: async () => assert.deepEqual(await inventory(), before),
		});
	});
	await step(v, 'a subnet is created, changed and deleted', async () => {
		await page.getByRole('tab', { name: 'Subnets' }).click();
		await press(v, 'Create subnet');
		const suggested = await page.getByLabel('IPv4 CIDR').inputValue();
		await submit(v, 'Create subnet', {
			wrong: { Name: 'db', 'IPv4 CIDR': '10.1.0.0/24' },
			error: /conflict/,
			right: { 'IPv4 CIDR': suggested },
		});
		await press(v, 'Edit subnet db');
		await submit(v, 'Save changes', {
			right: { Name: 'dmz', 'Auto-assign public IP addresses': true },
			refuse: /ModifySubnetAttribute$/,
		});
		await page.getByRole('row', { name: /^dmz.*Auto-assigned/ }).waitFor();
		await accessible(v, 'the subnets');
		await shot(v, 'subnets');
		await press(v, 'Delete subnet dmz');
		await submit(v, 'Delete subnet');
	});
	await step(v, 'routes, groups and rules are added and removed', async () => {
		await page.getByRole('tab', { name: 'Route tables' }).click();
		await press(v, 'Remove route');
		await submit(v, 'Remove route');
		await press(v, 'Add route');
		await submit(v, 'Add route', { wrong: { Destination: 'out' }, right: { Destination: '0.0.0.0/0' } });
		await shot(v, 'routes');
		await page.getByRole('tab', { name: 'Security groups' }).click();
		await press(v, 'Create security group');
		await submit(v, 'Create security group', { wrong: { Name: 'default' }, right: { Name: 'db' } });
		await press(v, 'Remove All 0.0.0.0/0, db, Outbound');
		await submit(v, 'Remove rule');
		await page.getByRole('button', { name: 'db, Outbound' }).waitFor({ state: 'detached' });
		await shot(v, 'groups');
		await press(v, 'Delete db');
		await submit(v, 'Delete');
	});
	await step(v, 'a VPC in use loses nothing, and is deleted once it is free', async () => {
		const VpcId = new URL(page.url()).pathname.split('/').pop() ?? '';
		const { Subnet } = await api(v, 'ec2/CreateSubnet', { VpcId, CidrBlock: '10.1.255.0/24' });
		const created = await request(v, 'POST', '/-/api/ec2/CreateNetworkInterface', JSON.stringify({ SubnetId: Subnet?.SubnetId }));
		const { NetworkInterfaceId } = JSON.parse(created).NetworkInterface;
		// Groups that refer to each other cannot be deleted in any order.
		const groups = await Promise.all(
			['a', 'b'].map((GroupName) => api(v, 'ec2/CreateSecurityGroup', { VpcId, GroupName, Description: GroupName })),
		);
		for (const [i, { GroupId }] of groups.entries()) {
			await api(v, 'ec2/AuthorizeSecurityGroupIngress', {
				GroupId,
				IpPermissions: [{ IpProtocol: '-1', UserIdGroupPairs: [{ GroupId: groups[1 - i]?.GroupId }] }],
			});
		}
		const whole = await inventory();
		await press(v, 'Delete VPC');
		await submit(v, 'Delete VPC', {
			wrong: { 'Type office to confirm': 'office' },
			error: NetworkInterfaceId,
			right: async () => {
				assert.deepEqual(await inventory(), whole);
				await request(v, 'POST', '/-/api/ec2/DeleteNetworkInterface', JSON.stringify({ NetworkInterfaceId }));
			},
		});
		assert.deepEqual(await inventory(), before);
	});
});
