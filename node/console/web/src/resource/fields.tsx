import type { ComponentChildren } from 'preact';
import { useEffect, useId } from 'preact/hooks';
import { message } from '../lib/api';
import { useLoad } from '../lib/load';
import { resource } from '../text';
import { Loading } from '../ui/basic';
import { Choice, Text, Tick } from '../ui/form';
import type { Tag } from '../ui/tags';
import { isDenied, type Loader } from './load';

export type Option = [value: string, label: string];

interface Field<V> {
	label: string;
	hint?: string;
	value: V;
	set: (value: V) => void;
}

// Inline puts short fields side by side.
export function Inline({ children }: { children: ComponentChildren }) {
	return <div class="inline-fields">{children}</div>;
}

// Integer is a field for a whole number. The service checks its range.
export function Integer({ optional, ...field }: Field<string> & { optional?: boolean }) {
	return <Text {...field} type="number" min={0} required={!optional} />;
}

export function Decimal(field: Field<string>) {
	return <Text {...field} pattern="-?\d*\.?\d+([eE][+\-]?\d+)?" required />;
}

export const optionalNumber = (text: string) => (text === '' ? undefined : Number(text));

// Suggest is a text field that offers known values.
export function Suggest({ options, ...field }: Field<string> & { options: (string | undefined)[] }) {
	const id = useId();
	return (
		<>
			<Text {...field} list={id} required />
			<datalist id={id}>
				{[...new Set(options)].map((o) => (
					<option key={o} value={o} />
				))}
			</datalist>
		</>
	);
}

const unlisted = (error: unknown) => (isDenied(error) ? resource.cannotList : message(error));

// SelectOne offers other resources. A user who may not list them can type an ID. With none, the choice is optional
// and none labels the empty value. To load other options, give it another key.
export function SelectOne({ options, none, ...field }: Field<string> & { options: Loader<Option[]>; none?: string }) {
	const { data, error } = useLoad(options, []);
	const required = none === undefined;
	useEffect(() => {
		if (required && !field.value && data?.[0]) {
			field.set(data[0][0]);
		}
	}, [data]);
	if (!data) {
		return error ? <Text {...field} hint={unlisted(error)} required={required} /> : <Loading />;
	}
	const all: Option[] = required ? [...data] : [['', none], ...data];
	if (field.value && !all.some(([value]) => value === field.value)) {
		all.push([field.value, field.value]);
	}
	return <Choice {...field} options={all} required={required} error={all.length ? undefined : resource.noOptions} />;
}

// SelectMany is SelectOne for any number of resources.
export function SelectMany({ options, label, hint, value, set }: Field<string[]> & { options: Loader<Option[]> }) {
	const { data, error } = useLoad(options, []);
	if (!data) {
		const split = (text: string) => set(text ? text.split(/\s*,\s*/) : []);
		return error ? <Text label={label} hint={unlisted(error)} value={value.join()} set={split} /> : <Loading />;
	}
	const unknown = value.filter((id) => !data.some(([known]) => known === id)).map((id): Option => [id, id]);
	return (
		<fieldset class="choices">
			<legend>{label}</legend>
			{[...data, ...unknown].map(([id, name]) => (
				<Tick
					key={id}
					label={name}
					value={value.includes(id)}
					set={(on) => set(on ? [...value, id] : value.filter((other) => other !== id))}
				/>
			))}
			{(hint || data.length === 0) && <p class="hint">{data.length ? hint : resource.noOptions}</p>}
		</fieldset>
	);
}

// splitLines returns the trimmed, non-empty lines of a text area.
export const splitLines = (text: string) =>
	text
		.split('\n')
		.map((line) => line.trim())
		.filter(Boolean);

export const formatPair = (t: Partial<Tag>) => (t.Value === undefined ? (t.Key ?? '') : `${t.Key}=${t.Value}`);

export const formatPairs = (pairs: Partial<Tag>[] = [], separator = '\n') => pairs.map(formatPair).join(separator);

// parsePairs reads lines of KEY=VALUE or KEY. Keys may contain "=" too, so a line that is unchanged from before keeps
// its meaning.
export function parsePairs(text: string, before: Partial<Tag>[] = []): Partial<Tag>[] {
	return splitLines(text).map((line) => {
		const [key = '', ...value] = line.split('=');
		const parsed = { Key: key.trim(), Value: value.length ? value.join('=').trim() : undefined };
		return before.find((t) => formatPair(t).trim() === line) ?? parsed;
	});
}
