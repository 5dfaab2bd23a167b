package logsfsm

import (
	"strings"

	"hive/fsm"
)

// LogGroupID is "log-group-…". It is never reused, so a new group does not get the events of a deleted one with its name.
type LogGroupID string

// LogGroupPrefix is the prefix of the IDs of log groups.
const LogGroupPrefix = "log-group"

// QuotaLogMiB limits the stored events of each log group of an account.
const QuotaLogMiB = "mib-per-log-group"

// LogGroup is a log group of CloudWatch Logs without its streams and events, which are in an index group.
type LogGroup struct {
	fsm.Meta
	ID        LogGroupID        `cbor:"1,keyasint"`
	Account   fsm.AccountID     `cbor:"2,keyasint"`
	Name      string            `cbor:"3,keyasint"`
	Tags      []fsm.Tag         `cbor:"4,keyasint,omitempty"`
	Created   int64             `cbor:"5,keyasint"`           // Unix ms
	Retention int32             `cbor:"6,keyasint,omitempty"` // days; 0: forever
	KMSKey    fsm.CustomerKeyID `cbor:"7,keyasint,omitempty"` // of new events
	Class     string            `cbor:"8,keyasint"`
	Protected bool              `cbor:"9,keyasint,omitempty"`  // from deletion
	Filters   []MetricFilter    `cbor:"10,keyasint,omitempty"` // by name
}

// MetricFilter turns the matching events of a log group into a metric.
type MetricFilter struct {
	Name       string            `cbor:"1,keyasint"`
	Pattern    string            `cbor:"2,keyasint"`
	Created    int64             `cbor:"3,keyasint"` // Unix ms
	Namespace  string            `cbor:"4,keyasint"`
	Metric     string            `cbor:"5,keyasint"`
	Value      string            `cbor:"6,keyasint"`           // a number, or a field of the event
	Default    string            `cbor:"7,keyasint,omitempty"` // a number, for events that do not match
	Unit       string            `cbor:"8,keyasint,omitempty"`
	Dimensions map[string]string `cbor:"9,keyasint,omitempty"` // fields of the event, by name
}

// LogPolicy is a resource policy of one log group, or of all log groups of an account.
type LogPolicy struct {
	fsm.Meta
	Account  fsm.AccountID `cbor:"1,keyasint"`
	Group    LogGroupID    `cbor:"2,keyasint,omitempty"`
	Name     string        `cbor:"3,keyasint,omitempty"` // if it has no Group
	Document string        `cbor:"4,keyasint"`
	Trusted  []fsm.Trusted `cbor:"5,keyasint,omitempty"` // the users and roles in Document
	Changed  int64         `cbor:"6,keyasint"`           // Unix ms
	Revision int64         `cbor:"7,keyasint"`
}

var (
	// LogGroups has the log groups of all accounts. The key is LogGroupKey.
	LogGroups = fsm.NewTable(fsm.Schema[string, LogGroup]{
		Name: "log-group", Watch: dropLogPolicy,
		Owner: func(x *LogGroup) fsm.AccountID { return x.Account }, ID: func(x *LogGroup) string { return string(x.ID) },
		Is: fsm.Resource{Type: "log-group", Prefix: LogGroupPrefix, Service: "logs", Quota: "log-groups", Limit: 5_000},
	})
	// LogPolicies has their resource policies. The key is LogPolicy.Key.
	LogPolicies = fsm.NewTable(fsm.Schema[string, LogPolicy]{Name: "log-policy", KeyedByAccount: true})
)

// LogGroupKey returns the key of an account's group in LogGroups.
func LogGroupKey(account fsm.AccountID, name string) string { return fsm.Key(string(account), name) }

// Key returns the group's key in LogGroups.
func (x *LogGroup) Key() string { return LogGroupKey(x.Account, x.Name) }

// LogGroupARN returns the ARN of a log group, without the ":*" that it has in some responses.
func LogGroupARN(region string, account fsm.AccountID, name string) string {
	return "arn:aws:logs:" + region + ":" + string(account) + ":log-group:" + name
}

// LogGroupByARN returns the account's group that the ARN of a group or a stream names, whatever its region.
func LogGroupByARN(v *fsm.View, account fsm.AccountID, arn string) (LogGroup, bool) {
	_, rest, _ := strings.Cut(arn, ":log-group:")
	name, _, _ := strings.Cut(rest, ":")
	return LogGroups.Get(v, LogGroupKey(account, name))
}

// Key returns the policy's key in LogPolicies.
func (x *LogPolicy) Key() string { return fsm.Key(string(x.Account), string(x.Group), x.Name) }

// Now returns Document with the present names of the users and roles in it: see Role.TrustNow.
func (x *LogPolicy) Now(v *fsm.View) string { return fsm.WithCurrentNames(v, x.Document, x.Trusted) }

// LogPoliciesOf returns the policy of a group, or those of the account if group is "".
func LogPoliciesOf(v *fsm.View, account fsm.AccountID, group LogGroupID) []LogPolicy {
	return fsm.Collect(LogPolicies.Scan(v, fsm.Key(string(account), string(group), "")))
}

func dropLogPolicy(w *fsm.Writer, _ string, old, now *LogGroup) {
	if now == nil {
		for _, x := range LogPoliciesOf(&w.View, old.Account, old.ID) {
			LogPolicies.Delete(w, x.Key())
		}
	}
}
