package rds

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service/rds/dbagent"
	"hive/service/rds/rdsfsm"
)

var (
	sqlName       = regexp.MustCompile(`^[A-Za-z_]\w{0,62}$`)
	reservedNames = []string{dbagent.Superuser, "rds_superuser", "public", "none", "template0", "template1"}
)

func checkSQLName(member, name string) error {
	if !sqlName.MatchString(name) || slices.Contains(reservedNames, strings.ToLower(name)) || strings.HasPrefix(name, "pg_") {
		return invalid("%s must have 1 to 63 letters, digits or underscores, begin with a letter, and not be a reserved word.", member)
	}
	return nil
}

// CreateDBInstance creates a DB instance with an empty database.
func (s *Service) CreateDBInstance(
	ctx context.Context, c *principal.Caller, in *sdk.CreateDBInstanceInput,
) (*sdk.CreateDBInstanceOutput, error) {
	o, err := s.optionsOf(in, "DBInstanceIdentifier", "DBName", "MasterUsername", "StorageEncrypted", "KmsKeyId")
	if err != nil {
		return nil, err
	}
	config := rdsfsm.DBConfig{Database: aws.ToString(in.DBName), MasterUser: aws.ToString(in.MasterUsername), Port: 5432, Retention: 1}
	if config.Shape.StorageType = "gp2"; aws.ToInt32(in.Iops) != 0 {
		config.Shape.StorageType = "io1"
	}
	switch err := cmp.Or(checkSQLName("MasterUsername", config.MasterUser), checkSQLName("DBName", cmp.Or(config.Database, engineName))); {
	case err != nil:
		return nil, err
	case aws.ToString(in.MasterUserPassword) == "" && !aws.ToBool(in.ManageMasterUserPassword):
		return nil, invalid("The parameter MasterUserPassword must be provided, unless ManageMasterUserPassword is turned on.")
	case aws.ToString(in.KmsKeyId) != "" && !aws.ToBool(in.StorageEncrypted):
		return nil, invalidCombination("KmsKeyId requires StorageEncrypted.")
	}
	out, err := s.create(ctx, c, *in.DBInstanceIdentifier, &o, func(d *fsm.Draft, k *keyUser, x *rdsfsm.DBInstance) error {
		e, err := findEngine(d.View(), aws.ToString(in.EngineVersion), "")
		x.Config = config
		if x.Config.Shape.Version, x.Config.Arch = e.version, e.arch; err == nil && aws.ToBool(in.StorageEncrypted) {
			x.Config.Key, x.Config.KeyName, err = k.use(d.View(), aws.ToString(in.KmsKeyId), storageKey)
		}
		return err
	})
	return &sdk.CreateDBInstanceOutput{DBInstance: out}, err
}

// create records a new DB instance. origin sets its Config and Origin.
func (s *Service) create(
	ctx context.Context, c *principal.Caller, name string, o *options, origin func(*fsm.Draft, *keyUser, *rdsfsm.DBInstance) error,
) (out *types.DBInstance, err error) {
	err = s.changeWithKeys(ctx, c, func(d *fsm.Draft, k *keyUser) error {
		x, err := s.newInstance(d, c, name, o)
		if err != nil {
			return err
		}
		if err := origin(d, k, x); err != nil {
			return err
		}
		if x.Config.Shape, err = s.reshape(d.View(), &x.Config, x.Config.Shape, o); err != nil {
			return err
		}
		if err := s.place(d, c, x, o); err != nil {
			return err
		}
		if n, _ := fsm.Interfaces.Drafted(d, x.Interface); aws.ToBool(n.PublicOnStart) {
			x.Domain = s.cfg.PublicDomain.At(d.View())
		}
		if err := s.configure(d, x, o); err != nil {
			return err
		}
		if err := s.setPassword(d, k, x, o); err != nil {
			return err
		}
		out = new(s.describe(d, x))
		return rdsfsm.SaveDBInstance(d, x)
	})
	return out, err
}

func (s *Service) newInstance(d *fsm.Draft, c *principal.Caller, name string, o *options) (x *rdsfsm.DBInstance, err error) {
	x = &rdsfsm.DBInstance{
		Origin: &rdsfsm.DBOrigin{}, AutoUpgrade: true, CAName: caNames[0], Support: supportNames[0], Status: creating, Launch: 1, Revision: 1,
	}
	if x.DBResource, err = instances.newHead(s, d, fsm.AccountID(c.Account), name, o.Tags); err != nil {
		return nil, err
	}
	token, err := s.random()
	if err != nil {
		return nil, err
	}
	x.Token, err = s.cfg.Sealer.Seal([]byte(token), x.TokenContext())
	return x, err
}

// inherit gives a restored DB instance the settings of its source.
func inherit(v *fsm.View, k *keyUser, x *rdsfsm.DBInstance, source rdsfsm.DBConfig) error {
	x.Config = source
	x.Config.Shape.MultiAZ = false
	if _, err := findEngine(v, source.Shape.Version, source.Arch); err != nil {
		return err
	}
	return k.useStorage(v, &x.Config)
}

// RestoreDBInstanceFromDBSnapshot creates a DB instance from a snapshot.
func (s *Service) RestoreDBInstanceFromDBSnapshot(
	ctx context.Context, c *principal.Caller, in *sdk.RestoreDBInstanceFromDBSnapshotInput,
) (*sdk.RestoreDBInstanceFromDBSnapshotOutput, error) {
	o, err := s.optionsOf(in, "DBInstanceIdentifier", "DBSnapshotIdentifier")
	if err != nil {
		return nil, err
	}
	out, err := s.create(ctx, c, *in.DBInstanceIdentifier, &o, func(d *fsm.Draft, k *keyUser, x *rdsfsm.DBInstance) error {
		from, err := snapshots.read(d, s.scope(c), aws.ToString(in.DBSnapshotIdentifier))
		if err != nil {
			return err
		}
		if from.Status != available {
			return errSnapshotState(from)
		}
		x.Origin.Snapshot = from.ID
		return inherit(d.View(), k, x, from.Source.Config)
	})
	return &sdk.RestoreDBInstanceFromDBSnapshotOutput{DBInstance: out}, err
}

// RestoreDBInstanceToPointInTime creates a DB instance from automated backups.
func (s *Service) RestoreDBInstanceToPointInTime(
	ctx context.Context, c *principal.Caller, in *sdk.RestoreDBInstanceToPointInTimeInput,
) (*sdk.RestoreDBInstanceToPointInTimeOutput, error) {
	o, err := s.optionsOf(in, "TargetDBInstanceIdentifier", "RestoreTime", "UseLatestRestorableTime",
		"SourceDBInstanceIdentifier", "SourceDbiResourceId", "SourceDBInstanceAutomatedBackupsArn")
	if err != nil {
		return nil, err
	}
	if aws.ToBool(in.UseLatestRestorableTime) == (in.RestoreTime != nil) {
		return nil, invalidCombination("Specify either RestoreTime or UseLatestRestorableTime.")
	}
	out, err := s.create(ctx, c, *in.TargetDBInstanceIdentifier, &o, func(d *fsm.Draft, k *keyUser, x *rdsfsm.DBInstance) error {
		from, err := s.findBackup(d, c, in.SourceDBInstanceIdentifier, in.SourceDbiResourceId, in.SourceDBInstanceAutomatedBackupsArn)
		if err != nil {
			return err
		}
		earliest, latest := s.restoreWindow(from)
		if x.Origin.Backup, x.Origin.Time = from.ID, latest; in.RestoreTime != nil {
			x.Origin.Time = in.RestoreTime.UnixMilli()
		}
		format := func(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
		switch {
		case latest == 0:
			return bad("InvalidRestoreFault", "The first backup of %s is not complete yet. Try again later.", from.Source.Name)
		case x.Origin.Time < earliest || x.Origin.Time > latest:
			return bad("InvalidRestoreFault", "The restore time must be between %s and %s.", format(earliest), format(latest))
		}
		return inherit(d.View(), k, x, from.Source.Config)
	})
	return &sdk.RestoreDBInstanceToPointInTimeOutput{DBInstance: out}, err
}
