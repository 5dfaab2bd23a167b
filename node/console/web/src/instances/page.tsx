import { place } from '../lib/router';
import { Instance } from './instance';
import { Launch } from './launch';
import { Instances } from './list';

export default function Page() {
	const at = place.use().parts[1];
	if (at === 'launch') {
		return <Launch />;
	}
	return at ? <Instance key={at} id={at} /> : <Instances />;
}
