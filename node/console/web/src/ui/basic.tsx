import { Check, Copy, type LucideIcon, TriangleAlert } from 'lucide-preact';
import type { ButtonHTMLAttributes, ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { message } from '../lib/api';
import { words } from '../text';

export type Tone = 'good' | 'bad' | 'warn' | 'busy' | 'plain';

interface ButtonProps extends Omit<ButtonHTMLAttributes<HTMLButtonElement>, 'icon'> {
	kind?: 'main' | 'plain' | 'danger' | 'quiet';
	icon?: LucideIcon;
	busy?: boolean | undefined;
	children?: ComponentChildren;
}

// Button is a button, which does nothing while it is busy.
export function Button({ kind = 'plain', icon: Icon, busy, children, disabled, type = 'button', ...rest }: ButtonProps) {
	return (
		<button {...rest} type={type} class={`button ${kind}`} disabled={disabled || busy} aria-busy={busy ? 'true' : undefined}>
			{busy ? <span class="spinner" aria-hidden="true" /> : Icon && <Icon size={16} aria-hidden="true" />}
			{children && <span>{children}</span>}
		</button>
	);
}

// LinkButton is a link that looks like a button.
export function LinkButton({
	kind = 'plain',
	icon: Icon,
	children,
	...rest
}: {
	href: string;
	download?: string;
	target?: string;
	kind?: 'main' | 'plain' | 'quiet';
	icon?: LucideIcon;
	children: ComponentChildren;
}) {
	return (
		<a {...rest} class={`button ${kind}`}>
			{Icon && <Icon size={16} aria-hidden="true" />}
			<span>{children}</span>
		</a>
	);
}

// Badge shows a state as a word with a colour.
export function Badge({ tone = 'plain', children }: { tone?: Tone | undefined; children: ComponentChildren }) {
	return <span class={`badge ${tone}`}>{children}</span>;
}

const tones: Record<string, Tone> = {
	running: 'good',
	available: 'good',
	active: 'good',
	alive: 'good',
	ok: 'good',
	completed: 'good',
	'in-use': 'good',
	enabled: 'good',
	associated: 'good',
	healthy: 'good',
	inservice: 'good',
	successful: 'good',
	issued: 'good',
	success: 'good',
	'in use': 'good',
	pending_validation: 'busy',
	opening: 'busy',
	verifying: 'busy',
	copying: 'busy',
	leaving: 'busy',
	initial: 'busy',
	inprogress: 'busy',
	terminating: 'busy',
	pending: 'busy',
	stopping: 'busy',
	'shutting-down': 'busy',
	creating: 'busy',
	attaching: 'busy',
	detaching: 'busy',
	deleting: 'busy',
	moving: 'busy',
	draining: 'busy',
	suspect: 'warn',
	suspended: 'warn',
	cordoned: 'warn',
	pendingdeletion: 'warn',
	pendingimport: 'warn',
	pending_unlock: 'warn',
	alarm: 'bad',
	lost: 'bad',
	fails: 'bad',
	hangs: 'bad',
	full: 'bad',
	expired: 'bad',
	unhealthy: 'bad',
	blackhole: 'bad',
	impaired: 'bad',
	dead: 'bad',
	error: 'bad',
	failed: 'bad',
	'storage-full': 'bad',
	'incompatible-parameters': 'bad',
	'incompatible-restore': 'bad',
	'insufficient-capacity': 'bad',
};

// State is the Badge of a state's name, as AWS or Hive gives it.
export function State({ of }: { of: string | undefined }) {
	return <Badge tone={tones[of?.toLowerCase() ?? ''] ?? 'plain'}>{of || '–'}</Badge>;
}

// Notice tells of something that concerns the page.
export function Notice({ tone = 'plain', title, children }: { tone?: Tone; title?: string; children?: ComponentChildren }) {
	return (
		<div class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
			{(tone === 'bad' || tone === 'warn') && <TriangleAlert size={18} aria-hidden="true" />}
			<div>
				{title && <strong>{title}</strong>}
				{children}
			</div>
		</div>
	);
}

// Failure tells of an error, if there is one.
export function Failure({ of, title }: { of: unknown; title?: string }) {
	return of ? (
		<Notice tone="bad" {...(title ? { title } : {})}>
			<p>{message(of)}</p>
		</Notice>
	) : null;
}

// Card is a part of a page with a heading.
export function Card({
	title,
	actions,
	children,
	class: name = '',
}: {
	title?: ComponentChildren;
	actions?: ComponentChildren;
	children: ComponentChildren;
	class?: string;
}) {
	return (
		<section class={`card ${name}`}>
			{(title || actions) && (
				<header>
					{title && <h2>{title}</h2>}
					{actions && <div class="actions">{actions}</div>}
				</header>
			)}
			{children}
		</section>
	);
}

// Page has the heading of a page, and what can be done there.
export function Page({
	title,
	trail = [],
	actions,
	children,
}: {
	title: ComponentChildren;
	trail?: [string, string][]; // names and addresses of the pages above
	actions?: ComponentChildren;
	children: ComponentChildren;
}) {
	return (
		<>
			<div class="page-head">
				<div>
					{trail.length > 0 && (
						<nav class="trail" aria-label={words.trail}>
							{trail.map(([name, to]) => (
								<a key={to} href={to}>
									{name}
								</a>
							))}
						</nav>
					)}
					<h1>{title}</h1>
				</div>
				{actions && <div class="actions">{actions}</div>}
			</div>
			{children}
		</>
	);
}

// Facts is a list of names with their values. Rows without a value are left out.
export function Facts({ rows }: { rows: [string, ComponentChildren][] }) {
	return (
		<dl class="facts">
			{rows
				.filter(([, value]) => value !== undefined && value !== '' && value !== false && value !== null)
				.map(([name, value]) => (
					<div key={name}>
						<dt>{name}</dt>
						<dd>{value}</dd>
					</div>
				))}
		</dl>
	);
}

// Copied is a text with a button that copies it.
export function Copied({ text, block = false }: { text: string; block?: boolean }) {
	const [done, set] = useState(false);
	const copy = async () => {
		await navigator.clipboard.writeText(text);
		set(true);
		setTimeout(() => set(false), 1500);
	};
	return (
		<span class={block ? 'copied block' : 'copied'}>
			{block ? <pre tabIndex={0}>{text}</pre> : <code>{text}</code>}
			<button type="button" class="icon-button" onClick={() => void copy()} aria-label={`${words.copy}: ${text.slice(0, 60)}`}>
				{done ? <Check size={14} aria-hidden="true" /> : <Copy size={14} aria-hidden="true" />}
			</button>
		</span>
	);
}

// Meter shows a share of something.
export function Meter({ value, label, tone }: { value: number; label: string; tone?: Tone }) {
	const colour = tone ?? (value >= 90 ? 'bad' : value >= 75 ? 'warn' : 'good');
	return (
		<div class="meter" role="meter" aria-valuemin={0} aria-valuemax={100} aria-valuenow={value} aria-label={label}>
			<span class={colour} style={{ width: `${value}%` }} />
		</div>
	);
}

// Marked shows a text of the node, in which commands stand between backticks.
export function Marked({ text }: { text: string }) {
	return <>{text.split('`').map((part, i) => (i % 2 ? <code key={i}>{part}</code> : part))}</>;
}

// Empty stands where a list would be.
export function Empty({ title, children }: { title: string; children?: ComponentChildren }) {
	return (
		<div class="empty">
			<p class="title">{title}</p>
			{children}
		</div>
	);
}

export function Loading() {
	return (
		<div class="loading" role="status">
			<span class="spinner" aria-hidden="true" />
			<span class="hidden">{words.loading}</span>
		</div>
	);
}
