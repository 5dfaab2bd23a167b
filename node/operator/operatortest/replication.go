package operatortest

import (
	"context"
	"errors"

	"hive/fsm"
)

// replication reaches every target but that at http://away.
type replication struct{}

func (replication) Test(_ context.Context, t fsm.ReplicationTarget) error {
	if t.Endpoint == "http://away" {
		return errors.New("connection refused")
	}
	return nil
}

func (replication) Resync(context.Context, fsm.BucketName, bool) error { return nil }
