package ec2

import (
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/base"
	"hive/ec2/scheduler"
	"hive/fsm"
)

func errReservationFull() error {
	return base.Bad("ReservationCapacityExceeded", "The requested reservation does not have sufficient compatible and available capacity for this request.")
}

// reservationSpec is what a request says of capacity reservations.
type reservationSpec struct {
	preference string
	target     fsm.CapacityReservationID
}

// parseReservationSpec reads the form of a request.
func parseReservationSpec(in *types.CapacityReservationSpecification) (out reservationSpec, err error) {
	if in == nil {
		return out, nil
	}
	if out.preference = string(in.CapacityReservationPreference); out.preference == string(types.CapacityReservationPreferenceOpen) {
		out.preference = ""
	}
	target := in.CapacityReservationTarget
	if target == nil {
		return out, nil
	}
	if err := constants.Supports(target, "CapacityReservationId"); err != nil {
		return out, err
	}
	if out.target = fsm.CapacityReservationID(aws.ToString(target.CapacityReservationId)); out.target == "" {
		return out, nil
	}
	if out.preference == scheduler.NoReservation {
		return out, base.Bad(base.CodeCombination, "The parameter capacityReservationTarget cannot be used with the parameter capacityReservationPreference")
	}
	return out, base.CheckID("cr", string(out.target))
}

// exists refuses a target that the account does not have.
func (a reservationSpec) exists(v *fsm.View, owner fsm.AccountID) error {
	if x, ok := fsm.CapacityReservations.Get(v, a.target); a.target != "" && (!ok || x.Account != owner) {
		return base.NotFound(string(a.target))
	}
	return nil
}

// capacitySpecification is what an instance says of capacity reservations, as EC2 tells of it.
func capacitySpecification(i fsm.Instance) *types.CapacityReservationSpecificationResponse {
	out := &types.CapacityReservationSpecificationResponse{CapacityReservationPreference: types.CapacityReservationPreference(i.CapacityPreference)}
	switch {
	case i.CapacityTarget != "":
		out.CapacityReservationTarget = &types.CapacityReservationTargetResponse{CapacityReservationId: aws.String(string(i.CapacityTarget))}
	case i.CapacityPreference == "":
		out.CapacityReservationPreference = types.CapacityReservationPreferenceOpen
	}
	return out
}
