// Package rdsfsm has the records of RDS. The rules of package fsm apply to it.
package rdsfsm

import (
	"iter"

	"hive/fsm"
)

// Module adds the records to the state machine.
var Module = fsm.Register(fsm.Module{
	Service: "rds",
	Tables:  []fsm.AnyTable{DBInstances, DBSnapshots, DBBackups, DBSubnetGroups, DBParameterGroups},
	Sealed: []fsm.SealedTable{
		fsm.SealedIn(DBInstances, func(x *DBInstance) []fsm.SealedValue {
			return []fsm.SealedValue{{Value: &x.Token, Context: x.TokenContext()}, {Value: &x.Verifier, Context: x.VerifierContext()}}
		}),
		fsm.SealedIn(DBBackups, func(x *DBBackup) []fsm.SealedValue {
			return []fsm.SealedValue{{Value: &x.Passphrase, Context: x.SealContext()}}
		}),
	},
	Managed: &fsm.ManagedAccount{
		ID: Account, Title: "RDS", Content: "DB instances, snapshots and backups", Buckets: backupBuckets,
		Guests: fsm.GuestsIn(DBInstances, func(x *DBInstance) fsm.ManagedGuest {
			return fsm.ManagedGuest{
				Account: x.Account, Interface: x.Interface, Labels: x.dnsLabels(), AnyZone: x.Config.Shape.MultiAZ,
				Domain: x.Domain,
			}
		}),
	},
	Restored: stopAll,
})

func stopAll(w *fsm.Writer) {
	for _, key := range fsm.KeysOf(&w.View, DBInstances) {
		// RDS would start a new guest at once, before the volume's data is back.
		if x, _ := DBInstances.Get(&w.View, key); x.Status != DBStopped && x.Status != DBDeleting {
			x.Status = DBStopping
			DBInstances.Put(w, key, x)
		}
	}
}

func backupBuckets(v *fsm.View) iter.Seq2[fsm.BucketName, fsm.Holder] {
	return func(yield func(fsm.BucketName, fsm.Holder) bool) {
		for _, x := range DBBackups.Scan(v, "") {
			h := fsm.Holder{
				Account: x.Account, Service: "rds", Type: DBInstances.Is.Type, Name: x.Source.Name, Content: "automated backups",
			}
			if !yield(fsm.BucketName(x.Bucket), h) {
				return
			}
		}
	}
}
