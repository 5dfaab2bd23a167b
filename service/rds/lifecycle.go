package rds

import (
	"cmp"
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service/rds/rdsfsm"
)

// Statuses of DB instances, snapshots and backups.
const (
	available = "available"
	creating  = "creating"
	modifying = "modifying"
	rebooting = "rebooting"
	starting  = "starting"
	stopping  = rdsfsm.DBStopping
	stopped   = rdsfsm.DBStopped
	deleting  = rdsfsm.DBDeleting

	failed          = "failed"
	storageFull     = "storage-full"
	noCapacity      = "insufficient-capacity"
	noKey           = "inaccessible-encryption-credentials-recoverable"
	badParameters   = "incompatible-parameters"
	badRestore      = "incompatible-restore"
	backupsActive   = "active"
	backupsRetained = "retained"
)

// settled reports whether a DB instance should run, and no change of it is under way.
func settled(x *rdsfsm.DBInstance) bool {
	return slices.Contains([]string{available, failed, storageFull, noCapacity, noKey, badParameters, badRestore}, x.Status)
}

func errState(x *rdsfsm.DBInstance) error {
	return bad("InvalidDBInstanceState", "Instance %s is not in a state that allows this operation: it is %s.", x.Name, x.Status)
}

// change changes a DB instance that is not being deleted, and describes it.
func (s *Service) change(
	ctx context.Context, c *principal.Caller, name string, change func(*fsm.Draft, *keyUser, *rdsfsm.DBInstance) error,
) (out *types.DBInstance, err error) {
	err = s.changeWithKeys(ctx, c, func(d *fsm.Draft, k *keyUser) error {
		x, err := instances.find(d.View(), s.scope(c), name)
		if err != nil {
			return err
		}
		if x.Status == deleting {
			return bad("InvalidDBInstanceState", "Instance %s is already being deleted.", x.Name)
		}
		x.Revision++
		if err := change(d, k, x); err != nil {
			return err
		}
		out = new(s.describe(d, x))
		return rdsfsm.SaveDBInstance(d, x)
	})
	return out, err
}

// RebootDBInstance restarts a DB instance in a new guest.
func (s *Service) RebootDBInstance(
	ctx context.Context, c *principal.Caller, in *sdk.RebootDBInstanceInput,
) (*sdk.RebootDBInstanceOutput, error) {
	if aws.ToBool(in.ForceFailover) {
		return nil, invalidCombination("ForceFailover is not supported, because a Multi-AZ instance has no standby. Omit it.")
	}
	out, err := s.change(ctx, c, *in.DBInstanceIdentifier, func(d *fsm.Draft, k *keyUser, x *rdsfsm.DBInstance) error {
		if x.Status == stopped || x.Status == stopping || x.Status == creating {
			return errState(x)
		}
		x.Status, x.Launch = rebooting, x.Launch+1
		return k.useStorage(d.View(), &x.Config)
	})
	return &sdk.RebootDBInstanceOutput{DBInstance: out}, err
}

// StopDBInstance stops a DB instance until it is started again.
func (s *Service) StopDBInstance(ctx context.Context, c *principal.Caller, in *sdk.StopDBInstanceInput) (*sdk.StopDBInstanceOutput, error) {
	out, err := s.change(ctx, c, *in.DBInstanceIdentifier, func(d *fsm.Draft, _ *keyUser, x *rdsfsm.DBInstance) (err error) {
		if !settled(x) || x.Origin != nil {
			return errState(x)
		}
		if name := aws.ToString(in.DBSnapshotIdentifier); name != "" {
			_, err = s.requestSnapshot(d, x, name, nil, true)
		}
		x.Status = stopping
		return err
	})
	return &sdk.StopDBInstanceOutput{DBInstance: out}, err
}

// StartDBInstance starts a stopped DB instance.
func (s *Service) StartDBInstance(ctx context.Context, c *principal.Caller, in *sdk.StartDBInstanceInput) (*sdk.StartDBInstanceOutput, error) {
	out, err := s.change(ctx, c, *in.DBInstanceIdentifier, func(d *fsm.Draft, k *keyUser, x *rdsfsm.DBInstance) error {
		if x.Status != stopped {
			return errState(x)
		}
		x.Status, x.Launch = starting, x.Launch+1
		return k.useStorage(d.View(), &x.Config)
	})
	return &sdk.StartDBInstanceOutput{DBInstance: out}, err
}

// DeleteDBInstance deletes a DB instance, by default after a final snapshot.
func (s *Service) DeleteDBInstance(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteDBInstanceInput,
) (*sdk.DeleteDBInstanceOutput, error) {
	final := aws.ToString(in.FinalDBSnapshotIdentifier)
	out, err := s.change(ctx, c, *in.DBInstanceIdentifier, func(d *fsm.Draft, _ *keyUser, x *rdsfsm.DBInstance) (err error) {
		switch {
		case x.Protected:
			return invalidCombination("Cannot delete protected DB Instance, please disable deletion protection and try again.")
		case aws.ToBool(in.SkipFinalSnapshot) == (final != ""):
			return invalidCombination("FinalDBSnapshotIdentifier is required unless SkipFinalSnapshot is specified.")
		case final != "":
			_, err = s.requestSnapshot(d, x, final, nil, true)
		}
		releaseBackups(d, x, !*cmp.Or(in.DeleteAutomatedBackups, new(true)))
		x.Status = deleting
		return err
	})
	return &sdk.DeleteDBInstanceOutput{DBInstance: out}, err
}
