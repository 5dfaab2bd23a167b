import { useState } from 'preact/hooks';
import { call } from '../lib/api';
import { time } from '../lib/format';
import { useLoad } from '../lib/load';
import { ActionButtons, form } from '../resource/action';
import { Inline } from '../resource/fields';
import { LoadFailure } from '../resource/load';
import { logs as t } from '../text';
import { Button, Card, Copied, Loading } from '../ui/basic';
import { Text, Tick } from '../ui/form';

const everything = { FilterPattern: '', prefix: '', from: '', to: '' };

const pageSize = 200;
const followEvery = 3000; // ms

// read returns a page of events, newest first.
function read(
	LogGroupName: string,
	{ FilterPattern, prefix, from, to }: typeof everything,
	NextToken?: string,
	signal?: AbortSignal,
) {
	const limits = {
		...(prefix && { LogStreamNamePrefix: prefix }),
		...(from && { StartTime: Date.parse(from) }),
		...(to && { EndTime: Date.parse(to) }),
	};
	return call(
		'logs/FilterLogEvents',
		{ LogGroupName, FilterPattern, NextToken, StartFromHead: false, Limit: pageSize, ...limits },
		signal,
	);
}

export function Events({ group }: { group: string }) {
	const [search, setSearch] = useState(everything);
	const [tokens, setTokens] = useState<string[]>([]); // of the pages up to the shown one
	const [follow, setFollow] = useState(true);
	const following = follow && tokens.length === 0;
	const { data, error } = useLoad((signal) => read(group, search, tokens.at(-1), signal), [search, tokens], {
		every: following ? followEvery : undefined,
	});
	const edit = form({
		name: t.search,
		initial: search,
		fields: (bind) => (
			<>
				<Text label={t.pattern} hint={t.patternHint} {...bind('FilterPattern')} />
				<Text label={t.streamPrefix} {...bind('prefix')} />
				<Inline>
					<Text label={t.from} type="datetime-local" {...bind('from')} />
					<Text label={t.to} type="datetime-local" {...bind('to')} />
				</Inline>
			</>
		),
		submit: async (next) => {
			await read(group, next); // so that the form shows what is wrong with a pattern
			setSearch(next);
			setTokens([]);
			setFollow(!next.FilterPattern && !next.to); // a search can read the whole group
		},
	});
	const lines = data?.Events?.map((e) => `${new Date(e.Timestamp ?? 0).toISOString()} ${e.LogStreamName} ${e.Message}`);
	return (
		<Card title={t.events} actions={<ActionButtons actions={[edit]} />}>
			<div class="row">
				<Button disabled={tokens.length === 0} onClick={() => setTokens(tokens.slice(0, -1))}>
					{t.newer}
				</Button>
				<Button disabled={!data?.NextToken} onClick={() => setTokens([...tokens, data?.NextToken ?? ''])}>
					{t.older}
				</Button>
				<Tick label={t.follow} value={following} set={setFollow} disabled={tokens.length > 0} />
				{search.from && <span class="quiet">{`${t.from} ${time(search.from)}`}</span>}
				{search.to && <span class="quiet">{`${t.to} ${time(search.to)}`}</span>}
			</div>
			<LoadFailure of={error} />
			{data ? <p class="quiet">{t.shown(lines?.length ?? 0, search.FilterPattern)}</p> : !error && <Loading />}
			{!!lines?.length && <Copied text={lines.join('\n')} block />}
		</Card>
	);
}
