import { Plus, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { type Doc, docs, get, isDoc } from '../lib/doc';
import { words } from '../text';
import { Button } from './basic';
import { Choice, Text, Tick } from './form';
import { JSONEditor } from './lazy';

// Part is a field of a form for a document, or a list of things with fields.
export type Part =
	| {
			at: string; // members to the value, with dots: "Filter.Prefix"
			label: string;
			hint?: string;
			kind?: 'text' | 'number' | 'tick' | 'lines';
			options?: (string | [string, string])[];
	  }
	| { at: string; list: string; add: string; start: Doc; parts: Part[] };

// put returns the document with another value. Members that have become empty are left out.
function put(doc: Doc, at: string, value: unknown): Doc {
	const [name = '', ...rest] = at.split('.');
	const old = doc[name];
	const inner = rest.length > 0 ? put(isDoc(old) ? old : {}, rest.join('.'), value) : value;
	const out = { ...doc, [name]: inner };
	const empty = inner === '' || inner === undefined || (rest.length > 0 && isDoc(inner) && Object.keys(inner).length === 0);
	if (empty) {
		delete out[name];
	}
	return out;
}

function Fields({ doc, parts, set }: { doc: Doc; parts: Part[]; set: (doc: Doc) => void }) {
	return (
		<>
			{parts.map((p) => {
				const value = get(doc, p.at);
				const change = (v: unknown) => set(put(doc, p.at, v));
				if ('list' in p) {
					const items = docs(value);
					return (
						<div class="stack" key={p.at}>
							{items.map((item, i) => (
								<fieldset key={`${p.at} ${i}`}>
									<legend>{`${p.list} ${i + 1}`}</legend>
									<Fields doc={item} parts={p.parts} set={(d) => change(items.map((x, j) => (j === i ? d : x)))} />
									<div>
										<Button kind="quiet" icon={Trash2} onClick={() => change(items.filter((_, j) => j !== i))}>
											{`${words.remove} ${p.list} ${i + 1}`}
										</Button>
									</div>
								</fieldset>
							))}
							<div>
								<Button icon={Plus} onClick={() => change([...items, p.start])}>
									{p.add}
								</Button>
							</div>
						</div>
					);
				}
				const common = { label: p.label, hint: p.hint };
				if (p.kind === 'tick') {
					return <Tick key={p.at} {...common} value={value === true} set={change} />;
				}
				if (p.options) {
					return <Choice key={p.at} {...common} options={p.options} value={String(value ?? '')} set={change} />;
				}
				if (p.kind === 'lines') {
					const lines = Array.isArray(value) ? value.join(', ') : '';
					return <Lines key={p.at} {...common} text={lines} set={change} />;
				}
				if (p.kind === 'number') {
					return (
						<Text
							key={p.at}
							{...common}
							type="number"
							value={String(value ?? '')}
							set={(v) => change(v === '' ? undefined : Number(v))}
						/>
					);
				}
				return <Text key={p.at} {...common} value={String(value ?? '')} set={change} />;
			})}
		</>
	);
}

// Lines is a list of words with commas between them. It keeps what is typed until it makes a new list.
function Lines({
	label,
	hint,
	text,
	set,
}: {
	label: string;
	hint?: string | undefined;
	text: string;
	set: (list: string[]) => void;
}) {
	const [typed, setTyped] = useState(text);
	const list = (t: string) =>
		t
			.split(',')
			.map((s) => s.trim())
			.filter(Boolean);
	const shown = list(typed).join(', ') === text ? typed : text;
	return (
		<Text
			label={label}
			hint={hint}
			value={shown}
			set={(t) => {
				setTyped(t);
				set(list(t));
			}}
		/>
	);
}

// DocForm edits a document by fields and as JSON, side by side. It hears undefined while the JSON is none.
export function DocForm({
	label,
	doc,
	parts,
	set,
}: {
	label: string;
	doc: Doc;
	parts: Part[];
	set: (doc: Doc | undefined) => void;
}) {
	const [text, setText] = useState(() => JSON.stringify(doc, null, 2));
	const [last, setLast] = useState(doc); // the document of the last valid text
	const byFields = (d: Doc) => {
		setLast(d);
		setText(JSON.stringify(d, null, 2));
		set(d);
	};
	const byText = (t: string) => {
		setText(t);
		try {
			const d: unknown = JSON.parse(t);
			if (isDoc(d)) {
				setLast(d);
				set(d);
				return;
			}
		} catch {
			// it is marked in the editor
		}
		set(undefined);
	};
	return (
		<div class="doc-form">
			{parts.length > 0 && (
				<div class="stack">
					<Fields doc={last} parts={parts} set={byFields} />
				</div>
			)}
			<JSONEditor label={`${label}: JSON`} value={text} set={byText} />
		</div>
	);
}
