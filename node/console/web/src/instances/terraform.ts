import type { In } from '../lib/api';

// text returns a string of HCL. Braces after $ and % would be read as expressions, and HCL has fewer escapes than JSON.
function text(s: string): string {
	return JSON.stringify(s)
		.replace(/([$%])\{/g, '$1$1{')
		.replace(/\\./g, (pair) => ({ '\\b': '\\u0008', '\\f': '\\u000c' })[pair] ?? pair);
}

// terraform returns the resource that launches the same instances. open is the group to be made for them, which lets everybody reach SSH.
export function terraform(input: In<'ec2/RunInstances'>, script: string, open?: In<'ec2/CreateSecurityGroup'>): string {
	const lines: string[] = [];
	const add = (name: string, value: string | number | boolean | undefined, depth = 1) => {
		if (value !== undefined && value !== '') {
			lines.push(`${'  '.repeat(depth)}${name} = ${typeof value === 'string' ? text(value) : value}`);
		}
	};
	const tags = input.TagSpecifications?.[0]?.Tags ?? [];
	const name = tags.find((t) => t.Key === 'Name')?.Value ?? 'instance';
	const count = input.MaxCount;
	if (count > 1) {
		add('count', count);
	}
	add('ami', input.ImageId);
	add('instance_type', input.InstanceType);
	add('key_name', input.KeyName);
	add('monitoring', input.Monitoring?.Enabled);
	add('subnet_id', input.SubnetId);
	if (open) {
		lines.push(`  vpc_security_group_ids = [aws_security_group.${open.GroupName}.id]`);
	} else if (input.SecurityGroupIds?.length) {
		lines.push(`  vpc_security_group_ids = [${input.SecurityGroupIds.map(text).join(', ')}]`);
	}
	const disk = input.BlockDeviceMappings?.[0]?.Ebs;
	if (disk) {
		lines.push('  root_block_device {');
		add('volume_size', disk.VolumeSize, 2);
		add('encrypted', disk.Encrypted, 2);
		lines.push('  }');
	}
	add('user_data', script);
	if (tags.length) {
		lines.push(`  tags = { ${tags.map((t) => `${text(t.Key ?? '')} = ${text(t.Value ?? '')}`).join(', ')} }`);
	}
	const label = name
		.toLowerCase()
		.replace(/[^a-z0-9_]+/g, '_')
		.replace(/^(\d|$)/, 'i$1');
	const resource = `resource "aws_instance" "${label}" {\n${lines.join('\n')}\n}`;
	return open ? `${securityGroup(open)}\n\n${resource}` : resource;
}

function securityGroup(g: In<'ec2/CreateSecurityGroup'>): string {
	return `resource "aws_security_group" "${g.GroupName}" {
  name = ${text(g.GroupName ?? '')}
  description = ${text(g.Description ?? '')}
  vpc_id = ${text(g.VpcId ?? '')}
  ingress {
    protocol = "tcp"
    from_port = 22
    to_port = 22
    cidr_blocks = ["0.0.0.0/0"]
  }
  egress {
    protocol = "-1"
    from_port = 0
    to_port = 0
    cidr_blocks = ["0.0.0.0/0"]
  }
}`;
}
