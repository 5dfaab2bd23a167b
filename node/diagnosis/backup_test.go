package diagnosis

import (
	"strings"
	"testing"
	"time"

	"hive/node/admin"
)

func TestABackupThatFailsOrIsOverdueIsAProblem(t *testing.T) {
	now := time.Date(2026, 12, 21, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		plan *admin.BackupPlan
		want string // in the problem; "" for none
	}{
		{nil, ""},
		{&admin.BackupPlan{Every: 3600, Done: now.Add(-time.Hour)}, ""},
		{&admin.BackupPlan{Every: 3600, Done: now.Add(-2 * time.Hour), To: "/b"}, "The backup to /b is overdue: it is scheduled every 1h0m0s."},
		{&admin.BackupPlan{Every: 3600, Done: now, Failed: now, Cause: "no room", To: "/b"}, "Backups to /b are failing: no room."},
	} {
		var got []string
		for _, p := range Of(admin.Status{Backup: c.plan}, now) {
			if strings.Contains(strings.ToLower(p.What), "backup") {
				got = append(got, p.What)
			}
		}
		if strings.Join(got, "\n") != c.want {
			t.Errorf("%+v: %q, want %q", c.plan, got, c.want)
		}
	}
}
