package dlm

import (
	"testing"
	"time"

	awsec2 "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestExpiredSnapshotsGoToTheRecycleBin(t *testing.T) {
	r := newRig(t)
	var rule fsm.Command
	r.View(func(v *fsm.View) {
		d := fsm.NewDraft(v)
		fsm.RetentionRules.Save(d, "rbin-1", fsm.RetentionRule{ID: "rbin-1", Account: ec2test.AliceID, Type: "snapshot", Days: 7, Match: []fsm.TagMatch{{Key: policyTag}}})
		rule = d.Command()
	})
	r.Must(rule)
	r.volume(vol, "backup=yes")
	r.create(daily(count(1)))
	r.look(time.Hour)
	r.look(24 * time.Hour)
	r.look(24 * time.Hour)
	described, err := r.Client.DescribeSnapshots(t.Context(), &awsec2.DescribeSnapshotsInput{})
	if err != nil {
		t.Fatal(err)
	}
	retained, err := r.Client.ListSnapshotsInRecycleBin(t.Context(), &awsec2.ListSnapshotsInRecycleBinInput{})
	if err != nil {
		t.Fatal(err)
	}
	if len(described.Snapshots) != 1 || len(retained.Snapshots) != 2 {
		t.Errorf("%d snapshots, and %d in the bin", len(described.Snapshots), len(retained.Snapshots))
	}
}
