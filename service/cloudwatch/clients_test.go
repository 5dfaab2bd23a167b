package cloudwatch

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/ec2/ec2test"
)

// postQuery sends a compressed request in the query protocol, as the CloudWatch agent and older SDKs do.
func (r *rig) postQuery(form string) {
	r.T.Helper()
	var body bytes.Buffer
	z := gzip.NewWriter(&body)
	_, written := io.WriteString(z, "Action=PutMetricData&Version=2010-08-01&Namespace=CWAgent"+form)
	written = errors.Join(written, z.Close())
	req, err := http.NewRequestWithContext(r.T.Context(), http.MethodPost, *r.alice.Options().BaseEndpoint, &body)
	if err = errors.Join(err, written); err != nil {
		r.T.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	req.Header.Set("Content-Encoding", "gzip")
	key := aws.Credentials{AccessKeyID: "AKIAALICE", SecretAccessKey: "secret"}
	hash := fmt.Sprintf("%x", sha256.Sum256(body.Bytes()))
	if err := v4.NewSigner().SignHTTP(req.Context(), key, req, hash, "monitoring", ec2test.Region, time.Now()); err != nil {
		r.T.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		r.T.Fatal(err)
	}
	defer resp.Body.Close()
	if answer, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		r.T.Fatalf("%s: %s, %v", resp.Status, answer, err)
	}
}

func TestTheAgentSendsEntitiesAndHistogramsWithStatistics(t *testing.T) {
	r := newRig(t)
	r.postQuery(strings.NewReplacer("@", "&EntityMetricData.member.1.MetricData.member.1.",
		"#", "&EntityMetricData.member.1.Entity.", "\n", "").Replace(`&StrictEntityValidation=false&MetricData=
#Attributes=#KeyAttributes.entry.1.key=Type#KeyAttributes.entry.1.value=Service
#KeyAttributes.entry.2.key=Name#KeyAttributes.entry.2.value=shop
@MetricName=latency@Dimensions=@Unit=None@StorageResolution=60
@Values.member.1=1.05@Values.member.2=9.4@Counts.member.1=3@Counts.member.2=1
@StatisticValues.SampleCount=4@StatisticValues.Sum=12@StatisticValues.Minimum=1@StatisticValues.Maximum=9`))
	if got := fmt.Sprint(r.points.all[0].Set); got != "{4 12 1 9 [{1.05 3} {9 1}]}" {
		t.Errorf("stored %s", got)
	}
	// Grafana and YACE index OwningAccounts by the position of each metric.
	out, err := r.alice.ListMetrics(t.Context(), &sdk.ListMetricsInput{
		IncludeLinkedAccounts: aws.Bool(true), RecentlyActive: types.RecentlyActivePt3h,
	})
	if err != nil || !slices.Equal(out.OwningAccounts, []string{ec2test.AliceID}) {
		t.Error(out, err)
	}
}

func TestAFullBatchWithManyDimensionsFitsTheQueryProtocol(t *testing.T) {
	r := newRig(t)
	var form strings.Builder
	for i := range maxDatums {
		datum := fmt.Sprint("&MetricData.member.", i+1)
		fmt.Fprintf(&form, "%s.MetricName=m&%s.Value=1", datum, datum[1:])
		for j := range 10 {
			fmt.Fprintf(&form, "%[1]s.Dimensions.member.%[2]d.Name=d%[2]d%[1]s.Dimensions.member.%[2]d.Value=v", datum, j+1)
		}
	}
	if r.postQuery(form.String()); len(r.points.all) != maxDatums {
		t.Errorf("%d points were stored", len(r.points.all))
	}
}
