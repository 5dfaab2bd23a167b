package fsm

import (
	"cmp"
	"strings"
)

// FlowLogID is the id of a flow log: "fl-…".
type FlowLogID string

// FlowLog has the traffic of network interfaces recorded. The nodes write the records to their destination; they never come here.
type FlowLog struct {
	Meta
	ID       FlowLogID `cbor:"1,keyasint"`
	Account  AccountID `cbor:"2,keyasint"`
	Resource string    `cbor:"3,keyasint"`           // the id of a VPC, a subnet or an interface
	Traffic  string    `cbor:"4,keyasint"`           // ACCEPT, REJECT or ALL
	Bucket   string    `cbor:"5,keyasint,omitempty"` // of S3; "": the records are events
	Folder   string    `cbor:"6,keyasint,omitempty"` // in the bucket, without slashes at its ends
	Group    string    `cbor:"7,keyasint,omitempty"` // name of the log group, which the events have
	Role     string    `cbor:"8,keyasint,omitempty"` // ARN that the request named for delivery
	Format   string    `cbor:"9,keyasint,omitempty"` // "${version} …"; "": the default format
	Seconds  int       `cbor:"10,keyasint"`          // that a record covers: 60 or 600
	Hourly   bool      `cbor:"11,keyasint,omitempty"`
	// Partitions has the names of objects tell their values ("year=2026"), as Apache Hive expects.
	Partitions bool   `cbor:"12,keyasint,omitempty"`
	Created    int64  `cbor:"13,keyasint"`           // Unix ms
	Failure    string `cbor:"14,keyasint,omitempty"` // why the last records could not be delivered
	// AsRole says that Role must allow the delivery to Group. Flow logs from before level 3 do not use their role.
	AsRole bool `cbor:"15,keyasint,omitempty"`
}

// FlowLogs are the flow logs of all accounts.
var FlowLogs = NewTable(Schema[FlowLogID, FlowLog]{
	Name: "flow-log", Owner: func(x *FlowLog) AccountID { return x.Account },
	Is: Resource{
		Type: "vpc-flow-log", Prefix: "fl", Service: "ec2", Trail: "AWS::EC2::FlowLog", Quota: "flow-logs", Limit: 1_000, Event: "Flow Log",
	},
})

// Covers tells whether a flow log is about an interface.
func (x *FlowLog) Covers(n *Interface) bool {
	return x.Account == n.Account && (x.Resource == string(n.VPC) || x.Resource == string(n.Subnet) || x.Resource == string(n.ID))
}

// FlowLogFields are the fields that records can have, each with the version of AWS's format that began with it.
var FlowLogFields = map[string]int{
	"version": 2, "account-id": 2, "interface-id": 2, "srcaddr": 2, "dstaddr": 2, "srcport": 2, "dstport": 2, "protocol": 2, "packets": 2, "bytes": 2,
	"start": 2, "end": 2, "action": 2, "log-status": 2,
	"vpc-id": 3, "subnet-id": 3, "instance-id": 3, "tcp-flags": 3, "type": 3, "pkt-srcaddr": 3, "pkt-dstaddr": 3,
	"region": 4, "az-id": 4, "sublocation-type": 4, "sublocation-id": 4,
	"pkt-src-aws-service": 5, "pkt-dst-aws-service": 5, "flow-direction": 5, "traffic-path": 5,
	"reject-reason": 8, "resource-id": 9, "encryption-status": 10,
}

// DefaultFlowFormat is the format of records unless a flow log has its own.
const DefaultFlowFormat = "${version} ${account-id} ${interface-id} ${srcaddr} ${dstaddr} ${srcport} ${dstport} ${protocol} ${packets} ${bytes} ${start} ${end} ${action} ${log-status}"

// Fields returns the fields of the log's records, in order.
func (x *FlowLog) Fields() (out []string) {
	for word := range strings.FieldsSeq(cmp.Or(x.Format, DefaultFlowFormat)) {
		out = append(out, strings.TrimSuffix(strings.TrimPrefix(word, "${"), "}"))
	}
	return out
}
