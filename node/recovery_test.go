package node_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/testcluster"
)

// Two of three nodes are given up. The third one goes on alone with the state. When the others come back with their old directories,
// they do not form a cluster of their own, and what they kept of the objects is there again once they have joined.
func TestASurvivorGoesOnAndTheOthersComeBack(t *testing.T) {
	t.Parallel()
	s := newSiteOf(t, 3, "kept")
	s.AwaitVoters(t)
	for i := range 20 {
		if _, err := s.PutObject(t.Context(), &s3.PutObjectInput{Bucket: aws.String("kept"), Key: aws.String(fmt.Sprint("k", i)), Body: strings.NewReader(fmt.Sprint("v", i))}); err != nil {
			t.Fatal(err)
		}
	}
	first, second, last := s.Nodes[0], s.Nodes[1], s.Nodes[2]

	var plan admin.Recovery
	if err := last.Admin.Do(t.Context(), "GET", "/v1/recovery", nil, &plan); err != nil || !plan.NothingWrong || plan.Refused == "" {
		t.Fatalf("the plan of a healthy cluster: %+v, %v", plan, err)
	}
	if err := last.Admin.Do(t.Context(), "POST", "/v1/recovery", admin.RecoveryChoice{Lost: plan.Lost}, nil); err == nil {
		t.Fatal("a healthy cluster was recovered")
	}

	first.Stop()
	second.Stop()
	testcluster.Eventually(t, "a plan without the two", func() error {
		plan = admin.Recovery{}
		err := last.Admin.Do(t.Context(), "GET", "/v1/recovery", nil, &plan)
		if err == nil && (plan.Refused != "" || !slices.Equal(plan.Lost, []fsm.NodeID{"n-node1", "n-node2"})) {
			err = fmt.Errorf("%+v", plan)
		}
		return err
	})
	if plan.LostPartitions != plan.Partitions || plan.Partitions == 0 {
		t.Errorf("%d of %d partitions are said to be lost with two of three nodes", plan.LostPartitions, plan.Partitions)
	}
	if err := last.Admin.Do(t.Context(), "POST", "/v1/recovery", admin.RecoveryChoice{Lost: plan.Lost[:1]}, nil); err == nil {
		t.Fatal("a recovery began for other nodes than those that are lost")
	}
	if err := last.Admin.Do(t.Context(), "POST", "/v1/recovery", admin.RecoveryChoice{Lost: plan.Lost}, nil); err != nil {
		t.Fatal(err)
	}
	last.Wait("alone", func(st admin.Status) bool { return len(st.Members) == 1 && len(st.Serving) > 0 })
	testcluster.Eventually(t, "all keys are listed", func() error {
		list, err := s.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: aws.String("kept")})
		if err == nil && len(list.Contents) != 20 {
			err = fmt.Errorf("%d keys", len(list.Contents))
		}
		return err
	})

	if problems := awaitProblem(t, last, "hive unreadable", true); strings.Contains(problems, "are degraded") {
		t.Errorf("about lost objects: %s", problems)
	}

	// Together, the two would have the majority of the old cluster.
	for _, n := range []*testcluster.Node{first, second} {
		refusesToStart(t, n.Dir, "recovered without this node")
		n.Join(last)
	}
	for i := range 20 {
		testcluster.Eventually(t, "an object is read again", func() error {
			out, err := s.GetObject(t.Context(), &s3.GetObjectInput{Bucket: aws.String("kept"), Key: aws.String(fmt.Sprint("k", i))})
			if err != nil {
				return err
			}
			body, err := io.ReadAll(out.Body)
			if string(body) != fmt.Sprint("v", i) {
				err = errors.Join(err, fmt.Errorf("k%d is %q", i, body))
			}
			return err
		})
	}
	awaitProblem(t, last, "cannot be read", false)
}
