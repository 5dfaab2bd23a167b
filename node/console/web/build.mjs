// Builds the pages into node/console/dist: each file compressed, with a hash of its content in its name.
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';

const dist = '../dist';
const firstPageLimit = 300_000; // bytes, compressed

const result = await build({
	entryPoints: { main: 'src/main.tsx', style: 'src/style/main.css', icon: 'src/style/icon.svg' },
	outdir: 'out',
	bundle: true,
	splitting: true,
	format: 'esm',
	minify: true,
	metafile: true,
	write: false,
	target: ['chrome111', 'firefox111', 'safari16.4'],
	jsx: 'automatic',
	jsxImportSource: 'preact',
	entryNames: '[name]-[hash]',
	chunkNames: '[name]-[hash]',
	loader: { '.svg': 'copy' },
	legalComments: 'none',
	logLevel: 'warning',
});

const files = new Map(result.outputFiles.map((f) => [f.path.split('/').pop(), gzipSync(f.contents, { level: 9 })]));
const named = (name, end) => [...files.keys()].find((f) => f.startsWith(`${name}-`) && f.endsWith(end));
const main = named('main', '.js');
const page = `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Hive</title>
<link rel="icon" href="/assets/${named('icon', '.svg')}">
<link rel="stylesheet" href="/assets/${named('style', '.css')}">
<script type="module" src="/assets/${main}"></script>
</head>
<body><div id="app"></div><noscript>The console needs JavaScript. The aws and hive commands do everything without it.</noscript></body>
</html>
`;
const packedPage = gzipSync(page, { level: 9 });

rmSync(dist, { recursive: true, force: true });
mkdirSync(join(dist, 'assets'), { recursive: true });
writeFileSync(join(dist, '.gitkeep'), '');
for (const [name, content] of files) {
	writeFileSync(join(dist, 'assets', `${name}.gz`), content);
}
writeFileSync(join(dist, 'licenses.txt.gz'), gzipSync(licenses(result.metafile), { level: 9 }));

const first = packedPage.length + firstPage();
const total = [...files.values()].reduce((sum, f) => sum + f.length, 0);
if (first > firstPageLimit) {
	throw new Error(`the first page has ${first} bytes, and ${firstPageLimit} are the limit`);
}
writeFileSync(join(dist, 'index.html.gz'), packedPage); // last, for build.sh looks at its time
console.log(`The console's first page has ${Math.round(first / 1000)} kB, and all of it ${Math.round(total / 1000)} kB.`);

// firstPage returns the size of what a browser loads before it shows something.
function firstPage() {
	const outputs = Object.fromEntries(Object.entries(result.metafile.outputs).map(([path, o]) => [path.split('/').pop(), o]));
	const needed = new Set([main, named('style', '.css'), named('icon', '.svg')]);
	for (const name of needed) {
		for (const i of outputs[name]?.imports ?? []) {
			if (i.kind === 'import-statement') {
				needed.add(i.path.split('/').pop());
			}
		}
	}
	return [...needed].reduce((sum, name) => sum + files.get(name).length, 0);
}

// licenses lists the packages whose code is in the pages, with their licences.
function licenses(metafile) {
	const packages = new Set();
	for (const path of Object.keys(metafile.inputs)) {
		const name = path.match(/node_modules\/((?:@[^/]+\/)?[^/]+)\//)?.[1];
		if (name) {
			packages.add(name);
		}
	}
	const parts = [...packages].sort().map((name) => {
		const dir = join('node_modules', name);
		const { version, license } = JSON.parse(readFileSync(join(dir, 'package.json'), 'utf8'));
		const file = readdirSync(dir).find((f) => /^licen[cs]e/i.test(f));
		const text = file ? readFileSync(join(dir, file), 'utf8').trim() : '(the package has no text of it)';
		return `${name} ${version} (${license})\n\n${text}\n`;
	});
	return `The web console contains these packages:\n\n${parts.join(`\n${'-'.repeat(80)}\n\n`)}`;
}
