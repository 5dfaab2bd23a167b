import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import { place } from '../lib/router';
import { store } from '../lib/store';
import { resource, words } from '../text';
import { Button, Notice } from '../ui/basic';
import { Confirm, FormDialog } from '../ui/dialog';
import { Text } from '../ui/form';
import { refresh } from './load';

// Action is a change that the user makes in a dialog. Its name labels the button that opens the dialog, the dialog
// and the submit button.
export interface Action {
	name: string;
	dialog: (close: () => void) => ComponentChildren;
}

// Actions may contain false for an action that does not apply in the current state.
export type Actions = (Action | false)[];

// Bind connects a field to one of the form's values: <Text label="Name" {...bind('name')} />.
export type Bind<V> = <K extends keyof V>(key: K) => { value: V[K]; set: (value: V[K]) => void };

interface FormSpec<V> {
	name: string;
	initial: V;
	fields: (bind: Bind<V>, values: V) => ComponentChildren;
	// A form with several calls can record its progress through bind, so that a retry resumes.
	submit: (values: V, bind: Bind<V>) => Promise<unknown>;
	edits?: boolean; // labels the submit button "Save changes"
	warning?: string; // marks the action as destructive
	wide?: boolean;
}

// form returns an action that asks for values. After an error, the dialog stays open and keeps them.
export function form<V extends object>(spec: FormSpec<V>): Action {
	return { name: spec.name, dialog: (close) => <ActionForm spec={spec} close={close} /> };
}

function ActionForm<V extends object>({ spec, close }: { spec: FormSpec<V>; close: () => void }) {
	const [values, setValues] = useState(spec.initial);
	const bind: Bind<V> = (key) => ({ value: values[key], set: (to) => setValues((old) => ({ ...old, [key]: to })) });
	return (
		<FormDialog
			title={spec.name}
			action={spec.edits ? words.save : spec.name}
			danger={Boolean(spec.warning)}
			wide={spec.wide}
			act={() => spec.submit(values, bind)}
			close={close}
		>
			{spec.warning && <Notice tone="warn">{spec.warning}</Notice>}
			{spec.fields(bind, values)}
		</FormDialog>
	);
}

export function editDescription(old: string | undefined, save: (description: string) => Promise<unknown>): Action {
	return form({
		name: resource.editDescription,
		edits: true,
		initial: { description: old ?? '' },
		fields: (bind) => <Text label={resource.description} {...bind('description')} />,
		submit: (v) => save(v.description),
	});
}

// harmless returns an action without input that explains its effect first.
export function harmless(name: string, effect: string, submit: () => Promise<unknown>): Action {
	return form({ name, initial: {}, fields: () => <p>{effect}</p>, submit });
}

// destructive returns an action that warns first. With phrase, the user must type that text.
export function destructive(name: string, warning: string, submit: () => Promise<unknown>, phrase?: string): Action {
	const act = async () => {
		await submit();
	};
	return {
		name,
		dialog: (close) => (
			<Confirm title={name} action={name} type={phrase} act={act} close={close}>
				<p>{warning}</p>
			</Confirm>
		),
	};
}

const current = store<Action | undefined>(undefined);

// ActionDialog shows the open action. It is part of the shell, so that a dialog outlives the row that opened it.
export function ActionDialog() {
	const action = current.use();
	useLayoutEffect(() => () => current.set(undefined), [place.use().path]);
	const close = () => {
		current.set((open) => (open === action ? undefined : open));
		refresh(); // also on Cancel, because a failed form may have completed some of its calls
	};
	return <>{action?.dialog(close)}</>;
}

export function ActionButtons({ actions, kind }: { actions: Actions; kind?: 'main' }) {
	return (
		<>
			{actions.map(
				(a) =>
					a && (
						<Button key={a.name} kind={kind} onClick={() => current.set(a)}>
							{a.name}
						</Button>
					),
			)}
		</>
	);
}

// RowActions shows the actions of a table row. Their accessible names include the row's name.
export function RowActions({ actions, row }: { actions: Actions; row: string }) {
	return (
		<span class="row-actions">
			{actions.map(
				(a) =>
					a && (
						<button
							key={a.name}
							type="button"
							class="link"
							aria-label={`${a.name}: ${row}`}
							onClick={() => current.set(a)}
						>
							{a.name}
						</button>
					),
			)}
		</span>
	);
}
