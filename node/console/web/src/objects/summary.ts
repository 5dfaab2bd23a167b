import { type Doc, docs, get } from '../lib/doc';
import { objects } from '../text';
import type { Tone } from '../ui/basic';

// Summary is the badge of a bucket's setting.
export interface Summary {
	text: string;
	tone: Tone;
}

const s = objects.summary;
const on: Summary = { text: objects.on, tone: 'good' };
const off: Summary = { text: objects.off, tone: 'plain' };
const plain = (text: string): Summary => ({ text, tone: 'plain' });
const warn = (text: string): Summary => ({ text, tone: 'warn' });

const blocks = ['BlockPublicAcls', 'IgnorePublicAcls', 'BlockPublicPolicy', 'RestrictPublicBuckets'];
const encryption = 'Rules.0.ApplyServerSideEncryptionByDefault.SSEAlgorithm';

const length = (value: unknown) => (Array.isArray(value) ? value.length : 0);
const activeRules = (doc: Doc) =>
	Array.from({ length: length(doc.Rules) }).filter((_, i) => get(doc, `Rules.${i}.Status`) === 'Enabled').length;
const enforced = (doc: Doc) => get(doc, 'Rules.0.ObjectOwnership') === 'BucketOwnerEnforced';
const retention = (doc: Doc, member: string) => get(doc, `Rule.DefaultRetention.${member}`);
const retentionDays = (doc: Doc) => Number(retention(doc, 'Days') ?? 0) + 365 * Number(retention(doc, 'Years') ?? 0);

// summarize says what a setting does. The presence of a document does not tell: it can turn the feature off.
export function summarize(id: string, doc: Doc | undefined): Summary {
	if (id === 'PublicAccess') {
		const count = blocks.filter((name) => doc?.[name] === true).length;
		return count === blocks.length ? on : warn(count === 0 ? objects.off : s.some(count, blocks.length));
	}
	if (id === 'Ownership') {
		return doc && enforced(doc) ? { text: s.noACLs, tone: 'good' } : plain(s.acls);
	}
	if (!doc) {
		return plain(objects.notSet);
	}
	switch (id) {
		case 'Versioning':
		case 'Acceleration':
			return doc.Status === 'Enabled' ? on : doc.Status === 'Suspended' ? warn(s.suspended) : off;
		case 'Encryption': {
			const algorithm = get(doc, encryption);
			return algorithm ? { text: algorithm === 'AES256' ? s.sseS3 : s.sseKMS, tone: 'good' } : off;
		}
		case 'Lifecycle':
		case 'Replication': {
			const [active, all] = [activeRules(doc), length(doc.Rules)];
			return active === 0 ? off : active === all ? on : warn(s.some(active, all));
		}
		case 'ObjectLock':
			return retentionDays(doc) > 0 ? on : plain(s.noRetention);
		case 'Notifications':
			return doc.EventBridgeConfiguration || Object.values(doc).some((list) => length(list) > 0) ? on : off;
		case 'RequestPayment':
			return plain(doc.Payer === 'Requester' ? s.requester : s.owner);
		case 'Tags':
			return plain(s.tags(length(doc.TagSet)));
		case 'Policy':
			return plain(s.set);
		default:
			return on;
	}
}

// weakens tells whether a change of a setting can remove a protection.
export function weakens(id: string, from: Doc, to: Doc): boolean {
	switch (id) {
		case 'PublicAccess':
			return blocks.some((name) => from[name] === true && to[name] !== true);
		case 'Versioning':
			return from.Status === 'Enabled' && to.Status !== 'Enabled';
		case 'Ownership':
			return enforced(from) && !enforced(to);
		case 'Encryption':
			return get(from, encryption) !== 'AES256' && get(from, encryption) !== get(to, encryption);
		case 'ObjectLock':
			return (
				retentionDays(to) < retentionDays(from) ||
				(retention(from, 'Mode') === 'COMPLIANCE' && retention(to, 'Mode') !== 'COMPLIANCE')
			);
		case 'Replication':
			return activeRules(to) < activeRules(from);
		case 'Logging':
			return Boolean(from.LoggingEnabled) && !to.LoggingEnabled;
		case 'Policy':
			return JSON.stringify(from) !== JSON.stringify(to);
		default:
			return false;
	}
}

// irreversible returns a warning if a setting deletes data, or locks it so that nobody can delete it.
export function irreversible(id: string, doc: Doc): string | undefined {
	const expires = (rule: Doc) => rule.Status === 'Enabled' && (rule.Expiration || rule.NoncurrentVersionExpiration);
	if (id === 'Lifecycle' && docs(doc.Rules).some(expires)) {
		return objects.expiryWarning;
	}
	return id === 'ObjectLock' && retention(doc, 'Mode') === 'COMPLIANCE' ? objects.complianceWarning : undefined;
}
