import { ChevronRight } from 'lucide-preact';
import { useMemo, useState } from 'preact/hooks';
import { attempt } from '../lib/api';
import type { Doc } from '../lib/doc';
import { useAction, useLoad } from '../lib/load';
import { place, query } from '../lib/router';
import { objects, words } from '../text';
import { Badge, Button, Card, Failure, Loading } from '../ui/basic';
import { useConfirm } from '../ui/dialog';
import { DocForm } from '../ui/docform';
import { Form } from '../ui/form';
import { PolicyProblem, usePolicyCheck } from '../ui/policy';
import { type Config, configs, startOf } from './configs';
import { irreversible, type Summary, summarize, weakens } from './summary';

interface Loaded {
	config: Config;
	summary: Summary;
	doc?: Doc | undefined;
	error?: unknown;
}

async function load(config: Config, Bucket: string, signal: AbortSignal): Promise<Loaded> {
	try {
		const doc = await config.load(Bucket, signal);
		const status = config.policy && doc ? await attempt('s3/GetBucketPolicyStatus', { Bucket }, signal) : undefined;
		if (status?.PolicyStatus?.IsPublic) {
			return { config, doc, summary: { text: objects.summary.public, tone: 'warn' } };
		}
		return { config, doc, summary: summarize(config.id, doc) };
	} catch (error) {
		if (signal.aborted) {
			throw error;
		}
		return { config, error, summary: { text: objects.summary.unknown, tone: 'plain' } };
	}
}

// Settings lists everything that the bucket can be told. One part is open at a time.
export function Settings({ bucket }: { bucket: string }) {
	const all = useLoad((signal) => Promise.all(configs.map((c) => load(c, bucket, signal))), [bucket]);
	const open = place.use().query.get('part');
	if (!all.data) {
		return all.error ? <Failure of={all.error} /> : <Loading />;
	}
	return (
		<Card>
			<ul class="plain-list settings">
				{all.data.map(({ config: c, summary, doc, error }) => {
					const name = objects.config[c.id] ?? c.id;
					return (
						<li key={c.id}>
							<button
								type="button"
								aria-expanded={open === c.id}
								onClick={() => query({ part: open === c.id ? undefined : c.id })}
							>
								<ChevronRight size={16} aria-hidden="true" />
								<span>
									<strong>{name}</strong>
									<span class="quiet">{objects.configHint[c.id]}</span>
								</span>
								<Badge tone={summary.tone}>{summary.text}</Badge>
							</button>
							{open === c.id && <Failure of={error} />}
							{open === c.id && !error && (
								<Editor key={JSON.stringify(doc)} bucket={bucket} config={c} name={name} doc={doc} done={all.reload} />
							)}
						</li>
					);
				})}
			</ul>
		</Card>
	);
}

function Editor({
	bucket,
	config,
	name,
	doc,
	done,
}: {
	bucket: string;
	config: Config;
	name: string;
	doc: Doc | undefined;
	done: () => void;
}) {
	const begin = useMemo(() => doc ?? startOf(config, bucket), [doc, config, bucket]);
	const [now, set] = useState<Doc | undefined>(begin);
	const problem = usePolicyCheck(config.policy && now ? JSON.stringify(now) : undefined, 'resource');
	const [confirm, dialog] = useConfirm(done);
	const warning = objects.configWarning[config.id] ?? objects.removeWarning;
	const save = useAction(async () => {
		const risk = now && (doc && weakens(config.id, doc, now) ? warning : irreversible(config.id, now));
		if (now && risk) {
			confirm({ title: objects.change(name), action: words.save, warning: risk, act: () => config.save(bucket, now) });
		} else if (now) {
			await config.save(bucket, now);
			done();
		}
	});
	const remove = () =>
		confirm({ title: objects.forget(name), action: words.remove, warning, act: async () => config.remove?.(bucket) });
	return (
		<>
			<Form action={words.save} busy={save.busy} error={save.error} disabled={!now} send={() => void save.run()}>
				<DocForm label={name} doc={begin} parts={config.parts} set={set} />
				{!now && <p class="wrong">{words.notJSON}</p>}
				<PolicyProblem problem={problem} />
				{doc && config.remove && (
					<div>
						<Button kind="quiet" onClick={remove}>
							{objects.forget(name)}
						</Button>
					</div>
				)}
			</Form>
			{dialog}
		</>
	);
}
