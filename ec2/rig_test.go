package ec2

import (
	"bytes"
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/internal/seal"
	"hive/service/kms/keystore"
)

// rig is the whole service behind the front door. Each node has 8 vCPUs and 8 GiB.
type rig struct {
	*ec2test.Rig
	service *Service
	keys    *keystore.Store
	console string // what every instance has written to its serial console

	interrupted []fsm.InstanceID
	variables   string // of every instance

}

func newRig(t testing.TB) *rig {
	r := &rig{Rig: ec2test.New(t), console: "login:", variables: flashOf(t)}
	box, err := seal.New(bytes.Repeat([]byte{1}, seal.KeySize), ec2test.Random())
	if err != nil {
		t.Fatal(err)
	}
	r.keys = keystore.New(keystore.Config{Group: r.Group, Sealer: box, Clock: r.Now, Rand: ec2test.Random()})
	r.service = New(Config{
		Region: ec2test.Region, Node: "n-node1", Control: r.Group, Keys: r.keys, Nodes: r.Gossip, Leader: func() bool { return true }, Replicas: 3,
		Console: func(context.Context, fsm.Instance) ([]byte, time.Time, error) { return []byte(r.console), r.Now(), nil },
		Screen: func(_ context.Context, _ fsm.Instance, wake bool) ([]byte, error) {
			if wake {
				return []byte("a picture"), nil
			}
			return nil, ErrNoScreen
		},
		Interrupt: func(_ context.Context, i fsm.Instance) error { r.interrupted = append(r.interrupted, i.ID); return nil },
		Variables: func(context.Context, fsm.Instance) ([]byte, error) { return []byte(r.variables), nil },
		Clock:     r.Now, Rand: ec2test.Random(), Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	r.Serve(r.service)
	return r
}

// run launches n instances of a type and answers their ids.
func (r *rig) run(ami, typ string, n int32) []string {
	r.T.Helper()
	out, err := r.Client.RunInstances(r.T.Context(), ec2test.LaunchInput(ami, typ, n, n))
	if err != nil {
		r.T.Fatal(err)
	}
	var ids []string
	for _, i := range out.Instances {
		ids = append(ids, *i.InstanceId)
	}
	return ids
}

func str(s string) *string { return aws.String(s) }
