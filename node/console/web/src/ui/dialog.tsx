import { X } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useEffect, useId, useRef, useState } from 'preact/hooks';
import { useAction } from '../lib/load';
import { words } from '../text';
import { Form, Text } from './form';

// Dialog is above the page until it is closed. Escape closes it too.
export function Dialog({
	title,
	close,
	wide = false,
	children,
}: {
	title: string;
	close: () => void;
	wide?: boolean;
	children: ComponentChildren;
}) {
	const dialog = useRef<HTMLDialogElement>(null);
	const id = useId();
	useEffect(() => {
		const d = dialog.current;
		d?.showModal();
		return () => d?.close();
	}, []);
	return (
		<dialog
			ref={dialog}
			class={wide ? 'wide' : ''}
			aria-labelledby={id}
			onCancel={(e) => {
				e.preventDefault();
				close();
			}}
		>
			<header>
				<h2 id={id}>{title}</h2>
				<button type="button" class="icon-button" onClick={close} aria-label={words.close}>
					<X size={18} aria-hidden="true" />
				</button>
			</header>
			<div class="dialog-body">{children}</div>
		</dialog>
	);
}

// FormDialog is a dialog with one form. It closes when act succeeds, and stays open while act runs, so that its error
// is seen. error is a failure to load the form's choices.
export function FormDialog({
	title,
	action,
	act,
	close,
	error,
	wide,
	children,
	...rest
}: {
	title?: string;
	action: string;
	act: () => Promise<unknown>;
	close: () => void;
	error?: unknown;
	wide?: boolean;
	danger?: boolean;
	disabled?: boolean;
	children: ComponentChildren;
}) {
	const doing = useAction(async () => {
		await act();
		close();
	});
	const cancel = () => !doing.busy && close();
	return (
		<Dialog title={title ?? action} close={cancel} wide={wide}>
			<Form
				{...rest}
				action={action}
				busy={doing.busy}
				error={doing.error ?? error}
				cancel={doing.busy ? undefined : close}
				send={() => void doing.run()}
			>
				{children}
			</Form>
		</Dialog>
	);
}

// Confirm asks before something is done that cannot be undone. With type, people have to type that text.
export function Confirm({
	title,
	action,
	act,
	close,
	type,
	children,
}: {
	title: string;
	action: string;
	act: () => Promise<void>;
	close: () => void;
	type?: string;
	children: ComponentChildren;
}) {
	const [typed, set] = useState('');
	const doing = useAction(act);
	return (
		<Dialog title={title} close={close}>
			<Form
				action={action}
				danger
				busy={doing.busy}
				error={doing.error}
				cancel={close}
				disabled={type !== undefined && typed !== type}
				send={() => void doing.run().then((ok) => ok && close())}
			>
				{children}
				{type !== undefined && <Text label={words.typeToConfirm(type)} value={typed} set={set} />}
			</Form>
		</Dialog>
	);
}

interface Question {
	title: string;
	action: string;
	warning: string;
	act: () => Promise<unknown>;
}

// useConfirm returns a function that asks before it acts, and its dialog, which belongs outside of any form. done is
// called after the action.
export function useConfirm(done: () => void): [(q: Question) => void, ComponentChildren] {
	const [q, ask] = useState<Question>();
	const dialog = q && (
		<Confirm title={q.title} action={q.action} act={() => q.act().then(() => done())} close={() => ask(undefined)}>
			<p>{q.warning}</p>
		</Confirm>
	);
	return [ask, dialog];
}
