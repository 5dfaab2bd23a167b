import { place } from '../lib/router';
import { Bucket } from './bucket';
import { Buckets } from './buckets';
import { Uploads } from './uploads';

export default function Objects() {
	const name = place.use().parts[1];
	return (
		<>
			{name ? <Bucket key={name} name={name} /> : <Buckets />}
			<Uploads />
		</>
	);
}
