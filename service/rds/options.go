package rds

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/awsd/operation"
	"hive/ec2/blockdevice"
	"hive/fsm"
	"hive/service/rds/rdsfsm"
)

// options are the members that creating, restoring and modifying a DB instance share. nil keeps a setting.
type options struct {
	Engine, EngineVersion, DBInstanceClass, StorageType              *string
	AllocatedStorage, MaxAllocatedStorage, Iops, StorageThroughput   *int32
	MultiAZ, PubliclyAccessible                                      *bool
	AutoMinorVersionUpgrade, CopyTagsToSnapshot, DeletionProtection  *bool
	Port, BackupRetentionPeriod                                      *int32
	PreferredBackupWindow, PreferredMaintenanceWindow                *string
	DBParameterGroupName, DBSubnetGroupName, AvailabilityZone        *string
	OptionGroupName, CACertificateIdentifier, EngineLifecycleSupport *string
	MasterUserPassword, MasterUserSecretKmsKeyId                     *string //nolint:revive // AWS's name
	ManageMasterUserPassword                                         *bool
	VpcSecurityGroupIds, EnableCloudwatchLogsExports                 []string //nolint:revive // AWS's name
	Tags                                                             []types.Tag
}

// constants are the members that can have only one value.
var constants = map[string]string{
	"LicenseModel": licenseModel, "NetworkType": networkType, "BackupTarget": backupTarget,
	"DatabaseInsightsMode": "standard", "MasterUserAuthenticationType": "password",
}

// optionsOf returns the options of an input. It refuses all other members, except the named ones.
func (s *Service) optionsOf(in any, members ...string) (o options, err error) {
	from, to := reflect.ValueOf(in).Elem(), reflect.ValueOf(&o).Elem()
	for i := range to.NumField() {
		name := to.Type().Field(i).Name
		if given := from.FieldByName(name); given.IsValid() {
			to.Field(i).Set(given)
			members = append(members, name)
		}
	}
	always := operation.Constants{}
	for name, value := range constants {
		always[from.Type().Name()+"."+name] = value
	}
	if err := always.Supports(&s.steps.Service.Parameters, in, members...); err != nil || o.Engine == nil {
		return o, err
	}
	return o, checkEngine(*o.Engine)
}

// Limits of a DB instance. Source: "Quotas and constraints for Amazon RDS" in the User Guide.
const (
	minStorage   = 5 // GiB
	maxStorage   = 16 << 10
	maxRetention = 35
	minPort      = 1150
	maxPort      = 65535
)

var (
	storageTypes = []string{"gp2", "gp3", "io1", "io2", "standard"}
	caNames      = []string{"rds-ca-rsa2048-g1", "rds-ca-rsa4096-g1", "rds-ca-ecc384-g1"}
	supportNames = []string{"open-source-rds-extended-support", "open-source-rds-extended-support-disabled"}
)

func provisioned(storageType string) bool { return storageType != "gp2" && storageType != "standard" }

// volumeShape returns the volume for a shape. The older types get the baseline of gp3.
func volumeShape(x rdsfsm.DBShape) blockdevice.Shape {
	if !provisioned(x.StorageType) {
		x.StorageType, x.IOPS, x.Throughput = "gp3", baseIOPS, baseThroughput
	}
	return blockdevice.Shape{Type: x.StorageType, Size: &x.Storage, IOPS: nonZero(x.IOPS), Throughput: nonZero(x.Throughput)}
}

// The baseline of gp3, and that from largeStorage GiB on.
const (
	baseIOPS, baseThroughput   = 3000, 125
	largeIOPS, largeThroughput = 12000, 500
	largeStorage               = 400
)

// reshape returns a shape with the options applied. config is that of the data that it has to hold.
func (s *Service) reshape(v *fsm.View, config *rdsfsm.DBConfig, x rdsfsm.DBShape, o *options) (rdsfsm.DBShape, error) {
	if version := aws.ToString(o.EngineVersion); version != "" && version != x.Version && version != majorOf(x.Version) {
		e, err := findEngine(v, version, config.Arch)
		if err != nil {
			return x, err
		}
		if from := config.Shape.Version; majorOf(from) != majorOf(e.version) || compareVersions(e.version, from) < 0 {
			return x, invalidCombination("Cannot upgrade postgres from %s to %s. Use pg_dump to change the major version.", from, e.version)
		}
		x.Version = e.version
	}
	set(&x.Class, o.DBInstanceClass)
	set(&x.MultiAZ, o.MultiAZ)
	t, err := typeFor(x.Class, config.Arch)
	if err != nil {
		return x, err
	}
	x.VCPUs = int64(t.VCPUs)
	return x, s.resize(&x, config.Shape.Storage, o)
}

func (s *Service) resize(x *rdsfsm.DBShape, least int32, o *options) error {
	if storage := strings.ToLower(aws.ToString(o.StorageType)); storage != "" && storage != x.StorageType {
		x.StorageType, x.IOPS, x.Throughput = storage, 0, 0
	}
	set(&x.Storage, o.AllocatedStorage)
	x.IOPS, x.Throughput = cmp.Or(aws.ToInt32(o.Iops), x.IOPS), cmp.Or(aws.ToInt32(o.StorageThroughput), x.Throughput)
	switch least = max(least, minStorage); {
	case !slices.Contains(storageTypes, x.StorageType):
		return bad("StorageTypeNotSupported", "The storage type must be one of %s.", strings.Join(storageTypes, ", "))
	case x.Storage < least || x.Storage > maxStorage:
		return invalidCombination("Invalid storage size: %d. It must be %d to %d GiB, and cannot be reduced.", x.Storage, least, maxStorage)
	case !provisioned(x.StorageType) && x.IOPS+x.Throughput != 0:
		return invalidCombination("You can't specify IOPS or storage throughput for the storage type %s.", x.StorageType)
	case x.StorageType == "gp3" && x.Storage >= largeStorage:
		x.IOPS, x.Throughput = max(x.IOPS, largeIOPS), max(x.Throughput, largeThroughput)
	case x.StorageType == "gp3":
		x.IOPS, x.Throughput = cmp.Or(x.IOPS, baseIOPS), cmp.Or(x.Throughput, baseThroughput)
	}
	return reworded("InvalidParameterCombination", s.cfg.EC2.CheckVolume(volumeShape(*x)))
}

// configure applies the options that are neither the shape, nor the network, nor the password.
func (s *Service) configure(d *fsm.Draft, x *rdsfsm.DBInstance, o *options) error {
	set(&x.AutoUpgrade, o.AutoMinorVersionUpgrade)
	set(&x.CopyTags, o.CopyTagsToSnapshot)
	set(&x.Protected, o.DeletionProtection)
	set(&x.MaxStorage, o.MaxAllocatedStorage)
	set(&x.CAName, o.CACertificateIdentifier)
	set(&x.Support, o.EngineLifecycleSupport)
	set(&x.Config.Port, o.Port)
	set(&x.Config.Retention, o.BackupRetentionPeriod)
	set(&x.Config.BackupWindow, o.PreferredBackupWindow)
	set(&x.MaintenanceWindow, o.PreferredMaintenanceWindow)
	x.Config.BackupWindow, x.MaintenanceWindow = defaultWindows(x.ID, x.Config.BackupWindow, strings.ToLower(x.MaintenanceWindow))
	x.LogExports = slices.Compact(slices.Sorted(slices.Values(slices.Concat(x.LogExports, o.EnableCloudwatchLogsExports))))
	if err := cmp.Or(checkSettings(x, o), checkWindows(x.Config.BackupWindow, x.MaintenanceWindow)); err != nil {
		return err
	}
	family := familyOf(x.Config.Shape.Version)
	group, err := findParameterGroup(d, s.scopeOf(x.Account), cmp.Or(aws.ToString(o.DBParameterGroupName), x.ParameterGroup, defaultGroupPrefix+family))
	if err != nil {
		return err
	}
	if x.ParameterGroup = group.Name; group.Family != family {
		return invalidCombination("The parameter group %s with DBParameterGroupFamily %s can't be used for this instance. "+
			"Use a parameter group with DBParameterGroupFamily %s.", group.Name, group.Family, family)
	}
	return s.followRetention(d, x)
}

func optionGroupOf(version string) string { return "default:postgres-" + majorOf(version) }

func checkSettings(x *rdsfsm.DBInstance, o *options) error {
	storage := cmp.Or(x.Pending, &x.Config.Shape).Storage
	if x.MaxStorage == storage && o.MaxAllocatedStorage != nil { // how clients turn autoscaling off
		x.MaxStorage = 0
	}
	switch options := aws.ToString(o.OptionGroupName); {
	case x.Config.Port < minPort || x.Config.Port > maxPort:
		return invalid("Invalid port number. It must be between %d and %d.", minPort, maxPort)
	case x.Config.Retention < 0 || x.Config.Retention > maxRetention:
		return invalid("Invalid backup retention period: %d. Retention period must be between 0 and %d.", x.Config.Retention, maxRetention)
	case x.MaxStorage != 0 && (x.MaxStorage < storage || x.MaxStorage > maxStorage):
		return invalidCombination("Max storage size must be greater than storage size, and at most %d GiB.", maxStorage)
	case slices.ContainsFunc(x.LogExports, func(name string) bool { return name != logType && name != "upgrade" }):
		return invalidCombination("The log types of postgres are %s and upgrade.", logType)
	case !slices.Contains(caNames, x.CAName):
		return invalid("The CACertificateIdentifier must be one of %s.", strings.Join(caNames, ", "))
	case !slices.Contains(supportNames, x.Support):
		return invalid("The EngineLifecycleSupport must be one of %s.", strings.Join(supportNames, ", "))
	case options != "" && options != optionGroupOf(x.Config.Shape.Version):
		return invalidCombination("PostgreSQL has no option groups. Omit OptionGroupName.")
	}
	return nil
}
