package node_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	logs "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"hive/node/cluster"
	"hive/node/testcluster"
)

func logClient(n *testcluster.Node, user aws.CredentialsProvider) *logs.Client {
	at := aws.String("http://" + net.JoinHostPort(n.IP, cluster.APIPort))
	return logs.NewFromConfig(aws.Config{Region: testcluster.Region, BaseEndpoint: at, Credentials: user})
}

// createLog creates the group "app" with one event in its stream "web".
func createLog(t *testing.T, client *logs.Client, key *string) {
	t.Helper()
	must(client.CreateLogGroup(t.Context(), &logs.CreateLogGroupInput{LogGroupName: aws.String("app"), KmsKeyId: key, Tags: attributes{"team": "shop"}}))
	must(client.CreateLogStream(t.Context(), &logs.CreateLogStreamInput{LogGroupName: aws.String("app"), LogStreamName: aws.String("web")}))
	must(putLog(t, client))
}

func putLog(t *testing.T, client *logs.Client) (any, error) {
	return client.PutLogEvents(t.Context(), &logs.PutLogEventsInput{
		LogGroupName: aws.String("app"), LogStreamName: aws.String("web"),
		LogEvents: []types.InputLogEvent{{Timestamp: aws.Int64(time.Now().UnixMilli()), Message: aws.String("hunter2")}},
	})
}

func TestPoliciesAndKeysGuardALogGroupHoweverItIsNamed(t *testing.T) {
	t.Parallel()
	r, ctx := startAccess(t), t.Context()
	root, arn := logs.NewFromConfig(r.root), "arn:aws:logs:"+r.root.Region+":"+r.account+":log-group:app"
	createLog(t, root, r.key)
	on := func(effect, resource string) string {
		return strings.Replace(statement(effect, "logs:*"), `"Resource":"*"`, `"Resource":"`+resource+`"`, 1)
	}
	read := func(who aws.Config, identifier string) (any, error) {
		return logs.NewFromConfig(who).FilterLogEvents(ctx, &logs.FilterLogEventsInput{LogGroupIdentifier: &identifier})
	}
	denied := r.fails("AccessDeniedException")
	for _, identifier := range []string{"app", arn} {
		for _, resource := range []string{arn, arn + ":*"} {
			r.ok(read(r.user(on("Allow", resource)), identifier))
			denied(read(r.user(on("Allow", "*"), on("Deny", resource)), identifier))
		}
		denied(read(r.except("logs:*", when("StringEquals", "aws:ResourceTag/team", "shop")), identifier))
	}
	writer := r.user(on("Allow", arn+":log-stream:web"))
	r.ok(putLog(t, logs.NewFromConfig(writer)))
	denied(read(writer, "app"))
	denied(putLog(t, logs.NewFromConfig(r.user(on("Allow", arn+":log-stream:db")))))

	open := policyWith(statement("Allow", "logs:*", `"Principal":"*"`))
	r.ok(root.PutResourcePolicy(ctx, &logs.PutResourcePolicyInput{PolicyName: aws.String("open"), PolicyDocument: open}))
	nobody := r.user(statement("Allow", "logs:PutResourcePolicy"))
	denied(read(nobody, "app"))
	denied(putLog(t, logs.NewFromConfig(nobody)))

	closed := policyWith(statement("Deny", "logs:*", `"Principal":"*"`))
	r.ok(root.PutResourcePolicy(ctx, &logs.PutResourcePolicyInput{ResourceArn: &arn, PolicyDocument: closed}))
	denied(read(r.root, "app"))
	r.ok(root.DeleteResourcePolicy(ctx, &logs.DeleteResourcePolicyInput{ResourceArn: &arn}))

	r.ok(r.kms.DisableKey(ctx, &kms.DisableKeyInput{KeyId: r.key}))
	denied(putLog(t, root))
	r.ok(root.DisassociateKmsKey(ctx, &logs.DisassociateKmsKeyInput{LogGroupName: aws.String("app")}))
	r.ok(putLog(t, root))
	denied(read(r.root, "app"))
}
