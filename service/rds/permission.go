package rds

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/fsm"
	"hive/service/iam/actions"
	"hive/service/rds/rdsfsm"
)

// permissions completes the rows of service/iam/actions/data/rds.txt.
var permissions = &actions.Rules{
	Service: "rds",
	ByARN:   dbByARN,
	Operations: map[string]actions.Rule{
		"AddTagsToResource":                  dbRule[sdk.AddTagsToResourceInput](tagDBResource),
		"CreateDBInstance":                   dbRule[sdk.CreateDBInstanceInput](createDBInstance),
		"CreateDBParameterGroup":             onDB[sdk.CreateDBParameterGroupInput](rdsfsm.DBParameterGroupARN),
		"CreateDBSnapshot":                   dbRule[sdk.CreateDBSnapshotInput](createDBSnapshot),
		"CreateDBSubnetGroup":                onDB[sdk.CreateDBSubnetGroupInput](rdsfsm.DBSubnetGroupARN),
		"DeleteDBInstance":                   dbRule[sdk.DeleteDBInstanceInput](deleteDBInstance),
		"DeleteDBInstanceAutomatedBackup":    dbRule[sdk.DeleteDBInstanceAutomatedBackupInput](deleteDBBackup),
		"DeleteDBParameterGroup":             onDB[sdk.DeleteDBParameterGroupInput](rdsfsm.DBParameterGroupARN),
		"DeleteDBSnapshot":                   onDB[sdk.DeleteDBSnapshotInput](rdsfsm.DBSnapshotARN),
		"DeleteDBSubnetGroup":                onDB[sdk.DeleteDBSubnetGroupInput](rdsfsm.DBSubnetGroupARN),
		"DescribeDBInstanceAutomatedBackups": onDB[sdk.DescribeDBInstanceAutomatedBackupsInput](rdsfsm.DBBackupARN, rdsfsm.DBInstanceARN),
		"DescribeDBInstances":                onDB[sdk.DescribeDBInstancesInput](rdsfsm.DBInstanceARN),
		"DescribeDBLogFiles":                 onDB[sdk.DescribeDBLogFilesInput](rdsfsm.DBInstanceARN),
		"DescribeDBParameterGroups":          onDB[sdk.DescribeDBParameterGroupsInput](rdsfsm.DBParameterGroupARN),
		"DescribeDBParameters":               onDB[sdk.DescribeDBParametersInput](rdsfsm.DBParameterGroupARN),
		"DescribeDBSnapshotAttributes":       onDB[sdk.DescribeDBSnapshotAttributesInput](rdsfsm.DBSnapshotARN),
		"DescribeDBSnapshots":                onDB[sdk.DescribeDBSnapshotsInput](rdsfsm.DBSnapshotARN, rdsfsm.DBInstanceARN),
		"DescribeDBSubnetGroups":             onDB[sdk.DescribeDBSubnetGroupsInput](rdsfsm.DBSubnetGroupARN),
		"DownloadDBLogFilePortion":           onDB[sdk.DownloadDBLogFilePortionInput](rdsfsm.DBInstanceARN),
		"ListTagsForResource":                dbRule[sdk.ListTagsForResourceInput](tagDBResource),
		"ModifyDBInstance":                   dbRule[sdk.ModifyDBInstanceInput](modifyDBInstance),
		"ModifyDBParameterGroup":             onDB[sdk.ModifyDBParameterGroupInput](rdsfsm.DBParameterGroupARN),
		"ModifyDBSubnetGroup":                onDB[sdk.ModifyDBSubnetGroupInput](rdsfsm.DBSubnetGroupARN),
		"RebootDBInstance":                   onDB[sdk.RebootDBInstanceInput](rdsfsm.DBInstanceARN),
		"RemoveTagsFromResource":             actions.RuleOf(untagDBResource),
		"ResetDBParameterGroup":              onDB[sdk.ResetDBParameterGroupInput](rdsfsm.DBParameterGroupARN),
		"RestoreDBInstanceFromDBSnapshot":    dbRule[sdk.RestoreDBInstanceFromDBSnapshotInput](restoreDBSnapshot),
		"RestoreDBInstanceToPointInTime":     dbRule[sdk.RestoreDBInstanceToPointInTimeInput](restoreDBBackup),
		"StartDBInstance":                    onDB[sdk.StartDBInstanceInput](rdsfsm.DBInstanceARN),
		"StopDBInstance":                     onDB[sdk.StopDBInstanceInput](rdsfsm.DBInstanceARN, rdsfsm.DBSnapshotARN),
	},
}

func dbScope(r *actions.Request) rdsfsm.DBScope {
	return rdsfsm.DBScope{Region: r.Region(), Account: r.Account()}
}

func headOf[T any, P interface {
	*T
	Head() *rdsfsm.DBResource
}](t *fsm.Table[string, T]) func(*fsm.View, string) ([]fsm.Tag, bool) {
	return func(v *fsm.View, key string) ([]fsm.Tag, bool) {
		x, ok := t.Get(v, key)
		return P(&x).Head().Tags, ok
	}
}

var dbTags = map[string]func(*fsm.View, string) ([]fsm.Tag, bool){
	rdsfsm.DBInstanceARN: headOf(rdsfsm.DBInstances), rdsfsm.DBSnapshotARN: headOf(rdsfsm.DBSnapshots), rdsfsm.DBBackupARN: headOf(rdsfsm.DBBackups),
	rdsfsm.DBSubnetGroupARN: headOf(rdsfsm.DBSubnetGroups), rdsfsm.DBParameterGroupARN: headOf(rdsfsm.DBParameterGroups),
}

// dbResource returns the resource of RDS that a request names as the handlers do, or all of its type for "".
func dbResource(r *actions.Request, kind, given string) actions.Target {
	scope := dbScope(r)
	x := actions.Target{Kind: r.Kind("rds", kind), ARN: scope.ARN(kind, scope.Name(kind, given))}
	if given == "" {
		x.ARN += "*"
	}
	if r.View == nil {
		return x
	}
	if x.Tags, x.Found = dbTags[kind](r.View, scope.Key(kind, given)); kind != rdsfsm.DBBackupARN {
		for _, tag := range x.Tags {
			x.Facts = append(x.Facts, actions.Fact{Key: "rds:" + kind + "-tag/" + strings.ToLower(tag.Key), Value: tag.Value})
		}
	}
	if db, ok := rdsfsm.DBInstances.Get(r.View, scope.Key(kind, given)); ok && kind == rdsfsm.DBInstanceARN {
		x.Facts = append(x.Facts, dbFacts(db.Config)...)
	}
	return x
}

// dbByARN returns the resource of RDS with an ARN.
func dbByARN(r *actions.Request, arn string) actions.Target {
	for kind := range dbTags {
		if strings.HasPrefix(arn, dbScope(r).ARN(kind, "")) {
			return dbResource(r, kind, arn)
		}
	}
	return actions.Target{ARN: arn}
}

func dbFacts(c rdsfsm.DBConfig) []actions.Fact {
	out := []actions.Fact{
		{Key: "rds:databaseengine", Value: "postgres"}, {Key: "rds:vpc", Value: "true"}, {Key: "rds:multiaz", Value: fmt.Sprint(c.Shape.MultiAZ)},
		{Key: "rds:storageencrypted", Value: fmt.Sprint(c.KeyName != "")}, {Key: "rds:piops", Value: fmt.Sprint(c.Shape.IOPS)},
		{Key: "rds:databaseclass", Value: c.Shape.Class}, {Key: "rds:storagesize", Value: fmt.Sprint(c.Shape.Storage)},
	}
	if c.Database != "" {
		out = append(out, actions.Fact{Key: "rds:databasename", Value: c.Database})
	}
	return out
}

// dbInput reads the members that many inputs of RDS share.
type dbInput struct{ reflect.Value }

// text returns a member's value, or "" if the input does not have or set it.
func (in dbInput) text(member string) string {
	if f := in.FieldByName(member); f.IsValid() && !f.IsNil() {
		return fmt.Sprint(f.Elem())
	}
	return ""
}

// requestedKeys are the members that replace what a DB instance's record says.
var requestedKeys = [][2]string{
	{"DBInstanceClass", "rds:databaseclass"}, {"Engine", "rds:databaseengine"}, {"DBName", "rds:databasename"},
	{"MultiAZ", "rds:multiaz"}, {"Iops", "rds:piops"}, {"StorageEncrypted", "rds:storageencrypted"},
	{"AllocatedStorage", "rds:storagesize"}, {"ManageMasterUserPassword", "rds:managemasteruserpassword"},
	{"PubliclyAccessible", "rds:publiclyaccessible"},
}

func (in dbInput) requested() (out []actions.Fact) {
	for _, k := range requestedKeys {
		if value := in.text(k[0]); value != "" {
			out = append(out, actions.Fact{Key: k[1], Value: value})
		}
	}
	return out
}

func (in dbInput) tags() (out []actions.Fact) {
	if f := in.FieldByName("Tags"); f.IsValid() {
		tags, _ := f.Interface().([]types.Tag)
		for _, tag := range tags {
			name, value := aws.ToString(tag.Key), aws.ToString(tag.Value)
			out = append(append(out, actions.RequestTag(name, value)...), actions.Fact{Key: "rds:req-tag/" + strings.ToLower(name), Value: value})
		}
	}
	return out
}

// needGroups needs the groups that an input names.
func needGroups(r *actions.Request, in dbInput, keys ...[]actions.Fact) {
	if name := in.text("DBParameterGroupName"); name != "" {
		r.Need(dbResource(r, rdsfsm.DBParameterGroupARN, name), keys...)
	}
	if name := in.text("DBSubnetGroupName"); name != "" {
		r.Need(dbResource(r, rdsfsm.DBSubnetGroupARN, name), keys...)
	}
}

// needCreated needs a new resource, and the permission to give it the input's tags.
func needCreated(r *actions.Request, x actions.Target, in dbInput, keys ...[]actions.Fact) {
	tags := in.tags()
	if r.Need(x, append(keys, tags)...); len(tags) > 0 {
		r.NeedAction("rds:AddTagsToResource", x, tags, actions.Key("rds:tagsfromrequest", "true"))
	}
}

func dbRule[In any](run func(*actions.Request, dbInput)) actions.Rule {
	return actions.RuleOf(func(r *actions.Request, in *In) { run(r, dbInput{reflect.ValueOf(in).Elem()}) })
}

var dbMembers = map[string]string{
	rdsfsm.DBInstanceARN: "DBInstanceIdentifier", rdsfsm.DBSnapshotARN: "DBSnapshotIdentifier", rdsfsm.DBBackupARN: "DBInstanceAutomatedBackupsArn",
	rdsfsm.DBSubnetGroupARN: "DBSubnetGroupName", rdsfsm.DBParameterGroupARN: "DBParameterGroupName",
}

// onDB is the rule of an operation on one resource of a type, and on those of the optional types that its input names.
func onDB[In any](kind string, optional ...string) actions.Rule {
	return dbRule[In](func(r *actions.Request, in dbInput) {
		needCreated(r, dbResource(r, kind, in.text(dbMembers[kind])), in)
		for _, kind := range optional {
			if name := in.text(dbMembers[kind]); name != "" {
				r.Need(dbResource(r, kind, name), in.tags())
			}
		}
	})
}

var inRegion = actions.Key("rds:backuptarget", "region")

// needNewInstance needs a DB instance that has the requested settings, and otherwise those of its source.
func needNewInstance(r *actions.Request, name string, in dbInput, source rdsfsm.DBConfig, sources ...actions.Target) {
	x, shared := dbResource(r, rdsfsm.DBInstanceARN, name), append(in.requested(), inRegion...)
	defaults := []actions.Fact{{Key: "rds:managemasteruserpassword", Value: "false"}, {Key: "rds:publiclyaccessible", Value: "false"}}
	source.Shape.MultiAZ = false
	x.Facts = append(dbFacts(source), defaults...)
	needCreated(r, x, in, shared)
	for _, from := range sources {
		from.Facts = append(from.Facts, defaults...)
		r.Need(from, shared, in.tags())
	}
	for _, kind := range []string{rdsfsm.DBParameterGroupARN, rdsfsm.DBSubnetGroupARN} {
		if name := in.text(dbMembers[kind]); name != "" {
			group := dbResource(r, kind, name)
			group.Facts = append(group.Facts, x.Facts...)
			r.Need(group, shared, in.tags())
		}
	}
}

func createDBInstance(r *actions.Request, in dbInput) {
	needNewInstance(r, in.text("DBInstanceIdentifier"), in, rdsfsm.DBConfig{})
}

func restoreDBSnapshot(r *actions.Request, in dbInput) {
	var from rdsfsm.DBSnapshot
	name := in.text("DBSnapshotIdentifier")
	if r.View != nil {
		from, _ = rdsfsm.DBSnapshots.Get(r.View, dbScope(r).Key(rdsfsm.DBSnapshotARN, name))
	}
	needNewInstance(r, in.text("DBInstanceIdentifier"), in, from.Source.Config, dbResource(r, rdsfsm.DBSnapshotARN, name))
}

// dbBackup returns the automated backups with a resource ID or an ARN, and their DB instance's present name and settings.
func dbBackup(r *actions.Request, resourceID, arn string) (x rdsfsm.DBBackup) {
	if r.View == nil {
		return x
	}
	if x, _ = rdsfsm.DBBackupOf(r.View, r.Account(), resourceID); arn != "" {
		x, _ = rdsfsm.DBBackups.Get(r.View, dbScope(r).Key(rdsfsm.DBBackupARN, arn))
	}
	if db, ok := rdsfsm.DBInstanceByID(r.View, x.Source.ID); ok {
		x.Source = db.Source()
	}
	return x
}

// restoreDBBackup needs the source DB instance however it is named, so that no other name escapes a Deny.
func restoreDBBackup(r *actions.Request, in dbInput) {
	var sources []actions.Target
	from := rdsfsm.DBSource{Name: in.text("SourceDBInstanceIdentifier")}
	if from.Name == "" {
		backup := dbBackup(r, in.text("SourceDbiResourceId"), in.text("SourceDBInstanceAutomatedBackupsArn"))
		from, sources = backup.Source, []actions.Target{dbResource(r, rdsfsm.DBBackupARN, backup.Name)}
	} else if r.View != nil {
		db, _ := rdsfsm.DBInstances.Get(r.View, dbScope(r).Key(rdsfsm.DBInstanceARN, from.Name))
		from.Config = db.Config
	}
	needNewInstance(r, in.text("TargetDBInstanceIdentifier"), in, from.Config, append(sources, dbResource(r, rdsfsm.DBInstanceARN, from.Name))...)
}

func deleteDBBackup(r *actions.Request, in dbInput) {
	r.Need(dbResource(r, rdsfsm.DBBackupARN, dbBackup(r, in.text("DbiResourceId"), in.text("DBInstanceAutomatedBackupsArn")).Name))
}

func modifyDBInstance(r *actions.Request, in dbInput) {
	x := dbResource(r, rdsfsm.DBInstanceARN, in.text("DBInstanceIdentifier"))
	r.Need(x, in.requested())
	if name := in.text("NewDBInstanceIdentifier"); name != "" {
		x.ARN = dbResource(r, rdsfsm.DBInstanceARN, name).ARN
		r.Need(x, in.requested())
	}
	needGroups(r, in, in.requested())
}

func createDBSnapshot(r *actions.Request, in dbInput) {
	r.Need(dbResource(r, rdsfsm.DBInstanceARN, in.text("DBInstanceIdentifier")), in.tags(), inRegion)
	needCreated(r, dbResource(r, rdsfsm.DBSnapshotARN, in.text("DBSnapshotIdentifier")), in, inRegion)
}

func deleteDBInstance(r *actions.Request, in dbInput) {
	x := dbResource(r, rdsfsm.DBInstanceARN, in.text("DBInstanceIdentifier"))
	r.Need(x)
	if name := in.text("FinalDBSnapshotIdentifier"); name != "" {
		r.NeedAction("rds:CreateDBSnapshot", x, inRegion)
		r.NeedAction("rds:CreateDBSnapshot", dbResource(r, rdsfsm.DBSnapshotARN, name), inRegion)
	}
}

func tagDBResource(r *actions.Request, in dbInput) {
	r.Need(dbByARN(r, in.text("ResourceName")), in.tags())
}

func untagDBResource(r *actions.Request, in *sdk.RemoveTagsFromResourceInput) {
	r.Need(dbByARN(r, aws.ToString(in.ResourceName)), actions.Key("aws:tagkeys", in.TagKeys...))
}
