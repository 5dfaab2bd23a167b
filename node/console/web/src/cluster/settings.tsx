import { useState } from 'preact/hooks';
import type { Settings as All, Setting } from '../api.gen';
import { operate } from '../lib/api';
import { noteCommand, quoted } from '../lib/commands';
import { useAction, useLoad } from '../lib/load';
import { cluster, words } from '../text';
import { Failure, Marked } from '../ui/basic';
import { Dialog, useConfirm } from '../ui/dialog';
import { Form, Text } from '../ui/form';
import { Table } from '../ui/table';

export function Settings() {
	const now = useLoad((signal) => operate<All>('GET', 'settings', undefined, signal), []);
	const [changing, setChanging] = useState<Setting>();
	return (
		<>
			<Failure of={now.error} />
			<p class="quiet">
				<Marked text={cluster.settingHint} />
			</p>
			<Table
				label={cluster.settings}
				rows={now.data?.values ?? (now.error ? null : undefined)}
				id={(s) => s.key}
				empty={<p>–</p>}
				columns={[
					{
						name: cluster.setting,
						value: (s) => s.key,
						show: (s) => (
							<button type="button" class="link" onClick={() => setChanging(s)}>
								{s.key}
							</button>
						),
					},
					{ name: words.value, value: (s) => s.value, show: (s) => s.value || <span class="quiet">{cluster.standard}</span> },
				]}
			/>
			{changing && <Change of={changing} close={() => setChanging(undefined)} done={now.reload} />}
		</>
	);
}

// warningOf says which protection a new value removes, if any.
function warningOf(setting: Setting, value: string): string | undefined {
	switch (setting.key) {
		case 'network.encrypted':
			return setting.value === 'true' && value !== 'true' ? cluster.unencryptedWarning : undefined;
		case 's3.acls':
			return setting.value !== 'true' && value === 'true' ? cluster.aclsWarning : undefined;
		case 'network.reachable':
			return value !== '' && value !== setting.value ? cluster.reachableWarning : undefined;
		default:
			return undefined;
	}
}

function Change({ of, close, done }: { of: Setting; close: () => void; done: () => void }) {
	const [value, set] = useState(of.value);
	const act = async () => {
		await operate('PATCH', 'settings', { values: [{ key: of.key, value }] });
		noteCommand(`hive cluster settings ${quoted(`${of.key}=${value}`)}`);
		done();
	};
	const save = useAction(() => act().then(close));
	const [confirm, dialog] = useConfirm(close);
	const warning = warningOf(of, value);
	const send = () => (warning ? confirm({ title: of.key, action: words.save, warning, act }) : void save.run());
	return (
		<Dialog title={of.key} close={close}>
			<Form action={words.save} busy={save.busy} error={save.error} cancel={close} send={send}>
				<Text label={words.value} value={value} set={set} />
			</Form>
			{dialog}
		</Dialog>
	);
}
