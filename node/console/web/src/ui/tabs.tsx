import type { ComponentChildren, TargetedKeyboardEvent } from 'preact';
import { useId } from 'preact/hooks';
import { place, query } from '../lib/router';

export interface Tab {
	id: string;
	name: string;
	show: () => ComponentChildren;
}

// Tabs shows one of several parts of a page. The address names it, so that it can be linked and reloaded.
export function Tabs({ tabs, param = 'tab', label }: { tabs: Tab[]; param?: string; label: string }) {
	const wanted = place.use().query.get(param);
	const chosen = tabs.find((t) => t.id === wanted) ?? tabs[0];
	const id = useId();
	if (!chosen) {
		return null;
	}
	const open = (t: Tab | undefined) => t && query({ [param]: t === tabs[0] ? undefined : t.id });
	const key = (e: TargetedKeyboardEvent<HTMLDivElement>) => {
		const at = tabs.indexOf(chosen);
		const to = { ArrowRight: at + 1, ArrowLeft: at - 1, Home: 0, End: tabs.length - 1 }[e.key];
		if (to !== undefined) {
			e.preventDefault();
			const next = (to + tabs.length) % tabs.length;
			open(tabs[next]);
			e.currentTarget.querySelectorAll<HTMLElement>('[role=tab]')[next]?.focus();
		}
	};
	return (
		<>
			<div class="tabs" role="tablist" aria-label={label} onKeyDown={key}>
				{tabs.map((t) => (
					<button
						key={t.id}
						type="button"
						role="tab"
						id={`${id}-${t.id}`}
						aria-selected={t === chosen}
						aria-controls={`${id}-panel`}
						tabIndex={t === chosen ? 0 : -1}
						onClick={() => open(t)}
					>
						{t.name}
					</button>
				))}
			</div>
			<div role="tabpanel" id={`${id}-panel`} aria-labelledby={`${id}-${chosen.id}`} class="panel" key={chosen.id}>
				{chosen.show()}
			</div>
		</>
	);
}
