package ec2

import (
	"context"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// staysDown reads whether an instance is to stay down when its node is lost.
func staysDown(asked types.InstanceAutoRecoveryState) (bool, error) {
	switch asked {
	case "", types.InstanceAutoRecoveryStateDefault:
		return false, nil
	case types.InstanceAutoRecoveryStateDisabled:
		return true, nil
	}
	return false, base.Invalid("Value (%s) for parameter AutoRecovery is invalid. Valid values are default and disabled.", asked)
}

func autoRecovery(staysDown bool) types.InstanceAutoRecoveryState {
	if staysDown {
		return types.InstanceAutoRecoveryStateDisabled
	}
	return types.InstanceAutoRecoveryStateDefault
}

// checkMaintenance reads the maintenance options of a launch.
func (l *launch) checkMaintenance(in *sdk.RunInstancesInput) (err error) {
	if in.MaintenanceOptions != nil {
		l.staysDown, err = staysDown(in.MaintenanceOptions.AutoRecovery)
	}
	return err
}

// ModifyInstanceMaintenanceOptions changes whether an instance starts on another node when its own is lost.
func (s *Service) ModifyInstanceMaintenanceOptions(ctx context.Context, c *principal.Caller, in *sdk.ModifyInstanceMaintenanceOptionsInput) (*sdk.ModifyInstanceMaintenanceOptionsOutput, error) {
	id, err := base.RequiredID("i", "InstanceId", in.InstanceId)
	if err != nil {
		return nil, err
	}
	if err := constants.Supports(in, "InstanceId", "AutoRecovery"); err != nil {
		return nil, err
	}
	want, err := staysDown(in.AutoRecovery)
	if err != nil {
		return nil, err
	}
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		own, err := ownInstances(v, base.Account(c), []string{id})
		if err != nil {
			return nil, err
		}
		d := fsm.NewDraft(v)
		i, _ := fsm.Instances.Read(d, own[0].ID)
		if in.AutoRecovery == "" {
			want = i.StaysDown
		}
		if i.StaysDown != want {
			i.StaysDown = want
			fsm.Instances.Save(d, i.ID, i)
		}
		return d.Command(), operation.DryRun(in.DryRun)
	})
	if err != nil {
		return nil, err
	}
	return &sdk.ModifyInstanceMaintenanceOptionsOutput{InstanceId: &id, AutoRecovery: autoRecovery(want)}, nil
}
