const units = ['bytes', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

// bytes writes a size as people read it.
export function bytes(n: number | undefined): string {
	let value = n ?? 0;
	let unit = 0;
	while (value >= 1024 && unit < units.length - 1) {
		value /= 1024;
		unit++;
	}
	return `${unit === 0 || value >= 100 ? Math.round(value) : Number(value.toFixed(1))} ${units[unit]}`;
}

export function number(n: number | undefined): string {
	return (n ?? 0).toLocaleString('en', { maximumFractionDigits: n && n < 10 ? 1 : 0 });
}

export function percent(part: number, whole: number): number {
	return whole > 0 ? Math.min(100, Math.max(0, Math.round((100 * part) / whole))) : 0;
}

const dateTime = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'short' });

// time writes a moment in the time zone of whoever looks.
export function time(t: string | number | undefined): string {
	const at = t === undefined ? Number.NaN : new Date(t).getTime();
	return Number.isNaN(at) ? '–' : dateTime.format(at);
}

const steps: [number, string][] = [
	[86400, 'day'],
	[3600, 'hour'],
	[60, 'minute'],
	[1, 'second'],
];

// duration writes a number of seconds in its largest unit.
export function duration(seconds: number): string {
	for (const [size, unit] of steps) {
		if (seconds >= size) {
			const n = Math.floor(seconds / size);
			return `${n} ${unit}${n === 1 ? '' : 's'}`;
		}
	}
	return 'a moment';
}

// ago writes how long ago something was.
export function ago(t: string | number | undefined, now = Date.now()): string {
	const at = t === undefined ? Number.NaN : new Date(t).getTime();
	if (Number.isNaN(at)) {
		return '–';
	}
	const seconds = (now - at) / 1000;
	return seconds < 5 ? 'just now' : `${duration(seconds)} ago`;
}

// base64 encodes a text as UTF-8, which btoa alone does not.
export function base64(text: string): string {
	return btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''));
}

// plural returns a number with its noun.
export function plural(n: number, noun: string, many = `${noun}s`): string {
	return `${number(n)} ${n === 1 ? noun : many}`;
}

// tag returns the value of a tag, such as Name.
export function tag(tags: { Key?: string; Value?: string }[] | undefined, key: string): string {
	return tags?.find((t) => t.Key === key)?.Value ?? '';
}
