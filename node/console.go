package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/smithy-go/encoding/httpbinding"

	"hive/awsd"
	"hive/awsd/api/ec2api"
	"hive/awsd/api/stsapi"
	"hive/awsd/auth/access"
	"hive/awsd/auth/principal"
	"hive/awsd/auth/session"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/seal"
	"hive/node/admin/socket"
	"hive/node/cluster"
	"hive/node/console"
	"hive/node/internal/httpjson"
	"hive/node/operator"
	"hive/node/tunnel"
	"hive/service/events"
	"hive/service/events/pattern"
)

// forConsole seals the sessions of the web console. Their tokens are all that a browser has to show, so those of STS, which stand in
// presigned URLs, must not open the console.
type forConsole struct{ box *seal.Box }

func (f forConsole) Seal(plain []byte, context string) ([]byte, error) {
	return f.box.Seal(plain, "console/"+context)
}

func (f forConsole) Open(sealed []byte, context string) ([]byte, error) {
	return f.box.Open(sealed, "console/"+context)
}

// Permissions for operators, which only users of the account that init created can have.
const (
	actionView   = "hive:ViewCluster"
	actionChange = "hive:ChangeCluster"
)

// newConsole returns the web console, whose pages ask the AWS API and the operators' operations of this node.
func (d *daemon) newConsole(front *awsd.Server) *console.Server {
	sealer := forConsole{d.box}
	return console.New(console.Config{
		About: console.About{Region: d.cfg.Region, Node: string(d.cfg.Node), Version: cluster.Version},
		Users: d.who.users, Keys: d.who.keys, Bearers: access.NewKeys(leaseReads{d.control}, sealer, d.clock.Now), Codec: session.New(sealer),
		Root: d.rootCaller, SignedIn: d.trail.SignedIn, SSO: d.who.sso,
		Calls: front.Calls(console.CallerOf), Objects: front.ServeSession("s3", console.CallerOf),
		Endpoint: d.apiURL, RedeemLink: d.redeemLink,
		Share: d.share, Events: d.eventsOf, Enter: d.enter, Trace: d.traceFor,
		MayOperate: d.mayOperate, Operate: d.operateAs,
		Clock: d.clock.Now, Rand: rand.Reader, Log: d.log,
	})
}

// apiURL returns the URL at which users reach the AWS API.
func (n *Node) apiURL() string { return n.publicURL(cluster.APIPort) }

// consoleURL returns the URL at which users reach the web console.
func (n *Node) consoleURL() string { return n.publicURL(cluster.ConsolePort) }

// runConsole serves the web console. A node whose port is taken does without it: an earlier version left the port to others.
func (d *daemon) runConsole(front *awsd.Server) func(context.Context) error {
	return func(ctx context.Context) error {
		listener, err := net.Listen("tcp", d.bindAddr(":"+cluster.ConsolePort))
		if err != nil {
			d.log.Warn("the web console is unavailable on this node", "cause", err)
			d.web.trouble.Store(&err)
			<-ctx.Done()
			return nil
		}
		server := d.newConsole(front)
		d.web.server.Store(server)
		defer d.web.server.Store(nil)
		return server.Run(ctx, listener, d.serverTLS())
	}
}

// serveConsoleLink answers `hive console` with a link that signs in once.
func (d *daemon) serveConsoleLink(w http.ResponseWriter, _ *http.Request) {
	server, trouble := d.web.server.Load(), d.web.trouble.Load()
	switch {
	case !console.Built():
		httpjson.Error(w, d.log, http.StatusConflict, errors.New("this binary was built without the web console: rebuild it with `make console build`"))
	case server != nil:
		httpjson.Write(w, d.log, d.newConsoleLink(server))
	case trouble != nil:
		httpjson.Error(w, d.log, http.StatusConflict, fmt.Errorf("the web console is not running on this node: %w", *trouble))
	default:
		httpjson.Error(w, d.log, http.StatusConflict, errors.New("the web console is not running yet: try again in a moment"))
	}
}

// mayOperate returns nil for a user of the first account whose policies allow it.
func (n *Node) mayOperate(ctx context.Context, c *principal.Caller, change bool) error {
	first, err := n.operator.FirstAccount()
	if err != nil {
		return err
	}
	if c.Account != string(first) {
		return protocol.Errorf(http.StatusForbidden, access.CodeDenied, "Only users in the cluster's initial account can be operators.")
	}
	action := actionView
	if change {
		action = actionChange
	}
	return n.who.authorizer.Authorize(ctx, stsapi.API().Service, c, []protocol.Access{{Action: action, Resource: "*"}})
}

// operateAs returns the operations of operators. The trail has their changes under the caller.
func (d *daemon) operateAs(c *principal.Caller) http.Handler {
	return socket.Handler(socket.Config{
		Operator: d.operators.As(operator.Identity{Name: c.ARN, From: c.SourceIP}), Log: d.log,
		Others: map[string]http.Handler{
			"GET /v1/metrics": http.HandlerFunc(d.sendMetrics),
			"GET /v1/disks":   d.disks,
		},
	})
}

// eventsOf passes on the events of an account, or of all for "".
func (n *Node) eventsOf(ctx context.Context, account string, yield func([]byte) error) error {
	bridge := n.events.now.Load()
	if bridge == nil {
		return errNoEvents
	}
	want := events.Tail{Now: true}
	if account != "" {
		var err error
		if want.Filter, err = pattern.Parse(`{"account":["` + account + `"]}`); err != nil {
			return err
		}
	}
	return bridge.Follow(ctx, want, yield)
}

// serialAction is what AWS asks of whoever connects to a serial console. A screen takes keys too, so it needs the same.
const serialAction = "ec2-instance-connect:SendSerialConsoleSSHPublicKey"

// enter connects a user to the serial console or the screen of an instance.
func (n *Node) enter(ctx context.Context, c *principal.Caller, instance, way string) (net.Conn, error) {
	var i fsm.Instance
	err := n.control.View(func(v *fsm.View) error {
		i, _ = fsm.Instances.Get(v, fsm.InstanceID(instance))
		return nil
	})
	if err != nil {
		return nil, err
	}
	if string(i.Account) != c.Account {
		return nil, protocol.Errorf(http.StatusBadRequest, "InvalidInstanceID.NotFound", "The instance ID '%s' does not exist", instance)
	}
	arn := "arn:aws:ec2:" + n.cfg.Region + ":" + c.Account + ":instance/" + instance
	if err := n.who.authorizer.Authorize(ctx, ec2api.API().Service, c, []protocol.Access{{Action: serialAction, Resource: arn}}); err != nil {
		return nil, err
	}
	if i.State != fsm.InstanceRunning {
		return nil, fmt.Errorf("the instance is %s: start it first", i.State)
	}
	ctx, cancel := context.WithTimeout(ctx, tunnel.Timeout)
	defer cancel()
	return n.guests.tunnels.Dial(ctx, i, way)
}

// longestShare is how long a link to an object can work, as in AWS's console.
const longestShare = 12 * time.Hour

// share returns a presigned link to an object.
func (n *Node) share(ctx context.Context, c *principal.Caller, in console.ShareRequest) (out console.Shared, err error) {
	life := time.Duration(in.Seconds) * time.Second
	if in.Bucket == "" || in.Key == "" || life < time.Second || life > longestShare {
		return out, protocol.Errorf(http.StatusBadRequest, "InvalidArgument", "Specify a bucket, a key, and an expiration of 1 second to 12 hours.")
	}
	keys, err := n.who.tokens.ForLink(c, life)
	if err != nil {
		return out, err
	}
	now := n.clock.Now()
	out.Expires = *keys.Expiration
	query := url.Values{"X-Amz-Expires": {strconv.Itoa(int(out.Expires.Sub(now) / time.Second))}}
	if in.Version != "" {
		query.Set("versionId", in.Version)
	}
	u := url.URL{Path: "/" + in.Bucket + "/" + in.Key, RawQuery: query.Encode()}
	u.RawPath = httpbinding.EscapePath(u.Path, false) // signatures are of more escapes than Go writes
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.apiURL()+u.RequestURI(), http.NoBody)
	if err != nil {
		return out, err
	}
	credentials := aws.Credentials{AccessKeyID: *keys.AccessKeyId, SecretAccessKey: *keys.SecretAccessKey, SessionToken: *keys.SessionToken}
	out.URL, _, err = v4.NewSigner().PresignHTTP(ctx, credentials, req, "UNSIGNED-PAYLOAD", "s3", n.cfg.Region, now,
		func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	return out, err
}
