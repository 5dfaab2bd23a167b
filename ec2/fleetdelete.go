package ec2

import (
	"cmp"
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

const maxFleetDeletions = 25 // in one request

// DeleteFleets deletes fleets and terminates their instances. Repeating it completes an interrupted deletion.
func (s *Service) DeleteFleets(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteFleetsInput,
) (*sdk.DeleteFleetsOutput, error) {
	switch {
	case !aws.ToBool(in.TerminateInstances):
		return nil, base.Bad("NoTerminateInstancesNotSupported",
			"An instant fleet cannot be deleted without its instances. Set TerminateInstances to true.")
	case len(in.FleetIds) > maxFleetDeletions:
		return nil, base.Invalid("Invalid value '%d' for the number of fleets. The maximum is %d.",
			len(in.FleetIds), maxFleetDeletions)
	}
	if err := operation.DryRun(in.DryRun); err != nil {
		return nil, err
	}
	out := &sdk.DeleteFleetsOutput{
		SuccessfulFleetDeletions:   []types.DeleteFleetSuccessItem{},
		UnsuccessfulFleetDeletions: []types.DeleteFleetErrorItem{},
	}
	for _, id := range in.FleetIds {
		item, err := s.deleteFleet(ctx, c, id)
		switch why, refused := launchRefusal(err); {
		case refused:
			fault := cmp.Or(fleetDeletionCodes[why.Code], types.DeleteFleetErrorCodeFleetNotInDeletableState)
			out.UnsuccessfulFleetDeletions = append(out.UnsuccessfulFleetDeletions, types.DeleteFleetErrorItem{
				FleetId: &id, Error: &types.DeleteFleetError{Code: fault, Message: &why.Message},
			})
		case err != nil:
			return nil, err
		default:
			out.SuccessfulFleetDeletions = append(out.SuccessfulFleetDeletions, item)
		}
	}
	return out, nil
}

var fleetDeletionCodes = map[string]types.DeleteFleetErrorCode{
	"InvalidFleetId.NotFound":  types.DeleteFleetErrorCodeFleetIdDoesNotExist,
	"InvalidFleetId.Malformed": types.DeleteFleetErrorCodeFleetIdMalformed,
}

func (s *Service) deleteFleet(ctx context.Context, c *principal.Caller, id string) (types.DeleteFleetSuccessItem, error) {
	out := types.DeleteFleetSuccessItem{FleetId: &id}
	var live []fsm.Instance
	err := s.Steps.Change(ctx, func(d *fsm.Draft) error {
		v := d.View()
		found, err := owned(v, fsm.Fleets, c, []string{id})
		if err != nil {
			return err
		}
		x := &found[0]
		live = liveInstancesOf(v, x)
		for _, i := range live {
			if err := cmp.Or(errProtected(v, i), errUnstopped("terminated")(v, i)); err != nil {
				return err
			}
		}
		out.PreviousFleetState = fleetState(v, x)
		x.Complete, x.Deleted = true, true
		out.CurrentFleetState = fleetState(v, x)
		fsm.Fleets.Save(d, x.ID, *x)
		return nil
	})
	if err == nil && len(live) > 0 {
		ids := operation.Each(live, func(i fsm.Instance) string { return string(i.ID) })
		_, err = s.TerminateInstances(ctx, c, &sdk.TerminateInstancesInput{InstanceIds: ids})
	}
	return out, err
}

// liveInstancesOf returns the instances of a fleet that are not terminated.
func liveInstancesOf(v *fsm.View, x *fsm.Fleet) (out []fsm.Instance) {
	for _, l := range x.Launches {
		for _, id := range l.Instances {
			if i, ok := fsm.Instances.Get(v, id); ok && i.State != fsm.InstanceTerminated {
				out = append(out, i)
			}
		}
	}
	return out
}

// forgetFleets removes fleets that were created before a time and whose instances have no records any more. Callers
// such as Karpenter create a fleet for each instance and never delete it.
func forgetFleets(d *fsm.Draft, before int64) {
	n := 0
	for id, x := range fsm.Fleets.Scan(d.View(), "") {
		keep := n == pruneMost || x.Created >= before
		for _, l := range x.Launches {
			for _, i := range l.Instances {
				keep = keep || fsm.Instances.Has(d.View(), i)
			}
		}
		if !keep {
			fsm.Fleets.Remove(d, id)
			n++
		}
	}
}
