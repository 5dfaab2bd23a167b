import { Plus } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Ec2Address } from '../api.gen';
import { label, listInstances, nameOf, ofEC2 } from '../instances/data';
import { call } from '../lib/api';
import { useAction, useLoad } from '../lib/load';
import { path } from '../lib/router';
import { networks, words } from '../text';
import { Button, Empty, Failure } from '../ui/basic';
import { Dialog, useConfirm } from '../ui/dialog';
import { Choice, Form } from '../ui/form';
import { Table } from '../ui/table';

// Addresses shows the public addresses that the account has for itself.
export function Addresses() {
	const list = useLoad(async (signal) => (await call('ec2/DescribeAddresses', {}, signal)).Addresses ?? [], [], { on: ofEC2 });
	const [leading, setLeading] = useState<Ec2Address>();
	const allocate = useAction(async () => {
		await call('ec2/AllocateAddress', { Domain: 'vpc' });
		list.reload();
	});
	const [confirm, dialog] = useConfirm(list.reload);
	const disassociate = ({ PublicIp, AssociationId }: Ec2Address) =>
		confirm({
			title: `${networks.dissociate} ${PublicIp}`,
			action: networks.dissociate,
			warning: networks.dissociateWarning,
			act: () => call('ec2/DisassociateAddress', { AssociationId }),
		});
	const release = ({ PublicIp, AllocationId }: Ec2Address) =>
		confirm({
			title: `${networks.release} ${PublicIp}`,
			action: networks.release,
			warning: networks.releaseWarning,
			act: () => call('ec2/ReleaseAddress', { AllocationId }),
		});
	const get = (
		<Button icon={Plus} busy={allocate.busy} onClick={() => void allocate.run()}>
			{networks.allocate}
		</Button>
	);
	return (
		<>
			<Failure of={list.error ?? allocate.error} />
			{dialog}
			<Table
				label={networks.addresses}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(a) => a.AllocationId ?? ''}
				tools={(list.data?.length ?? 0) > 0 && get}
				empty={
					<Empty title={networks.noAddresses}>
						<p>{networks.noAddressesHint}</p>
						{get}
					</Empty>
				}
				columns={[
					{ name: networks.address, value: (a) => a.PublicIp },
					{
						name: networks.leadsTo,
						value: (a) => a.InstanceId,
						show: (a) =>
							a.InstanceId ? <a href={path('instances', a.InstanceId)}>{a.InstanceId}</a> : (a.NetworkInterfaceId ?? '–'),
					},
					{
						name: words.actions,
						value: () => '',
						show: (a) => (
							<span class="row">
								{!a.AssociationId && <Button onClick={() => setLeading(a)}>{networks.associate}</Button>}
								<Button kind="quiet" onClick={() => (a.AssociationId ? disassociate(a) : release(a))}>
									{a.AssociationId ? networks.dissociate : networks.release}
								</Button>
							</span>
						),
					},
				]}
			/>
			{leading && <Lead address={leading} close={() => setLeading(undefined)} done={list.reload} />}
		</>
	);
}

function Lead({ address, close, done }: { address: Ec2Address; close: () => void; done: () => void }) {
	const list = useLoad(
		async (signal) => (await listInstances(signal)).filter((i) => /running|stopped/.test(i.State?.Name ?? '')),
		[],
	);
	const [chosen, set] = useState('');
	const instance = chosen || (list.data?.[0]?.InstanceId ?? '');
	const lead = useAction(async () => {
		await call('ec2/AssociateAddress', { AllocationId: address.AllocationId ?? '', InstanceId: instance });
		done();
		close();
	});
	return (
		<Dialog title={`${networks.associate}: ${address.PublicIp}`} close={close}>
			<Form
				action={networks.associate}
				busy={lead.busy}
				error={lead.error ?? list.error}
				cancel={close}
				disabled={!instance}
				send={() => void lead.run()}
			>
				<Choice
					label={networks.leadsTo}
					hint={networks.associateHint}
					value={instance}
					set={set}
					options={(list.data ?? []).map((i) => [i.InstanceId ?? '', label(nameOf(i), i.InstanceId)])}
				/>
			</Form>
		</Dialog>
	);
}
