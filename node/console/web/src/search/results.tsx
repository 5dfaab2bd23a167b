import type { RefObject } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useState } from 'preact/hooks';
import { session } from '../lib/api';
import { useLoad } from '../lib/load';
import { go } from '../lib/router';
import { isDenied } from '../resource/load';
import { search as t } from '../text';
import { Badge, Failure } from '../ui/basic';
import { type Entry, match, type Result } from './match';
import { pageEntries } from './pages';
import { accountSources, loadTags, operatorSources } from './sources';

const maxResults = 50;

type Outcome = { entries?: Entry[]; error?: unknown };

// useResults lists all sources once, and matches each as soon as it arrives.
function useResults(query: string) {
	const operator = Boolean(session.get()?.operator);
	const sources = operator ? [...accountSources, ...operatorSources] : accountSources;
	const [outcomes, setOutcomes] = useState<Record<string, Outcome>>({});
	const tags = useLoad(loadTags, []);
	const listing = useLoad(
		(signal) =>
			Promise.all(
				sources.map(async ({ type, load }) => {
					const outcome = await load(signal).then(
						(entries) => ({ entries }),
						(error) => ({ error }),
					);
					setOutcomes((old) => ({ ...old, [type]: outcome }));
				}),
			),
		[],
	);
	const results = useMemo(() => {
		const matching = (type: string, entries: Entry[] = []) =>
			entries.flatMap((e) => match(query, type, { tags: tags.data?.get(e.arn), ...e }) ?? []);
		const resources = query.trim() ? sources.flatMap(({ type }) => matching(type, outcomes[type]?.entries)) : [];
		return [...matching(t.types.page, pageEntries(operator)), ...resources].sort((a, b) => a.rank - b.rank);
	}, [query, outcomes, tags.data]);
	const failures = [
		...sources.map(({ type }) => ({ type, error: outcomes[type]?.error })),
		{ type: t.types.tags, error: tags.error },
	];
	return {
		results,
		loading: listing.loading || tags.loading,
		denied: failures.filter((f) => isDenied(f.error)),
		failed: failures.filter((f) => f.error && !isDenied(f.error)),
	};
}

const keyOf = (r: Result) => `${r.type} ${r.href} ${r.title}`;

// Results is the list of the search box, whose input keeps the focus.
export default function Results({
	id,
	query,
	input,
	close,
}: {
	id: string;
	query: string;
	input: RefObject<HTMLInputElement | null>;
	close: () => void;
}) {
	const { results, loading, denied, failed } = useResults(query);
	const shown = results.slice(0, maxResults);
	// The selection is a key, so that it stays on its result while others arrive.
	const [selection, select] = useState({ query, key: '' });
	const at = Math.max(
		0,
		shown.findIndex((r) => selection.query === query && keyOf(r) === selection.key),
	);

	const onKey = (e: KeyboardEvent) => {
		const step = { ArrowDown: 1, ArrowUp: -1, Enter: 0 }[e.key];
		const index = (at + (step ?? 0) + shown.length) % shown.length;
		const target = shown[index];
		if (step === undefined || !target || e.isComposing) {
			return;
		}
		e.preventDefault();
		if (e.key === 'Enter') {
			close();
			go(target.href);
		} else {
			select({ query, key: keyOf(target) });
		}
	};
	useLayoutEffect(() => {
		const field = input.current;
		field?.setAttribute('aria-activedescendant', shown.length ? `${id}-${at}` : '');
		field?.addEventListener('keydown', onKey);
		return () => field?.removeEventListener('keydown', onKey);
	});
	useEffect(() => {
		document.getElementById(`${id}-${at}`)?.scrollIntoView({ block: 'nearest' });
	}, [at, query]);

	return (
		<>
			<div id={id} class="search-results" role="listbox" aria-label={t.results} aria-busy={loading}>
				{shown.map((r, i) => (
					<a
						key={keyOf(r)}
						id={`${id}-${i}`}
						href={r.href}
						role="option"
						aria-selected={i === at}
						tabIndex={-1}
						onClick={close}
					>
						<strong>{r.title}</strong> <span class="quiet">{r.detail}</span> <Badge>{r.type}</Badge>
					</a>
				))}
			</div>
			<p class="row spread hint">
				<span role="status">{loading ? t.searching : t.count(shown.length, results.length)}</span>
				<span class="wide-only">{t.keys}</span>
			</p>
			{denied.length > 0 && <p class="hint">{t.denied(denied.map((f) => f.type))}</p>}
			<Failure of={failed[0]?.error} title={t.failed(failed.map((f) => f.type))} />
		</>
	);
}
