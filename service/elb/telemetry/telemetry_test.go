package telemetry

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"regexp"
	"testing"
	"time"

	"hive/fsm"
	"hive/internal/bubble"
	"hive/net/nettest"
	"hive/service/cloudwatch/points"
)

var address = netip.MustParseAddr("10.0.0.9")

func destination(account fsm.AccountID) Destination {
	to, _ := AccessLog.Destination("eu-west-1", &fsm.LoadBalancer{
		ID: "elb-ab", Account: account, Name: "web", Application: true, Attributes: []fsm.Tag{
			{Key: fsm.AccessLogs, Value: "true"}, {Key: fsm.AccessLogsBucket, Value: "b"}, {Key: fsm.AccessLogsPrefix, Value: "p"},
		},
	})
	return to
}

func unzip(t *testing.T, o Object) string {
	r, err := gzip.NewReader(bytes.NewReader(o.Body))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestAFileIsRetriedUnderItsKeyAndAtShutdown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var tries []Object
		logs := NewLogs(func(ctx context.Context, o Object) error {
			tries = append(tries, o)
			stop()
			return ctx.Err()
		}, time.Now, slog.New(slog.DiscardHandler))
		logs.Add(destination("1"), address, []byte("a\n"))
		logs.Add(destination("1"), address, []byte("b\n"))
		if err := logs.Run(ctx); err != nil || len(tries) != 2 || logs.total != 0 {
			t.Fatalf("%d tries, %d bytes held, %v", len(tries), logs.total, err)
		}
		key := regexp.MustCompile(`^p/AWSLogs/1/elasticloadbalancing/eu-west-1/2000/01/01/` +
			`1_elasticloadbalancing_eu-west-1_app\.web\.ab_20000101T00\d[05]Z_10\.0\.0\.9_\w{8}\.log\.gz$`)
		if o := tries[1]; o.Key != tries[0].Key || !key.MatchString(o.Key) || unzip(t, o) != "a\nb\n" {
			t.Errorf("%s, then %s with %q", tries[0].Key, o.Key, unzip(t, o))
		}
	})
}

func TestOneAccountCannotFillTheBuffer(t *testing.T) {
	logs := NewLogs(func(context.Context, Object) error { return ErrRefused }, time.Now, slog.New(slog.DiscardHandler))
	line := append(make([]byte, fileSize-1), '\n')
	for range maxPerNode / fileSize {
		logs.Add(destination("1"), address, line)
	}
	logs.Add(destination("2"), address, []byte("a\n"))
	if logs.total != maxPerAccount+2 {
		t.Errorf("%d bytes held", logs.total)
	}
	if logs.flush(t.Context(), false); logs.total != 2 {
		t.Errorf("%d bytes held after the full file was refused", logs.total)
	}
}

func TestMetricsHaveAWSDimensions(t *testing.T) {
	w := nettest.New(t, "n1")
	g := fsm.TargetGroup{ID: "tg-2", Account: w.Account(1), Name: "g"}
	x := fsm.LoadBalancer{ID: "elb-1", Account: g.Account, Name: "b", Application: true, Listeners: []fsm.Listener{
		{Default: &fsm.ListenerAction{Forward: []fsm.WeightedGroup{{Group: g.Key()}}}},
	}}
	w.Decide(func(d *fsm.Draft) {
		fsm.TargetGroups.Save(d, g.Key(), g)
		fsm.LoadBalancers.Save(d, x.Key(), x)
	})
	sums := map[string]float64{}
	m := Metrics{
		View: w.View, CountHosts: func(*fsm.View, *fsm.TargetGroup) (int, int) { return 4, 1 },
		Put: func(_ context.Context, all []points.Point) error {
			clear(sums)
			for _, p := range all {
				sums[fmt.Sprint(p.Series.Namespace+" "+p.Series.Name, p.Series.Dimensions)] += p.Set.Sum
			}
			return nil
		},
	}
	want := func(series string, sum float64) {
		t.Helper()
		if got, ok := sums["AWS/ApplicationELB "+series]; !ok || got != sum {
			t.Errorf("%s is not %v in %v", series, sum, sums)
		}
	}
	for zone, n := range map[string]int{"a": 30, "b": 10} {
		m.Add(&x, zone, g.Path(), requestCount, single(float64(n)))
		m.Active(&x, zone, n)
		m.Active(&x, zone, 1)
	}
	const both = "[{LoadBalancer app/b/1} {TargetGroup targetgroup/g/2}]"
	m.flush(t.Context(), time.Now(), true)
	want("RequestCount[{LoadBalancer app/b/1}]", 40)
	want("RequestCount[{AvailabilityZone a} {LoadBalancer app/b/1}]", 30)
	want("RequestCountPerTarget"+both, 10)
	want("ActiveConnectionCount[{LoadBalancer app/b/1}]", 40)
	m.flush(t.Context(), time.Now(), true)
	want("RequestCountPerTarget[{TargetGroup targetgroup/g/2}]", 0)
	want("HealthyHostCount"+both, 4)
	want("UnHealthyHostCount"+both, 1)
}
