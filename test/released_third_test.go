//go:build system

package test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"hive/test/compat"
	"hive/test/rig"
)

//hive:test product
func TestADirectoryOfTheThirdReleaseOpensWhole(t *testing.T) {
	t.Parallel()
	dir, made := unpackReleased(t, "five-0.3.0")
	var ips []string
	for i := range 5 {
		ips = append(ips, fmt.Sprint("127.179.5.", i+1))
	}
	c, clock := thirdRelease(t, dir, ips, made)
	must(t, c.StartAll(soon(t)))
	hasThirdRelease(t, c, clock, made)
}

//hive:test product
func TestABackupOfTheThirdReleaseIsRestoredWhole(t *testing.T) {
	t.Parallel()
	dir, made := unpackReleased(t, "backup-0.3.0")
	ips, err := rig.Loopback(5)
	must(t, err)
	c, clock := thirdRelease(t, dir, ips, made)
	must(t, c.Restore(soon(t), filepath.Join(dir, "backups"), filepath.Join(dir, "backup.key")))
	_, err = c.Nodes[0].Command(soon(t), "backup", "promote", "--yes") // a standby delivers no notifications
	must(t, err)
	hasThirdRelease(t, c, clock, made)
}

// thirdRelease returns a stopped cluster and its clock, which is set back to shortly after the data was written,
// because queued messages expire within 14 days.
func thirdRelease(t *testing.T, dir string, ips []string, made released) (*rig.Cluster, func() time.Time) {
	skew, file := time.Until(made.Time.Add(2*time.Minute)), filepath.Join(dir, "clock-skew")
	must(t, os.WriteFile(file, []byte(skew.String()), 0o600))
	c := rig.Made(rig.Options{
		Bin: built(t, faultyHive), Dir: dir, Nodes: len(ips), IPs: ips, Region: "eu-west-1", Caps: "api,s3,ebs,nats",
		Env: func(int) []string { return []string{"HIVE_CLOCK_SKEW=" + file} },
	}, releasedKey, releasedSecret)
	t.Cleanup(func() { end(t, c) })
	return c, func() time.Time { return time.Now().Add(skew) }
}

// hasThirdRelease checks what fill-0.3.0.py has made. It then restarts the cluster at the present time, and checks what
// the earlier scripts have made.
func hasThirdRelease(t *testing.T, c *rig.Cluster, clock func() time.Time, made released) {
	t.Helper()
	const file = "testdata/released/check-0.3.0.txt"
	text, err := os.ReadFile(file)
	must(t, err)
	scenarios, err := compat.Parse(file, string(text))
	must(t, err)
	account := compat.Account{ID: "111122223333", Root: compat.Credentials{ID: releasedKey, Secret: releasedSecret}}
	world := &compat.World{
		Region: "eu-west-1", Clock: clock, Endpoint: c.Nodes[4].Endpoint,
		Account: func(context.Context) (compat.Account, error) { return account, nil },
		Values:  func(string) (map[string]any, error) { return made.Values, nil },
	}
	must(t, compat.Run(soon(t), world, &compat.SDK{HTTP: http.DefaultClient, Clock: clock}, &scenarios[0]))

	must(t, c.Stop(soon(t)))
	for _, n := range c.Nodes {
		n.Bin = program(t)
	}
	must(t, c.StartAll(soon(t)))
	has(t, c.Nodes[4].Endpoint(), made)
	if groups, err := c.Nodes[0].IndexGroups(soon(t)); err != nil || len(groups) != 3 {
		t.Errorf("index groups %+v, %v; want three", groups, err)
	}
}
