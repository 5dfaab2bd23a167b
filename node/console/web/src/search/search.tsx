import { Search as SearchIcon } from 'lucide-preact';
import { useEffect, useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { search as t } from '../text';
import { Dialog } from '../ui/dialog';
import { lazy } from '../ui/lazy';

// The results need the code of all service pages. The input does not wait for it, so no keystroke is lost.
const Results = lazy(() => import('./results'));

// isShortcut leaves the keys to whatever takes text, including an instance's terminal and screen.
function isShortcut(e: KeyboardEvent): boolean {
	const target = e.composedPath()[0];
	const typing =
		target instanceof HTMLElement && (target.isContentEditable || target.matches('input, textarea, select, canvas'));
	const pressed = e.ctrlKey || e.metaKey ? e.key === 'k' : e.key === '/' && !typing;
	return pressed && !e.defaultPrevented && !document.querySelector('dialog[open]');
}

// SearchButton opens the search, as do "/" and Ctrl+K.
export function SearchButton({ open }: { open: () => void }) {
	useEffect(() => {
		const onKey = (e: KeyboardEvent) => {
			if (isShortcut(e)) {
				e.preventDefault();
				open();
			}
		};
		document.addEventListener('keydown', onKey);
		return () => document.removeEventListener('keydown', onKey);
	}, []);
	return (
		<button type="button" class="button plain search-button" aria-keyshortcuts="/ Control+K" onClick={open}>
			<SearchIcon size={16} aria-hidden="true" />
			<span class="wide-label">{t.label}</span>
			<kbd class="wide-only">/</kbd>
		</button>
	);
}

export function SearchDialog({ close }: { close: () => void }) {
	const [query, setQuery] = useState('');
	const input = useRef<HTMLInputElement>(null);
	const id = useId();
	// Dialog would open only after the next paint, when the user is already typing.
	useLayoutEffect(() => {
		input.current?.closest('dialog')?.showModal();
		input.current?.focus();
	}, []);
	return (
		<Dialog title={t.title} close={close} wide>
			<div class="field search-field">
				<input
					ref={input}
					type="text"
					role="combobox"
					aria-label={t.label}
					aria-expanded="true"
					aria-controls={id}
					placeholder={t.placeholder}
					autocomplete="off"
					spellcheck={false}
					value={query}
					onInput={(e) => setQuery(e.currentTarget.value)}
				/>
			</div>
			<Results id={id} query={query} input={input} close={close} />
		</Dialog>
	);
}
