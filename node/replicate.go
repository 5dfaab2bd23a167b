package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/awsd"
	"hive/awsd/api/s3api"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/pki"
	"hive/node/cluster"
	"hive/s3"
	"hive/s3/replicate"
)

// replicator has what the replication of buckets needs of the rest of the node.
type replicator struct {
	*Node
	here http.Handler // S3 of this cluster, for callers that package replicate names

	mu      sync.Mutex // guards callers and remote
	callers map[string]*principal.Caller
	remote  map[fsm.TargetKey]targetClient
}

// targetClient is a client for a target, and the revision of the target's record that it follows.
type targetClient struct {
	*replicate.Client
	rev uint64
}

// replication returns the worker that copies versions to other buckets.
func (n *Node) replication(objects *s3.Service, front *awsd.Server) *replicate.Worker {
	r := &replicator{Node: n, here: front.ServeAs("s3", replicate.CallerOf), callers: map[string]*principal.Caller{}, remote: map[fsm.TargetKey]targetClient{}}
	w := replicate.New(replicate.Config{Objects: objects, Router: n.router, Caller: r.caller, Open: r.open, Clock: n.clock.Now, Log: n.log,
		Rate: func() int64 { return n.tuning.Load().ReplicationRate << 20 }})
	n.replicas.Store(w)
	return w
}

// replicaPatience is how long a destination may fail before the status tells it.
const replicaPatience = 30 * time.Second

// replication implements operator.Replication.
type replication struct{ *Node }

func (n replication) Test(ctx context.Context, t fsm.ReplicationTarget) error {
	c, err := n.dialTarget(t)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	return c.Versioned(ctx)
}

func (n replication) Resync(ctx context.Context, bucket fsm.BucketName, again bool) error {
	objects := n.objects.Load()
	if objects == nil {
		return errors.New("this node does not serve S3 yet: try again in a moment")
	}
	return objects.Resync(ctx, bucket, again)
}

// s3Service is the principal that the trust policy of a replication's role must admit.
const s3Service = "s3.amazonaws.com"

// caller returns the role of a rule. It reads the role's permissions each time, but assumes the role only now and then.
func (r *replicator) caller(ctx context.Context, o *s3.Original) (*principal.Caller, error) {
	role := o.Rule.Role
	by := principal.Service{Name: s3Service, SourceARN: o.Bucket.Resource(), SourceAccount: string(o.BucketOwner())}
	session := role + " " + by.SourceARN // a trust policy can admit one bucket and refuse another
	r.mu.Lock()
	c := r.callers[session]
	r.mu.Unlock()
	if c == nil || c.Session.Expires.Sub(r.clock.Now()) < time.Hour/2 {
		var err error
		if c, err = r.who.tokens.AsService(ctx, by, role, "s3-replication"); err != nil {
			return nil, notAllowed(err, "AssumeRoleNotPermitted", "S3 cannot assume the role "+role+": it must exist, and its trust policy must allow sts:AssumeRole to the service "+s3Service)
		}
		r.mu.Lock()
		r.callers[session] = c
		r.mu.Unlock()
	}
	own := *c
	err := r.who.authorizer.Authorize(ctx, s3api.API().Service, &own, []protocol.Access{{
		Action: "s3:GetObjectVersionForReplication", Resource: "arn:aws:s3:::" + string(o.Bucket) + "/" + o.Key,
	}})
	return &own, notAllowed(err, "SrcGetObjectNotPermitted", "the role "+role+" needs the permission s3:GetObjectVersionForReplication on the source objects")
}

// notAllowed turns a denial into an error that says what to do.
func notAllowed(err error, reason, advice string) error {
	if denial := (*protocol.Error)(nil); errors.As(err, &denial) && denial.Status == http.StatusForbidden {
		return &replicate.Denial{Reason: reason, Advice: advice}
	}
	return err
}

// open returns the destination of a copy: the bucket of this cluster with that name, or else the registered target.
func (r *replicator) open(o *s3.Original, c *principal.Caller) (*replicate.Client, error) {
	to, here := o.Copy.Bucket, false
	var target fsm.ReplicationTarget
	err := r.control.View(func(v *fsm.View) error {
		source, _ := fsm.Buckets.Get(v, o.Bucket)
		if here = fsm.Buckets.Has(v, to); !here {
			target, _ = fsm.ReplicationTargets.Get(v, fsm.NewTargetKey(source.Owner, to))
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case here:
		return &replicate.Client{HTTP: replicate.Here{Handler: r.here, Caller: c}, Endpoint: "http://localhost", Bucket: string(to), Region: r.cfg.Region, Clock: r.clock.Now, Here: true}, nil
	case target.Rev == 0:
		return nil, &replicate.Denial{Reason: "DstBucketNotFound", Advice: "the destination " + string(to) + " is neither a bucket of this cluster nor a target in `hive replication-target list`"}
	}
	key := fsm.NewTargetKey(target.Account, to)
	r.mu.Lock()
	defer r.mu.Unlock()
	if have := r.remote[key]; have.rev == target.Rev {
		return have.Client, nil
	}
	made, err := r.dialTarget(target)
	if err == nil {
		r.remote[key] = targetClient{made, target.Rev}
	}
	return made, err
}

// dialTarget returns a client for a bucket elsewhere.
func (n *Node) dialTarget(t fsm.ReplicationTarget) (*replicate.Client, error) {
	secret, err := n.openTargetSecret(t.Secret, t.SealContext())
	if err != nil {
		return nil, fmt.Errorf("secret key of the replication target: %w", err)
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: 16, IdleConnTimeout: time.Minute, TLSHandshakeTimeout: 10 * time.Second,
		ResponseHeaderTimeout: 5 * time.Minute, DialContext: (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
	}
	if t.CA != "" {
		roots := x509.NewCertPool()
		if !pki.AddCAs(roots, t.CA) {
			return nil, errors.New("the CA of the replication target is not a valid certificate")
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	return &replicate.Client{
		HTTP: transport, Endpoint: t.Endpoint, Bucket: cmp.Or(string(t.Name), string(t.Bucket)), Region: t.Region,
		Keys: aws.Credentials{AccessKeyID: t.AccessKey, SecretAccessKey: string(secret)}, Clock: n.clock.Now,
	}, nil
}
