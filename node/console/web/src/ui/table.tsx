import {
	type ColumnDef,
	columnFilteringFeature,
	createFilteredRowModel,
	createPaginatedRowModel,
	createSortedRowModel,
	filterFn_includesString,
	globalFilteringFeature,
	rowPaginationFeature,
	rowSelectionFeature,
	rowSortingFeature,
	sortFn_alphanumeric,
	sortFn_basic,
	tableFeatures,
	useTable,
} from '@tanstack/preact-table';
import { ArrowDown, ArrowUp, Search } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import { place, query } from '../lib/router';
import { search, words } from '../text';
import { Button, Loading } from './basic';

const features = tableFeatures({
	columnFilteringFeature,
	globalFilteringFeature,
	rowSortingFeature,
	rowSelectionFeature,
	rowPaginationFeature,
	filteredRowModel: createFilteredRowModel(),
	sortedRowModel: createSortedRowModel(),
	paginatedRowModel: createPaginatedRowModel(),
	filterFns: { includesString: filterFn_includesString },
	sortFns: { alphanumeric: sortFn_alphanumeric, basic: sortFn_basic },
});

// Column is a column of a Table. value is what it is sorted and searched by; show is what people see, by default the value.
export interface Column<T> {
	name: string;
	value: (row: T) => string | number | undefined;
	show?: (row: T) => ComponentChildren;
	right?: boolean; // numbers
	wide?: boolean; // hidden on narrow screens
}

interface TableProps<T> {
	label: string;
	rows: T[] | null | undefined; // undefined while they are loading, and null if that has failed
	columns: Column<T>[];
	id: (row: T) => string;
	empty: ComponentChildren;
	choose?: (rows: T[]) => void; // hears which rows are chosen; without it none can be
	name?: (row: T) => string; // of a row, for people who hear the page
	tools?: ComponentChildren;
	sort?: string; // name of the column that it is sorted by at first
	descending?: boolean;
	partial?: boolean; // the rows may be part of a longer list, so the page has to search on the server
}

const pageSize = 50;
const few = 8; // rows that need no search

// Table lists things. It sorts, searches and pages by itself.
export function Table<T extends object>(props: TableProps<T>) {
	const { rows, columns, id, choose, label } = props;
	const linked = place.use().query.get('row'); // a result of the global search
	const data = useMemo(() => {
		const row = linked === null ? undefined : rows?.find((r) => id(r) === linked);
		return row ? [row] : (rows ?? []);
	}, [rows, linked]);
	const defs = useMemo(
		() =>
			columns.map(
				(c): ColumnDef<typeof features, T> => ({
					id: c.name,
					header: c.name,
					accessorFn: (row: T) => c.value(row),
					sortFn: c.right ? 'basic' : 'alphanumeric',
					sortUndefined: 'last',
				}),
			),
		[columns],
	);
	const table = useTable({
		features,
		data,
		columns: defs,
		getRowId: (row: T) => id(row),
		globalFilterFn: 'includesString',
		getColumnCanGlobalFilter: () => true,
		enableRowSelection: choose !== undefined,
		autoResetPageIndex: false,
		initialState: {
			pagination: { pageIndex: 0, pageSize },
			sorting: props.sort ? [{ id: props.sort, desc: props.descending ?? false }] : [],
		},
	});
	useEffect(() => {
		if (linked !== null) {
			table.setGlobalFilter('');
			table.setPageIndex(0);
		}
	}, [linked]);
	const { rowSelection, globalFilter } = table.state;
	const chosen = useRef<T[] | undefined>(undefined);
	useEffect(() => {
		// choose renders the page, which may pass a new array of the same rows. Only a real change ends that cycle.
		const now = data.filter((row) => rowSelection[id(row)]);
		if (now.length !== chosen.current?.length || now.some((row, i) => row !== chosen.current?.[i])) {
			chosen.current = now;
			choose?.(now);
		}
	}, [rowSelection, data]);

	if (rows === undefined) {
		return <Loading />;
	}
	if (rows === null) {
		return props.tools ? <div class="table-tools">{props.tools}</div> : null;
	}
	const searchable = (rows.length > few || Boolean(globalFilter)) && !props.partial;
	const shown = table.getRowModel().rows;
	const found = table.getFilteredRowModel().rows.length;
	return (
		<div class="table-around">
			{(searchable || props.tools) && (
				<div class="table-tools">
					{searchable && (
						<label class="search">
							<Search size={15} aria-hidden="true" />
							<input
								type="search"
								aria-label={words.searchIn(label)}
								placeholder={words.search}
								value={String(globalFilter ?? '')}
								onInput={(e) => {
									table.setGlobalFilter(e.currentTarget.value);
									table.setPageIndex(0);
								}}
							/>
						</label>
					)}
					{props.tools}
				</div>
			)}
			{rows.length === 0 ? (
				props.empty
			) : (
				<section class="scroll" tabIndex={0} aria-label={label}>
					<table>
						<thead>
							<tr>
								{choose && (
									<th class="tick-cell">
										<input
											type="checkbox"
											aria-label={words.chooseAll}
											checked={table.getIsAllPageRowsSelected()}
											onChange={() => table.toggleAllPageRowsSelected()}
										/>
									</th>
								)}
								{table.getHeaderGroups()[0]?.headers.map((h, i) => {
									const sorted = h.column.getIsSorted();
									return (
										<th
											key={h.id}
											class={classOf(columns[i])}
											aria-sort={sorted === 'asc' ? 'ascending' : sorted === 'desc' ? 'descending' : undefined}
										>
											<button type="button" onClick={() => h.column.toggleSorting()}>
												{h.id}
												{sorted === 'asc' && <ArrowUp size={13} aria-hidden="true" />}
												{sorted === 'desc' && <ArrowDown size={13} aria-hidden="true" />}
											</button>
										</th>
									);
								})}
							</tr>
						</thead>
						<tbody>
							{shown.map((row) => (
								<tr key={row.id} aria-selected={choose ? row.getIsSelected() : undefined}>
									{choose && (
										<td class="tick-cell">
											<input
												type="checkbox"
												aria-label={words.choose(props.name?.(row.original) ?? row.id)}
												checked={row.getIsSelected()}
												onClick={row.getToggleSelectedHandler()}
											/>
										</td>
									)}
									{columns.map((c) => (
										<td key={c.name} class={classOf(c)}>
											{(c.show ?? c.value)(row.original) ?? '–'}
										</td>
									))}
								</tr>
							))}
						</tbody>
					</table>
				</section>
			)}
			{rows.length > 0 && found === 0 && <p class="quiet">{words.nothingFound}</p>}
			{data.length < rows.length && (
				<div>
					<Button onClick={() => query({ row: undefined })}>{search.showAll(rows.length)}</Button>
				</div>
			)}
			{table.getPageCount() > 1 && (
				<nav class="pages" aria-label={words.pagesOf(label)}>
					<Button kind="quiet" disabled={!table.getCanPreviousPage()} onClick={() => table.previousPage()}>
						{words.previous}
					</Button>
					<span>{words.pageOf(table.state.pagination.pageIndex + 1, table.getPageCount(), found)}</span>
					<Button kind="quiet" disabled={!table.getCanNextPage()} onClick={() => table.nextPage()}>
						{words.next}
					</Button>
				</nav>
			)}
		</div>
	);
}

function classOf<T>(c: Column<T> | undefined): string {
	return [c?.right && 'right', c?.wide && 'wide-only'].filter(Boolean).join(' ');
}
