import { defaultKeymap, history, historyKeymap, indentWithTab } from '@codemirror/commands';
import { json, jsonParseLinter } from '@codemirror/lang-json';
import { bracketMatching, HighlightStyle, indentOnInput, syntaxHighlighting } from '@codemirror/language';
import { linter, lintGutter } from '@codemirror/lint';
import { EditorState } from '@codemirror/state';
import { drawSelection, EditorView, keymap, lineNumbers } from '@codemirror/view';
import { tags } from '@lezer/highlight';
import { useEffect, useRef } from 'preact/hooks';

const colours = HighlightStyle.define([
	{ tag: tags.propertyName, color: 'var(--busy)' },
	{ tag: tags.string, color: 'var(--good)' },
	{ tag: [tags.number, tags.bool, tags.null], color: 'var(--accent)' },
]);

const look = EditorView.theme({
	'&': { maxHeight: '440px', backgroundColor: 'var(--card)', color: 'var(--text)', fontSize: '13px' },
	'&.cm-focused': { outline: '2px solid var(--accent)' },
	'.cm-scroller': { fontFamily: 'var(--mono)', minHeight: '130px' },
	'.cm-gutters': { backgroundColor: 'var(--sunk)', color: 'var(--text-soft)', border: '0' },
	'.cm-content': { caretColor: 'var(--text)' },
	'.cm-cursor': { borderLeftColor: 'var(--text)' },
	'.cm-tooltip': { backgroundColor: 'var(--card)', color: 'var(--text)', border: '1px solid var(--border)' },
	'&.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground, .cm-selectionBackground': {
		backgroundColor: 'var(--accent-soft)',
	},
});

// JSONEditor edits a JSON document. It marks what is no JSON.
export default function JSONEditor({
	label,
	value,
	set,
	readOnly = false,
}: {
	label: string;
	value: string;
	set?: (value: string) => void;
	readOnly?: boolean;
}) {
	const place = useRef<HTMLDivElement>(null);
	const view = useRef<EditorView | undefined>(undefined);
	const changed = useRef(set);
	changed.current = set;
	const typed = useRef(new Set<string>()); // texts that were told to set and may still come back as value

	useEffect(() => {
		// Below a shadow root the editor adds its styles by script. Elsewhere it writes them into the page, which the page's policy forbids.
		const box = place.current;
		if (!box) {
			return;
		}
		const root = box.shadowRoot ?? box.attachShadow({ mode: 'open' });
		const editor = new EditorView({
			parent: root,
			root,
			state: EditorState.create({
				doc: value,
				extensions: [
					lineNumbers(),
					history(),
					drawSelection(),
					indentOnInput(),
					bracketMatching(),
					json(),
					syntaxHighlighting(colours),
					look,
					...(readOnly ? [EditorState.readOnly.of(true)] : [linter(jsonParseLinter()), lintGutter()]),
					keymap.of([...defaultKeymap, ...historyKeymap, ...(readOnly ? [] : [indentWithTab])]),
					EditorView.lineWrapping,
					// Browsers that replace rich text add styles to it, which the page's policy forbids.
					EditorView.contentAttributes.of({ 'aria-label': label, contenteditable: 'plaintext-only' }),
					EditorView.updateListener.of((u) => {
						if (u.docChanged) {
							const text = u.state.doc.toString();
							typed.current.add(text);
							changed.current?.(text);
						}
					}),
				],
			}),
		});
		view.current = editor;
		return () => editor.destroy();
	}, []);

	useEffect(() => {
		const editor = view.current;
		const now = editor?.state.doc.toString();
		if (value === now) {
			typed.current.clear();
		} else if (editor && !typed.current.has(value)) {
			editor.dispatch({ changes: { from: 0, to: editor.state.doc.length, insert: value } });
		}
	}, [value]);
	return <div class="editor" ref={place} />;
}
