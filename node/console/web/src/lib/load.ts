import { useCallback, useEffect, useRef, useState } from 'preact/hooks';
import { type HiveEvent, useEvents } from './events';

// Loaded is what a page has asked for. It keeps the last answer while it asks again.
export interface Loaded<T> {
	data: T | undefined;
	error: unknown;
	loading: boolean;
	reload: () => void;
}

export interface LoadOptions {
	every?: number; // ms after which it asks again
	on?: (e: HiveEvent) => boolean; // changes after which it asks again
}

// burst is how long changes are collected before the page asks again.
const burst = 300;

// useLoad asks for what a component shows, and again when deps change.
export function useLoad<T>(load: (signal: AbortSignal) => Promise<T>, deps: unknown[], options: LoadOptions = {}): Loaded<T> {
	const [state, set] = useState<{ data?: T; error?: unknown; loading: boolean }>({ loading: true });
	const latest = useRef(load);
	latest.current = load;
	const running = useRef<AbortController | undefined>(undefined);
	const timer = useRef<ReturnType<typeof setTimeout> | undefined>(undefined);

	const reload = useCallback(() => {
		running.current?.abort();
		const control = new AbortController();
		running.current = control;
		set((s) => ({ ...s, loading: true }));
		const settle = (next: Parameters<typeof set>[0]) => {
			if (!control.signal.aborted) {
				running.current = undefined;
				set(next);
			}
		};
		latest.current(control.signal).then(
			(data) => settle({ data, loading: false }),
			(error) => settle((s) => ({ ...s, error, loading: false })),
		);
	}, []);

	useEffect(() => {
		set({ loading: true });
		reload();
		return () => running.current?.abort();
	}, deps);

	useEffect(() => {
		if (!options.every) {
			return;
		}
		// A poll never cancels a request, or a response that takes longer than the interval would never be shown.
		const tick = setInterval(() => !document.hidden && !running.current && reload(), options.every);
		return () => clearInterval(tick);
	}, [options.every, reload]);

	useEvents((e) => {
		if (options.on && (!e || options.on(e))) {
			clearTimeout(timer.current);
			timer.current = setTimeout(reload, burst);
		}
	});
	return { data: state.data, error: state.error, loading: state.loading, reload };
}

// useAction runs what a button does: busy while it runs, and the error if it fails.
export function useAction<A extends unknown[]>(act: (...args: A) => Promise<void>) {
	const [state, set] = useState<{ busy: boolean; error?: unknown }>({ busy: false });
	const latest = useRef(act);
	latest.current = act;
	const run = useCallback(async (...args: A): Promise<boolean> => {
		set({ busy: true });
		try {
			await latest.current(...args);
			set({ busy: false });
			return true;
		} catch (error) {
			set({ busy: false, error });
			return false;
		}
	}, []);
	return { ...state, run, clear: useCallback(() => set({ busy: false }), []) };
}
