import { Failure, Notice } from '../ui/basic';
import { type Action, ActionButtons } from './action';
import { ifAllowed, type Loader, useResource } from './load';

// Obstacle is a missing rule or policy that keeps a resource from working, with the action that adds it.
export interface Obstacle {
	problem: string;
	fix: Action;
}

// Obstacles shows nothing to a user who may not read what it would have to check.
export function Obstacles({ find }: { find: Loader<Obstacle[]> }) {
	const { data, error } = useResource((signal) => ifAllowed(find(signal)));
	return (
		<>
			<Failure of={error} />
			{data?.map(({ problem, fix }) => (
				<Notice key={problem} tone="warn">
					<p class="row">
						{problem} <ActionButtons actions={[fix]} />
					</p>
				</Notice>
			))}
		</>
	);
}
