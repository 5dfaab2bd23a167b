package route53

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/route53/types"

	"hive/awsd/operation"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/cloudwatch/alarmfsm"
)

// testNetwork maps host names to the test's own servers, and permits nothing else.
type testNetwork map[string]*httptest.Server

func (testNetwork) Permits(*fsm.View, fsm.AccountID, netip.Addr) bool { return false }

func (n testNetwork) Dial(ctx context.Context, _ fsm.AccountID, host string, _ uint16) (net.Conn, error) {
	if n[host] == nil {
		return nil, os.ErrPermission
	}
	return new(net.Dialer).DialContext(ctx, "tcp", n[host].Listener.Addr().String())
}

func (r *rig) newCheck(config types.HealthCheckConfig) (string, error) {
	in := &sdk.CreateHealthCheckInput{CallerReference: new(rand.Text()), HealthCheckConfig: &config}
	out, err := r.client.CreateHealthCheck(r.T.Context(), in)
	if err != nil {
		return "", err
	}
	return *out.HealthCheck.Id, nil
}

func (r *rig) wantHealth(id string, healthy bool) {
	r.T.Helper()
	x, err := r.service.readCheck(r.T.Context(), ec2test.Alice, id)
	if r.NoError(err); x.Unhealthy == healthy {
		r.T.Errorf("healthy is not %t: %+v of %s", healthy, x.Observed, x.Config)
	}
}

func TestProbesJudgeEndpoints(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch req.URL.Path {
		case "/moved":
			http.Redirect(w, req, "/broken", http.StatusFound)
		case "/broken":
			w.WriteHeader(http.StatusInternalServerError)
		case "/long":
			fmt.Fprint(w, strings.Repeat(" ", maxSearched))
		}
		if fmt.Fprintf(w, "host=%s;", req.Host); req.TLS != nil {
			fmt.Fprint(w, "sni=", req.TLS.ServerName)
		}
	})
	r, network := newRig(t), testNetwork{"plain": httptest.NewServer(handler), "tls": httptest.NewTLSServer(handler)}
	defer network["plain"].Close()
	defer network["tls"].Close()
	r.service.Network = network
	p := &prober{Service: r.service}
	for _, c := range []struct {
		kind               types.HealthCheckType
		host, path, search string
		healthy            bool
	}{
		{"TCP", "plain", "", "", true},
		{"TCP", "forbidden", "", "", false},
		{"HTTP", "plain", "/moved", "", true},
		{"HTTP", "plain", "broken", "", false},
		{"HTTPS", "plain", "", "", false},
		{"HTTP_STR_MATCH", "plain", "", "host=plain;", true},
		{"HTTP_STR_MATCH", "plain", "/long", "host", false},
		{"HTTPS_STR_MATCH", "tls", "", "host=tls:80;sni=tls", true},
	} {
		id, err := r.newCheck(types.HealthCheckConfig{
			Type: c.kind, FullyQualifiedDomainName: &c.host, Port: aws.Int32(80), FailureThreshold: aws.Int32(1),
			ResourcePath: operation.Optional(c.path), SearchString: operation.Optional(c.search),
		})
		r.NoError(cmp.Or(err, p.pass(t.Context())))
		r.wantHealth(id, c.healthy)
	}
}

func TestTheStatusChangesAfterConsecutiveResults(t *testing.T) {
	var status atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(int(status.Load()))
	}))
	defer server.Close()
	r := newRig(t)
	r.service.Network = testNetwork{"web": server}
	id, err := r.newCheck(types.HealthCheckConfig{Type: "HTTP", FullyQualifiedDomainName: new("web")})
	r.NoError(err)
	p := &prober{Service: r.service}
	for i, code := range []int32{503, 503, 200, 503, 503, 503, 200, 200, 200} {
		status.Store(code)
		for range 2 { // only one pass probes
			r.NoError(p.pass(t.Context()))
			r.Pass(15 * time.Second)
		}
		r.wantHealth(id, i < 5 || i == 8)
	}
	in := &sdk.GetHealthCheckLastFailureReasonInput{HealthCheckId: &id}
	out, err := r.client.GetHealthCheckLastFailureReason(t.Context(), in)
	if r.NoError(err); !strings.Contains(*out.HealthCheckObservations[0].StatusReport.Status, "503") {
		t.Error(*out.HealthCheckObservations[0].StatusReport.Status)
	}
}

func TestCalculatedChecksFollowAlarms(t *testing.T) {
	r := newRig(t)
	alarm := &types.AlarmIdentifier{Name: new("errors"), Region: ec2test.Region}
	child, err := r.newCheck(types.HealthCheckConfig{Type: "CLOUDWATCH_METRIC", AlarmIdentifier: alarm})
	r.NoError(err)
	parent, err := r.newCheck(types.HealthCheckConfig{
		Type: "CALCULATED", ChildHealthChecks: []string{child}, HealthThreshold: aws.Int32(1),
	})
	r.NoError(err)
	for _, c := range []struct {
		state   string
		update  sdk.UpdateHealthCheckInput
		healthy bool
	}{
		{state: "ALARM"},
		{state: "INSUFFICIENT_DATA"},
		{state: "OK", healthy: true},
		{"INSUFFICIENT_DATA", sdk.UpdateHealthCheckInput{InsufficientDataHealthStatus: "Unhealthy"}, false},
		{"ALARM", sdk.UpdateHealthCheckInput{Disabled: new(true)}, true},
		{"ALARM", sdk.UpdateHealthCheckInput{Inverted: new(true)}, false},
	} {
		c.update.HealthCheckId = &child
		_, err := r.client.UpdateHealthCheck(t.Context(), &c.update)
		r.decide(func(d *fsm.Draft) {
			x := alarmfsm.Alarm{ID: "alarm-1", Account: ec2test.AliceID, Name: "errors", State: c.state}
			alarmfsm.Alarms.Save(d, alarmfsm.AlarmKey(x.Account, x.Name), x)
		})
		r.NoError(cmp.Or(err, r.service.follow(t.Context()), r.service.follow(t.Context())))
		r.wantHealth(parent, c.healthy)
	}
	_, err = r.client.DeleteHealthCheck(t.Context(), &sdk.DeleteHealthCheckInput{HealthCheckId: &child})
	ec2test.WantCode(t, err, "HealthCheckInUse")
	loop := &sdk.UpdateHealthCheckInput{HealthCheckId: &parent, ChildHealthChecks: []string{parent}}
	_, err = r.client.UpdateHealthCheck(t.Context(), loop)
	ec2test.WantCode(t, err, "InvalidInput")
}

func TestInvalidHealthChecksAreRefused(t *testing.T) {
	r, host := newRig(t), new("web.test")
	r.service.Network = testNetwork{}
	for problem, config := range map[string]types.HealthCheckConfig{
		"not supported":        {Type: "RECOVERY_CONTROL"},
		"Specify an IPAddress": {Type: "HTTP"},
		"without scheme":       {Type: "HTTP", FullyQualifiedDomainName: new("http://web.test")},
		"forbidden":            {Type: "HTTP", IPAddress: new("192.0.2.1")},
		"requires a Port":      {Type: "TCP", FullyQualifiedDomainName: host},
		"a SearchString":       {Type: "HTTP_STR_MATCH", FullyQualifiedDomainName: host},
		"cannot have":          {Type: "HTTP", FullyQualifiedDomainName: host, SearchString: host},
		"ResourcePath":         {Type: "HTTP", FullyQualifiedDomainName: host, ResourcePath: new("/\r\nX:y")},
		"does not exist":       {Type: "CALCULATED", ChildHealthChecks: []string{"gone"}},
		"AlarmIdentifier":      {Type: "CLOUDWATCH_METRIC"},
	} {
		if _, err := r.newCheck(config); !strings.Contains(fmt.Sprint(err), problem) {
			t.Errorf("%v, want %s", err, problem)
		}
	}
}

// Terraform replaces a health check that reports an interval which its configuration omits.
func TestAnOmittedPortAndIntervalStayOmitted(t *testing.T) {
	r := newRig(t)
	id, err := r.newCheck(types.HealthCheckConfig{Type: "HTTPS", FullyQualifiedDomainName: new("web")})
	r.NoError(err)
	x, err := r.service.readCheck(t.Context(), ec2test.Alice, id)
	if r.NoError(err); x.config.Port != nil || x.config.RequestInterval != nil || x.port() != 443 {
		t.Errorf("port %d of %s", x.port(), x.Config)
	}
}
