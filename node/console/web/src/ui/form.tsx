import type { ComponentChildren } from 'preact';
import { useId } from 'preact/hooks';
import { words } from '../text';
import { Button, Failure } from './basic';

interface Labelled {
	label: string;
	hint?: ComponentChildren;
	error?: string | undefined;
}

function Around({ id, label, hint, error, children }: Labelled & { id: string; children: ComponentChildren }) {
	return (
		<div class="field">
			<label for={id}>{label}</label>
			{children}
			{hint && (
				<p class="hint" id={`${id}-hint`}>
					{hint}
				</p>
			)}
			{error && (
				<p class="wrong" id={`${id}-error`}>
					{error}
				</p>
			)}
		</div>
	);
}

const described = (id: string, { hint, error }: Labelled) => ({
	'aria-describedby': [hint && `${id}-hint`, error && `${id}-error`].filter(Boolean).join(' ') || undefined,
	'aria-invalid': error ? ('true' as const) : undefined,
});

// Extras are the attributes of fields that callers need.
interface Extras {
	required?: boolean;
	disabled?: boolean;
	placeholder?: string;
	autocomplete?: string;
	inputMode?: 'numeric' | 'text' | 'url';
	type?: 'text' | 'password' | 'number' | 'date' | 'datetime-local' | 'url';
	min?: number | string;
	max?: number | string;
	maxLength?: number;
	pattern?: string;
	list?: string;
}

type InputProps = Labelled & Extras & { value: string; set: (value: string) => void };

// Text is a field for a line of text, a number or a password.
export function Text({ label, hint, error, value, set, type = 'text', ...rest }: InputProps) {
	const id = useId();
	return (
		<Around id={id} label={label} hint={hint} error={error}>
			<input
				{...rest}
				{...described(id, { label, hint, error })}
				id={id}
				{...(type === 'password' ? { type, list: undefined } : { type })}
				value={value}
				onInput={(e) => set(e.currentTarget.value)}
				autocomplete={rest.autocomplete ?? 'off'}
				spellcheck={false}
			/>
		</Around>
	);
}

// Area is a field for several lines.
export function Area({
	label,
	hint,
	error,
	value,
	set,
	rows = 5,
	...rest
}: Labelled &
	Pick<Extras, 'required' | 'placeholder' | 'disabled'> & { rows?: number; value: string; set: (value: string) => void }) {
	const id = useId();
	return (
		<Around id={id} label={label} hint={hint} error={error}>
			<textarea
				{...rest}
				{...described(id, { label, hint, error })}
				id={id}
				rows={rows}
				value={value}
				onInput={(e) => set(e.currentTarget.value)}
				spellcheck={false}
			/>
		</Around>
	);
}

// Choice is a field with a few values. An option is a value, or a value and its name.
export function Choice({
	label,
	hint,
	error,
	value,
	set,
	options,
	...rest
}: Labelled &
	Pick<Extras, 'required' | 'disabled'> & {
		value: string;
		set: (value: string) => void;
		options: (string | [string, string])[];
	}) {
	const id = useId();
	return (
		<Around id={id} label={label} hint={hint} error={error}>
			<select
				{...rest}
				{...described(id, { label, hint, error })}
				id={id}
				value={value}
				onChange={(e) => set(e.currentTarget.value)}
			>
				{options.map((o) => {
					const [v, name] = typeof o === 'string' ? [o, o] : o;
					return (
						<option key={v} value={v}>
							{name}
						</option>
					);
				})}
			</select>
		</Around>
	);
}

// Tick is a box that is ticked or not.
export function Tick({
	label,
	hint,
	value,
	set,
	disabled,
}: {
	label: ComponentChildren;
	hint?: ComponentChildren;
	value: boolean;
	set: (value: boolean) => void;
	disabled?: boolean;
}) {
	const id = useId();
	return (
		<div class="tick">
			<input
				id={id}
				type="checkbox"
				checked={value}
				disabled={disabled}
				onChange={(e) => set(e.currentTarget.checked)}
				aria-describedby={hint ? `${id}-hint` : undefined}
			/>
			<div>
				<label for={id}>{label}</label>
				{hint && (
					<p class="hint" id={`${id}-hint`}>
						{hint}
					</p>
				)}
			</div>
		</div>
	);
}

// Form is sent by Enter and by its main button, and shows why it was refused.
export function Form({
	send,
	action,
	busy,
	error,
	cancel,
	danger,
	disabled,
	children,
}: {
	send: () => void;
	action: string;
	busy: boolean;
	error?: unknown;
	cancel?: () => void;
	danger?: boolean;
	disabled?: boolean;
	children: ComponentChildren;
}) {
	return (
		<form
			class="form"
			onSubmit={(e) => {
				e.preventDefault();
				if (!busy && !disabled) {
					send();
				}
			}}
		>
			{children}
			<Failure of={error} />
			<div class="form-end">
				{cancel && (
					<Button kind="quiet" onClick={cancel}>
						{words.cancel}
					</Button>
				)}
				<Button type="submit" kind={danger ? 'danger' : 'main'} busy={busy} disabled={disabled}>
					{action}
				</Button>
			</div>
		</form>
	);
}
