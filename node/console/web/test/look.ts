// Takes pictures of pages while one works on them: node out/look.js PATH…
import { accessible, end, open, settled, shot, signIn, visit } from './lab';

const v = await visit({
	dark: process.env.DARK === '1',
	width: Number(process.env.WIDTH ?? 1280),
	height: Number(process.env.HEIGHT ?? 860),
});
try {
	await signIn(v);
	for (const path of process.argv.slice(2)) {
		await open(v, path);
		await v.page.waitForTimeout(1500);
		await settled(v);
		await shot(v, path.replace(/[^a-z0-9]+/gi, '-').replace(/^-|-$/g, '') || 'overview');
		await accessible(v, path).catch((e: Error) => console.log(e.message.slice(0, 3000)));
	}
} finally {
	console.log(v.faults.join('\n'));
	await end();
}
