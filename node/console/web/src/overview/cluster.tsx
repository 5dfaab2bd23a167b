import { CircleCheck } from 'lucide-preact';
import { useRef } from 'preact/hooks';
import type { Observed, Problem, Status } from '../api.gen';
import { operate } from '../lib/api';
import { bytes, number, percent } from '../lib/format';
import { useLoad } from '../lib/load';
import { rate, type Sample, sample, total } from '../lib/metrics';
import { overview as words } from '../text';
import { Card, Failure, Loading, Marked, Meter, Notice } from '../ui/basic';
import { Chart } from '../ui/lazy';
import { Activity } from './activity';
import { Honeycomb } from './comb';

const every = 5000;
const kept = 120; // samples: ten minutes

// ClusterPart shows operators how the cluster is.
export function ClusterPart() {
	const now = useLoad(
		async (signal) => {
			const [status, problems] = await Promise.all([
				operate<Status>('GET', 'status?nodes=all', undefined, signal),
				operate<Problem[]>('GET', 'problems', undefined, signal),
			]);
			return { status, problems };
		},
		[],
		{ every, on: (e) => e.account === 'cluster' },
	);
	if (!now.data) {
		return now.error ? <Failure of={now.error} /> : <Loading />;
	}
	const { status, problems } = now.data;
	return (
		<>
			{now.error !== undefined && <Failure of={now.error} />}
			<div class="two">
				<div class="stack">
					<Card title={words.nodes}>
						<Honeycomb status={status} />
					</Card>
					<Figures />
				</div>
				<div class="stack">
					{problems.length === 0 ? (
						<Card title={words.healthy} class="fine">
							<p class="row">
								<CircleCheck size={20} aria-hidden="true" />
								{words.healthyHint}
							</p>
						</Card>
					) : (
						<Card title={words.problems(problems.length)}>
							{problems.map((p) => (
								<Notice key={p.what} tone="warn">
									<p>
										<strong>
											<Marked text={p.what} />
										</strong>
									</p>
									{p.costs && (
										<p>
											<Marked text={p.costs} />
										</p>
									)}
									<p>
										<Marked text={p.do} />
									</p>
								</Notice>
							))}
						</Card>
					)}
					<Activity />
				</div>
			</div>
		</>
	);
}

// Figures shows what the nodes measure, as long as the page is open.
function Figures() {
	const history = useRef<Sample[]>([]);
	const now = useLoad(
		async (signal) => {
			const next = sample(await operate<Observed[]>('GET', 'observe?seconds=0', undefined, signal));
			history.current = [...history.current, next].slice(-kept);
			return history.current;
		},
		[],
		{ every },
	);
	const all = now.data;
	const last = all?.at(-1);
	if (!all || !last) {
		return now.error ? <Failure of={now.error} /> : null;
	}
	const times = all.map((s) => s.at / 1000);
	const rates = (name: string) => all.map((s, i) => rate(s, all[i - 1], name));
	const room = total(last, 'hive_disk_total_bytes');
	const free = Math.max(0, total(last, 'hive_disk_free_bytes') - total(last, 'hive_disk_reserve_bytes'));
	const vcpus = total(last, 'hive_instance_vcpus');
	const promised = total(last, 'hive_instance_vcpus_promised');
	const memory = total(last, 'hive_instance_memory_bytes');
	const given = total(last, 'hive_instance_memory_promised_bytes');
	return (
		<div class="grid">
			<Card title={words.requests}>
				<Chart
					label={words.requests}
					times={times}
					series={[{ name: words.requests, values: rates('hive_api_requests_total') }]}
					unit={number}
					span={600}
				/>
			</Card>
			<Card title={words.traffic}>
				<Chart
					label={words.traffic}
					times={times}
					series={[
						{ name: words.received, values: rates('hive_api_received_bytes_total') },
						{ name: words.sent, values: rates('hive_api_sent_bytes_total') },
					]}
					unit={(n) => `${bytes(n)}/s`}
					span={600}
				/>
			</Card>
			<Card title={words.storage}>
				<p>{words.storageOf(bytes(free), bytes(room))}</p>
				<Meter value={percent(room - free, room)} label={words.storage} />
				{vcpus > 0 && (
					<>
						<h3>{words.processors}</h3>
						<p>{words.usedOf(number(promised), number(vcpus))}</p>
						<Meter value={percent(promised, vcpus)} label={words.processors} />
					</>
				)}
				{memory > 0 && (
					<>
						<h3>{words.memory}</h3>
						<p>{words.usedOf(bytes(given), bytes(memory))}</p>
						<Meter value={percent(given, memory)} label={words.memory} />
					</>
				)}
			</Card>
		</div>
	);
}
