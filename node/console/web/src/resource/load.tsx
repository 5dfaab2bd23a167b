import { useEffect } from 'preact/hooks';
import { ApiError, message } from '../lib/api';
import { type Loaded, useLoad } from '../lib/load';
import { store } from '../lib/store';
import { resource } from '../text';
import { Failure, Notice } from '../ui/basic';

export type Loader<T> = (signal: AbortSignal) => Promise<T>;

const changes = store(0);

// refresh reloads everything that useResource has loaded.
export const refresh = () => changes.set((n) => n + 1);

const pollInterval = 5000; // ms

// useResource loads data, and reloads it after each action. With poll, it also follows changing states.
export function useResource<T>(load: Loader<T>, poll = false): Loaded<T> {
	const loaded = useLoad(load, [], { every: poll ? pollInterval : undefined });
	useEffect(() => changes.watch(loaded.reload), []);
	return loaded;
}

export function isDenied(error: unknown): error is ApiError {
	return error instanceof ApiError && /^(AccessDenied|AuthorizationError|UnauthorizedOperation)/.test(error.code);
}

// ifAllowed resolves to undefined if the user lacks the permission for a request. Other errors pass through.
export function ifAllowed<T>(request: Promise<T>): Promise<T | undefined> {
	return request.catch((error) => (isDenied(error) ? undefined : Promise.reject(error)));
}

// found returns the result of a lookup, or throws if there is none.
export function found<T>(result: T | undefined, id: string): T {
	if (result === undefined) {
		throw new Error(resource.notFound(id));
	}
	return result;
}

// requireUnused guards a create form whose operation would overwrite an existing resource.
export function requireUnused(name: string, taken: (string | undefined)[]): void {
	if (taken.includes(name)) {
		throw new Error(resource.nameTaken(name));
	}
}

// requireNew guards a create form whose operation would return an existing resource as if it were new. If the lookup
// fails for any reason, the operation decides.
export async function requireNew(name: string, lookup: Promise<unknown>): Promise<void> {
	requireUnused(
		name,
		await lookup.then(
			() => [name],
			() => [],
		),
	);
}

// LoadFailure explains why data is missing, if it is.
export function LoadFailure({ of }: { of: unknown }) {
	if (!isDenied(of)) {
		return <Failure of={of} />;
	}
	return (
		<Notice tone="warn" title={resource.denied}>
			<p>{message(of)}</p>
			<p>{resource.deniedHint}</p>
		</Notice>
	);
}

const batchSize = 8;

// inBatches makes one request for each item, a few at a time.
export async function inBatches<T, R>(items: T[], request: (item: T) => Promise<R>): Promise<R[]> {
	const results: R[] = [];
	for (let i = 0; i < items.length; i += batchSize) {
		results.push(...(await Promise.all(items.slice(i, i + batchSize).map(request))));
	}
	return results;
}
