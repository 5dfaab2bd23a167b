import { type Tag, TagEditor } from '../ui/tags';
import { type Loader, LoadFailure, useResource } from './load';

// Tagging has a service's own tag operations for one resource. The Tagging API would need a second permission.
export interface Tagging {
	list: Loader<Partial<Tag>[] | undefined>;
	add: (tags: Tag[]) => Promise<unknown>;
	remove: (keys: string[]) => Promise<unknown>;
}

export function Tags({ of }: { of: Tagging }) {
	const { data, error, reload } = useResource(async (signal) => (await of.list(signal)) ?? []);
	if (!data) {
		return <LoadFailure of={error} />;
	}
	const save = async (tags: Tag[], removed: string[]) => {
		const changed = tags.filter((t) => !data.some((old) => old.Key === t.Key && (old.Value ?? '') === t.Value));
		// Adding comes first, so that an invalid tag removes nothing. Both calls are safe to repeat.
		if (changed.length > 0) {
			await of.add(changed);
		}
		if (removed.length > 0) {
			await of.remove(removed);
		}
		reload();
	};
	return <TagEditor tags={data} save={save} />;
}
