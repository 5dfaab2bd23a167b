//go:build system && clients

package test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hive/node/admin"
	"hive/test/rig"
)

// webTraffic is the outcome of requests that are sent at a fixed rate and never retried.
type webTraffic struct {
	mu       sync.Mutex
	sent     int
	failures []error
	failedAt []time.Time // when the failed requests were sent
}

func (x *webTraffic) send(client *http.Client, address string) {
	sent := time.Now()
	err := getWebPage(client, address)
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.sent++; err != nil {
		x.failures, x.failedAt = append(x.failures, err), append(x.failedAt, sent)
	}
}

// outage returns the time between the first and the last failed request.
func (x *webTraffic) outage() time.Duration {
	if len(x.failedAt) == 0 {
		return 0
	}
	return slices.MaxFunc(x.failedAt, time.Time.Compare).Sub(slices.MinFunc(x.failedAt, time.Time.Compare))
}

func getWebPage(client *http.Client, address string) error {
	resp, err := client.Get("https://" + address + "/")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && !strings.HasPrefix(string(body), "release ") {
		err = fmt.Errorf("%s answers %s", address, resp.Status)
	}
	return err
}

// during sends five requests per second to each of the site's addresses while event runs.
func (w *webExample) during(timeout time.Duration, event func()) *webTraffic {
	addresses := strings.Fields(w.run("dig +short " + webExampleHost))
	ca, err := os.ReadFile(w.dir + "/ca.pem")
	must(w.t, err)
	config := &tls.Config{ServerName: webExampleHost, RootCAs: x509.NewCertPool()}
	if !config.RootCAs.AppendCertsFromPEM(ca) || len(addresses) != 2 {
		w.t.Fatalf("addresses %q, CA %q", addresses, ca)
	}
	client := &http.Client{Timeout: timeout, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	traffic := &webTraffic{}
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, stop := context.WithCancel(w.t.Context())
	defer stop()
	requests.Go(func() {
		for tick := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-tick {
			for _, address := range addresses {
				requests.Go(func() { traffic.send(client, address) })
			}
		}
	})
	event()
	return traffic
}

func (w *webExample) awaitAWS(args, want string) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), 6*patience)
	defer cancel()
	must(w.t, rig.Await(ctx, args, func(context.Context) error {
		if got := w.aws(args + "; sleep 3"); got != want {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	}))
}

// flood sends requests from many connections, without a pause, while another account writes to the control plane.
func (w *webExample) flood() {
	url := "http://" + strings.Fields(w.run("dig +short " + webExampleHost))[0] + "/flood"
	transport := &http.Transport{MaxIdleConnsPerHost: 200}
	defer transport.CloseIdleConnections()
	var before, after admin.Status
	hiveJSON(w.t, w.lab.Nodes[0], &before, "status")
	var clients sync.WaitGroup
	var answered atomic.Int64
	ctx, stop := context.WithTimeout(w.t.Context(), 15*time.Second)
	defer stop()
	for range transport.MaxIdleConnsPerHost {
		req, err := http.NewRequestWithContext(ctx, http.MethodHead, url, nil)
		must(w.t, err)
		clients.Go(func() {
			for ctx.Err() == nil {
				if resp, err := transport.RoundTrip(req); err == nil && resp.Body.Close() == nil {
					answered.Add(1)
				}
			}
		})
	}
	var slowest time.Duration
	for i := 0; ctx.Err() == nil; i++ {
		began := time.Now()
		must(w.t, second(w.lab.via(1+i%3).CreateInternetGateway(soon(w.t), nil)))
		slowest = max(slowest, time.Since(began))
		time.Sleep(200 * time.Millisecond)
	}
	clients.Wait()
	hiveJSON(w.t, w.lab.Nodes[0], &after, "status")
	w.t.Logf("flood: %d requests answered; the slowest write took %s", answered.Load(), slowest)
	if answered.Load() == 0 || before.Groups[0].Term != after.Groups[0].Term {
		w.t.Errorf("want answers and no election; the term went from %d to %d", before.Groups[0].Term, after.Groups[0].Term)
	}
}

// awaitTelemetry waits until the requests show in CloudWatch and in the log bucket.
func (w *webExample) awaitTelemetry() {
	arn := w.aws("elbv2 describe-load-balancers --query 'LoadBalancers[0].LoadBalancerArn'")
	_, name, _ := strings.Cut(arn, ":loadbalancer/")
	w.awaitAWS("cloudwatch get-metric-statistics --namespace AWS/ApplicationELB --metric-name RequestCount "+
		"--dimensions Name=LoadBalancer,Value="+name+" --statistics Sum --period 60 "+
		"--start-time $(date -Is -d -1hour) --end-time $(date -Is) --query 'sum(Datapoints[].Sum) > `9`'", "True")
	w.awaitAWS(`s3 sync --quiet "s3://$(tofu output -raw log_bucket)" logs
		find logs -name '*.gz' -exec zgrep -ho ':80/flood HTTP' {} + | sort -u`, ":80/flood HTTP")
}

//hive:test network 10m opentofu
func TestTheWebExampleServesThroughARefreshAndALostNode(t *testing.T) {
	w := applyWebExample(t)
	w.flood()
	group := w.aws("autoscaling describe-auto-scaling-groups --query 'AutoScalingGroups[0].AutoScalingGroupName'")
	refresh := w.during(10*time.Second, func() {
		w.run("tofu apply -no-color -auto-approve -var release=2")
		w.awaitAWS("autoscaling describe-instance-refreshes --query 'InstanceRefreshes[0].Status' "+
			"--auto-scaling-group-name "+group, "Successful")
		w.awaitRelease(2)
	})
	t.Logf("instance refresh: %d of %d requests failed", len(refresh.failures), refresh.sent)
	if len(refresh.failures) > 0 {
		t.Errorf("the first failure: %v", refresh.failures[0])
	}
	w.awaitTelemetry()

	// The only node of the second zone has an instance and one of the load balancer's addresses.
	const host = 1
	n := w.lab.Nodes[host]
	if len(guestProcesses(t, n.Dir)) == 0 {
		t.Fatalf("%s runs no instance", n.Name)
	}
	loss := w.during(2*time.Second, func() {
		w.ip("-n %s link set p%d down", w.sw(), host)
		losePower(t, n)
		time.Sleep(30 * time.Second) // the period of observation
	})
	t.Logf("lost node: %d of %d requests failed", len(loss.failures), loss.sent)
	within(t, "the outage", 5*time.Second, loss.outage())

	w.ip("-n %s link set p%d up", w.sw(), host)
	must(t, n.Start())
	must(t, w.lab.Ready(soon(t)))
	w.run("tofu destroy -no-color -auto-approve")
}
