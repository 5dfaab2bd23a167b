package rds

import (
	"cmp"
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/rds/rdsfsm"
	"hive/service/secretsmanager/secretsfsm"
)

// DescribeDBInstances lists DB instances.
func (s *Service) DescribeDBInstances(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeDBInstancesInput,
) (out *sdk.DescribeDBInstancesOutput, err error) {
	none := func(*rdsfsm.DBInstance) []string { return nil }
	table := filters[*rdsfsm.DBInstance]{
		"db-instance-id": func(x *rdsfsm.DBInstance) []string {
			return []string{x.Name, s.scope(c).ARN(rdsfsm.DBInstanceARN, x.Name)}
		},
		"dbi-resource-id": func(x *rdsfsm.DBInstance) []string { return []string{x.ID} },
		"engine":          func(*rdsfsm.DBInstance) []string { return []string{engineName} },
		"db-cluster-id":   none, "domain": none,
	}
	out = &sdk.DescribeDBInstancesOutput{DBInstances: []types.DBInstance{}}
	q := query{s.scope(c), in.DBInstanceIdentifier, in.Filters, in.Marker, in.MaxRecords}
	out.Marker, err = instances.list(ctx, s, q, table, func(v *fsm.View, x *rdsfsm.DBInstance) {
		out.DBInstances = append(out.DBInstances, s.describe(fsm.NewDraft(v), x))
	})
	return out, err
}

// describe returns a DB instance as it is after the decision d.
func (s *Service) describe(d *fsm.Draft, x *rdsfsm.DBInstance) types.DBInstance {
	v := d.View()
	n, _ := fsm.Interfaces.Drafted(d, x.Interface)
	group, _ := rdsfsm.DBSubnetGroups.Drafted(d, fsm.Key(string(x.Account), x.SubnetGroup))
	config, shape := &x.Config, &x.Config.Shape
	applied := "in-sync"
	if x.NeedsReboot {
		applied = "pending-reboot"
	}
	out := types.DBInstance{
		DBInstanceIdentifier: &x.Name, DbiResourceId: &x.ID, DBInstanceStatus: &x.Status, TagList: tagsOut(x.Tags),
		DBInstanceArn: new(s.scopeOf(x.Account).ARN(rdsfsm.DBInstanceARN, x.Name)), InstanceCreateTime: operation.Time(x.Created),
		Engine: new(engineName), EngineVersion: &shape.Version, DBInstanceClass: &shape.Class, MultiAZ: &shape.MultiAZ,
		AllocatedStorage: &shape.Storage, MaxAllocatedStorage: nonZero(x.MaxStorage), StorageType: &shape.StorageType,
		Iops: nonZero(shape.IOPS), StorageThroughput: &shape.Throughput, PendingModifiedValues: pendingOut(x),
		StorageEncrypted: new(config.KeyName != ""), KmsKeyId: nonZero(config.KeyName),
		DBName: nonZero(config.Database), MasterUsername: &config.MasterUser, MasterUserSecret: s.secretOut(d, x),
		AvailabilityZone: new(zoneOf(v, x, &n)), DBSubnetGroup: new(s.subnetGroupOut(v, &group)), PubliclyAccessible: n.PublicOnStart,
		VpcSecurityGroups: operation.Each(n.Groups, func(id fsm.SecurityGroupID) types.VpcSecurityGroupMembership {
			return types.VpcSecurityGroupMembership{VpcSecurityGroupId: new(string(id)), Status: new("active")}
		}),
		DBParameterGroups:      []types.DBParameterGroupStatus{{DBParameterGroupName: &x.ParameterGroup, ParameterApplyStatus: &applied}},
		OptionGroupMemberships: []types.OptionGroupMembership{{OptionGroupName: new(optionGroupOf(shape.Version)), Status: new("in-sync")}},
		BackupRetentionPeriod:  &config.Retention, PreferredBackupWindow: &config.BackupWindow, PreferredMaintenanceWindow: &x.MaintenanceWindow,
		AutoMinorVersionUpgrade: &x.AutoUpgrade, CopyTagsToSnapshot: &x.CopyTags, DeletionProtection: &x.Protected,
		EnabledCloudwatchLogsExports: x.LogExports, CACertificateIdentifier: &x.CAName, EngineLifecycleSupport: &x.Support,
		LicenseModel: new(licenseModel), NetworkType: new(networkType), BackupTarget: new(backupTarget),
		DatabaseInsightsMode: types.DatabaseInsightsModeStandard, DbInstancePort: aws.Int32(0), MonitoringInterval: aws.Int32(0),
		IAMDatabaseAuthenticationEnabled: new(false), PerformanceInsightsEnabled: new(false),
		CustomerOwnedIpEnabled: new(false), DedicatedLogVolume: new(false),
	}
	if x.Origin == nil {
		out.Endpoint = &types.Endpoint{Address: new(x.DNSName(s.cfg.Region)), Port: &config.Port}
	}
	if backup, ok := rdsfsm.DBBackupByID(v, x.Backup); ok {
		out.LatestRestorableTime = operation.Time(backup.Latest)
	}
	if x.Problem != "" {
		out.StatusInfos = []types.DBInstanceStatusInfo{{StatusType: new("instance"), Status: new("error"), Normal: new(false), Message: &x.Problem}}
	}
	return out
}

// zoneOf returns where a DB instance runs. After a failover that may be another zone than its subnet's.
func zoneOf(v *fsm.View, x *rdsfsm.DBInstance, n *fsm.Interface) string {
	guest, _ := fsm.Instances.Get(v, n.Instance)
	if host, ok := fsm.Members.Get(v, guest.Node); ok && x.Config.Shape.MultiAZ {
		return host.Zone
	}
	return x.Config.Zone
}

func changed[T comparable](from, to T) *T {
	if from == to {
		return nil
	}
	return &to
}

func pendingOut(x *rdsfsm.DBInstance) *types.PendingModifiedValues {
	from, to := x.Config.Shape, cmp.Or(x.Pending, &x.Config.Shape)
	var password *string
	if x.NewPassword {
		password = new("****")
	}
	var retention *int32
	if x.EndsBackups {
		retention = new(int32)
	}
	return &types.PendingModifiedValues{
		DBInstanceClass: changed(from.Class, to.Class), EngineVersion: changed(from.Version, to.Version),
		MultiAZ: changed(from.MultiAZ, to.MultiAZ), AllocatedStorage: changed(from.Storage, to.Storage),
		StorageType: changed(from.StorageType, to.StorageType), Iops: changed(from.IOPS, to.IOPS),
		StorageThroughput: changed(from.Throughput, to.Throughput), MasterUserPassword: password,
		BackupRetentionPeriod: retention,
	}
}

func (s *Service) secretOut(d *fsm.Draft, x *rdsfsm.DBInstance) *types.MasterUserSecret {
	secret, ok := secretsfsm.Secrets.Drafted(d, secretsfsm.SecretKey(x.Account, x.Secret))
	if !ok {
		return nil
	}
	status := "active"
	if secret.Rotation.Last == 0 {
		status = creating
	} else if rotating(&secret) {
		status = "rotating"
	}
	return &types.MasterUserSecret{SecretArn: &secret.ARN, KmsKeyId: new(s.secretKeyARN(d.View(), &secret)), SecretStatus: &status}
}

func rotating(x *secretsfsm.Secret) bool {
	return x.Staged(secretsfsm.StagePending) != nil || x.Rotation.Requested != ""
}
