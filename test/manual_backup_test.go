//go:build system

package test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

var untilTime = regexp.MustCompile(`any point from .* to ([-0-9]+ [0-9:]+)`)

// backup backs up a single node with one object, and restores it to a point in time in node4's directory.
func (r *reader) backup() {
	r.t.Helper()
	place := []string{"/mnt/backups", r.dir + "/backups"}
	r.run("hive backup key > backup.key")
	r.run("hive backup schedule --every 1h --keep 24 --data --to /mnt/backups", place...)
	waitFor(r.t, "a backup", func() error {
		out, err := r.try("hive backup list")
		if err == nil && strings.Count(out, "\n") < 2 {
			err = fmt.Errorf("there is none: %s", out)
		}
		return err
	})
	must(r.t, os.WriteFile(r.dir+"/file", noise("file", 300_000), 0o600))
	_, err := r.sh("hive aws s3 mb s3://kept && hive aws s3 cp file s3://kept/file")
	must(r.t, err)
	r.run("hive backup create")
	at := time.Now().Add(3 * time.Second).UTC().Format(time.DateTime) // the page says why a restored state can be 2 seconds older
	waitFor(r.t, "the changes to be saved", func() error {
		r.run("hive backup create --log")
		out, err := r.try("hive backup list")
		if until := untilTime.FindStringSubmatch(out); err == nil && (until == nil || until[1] < at) {
			err = fmt.Errorf("not until %s: %s", at, out)
		}
		return err
	})
	r.run("hive backup verify --key backup.key")
	if out := r.run("hive backup browse --key backup.key"); !strings.Contains(out, "kept") {
		r.t.Errorf("the backup lacks the bucket:\n%s", out)
	}
	r.rejected("hive backup restore-resource instance web --key backup.key", "has no instance")
	r.run(`hive backup restore-resource prefix photos/2026/ --as photos --key backup.key --to "2026-12-21 17:00"`,
		"photos/2026/", "kept/f", "2026-12-21 17:00", at)
	must(r.t, second(r.sh("hive aws s3 cp s3://photos/file - | cmp file")))
	home := []string{"/var/lib/hive", r.node(4)}
	r.run(`hive backup restore --from /mnt/backups --key backup.key --node box2 --hive-dir /var/lib/hive --to "2026-12-21 17:00:18"`,
		slices.Concat(place, home, []string{"2026-12-21 17:00:18", at, "--node", "--bind " + r.ips[3] + " --node"})...)
	r.run("hive backup fill --from /mnt/backups --key backup.key --hive-dir /var/lib/hive", slices.Concat(place, home)...)
	_, err = r.sh("AWS_SHARED_CREDENTIALS_FILE=" + r.node(1) + "/credentials AWS_DEFAULT_REGION=ap-southeast-2 aws --endpoint-url http://" + r.ips[3] + ":9999 s3 cp s3://kept/file back && cmp file back")
	must(r.t, err)
	r.run("hive backup promote --hive-dir /var/lib/hive", "/var/lib/hive", r.node(4)+" --yes")
	r.end(4)
	r.run("hive backup schedule --every 1h --keep 24 --data --to /mnt/backups --take-over", place...)
}
