// Usage: node driver.js DOMAIN IP. Sends the calls on standard input with the AWS SDK for JavaScript, with its default
// settings. test/compat/driver.go describes the protocol.
import dns from 'node:dns';
import { createReadStream, readFileSync } from 'node:fs';
import type { LookupFunction } from 'node:net';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { S3 } from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';

interface Config {
	endpoint: string;
	region: string;
	credentials: { accessKeyId: string; secretAccessKey: string; sessionToken?: string };
	signer?: { sign<Request>(request: Request): Promise<Request> };
}

interface Client {
	destroy(): void;
}

type Reply = { answer: unknown } | { refused: { status: number; code: string; message: string } } | { failed: string };

type Service = new (config: Config) => Client;

function isService(value: unknown): value is Service {
	return typeof value === 'function' && typeof member(value.prototype, 'destroy') === 'function';
}

// The keys are the names of the packages without hyphens, as in the SDK for Go.
const services = new Map<string, Service>();
const manifest: unknown = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8'));
for (const name of Object.keys(member(manifest, 'dependencies') ?? {})) {
	const key = name.replace('@aws-sdk/client-', '').replaceAll('-', '');
	for (const [exported, value] of Object.entries<unknown>(await import(name))) {
		if (exported.toLowerCase() === key && isService(value)) services.set(key, value);
	}
}

function member(value: unknown, name: string): unknown {
	return typeof value === 'object' && value !== null ? Reflect.get(value, name) : undefined;
}

function text(value: unknown, name: string): string {
	const found = member(value, name);
	if (typeof found !== 'string') throw new Error(`${name} is not a string`);
	return found;
}

// Stands in for the wildcard DNS record that buckets and S3 Control need. No other name resolves.
function resolveOnly(domain: string, ip: string): void {
	const system: LookupFunction = dns.lookup;
	const lookup: LookupFunction = (host, options, done) => {
		if (host === domain || host.endsWith(`.${domain}`)) system(ip, options, done);
		else process.nextTick(done, new Error(`${host} is not a host of the test cluster`), '');
	};
	Object.assign(dns, { lookup });
}

// Clients are kept so that they reuse their connections, as in an application. Each scenario has keys of its own.
const clients = new Map<string, Client>();
const maxClients = 100;

function clientFor(call: unknown): Client {
	const name = text(call, 'package');
	const Service = services.get(name);
	if (!Service) throw new Error(`no client for ${name}: install its package with npm`);
	const config: Config = {
		endpoint: text(call, 'endpoint'),
		region: text(call, 'region'),
		credentials: {
			accessKeyId: text(call, 'id'),
			secretAccessKey: text(call, 'secret'),
			sessionToken: text(call, 'token') || undefined,
		},
	};
	if (!config.credentials.accessKeyId) config.signer = { sign: async (request) => request };
	if (clients.size >= maxClients) closeClients();
	const key = JSON.stringify([name, config]);
	const client = clients.get(key) ?? new Service(config);
	clients.set(key, client);
	return client;
}

function closeClients(): void {
	for (const client of clients.values()) client.destroy();
	clients.clear();
}

function untag(_name: string, value: unknown): unknown {
	if (member(value, '$blob') !== undefined) return Buffer.from(text(value, '$blob'), 'base64');
	if (member(value, '$time') !== undefined) return new Date(text(value, '$time'));
	if (member(value, '$file') !== undefined) return createReadStream(text(value, '$file'));
	return value;
}

async function plain(value: unknown): Promise<unknown> {
	if (value instanceof Date) return value.toISOString().replace(/\.\d+Z$/, 'Z');
	if (value instanceof Readable) return plain(await buffer(value));
	if (value instanceof Uint8Array) return Buffer.from(value).toString('base64');
	if (Array.isArray(value)) return Promise.all(value.map(plain));
	if (typeof value !== 'object' || value === null) return value;
	const out: Record<string, unknown> = {};
	for (const name of Object.keys(value)) {
		if (name !== '$metadata') out[name] = await plain(member(value, name));
	}
	return out;
}

async function send(call: unknown): Promise<unknown> {
	const client = clientFor(call);
	const op = text(call, 'op');
	const params = member(call, 'params');
	const Body = member(params, 'Body');
	if (op === 'Upload' && client instanceof S3 && Body instanceof Readable) {
		return new Upload({ client, params: { Bucket: text(params, 'Bucket'), Key: text(params, 'Key'), Body } }).done();
	}
	const method = member(client, op.charAt(0).toLowerCase() + op.slice(1));
	if (typeof method !== 'function') throw new Error(`this SDK lacks ${op}: raise its version in package.json`);
	return method.call(client, params);
}

async function reply(call: unknown): Promise<Reply> {
	try {
		return { answer: await plain(await send(call)) };
	} catch (error) {
		// An answer that the SDK cannot parse has a status too, but no $fault.
		const status = member(member(error, '$metadata'), 'httpStatusCode');
		if (!(error instanceof Error) || !member(error, '$fault') || typeof status !== 'number') {
			return { failed: String(error) };
		}
		// In the query protocols, the name of a modeled exception differs from its code.
		const code = member(member(error, 'Error'), 'Code') ?? error.name;
		return { refused: { status, code: String(code), message: error.message } };
	}
}

const [domain, ip] = process.argv.slice(2);
if (!domain || !ip) throw new Error('usage: node driver.js DOMAIN IP');
resolveOnly(domain, ip);
for await (const line of createInterface({ input: process.stdin })) {
	console.log(JSON.stringify(await reply(JSON.parse(line, untag))));
}
closeClients();
