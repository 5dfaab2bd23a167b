//go:build system && nightly

package test

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/node/admin"
	"hive/test/rig"
)

// TestARestoreReadsOnlyItsDataAndResumes restores parts of a backup of 5 GiB.
//
//hive:test cluster 6m
func TestARestoreReadsOnlyItsDataAndResumes(t *testing.T) {
	c, dir := form(t, 1), shortDir(t)
	n := c.Nodes[0]
	run := func(script string) string {
		return strings.TrimSpace(shWithin(t, 10*time.Minute, dir, fmt.Sprintf(`export HIVE_DIR=%s %s
			hive() { %s "$@"; }
			aws() { command aws --endpoint-url https://%s:9999 --ca-bundle %s --output text "$@"; }
			%s`, n.Dir, strings.Join(root(c).env(), " "), program(t), n.IP, c.CA, script)))
	}
	const customerKey = " --sse-c --sse-c-key 0123456789abcdef0123456789abcdef"
	run("aws s3 mb s3://photos; echo secret | aws s3 cp - s3://photos/7/private" + customerKey)
	data := make([]byte, 512<<20)
	rand.Read(data)
	for i := range 470 { // prefixes of 100 MiB, written in turns
		must(t, second(s3Client(n, root(c)).PutObject(soon(t), &s3.PutObjectInput{
			Bucket: aws.String("photos"), Key: new(fmt.Sprint(i%47, "/", i)), Body: bytes.NewReader(data[i<<20:][:10<<20]),
		})))
	}
	must(t, os.WriteFile(dir+"/data.raw", data, 0o600))
	volume := run("aws ec2 enable-ebs-encryption-by-default >/dev/null; hive volume import data.raw 2>progress")
	run(`hive backup key >backup.key; mkdir backups; hive backup create --data --to "$PWD/backups"`)
	restore := func(what ...string) (job admin.RestoreJob) {
		hiveJSON(t, n, &job, append([]string{"backup", "restore-resource", "--from", dir + "/backups", "--key", dir + "/backup.key"}, what...)...)
		t.Logf("%s: copied %d bytes, read %d of %s", what, job.Copied, job.Read, run("du -sb backups"))
		return job
	}

	if job := restore("prefix", "photos/7/", "--as", "copy"); job.Objects != 11 || job.Read < 100<<20 || job.Read > 110<<20 {
		t.Errorf("%+v", job)
	}
	if got := run("aws s3 cp s3://copy/7/private -" + customerKey); got != "secret" {
		t.Errorf("the object with SSE-C has %q", got)
	}

	killWhileCopying(t, n, admin.RestoreRequest{Type: admin.RestoreVolume, ID: volume, Source: admin.BackupSource{
		From: &admin.BackupPlace{Directory: dir + "/backups"}, Key: run("cat backup.key"),
	}})
	must(t, c.StartAll(soon(t)))
	job := restore("volume", volume)
	if job.Copied == 0 || job.Copied >= int64(len(data)) {
		t.Errorf("the restore did not resume: %+v", job)
	}
	snapshot := run("aws ec2 create-snapshot --query SnapshotId --volume-id " + job.Restored)
	tokens := strings.Fields(run("aws ec2 wait snapshot-completed --snapshot-ids " + snapshot +
		"; aws ebs list-snapshot-blocks --max-results 2000 --query 'Blocks[].BlockToken' --snapshot-id " + snapshot))
	if len(tokens) != 1024 {
		t.Fatalf("the restored volume has %d blocks", len(tokens))
	}
	for _, i := range []int{0, 400, 1023} {
		want := sha256.Sum256(data[i<<19:][:1<<19])
		got := run(fmt.Sprintf("aws ebs get-snapshot-block --snapshot-id %s --block-index %d --block-token %s --query Checksum block",
			snapshot, i, tokens[i]))
		if got != base64.StdEncoding.EncodeToString(want[:]) {
			t.Errorf("block %d differs", i)
		}
	}
}

func killWhileCopying(t *testing.T, n *rig.Node, in admin.RestoreRequest) {
	ctx := soon(t)
	jobs := make([]admin.RestoreJob, 1)
	must(t, n.Admin().Do(ctx, "POST", "/v1/backup/restores", in, nil))
	for jobs[0].Copied < 200<<20 && !jobs[0].Ended() {
		time.Sleep(5 * time.Millisecond)
		must(t, n.Admin().Do(ctx, "GET", "/v1/backup/restores", nil, &jobs))
	}
	must(t, n.Kill())
}
