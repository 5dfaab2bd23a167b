package fsm

import (
	"fmt"
	"reflect"
	"slices"
)

// kinds is the table of all commands. Each file declares the rows of its own commands. The numbers are in ranges:
//
//	1-99      cluster
//	100-149   partitions
//	200-299   IAM, accounts, audit and events
//	300-349   buckets
//	400-449   networks
//	450-499   instances
//	500-549   volumes
//	550-599   images, keys, tags, client tokens, the recycle bin, decisions
//	1000-1099 objects (index groups, as those below)
//	1100-1149 shards owed and garbage
//	1150-1199 chunks of volumes
//	1200-1249 spans
//	1250-1299 messages of queues
var kinds = kindTable(slices.Concat(
	clusterKinds, refoundKinds,
	blobKinds,
	partitionKinds,
	iamKinds,
	entityKinds,
	recordKinds,
	sessionKinds,
	bucketKinds,
	gateKinds,
	objectKinds,
	lockKinds,
	restoreKinds,
	objectKeyKinds,
	lifecycleKinds,
	replaceKinds,
	renameKinds, meterKinds, importKinds,
	replicationKinds,
	uploadKinds,
	vpcKinds,
	instanceKinds,
	volumeKinds, volumeChangeKinds, volumeLogKinds,
	imageKinds,
	tagKinds,
	recycleKinds,
	decisionKinds,
	chunkKinds,
	auditKinds,
	eventKinds,
	notifyKinds,
	spanKinds,
	messageKinds,
	logKinds,
))

// kindOf maps the Go type of each command to its number.
var kindOf = func() map[reflect.Type]Kind {
	out := make(map[reflect.Type]Kind, len(kinds))
	for kind, row := range kinds {
		out[reflect.TypeOf(row.New())] = kind
	}
	if len(out) != len(kinds) {
		panic("fsm: a command stands under two numbers")
	}
	return out
}()

// KindOf returns the number of a command in the log, or 0 for a command that is not in the table.
func KindOf(cmd Command) Kind { return kindOf[reflect.TypeOf(cmd)] }

func kindTable(rows []KindEntry) map[Kind]KindEntry {
	out := make(map[Kind]KindEntry, len(rows))
	for _, row := range rows {
		if _, taken := out[row.Kind]; taken || row.Kind == 0 {
			panic(fmt.Sprintf("fsm: kind %d stands twice, or is 0", row.Kind))
		}
		out[row.Kind] = row
	}
	return out
}
