package ec2

import (
	"context"
	"errors"
	"net/http"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/fsm"
)

func unanswered(id fsm.InstanceID) error {
	return protocol.Errorf(http.StatusServiceUnavailable, "Unavailable", "The node of instance '%s' is not responding. Try again.", id)
}

// SendDiagnosticInterrupt sends an instance a non-maskable interrupt, by which a system that hangs writes down why.
func (s *Service) SendDiagnosticInterrupt(ctx context.Context, c *principal.Caller, in *sdk.SendDiagnosticInterruptInput) (*sdk.SendDiagnosticInterruptOutput, error) {
	i, err := s.watched(ctx, c, in.InstanceId, in.DryRun)
	if err != nil {
		return nil, err
	}
	if i.Arch == base.ArchARM {
		return nil, base.Bad(base.CodeUnsupported, "The instance '%s' does not support diagnostic interrupts because its architecture is arm64.", i.ID)
	}
	if i.State != fsm.InstanceRunning {
		return nil, base.Bad("IncorrectInstanceState", "The instance '%s' is not in the 'running' state.", i.ID)
	}
	if err := s.cfg.Interrupt(ctx, i); err != nil {
		return nil, errors.Join(unanswered(i.ID), err)
	}
	s.Changed(ctx, c, "diagnostic interrupt sent", "instance", i.ID)
	return &sdk.SendDiagnosticInterruptOutput{}, nil
}
