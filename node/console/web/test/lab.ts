// A browser for tests of the console, against a cluster that runs. The environment says where:
//   HIVE_CONSOLE        URL of a node's console
//   HIVE_ACCESS_KEY, HIVE_SECRET_KEY   of the root user
//   HIVE_CHROMIUM       the browser's program
//   HIVE_SHOTS          directory for pictures; none are taken without it
//   HIVE_PATIENCE      how long the browser waits for something, in ms; a minute by default
//   HIVE_PAGES          directory with pages to use in place of the node's, while one works on them
// Chromium drops its requests when this host gains or loses an interface, as it does for instances. test/browser_test.go hides those from it.

import { strict as assert } from 'node:assert';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import axe from 'axe-core';
import { type Browser, type BrowserContext, chromium, type Locator, type Page, type Route } from 'playwright-core';
import type { Operations } from '../src/api.gen';

export const env = (name: string): string => {
	const value = process.env[name];
	assert(value, `${name} is not set`);
	return value;
};

export const patience = Number(process.env.HIVE_PATIENCE ?? 60_000);

let browser: Browser | undefined;

async function start(): Promise<Browser> {
	browser ??= await chromium.launch({
		executablePath: env('HIVE_CHROMIUM'),
		args: [
			'--no-sandbox',
			'--disable-gpu', // an emulated GPU costs more than drawing without one
			'--disable-dev-shm-usage',
			'--disable-background-networking',
			// Pages of HIVE_PAGES have no address, so the browser would not let them open a WebSocket to a local one.
			...(process.env.HIVE_PAGES ? ['--disable-features=LocalNetworkAccessChecks'] : []),
		],
	});
	return browser;
}

export async function end(): Promise<void> {
	await browser?.close();
	browser = undefined;
}

// Visit is a browser window with what has gone wrong in it.
export interface Visit {
	page: Page;
	context: BrowserContext;
	faults: string[];
}

// visit opens a window. The certificate is that of the cluster's own CA, which the browser does not know.
export async function visit(options: { width?: number; height?: number; dark?: boolean } = {}): Promise<Visit> {
	const context = await (await start()).newContext({
		ignoreHTTPSErrors: true,
		viewport: { width: options.width ?? 1280, height: options.height ?? 860 },
		colorScheme: options.dark ? 'dark' : 'light',
		reducedMotion: 'reduce', // spinners would be redrawn 60 times a second
		permissions: ['clipboard-read', 'clipboard-write'],
	});
	context.setDefaultTimeout(patience);
	if (process.env.HIVE_PAGES) {
		await pagesFrom(context, process.env.HIVE_PAGES);
	}
	const page = await context.newPage();
	const faults: string[] = [];
	page.on('console', (m) => {
		if (m.type() === 'error') {
			faults.push(`console: ${m.text()}`);
		}
	});
	page.on('pageerror', (e) => faults.push(`error: ${e.stack ?? e.message}`));
	page.on('request', (r) => {
		const url = new URL(r.url());
		if (/^https?:$/.test(url.protocol) && url.hostname !== new URL(env('HIVE_CONSOLE')).hostname) {
			faults.push(`a request left the cluster: ${r.url()}`);
		}
	});
	return { page, context, faults };
}

const types: Record<string, string> = {
	'.html': 'text/html',
	'.js': 'text/javascript',
	'.css': 'text/css',
	'.svg': 'image/svg+xml',
	'.txt': 'text/plain',
};

async function pagesFrom(context: BrowserContext, dir: string): Promise<void> {
	let policy: string | undefined;
	await context.route(/^https:\/\/[^/]+\/(?!-\/)/, async (route) => {
		const name = new URL(route.request().url()).pathname.slice(1);
		const file = name && existsSync(join(dir, `${name}.gz`)) ? name : 'index.html';
		policy ??= (await route.fetch({ url: env('HIVE_CONSOLE') })).headers()['content-security-policy'] ?? '';
		await route.fulfill({
			body: gunzipSync(readFileSync(join(dir, `${file}.gz`))),
			contentType: types[extname(file)] ?? 'text/plain',
			headers: { 'Content-Security-Policy': policy },
		});
	});
}

// load loads the console.
export async function load(page: Page, url = env('HIVE_CONSOLE')): Promise<void> {
	await page.goto(url);
}

// signIn signs in with an access key, by default that of the root user.
export async function signIn(v: Visit, key = env('HIVE_ACCESS_KEY'), secret = env('HIVE_SECRET_KEY')): Promise<void> {
	await load(v.page);
	await v.page.getByRole('button', { name: 'Access key', exact: true }).click();
	await v.page.getByLabel('Access key ID').fill(key);
	await v.page.getByLabel('Secret access key').fill(secret);
	await v.page.getByRole('button', { name: 'Sign in' }).click();
	await v.page.getByRole('heading', { name: 'Overview', level: 1 }).waitFor();
}

// open opens a page of the console by its address, as a link would.
export async function open(v: Visit, path: string): Promise<void> {
	await v.page.evaluate((to) => {
		const a = document.createElement('a');
		a.href = to;
		document.querySelector('main')?.append(a);
		a.click();
		a.remove();
	}, path);
}

// settled waits until nothing on the page is loading.
export async function settled(v: Visit): Promise<void> {
	await v.page.waitForFunction(() => !document.querySelector('.loading'));
}

// shot keeps a picture of the page.
export async function shot(v: Visit, name: string, fullPage = false): Promise<void> {
	const dir = process.env.HIVE_SHOTS;
	if (dir) {
		mkdirSync(dir, { recursive: true });
		if (fullPage) {
			await v.page.evaluate(() => scrollTo(0, 0)); // or the sticky header covers the content
		}
		await v.page.screenshot({ path: join(dir, `${name}.png`), fullPage });
	}
}

declare global {
	interface Window {
		axe: typeof axe;
	}
}

// accessible looks for what keeps people from using the page: WCAG 2.2, AA, or only the given rules of axe.
export async function accessible(v: Visit, name: string, rules?: string[]): Promise<void> {
	if (!(await v.page.evaluate(() => 'axe' in window))) {
		await v.page.evaluate(axe.source);
	}
	const tags = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice'];
	const found = await v.page.evaluate(async (runOnly) => {
		const result = await window.axe.run(document, { runOnly, resultTypes: ['violations'] });
		return result.violations.map((x) => `${x.id}: ${x.help}: ${x.nodes.map((n) => n.html.slice(0, 200)).join(' | ')}`);
	}, rules ?? tags);
	assert.deepEqual(found, [], `${name} is not accessible`);
}

// clean fails if the browser has complained since the last call.
export function clean(v: Visit): void {
	assert.deepEqual(v.faults.splice(0), []);
}

// step names a part of a flow. If it fails, a picture tells what the browser showed.
export async function step(v: Visit, name: string, act: () => Promise<void>): Promise<void> {
	const began = Date.now();
	try {
		await act();
		clean(v);
		console.log(`ok ${name} (${Date.now() - began} ms)`);
	} catch (e) {
		console.log(`FAILED ${name} at ${v.page.url()}`);
		console.log(v.faults.join('\n'));
		await shot(v, `failed-${name.replace(/\W+/g, '-')}`);
		throw e;
	}
}

// Fields are values for a form, by the exact labels of its fields. A select takes an option's value or label.
export type Fields = Record<string, string | boolean>;

// fill enters values into the fields within scope, in the given order.
export async function fill(scope: Locator | Page, fields: Fields): Promise<void> {
	for (const [label, value] of Object.entries(fields)) {
		const field = scope.getByLabel(label, { exact: true });
		if (typeof value === 'boolean') {
			await field.setChecked(value);
		} else if (await field.evaluate((e) => e instanceof HTMLSelectElement)) {
			await field.selectOption(value);
		} else {
			await field.fill(value);
		}
	}
}

// Submission describes both attempts at a form. wrong and right are values, or functions that edit the form.
export interface Submission {
	// wrong is the input of the first attempt. Leave it out if the form accepts no invalid input, as with a
	// confirmation: the first attempt then has the right input, and its request is refused.
	wrong?: Fields | (() => Promise<unknown>);
	// error is part of the message that the first attempt must show.
	error?: string | RegExp;
	// right corrects the input.
	right?: Fields | (() => Promise<unknown>);
	// refuse matches the URL of the request to refuse, such as a later step of the form. Without wrong, it defaults to
	// the first request that changes something.
	refuse?: RegExp;
}

const refusal = 'The test refused this request.';

// submit submits the form whose submit button is named action twice. The first attempt must show an error and keep the
// input. The second must succeed. A form in an open dialog takes precedence over those of the page.
//
//   await submit(v, 'Create', { wrong: { Name: 'a b' }, error: /invalid/, right: { Name: 'ab' } });
//   await submit(v, 'Delete');
export async function submit(v: Visit, action: string, { wrong, error, right, refuse }: Submission = {}): Promise<void> {
	const { page } = v;
	const button = page.locator('button[type=submit]', { has: page.getByText(action, { exact: true }) });
	const form = page.locator('dialog[open] form, body:not(:has(dialog[open])) form').filter({ has: button }).last();
	const enter = (input: Submission['right'] = {}) => (typeof input === 'function' ? input() : fill(form, input));
	const values = () =>
		form.evaluate((f) => [
			...[...f.querySelectorAll('input')].map((e) => (e.type === 'checkbox' ? e.checked : e.value)),
			...[...f.querySelectorAll('select'), ...f.querySelectorAll('textarea')].map((e) => e.value),
		]);
	let refused = false;
	const refuser = (route: Route) => {
		const url = route.request().url();
		const reads =
			route.request().method() === 'GET' || /\/(Describe|Filter|Get|List|Head|Lookup)\w*$|\/-\/policy$|\/check$/.test(url);
		if (refused || !(refuse ? refuse.test(url) : !reads)) {
			return route.fallback();
		}
		refused = !reads; // a change is refused only once, since the form's undo may need the same operation
		return route.fulfill({ headers: { 'Hive-Status': '503' }, json: { Code: 'ServiceUnavailable', Message: refusal } });
	};
	const refusing = !wrong || refuse !== undefined;

	await enter(wrong ?? right);
	await form.locator('button[type=submit]:enabled').waitFor();
	await form.locator('.loading').waitFor({ state: 'detached' });
	const entered = await values();
	const invalid = await form.evaluate((f) => f.querySelector('input:invalid, select:invalid, textarea:invalid')?.outerHTML);
	assert.equal(invalid, undefined, 'the browser would not submit this input');
	if (refusing) {
		await page.route(/\/-\//, refuser);
	}
	await form.locator(button).click();
	const shown = await form.locator('> [role=alert]').last().innerText();
	if (refusing) {
		await page.unroute(/\/-\//, refuser);
	}
	const expected = error ?? (refusing ? refusal : /\w/);
	assert(typeof expected === 'string' ? shown.includes(expected) : expected.test(shown), `not ${expected}: ${shown}`);
	assert.doesNotMatch(shown, /could not be undone/);
	assert.deepEqual(await values(), entered, 'the form lost its input');

	await enter(wrong && right);
	const element = await form.elementHandle();
	await form.locator(button).click();
	// A form that loads in an effect keeps the first attempt's error for a frame.
	await page.waitForFunction(
		(f) => !f?.isConnected || f.querySelector('[aria-busy]') || !f.querySelector(':scope > [role=alert]'),
		element,
	);
	await page.waitForFunction((f) => !f?.isConnected || !f.querySelector('[aria-busy]'), element, { timeout: 3 * patience });
	const left = await element?.evaluate((f) => f.isConnected && f.querySelector(':scope > [role=alert]')?.textContent);
	assert(!left, `the retry failed: ${left}`);
}

// press clicks the first button with this name.
export async function press(v: Visit, name: string | RegExp): Promise<void> {
	await v.page.getByRole('button', { name, exact: true }).first().click();
}

// choose picks an item of the Actions menu.
export async function choose(v: Visit, name: string): Promise<void> {
	await v.page.locator('main .menu > button').click();
	await v.page.getByRole('menuitem', { name }).click();
}

// write replaces the text of a JSON editor.
export async function write(v: Visit, name: string, doc: unknown): Promise<void> {
	await v.page.getByRole('textbox', { name, exact: true }).click();
	await v.page.keyboard.press('Control+a');
	await v.page.keyboard.insertText(JSON.stringify(doc));
}

// api calls an operation as the signed-in user, to prepare a step or to check its result.
export async function api<K extends keyof Operations>(
	v: Visit,
	op: K,
	input: Operations[K]['in'],
): Promise<Operations[K]['out']> {
	return JSON.parse(await request(v, 'POST', `/-/api/${op}`, JSON.stringify(input)));
}

// request sends a request from the page, and returns the body of the response.
export function request(v: Visit, method: string, path: string, body?: string): Promise<string> {
	return v.page.evaluate(
		async ({ path, ...init }) => {
			const response = await fetch(path, { ...init, headers: { 'Content-Type': 'application/json' } });
			if (!response.ok) {
				throw new Error(`${path}: ${await response.text()}`);
			}
			return response.text();
		},
		{ method, path, body },
	);
}

// flow runs a whole test file: it signs in, and closes the browser at the end.
export async function flow(act: (v: Visit) => Promise<void>): Promise<void> {
	const v = await visit();
	try {
		await signIn(v);
		await act(v);
	} finally {
		await end();
	}
}
