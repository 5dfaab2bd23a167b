# Adds what is new in 0.3.0, and the services that the earlier scripts lack. It reads the output of fill-0.2.0.py and
# prints it with more members. check-0.3.0.txt reads all of it back.
import base64, datetime, json, sys, time
import boto3

def client(service):
    return boto3.client(service, endpoint_url='http://%s:9999' % sys.argv[1], region_name='eu-west-1',
        aws_access_key_id='AKIARELEASED000000001', aws_secret_access_key='released-secret-key-0123456789abcdefghij')

def allow(principal, action, **more):
    return json.dumps({'Version': '2012-10-17', 'Statement': [
        {'Effect': 'Allow', 'Principal': {'Service': principal}, 'Action': action, **more}]})

made = json.load(sys.stdin)
values = made['values'] = {}
tags = [{'Key': 'release', 'Value': '0.3.0'}]

kms = client('kms')
values['signer'] = kms.create_key(KeySpec='ECC_NIST_P256', KeyUsage='SIGN_VERIFY')['KeyMetadata']['Arn']
values['signature'] = base64.b64encode(
    kms.sign(KeyId=values['signer'], Message=b'released', SigningAlgorithm='ECDSA_SHA_256')['Signature']).decode()
kms.create_grant(KeyId=values['signer'], GranteePrincipal='arn:aws:iam::111122223333:role/job', Operations=['Sign'])
key = kms.create_key()['KeyMetadata']['Arn']

secrets = client('secretsmanager')
secrets.create_secret(Name='released', SecretString='first', KmsKeyId=key, Tags=tags)
secrets.put_secret_value(SecretId='released', SecretString='second')

sqs = client('sqs')
def queue(name, **attributes):
    return sqs.create_queue(QueueName=name, Attributes={'MessageRetentionPeriod': '1209600', **attributes})['QueueUrl']
sqs.send_message(QueueUrl=queue('large', KmsMasterKeyId=key), MessageBody='x' * 20000,
    MessageAttributes={'n': {'DataType': 'Number', 'StringValue': '7'}})
fifo = queue('ordered.fifo', FifoQueue='true', ContentBasedDeduplication='true')
for body in 'deleted', 'first', 'second':
    sqs.send_message(QueueUrl=fifo, MessageBody=body, MessageGroupId='g')
sqs.delete_message(QueueUrl=fifo, ReceiptHandle=sqs.receive_message(QueueUrl=fifo)['Messages'][0]['ReceiptHandle'])

sns = client('sns')
queue('notified', Policy=allow('sns.amazonaws.com', 'sqs:SendMessage', Resource='*'))
values['topic'] = sns.create_topic(Name='released')['TopicArn']
values['subscription'] = sns.subscribe(TopicArn=values['topic'], Protocol='sqs',
    Endpoint='arn:aws:sqs:eu-west-1:111122223333:notified',
    Attributes={'RawMessageDelivery': 'true', 'FilterPolicy': '{"kind": ["order"]}'})['SubscriptionArn']

logs = client('logs')
logs.create_log_group(logGroupName='released')
logs.put_metric_filter(logGroupName='released', filterName='errors', filterPattern='ERROR',
    metricTransformations=[{'metricName': 'errors', 'metricNamespace': 'Released', 'metricValue': '1'}])
logs.create_log_stream(logGroupName='released', logStreamName='s')
for message in 'ERROR first', 'y' * 20000:
    logs.put_log_events(logGroupName='released', logStreamName='s',
        logEvents=[{'timestamp': int(time.time() * 1000), 'message': message}])

ec2 = client('ec2')
vpc = ec2.create_vpc(CidrBlock='10.3.0.0/16')['Vpc']['VpcId']
subnets = [ec2.create_subnet(VpcId=vpc, CidrBlock='10.3.%d.0/24' % i, AvailabilityZone='eu-west-1' + zone)['Subnet']['SubnetId']
    for i, zone in enumerate('ab')]

acm = client('acm')
values['certificate'] = acm.request_certificate(DomainName='shop.internal', ValidationMethod='DNS')['CertificateArn']

elb = client('elbv2')
targets = elb.create_target_group(Name='released', Protocol='HTTP', Port=80, VpcId=vpc)['TargetGroups'][0]['TargetGroupArn']
balancer = elb.create_load_balancer(Name='released', Scheme='internal', Subnets=subnets)['LoadBalancers'][0]['LoadBalancerArn']
values['listener'] = elb.create_listener(LoadBalancerArn=balancer, Protocol='HTTP', Port=80,
    DefaultActions=[{'Type': 'forward', 'TargetGroupArn': targets}])['Listeners'][0]['ListenerArn']
elb.create_rule(ListenerArn=values['listener'], Priority=5, Conditions=[{'Field': 'path-pattern', 'Values': ['/old/*']}],
    Actions=[{'Type': 'fixed-response', 'FixedResponseConfig': {'StatusCode': '410', 'ContentType': 'text/plain'}}])

values['zone'] = made['zone']
client('route53').change_resource_record_sets(HostedZoneId=made['zone'], ChangeBatch={'Changes': [{'Action': 'CREATE',
    'ResourceRecordSet': {'Name': 'www.released.test', 'Type': 'A', 'TTL': 60, 'SetIdentifier': 'blue', 'Weight': 3,
        'ResourceRecords': [{'Value': '10.3.0.9'}]}}]})

scaling = client('autoscaling')
scaling.create_launch_configuration(LaunchConfigurationName='released', ImageId=made['image'], InstanceType='t3.nano')
scaling.create_auto_scaling_group(AutoScalingGroupName='released', LaunchConfigurationName='released', MinSize=0, MaxSize=2,
    VPCZoneIdentifier=subnets[0], TargetGroupARNs=[targets])

role = client('iam').create_role(RoleName='snapshots', AssumeRolePolicyDocument=allow('dlm.amazonaws.com', 'sts:AssumeRole'))
client('dlm').create_lifecycle_policy(Description='released', State='DISABLED', ExecutionRoleArn=role['Role']['Arn'],
    PolicyDetails={'ResourceTypes': ['VOLUME'], 'TargetTags': tags,
        'Schedules': [{'Name': 's', 'CreateRule': {'Interval': 24, 'IntervalUnit': 'HOURS'}, 'RetainRule': {'Count': 1}}]})
client('rbin').create_rule(ResourceType='EBS_SNAPSHOT', RetentionPeriod={'RetentionPeriodValue': 3, 'RetentionPeriodUnit': 'DAYS'})

rds = client('rds')
rds.create_db_subnet_group(DBSubnetGroupName='released', DBSubnetGroupDescription='released', SubnetIds=subnets)
rds.create_db_parameter_group(DBParameterGroupName='released', DBParameterGroupFamily='postgres17', Description='released')
rds.modify_db_parameter_group(DBParameterGroupName='released',
    Parameters=[{'ParameterName': 'work_mem', 'ParameterValue': '8192', 'ApplyMethod': 'immediate'}])
rds.create_db_instance(DBInstanceIdentifier='released', Engine='postgres', DBInstanceClass='db.t3.nano', AllocatedStorage=5,
    MasterUsername='shop', ManageMasterUserPassword=True, DBSubnetGroupName='released', DBParameterGroupName='released')

made['time'] = datetime.datetime.now(datetime.timezone.utc).isoformat()
print(json.dumps(made))
