package cloudwatch

import (
	"context"
	"errors"
	"slices"
	"time"

	"hive/fsm"
	"hive/service/cloudwatch/points"
)

// Reading is what the counters of a running instance and of its volumes say. They begin at any number.
type Reading struct {
	Instance                                 fsm.Instance
	Processor                                time.Duration
	InBytes, OutBytes, InPackets, OutPackets int64
	Volumes                                  map[fsm.VolumeID]VolumeReading
	Shared                                   []fsm.VolumeID // those of Volumes whose counters include other instances
	Group                                    string         // its Auto Scaling group; "" without one
}

// VolumeReading is what the counters of a volume say.
type VolumeReading struct {
	Reads, Writes, ReadBytes, WrittenBytes int64
	ReadTime, WriteTime                    time.Duration
	Active                                 int64 // seconds with an operation
}

// basic is the time between the points of an instance without detailed monitoring.
const basic = 5 * time.Minute

// Measured returns the points of AWS/EC2 and AWS/EBS for the time between two readings. The first one may be missing. Source: "List the
// available CloudWatch metrics for your instances", EC2 User Guide, and "Amazon CloudWatch metrics for Amazon EBS", EBS User Guide.
func Measured(before, now Reading, began time.Time, took time.Duration) []points.Point {
	i := now.Instance
	step := basic
	if i.Detailed {
		step = time.Minute
	}
	out := make([]points.Point, 0, 32)
	add := func(namespace, dimension, id, name, unit string, value float64) {
		out = append(out, points.Point{
			Series: points.Series{Account: string(i.Account), Namespace: namespace, Name: name, Dimensions: []points.Dimension{{Name: dimension, Value: id}}},
			Unit:   unit, Time: began.Truncate(step).Unix(), Set: points.Sampled([]points.Value{{Value: value, Count: 1}}),
		})
	}
	if before.Instance.Boot != i.Boot || before.Instance.ID != i.ID || took <= 0 {
		return nil // the counters began anew
	}
	instance := func(name, unit string, value float64) {
		add("AWS/EC2", "InstanceId", string(i.ID), name, unit, value)
		if now.Group != "" { // the values of all its instances are samples of one metric
			add("AWS/EC2", "AutoScalingGroupName", now.Group, name, unit, value)
		}
	}
	cpu := 100 * (now.Processor - before.Processor).Seconds() / took.Seconds() / float64(max(i.VCPUs, 1))
	instance("CPUUtilization", "Percent", min(max(cpu, 0), 100))
	instance("NetworkIn", "Bytes", grown(before.InBytes, now.InBytes))
	instance("NetworkOut", "Bytes", grown(before.OutBytes, now.OutBytes))
	instance("NetworkPacketsIn", "Count", grown(before.InPackets, now.InPackets))
	instance("NetworkPacketsOut", "Count", grown(before.OutPackets, now.OutPackets))
	var all [4]float64
	for id, v := range now.Volumes {
		old, ok := before.Volumes[id]
		if !ok {
			continue // it was attached meanwhile
		}
		own := [4]float64{grown(old.Reads, v.Reads), grown(old.Writes, v.Writes), grown(old.ReadBytes, v.ReadBytes), grown(old.WrittenBytes, v.WrittenBytes)}
		volume := func(name, unit string, value float64) { add("AWS/EBS", "VolumeId", string(id), name, unit, value) }
		for k, m := range volumeMetrics {
			volume("Volume"+m.name, m.unit, own[k])
			if !slices.Contains(now.Shared, id) {
				all[k] += own[k]
			}
		}
		readTime, writeTime := grown(int64(old.ReadTime), int64(v.ReadTime))/1e9, grown(int64(old.WriteTime), int64(v.WriteTime))/1e9
		volume("VolumeTotalReadTime", "Seconds", readTime)
		volume("VolumeTotalWriteTime", "Seconds", writeTime)
		volume("VolumeQueueLength", "Count", (readTime+writeTime)/took.Seconds()) // Little's law
		volume("VolumeIdleTime", "Seconds", max(took.Seconds()-grown(old.Active, v.Active), 0))
	}
	for k, m := range volumeMetrics {
		instance("EBS"+m.name, m.unit, all[k])
		instance("Disk"+m.name, m.unit, all[k])
	}
	return out
}

var volumeMetrics = [4]struct{ name, unit string }{{"ReadOps", "Count"}, {"WriteOps", "Count"}, {"ReadBytes", "Bytes"}, {"WriteBytes", "Bytes"}}

// grown is the difference of a counter, which may have begun anew.
func grown(before, now int64) float64 {
	if now < before {
		return float64(now)
	}
	return float64(now - before)
}

// Checked returns the points of an instance's status checks, which are there for each minute.
func Checked(i fsm.Instance, at time.Time, system, guest bool) (out []points.Point) {
	for _, x := range []struct {
		name   string
		failed bool
	}{{"StatusCheckFailed", system || guest}, {"StatusCheckFailed_System", system}, {"StatusCheckFailed_Instance", guest}} {
		value := 0.0
		if x.failed {
			value = 1
		}
		out = append(out, points.Point{
			Series: points.Series{Account: string(i.Account), Namespace: "AWS/EC2", Name: x.name, Dimensions: []points.Dimension{{Name: "InstanceId", Value: string(i.ID)}}},
			Unit:   "Count", Time: at.Truncate(time.Minute).Unix(), Set: points.Sampled([]points.Value{{Value: value, Count: 1}}),
		})
	}
	return out
}

// PutGroupMetrics stores the metrics of an Auto Scaling group, with a single replica if necessary.
func (s *Service) PutGroupMetrics(
	ctx context.Context, account fsm.AccountID, group string, at time.Time, values map[string]float64,
) error {
	var all []points.Point
	dimensions := []points.Dimension{{Name: "AutoScalingGroupName", Value: group}}
	for name, value := range values {
		all = append(all, points.Point{
			Series: points.Series{Account: string(account), Namespace: "AWS/AutoScaling", Name: name, Dimensions: dimensions},
			Unit:   "None", Time: at.Truncate(time.Minute).Unix(), Set: points.Sampled([]points.Value{{Value: value, Count: 1}}),
		})
	}
	err := s.cfg.Points.Put(ctx, all)
	if errors.Is(err, points.ErrOneCopy) || errors.Is(err, points.ErrClosed) {
		return nil
	}
	return err
}
