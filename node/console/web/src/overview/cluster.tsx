import { CircleCheck } from 'lucide-preact';
import type { Observed, Problem, Status } from '../api.gen';
import { operate } from '../lib/api';
import { bytes, number, percent } from '../lib/format';
import { useLoad } from '../lib/load';
import { sample, total, traffic } from '../lib/metrics';
import { overview as words } from '../text';
import { Card, Failure, Loading, Marked, Meter, Notice } from '../ui/basic';
import { Chart } from '../ui/lazy';
import { Honeycomb } from './comb';
import { Storage } from './storage';

const every = 5000;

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
			<div class="halves">
				<Card title={words.nodes}>
					<Honeycomb status={status} />
				</Card>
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
			</div>
			{status.no_backup && (
				<Notice>
					<p>
						{words.noBackup} <a href="/cluster?tab=backups">{words.scheduleBackups}</a>
					</p>
				</Notice>
			)}
			<Figures status={status} />
		</>
	);
}

// Figures shows what the nodes measure: the traffic of the last hour, and capacity.
function Figures({ status }: { status: Status }) {
	const now = useLoad((signal) => operate<Observed[]>('GET', 'observe?seconds=0', undefined, signal), [], { every: 15_000 });
	if (!now.data) {
		return now.error ? <Failure of={now.error} /> : <Loading />;
	}
	const last = sample(now.data);
	const history = traffic(now.data);
	const times = history.map((p) => p.time);
	const vcpus = total(last, 'hive_instance_vcpus');
	const promised = total(last, 'hive_instance_vcpus_promised');
	const memory = total(last, 'hive_instance_memory_bytes');
	const given = total(last, 'hive_instance_memory_promised_bytes');
	return (
		<div class="figures">
			<Card title={words.requests}>
				<Chart
					label={words.requests}
					times={times}
					series={[{ name: words.requests, values: history.map((p) => p.requests) }]}
					unit={number}
				/>
			</Card>
			<Card title={words.traffic}>
				<Chart
					label={words.traffic}
					times={times}
					series={[
						{ name: words.received, values: history.map((p) => p.received_bytes) },
						{ name: words.sent, values: history.map((p) => p.sent_bytes) },
					]}
					unit={(n) => `${bytes(n)}/s`}
				/>
			</Card>
			<Card title={words.storage}>
				{status.capacity && <Storage now={status.capacity} />}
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
