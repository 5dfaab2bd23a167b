package cloudwatch

import (
	"fmt"
	"testing"
	"time"

	"hive/fsm"
)

func TestAnInstancesMetricsAreTheDifferenceOfItsCounters(t *testing.T) {
	i := fsm.Instance{ID: "i-1", Account: "111111111111", VCPUs: 2, Boot: 1}
	began := time.Date(2026, 1, 1, 12, 3, 20, 0, time.UTC)
	before := Reading{Instance: i, Processor: time.Second, InBytes: 100, Volumes: map[fsm.VolumeID]VolumeReading{"vol-1": {Reads: 5, ReadTime: time.Second}}}
	now := Reading{Instance: i, Processor: 31 * time.Second, InBytes: 160, Volumes: map[fsm.VolumeID]VolumeReading{
		"vol-1": {Reads: 11, ReadTime: 7 * time.Second, Active: 20}, "vol-2": {Reads: 1000},
	}}
	got := map[string]string{}
	for _, p := range Measured(before, now, began, time.Minute) {
		got[p.Series.Name] = fmt.Sprint(p.Series.Dimensions[0].Value, " ", time.Unix(p.Time, 0).UTC().Format("15:04"), " ", p.Set.Sum, " ", p.Unit)
	}
	for name, want := range map[string]string{
		"CPUUtilization": "i-1 12:00 25 Percent", "NetworkIn": "i-1 12:00 60 Bytes", "EBSReadOps": "i-1 12:00 6 Count", "VolumeReadOps": "vol-1 12:00 6 Count",
		"VolumeTotalReadTime": "vol-1 12:00 6 Seconds", "VolumeQueueLength": "vol-1 12:00 0.1 Count", "VolumeIdleTime": "vol-1 12:00 40 Seconds",
	} {
		if got[name] != want {
			t.Errorf("%s is %q, want %q", name, got[name], want)
		}
	}
	now.Group = "web"
	both := map[string]float64{}
	for _, p := range Measured(before, now, began, time.Minute) {
		if p.Series.Name == "CPUUtilization" {
			both[p.Series.Dimensions[0].Name+" "+p.Series.Dimensions[0].Value] = p.Set.Sum
		}
	}
	if fmt.Sprint(both) != "map[AutoScalingGroupName web:25 InstanceId i-1:25]" {
		t.Errorf("an instance of a group has %v", both)
	}
	now.Instance.Boot = 2
	if all := Measured(before, now, began, time.Minute); len(all) > 0 {
		t.Errorf("counters of two starts were compared: %v", all)
	}
	now.Instance.Boot, now.Instance.Detailed = 1, true
	if p := Measured(before, now, began, time.Minute)[0]; p.Time != began.Truncate(time.Minute).Unix() {
		t.Errorf("with detailed monitoring, the time is %v", time.Unix(p.Time, 0).UTC())
	}
}
