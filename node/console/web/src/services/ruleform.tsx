import type {
	ElasticloadbalancingLoadBalancer as LoadBalancer,
	ElasticloadbalancingRule as Rule,
	ElasticloadbalancingAction as RuleAction,
} from '../api.gen';
import { call } from '../lib/api';
import { apply, type Change, change } from '../lib/changes';
import { type Action, form } from '../resource/action';
import { Integer, type Option, SelectOne } from '../resource/fields';
import { elb as t } from '../text';
import { Choice, Text } from '../ui/form';
import { targetGroupOptions } from './elb';
import type { Options } from './options';

function actionOf({ Type, group, StatusCode }: { Type: string; group: string; StatusCode: string }): RuleAction {
	if (Type === 'redirect') {
		return { Type, RedirectConfig: { Protocol: 'HTTPS', Port: '443', StatusCode: 'HTTP_301' } };
	}
	return Type === 'forward' ? { Type, TargetGroupArn: group } : { Type, FixedResponseConfig: { StatusCode } };
}

const condition = (Field: string, text: string) => (text.trim() ? [{ Field, Values: text.trim().split(/\s+/) }] : []);

// ruleForm edits hosts and paths. It keeps other conditions, and by default the action.
export function ruleForm(balancer: LoadBalancer, listeners: Options, old?: Rule): Action {
	const patterns = (field: string) => old?.Conditions?.find((c) => c.Field === field)?.Values?.join(' ') ?? '';
	const others =
		old?.Conditions?.filter((c) => !c.Values?.length).map(({ Values, RegexValues, ...rest }) => rest) ?? [];
	const keep: Option[] = old ? [['', t.keepAction]] : [];
	return form({
		name: old ? t.editRule : t.addRule,
		edits: Boolean(old),
		initial: {
			ListenerArn: '',
			priority: old?.Priority ?? '10',
			hosts: patterns('host-header'),
			paths: patterns('path-pattern'),
			Type: old ? '' : 'forward',
			group: '',
			StatusCode: '404',
		},
		fields: (bind, v) => (
			<>
				{!old && <SelectOne label={t.listener} options={listeners} {...bind('ListenerArn')} />}
				<Integer label={t.priority} hint={t.priorityHint} {...bind('priority')} />
				<Text label={t.hosts} placeholder="*.example.com" {...bind('hosts')} />
				<Text label={t.paths} hint={t.patternsHint} placeholder="/api/*" {...bind('paths')} />
				<Choice label={t.action} options={[...keep, ...Object.entries(t.ruleActions)]} {...bind('Type')} />
				{v.Type === 'forward' && (
					<SelectOne
						label={t.groups.noun}
						options={targetGroupOptions({ vpc: balancer.VpcId, http: true })}
						{...bind('group')}
					/>
				)}
				{v.Type === 'fixed-response' && <Integer label={t.statusCode} {...bind('StatusCode')} />}
			</>
		),
		submit: (v) => {
			const Conditions = [...condition('host-header', v.hosts), ...condition('path-pattern', v.paths), ...others];
			if (!old?.RuleArn) {
				const rule = { ListenerArn: v.ListenerArn, Priority: Number(v.priority), Conditions, Actions: [actionOf(v)] };
				return call('elasticloadbalancing/CreateRule', rule);
			}
			const { RuleArn } = old;
			const move = (to?: string, undo?: Change) =>
				change('elasticloadbalancing/SetRulePriorities', { RulePriorities: [{ RuleArn, Priority: Number(to) }] }, undo);
			return apply([
				...(v.priority === old.Priority ? [] : [move(v.priority, move(old.Priority))]),
				change('elasticloadbalancing/ModifyRule', { RuleArn, Conditions, ...(v.Type && { Actions: [actionOf(v)] }) }),
			]);
		},
	});
}
