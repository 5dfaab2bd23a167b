package dlm

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/dlm"
	"github.com/aws/aws-sdk-go-v2/service/dlm/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

const vol = fsm.VolumeID("vol-0000000000000000a")

func TestVolumesWithTheTagGetSnapshotsByScheduleAndTheOldestGo(t *testing.T) {
	r := newRig(t)
	r.volume(vol, "backup=yes", "Name=db", "team=a")
	r.volume("vol-0000000000000000b", "backup=no")
	d := daily(count(2))
	d.Schedules[0].CopyTags, d.Schedules[0].TagsToAdd = aws.Bool(true), []types.Tag{{Key: aws.String("team"), Value: aws.String("ops")}}
	id := r.create(d)
	r.look(55 * time.Minute)
	r.want(vol) // it is 03:59:05
	r.look(time.Minute)
	r.want(vol, "02 04:00")
	if got, want := r.tagsOf(vol), []string{"Name=db", "aws:dlm:lifecycle-policy-id=" + id, "aws:dlm:lifecycle-schedule-name=daily", "backup=yes", "dlm:managed=true", "team=ops"}; !slices.Equal(got, want) {
		t.Errorf("tags %q, want %q", got, want)
	}
	r.look(time.Minute)
	r.want(vol, "02 04:00") // once a day
	r.look(24 * time.Hour)
	r.look(24 * time.Hour)
	r.want(vol, "03 04:01", "04 04:01")
	r.want("vol-0000000000000000b")
}

func TestSnapshotsExpireByAgeButTheLastOne(t *testing.T) {
	r := newRig(t)
	r.volume(vol, "backup=yes")
	r.create(daily(days(1)))
	r.look(time.Hour)
	if tags := r.tagsOf(vol); !slices.Contains(tags, "aws:dlm:expirationTime=2030-01-03T04:04:05.000Z") {
		t.Errorf("tags %q", tags)
	}
	r.look(23 * time.Hour)
	r.want(vol, "02 04:04")
	r.look(time.Hour)
	r.want(vol, "03 04:04")
	r.Must(&fsm.DeleteVolume{ID: vol, Account: ec2test.AliceID})
	for range 3 {
		r.look(24 * time.Hour)
	}
	r.want(vol, "03 04:04")
}

func TestSnapshotsOfVolumesThatLoseTheTagStay(t *testing.T) {
	r := newRig(t)
	r.volume(vol, "backup=yes")
	r.create(daily(count(1)))
	r.look(time.Hour)
	r.Must(&fsm.RemoveTags{Account: ec2test.AliceID, Resources: []string{string(vol)}, Tags: []fsm.TagMatch{{Key: "backup"}}})
	r.look(24 * time.Hour)
	r.want(vol, "02 04:04")
}

func TestMissedTimesAreMadeUpForOnce(t *testing.T) {
	r := newRig(t)
	r.volume(vol, "backup=yes")
	r.create(daily(count(9)))
	r.look(5*24*time.Hour + 3*time.Hour)
	r.look(time.Minute)
	r.want(vol, "07 06:04")
	r.look(22 * time.Hour)
	r.want(vol, "07 06:04", "08 04:05")
}

func TestANewLeaderNeitherSkipsNorRepeatsARun(t *testing.T) {
	r := newRig(t)
	const other = fsm.VolumeID("vol-0000000000000000b")
	r.volume(vol, "backup=yes")
	r.volume(other, "backup=yes")
	r.create(daily(count(9)))
	r.before = func(_, id string) error {
		if id != string(other) {
			return nil
		}
		r.Until("the first volume has its snapshot", func(v *fsm.View) bool {
			return len(slices.Collect(fsm.Snapshots.KeysBy(v, fsm.ByAccount, ec2test.AliceID))) == 1
		})
		r.mu.Lock()
		defer r.mu.Unlock()
		r.leads = false
		return unreachable
	}
	r.look(time.Hour)
	r.want(vol, "02 04:04")
	r.want(other)
	r.leads, r.before = true, nil
	r.service = r.newService(slog.New(slog.NewTextHandler(t.Output(), nil)))
	r.look(10 * time.Second)
	r.look(10 * time.Second)
	r.want(vol, "02 04:04")
	r.want(other, "02 04:04")
}

func TestUnreachableVolumesAreTriedAgain(t *testing.T) {
	r := newRig(t)
	r.volume(vol, "backup=yes")
	id := r.create(daily(count(9)))
	r.refuse(unreachable)
	r.look(time.Hour)
	r.look(time.Second) // too early
	if len(r.calls) != 1 || r.get(id).State != "ENABLED" {
		t.Errorf("%q, state %s", r.calls, r.get(id).State)
	}
	r.refuse(nil)
	r.look(time.Minute)
	r.want(vol, "02 04:05")
	r.refuse(unreachable)
	r.look(24 * time.Hour)
	for range maxTries {
		r.look(time.Minute)
	}
	if p := r.get(id); p.State != "ERROR" || !strings.Contains(*p.StatusMessage, "cannot be frozen") {
		t.Errorf("state %s: %s", p.State, *p.StatusMessage)
	}
}

func TestARefusedRunSetsThePolicyInErrorAndLaterOnesGoOn(t *testing.T) {
	r := newRig(t)
	r.volume(vol, "backup=yes")
	id := r.create(daily(count(9)))
	r.refuse(forbidden)
	r.look(time.Hour)
	p := r.get(id)
	if p.State != "ERROR" || *p.StatusMessage != "Role provided does not have sufficient permissions. You are not authorized to perform this operation" {
		t.Errorf("state %s: %s", p.State, *p.StatusMessage)
	}
	r.refuse(nil)
	r.look(24 * time.Hour)
	r.want(vol, "03 04:04")
	if p := r.get(id); p.State != "ENABLED" || *p.StatusMessage != "ENABLED" {
		t.Errorf("state %s: %s", p.State, *p.StatusMessage)
	}
	r.denied = forbidden
	r.look(24 * time.Hour)
	if p := r.get(id); p.State != "ERROR" {
		t.Errorf("state %s without a role", p.State)
	}
	if _, err := r.client.UpdateLifecyclePolicy(t.Context(), &sdk.UpdateLifecyclePolicyInput{PolicyId: &id, State: "ENABLED"}); err != nil || r.get(id).State != "ENABLED" {
		t.Errorf("%v, state %s after it was enabled", err, r.get(id).State)
	}
}

func TestADisabledPolicyDoesNothing(t *testing.T) {
	r := newRig(t)
	r.volume(vol, "backup=yes")
	id := r.create(daily(count(1)))
	set := func(state types.SettablePolicyStateValues) {
		t.Helper()
		if _, err := r.client.UpdateLifecyclePolicy(t.Context(), &sdk.UpdateLifecyclePolicyInput{PolicyId: &id, State: state}); err != nil {
			t.Fatal(err)
		}
	}
	set("DISABLED")
	r.look(time.Hour)
	r.want(vol)
	set("ENABLED")
	r.look(time.Hour)
	r.want(vol) // what it has missed is not made up for
	r.look(23 * time.Hour)
	r.want(vol, "03 04:04")
}

func TestADefinitionWithTheSameTimesKeepsTheNextRun(t *testing.T) {
	r := newRig(t)
	r.volume(vol, "backup=yes")
	id := r.create(daily(count(9)))
	r.Pass(time.Hour) // the run is due, but no leader has looked
	if _, err := r.client.UpdateLifecyclePolicy(t.Context(), &sdk.UpdateLifecyclePolicyInput{PolicyId: &id, PolicyDetails: daily(count(8))}); err != nil {
		t.Fatal(err)
	}
	r.look(0)
	r.want(vol, "02 04:04")
}

func TestIntervalsCountFromTheStartingTime(t *testing.T) {
	rule := &types.CreateRule{Interval: aws.Int32(6), Times: []string{"05:30"}}
	at := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	var got []string
	for range 5 {
		at = following(rule, at)
		got = append(got, at.Format("02 15:04"))
	}
	if want := []string{"02 05:30", "02 11:30", "02 17:30", "02 23:30", "03 05:30"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestAnInstancesVolumesAreTakenAtOneMoment(t *testing.T) {
	r := newRig(t)
	const instance, boot, data, temp = "i-0000000000000000a", fsm.VolumeID("vol-0000000000000000b"), fsm.VolumeID("vol-0000000000000000c"), fsm.VolumeID("vol-0000000000000000d")
	r.instance(instance, []string{"code=production"}, map[fsm.VolumeID][]string{boot: nil, data: {"Name=data"}, temp: {"code=temp"}})
	r.instance("i-0000000000000000b", nil, map[fsm.VolumeID][]string{vol: nil})
	d := daily(count(1))
	d.ResourceTypes, d.TargetTags = []types.ResourceTypeValues{"INSTANCE"}, []types.Tag{{Key: aws.String("code"), Value: aws.String("production")}}
	d.Parameters = &types.Parameters{ExcludeDataVolumeTags: []types.Tag{{Key: aws.String("code"), Value: aws.String("temp")}}}
	d.Schedules[0].CopyTags = aws.Bool(true)
	d.Schedules[0].VariableTags = []types.Tag{{Key: aws.String("from"), Value: aws.String("$(instance-id)")}, {Key: aws.String("at"), Value: aws.String("$(timestamp)")}}
	id := r.create(d)
	r.look(time.Hour)
	for volume, taken := range map[fsm.VolumeID][]string{boot: {"02 04:04"}, data: {"02 04:04"}, temp: nil, vol: nil} {
		r.want(volume, taken...)
	}
	if tags := strings.Join(r.tagsOf(data), " "); !strings.HasPrefix(tags, "Name=data at=2030-01-02T04:00:00Z aws:dlm:") || !strings.HasSuffix(tags, "dlm:managed=true from="+instance) {
		t.Errorf("tags %s", tags)
	}
	r.look(24 * time.Hour)
	r.want(boot, "03 04:04")
	d.Parameters.ExcludeBootVolume = aws.Bool(true)
	if _, err := r.client.UpdateLifecyclePolicy(t.Context(), &sdk.UpdateLifecyclePolicyInput{PolicyId: &id, PolicyDetails: d}); err != nil {
		t.Fatal(err)
	}
	r.look(24 * time.Hour)
	r.want(boot, "03 04:04")
	r.want(data, "04 04:04")
}

func TestSnapshotsAreSharedAndRestoredFastAsLongAsTheRulesSay(t *testing.T) {
	r := newRig(t)
	r.volume(vol, "backup=yes")
	d := daily(count(9))
	d.Schedules[0].ShareRules = []types.ShareRule{{TargetAccounts: []string{ec2test.BobID}, UnshareInterval: aws.Int32(2), UnshareIntervalUnit: "DAYS"}}
	d.Schedules[0].FastRestoreRule = &types.FastRestoreRule{Count: aws.Int32(1), AvailabilityZones: []string{"us-test-1a"}}
	id := r.create(d)
	state := func() (out []string) {
		r.View(func(v *fsm.View) {
			for _, x := range fsm.Snapshots.Scan(v, "") {
				text := time.UnixMilli(x.Started).UTC().Format("02")
				if x.UsableBy(v, ec2test.BobID) {
					text += " shared"
				}
				if x.FastIn(ec2test.AliceID, "us-test-1a") >= 0 {
					text += " fast"
				}
				out = append(out, text)
			}
		})
		slices.Sort(out)
		return out
	}
	for _, want := range [][]string{{"02 shared fast"}, {"02 shared", "03 shared fast"}, {"02", "03 shared", "04 shared fast"}} {
		r.look(time.Hour)
		if got := state(); !slices.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
		r.look(23 * time.Hour)
	}
	if p := r.get(id); p.State != "ENABLED" {
		t.Errorf("state %s: %s", p.State, *p.StatusMessage)
	}
}

func TestTheDefaultPolicyIsForVolumesWithoutARecentSnapshot(t *testing.T) {
	r := newRig(t)
	const temp = fsm.VolumeID("vol-0000000000000000b")
	r.volume(vol)
	r.volume(temp, "code=temp")
	in := &sdk.CreateLifecyclePolicyInput{
		Description: aws.String("all"), ExecutionRoleArn: aws.String(role), State: "ENABLED", DefaultPolicy: "VOLUME", CreateInterval: aws.Int32(2), RetainInterval: aws.Int32(3),
		Exclusions: &types.Exclusions{ExcludeTags: []types.Tag{{Key: aws.String("code"), Value: aws.String("temp")}}},
	}
	out, err := r.client.CreateLifecyclePolicy(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	_, err = r.client.CreateLifecyclePolicy(t.Context(), in)
	ec2test.WantCode(t, err, "InvalidRequestException")
	r.look(6 * time.Hour)
	for range 4 {
		r.look(24 * time.Hour)
	}
	r.want(vol, "04 09:04", "06 09:04")
	r.want(temp)
	if _, err := r.client.UpdateLifecyclePolicy(t.Context(), &sdk.UpdateLifecyclePolicyInput{PolicyId: out.PolicyId, CreateInterval: aws.Int32(1)}); err != nil {
		t.Fatal(err)
	}
	p := r.get(*out.PolicyId)
	if d := p.PolicyDetails; !*p.DefaultPolicy || *d.CreateInterval != 1 || *d.RetainInterval != 3 || len(d.Exclusions.ExcludeTags) != 1 || d.PolicyLanguage != "SIMPLIFIED" {
		t.Errorf("policy %+v with %+v", p, d)
	}
	r.look(24 * time.Hour)
	r.want(vol, "06 09:04", "07 09:04")
}
