package s3

import (
	"context"
	"reflect"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/api/s3api"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// GetBucketRequestPayment returns who pays for requests.
func (s *Service) GetBucketRequestPayment(ctx context.Context, c *principal.Caller, in *sdk.GetBucketRequestPaymentInput) (*sdk.GetBucketRequestPaymentOutput, error) {
	if err := s.exists(ctx, c, in.Bucket, in.ExpectedBucketOwner); err != nil {
		return nil, err
	}
	out := &sdk.GetBucketRequestPaymentOutput{Payer: types.PayerBucketOwner}
	return out, s.local(s.cfg.Control, func(v *fsm.View) error {
		if access, _ := fsm.BucketAccesses.Get(v, fsm.BucketName(*in.Bucket)); access.RequesterPays {
			out.Payer = types.PayerRequester
		}
		return nil
	})
}

// PutBucketRequestPayment sets who pays for requests. Hive sends no bills, but with Requester it refuses callers of other
// accounts that do not agree to pay.
func (s *Service) PutBucketRequestPayment(ctx context.Context, c *principal.Caller, in *sdk.PutBucketRequestPaymentInput) (*sdk.PutBucketRequestPaymentOutput, error) {
	want := in.RequestPaymentConfiguration
	if want == nil || want.Payer != types.PayerRequester && want.Payer != types.PayerBucketOwner {
		return nil, malformedXML.with()
	}
	b, err := s.ownBucket(ctx, c, in.Bucket, in.ExpectedBucketOwner)
	if err != nil {
		return nil, err
	}
	return &sdk.PutBucketRequestPaymentOutput{}, s.changeAccess(ctx, b, fsm.BucketName(*in.Bucket), func(_ *fsm.View, access *fsm.BucketAccess) error {
		access.RequesterPays = want.Payer == types.PayerRequester
		return nil
	})
}

// Handlers returns the operations of S3. Those for callers of other accounts first check who pays.
func (s *Service) Handlers() protocol.Handlers {
	all := s3api.Bind(s)
	for op, handle := range all {
		all[op] = func(ctx context.Context, c *principal.Caller, in any) (any, error) {
			if len(c.Guest) == 0 {
				return handle(ctx, c, in)
			}
			charged, err := s.charge(c, in)
			if err != nil {
				return nil, err
			}
			out, err := handle(ctx, c, in)
			if err == nil && charged {
				if f := reflect.ValueOf(out).Elem().FieldByName("RequestCharged"); f.IsValid() {
					f.SetString(string(types.RequestChargedRequester))
				}
			}
			return out, err
		}
	}
	return all
}

// charge reports whether the caller pays for a request to buckets of other accounts. It refuses callers that must pay
// and do not agree in the request, and anonymous ones.
func (s *Service) charge(c *principal.Caller, in any) (charged bool, err error) {
	agreed := reflect.ValueOf(in).Elem().FieldByName("RequestPayer")
	if !agreed.IsValid() {
		return false, nil
	}
	return charged, s.local(s.cfg.Control, func(v *fsm.View) error {
		for bucket := range c.Guest {
			if access, _ := fsm.BucketAccesses.Get(v, fsm.BucketName(bucket)); !access.RequesterPays {
				continue
			}
			if charged = !c.Anonymous && agreed.String() == string(types.RequestPayerRequester); !charged {
				return accessDenied.says("Access Denied: requests to a Requester Pays bucket must be signed and include the header x-amz-request-payer: requester.")
			}
		}
		return nil
	})
}
