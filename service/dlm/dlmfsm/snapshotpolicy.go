package dlmfsm

import "hive/fsm"

// SnapshotPolicyID is "policy-…".
type SnapshotPolicyID string

// SnapshotPolicy is a lifecycle policy of Data Lifecycle Manager: it takes snapshots of volumes regularly, and deletes them again.
type SnapshotPolicy struct {
	fsm.Meta
	ID          SnapshotPolicyID `cbor:"1,keyasint"`
	Account     fsm.AccountID    `cbor:"2,keyasint"`
	Description string           `cbor:"3,keyasint"`
	Role        string           `cbor:"4,keyasint"` // ARN of the role that takes and deletes the snapshots
	Enabled     bool             `cbor:"5,keyasint,omitempty"`
	Failure     string           `cbor:"6,keyasint,omitempty"` // why the last run failed; "" if it did not
	Details     []byte           `cbor:"7,keyasint"`           // PolicyDetails of the API in JSON, with their defaults
	Default     string           `cbor:"8,keyasint,omitempty"` // VOLUME for a default policy, which has no schedules
	Created     int64            `cbor:"9,keyasint"`           // Unix ms
	Modified    int64            `cbor:"10,keyasint"`          // Unix ms
	Tags        []fsm.Tag        `cbor:"11,keyasint,omitempty"`
	Runs        []PolicyRun      `cbor:"12,keyasint,omitempty"` // the next run of each schedule, in the order of Details
}

// PolicyRun is the next run of a schedule. A decision that ends the run moves Due on, so each run ends once.
type PolicyRun struct {
	Due   int64 `cbor:"1,keyasint"`           // Unix ms; 0: it never runs again
	Tries int   `cbor:"2,keyasint,omitempty"` // how often the run could not be completed
	Retry int64 `cbor:"3,keyasint,omitempty"` // Unix ms: no other try before
}

// SnapshotPolicies has the lifecycle policies of all accounts.
var SnapshotPolicies = fsm.NewTable(fsm.Schema[SnapshotPolicyID, SnapshotPolicy]{
	Name: "snapshot-policy", Owner: func(x *SnapshotPolicy) fsm.AccountID { return x.Account }, Watch: tellPolicyError,
	Is: fsm.Resource{Type: "policy", Prefix: "policy", Service: "dlm", Quota: "lifecycle-policies", Limit: 100, Trail: "AWS::DLM::LifecyclePolicy", Needs: []string{"snapshot"}},
})

// ARN returns the policy's ARN.
func (x *SnapshotPolicy) ARN(region string) string {
	return "arn:aws:dlm:" + region + ":" + string(x.Account) + ":policy/" + string(x.ID)
}

// tellPolicyError publishes that a policy has failed. Source: "Monitor lifecycle policies", Amazon EC2 User Guide.
func tellPolicyError(w *fsm.Writer, _ SnapshotPolicyID, old, now *SnapshotPolicy) {
	if now == nil || now.Failure == "" || old != nil && old.Failure != "" {
		return
	}
	arn := now.ARN(fsm.RegionMark)
	w.Publish(fsm.Notice{
		Source: "aws.dlm", DetailType: "DLM Policy State Change", Account: now.Account, Resources: []string{arn},
		Detail: map[string]string{"state": "ERROR", "cause": now.Failure, "policy_id": arn},
	})
}
