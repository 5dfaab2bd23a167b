// Single sign-on at Dex. test/sso_dex_test.go runs this flow, with the users of test/testdata/ldap.
import { accessible, end, env, load, shot, step, type Visit, visit } from './lab';

async function signInAs(v: Visit, user: string, path = '') {
	await v.context.clearCookies();
	await load(v.page, env('HIVE_CONSOLE') + path);
	await v.page.getByRole('button', { name: 'Continue with single sign-on' }).click();
	await v.page.locator('#login').fill(user);
	await v.page.locator('#password').fill('password');
	await v.page.locator('#submit-login').click();
}

const v = await visit();
try {
	await step(v, 'a user without a mapped group is refused', async () => {
		await signInAs(v, 'cy');
		await v.page.getByText('No role is mapped to the groups of cy@hive.test').waitFor();
		await shot(v, 'sso-refused');
	});
	await step(v, 'a user with one role arrives at the requested page', async () => {
		await signInAs(v, 'bob', 'buckets');
		await v.page.getByRole('heading', { name: 'Buckets', level: 1 }).waitFor();
		await v.page.getByText('bob@hive.test').first().waitFor();
	});
	await step(v, 'a user with two roles chooses one', async () => {
		await signInAs(v, 'ann');
		await v.page.getByRole('button', { name: /^Reader in account/ }).waitFor();
		await accessible(v, 'the choice of roles');
		await shot(v, 'sso-roles');
		await v.page.getByRole('button', { name: /^Admin in account/ }).click();
		await v.page.getByRole('heading', { name: 'Overview', level: 1 }).waitFor();
		await v.page.getByText('ann@hive.test').first().waitFor();
	});
} finally {
	await end();
}
