package s3

import (
	"context"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	control "github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/awsd/auth/access"
	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// PutAccessPointPolicy replaces the policy of an access point. It applies on all nodes when the call returns.
func (k *Control) PutAccessPointPolicy(ctx context.Context, c *principal.Caller, in *s3control.PutAccessPointPolicyInput) (*s3control.PutAccessPointPolicyOutput, error) {
	text := aws.ToString(in.Policy)
	if len(text) > maxPolicy {
		return nil, malformedPolicy.says(fmt.Sprintf("The policy is %d bytes long. The maximum is %d.", len(text), maxPolicy))
	}
	if advice := protocol.EncodingAdvice(text); advice != "" {
		return nil, malformedPolicy.says("Policies must be valid JSON and the first byte must be '{'." + advice)
	}
	return &s3control.PutAccessPointPolicyOutput{}, k.changePoint(ctx, c, in.AccountId, in.Name, func(d *fsm.Draft, key string, p *fsm.AccessPoint) error {
		arn := p.Resource(k.service.cfg.Region)
		read, err := access.ReadAccessPointPolicy(d.View(), p.Account, arn, text)
		if bad := (*policy.MalformedError)(nil); errors.As(err, &bad) {
			return malformedPolicy.says(bad.Message, "Detail", bad.Detail)
		}
		if err != nil {
			return err
		}
		block, _ := fsm.AccountBlocks.Read(d, p.Account)
		if read.Public && p.Block.And(block).Policy {
			return accessDenied.says("User: " + c.ARN + " is not authorized to perform: s3:PutAccessPointPolicy on resource: \"" + arn +
				"\" because public policies are prevented by the BlockPublicPolicy setting in S3 Block Public Access.")
		}
		p.Policy = read
		fsm.AccessPoints.Save(d, key, *p)
		return nil
	})
}

// DeleteAccessPointPolicy removes the policy of an access point, if there is one.
func (k *Control) DeleteAccessPointPolicy(ctx context.Context, c *principal.Caller, in *s3control.DeleteAccessPointPolicyInput) (*s3control.DeleteAccessPointPolicyOutput, error) {
	return &s3control.DeleteAccessPointPolicyOutput{}, k.changePoint(ctx, c, in.AccountId, in.Name, func(d *fsm.Draft, key string, p *fsm.AccessPoint) error {
		p.Policy = fsm.BucketPolicy{}
		fsm.AccessPoints.Save(d, key, *p)
		return nil
	})
}

// GetAccessPointPolicy returns the policy's original text.
func (k *Control) GetAccessPointPolicy(ctx context.Context, c *principal.Caller, in *s3control.GetAccessPointPolicyInput) (*s3control.GetAccessPointPolicyOutput, error) {
	p, err := k.pointPolicy(ctx, c, in.AccountId, in.Name)
	return &s3control.GetAccessPointPolicyOutput{Policy: &p.Text}, err
}

// GetAccessPointPolicyStatus reports whether the policy of an access point admits everybody.
func (k *Control) GetAccessPointPolicyStatus(ctx context.Context, c *principal.Caller, in *s3control.GetAccessPointPolicyStatusInput) (*s3control.GetAccessPointPolicyStatusOutput, error) {
	p, err := k.pointPolicy(ctx, c, in.AccountId, in.Name)
	return &s3control.GetAccessPointPolicyStatusOutput{PolicyStatus: &control.PolicyStatus{IsPublic: p.Public}}, err
}

func (k *Control) pointPolicy(ctx context.Context, c *principal.Caller, account, name *string) (fsm.BucketPolicy, error) {
	p, err := k.point(ctx, c, account, name)
	if err == nil && p.Policy.Text == "" {
		err = noPointPolicy.with("AccessPointName", p.Name)
	}
	return p.Policy, err
}
