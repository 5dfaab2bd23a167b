// An Auto Scaling group serves behind a load balancer, and its instance survives the maintenance of its node.
// Submits every form of these pages. HIVE_IMAGE is as for instances.test.ts; zone a must have two nodes.
import { strict as assert } from 'node:assert';
import { execSync } from 'node:child_process';
import type { Instance } from '../src/api.gen';
import { api, env, fill, flow, open, patience, step } from './lab';
import { act, confirmDelete, gone, jump, operator, retag, review, reviewWithList, shows, until } from './resources';

await flow(async (v) => {
	const { page } = v;
	const subnet = page.getByRole('checkbox', { name: `${env('AWS_DEFAULT_REGION')}a · 172.31.` }).first();
	const securityGroup = page.getByRole('checkbox', { name: /^default/ });
	const { Images } = await api(v, 'ec2/DescribeImages', { Filters: [{ Name: 'name', Values: [env('HIVE_IMAGE')] }] });
	await api(v, 'ec2/CreateLaunchTemplate', {
		LaunchTemplateName: 'fleet',
		LaunchTemplateData: { ImageId: Images?.[0]?.ImageId, InstanceType: 't3.nano' },
	});
	const { GroupId = '' } = await api(v, 'ec2/CreateSecurityGroup', { GroupName: 'closed', Description: 'No rules' });
	let instance = '';

	await step(v, 'a target group of IP addresses', async () => {
		await open(v, '/target-groups');
		await act(v, 'Create target group', { right: { Name: 'legacy', 'Target type': 'ip' } });
		await act(v, 'Register targets', { wrong: { 'IP addresses': '172.31.0' }, right: { 'IP addresses': '172.31.0.99' } });
		await shows(v, 'unused');
		await act(v, 'Deregister target: 172.31.0.99');
		await act(v, 'Edit attributes', { right: { Stickiness: true } });
		await shows(v, 'HTTP1');
	});
	await step(v, 'certificates', async () => {
		await open(v, '/certificates');
		await act(v, 'Request certificate', { wrong: { 'Domain names': 'a b' }, right: { 'Domain names': 'shop.example.org' } });
		const zone = { Name: 'example.org', CallerReference: 'certificates' };
		let HostedZoneId = '';
		await act(v, 'Create records in Route 53', {
			wrong: {},
			error: 'No public hosted zone',
			right: async () => {
				HostedZoneId = (await api(v, 'route53/CreateHostedZone', zone)).HostedZone?.Id?.replace(/.*\//, '') ?? '';
			},
		});
		await reviewWithList(v, 'certificate', 'shop.example.org');
		await confirmDelete(v, 'Delete certificate', 'shop.example.org');
		const { ResourceRecordSets } = await api(v, 'route53/ListResourceRecordSets', { HostedZoneId });
		const ResourceRecordSet = ResourceRecordSets?.find((r) => r.Type === 'CNAME');
		assert.match(ResourceRecordSet?.Name ?? '', /^_\w+\.shop\.example\.org\.$/);
		await api(v, 'route53/ChangeResourceRecordSets', {
			HostedZoneId,
			ChangeBatch: { Changes: [{ Action: 'DELETE', ResourceRecordSet }] },
		});
		await api(v, 'route53/DeleteHostedZone', { Id: HostedZoneId });

		const request = 'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=example.org -keyout -';
		const [key = '', body = ''] = execSync(request, { encoding: 'utf8', stdio: 'pipe' }).split(/(?=-----BEGIN)/);
		await act(v, 'Import certificate', {
			wrong: { 'Certificate and chain (PEM)': body, 'Private key (PEM)': body },
			right: { 'Private key (PEM)': key },
		});
		await shows(v, 'Reimport certificate');
	});
	await step(v, 'an Application Load Balancer with a rule', async () => {
		const { Subnets } = await api(v, 'ec2/DescribeSubnets', { Filters: [{ Name: 'default-for-az', Values: ['true'] }] });
		const { LoadBalancers } = await api(v, 'elasticloadbalancing/CreateLoadBalancer', {
			Name: 'site',
			Scheme: 'internal',
			SecurityGroups: [GroupId],
			Subnets: Subnets?.map((s) => s.SubnetId ?? ''),
		});
		await api(v, 'elasticloadbalancing/CreateListener', {
			LoadBalancerArn: LoadBalancers?.[0]?.LoadBalancerArn ?? '',
			Protocol: 'HTTP',
			Port: 80,
			DefaultActions: [{ Type: 'fixed-response', FixedResponseConfig: { StatusCode: '404' } }],
		});
		await open(v, '/load-balancers/site');
		await act(v, 'Add rule', { wrong: { Action: 'redirect' }, right: { 'Path patterns': '/old' } });
		await act(v, 'Edit rule: HTTP:80', { right: { Priority: '5', 'Path patterns': '/old/*' }, refuse: /ModifyRule$/ });
		await act(v, 'Edit listener: HTTP:80', { right: { Port: '8080' } });
		await act(v, 'Add listener', { wrong: { Protocol: 'HTTPS', Port: '8080' }, right: { Port: '443' } });
		await shows(v, 'Fixed response 404');
		await shows(v, 'path-pattern: /old/*');
		await shows(v, /^Redirect to https/);
		await review(v, 'application-load-balancer');
		await act(v, 'Delete rule: HTTP:8080');
		await gone(v, 'path-pattern: /old/*');
		await act(v, 'Allow client traffic', { refuse: /SetSecurityGroups$/ });
		await gone(v, 'Allow client traffic');
		await confirmDelete(v, 'Delete load balancer', 'site');
		await open(v, '/target-groups/legacy');
		await confirmDelete(v, 'Delete target group', 'legacy');
		await shows(v, 'No target groups');
	});
	await step(v, 'a target group of instances', async () => {
		await act(v, 'Create target group', { wrong: { Name: 'ssh hosts', Protocol: 'TCP', Port: '22' }, right: { Name: 'ssh' } });
		await act(v, 'Edit health check', {
			wrong: { 'Interval (seconds)': '1', 'Timeout (seconds)': '4', 'Healthy threshold': '2' },
			right: { 'Interval (seconds)': '5' },
		});
		await shows(v, 'TCP every 5 seconds');
		const delay = 'Deregistration delay (seconds)';
		await act(v, 'Edit attributes', { wrong: { [delay]: '9999' }, right: { [delay]: '0' } });
		await shows(v, '0');
		await retag(v, 'backend');
	});
	await step(v, 'a load balancer with a listener', async () => {
		await open(v, '/load-balancers');
		await act(v, 'Create load balancer', {
			wrong: () => fill(page, { Name: 'front', Type: 'network' }).then(() => securityGroup.check()),
			error: /subnet/i,
			right: () => subnet.check(),
		});
		await act(v, 'Add listener', { wrong: { Protocol: 'UDP' }, right: { Protocol: 'TCP' } });
		await act(v, 'Edit listener: TCP:80', { wrong: { Port: '70000' }, right: { Port: '22' } });
		await act(v, 'Edit security groups', { wrong: () => securityGroup.uncheck(), right: () => securityGroup.check() });
		await act(v, 'Edit attributes', { right: { 'Cross-zone load balancing': true } });
		await shows(v, 'Enabled');
		await retag(v, 'edge');
		await reviewWithList(v, 'load-balancer', 'front');
		const address = await page.locator('dl > div', { hasText: 'Private IP addresses' }).locator('dd').innerText();
		await open(v, '/target-groups');
		await jump(v, address, 'front');
	});
	await step(v, 'an Auto Scaling group', async () => {
		await open(v, '/auto-scaling');
		await act(v, 'Create Auto Scaling group', {
			wrong: () => fill(page, { Name: 'fleet', 'Launch template': 'fleet', Minimum: '2' }).then(() => subnet.check()),
			right: { Minimum: '1' },
		});
		await act(v, 'Attach target group');
		await act(v, 'Add policy', { wrong: { Name: 'cpu', 'Target value': '-1' }, right: { 'Target value': '60' } });
		await act(v, 'Edit policy: cpu', { wrong: { 'Target value': '-1' }, right: { 'Target value': '72.5' } });
		await shows(v, '72.5');
		await act(v, 'Add scheduled action', {
			wrong: { Name: 'night', Recurrence: 'at night', 'Desired capacity': '1' },
			right: { Recurrence: '0 22 * * *' },
		});
		await retag(v, 'fleet');
		await shows(v, 'InService', 3 * patience);
		instance = await page.getByRole('link', { name: /^i-/ }).innerText();
		await reviewWithList(v, 'auto-scaling', 'fleet');
		await act(v, 'Delete policy: cpu');
		await act(v, 'Delete action: night');
		await gone(v, 'night');
		await act(v, 'Edit group', { wrong: { 'Desired capacity': '9', Maximum: '4' }, right: { 'Desired capacity': '1' } });
		await shows(v, '4');
	});
	await step(v, 'target health', async () => {
		await api(v, 'ec2/ModifyInstanceAttribute', { InstanceId: instance, Groups: [GroupId] });
		await open(v, '/load-balancers/front');
		await act(v, 'Allow load balancer traffic');
		await gone(v, 'Allow load balancer traffic');
		await open(v, '/target-groups/ssh');
		await act(v, 'Register targets', { wrong: { Port: '2222' }, error: 'at least one', right: { [instance]: true } });
		await shows(v, 'healthy', 5 * patience);
		await shows(v, 'unhealthy');
		await reviewWithList(v, 'target-group', 'ssh');
	});
	await step(v, 'maintenance of one node of three', async () => {
		const find = async () => (await operator<Instance[]>(v, 'instances')).find((i) => i.instance_id === instance);
		const node = (await find())?.node_id;
		const { Reservations } = await api(v, 'ec2/DescribeInstances', { InstanceIds: [instance] });
		await jump(v, Reservations?.[0]?.Instances?.[0]?.PrivateIpAddress ?? '', instance);
		await open(v, `/cluster/nodes/${node}`);
		await act(v, 'Cordon node');
		await shows(v, 'cordoned');
		await shows(v, instance);
		await review(v, 'node');
		await act(v, 'Uncordon node');
		await act(v, 'Start maintenance');
		await shows(v, /^No instances run on this node/, 5 * patience);
		const moved = await find();
		assert.notEqual(moved?.node_id, node);
		assert.equal(moved?.state, 'running');

		// The zone has no third node, so the instance cannot move again.
		await open(v, `/cluster/nodes/${moved?.node_id}`);
		await act(v, 'Start maintenance');
		await shows(v, /^These instances cannot be live-migrated/);
		await shows(v, /^Set instances.other-zones to true/);
		await review(v, 'node-maintenance');
		await act(v, 'Restart instances elsewhere');
		for (const id of [moved?.node_id, node]) {
			await open(v, `/cluster/nodes/${id}`);
			await act(v, 'Return to service');
			await shows(v, /^The node is in service/);
		}
	});
	await step(v, 'an instance refresh, and deletion', async () => {
		// This keeps the refresh from booting another guest.
		await api(v, 'autoscaling/SuspendProcesses', { AutoScalingGroupName: 'fleet', ScalingProcesses: ['InstanceRefresh'] });
		await open(v, '/auto-scaling/fleet');
		const healthy = 'Minimum healthy percentage';
		await act(v, 'Start instance refresh', { wrong: { [healthy]: '200' }, right: { [healthy]: '100' } });
		await act(v, 'Cancel instance refresh');
		await shows(v, /^Cancell/);
		await act(v, 'Detach target group: ssh');
		await gone(v, 'ssh');
		await confirmDelete(v, 'Delete group', 'fleet');
		await open(v, '/load-balancers/front');
		await act(v, 'Delete listener: TCP:22');
		await shows(v, 'Add a listener to accept connections.');
		await confirmDelete(v, 'Delete load balancer', 'front');
		await shows(v, 'No load balancers');
		await until(
			v,
			'the group is deleted',
			async () => !(await api(v, 'autoscaling/DescribeAutoScalingGroups', {})).AutoScalingGroups?.length,
		);
		await open(v, '/target-groups/ssh');
		await confirmDelete(v, 'Delete target group', 'ssh');
		await api(v, 'ec2/DeleteLaunchTemplate', { LaunchTemplateName: 'fleet' });
	});
});
