package flowlog

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"hive/fsm"
	"hive/net/dataplane"
)

// record is one line of a log.
type record struct {
	version string
	nic     fsm.Interface
	flow    dataplane.Flow
	dataplane.Traffic
	from, to time.Time
	region   string
	empty    bool // the interface had no traffic
}

// none stands for a value that does not apply or is not known, as in AWS.
const none = "-"

// values has the values of the fields that tell of packets. The others are in value.
var values = map[string]func(r record) string{
	"srcaddr":     func(r record) string { return r.flow.Source.String() },
	"dstaddr":     func(r record) string { return r.flow.Destination.String() },
	"pkt-srcaddr": func(r record) string { return r.flow.Source.String() },
	"pkt-dstaddr": func(r record) string { return r.flow.Destination.String() },
	"srcport":     func(r record) string { return strconv.Itoa(int(r.flow.SourcePort)) },
	"dstport":     func(r record) string { return strconv.Itoa(int(r.flow.TargetPort)) },
	"protocol":    func(r record) string { return strconv.Itoa(int(r.flow.Protocol)) },
	"packets":     func(r record) string { return strconv.FormatUint(r.Packets, 10) },
	"bytes":       func(r record) string { return strconv.FormatUint(r.Bytes, 10) },
	"action":      func(r record) string { return action(r.flow) },
	"type": func(r record) string {
		if r.flow.Source.Is6() {
			return "IPv6"
		}
		return "IPv4"
	},
	"flow-direction": func(r record) string {
		if r.flow.Outgoing {
			return "egress"
		}
		return "ingress"
	},
}

func action(f dataplane.Flow) string {
	if f.Rejected {
		return "REJECT"
	}
	return "ACCEPT"
}

func (r record) value(field string) string {
	switch field {
	case "version":
		return r.version
	case "account-id":
		return string(r.nic.Account)
	case "interface-id", "resource-id":
		return string(r.nic.ID)
	case "vpc-id":
		return string(r.nic.VPC)
	case "subnet-id":
		return string(r.nic.Subnet)
	case "instance-id":
		return string(r.nic.Instance)
	case "region":
		return r.region
	case "start":
		return strconv.FormatInt(r.from.Unix(), 10)
	case "end":
		return strconv.FormatInt(r.to.Unix(), 10)
	case "log-status":
		if r.empty {
			return "NODATA"
		}
		return "OK"
	}
	if value := values[field]; value != nil && !r.empty {
		return value(r)
	}
	return none
}

// Fields returns the fields of the records. The API refuses longer formats, but older versions have stored them.
func (b Batch) Fields() []string {
	fields := b.Log.Fields()
	return fields[:min(len(fields), 2*len(fsm.FlowLogFields))]
}

// version returns that of the newest field.
func version(log fsm.FlowLog) (newest int) {
	for _, f := range log.Fields() {
		newest = max(newest, fsm.FlowLogFields[f])
	}
	return newest
}

// Batch has the records of one flow log from one node for one interval.
type Batch struct {
	Log     fsm.FlowLog
	Time    time.Time  // the end of the interval
	Records [][]string // the values of Fields
	name    string
	nics    []fsm.InterfaceID // of each record
}

// Lines returns the records as text, by their interfaces.
func (b Batch) Lines() map[fsm.InterfaceID][]string {
	lines := map[fsm.InterfaceID][]string{}
	for i, r := range b.Records {
		lines[b.nics[i]] = append(lines[b.nics[i]], strings.Join(r, " "))
	}
	return lines
}

// Key returns the name of the batch's object in S3, as AWS has it.
func (b Batch) Key(region string) string {
	account, at := string(b.Log.Account), b.Time.UTC()
	parts := []string{b.Log.Folder, "AWSLogs", account, "vpcflowlogs", region, at.Format("2006/01/02")}
	hour := at.Format("15")
	if b.Log.Partitions {
		parts = []string{
			b.Log.Folder, "AWSLogs", "aws-account-id=" + account, "aws-service=vpcflowlogs", "aws-region=" + region, at.Format("year=2006/month=01/day=02"),
		}
		hour = "hour=" + hour
	}
	if b.Log.Hourly {
		parts = append(parts, hour)
	}
	return path.Join(append(parts, fmt.Sprintf("%s_vpcflowlogs_%s_%s_%s_%s.log.gz", account, region, b.Log.ID, at.Format("20060102T1504Z"), b.name))...)
}

// Text returns the compressed content of the object: a line with the names of the fields, and one for each record.
func (b Batch) Text() ([]byte, error) {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	if _, err := fmt.Fprintln(w, strings.Join(b.Fields(), " ")); err != nil {
		return nil, err
	}
	for _, r := range b.Records {
		if _, err := fmt.Fprintln(w, strings.Join(r, " ")); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

// nameOf returns the part of an object's name that differs from node to node.
func nameOf(node fsm.NodeID, log fsm.FlowLogID, at time.Time) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %d", node, log, at.UnixNano()))
	return fmt.Sprintf("%x", sum[:4])
}
