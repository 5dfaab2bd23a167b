package node_test

import (
	"bufio"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	logs "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/ssm"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/testcluster"
)

func TestQueuesAndLogsShareTheStorageQuotaWithBuckets(t *testing.T) {
	t.Parallel()
	r, ctx := startAccess(t), t.Context()
	var a admin.Account
	change := admin.AccountChange{Quotas: map[string]int64{fsm.QuotaS3Bytes: 1 << 20}}
	r.ok(nil, r.cluster.Nodes[0].Admin.Do(ctx, "PATCH", "/v1/accounts/"+r.account, change, nil))
	queue, _ := r.createQueue("q", nil)
	queues, body := sqs.NewFromConfig(r.root), strings.Repeat("m", 400<<10)
	send := func() (any, error) {
		return queues.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: &queue, MessageBody: &body})
	}
	r.ok(send())
	r.ok(send())
	r.fails("OverLimit")(send())
	r.fails("QuotaExceeded")(r.s3.PutObject(ctx, &s3.PutObjectInput{Bucket: new("data"), Key: new("k"), Body: strings.NewReader(body)}))
	r.ok(nil, r.cluster.Nodes[0].Admin.Do(ctx, "GET", "/v1/accounts/"+r.account, nil, &a))
	for _, q := range a.Quotas {
		if q.Name == fsm.QuotaS3Bytes && q.Used>>10 != 800 || q.Name == "mib-per-queue" && q.Used != 1 {
			t.Errorf("%+v", q)
		}
	}
	createLog(t, logs.NewFromConfig(r.root), nil)
	change.Quotas[fsm.QuotaS3Bytes] = 1
	r.ok(nil, r.cluster.Nodes[0].Admin.Do(ctx, "PATCH", "/v1/accounts/"+r.account, change, nil))
	r.fails("LimitExceededException")(putLog(t, logs.NewFromConfig(r.root)))
}

func TestRequestsThatWouldDoHarmAreRefused(t *testing.T) {
	t.Parallel()
	r, ctx := startAccess(t), t.Context()
	keys, signer := must(r.root.Credentials.Retrieve(ctx)), v4.NewSigner()

	// Like boto3, this client reads only after it has sent everything.
	huge := must(http.NewRequest("POST", *r.root.BaseEndpoint, strings.NewReader(strings.Repeat("x", 40<<20))))
	r.ok(nil, signer.SignHTTP(ctx, keys, huge, "UNSIGNED-PAYLOAD", "sqs", r.root.Region, time.Now()))
	conn := must(net.Dial("tcp", huge.Host))
	defer conn.Close()
	r.ok(nil, huge.Write(conn))
	if answer := must(http.ReadResponse(bufio.NewReader(conn), huge)); answer.StatusCode != http.StatusRequestEntityTooLarge {
		t.Error(answer.Status)
	}

	for i, query := range []string{"If-None-Match=*", "If-None-Match=*", "if-match=0"} {
		req := must(http.NewRequest("PUT", *r.root.BaseEndpoint+"/data/once?X-Amz-Expires=600&"+query, nil))
		link, _, err := signer.PresignHTTP(ctx, keys, req, "UNSIGNED-PAYLOAD", "s3", r.root.Region, time.Now())
		answer := must(http.DefaultClient.Do(must(http.NewRequest("PUT", must(link, err), nil))))
		if answer.Body.Close(); (answer.StatusCode == http.StatusPreconditionFailed) != (i > 0) {
			t.Errorf("%s: %s", query, answer.Status)
		}
	}

	r.fails("InvalidAllowedPatternException")(ssm.NewFromConfig(r.root).PutParameter(ctx, &ssm.PutParameterInput{
		Name: new("p"), Type: "String", Value: new("v"), AllowedPattern: new(strings.Repeat(".{0,999}", 100)),
	}))
	r.fails("InvalidInput")(r.iam.SimulateCustomPolicy(ctx, &iam.SimulateCustomPolicyInput{
		ActionNames:     []string{"s3:GetObject"},
		PolicyInputList: []string{*policyWith(statement("Allow", "s3:*", when("StringLike", "aws:UserAgent", "*?"+strings.Repeat("a", 100_000)+"b*")))},
		ContextEntries:  []types.ContextEntry{{ContextKeyName: new("aws:UserAgent"), ContextKeyValues: []string{strings.Repeat("a", 500_000)}}},
	}))

	err := r.cluster.Nodes[0].Admin.Stream(ctx, "DELETE", "/v1/accounts/"+r.account+"?force=true", nil, func(admin.Progress) {})
	if err == nil || !strings.Contains(err.Error(), "first account") {
		t.Errorf("deleting the first account: %v", err)
	}
}

func TestTheStatusWarnsUntilTheCurrentBackupKeyIsTested(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 1)
	for i, key := range []archive.Key{newKey(t, c), newKey(t, c)} {
		err := c.Nodes[0].Admin.Do(t.Context(), "POST", "/v1/backup/tested", admin.BackupRecipient{Recipient: key.Recipient()}, nil)
		if untested := must(c.Nodes[0].Status()).UntestedKey; err != nil || untested != (i == 0) {
			t.Errorf("after a test of key %d: %t, %v", i, untested, err)
		}
	}
}
