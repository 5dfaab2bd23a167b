import { useState } from 'preact/hooks';
import { label, listTypes, nameOf, runs, typeName } from '../instances/data';
import { every } from '../lib/api';
import { useLoad } from '../lib/load';
import { go, path } from '../lib/router';
import { iso, words } from '../text';
import { FormDialog } from '../ui/dialog';
import { Choice, Text, Tick } from '../ui/form';
import { type Installation, type Iso, install, isoOptions } from './data';

const defaults: Installation = {
	name: '',
	type: 't3.medium',
	size: '32',
	subnet: '',
	drivers: '',
	bootMode: 'uefi',
	tpm: false,
	sata: false,
	e1000: false,
};

// Install launches an installer and opens its screen.
export function Install({ from, all, close }: { from: Iso; all?: Iso[]; close: () => void }) {
	const [values, setValues] = useState(defaults);
	const field = <K extends keyof Installation>(key: K) => ({
		value: values[key],
		set: (value: Installation[K]) => setValues((old) => ({ ...old, [key]: value })),
	});
	const types = useLoad(listTypes, []);
	const subnets = useLoad((signal) => every('ec2/DescribeSubnets', {}, 'Subnets', signal), []);
	const typeOptions = (types.data ?? [])
		.filter((t) => runs(t, 'x86_64'))
		.map((t): [string, string] => [t.InstanceType ?? '', typeName(t)]);
	const subnetOptions = (subnets.data ?? []).map((s): [string, string] => [
		s.SubnetId ?? '',
		label(nameOf(s) || (s.CidrBlock ?? ''), s.SubnetId),
	]);
	return (
		<FormDialog
			title={iso.installFrom(from.name)}
			action={iso.install}
			close={close}
			error={types.error ?? subnets.error}
			act={async () => go(`${path('instances', await install(from.id, values))}?tab=screen`)}
		>
			<p class="quiet">{iso.installHint}</p>
			<Text label={iso.instanceName} {...field('name')} />
			<Choice label={iso.type} options={typeOptions} required {...field('type')} />
			<Text label={iso.size} type="number" min={1} required {...field('size')} />
			<Choice label={iso.subnet} options={[['', iso.defaultSubnet], ...subnetOptions]} {...field('subnet')} />
			<Choice label={iso.drivers} options={[['', words.none], ...isoOptions(all)]} {...field('drivers')} />
			<Choice
				label={iso.firmware}
				options={[
					['uefi', iso.uefi],
					['legacy-bios', iso.bios],
				]}
				{...field('bootMode')}
			/>
			<Tick label={iso.tpm} {...field('tpm')} />
			<Tick label={iso.sata} hint={iso.emulatedHint} {...field('sata')} />
			<Tick label={iso.e1000} hint={iso.emulatedHint} {...field('e1000')} />
		</FormDialog>
	);
}
