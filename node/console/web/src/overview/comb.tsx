import { Crown } from 'lucide-preact';
import type { Member, Status } from '../api.gen';
import { percent } from '../lib/format';
import { path } from '../lib/router';
import { overview as words } from '../text';

// Honeycomb shows the nodes by their zones. A cell fills with the node's disk, and its colour tells how the node is.
export function Honeycomb({ status }: { status: Status }) {
	const zones = [...new Set(status.members.map((m) => m.zone))].sort();
	return (
		<div class="zones">
			{zones.map((zone) => (
				<section key={zone}>
					<h3>{words.zone(zone)}</h3>
					<ul class="plain-list cells">
						{status.members
							.filter((m) => m.zone === zone)
							.map((m) => (
								<li key={m.node_id}>
									<Cell member={m} status={status} />
								</li>
							))}
					</ul>
				</section>
			))}
		</div>
	);
}

const outline = 'M50 3 L93 27.5 V76.5 L50 101 L7 76.5 V27.5 Z';

function Cell({ member, status }: { member: Member; status: Status }) {
	const health = status.nodes?.find((n) => n.node_id === member.node_id);
	const disk = health?.disk;
	const used = disk ? percent(disk.total - Math.max(0, disk.free - disk.reserve), disk.total) : 0;
	const trouble = member.health === 'alive' && (health?.troubles?.length ?? 0) > 0;
	const top = 101 - (98 * used) / 100;
	const name = member.node_id.replace(/^n-/, '');
	return (
		<a href={path('cluster', 'nodes', member.node_id)} class={`cell ${trouble ? 'trouble' : member.health}`}>
			<svg viewBox="0 0 100 104" aria-hidden="true">
				<clipPath id={`cell-${member.node_id}`}>
					<path d={outline} />
				</clipPath>
				<path d={outline} class="inside" />
				<rect x="0" y={top} width="100" height="104" clip-path={`url(#cell-${member.node_id})`} class="level" />
				<path d={outline} class="edge" />
			</svg>
			<span class="cell-text">
				{member.leader && <Crown size={14} aria-hidden="true" />}
				<strong>{name}</strong> <span>{disk ? `${used}%` : member.health}</span>
				{disk && <span class="hidden">{words.ofDisk(member.health)}</span>}
			</span>
		</a>
	);
}
