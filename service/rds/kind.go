package rds

import (
	"context"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/rds/rdsfsm"
)

// record is a pointer to a resource of RDS.
type record[T any] interface {
	*T
	Head() *rdsfsm.DBResource
}

// kind is a type of resource, with the steps that all of them share.
type kind[T any, P record[T]] struct {
	table                   *fsm.Table[string, T]
	arnType, title          string
	missingCode, existsCode string
	names                   naming
}

// naming is a rule for names.
type naming struct {
	pattern *regexp.Regexp
	longest int
	rule    string
}

var (
	identifier  = regexp.MustCompile(`^[a-z](-?[a-z0-9])*$`)
	identifiers = "must begin with a letter, contain only ASCII letters, digits and hyphens, and not end with a hyphen or " +
		"contain two consecutive hyphens"

	instances = kind[rdsfsm.DBInstance, *rdsfsm.DBInstance]{
		rdsfsm.DBInstances, rdsfsm.DBInstanceARN, "DBInstance", "DBInstanceNotFound", "DBInstanceAlreadyExists",
		naming{identifier, 63, identifiers},
	}
	snapshots = kind[rdsfsm.DBSnapshot, *rdsfsm.DBSnapshot]{
		rdsfsm.DBSnapshots, rdsfsm.DBSnapshotARN, "DBSnapshot", "DBSnapshotNotFound", "DBSnapshotAlreadyExists",
		naming{identifier, 255, identifiers},
	}
	backups = kind[rdsfsm.DBBackup, *rdsfsm.DBBackup]{
		table: rdsfsm.DBBackups, arnType: rdsfsm.DBBackupARN, title: "Automated backup", missingCode: "DBInstanceAutomatedBackupNotFound",
	}
	subnetGroups = kind[rdsfsm.DBSubnetGroup, *rdsfsm.DBSubnetGroup]{
		rdsfsm.DBSubnetGroups, rdsfsm.DBSubnetGroupARN, "DBSubnetGroup", "DBSubnetGroupNotFoundFault", "DBSubnetGroupAlreadyExists",
		naming{regexp.MustCompile(`^[a-z0-9 ._-]+$`), 255, "must contain only letters, digits, spaces, periods, underscores and hyphens"},
	}
	parameterGroups = kind[rdsfsm.DBParameterGroup, *rdsfsm.DBParameterGroup]{
		rdsfsm.DBParameterGroups, rdsfsm.DBParameterGroupARN, "DBParameterGroup", "DBParameterGroupNotFound", "DBParameterGroupAlreadyExists",
		naming{identifier, 255, identifiers},
	}
)

func (k kind[T, P]) errMissing(name string) error {
	return protocol.Errorf(http.StatusNotFound, k.missingCode, "%s %.255s not found.", k.title, name)
}

// find returns a resource by its name or ARN.
func (k kind[T, P]) find(v *fsm.View, scope rdsfsm.DBScope, given string) (P, error) {
	x, ok := k.table.Get(v, scope.Key(k.arnType, given))
	if !ok {
		return nil, k.errMissing(given)
	}
	return &x, nil
}

// read is find for a decision that depends on the resource.
func (k kind[T, P]) read(d *fsm.Draft, scope rdsfsm.DBScope, given string) (P, error) {
	k.table.Read(d, scope.Key(k.arnType, given))
	return k.find(d.View(), scope, given)
}

func (k kind[T, P]) save(d *fsm.Draft, x P) { k.table.Save(d, x.Head().Key(), *x) }

// freeName returns a valid name that no resource has, in lower case.
func (k kind[T, P]) freeName(d *fsm.Draft, account fsm.AccountID, given string) (string, error) {
	name := strings.ToLower(given)
	if len(name) > k.names.longest || len(name) != len(given) || !k.names.pattern.MatchString(name) {
		return "", invalid("The name of a %s has at most %d characters. It %s.", k.title, k.names.longest, k.names.rule)
	}
	if _, taken := k.table.Read(d, fsm.Key(string(account), name)); taken {
		return "", bad(k.existsCode, "%s %s already exists.", k.title, name)
	}
	return name, nil
}

// newHead returns the common part of a new resource.
func (k kind[T, P]) newHead(s *Service, d *fsm.Draft, account fsm.AccountID, name string, tags []types.Tag) (rdsfsm.DBResource, error) {
	head := rdsfsm.DBResource{Account: account, Created: s.now()}
	id, err := s.random()
	if err != nil {
		return head, err
	}
	head.ID = k.table.Is.Prefix + "-" + id
	if head.Name, err = k.freeName(d, account, name); err != nil {
		return head, err
	}
	head.Tags, err = s.steps.Retag(nil, adding(tags))
	return head, err
}

// query is what a Describe operation asks for.
type query struct {
	scope   rdsfsm.DBScope
	name    *string
	filters []types.Filter
	marker  *string
	max     *int32
}

// filters has the values of a resource for each name of a filter.
type filters[P any] map[string]func(P) []string

func (table filters[P]) compile(given []types.Filter) (func(P) bool, error) {
	for _, f := range given {
		if table[aws.ToString(f.Name)] == nil {
			return nil, invalid("Unrecognized filter name: %.255s", aws.ToString(f.Name))
		}
	}
	return func(x P) bool {
		return !slices.ContainsFunc(given, func(f types.Filter) bool {
			return !slices.ContainsFunc(table[*f.Name](x), func(have string) bool {
				return slices.ContainsFunc(f.Values, func(want string) bool { return strings.EqualFold(have, want) })
			})
		})
	}, nil
}

const maxRecords = 100

// page cuts a page from rows that are sorted by key.
func page[R any](s *Service, q query, rows []R, key func(R) string) ([]R, *string, error) {
	if n := aws.ToInt32(q.max); q.max != nil && (n < 20 || n > maxRecords) {
		return nil, nil, invalid("Invalid value %d for MaxRecords. Must be between 20 and %d", n, maxRecords)
	}
	p, err := s.steps.Page(q.marker, q.max, maxRecords)
	rows, next := operation.Cut(p, rows, key)
	return rows, next, err
}

// list visits a page of an account's resources in order of name, or the one that the query names.
func (k kind[T, P]) list(ctx context.Context, s *Service, q query, table filters[P], visit func(*fsm.View, P)) (next *string, err error) {
	match, err := table.compile(q.filters)
	if err != nil {
		return nil, err
	}
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		rows, err := k.candidates(v, q)
		if err != nil {
			return err
		}
		rows = slices.DeleteFunc(rows, func(x P) bool { return !match(x) })
		rows, next, err = page(s, q, rows, func(x P) string { return x.Head().Name })
		for _, x := range rows {
			visit(v, x)
		}
		return err
	})
	return next, err
}

func (k kind[T, P]) candidates(v *fsm.View, q query) ([]P, error) {
	if name := aws.ToString(q.name); name != "" {
		x, err := k.find(v, q.scope, name)
		return []P{x}, err
	}
	return k.ofAccount(v, q.scope.Account), nil
}

func (k kind[T, P]) ofAccount(v *fsm.View, account fsm.AccountID) (all []P) {
	for _, x := range k.table.Scan(v, fsm.Key(string(account), "")) {
		all = append(all, &x)
	}
	return all
}
