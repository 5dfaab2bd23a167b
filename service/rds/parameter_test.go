package rds

import (
	"slices"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"
)

func TestValuesOfParameters(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"shared_buffers", "{DBInstanceClassMemory/32768}", "131072"},
		{"max_connections", "LEAST({DBInstanceClassMemory/9531392},5000)", "450"},
		{"max_connections", "GREATEST({DBInstanceVCPU*3}, 4)", "6"},
		{"max_connections", "{1/0}", ""},
		{"max_connections", "{os.Exit(1)}", ""},
		{"max_connections", "0", ""},
		{"max_connections", "1.5", ""},
		{"random_page_cost", "NaN", ""},
		{"log_min_duration_statement", "-1", "-1"},
		{"log_connections", "on", "1"},
		{"log_statement", "everything", ""},
		{"default_transaction_isolation", "repeatable read", "repeatable read"},
		{"TimeZone", "Europe/Berlin", "Europe/Berlin"},
		{"search_path", "a'\narchive_command='id", ""},
		{"shared_preload_libraries", "pg_stat_statements, auto_explain", "pg_stat_statements, auto_explain"},
		{"shared_preload_libraries", "/tmp/x", ""},
	} {
		p, err := parameterNamed(c.name)
		if got, valid := p.evaluate(c.value, sampleMachine); err != nil || valid != (c.want != "") || valid && got != c.want {
			t.Errorf("%s = %q is %q (valid: %t, %v), want %q", c.name, c.value, got, valid, err, c.want)
		}
	}
	for _, name := range []string{"archive_command", "fsync", "ssl", "log_directory", "session_preload_libraries", "wal_level"} {
		if _, err := parameterNamed(name); err == nil {
			t.Errorf("tenants can change %s", name)
		}
	}
	for _, p := range parameters() {
		_, valid := p.evaluate(p.initial, sampleMachine)
		if found, _ := parameterNamed(p.name); found != p || p.initial != "" && !valid {
			t.Errorf("%+v is out of order, or its default is invalid", p)
		}
	}
}

func FuzzFormula(f *testing.F) {
	f.Add("SUM({DBInstanceClassMemory*3/4},LEAST(1,2))")
	p, _ := parameterNamed("max_connections")
	f.Fuzz(func(t *testing.T, text string) {
		if value, valid := p.evaluate(text, sampleMachine); valid && (len(value) > 6 || value[0] < '1' || value[0] > '9') {
			t.Errorf("%q is %q", text, value)
		}
	})
}

func TestAParameterGroupReachesItsInstances(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	r.ok(r.CreateDBParameterGroup(ctx, &sdk.CreateDBParameterGroupInput{DBParameterGroupName: shop, DBParameterGroupFamily: new("postgres17"), Description: shop}))
	r.create("shop", func(in *sdk.CreateDBInstanceInput) { in.DBParameterGroupName = shop })
	change := func(group, name string, method types.ApplyMethod) (any, error) {
		return r.ModifyDBParameterGroup(ctx, &sdk.ModifyDBParameterGroupInput{
			DBParameterGroupName: &group, Parameters: []types.Parameter{{ParameterName: &name, ParameterValue: new("99"), ApplyMethod: method}},
		})
	}
	r.fails("InvalidDBParameterGroupState")(change("default.postgres17", "work_mem", "immediate"))
	r.fails(combination)(change("shop", "max_connections", "immediate"))
	r.ok(change("shop", "work_mem", "immediate"))
	r.ok(change("shop", "lock_timeout", "pending-reboot"))
	r.agent("shop").status.Pending = true
	db, got := r.want("shop", available), r.agent("shop").spec.Parameters
	if got.Values["work_mem"] != "99" || got.Values["shared_buffers"] != "32768" || slices.Contains(got.Deferred, "work_mem") ||
		!slices.Contains(got.Deferred, "lock_timeout") || *db.DBParameterGroups[0].ParameterApplyStatus != "pending-reboot" {
		t.Errorf("the agent has %+v", got)
	}
	r.fails("InvalidDBParameterGroupState")(r.DeleteDBParameterGroup(ctx, &sdk.DeleteDBParameterGroupInput{DBParameterGroupName: shop}))
}

func TestWindows(t *testing.T) {
	for _, c := range []struct {
		backup, maintenance string
		valid               bool
	}{
		{"23:45-00:15", "sat:23:00-sat:23:45", true},
		{"23:45-00:15", "sat:23:00-sun:00:00", false},
		{"03:00-03:29", "mon:05:00-mon:06:00", false},
		{"03:00-04:00", "mon:05:00-wed:02:00", false},
		{"3am", "mon:05:00-mon:06:00", false},
	} {
		if err := checkWindows(c.backup, c.maintenance); (err == nil) != c.valid {
			t.Errorf("%+v: %v", c, err)
		}
	}
	for _, given := range [][2]string{{}, {"00:00-23:00", ""}, {"", "mon:01:00-tue:00:00"}} {
		if err := checkWindows(defaultWindows("db-1", given[0], given[1])); err != nil {
			t.Errorf("the defaults for %q: %v", given, err)
		}
	}
}
