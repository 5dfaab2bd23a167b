package rds

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/rds/rdsfsm"
)

// followRetention starts or ends the automated backups of a DB instance, as its retention period says.
func (s *Service) followRetention(d *fsm.Draft, db *rdsfsm.DBInstance) error {
	if db.Config.Retention == 0 {
		releaseBackups(d, db, false)
	}
	if db.Config.Retention == 0 || db.Backup != "" {
		return nil
	}
	var texts [3]string
	for i := range texts {
		text, err := s.random()
		if texts[i] = strings.ToLower(text); err != nil {
			return err
		}
	}
	db.Backup = rdsfsm.DBBackups.Is.Prefix + "-" + texts[0]
	x := &rdsfsm.DBBackup{
		DBResource: rdsfsm.DBResource{ID: db.Backup, Account: db.Account, Name: db.Backup, Created: s.now()},
		Source:     db.Source(), Status: backupsActive,
		Bucket: "hive-rds-" + texts[1], // tenants never see it, so none can take the name first
	}
	if db.Config.KeyName != "" {
		if err := s.sealPassphrase(d.View(), x, texts[2]); err != nil {
			return err
		}
	}
	backups.save(d, x)
	return nil
}

func (s *Service) sealPassphrase(v *fsm.View, x *rdsfsm.DBBackup, text string) (err error) {
	data := []byte(text)
	if id := x.Source.Config.Key; id != "" {
		key, ok := fsm.CustomerKeys.Get(v, id)
		if !ok {
			return errKey(x.Source.Config.KeyName)
		}
		if data, err = s.cfg.Keys.Encrypt(&key, data, x.SealContext()); err != nil {
			return err
		}
	}
	x.Passphrase, err = s.cfg.Sealer.Seal(data, x.SealContext())
	return err
}

func (s *Service) openPassphrase(v *fsm.View, x *rdsfsm.DBBackup) (string, error) {
	if x.Passphrase == nil {
		return "", nil
	}
	data, err := s.cfg.Sealer.Open(x.Passphrase, x.SealContext())
	if err == nil && x.Source.Config.Key != "" {
		data, err = s.cfg.Keys.Open(v, x.Account, x.SealContext(), data)
	}
	if err != nil {
		return "", fmt.Errorf("decrypt the passphrase of %s: %w", x.ID, err)
	}
	return string(data), nil
}

// releaseBackups ends the automated backups of a DB instance. With retain they stay for its retention period.
func releaseBackups(d *fsm.Draft, db *rdsfsm.DBInstance, retain bool) {
	x, ok := rdsfsm.DBBackupByID(d.View(), db.Backup)
	if db.Backup = ""; !ok {
		return
	}
	if x.Status = deleting; retain && x.Latest != 0 {
		x.Status, x.Source = backupsRetained, db.Source()
	}
	backups.save(d, &x)
}

// restoreWindow returns the times that can be restored, or zeros.
func (s *Service) restoreWindow(x *rdsfsm.DBBackup) (earliest, latest int64) {
	if x.Latest == 0 {
		return 0, 0
	}
	kept := s.cfg.ExpiryClock().AddDate(0, 0, -int(x.Source.Config.Retention)).UnixMilli()
	return min(max(x.Earliest, kept), x.Latest), x.Latest
}

// findBackup returns the backups that exactly one of a DB instance's name, its resource ID and their own ARN selects.
func (s *Service) findBackup(d *fsm.Draft, c *principal.Caller, name, resourceID, arn *string) (x *rdsfsm.DBBackup, err error) {
	scope, selected := s.scope(c), aws.ToString(arn)
	switch byName, byID := aws.ToString(name), aws.ToString(resourceID); {
	case byName != "" && byID+selected == "":
		db, err := instances.find(d.View(), scope, byName)
		if err != nil {
			return nil, err
		}
		if selected = db.Backup; selected == "" {
			return nil, bad("PointInTimeRestoreNotEnabled", "DB instance %s has no automated backups. Set its BackupRetentionPeriod.", db.Name)
		}
	case byID != "" && byName+selected == "":
		newest, ok := rdsfsm.DBBackupOf(d.View(), scope.Account, byID)
		if selected = newest.Name; !ok {
			return nil, backups.errMissing(byID)
		}
	case selected == "" || byName+byID != "":
		return nil, invalidCombination("Identify the backups by exactly one parameter.")
	}
	if x, err = backups.read(d, scope, selected); err != nil {
		return nil, err
	}
	if x.Status == deleting {
		return nil, backups.errMissing(selected)
	}
	return withSource(d.View(), x), nil
}

// withSource gives active backups the present settings of their DB instance.
func withSource(v *fsm.View, x *rdsfsm.DBBackup) *rdsfsm.DBBackup {
	if db, ok := rdsfsm.DBInstanceByID(v, x.Source.ID); ok && db.Backup == x.ID {
		x.Source = db.Source()
	}
	return x
}

// DescribeDBInstanceAutomatedBackups lists the backups of present and of deleted DB instances.
func (s *Service) DescribeDBInstanceAutomatedBackups(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeDBInstanceAutomatedBackupsInput,
) (*sdk.DescribeDBInstanceAutomatedBackupsOutput, error) {
	q := query{s.scope(c), in.DBInstanceAutomatedBackupsArn, in.Filters, in.Marker, in.MaxRecords}
	q.restrict(map[string]*string{"db-instance-id": in.DBInstanceIdentifier, "dbi-resource-id": in.DbiResourceId})
	match, err := filters[*rdsfsm.DBBackup]{
		"db-instance-id": func(x *rdsfsm.DBBackup) []string {
			return []string{x.Source.Name, q.scope.ARN(rdsfsm.DBInstanceARN, x.Source.Name)}
		},
		"dbi-resource-id": func(x *rdsfsm.DBBackup) []string { return []string{x.Source.ID} },
		"status":          func(x *rdsfsm.DBBackup) []string { return []string{x.Status} },
	}.compile(q.filters)
	if err != nil {
		return nil, err
	}
	out := &sdk.DescribeDBInstanceAutomatedBackupsOutput{}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		all, err := backups.candidates(v, q)
		if err != nil {
			return err
		}
		var rows []*rdsfsm.DBBackup
		for _, x := range all {
			if match(withSource(v, x)) {
				rows = append(rows, x)
			}
		}
		if named := aws.ToString(in.DBInstanceIdentifier) + aws.ToString(in.DbiResourceId); rows == nil && named != "" {
			return protocol.Errorf(http.StatusNotFound, backups.missingCode, "No automated backups of %.255s were found.", named)
		}
		rows, out.Marker, err = page(s, q, rows, func(x *rdsfsm.DBBackup) string { return x.Name })
		out.DBInstanceAutomatedBackups = operation.Each(rows, s.backupOut)
		return err
	})
}

// DeleteDBInstanceAutomatedBackup deletes retained backups.
func (s *Service) DeleteDBInstanceAutomatedBackup(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteDBInstanceAutomatedBackupInput,
) (*sdk.DeleteDBInstanceAutomatedBackupOutput, error) {
	out := &sdk.DeleteDBInstanceAutomatedBackupOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.findBackup(d, c, nil, in.DbiResourceId, in.DBInstanceAutomatedBackupsArn)
		if err != nil {
			return err
		}
		if x.Status != backupsRetained {
			return bad("InvalidDBInstanceAutomatedBackupState",
				"The backups of %s are active. Set its BackupRetentionPeriod to 0 to delete them.", x.Source.Name)
		}
		x.Status = deleting
		backups.save(d, x)
		out.DBInstanceAutomatedBackup = new(s.backupOut(x))
		return nil
	})
}

func (s *Service) backupOut(x *rdsfsm.DBBackup) types.DBInstanceAutomatedBackup {
	config, shape, scope := &x.Source.Config, &x.Source.Config.Shape, s.scopeOf(x.Account)
	earliest, latest := s.restoreWindow(x)
	return types.DBInstanceAutomatedBackup{
		DBInstanceAutomatedBackupsArn: new(scope.ARN(rdsfsm.DBBackupARN, x.Name)), Status: &x.Status, Region: &s.cfg.Region,
		RestoreWindow:         &types.RestoreWindow{EarliestTime: operation.Time(earliest), LatestTime: operation.Time(latest)},
		BackupRetentionPeriod: &config.Retention, PreferredBackupWindow: &config.BackupWindow, BackupTarget: new(backupTarget),
		DBInstanceIdentifier: &x.Source.Name, DBInstanceArn: new(scope.ARN(rdsfsm.DBInstanceARN, x.Source.Name)),
		DbiResourceId: &x.Source.ID, InstanceCreateTime: operation.Time(x.Source.Created), TagList: tagsOut(x.Tags),
		Engine: new(engineName), EngineVersion: &shape.Version, LicenseModel: new(licenseModel),
		AllocatedStorage: &shape.Storage, StorageType: &shape.StorageType, Iops: nonZero(shape.IOPS),
		Encrypted: new(config.KeyName != ""), KmsKeyId: nonZero(config.KeyName),
		MasterUsername: &config.MasterUser, Port: &config.Port, AvailabilityZone: &config.Zone, VpcId: new(string(config.VPC)),
	}
}
