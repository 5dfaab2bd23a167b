import { Plus, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { every } from '../lib/api';
import { useAction, useLoad } from '../lib/load';
import { path } from '../lib/router';
import { access, words } from '../text';
import { Button, Card, Failure } from '../ui/basic';
import { Dialog, useConfirm } from '../ui/dialog';
import { Choice, Form, Text } from '../ui/form';
import { JSONEditor } from '../ui/lazy';
import { PolicyProblem, usePolicyCheck } from '../ui/policy';
import { attach, attachedTo, deleteInline, detach, type Entity, inline, inlineOf, putInline } from './entity';

// firstPolicy is what the editor begins with.
export const firstPolicy = JSON.stringify(
	{ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action: ['s3:GetObject', 's3:ListBucket'], Resource: ['*'] }] },
	null,
	2,
);

// Permissions shows and changes what a user, a group or a role may do.
export function Permissions({ of }: { of: Entity }) {
	const have = useLoad(
		async (signal) => ({ attached: await attachedTo(of, signal), inline: await inlineOf(of, signal) }),
		[of.kind, of.name],
	);
	const [attaching, setAttaching] = useState(false);
	const [writing, setWriting] = useState<{ name: string; text: string }>();
	const act = useAction(async (what: () => Promise<unknown>) => {
		await what();
		have.reload();
	});
	const [confirm, dialog] = useConfirm(have.reload);
	const remove = (title: string, how: () => Promise<unknown>) =>
		confirm({ title, action: words.remove, warning: access.policyWarning, act: how });
	const { attached = [], inline: own = [] } = have.data ?? {};
	return (
		<Card
			title={access.permissions}
			actions={
				<>
					<Button icon={Plus} onClick={() => setAttaching(true)}>
						{access.attach}
					</Button>
					<Button icon={Plus} onClick={() => setWriting({ name: '', text: firstPolicy })}>
						{access.newInline}
					</Button>
				</>
			}
		>
			<Failure of={have.error ?? act.error} />
			{have.data && attached.length + own.length === 0 && <p class="quiet">{access.nothing}</p>}
			<ul class="plain-list">
				{attached.map((p) => (
					<li key={p.arn} class="row">
						<a href={path('access', 'policies', p.arn)}>{p.name}</a>
						<button
							type="button"
							class="icon-button"
							disabled={act.busy}
							aria-label={access.detach(p.name)}
							onClick={() => remove(access.detach(p.name), detach(of, p.arn).run)}
						>
							<Trash2 size={14} aria-hidden="true" />
						</button>
					</li>
				))}
				{own.map((name) => (
					<li key={name} class="row">
						<button
							type="button"
							class="link"
							onClick={() => void act.run(async () => setWriting({ name, text: await inline(of, name) }))}
						>
							{name}
						</button>
						<button
							type="button"
							class="icon-button"
							disabled={act.busy}
							aria-label={`${words.delete} ${name}`}
							onClick={() => remove(`${words.delete} ${name}`, deleteInline(of, name).run)}
						>
							<Trash2 size={14} aria-hidden="true" />
						</button>
					</li>
				))}
			</ul>
			{dialog}
			{attaching && (
				<AttachPolicy
					close={() => setAttaching(false)}
					act={async (arn) => {
						await attach(of, arn).run();
						have.reload();
					}}
				/>
			)}
			{writing && (
				<WritePolicy
					{...writing}
					close={() => setWriting(undefined)}
					save={async (name, text) => {
						if (!writing.name && (await inlineOf(of)).includes(name)) {
							throw new Error(access.inlineExists(name));
						}
						await putInline(of, name, text).run();
						have.reload();
					}}
				/>
			)}
		</Card>
	);
}

function AttachPolicy({ close, act }: { close: () => void; act: (arn: string) => Promise<void> }) {
	const all = useLoad((signal) => every('iam/ListPolicies', {}, 'Policies', signal), []);
	const list = (all.data ?? []).sort((a, b) => (a.PolicyName ?? '').localeCompare(b.PolicyName ?? ''));
	const [chosen, set] = useState('');
	const arn = chosen || (list.find((p) => p.PolicyName === 'ReadOnlyAccess')?.Arn ?? list[0]?.Arn ?? '');
	const attach = useAction(async () => {
		await act(arn);
		close();
	});
	return (
		<Dialog title={access.attach} close={close}>
			<Form
				action={access.attach}
				busy={attach.busy}
				error={attach.error ?? all.error}
				cancel={close}
				disabled={!arn}
				send={() => void attach.run()}
			>
				<Choice label={access.policy} value={arn} set={set} options={list.map((p) => [p.Arn ?? '', p.PolicyName ?? ''])} />
			</Form>
		</Dialog>
	);
}

// WritePolicy edits a policy. The node says what is wrong with it while it is written.
export function WritePolicy({
	name,
	text,
	close,
	save,
}: {
	name: string;
	text: string;
	close: () => void;
	save: (name: string, text: string) => Promise<void>;
}) {
	const [now, setNow] = useState(name);
	const [doc, setDoc] = useState(text);
	const problem = usePolicyCheck(doc, 'identity');
	const saving = useAction(async () => {
		await save(now, doc);
		close();
	});
	return (
		<Dialog title={access.policy} close={close} wide>
			<Form action={words.save} busy={saving.busy} error={saving.error} cancel={close} send={() => void saving.run()}>
				<Text label={access.policyName} value={now} set={setNow} required disabled={name !== ''} />
				<JSONEditor label={access.policy} value={doc} set={setDoc} />
				<PolicyProblem problem={problem} />
			</Form>
		</Dialog>
	);
}
