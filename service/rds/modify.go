package rds

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/google/uuid"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service/rds/rdsfsm"
	"hive/service/secretsmanager/secretsfsm"
)

// ModifyDBInstance changes a DB instance. Without ApplyImmediately, changes of its shape wait for the maintenance window.
func (s *Service) ModifyDBInstance(
	ctx context.Context, c *principal.Caller, in *sdk.ModifyDBInstanceInput,
) (*sdk.ModifyDBInstanceOutput, error) {
	o, err := s.optionsOf(in, "DBInstanceIdentifier", "NewDBInstanceIdentifier", "ApplyImmediately", "DBPortNumber",
		"CloudwatchLogsExportConfiguration", "RotateMasterUserPassword",
		"AllowMajorVersionUpgrade", "CertificateRotationRestart") // which have no effect
	if err != nil {
		return nil, err
	}
	o.Port = in.DBPortNumber
	out, err := s.change(ctx, c, *in.DBInstanceIdentifier, func(d *fsm.Draft, k *keyUser, x *rdsfsm.DBInstance) (err error) {
		before := *x
		if exports := in.CloudwatchLogsExportConfiguration; exports != nil {
			x.LogExports = slices.DeleteFunc(x.LogExports, func(name string) bool { return slices.Contains(exports.DisableLogTypes, name) })
			o.EnableCloudwatchLogsExports = exports.EnableLogTypes
		}
		if name := aws.ToString(in.NewDBInstanceIdentifier); name != "" && !strings.EqualFold(name, x.Name) {
			if x.Name, err = instances.freeName(d, x.Account, name); err != nil {
				return err
			}
		}
		o.BackupRetentionPeriod = retentionNow(x, in)
		for _, step := range []func() error{
			func() error { return s.modifyShape(d.View(), x, &o, aws.ToBool(in.ApplyImmediately)) },
			func() error { return s.modifyNetwork(d, c, x, &o) },
			func() error { return s.configure(d, x, &o) },
			func() error { return s.setPassword(d, k, x, &o) },
			func() error { return s.modifySecret(d, &before, x, aws.ToBool(in.RotateMasterUserPassword)) },
		} {
			if err := step(); err != nil {
				return err
			}
		}
		if x.Config.Port != before.Config.Port {
			x.Launch++
		}
		if x.NeedsReboot = x.NeedsReboot || x.ParameterGroup != before.ParameterGroup; settled(x) {
			x.Status = modifying
		}
		if x.Launch != before.Launch { // a running guest does not need its key, but a new one does
			return k.useStorage(d.View(), &x.Config)
		}
		return nil
	})
	return &sdk.ModifyDBInstanceOutput{DBInstance: out}, err
}

// retentionNow returns the retention period to set at once, or nil. The end of backups deletes them, so it waits for the
// maintenance window like a change of the shape.
func retentionNow(x *rdsfsm.DBInstance, in *sdk.ModifyDBInstanceInput) *int32 {
	days := in.BackupRetentionPeriod
	if days == nil && x.EndsBackups {
		days = aws.Int32(0)
	}
	if x.EndsBackups = days != nil && *days == 0 && x.Config.Retention > 0 && !aws.ToBool(in.ApplyImmediately); x.EndsBackups {
		return nil
	}
	return days
}

func (s *Service) modifyShape(v *fsm.View, x *rdsfsm.DBInstance, o *options, now bool) error {
	shape, err := s.reshape(v, &x.Config, *cmp.Or(x.Pending, &x.Config.Shape), o)
	if err == nil && shape.Class != x.Config.Shape.Class {
		err = s.checkHosts(v, &x.Config, shape.Class)
	}
	if x.Pending = &shape; now || shape == x.Config.Shape {
		applyPending(x)
	}
	return err
}

// applyPending makes the pending shape the present one.
func applyPending(x *rdsfsm.DBInstance) {
	if x.Pending.Class != x.Config.Shape.Class || x.Pending.Version != x.Config.Shape.Version {
		x.Launch++
	}
	x.Config.Shape, x.Pending = *x.Pending, nil
}

func (s *Service) modifyNetwork(d *fsm.Draft, c *principal.Caller, x *rdsfsm.DBInstance, o *options) error {
	n, _ := fsm.Interfaces.Read(d, x.Interface)
	if name := aws.ToString(o.DBSubnetGroupName); name != "" {
		group, err := subnetGroups.read(d, s.scope(c), name)
		if err != nil {
			return err
		}
		if x.SubnetGroup = group.Name; !slices.Contains(group.Subnets, n.Subnet) {
			return bad("InvalidVPCNetworkStateFault",
				"The new DB subnet group must contain the subnet %s. To move the DB instance, restore a snapshot.", n.Subnet)
		}
	}
	if o.PubliclyAccessible == nil && len(o.VpcSecurityGroupIds) == 0 {
		return nil
	}
	return s.connect(d, c, &n, o)
}

// modifySecret has the secret that a DB instance keeps follow a new name, or rotate.
func (s *Service) modifySecret(d *fsm.Draft, before, x *rdsfsm.DBInstance, rotate bool) error {
	if rotate && x.Secret == "" {
		return invalidCombination("RotateMasterUserPassword requires a password that RDS manages.")
	}
	if x.Secret == "" || x.Secret != before.Secret || !rotate && x.Name == before.Name {
		return nil
	}
	secret, _ := secretsfsm.Secrets.Read(d, secretsfsm.SecretKey(x.Account, x.Secret))
	if rotate {
		version, err := uuid.NewRandomFromReader(s.cfg.Rand)
		if err != nil {
			return err
		}
		secret.Rotation.Requested = version.String()
	}
	s.saveSecret(d, x, secret)
	return nil
}
