package actions

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/service/autoscaling/scalingfsm"
	"hive/service/cloudwatch/alarmfsm"
	"hive/service/dlm/dlmfsm"
	"hive/service/logs/logsfsm"
	"hive/service/rds/rdsfsm"
	"hive/service/secretsmanager/secretsfsm"
	"hive/service/sns/snsfsm"
	"hive/service/sqs/sqsfsm"
	"hive/service/ssm/ssmfsm"
)

const customerKeyID = "11111111-2222-3333-4444-555555555555"

// Caller returns a user whose request is signed and came by HTTPS.
func Caller() *principal.Caller {
	c := *alice
	c.Region, c.TLS = region, "1.3"
	c.Signing = principal.Signing{Place: "REST-HEADER", Version: "AWS4-HMAC-SHA256", Time: time.Unix(1, 0), Payload: "x"}
	return &c
}

// NewWorld returns Needs over a state with a tagged resource of each type.
func NewWorld(t testing.TB) *Needs {
	n, g := newRig(t)
	tags := []fsm.Tag{{Key: "Env", Value: "prod"}}
	must(t, g,
		&fsm.PutSAMLProvider{Make: true, Provider: fsm.SAMLProvider{Account: mine, Name: "x", Metadata: "x", Tags: tags}},
		&fsm.CreateServerCertificate{Certificate: fsm.ServerCertificate{Account: mine, ID: "ASCAX", Name: "x", Path: "/", Body: "x", Key: []byte("x"), Tags: tags}},
		&fsm.CreateAccessKey{Key: fsm.AccessKey{Account: mine, User: "AIDAALICE", ID: "AKIAALICE", Secret: []byte("x")}},
		&fsm.CreateRole{Role: fsm.Role{
			Account: mine, ID: "AROALINKED", Name: "linked", Path: "/a/b/", Trust: "{}", MaxSession: 3600, Tags: tags,
		}},
		&fsm.CreateCredential{Credential: fsm.UserCredential{
			Account: mine, User: "AIDAALICE", Type: fsm.ServiceSpecific, ID: "x", Body: "x", Name: "x", Secret: []byte("x"),
		}})
	decide(t, g, networkWorld)
	decide(t, g, func(d *fsm.Draft) { computeWorld(d, tags) })
	decide(t, g, func(d *fsm.Draft) { serviceWorld(d, tags) })
	must(t, g, &fsm.AddTags{Account: mine, Resources: append(ec2IDs(), "job-x"), Tags: tags})
	recycle(t, g, tags)
	return n
}

// recycle puts a volume, a snapshot and an image into the recycle bin.
func recycle(t testing.TB, g *fsmtest.Group, tags []fsm.Tag) {
	decide(t, g, func(d *fsm.Draft) {
		for _, kind := range []string{"volume", "snapshot", "image"} {
			id := fsm.RetentionRuleID(fsm.RetentionRulePrefix + kind)
			fsm.RetentionRules.Save(d, id, fsm.RetentionRule{ID: id, Account: mine, Type: kind, Days: 1})
		}
		x, _ := fsm.Volumes.Read(d, dataID)
		x.ID, x.Snapshot = "vol-2", snapshotID
		fsm.Volumes.Save(d, x.ID, x)
	})
	must(t, g, &fsm.CreateSnapshot{Snapshot: fsm.Snapshot{ID: "snap-2", Account: mine, Volume: dataID}},
		&fsm.AddTags{Account: mine, Resources: []string{"vol-2", "snap-2", sizelessID}, Tags: tags},
		&fsm.DeleteVolume{ID: "vol-2", Account: mine, Recycle: 1},
		&fsm.DeleteSnapshot{ID: "snap-2", Account: mine, Recycle: 1},
		&fsm.DeregisterImage{ID: sizelessID, Account: mine, Recycle: 1})
}

func decide(t testing.TB, g *fsmtest.Group, change func(*fsm.Draft)) {
	t.Helper()
	var cmd fsm.Command
	err := g.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		change(d)
		cmd = d.Command()
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	must(t, g, cmd)
}

func ec2IDs() []string {
	return append(strings.Fields(`cr-1 dopt-1 eigw-1 eipalloc-1 export-ami-1 import-ami-1 import-snap-1 igw-1 nat-1
		acl-1 nia-1 nip-1 pg-1 pl-1 rtb-1 sgr-1 scr-1 vpce-1 pcx-1 fl-1 sir-1 fleet-1 vgw-1 vpcbpa-exclude-1`),
		instanceID, volumeID, snapshotID, imageID, vpcID, subnetID, groupID, eniID, keyID, templateID)
}

func networkWorld(d *fsm.Draft) {
	fsm.DHCPOptionSets.Save(d, "dopt-1", fsm.DHCPOptions{ID: "dopt-1", Account: mine})
	fsm.EgressGateways.Save(d, "eigw-1", fsm.EgressGateway{ID: "eigw-1", Account: mine})
	fsm.VPNGateways.Save(d, "vgw-1", fsm.VPNGateway{ID: "vgw-1", Account: mine})
	fsm.PublicAccessExclusions.Save(d, "vpcbpa-exclude-1", fsm.PublicAccessExclusion{ID: "vpcbpa-exclude-1", Account: mine})
	fsm.InternetGateways.Save(d, "igw-1", fsm.InternetGateway{ID: "igw-1", Account: mine})
	fsm.NATGateways.Save(d, "nat-1", fsm.NATGateway{ID: "nat-1", Account: mine, VPC: vpcID})
	fsm.InsightsAnalyses.Save(d, "nia-1", fsm.InsightsAnalysis{ID: "nia-1", Account: mine})
	fsm.InsightsPaths.Save(d, "nip-1", fsm.InsightsPath{ID: "nip-1", Account: mine})
	fsm.PrefixLists.Save(d, "pl-1", fsm.PrefixList{ID: "pl-1", Account: mine})
	fsm.SecurityGroupRules.Save(d, "sgr-1", fsm.SecurityGroupRule{ID: "sgr-1", Account: mine})
	fsm.SubnetReservations.Save(d, "scr-1", fsm.SubnetReservation{ID: "scr-1", Account: mine})
	fsm.Endpoints.Save(d, "vpce-1", fsm.Endpoint{ID: "vpce-1", Account: mine, VPC: vpcID, Service: "s3"})
	fsm.FlowLogs.Save(d, "fl-1", fsm.FlowLog{ID: "fl-1", Account: mine})
	fsm.NetworkACLs.Save(d, "acl-1", fsm.NetworkACL{ID: "acl-1", Account: mine, VPC: vpcID,
		Associations: []fsm.NetworkACLAssociation{{ID: "aclassoc-1", Subnet: subnetID}}})
	fsm.RouteTables.Save(d, "rtb-1", fsm.RouteTable{ID: "rtb-1", Account: mine, VPC: vpcID,
		Associations: []fsm.RouteTableAssociation{{ID: "rtbassoc-1", Subnet: subnetID, Gateway: "igw-1"}}})
	fsm.Addresses.Save(d, "192.0.2.1", fsm.Address{
		ID: "eipalloc-1", Account: mine, Public: "192.0.2.1", Association: "eipassoc-1", Interface: eniID, Private: "172.31.0.9",
	})
	side := fsm.PeeringSide{Account: mine, VPC: vpcID}
	fsm.Peerings.Save(d, "pcx-1", fsm.Peering{ID: "pcx-1", Requester: side, Accepter: side})
	nic, _ := fsm.Interfaces.Read(d, eniID)
	nic.Attachment, nic.Permissions = "eni-attach-1", []fsm.InterfacePermission{{ID: "eni-perm-1", Account: another}}
	fsm.Interfaces.Save(d, eniID, nic)
	subnet, _ := fsm.Subnets.Read(d, subnetID)
	subnet.Six = &fsm.VPCBlock{ID: "subnet-cidr-assoc-1", CIDR: "fd00::/64"}
	fsm.Subnets.Save(d, subnetID, subnet)
	vpc, _ := fsm.VPCs.Read(d, vpcID)
	vpc.Six = []fsm.VPCBlock{{ID: "vpc-cidr-assoc-1", CIDR: "fd00::/56"}}
	fsm.VPCs.Save(d, vpcID, vpc)
}

func computeWorld(d *fsm.Draft, tags []fsm.Tag) {
	fsm.CapacityReservations.Save(d, "cr-1", fsm.CapacityReservation{ID: "cr-1", Account: mine})
	fsm.SpotRequests.Save(d, "sir-1", fsm.SpotRequest{ID: "sir-1", Account: mine})
	fsm.Fleets.Save(d, "fleet-1", fsm.Fleet{ID: "fleet-1", Account: mine})
	fsm.PlacementGroups.Save(d, "pg-1", fsm.PlacementGroup{ID: "pg-1", Account: mine, Name: "x", Strategy: "spread"})
	fsm.ExportTasks.Save(d, "export-ami-1", fsm.ExportTask{ID: "export-ami-1", Account: mine})
	for _, id := range []string{"import-ami-1", "import-snap-1"} {
		fsm.ImportTasks.Save(d, id, fsm.ImportTask{ID: id, Account: mine, Tags: tags})
	}
	fsm.LaunchTemplates.Save(d, templateID, fsm.LaunchTemplate{ID: templateID, Account: mine, Name: "x", Default: 1, Last: 1})
	version := fsm.LaunchTemplateVersion{Template: templateID, Number: 1, Data: []byte(`{"ImageId":"resolve:ssm:/x",
		"BlockDeviceMappings":[{"DeviceName":"/dev/sdz","Ebs":{"VolumeSize":1,"Encrypted":true,"KmsKeyId":"alias/x"}}],
		"CapacityReservationSpecification":{"CapacityReservationTarget":{"CapacityReservationId":"cr-1"}}}`)}
	fsm.LaunchTemplateVersions.Save(d, version.Key(), version)
	instance, _ := fsm.Instances.Read(d, instanceID)
	instance.PlacementGroup = "pg-1"
	fsm.Instances.Save(d, instanceID, instance)
	snapshot, _ := fsm.Snapshots.Read(d, snapshotID)
	snapshot.Lock, snapshot.Key = &fsm.SnapshotLock{Days: 1}, []byte("sealed")
	fsm.Snapshots.Save(d, snapshotID, snapshot)
}

func serviceWorld(d *fsm.Draft, tags []fsm.Tag) {
	fsm.CustomerKeys.Save(d, customerKeyID, fsm.CustomerKey{
		ID: customerKeyID, Account: mine, Tags: tags, MultiRegion: true,
	})
	fsm.KeyGrants.Save(d, fsm.KeyGrantKey(customerKeyID, "x"), fsm.KeyGrant{Context: map[string]string{"x": "x"}})
	for _, name := range []string{"alias/x", "alias/y"} {
		fsm.KeyAliases.Save(d, fsm.KeyAliasKey(mine, name), fsm.KeyAlias{Account: mine, Name: name, Key: customerKeyID})
	}
	ssmfsm.Parameters.Save(d, ssmfsm.ParameterKey(mine, "/x"), ssmfsm.Parameter{ID: "param-1", Account: mine, Name: "/x", Tags: tags})
	alarmfsm.Alarms.Save(d, alarmfsm.AlarmKey(mine, "x"), alarmfsm.Alarm{ID: "alarm-1", Account: mine, Name: "x", Tags: tags})
	group := scalingfsm.ScalingGroup{ID: "asg-1", Account: mine, Name: "x", Tags: []scalingfsm.ScalingTag{{Tag: tags[0]}}}
	scalingfsm.ScalingGroups.Save(d, group.Key(), group)
	scalingfsm.ScalingMembers.Save(d, instanceID, scalingfsm.ScalingMember{Instance: instanceID, Account: mine, GroupName: "x"})
	dlmfsm.SnapshotPolicies.Save(d, "policy-1", dlmfsm.SnapshotPolicy{ID: "policy-1", Account: mine, Tags: tags})
	fsm.Certificates.Save(d, "cert-x", fsm.Certificate{
		ID: "cert-x", Account: mine, ARN: "arn:aws:acm:" + region + ":" + mine + ":certificate/x",
		Names: []string{"example.test"}, Tags: tags,
	})
	secret := secretsfsm.Secret{
		ID: "secret-1", Account: mine, Name: "x", ARN: "arn:aws:secretsmanager:" + region + ":" + mine + ":secret:x-AbCdEf",
		Tags: tags,
	}
	sqsfsm.Queues.Save(d, sqsfsm.QueueKey(mine, "x"), sqsfsm.Queue{ID: "queue-1", Account: mine, Name: "x", Tags: tags})
	snsfsm.Topics.Save(d, snsfsm.TopicKey(mine, "x"), snsfsm.Topic{ID: "topic-1", Account: mine, Name: "x", Tags: tags})
	logsfsm.LogGroups.Save(d, logsfsm.LogGroupKey(mine, "x"), logsfsm.LogGroup{ID: "log-group-1", Account: mine, Name: "x", Tags: tags})
	secretsfsm.Secrets.Save(d, secret.Key(), secret)
	head := rdsfsm.DBResource{ID: "x", Account: mine, Name: "x", Tags: tags}
	db := rdsfsm.DBInstance{DBResource: head, Config: rdsfsm.DBConfig{Database: "x", Shape: rdsfsm.DBShape{Class: "x"}}}
	rdsfsm.DBInstances.Save(d, head.Key(), db)
	rdsfsm.DBSnapshots.Save(d, head.Key(), rdsfsm.DBSnapshot{DBResource: head, Source: db.Source()})
	rdsfsm.DBBackups.Save(d, head.Key(), rdsfsm.DBBackup{DBResource: head, Source: db.Source()})
	rdsfsm.DBSubnetGroups.Save(d, head.Key(), rdsfsm.DBSubnetGroup{DBResource: head})
	rdsfsm.DBParameterGroups.Save(d, head.Key(), rdsfsm.DBParameterGroup{DBResource: head})
	const rule = fsm.RetentionRulePrefix + "x"
	fsm.RetentionRules.Save(d, rule, fsm.RetentionRule{ID: rule, Account: mine, Type: "volume", Tags: tags})
	fsm.BatchJobs.Save(d, "job-x", fsm.BatchJob{ID: "job-x", Account: mine, Operation: "x", State: fsm.JobSuspended})
	fsm.AccessPoints.Save(d, fsm.AccessPointKey(mine, "x"), fsm.AccessPoint{Account: mine, Name: "x", Tags: tags})
	fsm.TargetGroups.Save(d, fsm.BalancerKey(mine, "x"), fsm.TargetGroup{ID: "tg-1", Account: mine, Name: "x", Tags: tags})
	fsm.TrustStores.Save(d, fsm.BalancerKey(mine, "x"), fsm.TrustStore{ID: "ts-1", Account: mine, Name: "x", Tags: tags})
	fsm.LoadBalancers.Save(d, fsm.BalancerKey(mine, "x"), fsm.LoadBalancer{
		ID: "elb-1", Account: mine, Name: "x", Tags: tags,
		Listeners: []fsm.Listener{{ID: "1", Tags: tags, Rules: []fsm.ListenerRule{{ID: "2", Tags: tags}}}},
	})
}

// members has values for the members of inputs, by the end of their names without a plural s. The first line that
// matches counts. Other members are "x". OWN: is the beginning of the ARNs of the called service.
const members = `
rds ResourceName OWN:db:x OWN:snapshot:x OWN:auto-backup:x OWN:subgrp:x OWN:pg:x
rds BackupsArn OWN:auto-backup:x
rds SourceDBInstanceIdentifier x -
logs ResourceArn OWN:log-group:x
sns SubscriptionArn OWN:x:1
sns Arn OWN:x
sqs SourceArn OWN:x
sqs TaskHandle 1:x
ec2 AssociationId iip-assoc-1 eipassoc-1 rtbassoc-1 aclassoc-1 subnet-cidr-assoc-1 vpc-cidr-assoc-1
ec2 AttachmentId eni-attach-1
ec2 PermissionId eni-perm-1
ec2 PublicIp 192.0.2.1
ec2 AllocationId eipalloc-1
ec2 CapacityReservationId cr-1
ec2 DhcpOptionsId dopt-1
ec2 EgressOnlyInternetGatewayId eigw-1
ec2 NatGatewayId nat-1
ec2 ExclusionId vpcbpa-exclude-1
ec2 VpnGatewayId vgw-1
ec2 GatewayId igw-1 vgw-1
ec2 ExportTaskId export-ami-1
ec2 ImportTaskId import-ami-1 import-snap-1
ec2 NetworkAclId acl-1
ec2 AnalysisId nia-1
ec2 PathId nip-1
ec2 PrefixListId pl-1
ec2 RouteTableId rtb-1
ec2 RuleId sgr-1
ec2 EndpointId vpce-1
ec2 ConnectionId pcx-1
ec2 SpotInstanceRequestId sir-1
ec2 FleetId fleet-1
ec2 FlowLogId fl-1
ec2 KeyName laptop
ec2 ExcludeDataVolumeId x
ec2 LogDestination S3:ours
ec2 OperationType add remove
ec2 Resource IDS
ec2 ResourceId IDS
ec2 Source IDS
ec2 ResourceType TYPES
ec2 GroupId ` + groupID + ` pg-1
ec2 Group ` + groupID + `
ec2 Instance ` + instanceID + `
ec2 VolumeId ` + volumeID + ` vol-2
ec2 VpcId ` + vpcID + `
ec2 SubnetId ` + subnetID + `
ec2 InterfaceId ` + eniID + `
* InstanceId ` + instanceID + `
* SnapshotId ` + snapshotID + ` snap-2
* ImageId ` + imageID + ` ` + sizelessID + `
* LaunchTemplateId ` + templateID + `
* LaunchTemplateName -
* Version 1
* Bucket ours
* RoleArn IAM:role/svc/web
iam UserName alice Bob
iam AccessKeyId AKIAALICE
iam DeletionTaskId task/a/b/linked/1
iam RoleName web
iam InstanceProfileName web-profile
iam SerialNumber IAM:mfa/p/phone
iam Arn IAM:user/alice IAM:role/svc/web IAM:oidc-provider/id.example/x IAM:saml-provider/x ` + boundary + `
kms KeyId alias/x
kms AliasName alias/x
ssm ResourceType Parameter
s3 Tagging Env=x
s3 VersionId x -
s3 ResourceArn S3:ours OWN:accesspoint/x
monitoring ResourceARN arn:aws:cloudwatch:` + region + `:` + mine + `:alarm:x
dlm PolicyId policy-1
dlm ResourceArn OWN:policy/policy-1
acm CertificateArn OWN:certificate/x
rbin ResourceArn OWN:rule/x
elasticloadbalancing Arn OWN:loadbalancer/net/x/1 OWN:listener/net/x/1/1 OWN:targetgroup/x/1 OWN:listener-rule/net/x/1/1/2 OWN:truststore/x/1`

// filler sets all members of an input. Of a member with several values it takes the one of its round.
type filler struct {
	service       string
	round, rounds int
	known         map[string][]string
}

// Inputs returns inputs that have all members, as many as it takes for each member to have each of its values.
func Inputs(service string, of reflect.Type) (out []any) {
	for f := (filler{service: service, rounds: 1, known: map[string][]string{}}); f.round < f.rounds; f.round++ {
		in := reflect.New(of)
		f.fill(in.Elem(), "")
		out = append(out, in.Interface())
	}
	return out
}

func (f *filler) values(member string) []string {
	for line := range strings.Lines(members[1:]) {
		w := strings.Fields(line)
		switch {
		case w[0] != "*" && w[0] != f.service, !strings.HasSuffix(strings.TrimSuffix(member, "s"), w[1]):
		case w[2] == "IDS":
			return ec2IDs()
		case w[2] == "TYPES":
			return slices.Sorted(maps.Keys(mustParse().services["ec2"].resources))
		default:
			own := "arn:aws:" + f.service + ":" + region + ":" + mine + ":"
			return strings.Fields(long(strings.ReplaceAll(line, "OWN:", own)))[2:]
		}
	}
	return []string{"x"}
}

func (f *filler) text(member string) string {
	if f.known[member] == nil {
		f.known[member] = f.values(member)
	}
	values := f.known[member]
	f.rounds = max(f.rounds, len(values))
	return values[f.round%len(values)]
}

func (f *filler) fill(v reflect.Value, member string) {
	if !v.CanSet() || f.text(member) == "-" {
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(v.Elem(), member)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		f.fill(v.Index(0), member)
	case reflect.Struct:
		for i := range v.NumField() {
			f.fill(v.Field(i), v.Type().Field(i).Name)
		}
	case reflect.String:
		v.SetString(f.text(member))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int32, reflect.Int64:
		v.SetInt(1)
	}
	switch p := v.Addr().Interface().(type) {
	case *map[string]string:
		*p = map[string]string{"x": "x"}
	case *s3types.ObjectEncryption:
		*p = &s3types.ObjectEncryptionMemberSSEKMS{Value: s3types.SSEKMSEncryption{KMSKeyArn: str("x")}}
	}
}
