import type { ComponentChildren } from 'preact';
import { go, path, place } from '../lib/router';
import { words } from '../text';
import { Card, Copied, Empty, Facts, Loading, Page, State } from '../ui/basic';
import type { Column } from '../ui/table';
import { type Action, ActionButtons, type Actions, destructive } from './action';
import { stateColumn } from './columns';
import { List, type ListProps } from './list';
import { type Loader, LoadFailure, useResource } from './load';
import { type Tagging, Tags } from './tags';

// Kind describes a resource type once. Its list page, detail page and search results follow from it. Row is an
// element of the listing, and Detail is what the detail page loads.
export interface Kind<Row, Detail extends Row = Row> {
	path: string; // first segment of its URLs
	text: { title: string; noun: string; none: string; about: string };
	list: Loader<Row[]>;
	get: (id: string, signal: AbortSignal) => Promise<Detail>;
	poll?: boolean; // its state changes without the user

	id: (row: Row) => string;
	name?: (row: Row) => string | undefined; // default: the ID
	arn: (row: Row) => string | undefined;
	state?: (row: Row) => string | undefined;
	columns: Column<Row>[]; // after name and state; also shown on the detail page, and searched

	facts?: (detail: Detail) => [string, ComponentChildren][];
	sections?: (detail: Detail) => ComponentChildren;
	tags: (detail: Detail) => Tagging;
	create: () => Action;
	actions: (detail: Detail) => Actions;
	remove?: { name: string; warning: string; submit: (detail: Detail) => Promise<unknown> };
}

export const displayName = <R, D extends R>(kind: Kind<R, D>, row: R) => kind.name?.(row) || kind.id(row);

// openDetail navigates to a resource's page.
export const openDetail = (kind: { path: string }, id: string | undefined) => go(path(kind.path, id ?? ''));

// listOf returns the list of a kind's resources, with links to their pages.
export function listOf<R, D extends R>(kind: Kind<R, D>): ListProps<R> {
	const name: Column<R> = {
		name: words.name,
		value: (row) => displayName(kind, row),
		show: (row) => <a href={path(kind.path, kind.id(row))}>{displayName(kind, row)}</a>,
	};
	return {
		title: kind.text.title,
		rows: kind.list,
		id: kind.id,
		sort: name.name,
		poll: kind.poll,
		columns: [name, ...(kind.state ? [stateColumn(kind.state)] : []), ...kind.columns],
		empty: (
			<Empty title={kind.text.none}>
				<p>{kind.text.about}</p>
			</Empty>
		),
	};
}

// pagesOf returns the component for /PATH and /PATH/ID. index replaces the default list page.
export function pagesOf<R extends object, D extends R>(kind: Kind<R, D>, index?: () => ComponentChildren) {
	return function Pages() {
		const id = place.use().parts[1];
		if (id) {
			return <DetailPage key={id} kind={kind} id={id} />;
		}
		return (
			index?.() ?? (
				<Page title={kind.text.title} actions={<ActionButtons kind="main" actions={[kind.create()]} />}>
					<List {...listOf(kind)} />
				</Page>
			)
		);
	};
}

function removal<R, D extends R>(kind: Kind<R, D>, detail: D): Action | false {
	if (!kind.remove) {
		return false;
	}
	const { name, warning, submit } = kind.remove;
	return destructive(name, warning, () => submit(detail).then(() => go(path(kind.path))), displayName(kind, detail));
}

function DetailPage<R extends object, D extends R>({ kind, id }: { kind: Kind<R, D>; id: string }) {
	const { data, error } = useResource((signal) => kind.get(id, signal), kind.poll);
	const trail: [string, string][] = [[kind.text.title, path(kind.path)]];
	if (!data) {
		return (
			<Page title={id} trail={trail}>
				{error ? <LoadFailure of={error} /> : <Loading />}
			</Page>
		);
	}
	const state = kind.state?.(data);
	const arn = kind.arn(data);
	const columns = kind.columns.map((c): [string, ComponentChildren] => [c.name, (c.show ?? c.value)(data)]);
	return (
		<Page
			title={
				<>
					{displayName(kind, data)} {state && <State of={state} />}
				</>
			}
			trail={trail}
			actions={<ActionButtons actions={[...kind.actions(data), removal(kind, data)]} />}
		>
			<LoadFailure of={error} />
			<Card>
				<Facts rows={[...columns, ...(kind.facts?.(data) ?? [])]} />
				{arn && (
					<p class="quiet">
						<Copied text={arn} />
					</p>
				)}
				<Tags of={kind.tags(data)} />
			</Card>
			{kind.sections?.(data)}
		</Page>
	);
}
