import type { Tag } from '../ui/tags';

// Entry is a page or resource that the search can find.
export interface Entry {
	href: string;
	name?: string;
	id?: string;
	arn?: string; // joins it with its tags from the Tagging API
	tags?: Partial<Tag>[];
	terms?: (string | undefined)[]; // addresses and other text to match
}

export interface Result {
	type: string;
	href: string;
	title: string;
	detail: string; // what matched besides the title, or else the ID
	rank: number; // lower is better
}

// match returns a result if each word of the query occurs in the entry, in any case.
export function match(query: string, type: string, entry: Entry): Result | undefined {
	const whole = query
		.trim()
		.toLowerCase()
		.replace(/\s*=\s*/g, '=');
	const wanted = whole.split(/\s+/);
	const title = entry.name || entry.id || '';
	const tags = entry.tags?.map((t) => `${t.Key}=${t.Value ?? ''}`) ?? [];
	// Every ARN contains the region and the account, so ARNs count only when the user asks for one.
	const arn = whole.startsWith('arn:') ? entry.arn : undefined;
	const texts = [title, entry.id, ...(entry.terms ?? []), ...tags, arn, type].filter((text) => text !== undefined);
	const lower = texts.map((text) => text.toLowerCase());
	const hits = wanted.map((word) => texts[lower.findIndex((text) => text.includes(word))]);
	if (hits.includes(undefined)) {
		return undefined;
	}
	const others = [...new Set(hits)].filter((text) => text !== title && text !== type);
	const detail = others.join(' · ') || (entry.id === title ? '' : (entry.id ?? ''));
	const name = title.toLowerCase();
	const exact = lower.slice(0, -1).includes(whole);
	const tiers = [
		name === whole || entry.id?.toLowerCase() === whole,
		exact,
		name.startsWith(whole),
		name.includes(whole),
		true,
	];
	return { type, href: entry.href, title, detail, rank: tiers.indexOf(true) };
}
