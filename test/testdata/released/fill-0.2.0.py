# Adds what is new in 0.2.0 to a cluster that fill.py has filled. It reads fill.py's output and prints it with more members.
import base64, datetime, json, sys
import boto3

def client(service):
    return boto3.client(service, endpoint_url='http://%s:9999' % sys.argv[1], region_name='eu-west-1',
        aws_access_key_id='AKIARELEASED000000001', aws_secret_access_key='released-secret-key-0123456789abcdefghij')

made = json.load(sys.stdin)
s3, kms = client('s3'), client('kms')
key = kms.create_key()['KeyMetadata']['Arn']
made['ciphertext'] = base64.b64encode(kms.encrypt(KeyId=key, Plaintext=b'released', EncryptionContext={'k': 'v'})['CiphertextBlob']).decode()
s3.create_bucket(Bucket='versions', CreateBucketConfiguration={'LocationConstraint': 'eu-west-1'}, ObjectLockEnabledForBucket=True)
made['versions'] = [s3.put_object(Bucket='versions', Key='k', Body=b'version %d' % i, **more)['VersionId'] for i, more in enumerate([
    {'ObjectLockMode': 'COMPLIANCE', 'ObjectLockRetainUntilDate': datetime.datetime(2099, 1, 1)},
    {'ServerSideEncryption': 'AES256'},
    {'ServerSideEncryption': 'aws:kms', 'SSEKMSKeyId': key},
])]
s3.delete_object(Bucket='versions', Key='k')
client('ssm').put_parameter(Name='/released/secret', Value='released', Type='SecureString')
made['zone'] = client('route53').create_hosted_zone(Name='released.test', CallerReference='released', VPC={
    'VPCRegion': 'eu-west-1', 'VPCId': client('ec2').create_vpc(CidrBlock='10.9.0.0/16')['Vpc']['VpcId']})['HostedZone']['Id']
cloudwatch = client('cloudwatch')
cloudwatch.put_metric_data(Namespace='Released', MetricData=[{'MetricName': 'm', 'Value': 7}])
cloudwatch.put_metric_alarm(AlarmName='released', Namespace='Released', MetricName='m', Statistic='Sum', Period=60,
    EvaluationPeriods=1, Threshold=5, ComparisonOperator='GreaterThanThreshold')
print(json.dumps(made))
