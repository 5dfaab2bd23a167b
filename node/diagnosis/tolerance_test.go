package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"hive/fsm"
	"hive/node/admin"
)

func TestSinglePointsOfFailure(t *testing.T) {
	const all = "api,s3,ec2,ebs,vpc,nats"
	for _, x := range []struct {
		caps     []string
		writes   []fsm.NodeID
		want     string
		problems int
	}{
		{[]string{all, all, all}, nil, "[]", 0},
		{[]string{all, all, "ebs,ec2,nats"}, []fsm.NodeID{"n1", "n2"}, "[A failure of n1 or n2 stops S3 writes and volume checkpoints.]", 1},
		{[]string{all, "api,s3,ebs,ec2", "s3"}, nil, "[A failure of n1 or n2 stops volume writes. A failure of n1 stops all instances.]", 2},
		{[]string{"s3", "s3"}, nil, "[A failure of n1 or n2 stops all changes (Raft quorum).]", 0},
	} {
		s := admin.Status{Node: "n1", Formed: true, Places: &admin.Places{NeededForWrites: x.writes}}
		for i, caps := range x.caps {
			s.Members = append(s.Members, admin.Member{
				Node: fsm.NodeID(fmt.Sprint("n", i+1)), Health: "alive", Suffrage: "Voter", Caps: strings.Split(caps, ","),
			})
		}
		if got, problems := fmt.Sprint(SinglePoints(s)), Of(s, time.Now()); got != x.want || len(problems) != x.problems {
			t.Errorf("%v: %s, want %s; problems %v", x.caps, got, x.want, problems)
		}
	}
}
