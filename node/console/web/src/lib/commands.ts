import { isDoc } from './doc';
import { store } from './store';

// Command is a command line that does what the console has just done.
export interface Command {
	text: string;
	at: number;
}

const most = 50;

// commands has the changes of this visit, the last one first.
export const commands = store<Command[]>([]);

export function noteCommand(text: string): void {
	commands.set((all) => [{ text, at: Date.now() }, ...all].slice(0, most));
}

const readers = /^(Describe|Filter|Get|List|Head|Lookup|Simulate|Decode|Search)/;

// noteCall notes the aws command of a call that may have changed something.
export function noteCall(op: string, input: unknown): void {
	if (!readers.test(op.split('/')[1] ?? '')) {
		noteCommand(awsCommand(op, input));
	}
}

// The names of services in the aws CLI, where they are not the signing names.
const cliNames: Record<string, string> = {
	s3: 's3api',
	elasticloadbalancing: 'elbv2',
	monitoring: 'cloudwatch',
	tagging: 'resourcegroupstaggingapi',
};

// Some commands of the aws CLI have other arguments than their operations.
const otherwise: Record<string, (input: Record<string, unknown>) => Record<string, unknown>> = {
	'ec2/RunInstances': ({ MinCount, MaxCount, UserData, ...rest }) => ({
		...rest,
		Count: MinCount === MaxCount ? MaxCount : `${MinCount}:${MaxCount}`,
		UserData: UserData && utf8(String(UserData)), // the CLI encodes it
	}),
	'ssm/PutParameter': (input) => (input.Type === 'SecureString' ? { ...input, Value: '…' } : input),
	'acm/ImportCertificate': (input) => ({ ...input, Certificate: 'fileb://certificate.pem' }), // the text may include the key
	'iam/CreateVirtualMFADevice': (input) => ({ ...input, Outfile: 'qr.png', BootstrapMethod: 'QRCodePNG' }),
};

// utf8 returns the text that has been encoded in Base64.
function utf8(base64: string): string {
	return new TextDecoder().decode(Uint8Array.from(atob(base64), (c) => c.charCodeAt(0)));
}

const widest = 100; // characters of a command that stays in one line

const secret = /password|secret(?!id$)|privatekey/i;

// awsCommand returns the aws command for a call.
export function awsCommand(op: string, input: unknown): string {
	const [service = '', operation = ''] = op.split('/');
	const parts = [['aws', cliNames[service] ?? service, kebab(operation)].join(' ')];
	const add = (...words: string[]) => parts.push(words.join(' '));
	const given = isDoc(input) ? input : {};
	for (const [name, value] of Object.entries(otherwise[op]?.(given) ?? given)) {
		if (value === undefined || value === null || value === '') {
			continue;
		}
		const flag = `--${kebab(name)}`;
		if (typeof value === 'boolean') {
			add(value ? flag : `--no-${kebab(name)}`);
		} else if (secret.test(name)) {
			add(flag, "'…'");
		} else if (Array.isArray(value) && value.length && value.every((v) => typeof v !== 'object')) {
			add(flag, ...value.map((v) => quoted(String(v))));
		} else {
			add(flag, quoted(typeof value === 'object' ? JSON.stringify(value) : String(value)));
		}
	}
	const line = parts.join(' ');
	return line.length > widest ? parts.join(' \\\n  ') : line;
}

// kebab spells a name as the aws CLI does: DescribeDBInstances is describe-db-instances.
export function kebab(name: string): string {
	return name
		.replace(/ARNs$/, 'Arns')
		.replace(/([A-Z]+)([A-Z][a-z])/g, '$1-$2')
		.replace(/([a-z\d])([A-Z])/g, '$1-$2')
		.toLowerCase();
}

// quoted returns a word for a POSIX shell.
export function quoted(word: string): string {
	return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}
