// Package secretsfsm has the records of Secrets Manager. The rules of package fsm apply to it.
package secretsfsm

import "hive/fsm"

// Module adds the records to the state machine.
var Module = fsm.Register(fsm.Module{
	Service: "secretsmanager",
	Tables:  []fsm.AnyTable{Secrets, SecretValues},
	Quotas:  []fsm.Quota{{Name: QuotaSecretKiB, Limit: 256 << 10, Size: true, Level: 3}},
	Sealed: []fsm.SealedTable{
		fsm.SealedBy(SecretValues, func(key string, x *SecretValue) []fsm.SealedValue {
			return []fsm.SealedValue{{Value: &x.Sealed, Context: SecretValueContext(key)}}
		}),
	},
	Policies: func(v *fsm.View, owner fsm.AccountID, arn string) []string {
		x, _ := SecretByARN(v, owner, arn)
		return []string{x.PolicyNow(v)}
	},
})
