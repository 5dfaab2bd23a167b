import { useState } from 'preact/hooks';
import type { Ec2Instance, Progress, Status } from '../api.gen';
import { call, every, operate, steps } from '../lib/api';
import { change } from '../lib/changes';
import { noteCommand } from '../lib/commands';
import { useLoad } from '../lib/load';
import { go } from '../lib/router';
import { instances, words } from '../text';
import { FormDialog } from '../ui/dialog';
import { Choice, Text, Tick } from '../ui/form';
import { listTypes, runs, typeName } from './data';
import { whileStopped } from './power';

// Props are those of the dialogs that change an instance.
interface Props {
	i: Ec2Instance;
	close: () => void;
}

export function ChangeType({ i, close }: Props) {
	const { InstanceId = '', InstanceType = '' } = i;
	const [type, set] = useState(InstanceType);
	const [step, setStep] = useState('');
	const types = useLoad(listTypes, []);
	const to = (Value: string) => change('ec2/ModifyInstanceAttribute', { InstanceId, InstanceType: { Value } });
	const act = async () => {
		await to(type).check();
		await whileStopped(InstanceId, setStep, async (onFailure) => {
			await to(type).run();
			onFailure(to(InstanceType).run);
		}).finally(() => setStep(''));
	};
	return (
		<FormDialog action={instances.change} act={act} close={close} error={types.error} disabled={type === InstanceType}>
			<Choice
				label={instances.type}
				value={type}
				set={set}
				options={(types.data ?? []).filter((t) => runs(t, i.Architecture)).map((t) => [t.InstanceType ?? '', typeName(t)])}
			/>
			<p role="status">{step || instances.restartWarning}</p>
		</FormDialog>
	);
}

export function ChangeGroups({ i, close }: Props) {
	const Filters = [{ Name: 'vpc-id', Values: [i.VpcId ?? ''] }];
	const all = useLoad((signal) => every('ec2/DescribeSecurityGroups', { Filters }, 'SecurityGroups', signal), []);
	const [Groups, set] = useState(i.SecurityGroups?.map((g) => g.GroupId ?? '') ?? []);
	const act = async () => {
		if (Groups.length === 0) {
			throw new Error(instances.needsGroup);
		}
		await call('ec2/ModifyInstanceAttribute', { InstanceId: i.InstanceId ?? '', Groups });
	};
	return (
		<FormDialog action={instances.changeGroups} act={act} close={close} error={all.error} disabled={!all.data}>
			<p>{instances.groupsWarning}</p>
			{all.data?.map(({ GroupId = '', GroupName, Description }) => (
				<Tick
					key={GroupId}
					label={GroupName}
					hint={Description}
					value={Groups.includes(GroupId)}
					set={(on) => set(on ? [...Groups, GroupId] : Groups.filter((g) => g !== GroupId))}
				/>
			))}
		</FormDialog>
	);
}

export function ChangeRole({ i, close }: Props) {
	const InstanceId = i.InstanceId ?? '';
	const current = i.IamInstanceProfile?.Arn ?? '';
	const profiles = useLoad((signal) => every('iam/ListInstanceProfiles', {}, 'InstanceProfiles', signal), []);
	const [Arn, set] = useState(current);
	const act = async () => {
		const Filters = [{ Name: 'instance-id', Values: [InstanceId] }];
		const all = await every('ec2/DescribeIamInstanceProfileAssociations', { Filters }, 'IamInstanceProfileAssociations');
		const AssociationId = all.find((a) => a.State?.startsWith('associat'))?.AssociationId;
		if (AssociationId && Arn) {
			await call('ec2/ReplaceIamInstanceProfileAssociation', { AssociationId, IamInstanceProfile: { Arn } });
		} else if (AssociationId) {
			await call('ec2/DisassociateIamInstanceProfile', { AssociationId });
		} else if (Arn) {
			await call('ec2/AssociateIamInstanceProfile', { InstanceId, IamInstanceProfile: { Arn } });
		}
	};
	const options = (profiles.data ?? []).map((p): [string, string] => [p.Arn ?? '', p.InstanceProfileName ?? '']);
	return (
		<FormDialog action={instances.changeRole} act={act} close={close} error={profiles.error} disabled={Arn === current}>
			<Choice
				label={instances.profile}
				hint={instances.roleHint}
				value={Arn}
				set={set}
				options={[['', words.none], ...options]}
			/>
		</FormDialog>
	);
}

export function CreateImage({ i, close }: Props) {
	const [Name, set] = useState('');
	const [reboot, setReboot] = useState(true);
	const act = async () => {
		await call('ec2/CreateImage', { InstanceId: i.InstanceId ?? '', Name, NoReboot: !reboot });
		go('/images');
	};
	return (
		<FormDialog action={instances.makeImage} act={act} close={close}>
			<Text label={words.name} value={Name} set={set} required />
			{i.State?.Name === 'running' && (
				<Tick label={instances.reboot} hint={instances.makeImageHint} value={reboot} set={setReboot} />
			)}
		</FormDialog>
	);
}

// Migrate live-migrates an instance from its node to another one of its zone. It is for operators.
export function Migrate({ i, node, close }: Props & { node: string | undefined }) {
	const status = useLoad((signal) => operate<Status>('GET', 'status', undefined, signal), []);
	const [to, set] = useState('');
	const [step, setStep] = useState('');
	const members = status.data?.members ?? [];
	const zone = members.find((m) => m.node_id === node)?.zone;
	const targets = members
		.filter((m) => m.node_id !== node && m.zone === zone && m.health === 'alive' && !m.use)
		.map((m): [string, string] => [m.node_id, m.node_id.replace(/^n-/, '')]);
	const act = async () => {
		const show = (p: Progress) => setStep(p.percent ? `${p.step}: ${p.percent}%` : (p.step ?? ''));
		await steps('POST', `instances/${i.InstanceId}/move?${new URLSearchParams({ to })}`, undefined, show);
		noteCommand(`hive instance migrate ${i.InstanceId}${to && ` --to ${to}`}`);
	};
	return (
		<FormDialog action={instances.migrate} act={act} close={close} error={status.error}>
			<Choice label={instances.targetNode} value={to} set={set} options={[['', instances.anyNode], ...targets]} />
			<p role="status">{step || instances.migrateHint}</p>
		</FormDialog>
	);
}
