package actions

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/fsm"
)

func (r *request) dbScope() fsm.DBScope {
	return fsm.DBScope{Region: r.needs.region, Account: r.account()}
}

func headOf[T any, P interface {
	*T
	Head() *fsm.DBResource
}](t *fsm.Table[string, T]) func(*fsm.View, string) ([]fsm.Tag, bool) {
	return func(v *fsm.View, key string) ([]fsm.Tag, bool) {
		x, ok := t.Get(v, key)
		return P(&x).Head().Tags, ok
	}
}

var dbTags = map[string]func(*fsm.View, string) ([]fsm.Tag, bool){
	fsm.DBInstanceARN: headOf(fsm.DBInstances), fsm.DBSnapshotARN: headOf(fsm.DBSnapshots), fsm.DBBackupARN: headOf(fsm.DBBackups),
	fsm.DBSubnetGroupARN: headOf(fsm.DBSubnetGroups), fsm.DBParameterGroupARN: headOf(fsm.DBParameterGroups),
}

// dbResource returns the resource of RDS that a request names as the handlers do, or all of its type for "".
func (r *request) dbResource(kind, given string) target {
	scope := r.dbScope()
	x := target{kind: r.needs.kind("rds", kind), arn: scope.ARN(kind, scope.Name(kind, given))}
	if given == "" {
		x.arn += "*"
	}
	if r.view == nil {
		return x
	}
	if x.tags, x.found = dbTags[kind](r.view, scope.Key(kind, given)); kind != fsm.DBBackupARN {
		for _, tag := range x.tags {
			x.facts = append(x.facts, fact{"rds:" + kind + "-tag/" + strings.ToLower(tag.Key), tag.Value})
		}
	}
	if db, ok := fsm.DBInstances.Get(r.view, scope.Key(kind, given)); ok && kind == fsm.DBInstanceARN {
		x.facts = append(x.facts, dbFacts(db.Config)...)
	}
	return x
}

// dbByARN returns the resource of RDS with an ARN.
func (r *request) dbByARN(arn string) target {
	for kind := range dbTags {
		if strings.HasPrefix(arn, r.dbScope().ARN(kind, "")) {
			return r.dbResource(kind, arn)
		}
	}
	return target{arn: arn}
}

func dbFacts(c fsm.DBConfig) []fact {
	out := []fact{
		{"rds:databaseengine", "postgres"}, {"rds:vpc", "true"}, {"rds:multiaz", fmt.Sprint(c.Shape.MultiAZ)},
		{"rds:storageencrypted", fmt.Sprint(c.KeyName != "")}, {"rds:piops", fmt.Sprint(c.Shape.IOPS)},
		{"rds:databaseclass", c.Shape.Class}, {"rds:storagesize", fmt.Sprint(c.Shape.Storage)},
	}
	if c.Database != "" {
		out = append(out, fact{"rds:databasename", c.Database})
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

func (in dbInput) requested() (out []fact) {
	for _, k := range requestedKeys {
		if value := in.text(k[0]); value != "" {
			out = append(out, fact{k[1], value})
		}
	}
	return out
}

func (in dbInput) tags() (out []fact) {
	if f := in.FieldByName("Tags"); f.IsValid() {
		tags, _ := f.Interface().([]types.Tag)
		for _, tag := range tags {
			name, value := aws.ToString(tag.Key), aws.ToString(tag.Value)
			out = append(append(out, requestTag(name, value)...), fact{"rds:req-tag/" + strings.ToLower(name), value})
		}
	}
	return out
}

// needGroups needs the groups that an input names.
func (r *request) needGroups(in dbInput, keys ...[]fact) {
	if name := in.text("DBParameterGroupName"); name != "" {
		r.need(r.dbResource(fsm.DBParameterGroupARN, name), keys...)
	}
	if name := in.text("DBSubnetGroupName"); name != "" {
		r.need(r.dbResource(fsm.DBSubnetGroupARN, name), keys...)
	}
}

// needCreated needs a new resource, and the permission to give it the input's tags.
func (r *request) needCreated(x target, in dbInput, keys ...[]fact) {
	tags := in.tags()
	if r.need(x, append(keys, tags)...); len(tags) > 0 {
		r.needAction("rds:AddTagsToResource", x, tags, key("rds:tagsfromrequest", "true"))
	}
}

func dbRule[In any](run func(*request, dbInput)) rule {
	return rule{reflect.TypeFor[In](), func(r *request, in any) { run(r, dbInput{reflect.ValueOf(in).Elem()}) }}
}

var dbMembers = map[string]string{
	fsm.DBInstanceARN: "DBInstanceIdentifier", fsm.DBSnapshotARN: "DBSnapshotIdentifier", fsm.DBBackupARN: "DBInstanceAutomatedBackupsArn",
	fsm.DBSubnetGroupARN: "DBSubnetGroupName", fsm.DBParameterGroupARN: "DBParameterGroupName",
}

// onDB is the rule of an operation on one resource of a type, and on those of the optional types that its input names.
func onDB[In any](kind string, optional ...string) rule {
	return dbRule[In](func(r *request, in dbInput) {
		r.needCreated(r.dbResource(kind, in.text(dbMembers[kind])), in)
		for _, kind := range optional {
			if name := in.text(dbMembers[kind]); name != "" {
				r.need(r.dbResource(kind, name), in.tags())
			}
		}
	})
}

var inRegion = key("rds:backuptarget", "region")

// needNewInstance needs a DB instance that has the requested settings, and otherwise those of its source.
func (r *request) needNewInstance(name string, in dbInput, source fsm.DBConfig, sources ...target) {
	x, shared := r.dbResource(fsm.DBInstanceARN, name), append(in.requested(), inRegion...)
	defaults := []fact{{"rds:managemasteruserpassword", "false"}, {"rds:publiclyaccessible", "false"}}
	source.Shape.MultiAZ = false
	x.facts = append(dbFacts(source), defaults...)
	r.needCreated(x, in, shared)
	for _, from := range sources {
		from.facts = append(from.facts, defaults...)
		r.need(from, shared, in.tags())
	}
	for _, kind := range []string{fsm.DBParameterGroupARN, fsm.DBSubnetGroupARN} {
		if name := in.text(dbMembers[kind]); name != "" {
			group := r.dbResource(kind, name)
			group.facts = append(group.facts, x.facts...)
			r.need(group, shared, in.tags())
		}
	}
}

func createDBInstance(r *request, in dbInput) {
	r.needNewInstance(in.text("DBInstanceIdentifier"), in, fsm.DBConfig{})
}

func restoreDBSnapshot(r *request, in dbInput) {
	var from fsm.DBSnapshot
	name := in.text("DBSnapshotIdentifier")
	if r.view != nil {
		from, _ = fsm.DBSnapshots.Get(r.view, r.dbScope().Key(fsm.DBSnapshotARN, name))
	}
	r.needNewInstance(in.text("DBInstanceIdentifier"), in, from.Source.Config, r.dbResource(fsm.DBSnapshotARN, name))
}

// dbBackup returns the automated backups with a resource ID or an ARN, and their DB instance's present name and settings.
func (r *request) dbBackup(resourceID, arn string) (x fsm.DBBackup) {
	if r.view == nil {
		return x
	}
	if x, _ = fsm.DBBackupOf(r.view, r.account(), resourceID); arn != "" {
		x, _ = fsm.DBBackups.Get(r.view, r.dbScope().Key(fsm.DBBackupARN, arn))
	}
	if db, ok := fsm.DBInstanceByID(r.view, x.Source.ID); ok {
		x.Source = db.Source()
	}
	return x
}

// restoreDBBackup needs the source DB instance however it is named, so that no other name escapes a Deny.
func restoreDBBackup(r *request, in dbInput) {
	var sources []target
	from := fsm.DBSource{Name: in.text("SourceDBInstanceIdentifier")}
	if from.Name == "" {
		backup := r.dbBackup(in.text("SourceDbiResourceId"), in.text("SourceDBInstanceAutomatedBackupsArn"))
		from, sources = backup.Source, []target{r.dbResource(fsm.DBBackupARN, backup.Name)}
	} else if r.view != nil {
		db, _ := fsm.DBInstances.Get(r.view, r.dbScope().Key(fsm.DBInstanceARN, from.Name))
		from.Config = db.Config
	}
	r.needNewInstance(in.text("TargetDBInstanceIdentifier"), in, from.Config, append(sources, r.dbResource(fsm.DBInstanceARN, from.Name))...)
}

func deleteDBBackup(r *request, in dbInput) {
	r.need(r.dbResource(fsm.DBBackupARN, r.dbBackup(in.text("DbiResourceId"), in.text("DBInstanceAutomatedBackupsArn")).Name))
}

func modifyDBInstance(r *request, in dbInput) {
	x := r.dbResource(fsm.DBInstanceARN, in.text("DBInstanceIdentifier"))
	r.need(x, in.requested())
	if name := in.text("NewDBInstanceIdentifier"); name != "" {
		x.arn = r.dbResource(fsm.DBInstanceARN, name).arn
		r.need(x, in.requested())
	}
	r.needGroups(in, in.requested())
}

func createDBSnapshot(r *request, in dbInput) {
	r.need(r.dbResource(fsm.DBInstanceARN, in.text("DBInstanceIdentifier")), in.tags(), inRegion)
	r.needCreated(r.dbResource(fsm.DBSnapshotARN, in.text("DBSnapshotIdentifier")), in, inRegion)
}

func deleteDBInstance(r *request, in dbInput) {
	x := r.dbResource(fsm.DBInstanceARN, in.text("DBInstanceIdentifier"))
	r.need(x)
	if name := in.text("FinalDBSnapshotIdentifier"); name != "" {
		r.needAction("rds:CreateDBSnapshot", x, inRegion)
		r.needAction("rds:CreateDBSnapshot", r.dbResource(fsm.DBSnapshotARN, name), inRegion)
	}
}

func tagDBResource(r *request, in dbInput) { r.need(r.dbByARN(in.text("ResourceName")), in.tags()) }

func untagDBResource(r *request, in *sdk.RemoveTagsFromResourceInput) {
	r.need(r.dbByARN(aws.ToString(in.ResourceName)), key("aws:tagkeys", in.TagKeys...))
}
