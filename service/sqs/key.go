package sqs

import (
	"context"
	"time"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

const managedKey = "alias/aws/sqs"

func (s *Service) keyScope(x *sqsfsm.Queue) fsm.KeyScope {
	return fsm.KeyScope{Region: s.cfg.Region, Account: x.Account, Managed: managedKey}
}

// kmsKey returns a usable key of the queue's account, or nil for the AWS managed key.
func (s *Service) kmsKey(x *sqsfsm.Queue, name string) (key *fsm.CustomerKey, err error) {
	err = s.cfg.Control.View(func(v *fsm.View) error {
		var fault fsm.KeyFault
		switch key, fault = s.keyScope(x).Usable(v, name); fault {
		case fsm.KeyUsable:
			return nil
		case fsm.KeyMissing:
			return bad("KMS.NotFoundException", "The KMS key %s %s.", name, fault)
		case fsm.KeyNotSymmetric:
			return bad("KMS.InvalidKeyUsageException", "The KMS key %s %s.", name, fault)
		case fsm.KeyDisabled:
			return bad("KMS.DisabledException", "The KMS key %s %s.", name, fault)
		default:
			return bad("KMS.InvalidStateException", "The KMS key %s %s.", name, fault)
		}
	})
	return key, err
}

// permitKey returns the key with a name if the caller may use it for a queue. "" needs no permission, and returns nil.
func (s *Service) permitKey(
	ctx context.Context, c *principal.Caller, x *sqsfsm.Queue, name string, operations ...string,
) (*fsm.CustomerKey, error) {
	if name == "" {
		return nil, nil
	}
	key, err := s.kmsKey(x, name)
	if err != nil {
		return nil, err
	}
	use := principal.KeyUse{Context: map[string]string{"aws:sqs:arn": s.arn(x)}}
	if key != nil {
		use.Key = s.keyScope(x).ARN("key/" + string(key.ID))
	}
	for _, use.Operation = range operations {
		if may, err := s.cfg.MayUseKey(ctx, c, use); err != nil {
			return nil, err
		} else if !may {
			return nil, bad("KMS.AccessDeniedException", "The request requires kms:%s on the key %s.", use.Operation, name)
		}
	}
	return key, nil
}

func owned(x *sqsfsm.Queue) messages.Owned { return messages.Owned{Queue: x.ID, Account: x.Account} }

// dataKey returns the key for new messages of a queue. master seals it, or the account's own key if that is nil.
func (s *Service) dataKey(x *sqsfsm.Queue, master *fsm.CustomerKey) (messages.DataKey, error) {
	if master == nil && !x.ManagedEncryption && x.KeyName == "" {
		return messages.DataKey{}, nil
	}
	return s.cfg.Messages.DataKey(owned(x), master, time.Duration(x.KeyReuse)*time.Second)
}

// decoder reads the messages of one receive.
type decoder struct {
	*messages.Decoder
	queue *sqsfsm.Queue
}

// newDecoder returns a decoder for a caller, who must be allowed to use the messages' KMS keys. c is nil for messages
// that only move to another queue.
func (s *Service) newDecoder(x *sqsfsm.Queue, c *principal.Caller) *decoder {
	return &decoder{s.cfg.Messages.NewDecoder(owned(x), func(ctx context.Context, id fsm.CustomerKeyID) (err error) {
		if c != nil {
			_, err = s.permitKey(ctx, c, x, string(id), "Decrypt")
		}
		return err
	}), x}
}

func (d *decoder) decodeAll(ctx context.Context, taken []messages.Received) ([]incoming, error) {
	return messages.Decode(ctx, d.Decoder, taken, func(m *messages.Received, read *content) incoming { return incoming{m, read} })
}
