import { store } from './store';

// Place is where the page is: the parts of the path, and the query.
export interface Place {
	path: string;
	parts: string[];
	query: URLSearchParams;
}

function here(): Place {
	const parts = location.pathname
		.split('/')
		.filter((p) => p !== '')
		.map(decodeURIComponent);
	return { path: location.pathname, parts, query: new URLSearchParams(location.search) };
}

export const place = store<Place>(here());

addEventListener('popstate', () => place.set(here()));

// go opens another page of the console.
export function go(to: string, replace = false): void {
	if (replace) {
		history.replaceState(null, '', to);
	} else {
		history.pushState(null, '', to);
		scrollTo(0, 0);
	}
	place.set(here());
}

// query changes parts of the query, without a step to go back to.
export function query(change: Record<string, string | undefined>): void {
	const now = new URLSearchParams(location.search);
	for (const [name, value] of Object.entries(change)) {
		if (value) {
			now.set(name, value);
		} else {
			now.delete(name);
		}
	}
	const text = now.toString();
	go(location.pathname + (text && `?${text}`), true);
}

// path makes a path of parts that users may have named.
export function path(...parts: string[]): string {
	return `/${parts.map(encodeURIComponent).join('/')}`;
}

// follow makes ordinary links open pages without loading the console again.
export function follow(e: MouseEvent): void {
	const link = e.target instanceof Element && e.target.closest('a');
	if (!link || e.defaultPrevented || e.button !== 0 || e.ctrlKey || e.metaKey || e.shiftKey || e.altKey) {
		return;
	}
	if (
		link.target ||
		link.hasAttribute('download') ||
		link.origin !== location.origin ||
		/^\/(-|assets)\/|\.txt$/.test(link.pathname)
	) {
		return;
	}
	if (link.getAttribute('href')?.startsWith('#')) {
		return;
	}
	e.preventDefault();
	go(link.pathname + link.search);
}
