import { useState } from 'preact/hooks';
import type { IamEvaluationResult } from '../api.gen';
import { every } from '../lib/api';
import { useAction, useLoad } from '../lib/load';
import { access, words } from '../text';
import { Badge, Card } from '../ui/basic';
import { Choice, Form, Text } from '../ui/form';
import { Table } from '../ui/table';

// Simulator tells whether somebody may do something, and which policy decides.
export function Simulator() {
	const who = useLoad(async (signal) => {
		const [users, roles, groups] = await Promise.all([
			every('iam/ListUsers', {}, 'Users', signal),
			every('iam/ListRoles', {}, 'Roles', signal),
			every('iam/ListGroups', {}, 'Groups', signal),
		]);
		return [
			...users.map((u): [string, string] => [u.Arn ?? '', `${access.users}: ${u.UserName}`]),
			...groups.map((g): [string, string] => [g.Arn ?? '', `${access.groups}: ${g.GroupName}`]),
			...roles.map((r): [string, string] => [r.Arn ?? '', `${access.roles}: ${r.RoleName}`]),
		];
	}, []);
	const [arn, setArn] = useState('');
	const [actions, setActions] = useState('s3:GetObject, s3:PutObject');
	const [resource, setResource] = useState('*');
	const [results, setResults] = useState<IamEvaluationResult[]>();
	const chosen = arn || (who.data?.[0]?.[0] ?? '');
	const simulate = useAction(async () => {
		setResults(
			await every(
				'iam/SimulatePrincipalPolicy',
				{
					PolicySourceArn: chosen,
					ActionNames: actions
						.split(',')
						.map((a) => a.trim())
						.filter(Boolean),
					ResourceArns: [resource],
				},
				'EvaluationResults',
			),
		);
	});
	return (
		<div class="stack">
			<Card title={access.simulator}>
				<p class="quiet">{access.simulateHint}</p>
				<Form
					action={access.simulate}
					busy={simulate.busy}
					error={simulate.error ?? who.error}
					disabled={!chosen}
					send={() => void simulate.run()}
				>
					<div class="grid">
						<Choice label={access.who} value={chosen} set={setArn} options={who.data ?? []} />
						<Text label={access.actions} hint={access.actionsHint} value={actions} set={setActions} required />
						<Text label={access.resource} hint={access.resourceHint} value={resource} set={setResource} required />
					</div>
				</Form>
			</Card>
			{results && (
				<Table
					label={access.result}
					rows={results}
					id={(r) => `${r.EvalActionName} ${r.EvalResourceName}`}
					empty={<p>{words.none}</p>}
					columns={[
						{ name: access.action, value: (r) => r.EvalActionName },
						{
							name: access.result,
							value: (r) => r.EvalDecision,
							show: (r) => (
								<Badge tone={r.EvalDecision === 'allowed' ? 'good' : 'bad'}>
									{r.EvalDecision === 'allowed' ? access.allowed : access.denied}
								</Badge>
							),
						},
						{
							name: access.by,
							value: (r) => r.MatchedStatements?.map((s) => s.SourcePolicyId).join(', ') || access.byNothing,
						},
					]}
				/>
			)}
		</div>
	);
}
