import { useEffect, useState } from 'preact/hooks';
import { ask } from '../lib/api';
import { Notice } from './basic';

export type PolicyKind = 'identity' | 'trust' | 'resource' | 'key' | 'endpoint';

const pause = 400; // ms without typing before the node is asked

// usePolicyCheck asks the node whether a policy can be used, and returns what is wrong with it, "" for nothing.
export function usePolicyCheck(document: string | undefined, kind: PolicyKind): string {
	const [problem, set] = useState('');
	useEffect(() => {
		if (document === undefined) {
			set('');
			return;
		}
		const control = new AbortController();
		const timer = setTimeout(() => {
			ask<{ Problem: string; Value: string }>('POST', 'policy', { Kind: kind, Document: document }, control.signal).then(
				(r) => set([r.Problem, r.Value].filter(Boolean).join(' ')),
				() => undefined, // the service checks it again when it is saved
			);
		}, pause);
		return () => {
			clearTimeout(timer);
			control.abort();
		};
	}, [document, kind]);
	return problem;
}

export function PolicyProblem({ problem }: { problem: string }) {
	return problem ? (
		<Notice tone="warn">
			<p>{problem}</p>
		</Notice>
	) : null;
}
