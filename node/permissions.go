package node

import (
	"context"
	"errors"
	"net/http"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/awsd/api/kmsapi"
	"hive/awsd/api/s3api"
	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service"
	"hive/service/secretsmanager"
	"hive/service/secretsmanager/secretsfsm"
)

// mayList returns a function that tells whether a caller may list a bucket (s3:ListBucket).
func (a *identity) mayList() func(ctx context.Context, c *principal.Caller, bucket, key string) (bool, error) {
	may := a.may("ListObjectsV2")
	return func(ctx context.Context, c *principal.Caller, bucket, key string) (bool, error) {
		return may(ctx, c, &awss3.ListObjectsV2Input{Bucket: &bucket, Prefix: &key})
	}
}

// maySee returns a function that tells whether a caller may see the lock of a version. in is the input of the operation
// that would read it.
func (a *identity) maySee() func(ctx context.Context, c *principal.Caller, in any) (bool, error) {
	retention, hold := a.may("GetObjectRetention"), a.may("GetObjectLegalHold")
	return func(ctx context.Context, c *principal.Caller, in any) (bool, error) {
		if _, is := in.(*awss3.GetObjectRetentionInput); is {
			return retention(ctx, c, in)
		}
		return hold(ctx, c, in)
	}
}

// may returns a function that tells whether a caller may call an operation of S3 with an input.
func (a *identity) may(operation string) func(ctx context.Context, c *principal.Caller, in any) (bool, error) {
	service, needs := s3api.API().Service, a.needs.Of("s3", operation)
	return func(ctx context.Context, c *principal.Caller, in any) (bool, error) {
		return granted(a.authorizer.Authorize(ctx, service, c, needs(c, in)))
	}
}

// granted separates a denial from the Authorizer's other errors.
func granted(err error) (bool, error) {
	if no := (*protocol.Error)(nil); errors.As(err, &no) && no.Status < http.StatusInternalServerError {
		return false, nil
	}
	return err == nil, err
}

// mayUseKey returns a function that tells whether a service may use a KMS key on behalf of a caller. For the delivery
// of logs and reports, what the key's policy says about the service principal takes precedence over the account.
func (a *identity) mayUseKey(service string) func(context.Context, *principal.Caller, principal.KeyUse) (bool, error) {
	api := kmsapi.API().Service
	return func(ctx context.Context, c *principal.Caller, use principal.KeyUse) (bool, error) {
		if use.Key == "" && (c.Root || c.Anonymous) { // they have no policies that could deny
			return true, nil
		}
		need, err := a.needs.KeyUse(service, c, use)
		if err != nil {
			return false, err
		}
		if c.Delivery != nil {
			if effect, err := a.authorizer.DeliveryKeyEffect(c, need); err != nil || effect != policy.ImplicitDeny {
				return effect == policy.Allow, err
			}
		}
		caller := *c // the authorizer writes to it
		return granted(a.authorizer.Authorize(ctx, api, &caller, []protocol.Access{need}))
	}
}

// mayPutKeyPolicy is the lockout check of KMS.
func (a *identity) mayPutKeyPolicy(v *fsm.View, c *principal.Caller, x *fsm.CustomerKey) (bool, error) {
	return a.authorizer.WouldAllow(v, c, x.Policy, policy.Key, a.needs.NextKeyPolicy(v, c, x))
}

// mayPutSecretPolicy is the lockout check of Secrets Manager.
func (a *identity) mayPutSecretPolicy(v *fsm.View, c *principal.Caller, x *secretsfsm.Secret) (bool, error) {
	return a.authorizer.WouldAllow(v, c, x.Policy, policy.Attached, secretsmanager.NextPolicy(a.needs, v, c, x))
}

// mayAct returns an error if a caller may not do an action on a resource. A denial has the wording of S3.
func (a *identity) mayAct(ctx context.Context, c *principal.Caller, action, resource string) error {
	caller := *c
	return a.authorizer.Authorize(ctx, s3api.API().Service, &caller, []protocol.Access{{Action: action, Resource: resource}})
}

// client returns a service's operations for use by other services.
func (a *identity) client(api *protocol.API, handlers protocol.Handlers) service.Client {
	authorize := func(ctx context.Context, c *principal.Caller, operation string, in any) error {
		return a.authorizer.Authorize(ctx, api.Service, c, a.needs.Of(api.Service.Name, operation)(c, in))
	}
	return service.Client{Handlers: handlers, Authorize: authorize}
}
