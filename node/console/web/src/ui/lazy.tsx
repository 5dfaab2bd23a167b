import type { ComponentType } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Failure, Loading } from './basic';

// lazy makes a component of a part of the program that is loaded when it is first shown.
// The network may change while a part comes, as a laptop's does, so it is asked for again.
export function lazy<P extends object>(load: () => Promise<{ default: ComponentType<P> }>): ComponentType<P> {
	let loaded: ComponentType<P> | undefined;
	return function Lazy(props: P) {
		const [state, set] = useState<{ error?: unknown }>({});
		useEffect(() => {
			if (!loaded) {
				patient(load).then(
					(m) => {
						loaded = m.default;
						set({});
					},
					(error) => set({ error }),
				);
			}
		}, []);
		const Loaded = loaded;
		return state.error ? <Failure of={state.error} /> : Loaded ? <Loaded {...props} /> : <Loading />;
	};
}

async function patient<T>(load: () => Promise<T>): Promise<T> {
	for (let tries = 4; ; tries--) {
		try {
			return await load();
		} catch (e) {
			if (tries <= 1) {
				throw e;
			}
			await new Promise((next) => setTimeout(next, 700));
		}
	}
}

export const JSONEditor = lazy(() => import('./editor'));
export const Chart = lazy(() => import('./chart'));
