import { ChevronDown, type LucideIcon } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useEffect, useId, useRef, useState } from 'preact/hooks';

export interface MenuItem {
	name: string;
	icon?: LucideIcon;
	act: () => void;
	disabled?: boolean;
	danger?: boolean;
}

// Menu is a button that opens a list of actions. Arrows move in it, and Escape closes it.
export function Menu({ label, items, icon: Icon }: { label: ComponentChildren; items: MenuItem[]; icon?: LucideIcon }) {
	const [open, set] = useState(false);
	const around = useRef<HTMLDivElement>(null);
	const id = useId();
	useEffect(() => {
		if (!open) {
			return;
		}
		around.current?.querySelector<HTMLElement>('[role=menuitem]:not(:disabled)')?.focus();
		const outside = (e: Event) => e.target instanceof Node && !around.current?.contains(e.target) && set(false);
		document.addEventListener('pointerdown', outside);
		return () => document.removeEventListener('pointerdown', outside);
	}, [open]);

	const key = (e: KeyboardEvent) => {
		const all = [...(around.current?.querySelectorAll<HTMLElement>('[role=menuitem]:not(:disabled)') ?? [])];
		const at = all.findIndex((item) => item.matches(':focus'));
		const step = { ArrowDown: 1, ArrowUp: -1 }[e.key];
		if (e.key === 'Escape' && open) {
			set(false);
			around.current?.querySelector<HTMLElement>('button')?.focus();
			e.stopPropagation();
		} else if (step && open) {
			e.preventDefault();
			all[(at + step + all.length) % all.length]?.focus();
		}
	};
	return (
		<div class="menu" ref={around} onKeyDown={key}>
			<button
				type="button"
				class="button plain"
				aria-haspopup="menu"
				aria-expanded={open}
				aria-controls={open ? id : undefined}
				onClick={() => set(!open)}
			>
				{Icon && <Icon size={16} aria-hidden="true" />}
				<span>{label}</span>
				<ChevronDown size={14} aria-hidden="true" />
			</button>
			{open && (
				<div class="menu-items" id={id} role="menu">
					{items.map((item) => (
						<button
							key={item.name}
							type="button"
							role="menuitem"
							class={item.danger ? 'danger' : ''}
							disabled={item.disabled}
							onClick={() => {
								set(false);
								item.act();
							}}
						>
							{item.icon && <item.icon size={16} aria-hidden="true" />}
							{item.name}
						</button>
					))}
				</div>
			)}
		</div>
	);
}
