import { call, every } from '../lib/api';
import { type Change, change } from '../lib/changes';

// Entity is what policies are attached to.
export interface Entity {
	kind: 'user' | 'group' | 'role';
	name: string;
}

export interface Attached {
	name: string;
	arn: string;
}

// The operations are named alike, but each takes the name in a member of its own.
export async function attachedTo({ kind, name }: Entity, signal?: AbortSignal): Promise<Attached[]> {
	const all =
		kind === 'user'
			? await every('iam/ListAttachedUserPolicies', { UserName: name }, 'AttachedPolicies', signal)
			: kind === 'group'
				? await every('iam/ListAttachedGroupPolicies', { GroupName: name }, 'AttachedPolicies', signal)
				: await every('iam/ListAttachedRolePolicies', { RoleName: name }, 'AttachedPolicies', signal);
	return all.map((p) => ({ name: p.PolicyName ?? '', arn: p.PolicyArn ?? '' }));
}

export function attach({ kind, name }: Entity, PolicyArn: string): Change {
	return kind === 'user'
		? change('iam/AttachUserPolicy', { UserName: name, PolicyArn })
		: kind === 'group'
			? change('iam/AttachGroupPolicy', { GroupName: name, PolicyArn })
			: change('iam/AttachRolePolicy', { RoleName: name, PolicyArn });
}

export function detach({ kind, name }: Entity, PolicyArn: string): Change {
	return kind === 'user'
		? change('iam/DetachUserPolicy', { UserName: name, PolicyArn })
		: kind === 'group'
			? change('iam/DetachGroupPolicy', { GroupName: name, PolicyArn })
			: change('iam/DetachRolePolicy', { RoleName: name, PolicyArn });
}

// inlineOf returns the names of the policies that belong to the entity alone.
export async function inlineOf({ kind, name }: Entity, signal?: AbortSignal): Promise<string[]> {
	return kind === 'user'
		? every('iam/ListUserPolicies', { UserName: name }, 'PolicyNames', signal)
		: kind === 'group'
			? every('iam/ListGroupPolicies', { GroupName: name }, 'PolicyNames', signal)
			: every('iam/ListRolePolicies', { RoleName: name }, 'PolicyNames', signal);
}

// inline returns the text of such a policy. IAM escapes it as in a URL.
export async function inline({ kind, name }: Entity, PolicyName: string): Promise<string> {
	const out =
		kind === 'user'
			? await call('iam/GetUserPolicy', { UserName: name, PolicyName })
			: kind === 'group'
				? await call('iam/GetGroupPolicy', { GroupName: name, PolicyName })
				: await call('iam/GetRolePolicy', { RoleName: name, PolicyName });
	return readable(out.PolicyDocument);
}

export function putInline({ kind, name }: Entity, PolicyName: string, PolicyDocument: string): Change {
	return kind === 'user'
		? change('iam/PutUserPolicy', { UserName: name, PolicyName, PolicyDocument })
		: kind === 'group'
			? change('iam/PutGroupPolicy', { GroupName: name, PolicyName, PolicyDocument })
			: change('iam/PutRolePolicy', { RoleName: name, PolicyName, PolicyDocument });
}

export function deleteInline({ kind, name }: Entity, PolicyName: string): Change {
	return kind === 'user'
		? change('iam/DeleteUserPolicy', { UserName: name, PolicyName })
		: kind === 'group'
			? change('iam/DeleteGroupPolicy', { GroupName: name, PolicyName })
			: change('iam/DeleteRolePolicy', { RoleName: name, PolicyName });
}

// readable returns a document as IAM answers it, in lines.
export function readable(document: string | undefined): string {
	const text = document?.startsWith('%') ? decodeURIComponent(document) : (document ?? '');
	try {
		return JSON.stringify(JSON.parse(text), null, 2);
	} catch {
		return text;
	}
}
