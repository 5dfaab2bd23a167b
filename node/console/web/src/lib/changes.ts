// The AWS APIs have no transactions. A form that needs several calls uses these functions, so that a refusal leaves
// nothing half done and a retry can succeed.
import { words } from '../text';
import { ApiError, call, type In, message, type Op, send } from './api';

type Action = () => Promise<unknown>;

// OnFailure registers the action that reverts the step that has just succeeded.
export type OnFailure = (undo: Action) => void;

// withUndo runs work. If it fails, the registered actions run in reverse order before the error is thrown.
export async function withUndo<T>(work: (onFailure: OnFailure) => Promise<T>): Promise<T> {
	const undos: Action[] = [];
	const warn = (e: Event) => e.preventDefault();
	addEventListener('beforeunload', warn);
	try {
		return await work((undo) => undos.unshift(undo));
	} catch (cause) {
		const failures: string[] = [];
		for (const undo of undos) {
			await undo().catch((e) => failures.push(message(e)));
		}
		throw failures.length > 0 ? new Error(words.notUndone(message(cause), failures), { cause }) : cause;
	} finally {
		removeEventListener('beforeunload', warn);
	}
}

// Change is a call that has not been made yet.
export interface Change {
	check: Action;
	run: Action;
	undo?: Action;
}

// change plans a call, with the call that reverts it if there is one. Its check tests the user's permissions.
export function change<K extends Op>(op: K, input: In<K>, undo?: Change): Change {
	return { check: () => send('POST', `/-/api/${op}/check`, input), run: () => call(op, input), undo: undo?.run };
}

// deletion plans the deletion of an EC2 resource. Its check is a dry run, which also finds dependencies. A resource
// that an earlier attempt has deleted is no error.
export function deletion<K extends Extract<Op, `ec2/${string}`>>(op: K, input: In<K>): Change {
	return {
		check: () => send('POST', `/-/api/${op}`, { ...input, DryRun: true }).catch(except(/^DryRunOperation$|NotFound$/)),
		run: () => call(op, input).catch(except(/NotFound$/)),
	};
}

// checkAll throws the first refusal that the checks find.
export async function checkAll(changes: Change[]): Promise<void> {
	for (const c of changes) {
		await c.check();
	}
}

// apply checks all changes, and then makes them in order. After a failure it reverts those that can be reverted. Plan
// the others from the current state, so that a retry resumes.
export async function apply(changes: Change[]): Promise<void> {
	if (changes.length > 1) {
		await checkAll(changes);
	}
	await withUndo((onFailure) => runAll(changes, onFailure));
}

// runAll makes changes as part of a larger withUndo.
export async function runAll(changes: Change[], onFailure: OnFailure): Promise<void> {
	for (const c of changes) {
		await c.run();
		if (c.undo) {
			onFailure(c.undo);
		}
	}
}

// except returns a handler for catch that accepts the matching error codes and throws all other errors.
export function except(codes: RegExp): (e: unknown) => undefined {
	return (e) => {
		if (e instanceof ApiError && codes.test(e.code)) {
			return undefined;
		}
		throw e;
	};
}

const waitLimit = 10 * 60_000; // ms

// waitUntil polls until a condition holds. what names the resource for the error.
export async function waitUntil(what: string, holds: () => Promise<boolean>): Promise<void> {
	for (const deadline = performance.now() + waitLimit; !(await holds()); ) {
		if (performance.now() > deadline) {
			throw new Error(words.timedOut(what));
		}
		await new Promise((next) => setTimeout(next, 1000));
	}
}
