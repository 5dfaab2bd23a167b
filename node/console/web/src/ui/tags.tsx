import { Plus, X } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { useAction } from '../lib/load';
import { words } from '../text';
import { Badge, Button } from './basic';
import { Form, Text } from './form';

export interface Tag {
	Key: string;
	Value: string;
}

// isReserved tells whether a service has set a tag. Users can neither change nor remove those.
const isReserved = (t: Tag) => t.Key.startsWith('aws:');

interface Props {
	tags: Partial<Tag>[];
	// save gets the user's tags and the keys that were removed. Neither has reserved tags.
	save: (tags: Tag[], removed: string[]) => Promise<void>;
}

// TagEditor shows the tags of something. They are saved together.
export function TagEditor({ tags, save }: Props) {
	const all = tags.map((t) => ({ Key: t.Key ?? '', Value: t.Value ?? '' }));
	const own = all.filter((t) => !isReserved(t));
	const [now, set] = useState<Tag[] | undefined>();
	const saving = useAction(async () => {
		const entered = (now ?? []).filter((t) => t.Key || t.Value);
		const keys = entered.map((t) => t.Key);
		const invalid = keys.find((key, i) => !key || keys.indexOf(key) < i);
		if (invalid !== undefined) {
			throw new Error(invalid ? words.duplicateTag(invalid) : words.tagWithoutKey);
		}
		await save(
			entered,
			own.map((t) => t.Key).filter((key) => !keys.includes(key)),
		);
		set(undefined);
	});
	if (!now) {
		return (
			<div class="row">
				<strong>{words.tags}</strong>
				{all.length === 0 && <span class="quiet">{words.none}</span>}
				{all.map((t) => (
					<Badge key={t.Key}>
						{t.Key}
						{t.Value && ` = ${t.Value}`}
					</Badge>
				))}
				<Button kind="quiet" onClick={() => set(own.length ? own : [{ Key: '', Value: '' }])}>
					{words.editTags}
				</Button>
			</div>
		);
	}
	const change = (i: number, to: Partial<Tag>) => set(now.map((t, j) => (i === j ? { ...t, ...to } : t)));
	return (
		<Form
			action={words.save}
			busy={saving.busy}
			error={saving.error}
			cancel={() => set(undefined)}
			send={() => void saving.run()}
		>
			{now.map((t, i) => (
				<div class="pair" key={`tag ${i + 1}`}>
					<Text label={`${words.key} ${i + 1}`} value={t.Key} set={(Key) => change(i, { Key })} />
					<Text label={`${words.value} ${i + 1}`} value={t.Value} set={(Value) => change(i, { Value })} />
					<button
						type="button"
						class="icon-button"
						aria-label={`${words.remove} ${t.Key || i + 1}`}
						onClick={() => set(now.filter((_, j) => j !== i))}
					>
						<X size={16} aria-hidden="true" />
					</button>
				</div>
			))}
			<div>
				<Button icon={Plus} onClick={() => set([...now, { Key: '', Value: '' }])}>
					{words.addTag}
				</Button>
			</div>
		</Form>
	);
}
