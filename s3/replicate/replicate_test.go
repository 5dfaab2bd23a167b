package replicate_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
	"hive/internal/bubble"
)

func simulate(t *testing.T, name string, test func(t *testing.T, r *rig)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) { test(t, newRig(t)) })
	})
}

func TestRulesChooseWhatIsCopiedAndHow(t *testing.T) {
	simulate(t, "filters", func(_ *testing.T, r *rig) {
		r.replicate(
			rule(1, "near", func(x *types.ReplicationRule) { x.Filter.Prefix = aws.String("a/") }),
			rule(2, "far", func(x *types.ReplicationRule) {
				x.Filter.And = &types.ReplicationRuleAndOperator{Prefix: aws.String("a"), Tags: []types.Tag{{Key: aws.String("team"), Value: aws.String("blue")}}}
				x.DeleteMarkerReplication.Status = types.DeleteMarkerReplicationStatusDisabled
			}),
		)
		r.put("a/1", "both", "team=blue&x=y")
		r.put("a/2", "near", "team=red")
		r.put("a3", "far", "team=blue")
		r.put("b", "none", "team=blue")
		r.remove("a/1")
		r.want("near", "a/1 both", "a/1 deleted", "a/2 near")
		r.want("far", "a/1 both", "a3 far")
	})
	simulate(t, "priorities", func(t *testing.T, r *rig) {
		class := func(c types.StorageClass, prefix string) func(*types.ReplicationRule) {
			return func(x *types.ReplicationRule) { x.Destination.StorageClass, x.Filter.Prefix = c, &prefix }
		}
		r.replicate(
			rule(1, "far", class(types.StorageClassStandardIa, "")), rule(7, "far", class(types.StorageClassOnezoneIa, "a")),
			rule(9, "far", func(x *types.ReplicationRule) {
				x.Status, x.Destination.StorageClass = types.ReplicationRuleStatusDisabled, types.StorageClassIntelligentTiering
			}),
		)
		r.put("a", "1", "")
		r.put("b", "1", "")
		r.want("far", "a 1", "b 1")
		if a, b := r.class["far/a"], r.class["far/b"]; a != "ONEZONE_IA" || b != "STANDARD_IA" {
			t.Errorf("%s, %s", a, b)
		}
	})
}

func TestVersionsOfAKeyArriveInTheirOrder(t *testing.T) {
	simulate(t, "order", func(_ *testing.T, r *rig) {
		r.replicate(rule(1, "far", nil))
		held := make(chan struct{})
		r.set(func() { r.held = held })
		var want []string
		for i := range 30 {
			for _, key := range []string{"a", "a/b", "a\x01", "z"} {
				text := fmt.Sprint(i)
				r.put(key, text, "")
				want = append(want, key+" "+text)
			}
		}
		synctest.Wait()
		close(held)
		r.want("far", want...)
	})
}

func TestADestinationThatFailsHoldsUpNoOther(t *testing.T) {
	simulate(t, "away", func(t *testing.T, r *rig) {
		r.replicate(rule(1, "near", nil), rule(2, "far", nil))
		r.set(func() {
			r.answer = func(bucket, _ string) (int, string) {
				if bucket == "far" {
					return http.StatusServiceUnavailable, "SlowDown"
				}
				return 0, ""
			}
		})
		var want []string
		for i := range 20 {
			key := fmt.Sprint("k", i)
			r.put(key, "x", "")
			want = append(want, key+" x")
		}
		r.want("near", want...)
		r.want("far")
		time.Sleep(time.Hour) // it is away for longer than any number of tries
		if found := r.workers[0].Troubles(); len(found) != 1 || found[0].To != "far" || time.Since(found[0].Since) < time.Hour {
			t.Errorf("%+v", found)
		}
		r.set(func() { r.answer = nil })
		time.Sleep(time.Minute)
		r.want("far", want...)
		r.want("near", want...)
	})
}

func TestARefusedCopyFailsAloneAndCanBeRepeated(t *testing.T) {
	simulate(t, "refused", func(t *testing.T, r *rig) {
		r.replicate(rule(1, "far", nil))
		tries := 0
		r.set(func() {
			r.answer = func(_, key string) (int, string) {
				if key == "bad" {
					tries++
					return http.StatusForbidden, "AccessDenied"
				}
				return 0, ""
			}
		})
		bad := r.put("bad", "1", "")
		newer := r.put("bad", "2", "")
		var want []string
		for i := range 600 { // several pages
			key := fmt.Sprintf("good%03d", i)
			r.put(key, "x", "")
			want = append(want, key+" x")
		}
		time.Sleep(time.Second) // the first pause
		r.want("far", want...)
		if got := r.status("bad", bad); got != "PENDING" {
			t.Errorf("it is %s after %d tries", got, tries)
		}
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		if a, b := r.status("bad", bad), r.status("bad", newer); a != "FAILED" || b != "FAILED" || tries != 10 {
			t.Errorf("%s, %s after %d tries", a, b, tries)
		}
		r.set(func() { r.answer = nil })
		if err := r.Resync(t.Context(), "from", false); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		r.want("far", append(want, "bad 1", "bad 2")...)
		if got := r.status("bad", bad); got != "COMPLETED" {
			t.Error(got)
		}
	})
}

func TestANewLeaderMakesTheCopiesThatAreDue(t *testing.T) {
	simulate(t, "leader", func(_ *testing.T, r *rig) {
		r.replicate(rule(1, "far", nil))
		r.set(func() { r.answer = func(string, string) (int, string) { return http.StatusServiceUnavailable, "" } })
		var want []string
		for i := range 20 {
			key := fmt.Sprint("k", i)
			r.put(key, "x", "")
			want = append(want, key+" x")
		}
		synctest.Wait()
		r.leader.move(1)
		r.set(func() { r.answer = nil })
		r.want("far", want...)
		r.put("later", "x", "")
		time.Sleep(time.Hour) // the old leader ends its pause
		r.want("far", append(want, "later x")...)
	})
}

// notices returns "EVENT KEY REASON" of the notices about copies.
func (r *rig) notices() (out []string) {
	r.t.Helper()
	synctest.Wait()
	err := r.index.View(func(v *fsm.View) error {
		_, all := fsm.NoticesAfter(v, 0, 1000)
		for _, n := range all {
			if n.DetailType == "Hive Object Replication" {
				out = append(out, strings.TrimSpace(n.Detail["event"]+" "+n.Detail["object.key"]+" "+n.Detail["failure-reason"]))
			}
		}
		return nil
	})
	if err != nil {
		r.t.Fatal(err)
	}
	return out
}

func TestThereAreNoticesAboutCopiesThatFailOrAreLate(t *testing.T) {
	simulate(t, "notices", func(t *testing.T, r *rig) {
		minutes := &types.ReplicationTimeValue{Minutes: aws.Int32(15)}
		r.replicate(rule(1, "near", nil), rule(2, "far", func(x *types.ReplicationRule) {
			x.Destination.Metrics = &types.Metrics{Status: types.MetricsStatusEnabled, EventThreshold: minutes}
			x.Destination.ReplicationTime = &types.ReplicationTime{Status: types.ReplicationTimeStatusEnabled, Time: minutes}
		}))
		refuse := func(_, key string) (int, string) {
			if key == "bad" {
				return http.StatusForbidden, "AccessDenied"
			}
			return 0, ""
		}
		r.set(func() { r.answer = refuse })
		r.put("bad", "x", "")
		r.put("good", "x", "")
		time.Sleep(5 * time.Minute)
		want := []string{"OperationFailedReplication bad DstPutObjectNotPermitted"}
		if got := r.notices(); !slices.Equal(got, want) {
			t.Errorf("%q", got)
		}
		r.set(func() { r.answer = func(string, string) (int, string) { return http.StatusServiceUnavailable, "" } })
		r.put("late", "x", "")
		time.Sleep(14 * time.Minute)
		if got := r.notices(); !slices.Equal(got, want) {
			t.Errorf("%q", got)
		}
		time.Sleep(time.Hour)
		if got := r.notices(); !slices.Equal(got, append(want, "OperationMissedThreshold late")) {
			t.Errorf("%q", got)
		}
		r.set(func() { r.answer = nil })
		time.Sleep(time.Minute)
		if got := r.notices(); !slices.Equal(got, append(want, "OperationMissedThreshold late", "OperationReplicatedAfterThreshold late")) {
			t.Errorf("%q", got)
		}
	})
}

func TestANodeSendsNoFasterThanItMay(t *testing.T) {
	simulate(t, "rate", func(t *testing.T, r *rig) {
		r.replicate(rule(1, "far", nil))
		r.rate.Store(100_000)
		for i := range 10 {
			r.put(fmt.Sprint(i), strings.Repeat("x", 100_000), "")
		}
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if n := len(r.sent("far")); n < 1 || n > 6 {
			t.Errorf("%d objects have arrived", n)
		}
		time.Sleep(6 * time.Second)
		synctest.Wait()
		if n := len(r.sent("far")); n != 10 {
			t.Errorf("%d objects have arrived", n)
		}
	})
}

// TestALargeSearchGoesOnAtTheNextLeader also proves that each version is found once.
func TestALargeSearchGoesOnAtTheNextLeader(t *testing.T) {
	simulate(t, "search", func(_ *testing.T, r *rig) {
		var want []string
		for i := range 1200 {
			key := fmt.Sprint("k", i)
			r.put(key, "x", "")
			want = append(want, key+" x")
		}
		r.replicate(rule(1, "far", nil))
		r.set(func() { r.answer = func(string, string) (int, string) { return http.StatusServiceUnavailable, "" } })
		if err := r.Resync(r.t.Context(), "from", false); err != nil {
			r.t.Fatal(err)
		}
		r.leader.move(1)
		synctest.Wait()
		r.leader.move(0)
		r.set(func() { r.answer = nil })
		time.Sleep(time.Minute)
		r.want("far", want...)
	})
}
