import { Plus, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Ec2KeyPairInfo } from '../api.gen';
import { call } from '../lib/api';
import { apply, deletion } from '../lib/changes';
import { base64, time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { instances, words } from '../text';
import { Button, Empty, Failure, Notice, Page } from '../ui/basic';
import { Confirm, Dialog } from '../ui/dialog';
import { Area, Form, Text } from '../ui/form';
import { Table } from '../ui/table';
import { ofEC2 } from './data';

export default function KeyPairs() {
	const list = useLoad(async (signal) => (await call('ec2/DescribeKeyPairs', {}, signal)).KeyPairs ?? [], [], { on: ofEC2 });
	const [making, setMaking] = useState(false);
	const [saved, setSaved] = useState(false);
	const [chosen, setChosen] = useState<Ec2KeyPairInfo[]>([]);
	const [ending, setEnding] = useState(false);
	const make = (
		<Button kind="main" icon={Plus} onClick={() => setMaking(true)}>
			{instances.newKeyPair}
		</Button>
	);
	return (
		<Page title={instances.keyPairs} actions={make}>
			<Failure of={list.error} />
			{saved && (
				<Notice tone="good">
					<p>{instances.savePrivate}</p>
				</Notice>
			)}
			<Table
				label={instances.keyPairs}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(k) => k.KeyPairId ?? ''}
				name={(k) => k.KeyName ?? ''}
				choose={setChosen}
				sort={words.name}
				empty={
					<Empty title={instances.noKeys}>
						<p>{instances.noKeysHint}</p>
						{make}
					</Empty>
				}
				columns={[
					{ name: words.name, value: (k) => k.KeyName },
					{ name: instances.type, value: (k) => k.KeyType },
					{
						name: instances.fingerprint,
						value: (k) => k.KeyFingerprint,
						show: (k) => <code>{k.KeyFingerprint}</code>,
						wide: true,
					},
					{ name: words.created, value: (k) => k.CreateTime, show: (k) => time(k.CreateTime), wide: true },
				]}
				tools={
					chosen.length > 0 && (
						<Button kind="danger" icon={Trash2} onClick={() => setEnding(true)}>
							{instances.deleteKeyPair}
						</Button>
					)
				}
			/>
			{making && (
				<NewKeyPair
					close={() => setMaking(false)}
					done={(secret) => {
						setSaved(secret);
						setMaking(false);
						list.reload();
					}}
				/>
			)}
			{ending && (
				<Confirm
					title={`${words.delete} ${chosen.map((k) => k.KeyName).join(', ')}`}
					action={instances.deleteKeyPair}
					close={() => setEnding(false)}
					act={async () => {
						await apply(chosen.map(({ KeyPairId }) => deletion('ec2/DeleteKeyPair', { KeyPairId })));
						list.reload();
					}}
				>
					<p>{instances.deleteKeys}</p>
				</Confirm>
			)}
		</Page>
	);
}

export function NewKeyPair({ close, done }: { close: () => void; done: (saved: boolean, name: string) => void }) {
	const [name, setName] = useState('');
	const [key, setKey] = useState('');
	const make = useAction(async () => {
		if (key.trim()) {
			await call('ec2/ImportKeyPair', { KeyName: name, PublicKeyMaterial: base64(key.trim()) });
			done(false, name);
			return;
		}
		const made = await call('ec2/CreateKeyPair', { KeyName: name, KeyType: 'ed25519' });
		const link = document.createElement('a');
		link.href = URL.createObjectURL(new Blob([made.KeyMaterial ?? '']));
		link.download = `${name}.pem`;
		link.click();
		URL.revokeObjectURL(link.href);
		done(true, name);
	});
	return (
		<Dialog title={instances.newKeyPair} close={close}>
			<Form action={instances.newKeyPair} busy={make.busy} error={make.error} cancel={close} send={() => void make.run()}>
				<Text label={words.name} value={name} set={setName} required />
				<Area label={instances.publicKey} hint={instances.publicKeyHint} value={key} set={setKey} />
			</Form>
		</Dialog>
	);
}
