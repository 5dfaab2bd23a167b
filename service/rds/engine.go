package rds

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/awsd/auth/principal"
	"hive/ec2/instancetype"
	"hive/fsm"
	"hive/service/rds/rdsfsm"
)

// What every DB instance reports.
const (
	engineName   = "postgres"
	licenseModel = "postgresql-license"
	networkType  = "IPV4"
	backupTarget = "region"
	logType      = "postgresql"
)

// engine is an image that `hive rds build-image` has registered, named postgres/VERSION/ARCHITECTURE/TIME.
type engine struct {
	version, arch string
	image         fsm.ImageID
	built         int64
}

// engines returns the images, the newest version first.
func engines(v *fsm.View) (all []engine) {
	for _, image := range fsm.Images.By(v, fsm.ByAccount, string(rdsfsm.Account)) {
		if parts := strings.Split(image.Name, "/"); len(parts) == 4 && parts[0] == engineName && stored(v, image) {
			all = append(all, engine{parts[1], image.Arch, image.ID, image.Created})
		}
	}
	slices.SortFunc(all, func(a, b engine) int {
		return cmp.Or(compareVersions(b.version, a.version), cmp.Compare(b.built, a.built))
	})
	return all
}

func stored(v *fsm.View, image fsm.Image) bool {
	return !slices.ContainsFunc(image.Mappings, func(m fsm.BlockMapping) bool {
		x, _ := fsm.Snapshots.Get(v, m.Snapshot)
		return x.State != fsm.SnapshotCompleted
	})
}

func sortableVersion(version string) string {
	major, minor, _ := strings.Cut(version, ".")
	return fmt.Sprintf("%04s.%04s", major, minor)
}

func compareVersions(a, b string) int { return cmp.Compare(sortableVersion(a), sortableVersion(b)) }

func majorOf(version string) string {
	major, _, _ := strings.Cut(version, ".")
	return major
}

func familyOf(version string) string { return engineName + majorOf(version) }

// matches reports whether the engine has a version, which may be a major one or "".
func (e engine) matches(version string) bool {
	return version == "" || version == e.version || version == majorOf(e.version)
}

// findEngine returns the newest image for a version and an architecture. "" is any.
func findEngine(v *fsm.View, version, arch string) (engine, error) {
	var have []string
	for _, e := range engines(v) {
		if arch == "" || arch == e.arch {
			if have = append(have, e.version); e.matches(version) {
				return e, nil
			}
		}
	}
	if have == nil {
		return engine{}, invalidCombination("No version of PostgreSQL is available. An operator must run: hive rds build-image")
	}
	return engine{}, invalidCombination("Cannot find version %.32s for postgres. Available versions: %s.",
		version, strings.Join(slices.Compact(have), ", "))
}

func checkEngine(name string) error {
	if !strings.EqualFold(name, engineName) {
		return invalid("Invalid DB engine: %.64s. Hive supports only postgres: no other engine, and not Aurora.", name)
	}
	return nil
}

// typeFor returns the instance type that runs a class. Clients never see the architecture, so a class of another one
// gets a type of the same size.
func typeFor(class, arch string) (instancetype.Type, error) {
	name, prefixed := strings.CutPrefix(class, "db.")
	if want, ok := instancetype.Named(name); prefixed && ok && want.GPUs == 0 {
		if want.Arch == arch {
			return want, nil
		}
		for t := range instancetype.All() {
			if t.Arch == arch && t.VCPUs == want.VCPUs && t.Memory == want.Memory && t.GPUs == 0 {
				return t, nil
			}
		}
	}
	return instancetype.Type{}, invalid("Invalid DB Instance class: %.64s. See describe-orderable-db-instance-options.", class)
}

// versions returns an engine for each version, the oldest first.
func versions(v *fsm.View) []engine {
	all := slices.CompactFunc(engines(v), func(a, b engine) bool { return a.version == b.version })
	slices.Reverse(all)
	return all
}

var engineFilters = filters[engine]{
	"engine":                    func(engine) []string { return []string{engineName} },
	"engine-mode":               func(engine) []string { return []string{"provisioned"} },
	"engine-version":            func(e engine) []string { return []string{e.version} },
	"status":                    func(engine) []string { return []string{available} },
	"db-parameter-group-family": func(e engine) []string { return []string{familyOf(e.version)} },
}

// DescribeDBEngineVersions lists the versions that have an image.
func (s *Service) DescribeDBEngineVersions(
	ctx context.Context, _ *principal.Caller, in *sdk.DescribeDBEngineVersionsInput,
) (*sdk.DescribeDBEngineVersionsOutput, error) {
	match, err := engineFilters.compile(in.Filters)
	if err != nil {
		return nil, err
	}
	out := &sdk.DescribeDBEngineVersionsOutput{DBEngineVersions: []types.DBEngineVersion{}}
	return out, s.steps.Read(ctx, func(v *fsm.View) (err error) {
		all := versions(v)
		rows := slices.DeleteFunc(slices.Clone(all), func(e engine) bool {
			return !match(e) || !e.matches(aws.ToString(in.EngineVersion)) || checkEngine(cmp.Or(aws.ToString(in.Engine), engineName)) != nil ||
				in.DBParameterGroupFamily != nil && *in.DBParameterGroupFamily != familyOf(e.version)
		})
		if aws.ToBool(in.DefaultOnly) {
			rows = rows[max(len(rows)-1, 0):]
		}
		rows, out.Marker, err = page(s, query{marker: in.Marker, max: in.MaxRecords}, rows, func(e engine) string { return sortableVersion(e.version) })
		for _, e := range rows {
			out.DBEngineVersions = append(out.DBEngineVersions, e.out(all))
		}
		return err
	})
}

func (e engine) out(all []engine) types.DBEngineVersion {
	out := types.DBEngineVersion{
		Engine: new(engineName), EngineVersion: &e.version, MajorEngineVersion: new(majorOf(e.version)), Status: new(available),
		DBParameterGroupFamily: new(familyOf(e.version)), DBEngineDescription: new("PostgreSQL"),
		DBEngineVersionDescription: new("PostgreSQL " + e.version), SupportedCACertificateIdentifiers: caNames,
		ExportableLogTypes: []string{logType}, SupportsLogExportsToCloudwatchLogs: new(true), SupportsReadReplica: new(false),
	}
	for _, next := range all {
		if next.matches(majorOf(e.version)) && compareVersions(next.version, e.version) > 0 {
			out.ValidUpgradeTarget = append(out.ValidUpgradeTarget, types.UpgradeTarget{
				Engine: out.Engine, EngineVersion: &next.version, AutoUpgrade: new(true), IsMajorVersionUpgrade: new(false),
			})
		}
	}
	return out
}

// offeredFamilies are the families of classes that are listed. Those of all other instance types are accepted too.
var offeredFamilies = strings.Fields("t3 t4g m5 m6g m6i m7g m7i r5 r6g r6i r7g r7i")

// DescribeOrderableDBInstanceOptions lists the classes that the nodes can run.
func (s *Service) DescribeOrderableDBInstanceOptions(
	ctx context.Context, _ *principal.Caller, in *sdk.DescribeOrderableDBInstanceOptionsInput,
) (*sdk.DescribeOrderableDBInstanceOptionsOutput, error) {
	if err := checkEngine(*in.Engine); err != nil {
		return nil, err
	}
	out := &sdk.DescribeOrderableDBInstanceOptionsOutput{}
	return out, s.steps.Read(ctx, func(v *fsm.View) (err error) {
		rows := []types.OrderableDBInstanceOption{}
		for _, e := range versions(v) {
			for t := range instancetype.All() {
				class := "db." + t.Name
				listed := in.DBInstanceClass == nil && slices.Contains(offeredFamilies, fsm.Family(t.Name)) && !strings.HasSuffix(class, ".nano")
				if (listed || aws.ToString(in.DBInstanceClass) == class) && e.matches(aws.ToString(in.EngineVersion)) {
					rows = append(rows, s.offers(v, e, class)...)
				}
			}
		}
		out.OrderableDBInstanceOptions, out.Marker, err = page(s, query{marker: in.Marker, max: in.MaxRecords}, rows,
			func(o types.OrderableDBInstanceOption) string {
				return sortableVersion(*o.EngineVersion) + " " + *o.DBInstanceClass + " " + *o.StorageType
			})
		return err
	})
}

func (s *Service) offers(v *fsm.View, e engine, class string) (out []types.OrderableDBInstanceOption) {
	var zones []types.AvailabilityZone
	t, err := typeFor(class, e.arch)
	for _, zone := range fsm.Zones(v) {
		if err == nil && s.cfg.EC2.CheckHosts(v, t.Name, zone) == nil {
			zones = append(zones, types.AvailabilityZone{Name: &zone})
		}
	}
	if zones == nil {
		return nil
	}
	for _, storage := range storageTypes {
		out = append(out, types.OrderableDBInstanceOption{
			Engine: new(engineName), EngineVersion: &e.version, DBInstanceClass: &class, LicenseModel: new(licenseModel),
			AvailabilityZones: zones, MultiAZCapable: new(true), Vpc: new(true), SupportedNetworkTypes: []string{networkType},
			StorageType: &storage, MinStorageSize: aws.Int32(minStorage), MaxStorageSize: aws.Int32(maxStorage),
			SupportsIops: new(provisioned(storage)), SupportsStorageThroughput: new(storage == "gp3"),
			SupportsStorageEncryption: new(true), SupportsStorageAutoscaling: new(true),
		})
	}
	return out
}
