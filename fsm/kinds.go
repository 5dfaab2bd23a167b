package fsm

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// kinds is the table of all commands, and kindOf has their numbers by Go type. Each file declares the rows of its own
// commands. The numbers are in ranges:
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
//	1250-     modules: ten for each
var kinds, kindOf = kindTable(slices.Concat(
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
))

// KindOf returns the number of a command in the log, or 0 for a command that is not in the table.
func KindOf(cmd Command) Kind { return kindOf[reflect.TypeOf(cmd)] }

func kindTable(rows []KindEntry) (map[Kind]KindEntry, map[reflect.Type]Kind) {
	byNumber, byType := map[Kind]KindEntry{}, map[reflect.Type]Kind{}
	for _, row := range rows {
		command := reflect.TypeOf(row.New())
		if _, taken := byNumber[row.Kind]; taken || row.Kind == 0 || byType[command] != 0 {
			panic(fmt.Sprintf("fsm: kind %d is 0 or taken, or its command has two numbers", row.Kind))
		}
		byNumber[row.Kind], byType[command] = row, row.Kind
	}
	return byNumber, byType
}

func addKinds(rows []KindEntry) {
	if len(rows) > 0 {
		kinds, kindOf = kindTable(slices.AppendSeq(slices.Clip(rows), maps.Values(kinds)))
	}
}
