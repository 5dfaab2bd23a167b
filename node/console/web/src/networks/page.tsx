import { Plus } from 'lucide-preact';
import { nameOf, ofEC2 } from '../instances/data';
import { every } from '../lib/api';
import { useLoad } from '../lib/load';
import { path, place, query } from '../lib/router';
import { networks, words } from '../text';
import { Badge, Button, Empty, Failure, Page } from '../ui/basic';
import { Table } from '../ui/table';
import { Tabs } from '../ui/tabs';
import { Addresses } from './addresses';
import { NewVPC } from './newvpc';
import { VPC } from './vpc';

export default function Networks() {
	const at = place.use();
	const id = at.parts[1];
	if (id) {
		return <VPC key={id} id={id} />;
	}
	return (
		<Page
			title={networks.title}
			actions={
				<Button kind="main" icon={Plus} onClick={() => query({ new: '1' })}>
					{networks.newVPC}
				</Button>
			}
		>
			<Tabs
				label={networks.title}
				tabs={[
					{ id: 'vpcs', name: networks.title, show: () => <VPCs /> },
					{ id: 'addresses', name: networks.addresses, show: () => <Addresses /> },
				]}
			/>
			{at.query.has('new') && <NewVPC close={() => query({ new: undefined })} />}
		</Page>
	);
}

function VPCs() {
	const list = useLoad((signal) => every('ec2/DescribeVpcs', {}, 'Vpcs', signal), [], { on: ofEC2 });
	return (
		<>
			<Failure of={list.error} />
			<Table
				label={networks.title}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(v) => v.VpcId ?? ''}
				empty={
					<Empty title={networks.none}>
						<p>{networks.noneHint}</p>
					</Empty>
				}
				columns={[
					{
						name: words.name,
						value: (v) => nameOf(v) || v.VpcId,
						show: (v) => (
							<span class="row">
								<a href={path('networks', v.VpcId ?? '')}>{nameOf(v) || v.VpcId}</a>
								{v.IsDefault && <Badge>{networks.isDefault}</Badge>}
							</span>
						),
					},
					{ name: networks.range, value: (v) => v.CidrBlock },
					{ name: 'ID', value: (v) => v.VpcId, show: (v) => <code>{v.VpcId}</code>, wide: true },
				]}
			/>
		</>
	);
}
