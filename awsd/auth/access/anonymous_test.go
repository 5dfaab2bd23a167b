package access

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"hive/awsd/api/s3api"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
)

// leaderless is a group without a leader.
type leaderless struct{ Group }

func (leaderless) ReadIndex(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// Nobody has asked the group before an anonymous request reaches the Authorizer, because there is no key to look up.
func TestWithoutALeaderAnAnonymousRequestIsServiceUnavailable(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // as the deadline would
	err := NewAuthorizer(leaderless{}, nil, nil).Authorize(ctx, s3api.API().Service, &principal.Caller{Anonymous: true},
		[]protocol.Access{{Action: "s3:GetObject", Resource: "arn:aws:s3:::bucket/key"}})
	var answer *protocol.Error
	if !errors.As(err, &answer) || answer.Status != http.StatusServiceUnavailable {
		t.Error(err)
	}
}
