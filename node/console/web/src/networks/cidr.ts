// bounds returns the first address of an IPv4 range as a number, and the address after its last.
function bounds(range: string): [number, number] {
	const [address = '', length] = range.split('/');
	const start = address.split('.').reduce((sum, x) => sum * 256 + Number(x), 0);
	return [start, start + 2 ** (32 - Number(length))];
}

// freeRanges divides a VPC's range into 16 parts, or fewer of the smallest subnet size, and returns the unused ones.
export function freeRanges(range: string, used: string[]): string[] {
	const [start, end] = bounds(range);
	const size = Math.max((end - start) / 16, 16);
	return Array.from({ length: (end - start) / size }, (_, i) => start + i * size)
		.filter((at) => used.map(bounds).every(([from, to]) => to <= at || from >= at + size))
		.map((at) => `${[24, 16, 8, 0].map((shift) => (at >>> shift) & 255).join('.')}/${32 - Math.log2(size)}`);
}
