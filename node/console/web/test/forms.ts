// Fails if the pages have a form that no flow submits both ways. It reads the sources, and needs no browser: for each
// label of a submit button, the flows must call submit at least as often as the pages define a form with that label.
// It cannot tell forms with the same label apart, and does not see labels that are computed.
import { strict as assert } from 'node:assert';
import { readdirSync, readFileSync } from 'node:fs';
import { get } from '../src/lib/doc';
import * as text from '../src/text';

function matches(dir: string, files: RegExp, pattern: RegExp): { file: string; found: string }[] {
	return readdirSync(dir, { recursive: true, encoding: 'utf8' })
		.filter((file) => files.test(file))
		.flatMap((file) => [...readFileSync(`${dir}/${file}`, 'utf8').matchAll(pattern)].map((m) => ({ file, found: m[1] ?? '' })));
}

const forms = matches('src', /\.tsx?$/, /\baction(?:=\{|: )(\w+\.\w+)/g)
	.map(({ file, found }) => ({ file, label: get(text, found) }))
	.filter(({ label }) => typeof label === 'string')
	.filter(({ label }) => label !== text.instances.ctrlAltDel); // it sends no request that could fail
const submitted = matches('test', /\.test\.ts$/, /\b(?:submit|act|confirmDelete)\(\s*\w+,\s*'([^']+)'/g);
assert(forms.length > 0, 'found no forms');

for (const label of new Set(forms.map((f) => f.label))) {
	const files = forms.filter((f) => f.label === label).map((f) => f.file);
	const calls = submitted.filter((s) => s.found === label).length;
	if (calls < files.length) {
		console.error(`"${label}" needs ${files.length} calls of submit in the flows, and has ${calls}: ${files.join(', ')}`);
		process.exitCode = 1;
	}
}
