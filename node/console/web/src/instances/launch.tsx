import { useMemo, useState } from 'preact/hooks';
import type { Ec2Image } from '../api.gen';
import { attempt, call, every, type In } from '../lib/api';
import { withUndo } from '../lib/changes';
import { awsCommand, quoted } from '../lib/commands';
import { base64 } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { go, place } from '../lib/router';
import { instances } from '../text';
import { Button, Card, Copied, Empty, Failure, LinkButton, Loading, Page } from '../ui/basic';
import { Area, Choice, Form, Text, Tick } from '../ui/form';
import { label, listTypes, nameOf, nameTag, runs, typeName } from './data';
import { NewKeyPair } from './keypairs';
import { ensureSSHGroup, sshGroup } from './ssh';
import { terraform } from './terraform';

// What there is to choose from.
async function choices(signal: AbortSignal) {
	const [own, types, keys, vpcs, subnets, groups] = await Promise.all([
		every('ec2/DescribeImages', {}, 'Images', signal),
		listTypes(signal),
		attempt('ec2/DescribeKeyPairs', {}, signal),
		every('ec2/DescribeVpcs', {}, 'Vpcs', signal),
		every('ec2/DescribeSubnets', {}, 'Subnets', signal),
		every('ec2/DescribeSecurityGroups', {}, 'SecurityGroups', signal),
	]);
	return {
		images: own.filter((i) => i.State === 'available'),
		types,
		keys: keys?.KeyPairs ?? [],
		vpcs,
		subnets: subnets.sort((a, b) => (a.AvailabilityZone ?? '').localeCompare(b.AvailabilityZone ?? '')),
		groups,
	};
}

type Choices = Awaited<ReturnType<typeof choices>>;

export function Launch() {
	const found = useLoad(choices, []);
	const trail: [string, string][] = [[instances.title, '/instances']];
	return (
		<Page title={instances.launch} trail={trail}>
			{!found.data && (found.error ? <Failure of={found.error} /> : <Loading />)}
			{found.data?.images.length === 0 && (
				<Empty title={instances.noImages}>
					<p>{instances.noImagesHint}</p>
					<LinkButton kind="main" href="/images">
						{instances.toImages}
					</LinkButton>
				</Empty>
			)}
			{found.data && found.data.images.length > 0 && <Wizard from={found.data} />}
		</Page>
	);
}

function Wizard({ from }: { from: Choices }) {
	const asked = place.get().query.get('image');
	const [name, setName] = useState('');
	const [image, setImage] = useState(asked ?? from.images[0]?.ImageId ?? '');
	const chosen = from.images.find((i) => i.ImageId === image);
	const types = from.types.filter((t) => runs(t, chosen?.Architecture));
	const [wanted, setType] = useState('t3.micro');
	const type = (types.find((t) => t.InstanceType === wanted) ?? types[0])?.InstanceType ?? '';
	const [keys, setKeys] = useState(from.keys.map((k) => k.KeyName ?? ''));
	const [key, setKey] = useState(keys[0] ?? '');
	const [creatingKey, setCreatingKey] = useState(false);
	const [vpc, setVPC] = useState((from.vpcs.find((v) => v.IsDefault) ?? from.vpcs[0])?.VpcId ?? '');
	const subnets = from.subnets.filter((s) => s.VpcId === vpc);
	const groups = from.groups.filter((g) => g.VpcId === vpc);
	const [subnet, setSubnet] = useState('');
	const [group, setGroup] = useState('');
	const [open, setOpen] = useState(true);
	const [size, setSize] = useState('');
	const [encrypted, setEncrypted] = useState(false);
	const [script, setScript] = useState('');
	const [count, setCount] = useState('1');
	const [template, setTemplate] = useState('');

	const ssh = group ? undefined : groups.find((g) => g.GroupName === sshGroup.GroupName)?.GroupId;
	const makesGroup = !group && open && !ssh;
	const entry = group || (open && ssh);
	const input = useMemo((): In<'ec2/RunInstances'> => {
		const disk = { ...(size ? { VolumeSize: Number(size) } : {}), ...(encrypted ? { Encrypted: true } : {}) };
		return {
			ImageId: image,
			InstanceType: type,
			MinCount: Number(count) || 1,
			MaxCount: Number(count) || 1,
			...(key ? { KeyName: key } : {}),
			SubnetId: subnet || (subnets[0]?.SubnetId ?? ''),
			...(entry ? { SecurityGroupIds: [entry] } : {}),
			...(Object.keys(disk).length
				? { BlockDeviceMappings: [{ DeviceName: chosen?.RootDeviceName ?? '/dev/sda1', Ebs: disk }] }
				: {}),
			...(script ? { UserData: base64(script) } : {}),
			Monitoring: { Enabled: true }, // the charts then start after one minute instead of five
			...nameTag(name, 'instance', 'volume'),
		};
	}, [image, type, count, key, subnet, subnets[0]?.SubnetId, entry, size, encrypted, script, name, chosen]);

	const launch = useAction(() =>
		withUndo(async (onFailure) => {
			const ready = { ...input };
			if (!group && open) {
				ready.SecurityGroupIds = [await ensureSSHGroup(vpc, onFailure)];
			}
			if (template) {
				await call('ec2/CreateLaunchTemplate', { LaunchTemplateName: template, LaunchTemplateData: templateData(ready) });
				onFailure(() => call('ec2/DeleteLaunchTemplate', { LaunchTemplateName: template }));
			}
			const out = await call('ec2/RunInstances', ready);
			const first = out.Instances?.[0]?.InstanceId;
			go(out.Instances?.length === 1 && first ? `/instances/${first}` : '/instances');
		}),
	);
	return (
		<div class="two">
			<Form action={instances.launchNow} busy={launch.busy} error={launch.error} send={() => void launch.run()}>
				<Card title={instances.what}>
					<Text label={instances.name} value={name} set={setName} />
					<Choice
						label={instances.image}
						value={image}
						set={setImage}
						options={from.images.map((i) => [i.ImageId ?? '', imageName(i)])}
					/>
					<Choice
						label={instances.type}
						value={type}
						set={setType}
						options={types.map((t) => [t.InstanceType ?? '', typeName(t)])}
					/>
					<Choice
						label={instances.key}
						value={key}
						set={setKey}
						hint={!key && instances.noKeyHint}
						options={[['', instances.newKey], ...keys]}
					/>
					<div>
						<Button onClick={() => setCreatingKey(true)}>{instances.newKeyPair}</Button>
					</div>
					<Text label={instances.howMany} type="number" min={1} max={100} value={count} set={setCount} required />
				</Card>
				<Card title={instances.where}>
					<Choice
						label={instances.vpc}
						value={vpc}
						set={(v) => {
							setVPC(v);
							setSubnet('');
							setGroup('');
						}}
						options={from.vpcs.map((v) => [v.VpcId ?? '', `${label(nameOf(v), v.VpcId)} ${v.CidrBlock}`])}
					/>
					<Choice
						label={instances.subnet}
						value={subnet || (subnets[0]?.SubnetId ?? '')}
						set={setSubnet}
						options={subnets.map((s) => [s.SubnetId ?? '', `${s.AvailabilityZone} ${s.CidrBlock} ${nameOf(s)}`])}
					/>
					<Choice
						label={instances.groups}
						value={group}
						set={setGroup}
						options={[
							['', open ? sshGroup.GroupName : instances.defaultGroup],
							...groups.map((g): [string, string] => [g.GroupId ?? '', label(g.GroupName ?? '', g.GroupId)]),
						]}
					/>
					{!group && <Tick label={instances.sshGroup} value={open} set={setOpen} />}
				</Card>
				<Card title={instances.storage}>
					<Text label={instances.rootSize} hint={instances.rootSizeHint} type="number" min={1} value={size} set={setSize} />
					<Tick label={instances.encrypted} value={encrypted} set={setEncrypted} />
				</Card>
				<Card title={instances.advanced}>
					<Area label={instances.userData} hint={instances.userDataHint} value={script} set={setScript} />
					<Text label={instances.template} hint={instances.templateHint} value={template} set={setTemplate} />
				</Card>
			</Form>
			{creatingKey && (
				<NewKeyPair
					close={() => setCreatingKey(false)}
					done={(_, created) => {
						setKeys([...keys, created]);
						setKey(created);
						setCreatingKey(false);
					}}
				/>
			)}
			<div class="stack aside">
				<Card title={instances.review}>
					<Copied block text={makesGroup ? withGroup(input, vpc) : awsCommand('ec2/RunInstances', input)} />
				</Card>
				<Card title={instances.terraform}>
					<Copied block text={terraform(input, script, makesGroup ? { ...sshGroup, VpcId: vpc } : undefined)} />
				</Card>
			</div>
		</div>
	);
}

const imageName = (i: Ec2Image) => label(i.Name || nameOf(i), i.ImageId);

// templateData converts a launch to a template. A template names its subnet and groups in a network interface.
function templateData(input: In<'ec2/RunInstances'>): In<'ec2/CreateLaunchTemplate'>['LaunchTemplateData'] {
	const { ImageId, InstanceType, KeyName, BlockDeviceMappings, UserData, TagSpecifications, Monitoring } = input;
	const NetworkInterfaces = [{ DeviceIndex: 0, SubnetId: input.SubnetId, Groups: input.SecurityGroupIds }];
	return { ImageId, InstanceType, KeyName, BlockDeviceMappings, UserData, TagSpecifications, Monitoring, NetworkInterfaces };
}

// withGroup returns the commands that make the group, and launch instances in it.
function withGroup(input: In<'ec2/RunInstances'>, vpc: string): string {
	const variable = '$group';
	const launch = awsCommand('ec2/RunInstances', { ...input, SecurityGroupIds: [variable] });
	return [
		`group=$(${awsCommand('ec2/CreateSecurityGroup', { ...sshGroup, VpcId: vpc })} \\\n  --query GroupId --output text)`,
		`aws ec2 authorize-security-group-ingress --group-id "${variable}" --protocol tcp --port 22 --cidr 0.0.0.0/0`,
		launch.replace(quoted(variable), () => `"${variable}"`),
	].join('\n');
}
