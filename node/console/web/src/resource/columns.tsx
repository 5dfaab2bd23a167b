import { time } from '../lib/format';
import { path } from '../lib/router';
import { words } from '../text';
import { State } from '../ui/basic';
import type { Column } from '../ui/table';

type Value<T> = (row: T) => string | undefined;

export function stateColumn<T>(value: Value<T>, name = words.state): Column<T> {
	return { name, value, show: (row) => <State of={value(row)} /> };
}

export function timeColumn<T>(name: string, value: Value<T>): Column<T> {
	return { name, value, show: (row) => <span class="nowrap">{time(value(row))}</span> };
}

// linkColumn shows IDs as links to their pages, /PAGE/ID.
export function linkColumn<T>(
	name: string,
	page: string,
	ids: (row: T) => (string | undefined)[] | undefined,
): Column<T> {
	return { name, value: (row) => ids(row)?.join(' '), show: (row) => links(page, ids(row)) };
}

export function links(page: string, ids: (string | undefined)[] = []) {
	return ids.some(Boolean) ? (
		<span class="row">
			{ids.map(
				(id) =>
					id && (
						<a key={id} href={path(page, id)}>
							{id}
						</a>
					),
			)}
		</span>
	) : undefined;
}

// stacked shows values one below the other.
export function stacked(values: (string | undefined)[] = []) {
	return values.length ? values.map((value) => <div key={value}>{value}</div>) : undefined;
}
