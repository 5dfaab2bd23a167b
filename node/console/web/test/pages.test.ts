// Every page is shown in light and dark colours and on a phone, without a fault, and can be used by everybody.
import { strict as assert } from 'node:assert';
import { accessible, end, load, open, settled, shot, signIn, step, visit } from './lab';

const pages = [
	'/',
	'/buckets',
	'/instances',
	'/instances?tab=templates',
	'/volumes',
	'/volumes?tab=snapshots',
	'/images',
	'/isos',
	'/key-pairs',
	'/networks',
	'/networks?tab=addresses',
	'/access',
	'/access?tab=groups',
	'/access?tab=roles',
	'/access?tab=policies',
	'/access?tab=simulator',
	'/access?tab=trail',
	'/cluster',
	'/cluster?tab=accounts',
	'/cluster?tab=usage',
	'/cluster?tab=instances',
	'/cluster?tab=settings',
	'/cluster?tab=backups',
	'/cluster?tab=keys',
	'/cluster?tab=versions',
];

// The dark theme changes only colors.
const colorRules = ['color-contrast', 'link-in-text-block'];

try {
	for (const [name, options] of [
		['light', {}],
		['dark', { dark: true }],
		['phone', { width: 390, height: 780 }],
	] as const) {
		const v = await visit(options);
		await load(v.page, `${process.env.HIVE_CONSOLE}sign-in`);
		await v.page.getByRole('heading', { name: 'Sign in' }).waitFor();
		await accessible(v, `the sign-in, ${name}`);
		await signIn(v);
		for (const path of pages) {
			await step(v, `${path}, ${name}`, async () => {
				await open(v, path);
				await v.page.getByRole('heading', { level: 1 }).waitFor();
				await settled(v);
				assert.equal(await v.page.locator('.notice.bad').count(), 0, await v.page.locator('main').innerText());
				const wide = await v.page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
				assert(wide <= 0, `${path} is ${wide} pixels wider than the window`);
				await accessible(v, `${path}, ${name}`, name === 'dark' ? colorRules : undefined);
				if (name === 'light') {
					await shot(v, `page${path.replace(/\W+/g, '-')}`);
				}
			});
		}
		await open(v, '/');
		await v.page
			.getByRole('link', { name: /in use/ })
			.first()
			.waitFor();
		await settled(v);
		await v.page.locator('.feed li', { hasText: 'ConsoleLogin' }).first().waitFor(); // from before the page was opened
		await v.page.getByText('No data yet').first().waitFor({ state: 'detached' });
		if (name === 'light') {
			await v.page.setViewportSize({ width: 1280, height: 1260 }); // the manual's picture shows the whole menu
		}
		await shot(v, `overview-${name}`, true);
		await v.context.close();
	}
	const v = await visit();
	await step(v, 'the first page comes', async () => {
		const began = Date.now();
		await load(v.page);
		await v.page.getByRole('heading', { name: 'Sign in' }).waitFor();
		console.log(`the first page took ${Date.now() - began} ms`);
	});
} finally {
	await end();
}
