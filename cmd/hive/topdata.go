package main

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"hive/fsm"
	"hive/internal/metrics"
	"hive/node/admin"
	"hive/node/diagnosis"
)

// topAnswer is what `hive top` shows. Rates are per second, since the previous look.
type topAnswer struct {
	Time       time.Time      `json:"time"`
	Seconds    float64        `json:"seconds"` // that the rates are of
	Cluster    fsm.ClusterID  `json:"cluster_id"`
	Region     string         `json:"region"`
	Nodes      []topNode      `json:"nodes"`
	Operations []topOperation `json:"operations"` // the busiest first
	Slow       []topSlow      `json:"slow_requests"`
	Repair     admin.Repair   `json:"repair"`
	Problems   int            `json:"problems"` // that `hive status` explains
}

type topNode struct {
	Node     fsm.NodeID    `json:"node_id"`
	Health   string        `json:"health"`
	Error    string        `json:"error,omitempty"` // why it could not be asked
	Leads    []fsm.GroupID `json:"leads,omitempty"`
	Requests float64       `json:"requests"`
	Failed   float64       `json:"failed_requests"` // with a status of 5xx, or cut
	In       float64       `json:"received_bytes"`
	Out      float64       `json:"sent_bytes"`
	CPU      float64       `json:"cpu"` // processors that the daemon uses
	Memory   float64       `json:"memory_bytes"`
	DiskFree float64       `json:"disk_free_bytes"`
	Disk     float64       `json:"disk_bytes"`
	Volumes  float64       `json:"volumes"`
	VolumeIO float64       `json:"volume_operations"`
	Guests   float64       `json:"instances"`
	Promised float64       `json:"vcpus_promised"`
	VCPUs    float64       `json:"vcpus"`
}

type topOperation struct {
	Service string  `json:"service"`
	Op      string  `json:"operation"`
	Rate    float64 `json:"requests"`
	Failed  float64 `json:"failed_requests"`
	Mean    float64 `json:"mean_seconds"`
	P99     float64 `json:"p99_seconds"` // an upper bound: the histogram's
}

type topSlow struct {
	Node fsm.NodeID `json:"node_id"`
	metrics.Request
}

// topLook is one look at the cluster.
type topLook struct {
	at     time.Time
	status admin.Status
	nodes  []admin.Observed
	values map[fsm.NodeID]map[string]float64 // by the name with its labels, in the page's order
}

func newTopLook(at time.Time, status admin.Status, nodes []admin.Observed) (topLook, error) {
	l := topLook{at: at, status: status, nodes: nodes, values: map[fsm.NodeID]map[string]float64{}}
	for _, n := range nodes {
		samples, err := metrics.Parse(strings.NewReader(n.Metrics))
		if err != nil {
			return l, err
		}
		all := make(map[string]float64, len(samples))
		for _, s := range samples {
			all[topKey(s.Name, s.Labels["service"], s.Labels["operation"], s.Labels["status"], s.Labels["le"], s.Labels["group"])] = s.Value
		}
		l.values[n.Node] = all
	}
	return l, nil
}

func topKey(parts ...string) string { return strings.TrimRight(strings.Join(parts, " "), " ") }

// growth returns how much each counter of a node has grown. One that has fallen began anew with the daemon.
func (l topLook) growth(before topLook, node fsm.NodeID) map[string]float64 {
	old, known := before.values[node]
	out := map[string]float64{}
	if !known || len(old) == 0 {
		return out
	}
	for k, v := range l.values[node] {
		if d := v - old[k]; d >= 0 {
			out[k] = d
		} else {
			out[k] = v
		}
	}
	return out
}

// since compares two looks.
func (l topLook) since(before topLook) topAnswer {
	seconds := max(l.at.Sub(before.at).Seconds(), 0.001)
	out := topAnswer{
		Time: l.at, Seconds: seconds, Cluster: l.status.ClusterID, Region: l.status.Region, Repair: l.status.Repair,
		Nodes: []topNode{}, Operations: []topOperation{}, Slow: []topSlow{}, Problems: len(diagnosis.Of(l.status, l.at)),
	}
	ops := map[[2]string]*topTimes{}
	for _, n := range l.nodes {
		grown := l.growth(before, n.Node)
		out.Nodes = append(out.Nodes, l.node(n, grown, seconds))
		addTimes(ops, grown)
		for _, r := range n.Slow {
			out.Slow = append(out.Slow, topSlow{n.Node, r})
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(ops), func(a, b [2]string) int {
		return cmp.Or(cmp.Compare(ops[b].count, ops[a].count), cmp.Compare(a[0], b[0]), cmp.Compare(a[1], b[1]))
	}) {
		if t := ops[key]; t.count > 0 {
			out.Operations = append(out.Operations, topOperation{key[0], key[1], t.count / seconds, t.failed / seconds, t.sum / t.count, t.percentile(0.99)})
		}
	}
	slices.SortStableFunc(out.Slow, func(a, b topSlow) int { return cmp.Compare(b.Took-b.Patient, a.Took-a.Patient) })
	return out
}

func (l topLook) node(n admin.Observed, grown map[string]float64, seconds float64) topNode {
	now := l.values[n.Node]
	out := topNode{
		Node: n.Node, Error: n.Error, CPU: grown["hive_process_cpu_seconds_total"] / seconds, Memory: now["hive_process_resident_bytes"],
		DiskFree: max(now["hive_disk_free_bytes"]-now["hive_disk_reserve_bytes"], 0), Disk: now["hive_disk_total_bytes"],
		Volumes: now["hive_volumes_open"], Guests: now["hive_instances_running"], Promised: now["hive_instance_vcpus_promised"], VCPUs: now["hive_instance_vcpus"],
	}
	for _, m := range l.status.Members {
		if m.Node == n.Node {
			out.Health = m.Health
		}
	}
	for _, g := range l.status.Groups {
		if g.Leader == n.Node {
			out.Leads = append(out.Leads, g.Group)
		}
	}
	for k, v := range grown {
		switch name, rest, _ := strings.Cut(k, " "); name {
		case "hive_api_requests_total":
			if out.Requests += v / seconds; isFailure(rest) {
				out.Failed += v / seconds
			}
		case "hive_api_received_bytes_total":
			out.In += v / seconds
		case "hive_api_sent_bytes_total":
			out.Out += v / seconds
		case "hive_volume_operations_total":
			out.VolumeIO += v / seconds
		}
	}
	return out
}

// isFailure tells whether the labels of a counter are those of requests that Hive failed.
func isFailure(labels string) bool {
	return strings.HasSuffix(labels, " 5xx") || strings.HasSuffix(labels, " cut")
}

// topTimes adds up a histogram of several nodes.
type topTimes struct {
	count, sum, failed float64
	buckets            map[float64]float64 // by upper bound, cumulative
}

func addTimes(ops map[[2]string]*topTimes, grown map[string]float64) {
	for k, v := range grown {
		parts := strings.Split(k, " ")
		if len(parts) < 3 || !strings.HasPrefix(parts[0], "hive_api_request") {
			continue
		}
		key := [2]string{parts[1], parts[2]}
		t := ops[key]
		if t == nil {
			t = &topTimes{buckets: map[float64]float64{}}
			ops[key] = t
		}
		switch parts[0] {
		case "hive_api_request_seconds_count":
			t.count += v
		case "hive_api_request_seconds_sum":
			t.sum += v
		case "hive_api_request_seconds_bucket":
			if bound, err := strconv.ParseFloat(parts[len(parts)-1], 64); err == nil {
				t.buckets[bound] += v
			}
		case "hive_api_requests_total":
			if isFailure(k) {
				t.failed += v
			}
		}
	}
}

// percentile returns the upper bound of the bucket that has it, or of the last one that has a bound.
func (t *topTimes) percentile(share float64) float64 {
	bound := 0.0
	for _, b := range slices.Sorted(maps.Keys(t.buckets)) {
		if b > 1e9 { // +Inf
			break
		}
		if bound = b; t.buckets[b] >= share*t.count {
			break
		}
	}
	return bound
}
