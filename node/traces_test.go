package node_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"hive/node/admin"
	"hive/node/testcluster"
)

func TestATraceShowsWhatARequestDidOnWhichNode(t *testing.T) {
	t.Parallel()
	const trace = "0af7651916cd43dd8448eb211c80319c"
	var mu sync.Mutex
	names := map[string]bool{} // of the trace's spans, with their node
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		raw, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		var x struct {
			ResourceSpans []struct {
				Resource struct {
					Attributes []struct{ Value struct{ StringValue string } }
				}
				ScopeSpans []struct {
					Spans []struct{ TraceID, Name string }
				}
			}
		}
		if err := json.Unmarshal(raw, &x); err != nil {
			t.Errorf("%v: %s", err, raw)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for _, s := range x.ResourceSpans[0].ScopeSpans[0].Spans {
			if strings.EqualFold(s.TraceID, trace) {
				names[x.ResourceSpans[0].Resource.Attributes[0].Value.StringValue+" "+s.Name] = true // host.name
			}
		}
	}))
	defer collector.Close()
	s := newSiteOf(t, 3, "traced")
	to := admin.Settings{Values: []admin.Setting{{Key: "traces.url", Value: collector.URL}}}
	if err := s.Nodes[0].Admin.Do(t.Context(), "PATCH", "/v1/settings", to, nil); err != nil {
		t.Fatal(err)
	}
	testcluster.Eventually(t, "a trace from all nodes", func() error {
		_, err := s.PutObject(t.Context(), &s3.PutObjectInput{Bucket: aws.String("traced"), Key: aws.String("k"), Body: strings.NewReader("x")},
			s3.WithAPIOptions(smithyhttp.SetHeaderValue("Traceparent", "00-"+trace+"-b7ad6b7169203331-01")))
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		for _, want := range []string{"n-node3 s3 PutObject", "n-node3 handle", "n-node3 propose to index-0", "n-node1 POST /shard/put", "n-node2 POST /shard/put"} {
			if !names[want] {
				return fmt.Errorf("no %q in %v", want, names)
			}
		}
		return nil
	})
}
