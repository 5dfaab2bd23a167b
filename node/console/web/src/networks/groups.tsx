import { Plus, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Ec2IpPermission, Ec2SecurityGroup } from '../api.gen';
import { call } from '../lib/api';
import { useAction } from '../lib/load';
import { networks, words } from '../text';
import { Button, Card } from '../ui/basic';
import { Confirm, Dialog, useConfirm } from '../ui/dialog';
import { Choice, Form, Text } from '../ui/form';
import type { Network } from './data';

// Groups shows the security groups of a network with their rules.
export function Groups({ n, done }: { n: Network; done: () => void }) {
	const [making, setMaking] = useState(false);
	const [ending, setEnding] = useState<Ec2SecurityGroup>();
	return (
		<>
			<div>
				<Button kind="main" icon={Plus} onClick={() => setMaking(true)}>
					{networks.newGroup}
				</Button>
			</div>
			{n.groups.map((g) => (
				<Card
					key={g.GroupId}
					title={
						<>
							{g.GroupName} <code class="quiet">{g.GroupId}</code>
						</>
					}
					actions={
						g.GroupName !== 'default' && (
							<Button kind="quiet" icon={Trash2} onClick={() => setEnding(g)}>
								{`${words.delete} ${g.GroupName}`}
							</Button>
						)
					}
				>
					<Group g={g} done={done} />
				</Card>
			))}
			{making && <NewGroup vpc={n.vpc.VpcId ?? ''} close={() => setMaking(false)} done={done} />}
			{ending && (
				<Confirm
					title={`${words.delete} ${ending.GroupName}`}
					action={words.delete}
					close={() => setEnding(undefined)}
					act={async () => {
						await call('ec2/DeleteSecurityGroup', { GroupId: ending.GroupId ?? '' });
						done();
					}}
				>
					<p>{networks.deleteGroupAsk}</p>
				</Confirm>
			)}
		</>
	);
}

// Rule is one source of a permission, which EC2 lists together.
interface Rule {
	out: boolean;
	permission: Ec2IpPermission;
	peer: string;
}

function rulesOf(g: Ec2SecurityGroup): Rule[] {
	const each = (out: boolean) => (p: Ec2IpPermission) => {
		const base = { IpProtocol: p.IpProtocol, FromPort: p.FromPort, ToPort: p.ToPort };
		return [
			...(p.IpRanges ?? []).map((r) => ({
				out,
				permission: { ...base, IpRanges: [{ CidrIp: r.CidrIp }] },
				peer: r.CidrIp ?? '',
			})),
			...(p.Ipv6Ranges ?? []).map((r) => ({
				out,
				permission: { ...base, Ipv6Ranges: [{ CidrIpv6: r.CidrIpv6 }] },
				peer: r.CidrIpv6 ?? '',
			})),
			...(p.UserIdGroupPairs ?? []).map((r) => ({
				out,
				permission: { ...base, UserIdGroupPairs: [{ GroupId: r.GroupId }] },
				peer: r.GroupId ?? '',
			})),
			...(p.PrefixListIds ?? []).map((r) => ({
				out,
				permission: { ...base, PrefixListIds: [{ PrefixListId: r.PrefixListId }] },
				peer: r.PrefixListId ?? '',
			})),
		];
	};
	return [...(g.IpPermissions ?? []).flatMap(each(false)), ...(g.IpPermissionsEgress ?? []).flatMap(each(true))];
}

function what(p: Ec2IpPermission): string {
	if (p.IpProtocol === '-1') {
		return networks.all;
	}
	const ports = p.FromPort === p.ToPort ? `${p.FromPort}` : `${p.FromPort}–${p.ToPort}`;
	return p.IpProtocol?.startsWith('icmp') ? 'ICMP' : `${p.IpProtocol?.toUpperCase()} ${ports}`;
}

function Group({ g, done }: { g: Ec2SecurityGroup; done: () => void }) {
	const [adding, setAdding] = useState(false);
	const rules = rulesOf(g);
	const [confirm, dialog] = useConfirm(done);
	const remove = (r: Rule) => {
		const op = r.out ? 'ec2/RevokeSecurityGroupEgress' : 'ec2/RevokeSecurityGroupIngress';
		confirm({
			title: networks.forget(`${what(r.permission)} ${r.peer}`),
			action: networks.removeRule,
			warning: networks.ruleWarning,
			act: () => call(op, { GroupId: g.GroupId ?? '', IpPermissions: [r.permission] }),
		});
	};
	const list = (out: boolean) => {
		const some = rules.filter((r) => r.out === out);
		return (
			<div>
				<h3>{out ? networks.outbound : networks.inbound}</h3>
				{some.length === 0 && <p class="quiet">{networks.noRules}</p>}
				<ul class="plain-list">
					{some.map((r) => (
						<li key={`${what(r.permission)} ${r.peer}`} class="row">
							<strong>{what(r.permission)}</strong> <code>{r.peer}</code>
							<button
								type="button"
								class="icon-button"
								aria-label={networks.forget(
									`${what(r.permission)} ${r.peer}, ${g.GroupName}, ${out ? networks.out : networks.in}`,
								)}
								onClick={() => remove(r)}
							>
								<Trash2 size={14} aria-hidden="true" />
							</button>
						</li>
					))}
				</ul>
			</div>
		);
	};
	return (
		<>
			<div class="grid">
				{list(false)}
				{list(true)}
			</div>
			{dialog}
			<div>
				<Button icon={Plus} onClick={() => setAdding(true)}>
					{`${networks.addRule}: ${g.GroupName}`}
				</Button>
			</div>
			{adding && <AddRule g={g} close={() => setAdding(false)} done={done} />}
		</>
	);
}

const services: Record<string, [string, number, number]> = {
	ssh: ['tcp', 22, 22],
	http: ['tcp', 80, 80],
	https: ['tcp', 443, 443],
	ping: ['icmp', -1, -1],
	postgres: ['tcp', 5432, 5432],
	mysql: ['tcp', 3306, 3306],
	all: ['-1', -1, -1],
};

function AddRule({ g, close, done }: { g: Ec2SecurityGroup; close: () => void; done: () => void }) {
	const [out, setOut] = useState('in');
	const [service, setService] = useState('ssh');
	const [protocol, setProtocol] = useState('tcp');
	const [ports, setPorts] = useState('8080');
	const [peer, setPeer] = useState('0.0.0.0/0');
	const add = useAction(async () => {
		const [first, last] = ports.split('-').map(Number);
		const [IpProtocol, FromPort, ToPort] = services[service] ?? [protocol, first ?? 0, last ?? first ?? 0];
		const to = peer.startsWith('sg-')
			? { UserIdGroupPairs: [{ GroupId: peer }] }
			: peer.includes(':')
				? { Ipv6Ranges: [{ CidrIpv6: peer }] }
				: { IpRanges: [{ CidrIp: peer.includes('/') ? peer : `${peer}/32` }] };
		const op = out === 'out' ? 'ec2/AuthorizeSecurityGroupEgress' : 'ec2/AuthorizeSecurityGroupIngress';
		await call(op, {
			GroupId: g.GroupId ?? '',
			IpPermissions: [{ IpProtocol, ...(IpProtocol === '-1' ? {} : { FromPort, ToPort }), ...to }],
		});
		done();
		close();
	});
	return (
		<Dialog title={`${networks.addRule}: ${g.GroupName}`} close={close}>
			<Form action={networks.addRule} busy={add.busy} error={add.error} cancel={close} send={() => void add.run()}>
				<Choice
					label={networks.direction}
					value={out}
					set={setOut}
					options={[
						['in', networks.in],
						['out', networks.out],
					]}
				/>
				<Choice label={networks.service} value={service} set={setService} options={Object.entries(networks.services)} />
				{service === 'other' && (
					<>
						<Choice label={networks.protocol} value={protocol} set={setProtocol} options={['tcp', 'udp']} />
						<Text label={networks.ports} value={ports} set={setPorts} required pattern="\d+(-\d+)?" />
					</>
				)}
				<Text label={networks.source} hint={networks.sourceHint} value={peer} set={setPeer} required />
			</Form>
		</Dialog>
	);
}

function NewGroup({ vpc, close, done }: { vpc: string; close: () => void; done: () => void }) {
	const [name, setName] = useState('');
	const [text, setText] = useState('');
	const make = useAction(async () => {
		await call('ec2/CreateSecurityGroup', { GroupName: name, Description: text || name, VpcId: vpc });
		done();
		close();
	});
	return (
		<Dialog title={networks.newGroup} close={close}>
			<Form action={networks.newGroup} busy={make.busy} error={make.error} cancel={close} send={() => void make.run()}>
				<Text label={networks.groupName} value={name} set={setName} required />
				<Text label={networks.description} value={text} set={setText} />
			</Form>
		</Dialog>
	);
}
