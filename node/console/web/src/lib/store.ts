import { useEffect, useState } from 'preact/hooks';

// A value that components follow, wherever they are.
export interface Store<T> {
	get(): T;
	set(value: T | ((old: T) => T)): void;
	watch(changed: () => void): () => void;
	use(): T;
}

export function store<T>(initial: T): Store<T> {
	let value = initial;
	const watchers = new Set<() => void>();
	const s: Store<T> = {
		get: () => value,
		set(next) {
			const now = next instanceof Function ? next(value) : next;
			if (now !== value) {
				value = now;
				for (const changed of [...watchers]) {
					changed();
				}
			}
		},
		watch(changed) {
			watchers.add(changed);
			return () => watchers.delete(changed);
		},
		use() {
			const [, again] = useState({});
			useEffect(() => {
				let seen = value;
				const stop = s.watch(() => {
					if (seen !== value) {
						seen = value;
						again({});
					}
				});
				again({}); // it may have changed before the effect ran
				return stop;
			}, []);
			return value;
		},
	};
	return s;
}
