import type { Operations } from '../api.gen';
import { noteCall } from './commands';
import { get } from './doc';
import { store } from './store';

// Session is what the node says of whoever has signed in. See node/console/session.go.
export interface Session {
	region: string;
	node: string;
	version: string;
	endpoint: string;
	account?: string;
	arn?: string;
	user?: string;
	root?: boolean;
	expires?: string;
	operator?: 'view' | 'change';
}

export const session = store<Session | undefined>(undefined);

// ownARN returns the ARN of one of the account's resources, so that its page needs no permission to list all.
export const ownARN = (service: string, resource: string) =>
	`arn:aws:${service}:${session.get()?.region}:${session.get()?.account}:${resource}`;

// ApiError is a refusal, in the words of the service.
export class ApiError extends Error {
	constructor(
		readonly code: string,
		message: string,
	) {
		super(message);
		this.name = 'ApiError';
	}
}

// reader matches the paths of operations that change nothing.
const reader = /\/(Describe|Filter|Get|List|Head|Lookup|Simulate)\w*$/;

const unreachable = 'Cannot reach the node. Check your network connection and that the node is running.';

// send asks the node. It answers refusals with status 200 and a header, so that they are no errors of the browser.
export async function send(method: string, path: string, body?: unknown, signal?: AbortSignal): Promise<Response> {
	const init: RequestInit = {
		method,
		headers: { 'Hive-Quiet': '1', ...(body === undefined ? {} : { 'Content-Type': 'application/json' }) },
		...(body === undefined ? {} : { body: JSON.stringify(body) }),
		...(signal ? { signal } : {}),
		credentials: 'same-origin',
	};
	const reads = method === 'GET' || reader.test(path);
	let response: Response | undefined;
	for (let tries = reads ? 3 : 1; !response; tries--) {
		try {
			response = await fetch(path, init);
		} catch (e) {
			if (signal?.aborted) {
				throw e;
			}
			if (tries <= 1) {
				throw new ApiError('Unreachable', unreachable);
			}
			await new Promise((next) => setTimeout(next, 500)); // the network may have changed, as a laptop's does
		}
	}
	if (!response.headers.has('Hive-Status') && response.ok) {
		return response;
	}
	const said = await json<Refusal>(response).catch((): Refusal => ({}));
	if (said.Code === 'SignInNeeded') {
		session.set((s) => s && { region: s.region, node: s.node, version: s.version, endpoint: s.endpoint });
	}
	throw new ApiError(said.Code ?? 'Refused', said.Message ?? said.error ?? `The request failed with status ${response.status}.`);
}

type Refusal = { Code?: string; Message?: string; error?: string };

// decode parses JSON from the node. Its type is trusted, not checked: gen derives the types from the node's own.
export function decode<T>(text: string): T {
	return JSON.parse(text);
}

async function json<T>(response: Response): Promise<T> {
	return decode<T>(await response.text());
}

export type Op = keyof Operations;
export type In<K extends Op> = Operations[K]['in'];
export type Out<K extends Op> = Operations[K]['out'];

// call calls an operation of AWS, such as 'ec2/DescribeInstances'.
export async function call<K extends Op>(op: K, input: In<K>, signal?: AbortSignal): Promise<Out<K>> {
	const response = await send('POST', `/-/api/${op}`, input, signal);
	noteCall(op, input);
	return json<Out<K>>(response);
}

// may tells whether a call is allowed and possible: its refusal is an answer too.
export async function attempt<K extends Op>(op: K, input: In<K>, signal?: AbortSignal): Promise<Out<K> | undefined> {
	try {
		return await call(op, input, signal);
	} catch (e) {
		if (e instanceof ApiError && e.code !== 'Unreachable' && e.code !== 'SignInNeeded') {
			return undefined;
		}
		throw e;
	}
}

// The members by which a listing goes on: of the answer, and of the next request.
const pageMembers: [string, string][] = [
	['NextToken', 'NextToken'],
	['NextContinuationToken', 'ContinuationToken'],
	['PaginationToken', 'PaginationToken'],
	['NextMarker', 'Marker'], // before Marker, which Route 53 echoes from the request
	['Marker', 'Marker'],
];

type Item<List> = List extends (infer T)[] ? T : never;

// every returns all elements of a listing, which may have several pages.
export async function every<K extends Op, M extends keyof Out<K>>(
	op: K,
	input: In<K>,
	member: M,
	signal?: AbortSignal,
): Promise<Item<Out<K>[M]>[]> {
	const all: Item<Out<K>[M]>[] = [];
	let next = input;
	for (;;) {
		const out = await call(op, next, signal);
		const items = out[member];
		all.push(...(Array.isArray(items) ? items : []));
		const more = pageMembers.find(([from]) => get(out, from));
		if (!more || get(out, 'IsTruncated') === false) {
			break;
		}
		next = { ...next, [more[1]]: get(out, more[0]) };
	}
	return all;
}

// operate calls an operation for operators, such as GET status.
export async function operate<T>(method: string, path: string, body?: unknown, signal?: AbortSignal): Promise<T> {
	return json<T>(await send(method, `/-/operate/v1/${path}`, body, signal));
}

// steps calls an operation for operators that tells of its steps, and passes them on as they come.
export async function steps<T extends { error?: string }>(
	method: string,
	path: string,
	body: unknown,
	step: (s: T) => void,
): Promise<void> {
	const response = await send(method, `/-/operate/v1/${path}`, body);
	for await (const line of lines(response)) {
		const s = decode<T>(line);
		if (s.error) {
			throw new ApiError('Failed', s.error);
		}
		step(s);
	}
}

// lines yields the lines of an answer that is still being written, without the empty ones.
export async function* lines(response: Response): AsyncGenerator<string> {
	const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
	let rest = '';
	while (reader) {
		const { done, value } = await reader.read();
		const parts = (rest + (value ?? '')).split('\n');
		rest = parts.pop() ?? '';
		for (const line of parts) {
			if (line) {
				yield line;
			}
		}
		if (done) {
			if (rest) {
				yield rest;
			}
			return;
		}
	}
}

// ask calls the console's own routes.
export async function ask<T>(method: string, path: string, body?: unknown, signal?: AbortSignal): Promise<T> {
	return json<T>(await send(method, `/-/${path}`, body, signal));
}

// message is what people read of an error.
export function message(e: unknown): string {
	return e instanceof Error ? e.message.replace(/ Encoded authorization failure message: \S*/, '') : String(e);
}
