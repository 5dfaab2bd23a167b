//go:build system

package test

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	"golang.org/x/crypto/ssh"

	"hive/test/compat"
	"hive/test/rig"
)

// tenantWorld is an account in the isolation tests: its clients, and its resources by the names that the table uses.
type tenantWorld struct {
	who     string
	clients map[string]any // SDK clients by service
	has     map[string]string
	shared  map[string]string
}

// sdkClients returns one client for each service. They never retry.
func sdkClients(n *rig.Node, k key) map[string]any {
	cfg := aws.Config{
		Region: rig.Region, BaseEndpoint: aws.String(n.Endpoint()), HTTPClient: rig.WholeBodies{},
		Credentials: credentials.NewStaticCredentialsProvider(k.id, k.secret, ""),
		Retryer:     func() aws.Retryer { return aws.NopRetryer{} },
	}
	all := compat.Clients(cfg)
	cfg.HTTPClient = withoutAccount{}
	all["ec2"], all["s3control"] = ec2Client(n, k), s3control.NewFromConfig(cfg)
	return all
}

// withoutAccount removes the account from the host name. The client of S3 Control puts it there, but the nodes are
// reached by IP address.
type withoutAccount struct{}

func (withoutAccount) Do(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	req.Host = req.URL.Host
	_, req.URL.Host, _ = strings.Cut(req.Host, ".")
	return rig.WholeBodies{}.Do(req)
}

// callSDK calls a client's method with an input in decoded JSON. A stream is a string there.
func callSDK(ctx context.Context, client any, op string, input any) (string, error) {
	method := reflect.ValueOf(client).MethodByName(op)
	if !method.IsValid() {
		return "", fmt.Errorf("the SDK has no %s", op)
	}
	in := reflect.New(method.Type().In(1).Elem())
	members, _ := input.(map[string]any)
	for _, name := range []string{"Body", "BlockData"} {
		if body, ok := members[name].(string); ok {
			in.Elem().FieldByName(name).Set(reflect.ValueOf(strings.NewReader(body)))
			delete(members, name)
		}
	}
	if key, ok := members["KMSKeyArn"].(string); ok { // a member of a union, which JSON cannot tell
		in.Elem().FieldByName("ObjectEncryption").Set(reflect.ValueOf(&s3types.ObjectEncryptionMemberSSEKMS{Value: s3types.SSEKMSEncryption{KMSKeyArn: &key}}))
		delete(members, "KMSKeyArn")
	}
	raw, err := json.Marshal(input)
	if err != nil {
		return "", err
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(in.Interface()); err != nil {
		return "", fmt.Errorf("%s: %w", op, err)
	}
	got := method.Call([]reflect.Value{reflect.ValueOf(ctx), in})
	if err, ok := got[1].Interface().(error); ok {
		return "", err
	}
	return answerOf(got[0].Elem())
}

// answerOf returns an output as JSON. It reads a stream into a string, and removes the SDK's metadata.
func answerOf(v reflect.Value) (string, error) {
	out := map[string]any{}
	for i := range v.NumField() {
		f := v.Type().Field(i)
		if !f.IsExported() || f.Name == "ResultMetadata" {
			continue
		}
		out[f.Name] = v.Field(i).Interface()
		if stream, ok := out[f.Name].(io.ReadCloser); ok {
			raw, err := io.ReadAll(stream)
			if err = errors.Join(err, stream.Close()); err != nil {
				return "", err
			}
			out[f.Name] = fmt.Sprintf("%d bytes: %.2000s", len(raw), raw)
		}
	}
	raw, err := json.Marshal(out)
	return string(raw), err
}

// sharedValues returns the values for calls that belong to no account.
func sharedValues(t *testing.T) map[string]string {
	t.Helper()
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	public, err := ssh.NewPublicKey(&private.PublicKey)
	must(t, err)
	line := string(ssh.MarshalAuthorizedKey(public))
	subject := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "isolation"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, subject, subject, &private.PublicKey, private)
	must(t, err)
	crl, err := compat.EmptyCRL(*subject, private)
	must(t, err)
	block := strings.Repeat("b", 512<<10)
	sum := sha256.Sum256([]byte(block))
	values := map[string]string{
		"allow":  `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`,
		"trust":  `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"ec2.amazonaws.com"},"Action":"sts:AssumeRole"}]}`,
		"region": rig.Region, "zone": rig.Region + "a", "latest": "$Latest", "etag": `"f4c9385f1902f7334b00b9b4ecd164de"`, "thumb": strings.Repeat("ab", 20), "sshpub": line, "sshpub64": base64.StdEncoding.EncodeToString([]byte(line)),
		"pem": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), "block": block, "blocksum": base64.StdEncoding.EncodeToString(sum[:]),
		"pemkey": string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(private)})),
		"crl":    string(crl), "zoneb": rig.Region + "b",
		"saml": `<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="https://idp.example/metadata">` +
			`<IDPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol"><!--` + strings.Repeat("-=", 500) + `--></IDPSSODescriptor></EntityDescriptor>`,
	}
	for _, name := range []string{"pem", "pemkey"} {
		values[name+"blob"] = base64.StdEncoding.EncodeToString([]byte(values[name]))
	}
	return values
}

// step is a call that creates something. keep lists the values to keep and their paths in the answer:
// "UserArn=User.Arn".
type step struct{ service, op, input, keep string }

// tenantOf creates one resource of every kind in an account.
func tenantOf(ctx context.Context, nodes []*rig.Node, k key, account, name string, shared map[string]string, table *isolationTable) (*tenantWorld, error) {
	w := &tenantWorld{who: "root of " + name, clients: sdkClients(nodes[0], k), shared: shared, has: map[string]string{"Account": account, "Password": "Correct-Horse-9-" + name}}
	for _, kind := range append([]string{"User", "Bare", "Group", "Role", "Profile", "Certificate", "Alias", "Bucket", "AccessPoint", "KeyName", "Token", "TemplateName", "KeyAlias", "ScalingGroup", "Balancer", "Targets"}, table.names...) {
		w.has[kind] = "isolated-" + strings.ToLower(kind) + "-" + name
	}
	w.has["Source"] = w.has["Bucket"]
	for _, steps := range [][]step{identitySteps, computeSteps, templateSteps, networkSteps, table.steps} {
		for _, s := range steps {
			if err := w.do(ctx, s); err != nil {
				return nil, fmt.Errorf("%s: %s %s: %w", w.who, s.op, s.input, err)
			}
		}
	}
	w.has["VolumeArn"] = "arn:aws:ec2:" + rig.Region + ":" + account + ":volume/" + w.has["Volume"]
	return w, w.message(ctx, nodes[0])
}

// do executes a step. If the step waits for a state, do repeats it until that is reached.
func (w *tenantWorld) do(ctx context.Context, s step) error {
	if !strings.Contains(s.keep, ":") {
		return w.once(ctx, s)
	}
	return rig.Await(ctx, s.op, func(ctx context.Context) error { return w.once(ctx, s) })
}

func (w *tenantWorld) once(ctx context.Context, s step) error {
	out, err := w.call(ctx, s.service, s.op, s.input, nil)
	if err != nil {
		return err
	}
	var v any
	if err := json.Unmarshal([]byte(out), &v); err != nil {
		return err
	}
	for _, keep := range strings.Fields(s.keep) {
		name, path, _ := strings.Cut(keep, "=")
		got, err := at(v, path)
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		if name, want, ok := strings.Cut(name, ":"); ok { // for example State:completed
			if got != want {
				return fmt.Errorf("%s is %s", name, got)
			}
			continue
		}
		w.has[name] = strings.TrimSuffix(got, "::/56") // a VPC's IPv6 range, so that steps can name the ranges of its subnets
	}
	return nil
}

// at returns the string at a path in decoded JSON: "Instances.0.VpcId".
func at(v any, path string) (string, error) {
	for _, part := range strings.Split(path, ".") {
		switch x := v.(type) {
		case map[string]any:
			v = x[part]
		case []any:
			if len(x) == 0 {
				return "", fmt.Errorf("nothing at %s of %s", part, path)
			}
			v = x[0]
		}
	}
	s, ok := v.(string)
	if !ok || s == "" {
		return "", fmt.Errorf("nothing at %s", path)
	}
	return s, nil
}

var encoded = regexp.MustCompile(`authorization failure message: ([\w=-]+)`)

// message provokes a denial of a user without policies and keeps its encoded message.
func (w *tenantWorld) message(ctx context.Context, n *rig.Node) error {
	user := sdkClients(n, key{w.has["AccessKey"], w.has["secret"]})
	_, err := callSDK(ctx, user["ec2"], "DescribeVolumes", map[string]any{})
	delete(w.has, "secret")
	if err == nil {
		return errors.New("a user without a policy describes volumes")
	}
	found := encoded.FindStringSubmatch(err.Error())
	if found == nil {
		return fmt.Errorf("no encoded message: %w", err)
	}
	w.has["Message"] = found[1]
	return nil
}

// as returns the account with the clients of a new user who has all permissions.
func (w *tenantWorld) as(t *testing.T, n *rig.Node, name string) *tenantWorld {
	t.Helper()
	as := *w
	for _, s := range []step{
		{"iam", "CreateUser", `{"UserName":"` + name + `"}`, ""},
		{"iam", "AttachUserPolicy", `{"UserName":"` + name + `","PolicyArn":"arn:aws:iam::aws:policy/AdministratorAccess"}`, ""},
		{"iam", "CreateAccessKey", `{"UserName":"` + name + `"}`, "id=AccessKey.AccessKeyId secret=AccessKey.SecretAccessKey"},
	} {
		must(t, w.do(soon(t), s))
	}
	as.who, as.clients = name+" of "+w.who, sdkClients(n, key{w.has["id"], w.has["secret"]})
	return &as
}

// identitySteps create the resources of IAM and S3.
var identitySteps = []step{
	{"iam", "CreateUser", `{"UserName":"$User","Tags":[{"Key":"k","Value":"$User"}]}`, "UserArn=User.Arn UserID=User.UserId"},
	{"iam", "CreateUser", `{"UserName":"$Bare"}`, ""},
	{"iam", "CreateAccessKey", `{"UserName":"$User"}`, "AccessKey=AccessKey.AccessKeyId secret=AccessKey.SecretAccessKey"},
	{"iam", "CreateLoginProfile", `{"UserName":"$User","Password":"$Password"}`, ""},
	{"iam", "CreateGroup", `{"GroupName":"$Group"}`, "GroupArn=Group.Arn GroupID=Group.GroupId"},
	{"iam", "CreateRole", `{"RoleName":"$Role","AssumeRolePolicyDocument":"{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":\"$Account\"},\"Action\":\"sts:AssumeRole\"},{\"Effect\":\"Allow\",\"Principal\":{\"Service\":\"ec2.amazonaws.com\"},\"Action\":\"sts:AssumeRole\"}]}"}`, "RoleArn=Role.Arn RoleID=Role.RoleId Own=Role.Arn"},
	{"iam", "CreatePolicy", `{"PolicyName":"isolated","PolicyDocument":"$allow"}`, "Policy=Policy.Arn PolicyID=Policy.PolicyId"},
	{"iam", "CreateInstanceProfile", `{"InstanceProfileName":"$Profile"}`, "ProfileArn=InstanceProfile.Arn ProfileID=InstanceProfile.InstanceProfileId"},
	{"iam", "AddRoleToInstanceProfile", `{"InstanceProfileName":"$Profile","RoleName":"$Role"}`, ""},
	{"iam", "AddUserToGroup", `{"GroupName":"$Group","UserName":"$Bare"}`, ""},
	{"iam", "PutUserPolicy", `{"UserName":"$Bare","PolicyName":"inline","PolicyDocument":"$allow"}`, ""},
	{"iam", "PutGroupPolicy", `{"GroupName":"$Group","PolicyName":"inline","PolicyDocument":"$allow"}`, ""},
	{"iam", "PutRolePolicy", `{"RoleName":"$Role","PolicyName":"inline","PolicyDocument":"$allow"}`, ""},
	{"iam", "AttachRolePolicy", `{"RoleName":"$Role","PolicyArn":"$Policy"}`, ""},
	{"iam", "CreateOpenIDConnectProvider", `{"Url":"https://$Group.example.com","ClientIDList":["client"],"ThumbprintList":["$thumb"]}`, "OIDC=OpenIDConnectProviderArn"},
	{"iam", "CreateSAMLProvider", `{"Name":"$Group","SAMLMetadataDocument":"$saml"}`, "SAML=SAMLProviderArn"},
	{"iam", "EnableOutboundWebIdentityFederation", `{}`, "Issuer=IssuerIdentifier"},
	{"iam", "CreateVirtualMFADevice", `{"VirtualMFADeviceName":"$Group"}`, "MFA=VirtualMFADevice.SerialNumber"},
	{"iam", "UploadServerCertificate", `{"ServerCertificateName":"$Certificate","CertificateBody":"$pem","PrivateKey":"$pemkey"}`, "CertificateID=ServerCertificateMetadata.ServerCertificateId"},
	{"iam", "UploadSSHPublicKey", `{"UserName":"$User","SSHPublicKeyBody":"$sshpub"}`, "SSHKey=SSHPublicKey.SSHPublicKeyId"},
	{"iam", "UploadSigningCertificate", `{"UserName":"$User","CertificateBody":"$pem"}`, "Signing=Certificate.CertificateId"},
	{"iam", "CreateServiceSpecificCredential", `{"UserName":"$User","ServiceName":"codecommit.amazonaws.com"}`, "Credential=ServiceSpecificCredential.ServiceSpecificCredentialId"},
	{"iam", "CreateServiceLinkedRole", `{"AWSServiceName":"autoscaling.amazonaws.com","CustomSuffix":"$Group"}`, "Linked=Role.RoleName"},
	{"iam", "CreateServiceLinkedRole", `{"AWSServiceName":"autoscaling.amazonaws.com","CustomSuffix":"gone-$Group"}`, "Unlinked=Role.RoleName"},
	{"iam", "DeleteServiceLinkedRole", `{"RoleName":"$Unlinked"}`, "Task=DeletionTaskId"},
	{"iam", "GenerateServiceLastAccessedDetails", `{"Arn":"arn:aws:iam::$Account:user/$Bare"}`, "Job=JobId"},
	{"iam", "CreateAccountAlias", `{"AccountAlias":"$Alias"}`, ""},
	{"iam", "UpdateAccountPasswordPolicy", `{"MinimumPasswordLength":8}`, ""},
	{"iam", "GenerateCredentialReport", `{}`, ""},
	{"iam", "ListUsers", `{"MaxItems":1}`, "Marker=Marker"},
	{"s3", "CreateBucket", `{"Bucket":"$Bucket","CreateBucketConfiguration":{"LocationConstraint":"$region","Tags":[{"Key":"k","Value":"v"}]}}`, ""},
	{"s3", "CreateBucket", `{"Bucket":"$Bucket-more","CreateBucketConfiguration":{"LocationConstraint":"$region"}}`, ""},
	{"s3", "PutBucketPolicy", `{"Bucket":"$Bucket","Policy":"{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":\"$Account\"},\"Action\":\"s3:*\",\"Resource\":\"arn:aws:s3:::$Bucket/*\"}]}"}`, ""},
	{"s3", "PutBucketEncryption", `{"Bucket":"$Bucket","ServerSideEncryptionConfiguration":{"Rules":[{"ApplyServerSideEncryptionByDefault":{"SSEAlgorithm":"AES256"}}]}}`, ""},
	{"s3", "PutPublicAccessBlock", `{"Bucket":"$Bucket","PublicAccessBlockConfiguration":{"RestrictPublicBuckets":true}}`, ""},
	{"s3control", "CreateAccessPoint", `{"AccountId":"$Account","Name":"$AccessPoint","Bucket":"$Bucket"}`, ""},
	{"s3control", "PutAccessPointPolicy", `{"AccountId":"$Account","Name":"$AccessPoint","Policy":"{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":\"$Account\"},\"Action\":\"s3:GetObject\",\"Resource\":\"arn:aws:s3:$region:$Account:accesspoint/$AccessPoint/object/*\"}]}"}`, ""},
	{"s3control", "PutPublicAccessBlock", `{"AccountId":"$Account","PublicAccessBlockConfiguration":{"BlockPublicAcls":false}}`, ""},
	{"s3", "PutBucketOwnershipControls", `{"Bucket":"$Bucket","OwnershipControls":{"Rules":[{"ObjectOwnership":"ObjectWriter"}]}}`, ""},
	{"s3", "ListBuckets", `{"MaxBuckets":1}`, "Buckets=ContinuationToken"},
	{"s3", "PutObject", `{"Bucket":"$Bucket","Key":"k","Body":"$block"}`, ""},
	{"s3control", "CreateJob", `{"AccountId":"$Account","ClientRequestToken":"w","RoleArn":"$RoleArn","Priority":1,"Operation":{"S3DeleteObjectTagging":{}},"Report":{"Enabled":false},"Manifest":{"Spec":{"Format":"S3BatchOperations_CSV_20180820","Fields":["Bucket","Key"]},"Location":{"ObjectArn":"arn:aws:s3:::$Bucket/k","ETag":"e"}}}`, "BatchJob=JobId"},
	{"s3", "CreateMultipartUpload", `{"Bucket":"$Bucket","Key":"k"}`, "Upload=UploadId"},
	{"s3", "UploadPart", `{"Bucket":"$Bucket","Key":"k","UploadId":"$Upload","PartNumber":1,"Body":"part"}`, ""},
}

// computeSteps create the resources of EC2. The instance has an empty disk and boots nothing.
var computeSteps = []step{
	{"ec2", "CreateKeyPair", `{"KeyName":"$KeyName"}`, "KeyID=KeyPairId"},
	{"ec2", "CreateVolume", `{"AvailabilityZone":"$zone","Size":1}`, "Volume=VolumeId"},
	{"ec2", "CreateTags", `{"Resources":["$Volume"],"Tags":[{"Key":"k","Value":"$Group"},{"Key":"l","Value":"v"},{"Key":"m","Value":"v"},{"Key":"n","Value":"v"},{"Key":"o","Value":"v"},{"Key":"p","Value":"v"}]}`, ""},
	{"ec2", "DescribeTags", `{"MaxResults":5}`, "Tags=NextToken"},
	{"ec2", "DescribeVolumes", `{"VolumeIds":["$Volume"]}`, "State:available=Volumes.0.State"},
	{"ec2", "ModifyVolume", `{"VolumeId":"$Volume","Size":2}`, ""},
	{"ebs", "StartSnapshot", `{"VolumeSize":1}`, "Snapshot=SnapshotId"},
	{"ebs", "PutSnapshotBlock", `{"SnapshotId":"$Snapshot","BlockIndex":0,"BlockData":"$block","DataLength":524288,"Checksum":"$blocksum","ChecksumAlgorithm":"SHA256"}`, ""},
	{"ebs", "CompleteSnapshot", `{"SnapshotId":"$Snapshot","ChangedBlocksCount":1}`, ""},
	{"ec2", "DescribeSnapshots", `{"SnapshotIds":["$Snapshot"]}`, "State:completed=Snapshots.0.State"},
	{"ebs", "StartSnapshot", `{"VolumeSize":1,"ParentSnapshotId":"$Snapshot"}`, "Snapshot2=SnapshotId"},
	{"ebs", "CompleteSnapshot", `{"SnapshotId":"$Snapshot2","ChangedBlocksCount":0}`, ""},
	{"ec2", "DescribeSnapshots", `{"SnapshotIds":["$Snapshot2"]}`, "State:completed=Snapshots.0.State"},
	{"ebs", "StartSnapshot", `{"VolumeSize":1}`, "Pending=SnapshotId"},
	{"ebs", "ListSnapshotBlocks", `{"SnapshotId":"$Snapshot"}`, "Block=Blocks.0.BlockToken"},
	{"ec2", "RegisterImage", `{"Name":"isolated","Architecture":"x86_64","VirtualizationType":"hvm","BootMode":"legacy-bios","RootDeviceName":"/dev/sda1","BlockDeviceMappings":[{"DeviceName":"/dev/sda1","Ebs":{"SnapshotId":"$Snapshot"}}]}`, "Image=ImageId"},
	{"ec2", "ExportImage", `{"ImageId":"$Image","DiskImageFormat":"VMDK","S3ExportLocation":{"S3Bucket":"$Bucket","S3Prefix":"exported/"}}`, "Export=ExportImageTaskId"},
	{"ec2", "DescribeExportImageTasks", `{"ExportImageTaskIds":["$Export"]}`, "Status:completed=ExportImageTasks.0.Status"},
	{"ec2", "ImportSnapshot", `{"DiskContainer":{"Format":"RAW","UserBucket":{"S3Bucket":"$Bucket","S3Key":"k"}}}`, "Import=ImportTaskId"},
	{"ec2", "DescribeImportSnapshotTasks", `{"ImportTaskIds":["$Import"]}`, "Status:completed=ImportSnapshotTasks.0.SnapshotTaskDetail.Status"},
	{"ec2", "RunInstances", `{"ImageId":"$Image","InstanceType":"t2.nano","MinCount":1,"MaxCount":1,"KeyName":"$KeyName","IamInstanceProfile":{"Name":"$Profile"}}`,
		"Instance=Instances.0.InstanceId Vpc=Instances.0.VpcId Subnet=Instances.0.SubnetId Security=Instances.0.SecurityGroups.0.GroupId Interface=Instances.0.NetworkInterfaces.0.NetworkInterfaceId PrimaryTie=Instances.0.NetworkInterfaces.0.Attachment.AttachmentId"},
	{"ec2", "CreateNetworkInterface", `{"SubnetId":"$Subnet"}`, "Loose=NetworkInterface.NetworkInterfaceId"},
	{"ec2", "DescribeInstances", `{"InstanceIds":["$Instance"]}`, "State:running=Reservations.0.Instances.0.State.Name Root=Reservations.0.Instances.0.BlockDeviceMappings.0.Ebs.VolumeId"},
	{"ec2", "DescribeIamInstanceProfileAssociations", `{}`, "Association=IamInstanceProfileAssociations.0.AssociationId"},
}

const oneDay = `"RetentionPeriod":{"RetentionPeriodValue":1,"RetentionPeriodUnit":"DAYS"}`

// templateSteps create launch templates, and what services make of EC2's resources.
var templateSteps = []step{
	{"ec2", "CreateLaunchTemplate", `{"LaunchTemplateName":"$TemplateName","LaunchTemplateData":{"ImageId":"$Image","InstanceType":"t2.nano"}}`, "Template=LaunchTemplate.LaunchTemplateId"},
	{"ec2", "CreateLaunchTemplateVersion", `{"LaunchTemplateId":"$Template","LaunchTemplateData":{"InstanceType":"t2.nano"}}`, ""},
	{"ec2", "CreateLaunchTemplate", `{"LaunchTemplateName":"last","LaunchTemplateData":{"InstanceType":"t2.nano"}}`, "LastTemplate=LaunchTemplate.LaunchTemplateId"},
	{"ec2", "RequestSpotInstances", `{"ValidFrom":"2100-01-01T00:00:00Z","LaunchSpecification":{"ImageId":"$Image","InstanceType":"t2.nano","SubnetId":"$Subnet"}}`, "Spot=SpotInstanceRequests.0.SpotInstanceRequestId"},
	{"ec2", "CreateFleet", `{"Type":"instant","TargetCapacitySpecification":{"TotalTargetCapacity":0},"LaunchTemplateConfigs":[{"LaunchTemplateSpecification":{"LaunchTemplateId":"$Template","Version":"1"},"Overrides":[{"ImageId":"$Image","SubnetId":"$Subnet"}]}]}`, "Fleet=FleetId"},
	{"ec2", "CreatePlacementGroup", `{"GroupName":"$TemplateName"}`, "Apart=PlacementGroup.GroupId"},
	{"ec2", "CreateCapacityReservation", `{"AvailabilityZone":"$zone","InstanceType":"t2.nano","InstanceCount":1,"InstancePlatform":"Linux/UNIX","InstanceMatchCriteria":"targeted"}`, "Kept=CapacityReservation.CapacityReservationId"},
	{"kms", "CreateKey", `{}`, "Key=KeyMetadata.KeyId KeyArn=KeyMetadata.Arn"},
	{"kms", "CreateKey", `{}`, "LastKey=KeyMetadata.KeyId"},
	{"kms", "CreateKey", `{"KeySpec":"ECC_NIST_P256","KeyUsage":"SIGN_VERIFY"}`, "SigningKey=KeyMetadata.KeyId"},
	{"kms", "CreateGrant",
		`{"KeyId":"$Key","GranteePrincipal":"$UserArn","RetiringPrincipal":"$UserArn","Operations":["Decrypt"]}`,
		"Grant=GrantId GrantToken=GrantToken"},
	{"kms", "CreateAlias", `{"AliasName":"alias/$KeyAlias","TargetKeyId":"$Key"}`, ""},
	{"kms", "Encrypt", `{"KeyId":"$Key","Plaintext":"eA=="}`, "Ciphertext=CiphertextBlob"},
	{"autoscaling", "CreateAutoScalingGroup", `{"AutoScalingGroupName":"$ScalingGroup","MinSize":0,"MaxSize":2,"DesiredCapacity":1,"VPCZoneIdentifier":"$Subnet","LaunchTemplate":{"LaunchTemplateId":"$Template","Version":"1"}}`, ""},
	{"autoscaling", "CreateLaunchConfiguration", `{"LaunchConfigurationName":"$TemplateName","ImageId":"$Image","InstanceType":"t2.nano"}`, ""},
	{"autoscaling", "DescribeAutoScalingInstances", `{}`, "LifecycleState:InService=AutoScalingInstances.0.LifecycleState Scaled=AutoScalingInstances.0.InstanceId"},
	{"autoscaling", "PutScalingPolicy", `{"AutoScalingGroupName":"$ScalingGroup","PolicyName":"policy","AdjustmentType":"ChangeInCapacity","ScalingAdjustment":1}`, "ScalingPolicy=PolicyARN"},
	{"autoscaling", "PutScalingPolicy", `{"AutoScalingGroupName":"$ScalingGroup","PolicyName":"ahead","PolicyType":"PredictiveScaling","PredictiveScalingConfiguration":{"MetricSpecifications":[{"TargetValue":50,"PredefinedMetricPairSpecification":{"PredefinedMetricType":"ASGCPUUtilization"}}]}}`, ""},
	{"rbin", "CreateRule", `{"ResourceType":"EBS_VOLUME",` + oneDay + `,"ResourceTags":[{"ResourceTagKey":"bin"}]}`, ""},
	{"rbin", "CreateRule", `{"ResourceType":"EBS_SNAPSHOT",` + oneDay + `,"ResourceTags":[{"ResourceTagKey":"bin"}]}`, ""},
	{"rbin", "CreateRule", `{"ResourceType":"EC2_IMAGE",` + oneDay + `}`, "Retention=Identifier RetentionArn=RuleArn"},
	{"ec2", "CreateVolume", `{"AvailabilityZone":"$zone","Size":1}`, "BinVolume=VolumeId"},
	{"ec2", "CreateSnapshot", `{"VolumeId":"$BinVolume"}`, "BinSnapshot=SnapshotId"},
	{"ec2", "RegisterImage", `{"Name":"retained","RootDeviceName":"/dev/sda1","VirtualizationType":"hvm","Architecture":"x86_64","BlockDeviceMappings":[{"DeviceName":"/dev/sda1","Ebs":{"SnapshotId":"$Snapshot"}}]}`, "BinImage=ImageId"},
	{"ec2", "CreateTags", `{"Resources":["$BinVolume","$BinSnapshot"],"Tags":[{"Key":"bin","Value":"v"}]}`, ""},
	{"ec2", "DeregisterImage", `{"ImageId":"$BinImage"}`, ""},
	{"ec2", "DeleteSnapshot", `{"SnapshotId":"$BinSnapshot"}`, ""},
	{"ec2", "DeleteVolume", `{"VolumeId":"$BinVolume"}`, ""},
	{"elasticloadbalancing", "CreateLoadBalancer", `{"Name":"$Balancer","Type":"network","Scheme":"internal","Subnets":["$Subnet"],"SecurityGroups":["$Security"]}`, "BalancerArn=LoadBalancers.0.LoadBalancerArn"},
	{"elasticloadbalancing", "CreateTargetGroup", `{"Name":"$Targets","Protocol":"TCP","Port":80,"VpcId":"$Vpc"}`, "TargetsArn=TargetGroups.0.TargetGroupArn"},
	{"elasticloadbalancing", "CreateListener", `{"LoadBalancerArn":"$BalancerArn","Protocol":"TCP","Port":80,"DefaultActions":[{"Type":"forward","TargetGroupArn":"$TargetsArn"}]}`, "ListenerArn=Listeners.0.ListenerArn"},
	{"elasticloadbalancing", "RegisterTargets", `{"TargetGroupArn":"$TargetsArn","Targets":[{"Id":"$Instance"}]}`, ""},
	{"elasticloadbalancing", "DescribeRules", `{"ListenerArn":"$ListenerArn"}`, "RuleArn=Rules.0.RuleArn"},
	{"s3", "PutObject", `{"Bucket":"$Bucket","Key":"ca","Body":"$pem"}`, ""},
	{"s3", "PutObject", `{"Bucket":"$Bucket","Key":"crl","Body":"$crl"}`, ""},
	{"iam", "GetServerCertificate", `{"ServerCertificateName":"$Certificate"}`, "ServerArn=ServerCertificate.ServerCertificateMetadata.Arn"},
	{"ec2", "CreateVpc", `{"CidrBlock":"10.30.0.0/16"}`, "WebVpc=Vpc.VpcId"},
	{"ec2", "CreateSubnet", `{"VpcId":"$WebVpc","CidrBlock":"10.30.1.0/24","AvailabilityZone":"$zone"}`, "WebA=Subnet.SubnetId"},
	{"ec2", "CreateSubnet", `{"VpcId":"$WebVpc","CidrBlock":"10.30.2.0/24","AvailabilityZone":"$zoneb"}`, "WebB=Subnet.SubnetId"},
	{"elasticloadbalancing", "CreateTrustStore", `{"Name":"$Balancer","CaCertificatesBundleS3Bucket":"$Bucket","CaCertificatesBundleS3Key":"ca"}`, "TrustArn=TrustStores.0.TrustStoreArn"},
	{"elasticloadbalancing", "CreateLoadBalancer", `{"Name":"$Targets","Scheme":"internal","Subnets":["$WebA","$WebB"]}`, "WebArn=LoadBalancers.0.LoadBalancerArn"},
	{"elasticloadbalancing", "CreateListener", `{"LoadBalancerArn":"$WebArn","Protocol":"HTTPS","Port":443,"Certificates":[{"CertificateArn":"$ServerArn"}],"DefaultActions":[{"Type":"fixed-response","FixedResponseConfig":{"StatusCode":"404"}}]}`, "HTTPSArn=Listeners.0.ListenerArn"},
	{"elasticloadbalancing", "CreateRule", `{"ListenerArn":"$HTTPSArn","Priority":1,"Conditions":[{"Field":"path-pattern","Values":["/"]}],"Actions":[{"Type":"fixed-response","FixedResponseConfig":{"StatusCode":"404"}}]}`, "PathRuleArn=Rules.0.RuleArn"},
}

// networkSteps create a network of the account's own.
var networkSteps = []step{
	{"ec2", "CreateVpc", `{"CidrBlock":"10.1.0.0/16"}`, "OwnVpc=Vpc.VpcId"},
	{"ec2", "CreateVpc", `{"CidrBlock":"10.2.0.0/16"}`, "LastVpc=Vpc.VpcId"},
	{"ec2", "CreateVpc", `{"CidrBlock":"10.6.0.0/16","AmazonProvidedIpv6CidrBlock":true}`, "SixVpc=Vpc.VpcId six=Vpc.Ipv6CidrBlockAssociationSet.0.Ipv6CidrBlock"},
	{"ec2", "CreateSubnet", `{"VpcId":"$SixVpc","CidrBlock":"10.6.1.0/24","Ipv6CidrBlock":"$six:1::/64"}`, "SixSubnet=Subnet.SubnetId"},
	{"ec2", "CreateNetworkInterface", `{"SubnetId":"$SixSubnet","Ipv6Addresses":[{"Ipv6Address":"$six:1::10"}]}`, "SixNic=NetworkInterface.NetworkInterfaceId"},
	{"ec2", "CreateEgressOnlyInternetGateway", `{"VpcId":"$SixVpc"}`, "Egress=EgressOnlyInternetGateway.EgressOnlyInternetGatewayId"},
	{"ec2", "CreateSubnet", `{"VpcId":"$SixVpc","CidrBlock":"10.6.2.0/24"}`, "PlainSubnet=Subnet.SubnetId"},
	{"ec2", "CreateSubnet", `{"VpcId":"$SixVpc","CidrBlock":"10.6.3.0/24","Ipv6CidrBlock":"$six:3::/64"}`, "SixTie=Subnet.Ipv6CidrBlockAssociationSet.0.AssociationId"},
	{"ec2", "AssociateVpcCidrBlock", `{"VpcId":"$OwnVpc","CidrBlock":"10.3.0.0/16"}`, "RangeTie=CidrBlockAssociation.AssociationId"},
	{"ec2", "CreateSubnet", `{"VpcId":"$OwnVpc","CidrBlock":"10.1.0.0/24"}`, "OwnSubnet=Subnet.SubnetId"},
	{"ec2", "CreateSubnet", `{"VpcId":"$OwnVpc","CidrBlock":"10.1.1.0/24"}`, "SecondSubnet=Subnet.SubnetId"},
	{"ec2", "CreateSubnet", `{"VpcId":"$OwnVpc","CidrBlock":"10.1.2.0/24"}`, "LastSubnet=Subnet.SubnetId"},
	{"ec2", "CreateInternetGateway", `{}`, "Gateway=InternetGateway.InternetGatewayId"},
	{"ec2", "CreateInternetGateway", `{}`, "LastGateway=InternetGateway.InternetGatewayId"},
	{"ec2", "AttachInternetGateway", `{"InternetGatewayId":"$Gateway","VpcId":"$OwnVpc"}`, ""},
	{"ec2", "CreateVpnGateway", `{"Type":"ipsec.1"}`, "VpnGateway=VpnGateway.VpnGatewayId"},
	{"ec2", "CreateVpcBlockPublicAccessExclusion", `{"VpcId":"$SixVpc","InternetGatewayExclusionMode":"allow-egress"}`,
		"Exclusion=VpcBlockPublicAccessExclusion.ExclusionId"},
	{"ec2", "CreateRouteTable", `{"VpcId":"$OwnVpc"}`, "Table=RouteTable.RouteTableId"},
	{"ec2", "CreateRouteTable", `{"VpcId":"$OwnVpc"}`, "LastTable=RouteTable.RouteTableId"},
	{"ec2", "CreateRoute", `{"RouteTableId":"$Table","GatewayId":"$Gateway","DestinationCidrBlock":"0.0.0.0/0"}`, ""},
	{"ec2", "AssociateRouteTable", `{"RouteTableId":"$Table","SubnetId":"$OwnSubnet"}`, "TableTie=AssociationId"},
	{"ec2", "AssociateRouteTable", `{"RouteTableId":"$Table","SubnetId":"$SecondSubnet"}`, "SecondTie=AssociationId"},
	{"ec2", "CreateSecurityGroup", `{"VpcId":"$OwnVpc","GroupName":"first","Description":"d"}`, "Firewall=GroupId"},
	{"ec2", "CreateSecurityGroup", `{"VpcId":"$OwnVpc","GroupName":"second","Description":"d"}`, "Peer=GroupId"},
	{"ec2", "CreateSecurityGroup", `{"VpcId":"$OwnVpc","GroupName":"last","Description":"d"}`, "LastFirewall=GroupId"},
	{"ec2", "AuthorizeSecurityGroupIngress", `{"GroupId":"$Firewall","IpPermissions":[{"IpProtocol":"tcp","FromPort":443,"ToPort":443,"IpRanges":[{"CidrIp":"0.0.0.0/0"}]}]}`, "Rule=SecurityGroupRules.0.SecurityGroupRuleId"},
	{"ec2", "CreateNetworkInterface", `{"SubnetId":"$SecondSubnet","Groups":["$Peer"],"PrivateIpAddress":"10.1.1.76"}`, "Free=NetworkInterface.NetworkInterfaceId"},
	{"ec2", "AssignPrivateIpAddresses", `{"NetworkInterfaceId":"$Free","PrivateIpAddresses":["10.1.1.77"]}`, ""},
	{"ec2", "CreateNetworkInterface", `{"SubnetId":"$SecondSubnet"}`, "LastFree=NetworkInterface.NetworkInterfaceId"},
	{"ec2", "CreateNetworkInterfacePermission", `{"NetworkInterfaceId":"$Free","AwsAccountId":"123456789012","Permission":"INSTANCE-ATTACH"}`, "Permit=InterfacePermission.NetworkInterfacePermissionId"},
	{"ec2", "CreateSubnetCidrReservation", `{"SubnetId":"$OwnSubnet","Cidr":"10.1.0.64/28","ReservationType":"explicit"}`, "Reserved=SubnetCidrReservation.SubnetCidrReservationId"},
	{"ec2", "AllocateAddress", `{}`, "Offered=AllocationId OfferedIP=PublicIp"},
	{"ec2", "EnableAddressTransfer", `{"AllocationId":"$Offered","TransferAccountId":"123456789012"}`, ""},
	{"ec2", "AllocateAddress", `{}`, "Elastic=AllocationId Public=PublicIp"},
	{"ec2", "AllocateAddress", `{}`, "LastElastic=AllocationId"},
	{"ec2", "AssociateAddress", `{"AllocationId":"$Elastic","NetworkInterfaceId":"$Free"}`, "ElasticTie=AssociationId"},
	{"route53", "CreateHostedZone", `{"Name":"$Group.example","CallerReference":"first","VPC":{"VPCId":"$OwnVpc","VPCRegion":"$region"}}`, "Zone=HostedZone.Id ZoneChange=ChangeInfo.Id"},
	{"route53", "AssociateVPCWithHostedZone", `{"HostedZoneId":"$Zone","VPC":{"VPCId":"$Vpc","VPCRegion":"$region"}}`, ""},
	{"route53", "CreateHostedZone", `{"Name":"last.example","CallerReference":"last"}`, "LastZone=HostedZone.Id"},
	{"route53", "CreateHealthCheck", `{"CallerReference":"first","HealthCheckConfig":{"Type":"CALCULATED"}}`, "DNSCheck=HealthCheck.Id"},
	{"route53", "CreateReusableDelegationSet", `{"CallerReference":"first"}`, "Delegation=DelegationSet.Id"},
	{"ec2", "AllocateAddress", `{}`, "NatElastic=AllocationId"},
	{"ec2", "AllocateAddress", `{}`, "NatSecond=AllocationId"},
	{"ec2", "AllocateAddress", `{}`, "NatThird=AllocationId"},
	{"ec2", "CreateNatGateway", `{"SubnetId":"$OwnSubnet","AllocationId":"$NatElastic","SecondaryAllocationIds":["$NatSecond"]}`, "Nat=NatGateway.NatGatewayId NatTie=NatGateway.NatGatewayAddresses.1.AssociationId"},
	{"ec2", "CreateNatGateway", `{"SubnetId":"$OwnSubnet","ConnectivityType":"private","PrivateIpAddress":"10.1.0.65","SecondaryPrivateIpAddresses":["10.1.0.66"]}`, "OwnNat=NatGateway.NatGatewayId"},
	{"ec2", "CreateFlowLogs", `{"ResourceType":"VPC","ResourceIds":["$OwnVpc"],"TrafficType":"ALL","LogGroupName":"first","DeliverLogsPermissionArn":"$RoleArn"}`, "FlowLog=FlowLogIds.0"},
	{"ec2", "CreateNetworkInsightsPath", `{"ClientToken":"first","Source":"$Free","Destination":"$LastFree","Protocol":"tcp"}`, "Path=NetworkInsightsPath.NetworkInsightsPathId"},
	{"ec2", "CreateNetworkInsightsPath", `{"ClientToken":"last","Source":"$Free","Destination":"$LastFree","Protocol":"tcp"}`, "LastPath=NetworkInsightsPath.NetworkInsightsPathId"},
	{"ec2", "StartNetworkInsightsAnalysis", `{"ClientToken":"first","NetworkInsightsPathId":"$Path"}`, "Analysis=NetworkInsightsAnalysis.NetworkInsightsAnalysisId"},
	{"ec2", "DescribeNetworkAcls", `{"Filters":[{"Name":"association.subnet-id","Values":["$OwnSubnet"]}]}`, "AclTie=NetworkAcls.0.Associations.0.NetworkAclAssociationId"},
	{"ec2", "CreateNetworkAcl", `{"VpcId":"$OwnVpc"}`, "Acl=NetworkAcl.NetworkAclId"},
	{"ec2", "CreateNetworkAclEntry", `{"NetworkAclId":"$Acl","RuleNumber":100,"Egress":true,"Protocol":"-1","RuleAction":"allow","CidrBlock":"0.0.0.0/0"}`, ""},
	{"ec2", "CreateNetworkAcl", `{"VpcId":"$OwnVpc"}`, "LastAcl=NetworkAcl.NetworkAclId"},
	{"ec2", "CreateDhcpOptions", `{"DhcpConfigurations":[{"Key":"domain-name","Values":["example.com"]}]}`, "Options=DhcpOptions.DhcpOptionsId"},
	{"ec2", "CreateDhcpOptions", `{"DhcpConfigurations":[{"Key":"domain-name","Values":["example.org"]}]}`, "LastOptions=DhcpOptions.DhcpOptionsId"},
	{"ec2", "CreateManagedPrefixList", `{"PrefixListName":"l","AddressFamily":"IPv4","MaxEntries":5,"Entries":[{"Cidr":"10.0.0.0/8"}]}`, "Prefixes=PrefixList.PrefixListId"},
	{"ec2", "CreateManagedPrefixList", `{"PrefixListName":"l","AddressFamily":"IPv4","MaxEntries":5}`, "LastPrefixes=PrefixList.PrefixListId"},
	{"ec2", "CreateVpcEndpoint", `{"VpcId":"$OwnVpc","ServiceName":"com.amazonaws.$region.s3","RouteTableIds":["$Table"]}`, "Endpoint=VpcEndpoint.VpcEndpointId"},
	{"ec2", "CreateVpcEndpoint", `{"VpcId":"$OwnVpc","ServiceName":"com.amazonaws.$region.s3"}`, "LastEndpoint=VpcEndpoint.VpcEndpointId"},
	{"ec2", "CreateVpc", `{"CidrBlock":"10.21.0.0/16"}`, "PeerVpc=Vpc.VpcId"},
	{"ec2", "CreateVpc", `{"CidrBlock":"10.22.0.0/16"}`, "ThirdVpc=Vpc.VpcId"},
	{"ec2", "CreateVpcPeeringConnection", `{"VpcId":"$OwnVpc","PeerVpcId":"$PeerVpc"}`, "Peering=VpcPeeringConnection.VpcPeeringConnectionId"},
	{"ec2", "AcceptVpcPeeringConnection", `{"VpcPeeringConnectionId":"$Peering"}`, ""},
	{"ec2", "CreateVpcPeeringConnection", `{"VpcId":"$OwnVpc","PeerVpcId":"$ThirdVpc"}`, "Asked=VpcPeeringConnection.VpcPeeringConnectionId"},
	{"ec2", "CreateVpcPeeringConnection", `{"VpcId":"$PeerVpc","PeerVpcId":"$ThirdVpc"}`, "LastAsked=VpcPeeringConnection.VpcPeeringConnectionId"},
}
