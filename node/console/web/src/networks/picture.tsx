import { Cloud, Globe, Server } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Trace } from '../api.gen';
import { nameOf } from '../instances/data';
import { ask } from '../lib/api';
import { noteCommand } from '../lib/commands';
import { useAction } from '../lib/load';
import { networks } from '../text';
import { Badge, Button, Card, Copied, Notice } from '../ui/basic';
import { Form, Text } from '../ui/form';
import { leadsOut, type Network, tableOf } from './data';

interface End {
	id: string;
	name: string;
}

const internet: End = { id: 'internet', name: networks.theInternet };

// Picture shows a network by zones. Two ends that are chosen in it tell whether a packet passes between them.
export function Picture({ n }: { n: Network }) {
	const [ends, setEnds] = useState<End[]>([]);
	const [trace, setTrace] = useState<Trace>();
	const choose = (end: End) => {
		setTrace(undefined);
		setEnds((all) =>
			all.length === 2 ? [end] : all.some((e) => e.id === end.id) ? all.filter((e) => e.id !== end.id) : [...all, end],
		);
	};
	const onWay = new Map((trace?.steps ?? []).map((s) => [s.id ?? '', s.stops ? 'stops' : 'on-way']));
	const mark = (...ids: (string | undefined)[]) => ids.map((id) => onWay.get(id ?? '')).find(Boolean) ?? '';
	const EndButton = ({ end, children }: { end: End; children: ComponentChildren }) => {
		const at = ends.findIndex((e) => e.id === end.id);
		return (
			<button type="button" class="end" aria-pressed={at >= 0} onClick={() => choose(end)}>
				{children}
				{at >= 0 && <Badge tone="busy">{at === 0 ? networks.from : networks.to}</Badge>}
			</button>
		);
	};
	const zones = [...new Set(n.subnets.map((s) => s.AvailabilityZone ?? ''))];
	return (
		<div class="stack">
			<div class="net">
				<EndButton end={internet}>
					<Globe size={18} aria-hidden="true" />
					{networks.theInternet}
				</EndButton>
				<div class="row gateways">
					{n.gateways.map((g) => (
						<span key={g.InternetGatewayId} class={`gate ${mark(g.InternetGatewayId)}`}>
							<Cloud size={15} aria-hidden="true" /> {networks.gateway} <code>{g.InternetGatewayId}</code>
						</span>
					))}
					{n.nats.map((g) => (
						<span key={g.NatGatewayId} class={`gate ${mark(g.NatGatewayId)}`}>
							{networks.nat} <code>{g.NatGatewayId}</code>
						</span>
					))}
					{n.peerings.map((p) => (
						<span key={p.VpcPeeringConnectionId} class={`gate ${mark(p.VpcPeeringConnectionId)}`}>
							{networks.peering} <code>{p.VpcPeeringConnectionId}</code>
						</span>
					))}
					{n.endpoints.map((e) => (
						<span key={e.VpcEndpointId} class={`gate ${mark(e.VpcEndpointId)}`}>
							{networks.endpoint} {e.ServiceName?.split('.').pop()}
						</span>
					))}
				</div>
				<div class="net-zones">
					{zones.map((zone) => (
						<section key={zone} aria-label={`${networks.zone} ${zone}`}>
							<h2 class="quiet">{zone}</h2>
							{n.subnets
								.filter((s) => s.AvailabilityZone === zone)
								.map((s) => {
									const out = leadsOut(n, s.SubnetId);
									const inside = n.instances.filter((i) => i.SubnetId === s.SubnetId);
									return (
										<div key={s.SubnetId} class={`subnet ${mark(s.SubnetId, tableOf(n, s.SubnetId)?.RouteTableId)}`}>
											<p>
												<strong>{nameOf(s) || s.CidrBlock}</strong>{' '}
												<Badge tone={out ? 'good' : 'plain'}>{out ? networks.isPublic : networks.isPrivate}</Badge>
											</p>
											<p class="quiet small">
												{nameOf(s) && s.CidrBlock} <code>{s.SubnetId}</code>
											</p>
											{inside.length === 0 && <p class="quiet small">{networks.noInstances}</p>}
											{inside.map((i) => (
												<EndButton key={i.InstanceId} end={{ id: i.InstanceId ?? '', name: nameOf(i) || (i.InstanceId ?? '') }}>
													<Server size={16} aria-hidden="true" />
													<span>
														{nameOf(i) || i.InstanceId}
														<span class="quiet small"> {i.PrivateIpAddress}</span>
													</span>
												</EndButton>
											))}
										</div>
									);
								})}
						</section>
					))}
				</div>
			</div>
			<Check ends={ends} trace={trace} set={setTrace} clear={() => setEnds([])} />
		</div>
	);
}

interface CheckProps {
	ends: End[];
	trace: Trace | undefined;
	set: (t: Trace | undefined) => void;
	clear: () => void;
}

function Check({ ends, trace, set, clear }: CheckProps) {
	const [port, setPort] = useState('22');
	const [from, to] = ends;
	const check = useAction(async () => {
		if (from && to) {
			const q = new URLSearchParams({ from: from.id, to: to.id, port });
			set(await ask<Trace>('GET', `trace?${q}`));
			noteCommand(`hive network trace ${from.id} ${to.id} ${port}`);
		}
	});
	const stop = trace?.steps.find((s) => s.stops);
	const change = trace?.steps.find((s) => s.change)?.change;
	return (
		<Card title={networks.ask}>
			{!from || !to ? (
				<p class="quiet">{networks.askHint}</p>
			) : (
				<p>
					{from.name} → {to.name}
				</p>
			)}
			<Form action={networks.check} busy={check.busy} error={check.error} disabled={!from || !to} send={() => void check.run()}>
				<Text label={networks.port} hint={networks.portHint} value={port} set={setPort} required />
			</Form>
			{trace && from && to && (
				<>
					<Notice tone={trace.passes ? 'good' : 'bad'}>
						<p>
							{trace.passes
								? networks.passes(from.name, to.name)
								: stop?.back
									? networks.answerLost
									: networks.stops(from.name, to.name)}
						</p>
					</Notice>
					{change && (
						<Notice tone="warn" title={networks.change}>
							<Copied text={change} block />
						</Notice>
					)}
					<h3>{networks.way}</h3>
					<ol class="way">
						{trace.steps.map((s, i) => (
							<li key={`${i} ${s.text}`} class={s.stops ? 'stops' : ''}>
								{s.text}
							</li>
						))}
					</ol>
					<Button kind="quiet" onClick={clear}>
						{networks.again}
					</Button>
				</>
			)}
		</Card>
	);
}
