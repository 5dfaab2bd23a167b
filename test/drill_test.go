//go:build system

package test

import (
	"bufio"
	"encoding/json"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/node/admin"
)

// TestThreeOfFiveNodesAreDestroyedUnderLoad begins with three nodes, so each object has three shards, spread over five nodes by now.
// Two of its shards are enough.
func TestThreeOfFiveNodesAreDestroyedUnderLoad(t *testing.T) {
	t.Parallel()
	c := form(t, 3)
	first := c.Nodes[0].Dir
	add(t, c, 2)
	mustHive(t, "placement", "apply", "--yes", "--hive-dir", first)
	settled(t, first, patience)
	must(t, c.Voters(soon(t)))
	l := newLoad(t, c, "drill")
	l.pause = 50 * time.Millisecond
	l.start(t, 4)
	l.progress(t, 200)
	known := l.written()
	lost, left := c.Nodes[:3], c.Nodes[3:]
	for _, n := range left { // what a node answers is in its own state
		_, err := s3Client(n, root(c)).ListObjectsV2(soon(t), &s3.ListObjectsV2Input{Bucket: &l.bucket})
		must(t, err)
	}
	l.progress(t, 20)
	for _, n := range lost {
		must(t, c.Destroy(n))
	}
	c.Nodes = left
	l.stop()

	dir, client := left[0].Dir, s3Client(left[1], root(c))
	mustHive(t, "recover", "--yes", "--hive-dir", dir)
	must(t, c.Ready(soon(t)))
	out, err := hive(t, "unreadable", "--hive-dir", dir, "--output", "json")
	if err == nil {
		t.Errorf("nothing is lost with three of five nodes:\n%s", out)
	}
	named := map[string]bool{}
	for lines := bufio.NewScanner(strings.NewReader(out)); lines.Scan(); {
		var x admin.Unreadable
		if json.Unmarshal(lines.Bytes(), &x) == nil && x.Kind == "object" {
			named[x.Key] = x.Lost && string(x.Bucket) == l.bucket
		}
	}
	read := 0
	for name, size := range l.written() {
		err := l.check(t.Context(), client, name, size, known[name] == size)
		switch {
		case named[name] && code(err) != "InternalError":
			t.Errorf("%s is said to be lost: %v", name, err)
		case !named[name] && err != nil:
			t.Errorf("%s is not said to be lost: %v", name, err)
		case err == nil:
			read++
		}
	}
	t.Logf("%d objects were read, %d are named as lost", read, len(named))
	if read == 0 || len(named) == 0 {
		t.Error("a third of the objects has enough shards")
	}
	for name := range named { // so that nothing is wrong any more when the test ends
		_, err := client.DeleteObject(soon(t), &s3.DeleteObjectInput{Bucket: &l.bucket, Key: &name})
		must(t, err)
	}
	if out := mustHive(t, "unreadable", "--hive-dir", dir); !strings.Contains(out, "All data is readable") {
		t.Errorf("after the lost objects were deleted:\n%s", out)
	}
}

// written returns the sizes of the acknowledged objects.
func (l *load) written() map[string]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.acked)
}
