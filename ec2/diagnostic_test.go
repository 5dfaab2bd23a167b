package ec2

import (
	"slices"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestADiagnosticInterruptGoesToAnInstanceThatRuns(t *testing.T) {
	r, _ := newLossRig(t)
	id := r.RunOn(0, "t3.nano")
	interrupt := func() error {
		_, err := r.Client.SendDiagnosticInterrupt(t.Context(), &sdk.SendDiagnosticInterruptInput{InstanceId: &id})
		return err
	}
	if err := interrupt(); err != nil || !slices.Equal(r.interrupted, []fsm.InstanceID{fsm.InstanceID(id)}) {
		t.Errorf("%v, %v", r.interrupted, err)
	}
	r.Observe(id, fsm.InstanceStopped)
	ec2test.WantCode(t, interrupt(), "IncorrectInstanceState")
}
