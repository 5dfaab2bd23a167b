// Builds the tests of the pages into out.
import { readdirSync } from 'node:fs';
import { build } from 'esbuild';

await build({
	entryPoints: readdirSync('test').map((f) => `test/${f}`),
	outdir: 'out',
	bundle: true,
	packages: 'external',
	platform: 'node',
	format: 'esm',
	target: 'node20',
	loader: { '.css': 'empty', '.svg': 'empty' },
	logLevel: 'warning',
});
