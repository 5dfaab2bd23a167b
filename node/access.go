package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"hive/awsd/auth/access"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/metrics"
	"hive/net/imds"
	"hive/net/vpc"
	"hive/node/sso"
	"hive/service/cloudtrail"
	"hive/service/iam"
	"hive/service/iam/actions"
	"hive/service/sts"
)

// identity has the parts that authenticate and authorise requests.
type identity struct {
	users      *iam.Service
	tokens     *sts.Service
	sso        *sso.Service
	keys       *access.Keys
	authorizer *access.Authorizer
	uses       *access.Uses
	needs      *actions.Needs
}

// appliedOnAll is the control group for services that change keys and policies. A change returns only once it applies
// on every node.
type appliedOnAll struct{ failFast }

func (g appliedOnAll) Propose(ctx context.Context, cmd fsm.Command) error {
	ctx, end := g.leaderWatch.within(ctx)
	defer end()
	return g.ProposeEverywhere(ctx, cmd)
}

// leaseReads is the control group for services that read keys and policies for every request. A lease makes the local
// state current.
type leaseReads struct{ *group }

func (g leaseReads) ReadIndex(ctx context.Context) error {
	ctx, end := g.leaderWatch.within(ctx)
	defer end()
	began := time.Now()
	err := g.ReadLease(ctx)
	metrics.Waited(ctx, time.Since(began))
	return err
}

func (n *Node) newIdentity() *identity {
	declared := n.opts.declarations()
	a := &identity{
		users: iam.New(iam.Config{
			Group: appliedOnAll{failFast{n.control}}, Sealer: n.box, Issuer: n.issuer, Services: declared.apis, Clock: n.clock.Now, Rand: rand.Reader, Log: n.log,
		}),
		needs:      actions.New(n.cfg.Region, n.control.View, declared.permissions...),
		keys:       access.NewKeys(leaseReads{n.control}, n.box, n.clock.Now),
		authorizer: access.NewAuthorizer(leaseReads{n.control}, n.box, n.clock.Now),
		uses:       access.NewUses(access.UsesConfig{Group: n.control, Region: n.cfg.Region, Clock: n.clock.Now, Log: n.log}),
	}
	a.needs.AdmitsFlowLogs = n.admitsFlowLogs
	a.sso = &sso.Service{
		Control: leaseReads{n.control}, Sealer: n.box, Denied: n.auditDeniedSignIn, Clock: n.clock.Now, Log: n.log,
	}
	a.tokens = sts.New(sts.Config{
		Region: n.cfg.Region, SSO: a.sso.Identify, IssuerKeys: a.sso.IssuerKeys,
		Group: n.control, Sealer: n.box, Authorizer: a.authorizer, MFA: a.users.VerifyMFA,
		Clock: n.clock.Now, Rand: rand.Reader, Log: n.log,
	})
	a.sso.STS = a.tokens
	return a
}

// issuer returns the URL below which accounts' token issuers are. The default is the API's name in every VPC.
func (n *Node) issuer() string { return cmp.Or(n.tuning.Load().Issuer, "https://"+vpc.APIDomain) }

// newTrail returns the audit trail, which records the calls of every service.
func (n *Node) newTrail() *cloudtrail.Trail {
	declared := n.opts.declarations()
	return cloudtrail.New(cloudtrail.Config{
		Group: n.control, Node: n.cfg.Node, Region: n.cfg.Region, Leader: n.runsSchedules, Clock: n.clock.Now, Rand: rand.Reader, Log: n.log,
		Services: declared.apis, Secrets: declared.secrets,
		Terse: func(c *protocol.Call) bool { return n.space.Uncharged(c) },
		Kept: func() (age time.Duration, events int64) {
			t := n.tuning.Load()
			return time.Duration(t.AuditDays) * 24 * time.Hour, t.AuditKeep
		},
	})
}

// limits returns the configured rate limit for an operation.
func (n *Node) limits(service, op string) (perSecond float64, burst int) {
	r, _ := n.tuning.Load().Limit(service, op)
	return r.PerSecond, r.Burst
}

// roleCredentials adapts the credentials of instances' roles to the metadata service.
func roleCredentials(tokens *sts.Service) func(context.Context, fsm.Instance, string) (imds.Credentials, error) {
	return func(ctx context.Context, i fsm.Instance, delivery string) (imds.Credentials, error) {
		c, err := tokens.InstanceCredentials(ctx, i, delivery)
		return metadataCredentials(c), err
	}
}

func (n *Node) identityCredentials(i fsm.Instance) (imds.Credentials, error) {
	c, err := n.who.tokens.IdentityCredentials(i)
	return metadataCredentials(c), err
}

func metadataCredentials(c sts.InstanceCredentials) imds.Credentials {
	return imds.Credentials{
		Refused: c.Refused, AccessKeyID: c.AccessKeyID, SecretAccessKey: c.SecretAccessKey, Token: c.Token,
		Updated: c.Updated, Expires: c.Expires,
	}
}
