// The listeners and rules on the page of a load balancer.

import type {
	ElasticloadbalancingRuleCondition as Condition,
	ElasticloadbalancingListener as Listener,
	ElasticloadbalancingLoadBalancer as LoadBalancer,
	ElasticloadbalancingRule as Rule,
	ElasticloadbalancingAction as RuleAction,
} from '../api.gen';
import { call, every } from '../lib/api';
import { type Action, destructive, form } from '../resource/action';
import { linkColumn } from '../resource/columns';
import { Inline, Integer, SelectOne } from '../resource/fields';
import { Section } from '../resource/list';
import { elb as t } from '../text';
import { Choice } from '../ui/form';
import { certificateOptions } from './certificates';
import { httpProtocols, isApplication, nameInARN, networkProtocols, targetGroupOptions } from './elb';
import type { Options } from './options';
import { ruleForm } from './ruleform';

const listListeners = ({ LoadBalancerArn }: LoadBalancer, signal: AbortSignal) =>
	every('elasticloadbalancing/DescribeListeners', { LoadBalancerArn }, 'Listeners', signal);

const nameOf = (l: Listener) => `${l.Protocol}:${l.Port}`;
const usesTLS = (protocol: string) => protocol === 'HTTPS' || protocol === 'TLS';
const groupsOf = (actions?: RuleAction[]) => actions?.[0]?.ForwardConfig?.TargetGroups ?? [];
const groupNames = (actions?: RuleAction[]) => groupsOf(actions).map((g) => nameInARN(g.TargetGroupArn));

function describeAction(actions?: RuleAction[]): string {
	const { RedirectConfig: to, FixedResponseConfig: fixed } = actions?.[0] ?? {};
	if (to) {
		return t.redirect(
			`${to.Protocol?.toLowerCase()}://${to.Host}:${to.Port}${to.Path}${to.Query ? `?${to.Query}` : ''}`,
		);
	}
	return fixed ? t.fixedResponse(fixed.StatusCode) : t.forward(groupsOf(actions).map((g) => g.Weight));
}

function describeCondition(c: Condition): string {
	const text = c.HostHeaderConfig ?? c.PathPatternConfig ?? c.HttpHeaderConfig;
	const values = [
		(text ?? c.HttpRequestMethodConfig ?? c.SourceIpConfig)?.Values,
		text?.RegexValues,
		c.QueryStringConfig?.Values?.map((pair) => `${pair.Key ?? '*'}=${pair.Value}`),
	].flatMap((list) => list ?? []);
	return `${c.HttpHeaderConfig?.HttpHeaderName ?? c.Field}: ${values.join(', ')}`;
}

export function Listeners({ balancer }: { balancer: LoadBalancer }) {
	return (
		<>
			<Section<Listener>
				title={t.listeners}
				rows={(signal) => listListeners(balancer, signal)}
				id={(l) => l.ListenerArn ?? ''}
				empty={t.noListeners}
				columns={[
					{ name: t.protocolPort, value: nameOf },
					{ name: t.defaultAction, value: (l) => describeAction(l.DefaultActions), wide: true },
					linkColumn(t.groups.noun, 'target-groups', (l) => groupNames(l.DefaultActions)),
					{ name: t.securityPolicy, value: (l) => l.SslPolicy, wide: true },
				]}
				actions={[listenerForm(balancer)]}
				rowActions={(l) => [
					listenerForm(balancer, l),
					destructive(t.deleteListener, t.deleteListenerWarning(l.Port), () =>
						call('elasticloadbalancing/DeleteListener', { ListenerArn: l.ListenerArn ?? '' }),
					),
				]}
			/>
			{isApplication(balancer) && <Rules balancer={balancer} />}
		</>
	);
}

async function listRules(balancer: LoadBalancer, signal: AbortSignal) {
	const lists = (await listListeners(balancer, signal)).map(async (l) => {
		const rules = await every('elasticloadbalancing/DescribeRules', { ListenerArn: l.ListenerArn }, 'Rules', signal);
		return rules.filter((r) => !r.IsDefault).map((r) => ({ ...r, listener: nameOf(l) }));
	});
	return (await Promise.all(lists)).flat();
}

function Rules({ balancer }: { balancer: LoadBalancer }) {
	const listeners: Options = async (signal) =>
		(await listListeners(balancer, signal)).map((l) => [l.ListenerArn ?? '', nameOf(l)]);
	return (
		<Section<Rule & { listener: string }>
			title={t.rules}
			rows={(signal) => listRules(balancer, signal)}
			id={(r) => r.RuleArn ?? ''}
			empty={t.noRules}
			actions={[ruleForm(balancer, listeners)]}
			rowActions={(r) => [
				ruleForm(balancer, listeners, r),
				destructive(t.deleteRule, t.deleteRuleWarning, () =>
					call('elasticloadbalancing/DeleteRule', { RuleArn: r.RuleArn ?? '' }),
				),
			]}
			columns={[
				{ name: t.listener, value: (r) => r.listener },
				{ name: t.priority, value: (r) => Number(r.Priority) },
				{ name: t.conditions, value: (r) => r.Conditions?.map(describeCondition).join('; ') },
				{ name: t.action, value: (r) => describeAction(r.Actions), wide: true },
				{ ...linkColumn(t.groups.noun, 'target-groups', (r: Rule) => groupNames(r.Actions)), wide: true },
			]}
		/>
	);
}

function listenerForm(balancer: LoadBalancer, old?: Listener): Action {
	const http = isApplication(balancer);
	// The form can only express forwarding to one group. It leaves other actions as they are.
	const group = old?.DefaultActions?.[0]?.TargetGroupArn ?? '';
	return form({
		name: old ? t.editListener : t.addListener,
		edits: Boolean(old),
		initial: {
			protocol: old?.Protocol ?? (http ? 'HTTP' : 'TCP'),
			port: String(old?.Port ?? 80),
			certificate: old?.Certificates?.[0]?.CertificateArn ?? '',
			group,
		},
		fields: (bind, v) => (
			<>
				<Inline>
					<Choice label={t.protocol} options={http ? httpProtocols : networkProtocols} {...bind('protocol')} />
					<Integer label={t.port} {...bind('port')} />
				</Inline>
				{usesTLS(v.protocol) && (
					<SelectOne
						label={t.certificate}
						hint={t.certificateHint}
						options={certificateOptions}
						{...bind('certificate')}
					/>
				)}
				{(!old || group) && (
					<SelectOne
						label={t.groups.noun}
						options={targetGroupOptions({ vpc: balancer.VpcId, http })}
						{...bind('group')}
					/>
				)}
			</>
		),
		submit: (v) => {
			const forward = [{ Type: 'forward', TargetGroupArn: v.group }];
			const listener = {
				Protocol: v.protocol,
				Port: Number(v.port),
				DefaultActions: old?.DefaultActions && v.group === group ? old.DefaultActions : forward,
				...(usesTLS(v.protocol) && {
					Certificates: [{ CertificateArn: v.certificate }],
					// The API's default policy still allows TLS 1.0.
					SslPolicy: old?.SslPolicy ?? 'ELBSecurityPolicy-TLS13-1-2-2021-06',
				}),
			};
			return old
				? call('elasticloadbalancing/ModifyListener', { ListenerArn: old.ListenerArn ?? '', ...listener })
				: call('elasticloadbalancing/CreateListener', { LoadBalancerArn: balancer.LoadBalancerArn ?? '', ...listener });
		},
	});
}
