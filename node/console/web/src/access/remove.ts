// IAM deletes only what nothing refers to. Each function here reads those references and plans their removal. Ways to
// sign in go before policies, so that nobody acts without a Deny statement in between.
import { attempt, call, every, session } from '../lib/api';
import { apply, type Change, change, except } from '../lib/changes';
import { access } from '../text';
import { attach, attachedTo, deleteInline, detach, type Entity, inline, inlineOf, putInline } from './entity';

const detachment = (e: Entity, arn: string): Change => ({ ...detach(e, arn), undo: attach(e, arn).run });

async function policyRemovals(e: Entity): Promise<Change[]> {
	const changes = (await attachedTo(e)).map((p) => detachment(e, p.arn));
	for (const name of await inlineOf(e)) {
		changes.push({ ...deleteInline(e, name), undo: putInline(e, name, await inline(e, name)).run });
	}
	return changes;
}

function memberRemoval(GroupName = '', UserName = ''): Change {
	const member = { GroupName, UserName };
	return change('iam/RemoveUserFromGroup', member, change('iam/AddUserToGroup', member));
}

// deviceRemoval deactivates and deletes an MFA device. An earlier attempt may have deactivated it already.
export function deviceRemoval(UserName: string, SerialNumber = ''): Change[] {
	const deactivate = change('iam/DeactivateMFADevice', { UserName, SerialNumber });
	return [
		{ ...deactivate, run: () => deactivate.run().catch(except(/^NoSuchEntity$/)) },
		change('iam/DeleteVirtualMFADevice', { SerialNumber }),
	];
}

export async function removeUser(UserName: string): Promise<void> {
	const user = { UserName };
	const [about, keys, groups, profile, devices, ssh, certificates, credentials] = await Promise.all([
		call('iam/GetUser', user),
		every('iam/ListAccessKeys', user, 'AccessKeyMetadata'),
		every('iam/ListGroupsForUser', user, 'Groups'),
		call('iam/GetLoginProfile', user).catch(except(/^NoSuchEntity$/)),
		every('iam/ListMFADevices', user, 'MFADevices'),
		every('iam/ListSSHPublicKeys', user, 'SSHPublicKeys'),
		every('iam/ListSigningCertificates', user, 'Certificates'),
		every('iam/ListServiceSpecificCredentials', user, 'ServiceSpecificCredentials'),
	]);
	if (about.User?.Arn === session.get()?.arn) {
		throw new Error(access.deleteSelf); // the permission to finish would go with the first policy
	}
	await apply([
		...(profile ? [change('iam/DeleteLoginProfile', user)] : []),
		...keys.map(({ AccessKeyId = '' }) => change('iam/DeleteAccessKey', { UserName, AccessKeyId })),
		...ssh.map(({ SSHPublicKeyId = '' }) => change('iam/DeleteSSHPublicKey', { UserName, SSHPublicKeyId })),
		...certificates.map(({ CertificateId = '' }) => change('iam/DeleteSigningCertificate', { UserName, CertificateId })),
		...credentials.map(({ ServiceSpecificCredentialId = '' }) =>
			change('iam/DeleteServiceSpecificCredential', { UserName, ServiceSpecificCredentialId }),
		),
		...devices.flatMap((d) => deviceRemoval(UserName, d.SerialNumber)),
		...groups.map((g) => memberRemoval(g.GroupName, UserName)),
		...(await policyRemovals({ kind: 'user', name: UserName })),
		change('iam/DeleteUser', user),
	]);
}

export async function removeGroup(GroupName: string): Promise<void> {
	const members = await every('iam/GetGroup', { GroupName }, 'Users');
	if (members.some((u) => u.Arn === session.get()?.arn)) {
		throw new Error(access.deleteOwnGroup);
	}
	await apply([
		...members.map((u) => memberRemoval(GroupName, u.UserName)),
		...(await policyRemovals({ kind: 'group', name: GroupName })),
		change('iam/DeleteGroup', { GroupName }),
	]);
}

export async function removeRole(RoleName: string): Promise<void> {
	if (session.get()?.arn?.includes(`:assumed-role/${RoleName}/`)) {
		throw new Error(access.deleteSelf);
	}
	const profiles = await every('iam/ListInstanceProfilesForRole', { RoleName }, 'InstanceProfiles').catch(
		except(/^NoSuchEntity$/),
	);
	const changes = (profiles ?? []).map(({ InstanceProfileName = '' }) => {
		const member = { InstanceProfileName, RoleName };
		return change('iam/RemoveRoleFromInstanceProfile', member, change('iam/AddRoleToInstanceProfile', member));
	});
	if (profiles) {
		changes.push(...(await policyRemovals({ kind: 'role', name: RoleName })), change('iam/DeleteRole', { RoleName }));
	}
	// The console creates a profile with the role's name. It goes last because instances refer to it by its ID.
	const own = { InstanceProfileName: RoleName };
	const profile = (await attempt('iam/GetInstanceProfile', own))?.InstanceProfile;
	if (profile && (profile.Roles ?? []).every((r) => r.RoleName === RoleName)) {
		changes.push(change('iam/DeleteInstanceProfile', own));
	}
	await apply(changes);
}

export async function removePolicy(PolicyArn: string): Promise<void> {
	const policy = { PolicyArn };
	const [about, users, groups, roles, versions] = await Promise.all([
		call('iam/GetPolicy', policy),
		every('iam/ListEntitiesForPolicy', policy, 'PolicyUsers'),
		every('iam/ListEntitiesForPolicy', policy, 'PolicyGroups'),
		every('iam/ListEntitiesForPolicy', policy, 'PolicyRoles'),
		every('iam/ListPolicyVersions', policy, 'Versions'),
	]);
	if (about.Policy?.PermissionsBoundaryUsageCount) {
		throw new Error(access.isBoundary);
	}
	await apply([
		...users.map((u) => detachment({ kind: 'user', name: u.UserName ?? '' }, PolicyArn)),
		...groups.map((g) => detachment({ kind: 'group', name: g.GroupName ?? '' }, PolicyArn)),
		...roles.map((r) => detachment({ kind: 'role', name: r.RoleName ?? '' }, PolicyArn)),
		...versions
			.filter((v) => !v.IsDefaultVersion)
			.map(({ VersionId = '' }) => change('iam/DeletePolicyVersion', { PolicyArn, VersionId })),
		change('iam/DeletePolicy', policy),
	]);
}
