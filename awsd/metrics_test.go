package awsd

import (
	"io"
	"net/http"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"hive/internal/metrics"
)

// TestOnlyTheServersOwnHostHasItsPages: with the bucket in the host's name, the same path is a key.
func TestOnlyTheServersOwnHostHasItsPages(t *testing.T) {
	r := start(t, func(c *Config) {
		c.Domains = func() []string { return []string{"s3.test"} }
		c.Metrics = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "numbers") })
	})
	for _, path := range []string{"/-/metrics", "/-/ready"} {
		for host, page := range map[string]bool{"127.0.0.1": true, "s3.test": true, "b.s3.test": false} {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, *r.endpoint(0, false)+path, http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			req.Host = host
			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			if err := resp.Body.Close(); err != nil {
				t.Error(err)
			}
			if got := resp.Header.Get("X-Amz-Request-Id") == ""; got != page {
				t.Errorf("%s at %s: %d, a page: %v", path, host, resp.StatusCode, got)
			}
		}
	}
}

func TestEveryRequestIsCountedUnderAnOperationThatHiveHas(t *testing.T) {
	var mu sync.Mutex
	var seen []metrics.Request
	r := start(t, func(c *Config) {
		c.Answered = func(x *metrics.Request) {
			mu.Lock()
			defer mu.Unlock()
			seen = append(seen, *x)
		}
	})
	if _, err := r.sts(0, false).GetCallerIdentity(t.Context(), &sts.GetCallerIdentityInput{}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.ec2(0).DescribeReservedInstances(t.Context(), &ec2.DescribeReservedInstancesInput{}); err == nil {
		t.Fatal("an operation without a handler was answered")
	}
	r.stop()
	mu.Lock()
	defer mu.Unlock()
	if len(seen) != 2 {
		t.Fatalf("%+v", seen)
	}
	a, b := seen[0], seen[1]
	if a.Service != "sts" || a.Op != "GetCallerIdentity" || a.Status != 200 || a.Out == 0 || a.ID == "" || a.Steps.Verify <= 0 || a.Steps.Handle <= 0 {
		t.Errorf("%+v", a)
	}
	if sum := a.Steps.Verify + a.Steps.Authorize + a.Steps.Handle + a.Steps.Send; sum != a.Took {
		t.Errorf("the steps took %v, the request %v", sum, a.Took)
	}
	if b.Service != "ec2" || b.Op != "" || b.Status != 400 {
		t.Errorf("%+v", b)
	}
}
