// Package instanceconnect implements EC2 Instance Connect. It never contacts a guest: a pushed key is a record, which
// the metadata service on the instance's node reads.
package instanceconnect

import (
	"context"
	"crypto/rsa"
	"net/http"
	"slices"
	"strings"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2instanceconnect"
	"golang.org/x/crypto/ssh"

	"hive/awsd/api/instanceconnectapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/sshkey"
	"hive/service"
)

const (
	// pushedKeyLife is how long a pushed key opens new connections, as in AWS.
	pushedKeyLife = time.Minute
	// maxPushedKeys bounds an instance's record, and the keys that its guest has to look through in a login.
	maxPushedKeys = 50
	minPushedRSA  = 2048 // bits
)

// Service implements the operations.
type Service struct {
	env   service.Env
	steps *operation.Steps
}

// New returns a Service.
func New(env service.Env) *Service {
	return &Service{env, operation.NewSteps(env.Control, instanceconnectapi.API().Service, refusals)}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{API: instanceconnectapi.API(), Handlers: instanceconnectapi.Bind(s)}
}

var refusals = operation.Refusals{
	operation.On(fsm.ErrConflict, "", protocol.Errorf(http.StatusTooManyRequests, "ThrottlingException",
		"Other requests are changing the instance or its keys. Try again.")),
}

func invalidArgs(format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, "InvalidArgsException", format, args...)
}

// pushedLine re-encodes a key for authorized_keys, so that no options or further lines reach sshd.
func pushedLine(material string) (string, error) {
	key, err := sshkey.Parse([]byte(material))
	if err != nil || key.Type() != ssh.KeyAlgoRSA && key.Type() != ssh.KeyAlgoED25519 {
		return "", invalidArgs("The SSHPublicKey is not valid: specify a public RSA or ED25519 key in OpenSSH or SSH2 format.")
	}
	if wrapped, ok := key.(ssh.CryptoPublicKey); ok {
		if public, ok := wrapped.CryptoPublicKey().(*rsa.PublicKey); ok && public.N.BitLen() < minPushedRSA {
			return "", invalidArgs("The SSHPublicKey is too short: an RSA key must have at least %d bits.",
				minPushedRSA)
		}
	}
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key))), nil
}

// SendSSHPublicKey lets a key log in as a user of the guest for a minute. The guest needs AWS's package ec2-instance-connect.
func (x *Service) SendSSHPublicKey(ctx context.Context, c *principal.Caller, in *sdk.SendSSHPublicKeyInput) (*sdk.SendSSHPublicKeyOutput, error) {
	line, err := pushedLine(*in.SSHPublicKey)
	if err != nil {
		return nil, err
	}
	id, key := fsm.InstanceID(*in.InstanceId), fsm.PushedKey{User: *in.InstanceOSUser, Key: line, Caller: c.ARN, Request: c.RequestID}
	err = x.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		d, now := fsm.NewDraft(v), x.env.Clock().UnixMilli()
		have, _ := fsm.PushedKeys.Get(v, id)
		keys := slices.DeleteFunc(have.ValidAt(now), func(k fsm.PushedKey) bool { return k.User == key.User && k.Key == key.Key })
		switch i, ok := fsm.Instances.Read(d, id); {
		case !ok || i.Account != fsm.AccountID(c.Account):
			return nil, protocol.Errorf(http.StatusNotFound, "EC2InstanceNotFoundException", "The instance %s does not exist.", id)
		case in.AvailabilityZone != nil && *in.AvailabilityZone != i.Zone:
			return nil, invalidArgs("The instance %s is in the Availability Zone %s. Specify that zone or omit the parameter.", id, i.Zone)
		case i.State != fsm.InstanceRunning:
			return nil, protocol.Errorf(http.StatusBadRequest, "EC2InstanceStateInvalidException", "The instance %s is %s. It must be running.", id, i.State)
		case len(keys) >= maxPushedKeys:
			return nil, protocol.Errorf(http.StatusTooManyRequests, "ThrottlingException",
				"The instance %s has received %d keys within a minute. Try again later.", id, maxPushedKeys)
		}
		key.Until = now + pushedKeyLife.Milliseconds()
		fsm.PushedKeys.Save(d, id, fsm.InstanceKeys{Keys: append(keys, key)})
		return d.Command(), nil
	})
	if err != nil {
		return nil, err
	}
	x.env.Log.InfoContext(ctx, "SSH key pushed", "instance", id, "user", key.User, "account", c.Account, "by", c.ARN)
	return &sdk.SendSSHPublicKeyOutput{RequestId: &c.RequestID, Success: true}, nil
}
