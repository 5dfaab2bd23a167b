import { Play, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Ec2LaunchTemplate } from '../api.gen';
import { call, every } from '../lib/api';
import { time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { go } from '../lib/router';
import { instances, words } from '../text';
import { Button, Empty, Failure } from '../ui/basic';
import { Confirm } from '../ui/dialog';
import { Table } from '../ui/table';
import { ofEC2 } from './data';

// Templates lists the launch templates.
export function Templates() {
	const list = useLoad((signal) => every('ec2/DescribeLaunchTemplates', {}, 'LaunchTemplates', signal), [], { on: ofEC2 });
	const [ending, setEnding] = useState<Ec2LaunchTemplate>();
	const launch = useAction(async (t: Ec2LaunchTemplate) => {
		const out = await call('ec2/RunInstances', {
			LaunchTemplate: { LaunchTemplateId: t.LaunchTemplateId ?? '' },
			MinCount: 1,
			MaxCount: 1,
		});
		go(`/instances/${out.Instances?.[0]?.InstanceId ?? ''}`);
	});
	return (
		<>
			<Failure of={list.error ?? launch.error} />
			<Table
				label={instances.templates}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(t) => t.LaunchTemplateId ?? ''}
				empty={<Empty title={instances.noTemplates} />}
				columns={[
					{ name: words.name, value: (t) => t.LaunchTemplateName },
					{ name: instances.versionOf, value: (t) => t.LatestVersionNumber, right: true },
					{ name: words.created, value: (t) => t.CreateTime, show: (t) => time(t.CreateTime), wide: true },
					{
						name: words.actions,
						value: () => '',
						show: (t) => (
							<span class="row">
								<Button icon={Play} busy={launch.busy} onClick={() => void launch.run(t)}>
									{instances.useTemplate}
								</Button>
								<Button kind="quiet" icon={Trash2} onClick={() => setEnding(t)}>
									{instances.deleteTemplate}
								</Button>
							</span>
						),
					},
				]}
			/>
			{ending && (
				<Confirm
					title={`${words.delete} ${ending.LaunchTemplateName}`}
					action={instances.deleteTemplate}
					close={() => setEnding(undefined)}
					act={async () => {
						await call('ec2/DeleteLaunchTemplate', { LaunchTemplateId: ending.LaunchTemplateId ?? '' });
						list.reload();
					}}
				>
					<p>{instances.deleteTemplateAsk}</p>
				</Confirm>
			)}
		</>
	);
}
