package ec2

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

// restart has a node away for a while, or for so long that it is given up, and back.
func (r *rig) restart(node int, away time.Duration) {
	r.T.Helper()
	lost := r.service.newFailover()
	r.reconcile(lost)
	r.Kill(node)
	for range 2 {
		r.reconcile(lost)
		r.Pass(away)
	}
	r.Revive(node)
}

// reserveAnew changes the size of the capacity reservation, cancels it, or makes one.
func (r *rig) reserveAnew(dice *rand.Rand) {
	r.T.Helper()
	if err := r.service.reconcileReservations(r.T.Context()); err != nil {
		r.T.Fatal(err)
	}
	var active []fsm.CapacityReservationID
	r.View(func(v *fsm.View) {
		for id := range fsm.CapacityReservations.By(v, fsm.ByState, fsm.ReservationActive) {
			active = append(active, id)
		}
	})
	var err error
	n := dice.Int32N(4) + 1
	switch {
	case len(active) == 0:
		in := reservation("t3.micro", n)
		in.AvailabilityZone = &r.Nodes[0].Zone
		_, err = r.Client.CreateCapacityReservation(r.T.Context(), in)
	case dice.IntN(3) == 0:
		_, err = r.Client.CancelCapacityReservation(r.T.Context(), &sdk.CancelCapacityReservationInput{CapacityReservationId: aws.String(string(active[0]))})
	default:
		_, err = r.Client.ModifyCapacityReservation(r.T.Context(), &sdk.ModifyCapacityReservationInput{CapacityReservationId: aws.String(string(active[0])), InstanceCount: &n})
	}
	if err != nil && !strings.Contains(err.Error(), "InsufficientInstanceCapacity") && !strings.Contains(err.Error(), "less than the number of instances") {
		r.T.Fatal(err)
	}
}

// However instances come, change and go, and nodes with them, nothing stays promised that no instance has.
func TestWhatEndedLeavesItsRoomToOthers(t *testing.T) {
	r := newRig(t)
	ctx, ami := t.Context(), r.Image()
	dice := rand.New(rand.NewPCG(1, 2))
	var ids []string
	launched := 0
	for step := range 600 {
		what := ""
		if len(ids) < 4 || dice.IntN(4) == 0 {
			typ := []string{"t3.nano", "t3.micro", "t3.small"}[dice.IntN(3)]
			out, err := r.Client.RunInstances(ctx, ec2test.LaunchInput(ami, typ, 1, 2))
			if err != nil {
				ec2test.WantCode(t, err, "InsufficientInstanceCapacity")
			} else {
				for _, i := range out.Instances {
					ids, launched = append(ids, *i.InstanceId), launched+1
				}
			}
			what = "launch of " + typ
		} else {
			n := dice.IntN(len(ids))
			id := ids[n]
			state := string(describe(t, r, id)[0].State.Name)
			what = fmt.Sprintf("%s, %s", id, state)
			switch dice.IntN(8) {
			case 0:
				_, _ = r.Client.StopInstances(ctx, &sdk.StopInstancesInput{InstanceIds: []string{id}}) // some states refuse it
			case 1:
				_, _ = r.Client.StartInstances(ctx, &sdk.StartInstancesInput{InstanceIds: []string{id}}) // likewise
			case 2:
				_, _ = r.Client.ModifyInstanceAttribute(ctx, &sdk.ModifyInstanceAttributeInput{InstanceId: &id, InstanceType: textValue("t3.medium")}) // likewise
			case 3:
				r.restart(dice.IntN(3), time.Duration(dice.IntN(3))*time.Minute)
			case 4:
				r.reserveAnew(dice)
			default:
				if _, err := r.Client.TerminateInstances(ctx, &sdk.TerminateInstancesInput{InstanceIds: []string{id}}); err != nil {
					t.Fatal(err)
				}
			}
		}
		r.settle(&ids)
		r.CheckAllocations(fmt.Sprintf("step %d, %s", step, what))
	}
	for _, id := range ids {
		if _, err := r.Client.TerminateInstances(ctx, &sdk.TerminateInstancesInput{InstanceIds: []string{id}}); err != nil {
			t.Fatal(err)
		}
	}
	r.settle(&ids)
	var kept []string
	r.View(func(v *fsm.View) {
		for id := range fsm.CapacityReservations.By(v, fsm.ByState, fsm.ReservationActive) {
			kept = append(kept, string(id))
		}
	})
	for _, id := range kept {
		if _, err := r.Client.CancelCapacityReservation(ctx, &sdk.CancelCapacityReservationInput{CapacityReservationId: &id}); err != nil {
			t.Fatal(err)
		}
	}
	if len(ids) > 0 || launched < 100 {
		t.Fatalf("%d left of %d instances", len(ids), launched)
	}
	for i, n := range r.Nodes { // each node can be filled to the brim again
		in := ec2test.LaunchInput(ami, "t3.medium", 2, 2)
		in.Placement = &types.Placement{AvailabilityZone: aws.String(n.Zone)}
		if _, err := r.Client.RunInstances(ctx, in); err != nil {
			t.Errorf("after %d instances node %d is not free: %v", launched, i, err)
		}
	}
}

// settle has the nodes do what the records want, and drops from ids what has ended.
func (r *rig) settle(ids *[]string) {
	r.T.Helper()
	next := map[string]string{
		fsm.InstancePending: fsm.InstanceRunning, fsm.InstanceStopping: fsm.InstanceStopped, fsm.InstanceShuttingDown: fsm.InstanceTerminated,
	}
	var left []string
	for _, id := range *ids {
		var state string
		r.View(func(v *fsm.View) {
			i, _ := fsm.Instances.Get(v, fsm.InstanceID(id))
			state = i.State
		})
		if to := next[state]; to != "" {
			r.Observe(id, to)
			state = to
		}
		if state != "" && state != fsm.InstanceTerminated {
			left = append(left, id)
		}
	}
	*ids = left
}
