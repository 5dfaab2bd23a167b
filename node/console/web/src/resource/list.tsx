import type { ComponentChildren } from 'preact';
import { words } from '../text';
import { Card } from '../ui/basic';
import { type Column, Table } from '../ui/table';
import { ActionButtons, type Actions, RowActions } from './action';
import { type Loader, LoadFailure, useResource } from './load';

export interface ListProps<T> {
	title: string;
	// rows loads all pages of the listing, or is the rows if the parent has loaded them.
	rows: Loader<T[]> | T[];
	id: (row: T) => string;
	columns: Column<T>[]; // the first one names the row
	rowActions?: (row: T) => Actions;
	empty?: ComponentChildren;
	sort?: string; // name of a column; default: the order of the rows
	poll?: boolean;
}

// List is a table of resources. If they cannot be loaded, it says why and never claims that there are none.
export function List<T extends object>(props: ListProps<T>) {
	const { rows } = props;
	return Array.isArray(rows) ? <Rows list={props} rows={rows} /> : <LoadedRows list={props} load={rows} />;
}

function LoadedRows<T extends object>({ list, load }: { list: ListProps<T>; load: Loader<T[]> }) {
	const { data, error } = useResource(load, list.poll);
	return (
		<>
			<LoadFailure of={error} />
			{(data || !error) && <Rows list={list} rows={data} />}
		</>
	);
}

function Rows<T extends object>({ list, rows }: { list: ListProps<T>; rows: T[] | undefined }) {
	const { rowActions } = list;
	const columns = [...list.columns];
	if (rowActions) {
		columns.push({
			name: words.actions,
			value: () => undefined,
			show: (row) => <RowActions actions={rowActions(row)} row={String(list.columns[0]?.value(row))} />,
			right: true,
		});
	}
	const empty = <div class="quiet">{list.empty ?? words.none}</div>;
	return <Table label={list.title} rows={rows} id={list.id} columns={columns} empty={empty} sort={list.sort} />;
}

// Section is a List in a card, such as the listeners on the page of a load balancer.
export function Section<T extends object>({ actions, ...list }: ListProps<T> & { actions?: Actions }) {
	return (
		<Card title={list.title} actions={actions && <ActionButtons actions={actions} />}>
			<List {...list} />
		</Card>
	);
}
