export const connectivity = {
	description: (name: string) => `Access to ${name}`,
	effect: (ports: string, source: string) => `This adds a new security group that allows port ${ports} from ${source}.`,
	databaseClosed: 'The security groups of this database admit no instance.',
	allowVPC: 'Allow access from the VPC',
	listenersClosed: (ports: string) => `The security groups of this load balancer admit no client on port ${ports}.`,
	allowClients: 'Allow client traffic',
	targetsClosed: (n: number, group: string, port: string) =>
		`Security groups block port ${port} of ${n === 1 ? 'an instance' : `${n} instances`} in ${group}.`,
	allowBalancer: 'Allow load balancer traffic',
	queueClosed: (queue: string) => `The policy of the queue ${queue} does not allow messages from this topic.`,
	allowDelivery: 'Allow delivery',
	deliveryEffect: "This adds a statement to the queue's policy that allows sqs:SendMessage for this topic only.",
};
