// Steps that the flows of the service and cluster pages share.
import { strict as assert } from 'node:assert';
import { accessible, patience, press, request, type Submission, settled, shot, submit, type Visit } from './lab';

// operator reads from the API for operators.
export const operator = async <T>(v: Visit, path: string): Promise<T> =>
	JSON.parse(await request(v, 'GET', `/-/operate/v1/${path}`));

export async function until(v: Visit, what: string, holds: () => Promise<boolean>): Promise<void> {
	for (const deadline = Date.now() + 3 * patience; !(await holds()); await v.page.waitForTimeout(500)) {
		assert(Date.now() < deadline, `timed out waiting until ${what}`);
	}
}

// act opens the dialog of an action, such as "Add listener" or "Edit listener: TCP:80", and submits it twice.
export async function act(v: Visit, button: string, submission?: Submission): Promise<void> {
	await press(v, button);
	const dialog = v.page.locator('dialog[open]');
	const action = await dialog.locator('[type=submit]').innerText();
	await settled(v);
	await submit(v, action, submission);
	await dialog.waitFor({ state: 'detached' });
}

// confirmDelete submits a deletion for which the user types the resource's name.
export const confirmDelete = (v: Visit, button: string, name: string) =>
	act(v, button, { right: { [`Type ${name} to confirm`]: name } });

export const shows = (v: Visit, text: string | RegExp, timeout = patience) =>
	v.page.locator('main').getByText(text, { exact: true }).first().waitFor({ timeout });

export const gone = (v: Visit, text: string) =>
	v.page.locator('main').getByText(text, { exact: true }).first().waitFor({ state: 'detached' });

// retag adds a tag and renames it to team=VALUE, which uses each tag operation of the service.
export async function retag(v: Visit, value: string): Promise<void> {
	await press(v, 'Manage tags');
	await submit(v, 'Save changes', { wrong: { 'Key 1': 'k'.repeat(200), 'Value 1': value }, right: { 'Key 1': 'draft' } });
	await shows(v, `draft = ${value}`);
	await press(v, 'Manage tags');
	await v.page.getByLabel('Key 1').fill('team');
	await press(v, 'Save changes');
	await shows(v, `team = ${value}`);
	await gone(v, `draft = ${value}`);
}

// review checks that the page has no error, is accessible and fits a phone, and saves its screenshot.
export async function review(v: Visit, name: string): Promise<void> {
	await settled(v);
	assert.deepEqual(await v.page.locator('.notice.bad').allInnerTexts(), []);
	await shot(v, name, true);
	await accessible(v, name);
	const desktop = v.page.viewportSize();
	assert(desktop);
	await v.page.setViewportSize({ width: 390, height: 780 });
	await v.page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
	await v.page.setViewportSize(desktop);
}

// reviewWithList reviews a resource's page, and returns to it through its list.
export async function reviewWithList(v: Visit, name: string, link: string): Promise<void> {
	await review(v, name);
	await v.page.locator('.trail a').click();
	const row = v.page.locator('main td').getByRole('link', { name: link, exact: true });
	await row.waitFor();
	await shot(v, `${name}-list`);
	await row.click();
}

// search types a query into the global search, and waits for all results.
export async function search(v: Visit, query: string): Promise<void> {
	await v.page.keyboard.press('Control+k');
	await v.page.keyboard.type(query);
	await v.page.locator('[role=listbox][aria-busy=false]').waitFor({ state: 'attached' });
	assert.deepEqual(await v.page.locator('dialog .notice.bad').allInnerTexts(), []);
}

// jump opens the best result of a search with the keyboard.
export async function jump(v: Visit, query: string, heading: string): Promise<void> {
	await search(v, query);
	await v.page.keyboard.press('Enter');
	await v.page.locator('dialog').waitFor({ state: 'detached' });
	await v.page.locator('h1', { hasText: heading }).waitFor();
}
