//go:build system

package test

import (
	"os/exec"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/node/admin"
	"hive/test/rig"
)

func (m *bucketMove) importKey(account string, k key, args ...string) (string, error) {
	args = append([]string{"account", "access-key", "import", account, k.id, "--hive-dir", m.node.Dir}, args...)
	cmd := exec.CommandContext(m.t.Context(), program(m.t), args...)
	cmd.Env, cmd.Stdin = cleanEnv(), strings.NewReader(k.secret+"\r\n")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (m *bucketMove) keepsAccessKeyAndRegion() {
	t, k, users := m.t, key{"old-app", "old secret"}, iamClient(m.node, m.owner)
	m.ok(users.CreateUser(soon(t), &iam.CreateUserInput{UserName: new("app")}))
	allowIn := func(region string) {
		m.ok(users.PutUserPolicy(soon(t), &iam.PutUserPolicyInput{UserName: new("app"), PolicyName: new("p"),
			PolicyDocument: new(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*",` +
				`"Condition":{"StringEquals":{"aws:RequestedRegion":"` + region + `"}}}]}`)}))
	}
	for range 2 {
		m.ok(m.importKey("moved", k, "--user", "app"))
	}
	var other admin.RootKey
	must(t, m.node.Admin().Do(soon(t), "POST", "/v1/accounts", admin.NewAccount{Name: "other"}, &other))
	for words, bad := range map[string]key{
		"already exists": k, "invalid access key ID": {"a/b", k.secret}, "invalid secret key": {"abc", "short"},
	} {
		out, err := m.importKey("other", bad, "--root")
		refused(t, out, err, words)
	}
	stranger := iamClient(m.node, key{other.AccessKey, other.Secret})
	wantCode(t, second(stranger.DeleteAccessKey(soon(t), &iam.DeleteAccessKeyInput{AccessKeyId: &k.id})),
		"ValidationError")

	client := s3Client(m.node, k)
	in := func(region string) func(*s3.Options) { return func(o *s3.Options) { o.Region = region } }
	list := func(region string) error { return second(client.ListBuckets(soon(t), nil, in(region))) }
	allowIn("us-east-1")
	wantCode(t, list("us-east-1"), "AuthorizationHeaderMalformed")
	m.operate("cluster", "settings", "s3.accept-us-east-1=true")
	allowIn(rig.Region)
	waitFor(t, "the setting", func() error { return list("us-east-1") })
	m.ok(client.CreateBucket(soon(t), &s3.CreateBucketInput{Bucket: new("no-location")}, in("us-east-1")))
	wantCode(t, list("us-west-2"), "AuthorizationHeaderMalformed")
	allowIn("us-east-1")
	wantCode(t, list("us-east-1"), "AccessDenied")
	allowIn(rig.Region)

	m.ok(users.UpdateAccessKey(soon(t),
		&iam.UpdateAccessKeyInput{UserName: new("app"), AccessKeyId: &k.id, Status: "Inactive"}))
	wantCode(t, list(rig.Region), "InvalidAccessKeyId")
	if out := m.operate("account", "access-key", "list", "moved"); !strings.Contains(out, "old-app app inactive") {
		t.Errorf("the key is not listed: %s", out)
	}
	m.operate("account", "access-key", "activate", "moved", k.id)
	must(t, list(rig.Region))
	m.ok(users.DeleteAccessKey(soon(t), &iam.DeleteAccessKeyInput{UserName: new("app"), AccessKeyId: &k.id}))
	wantCode(t, list(rig.Region), "InvalidAccessKeyId")
	m.ok(m.importKey("other", k, "--root"))
	m.operate("account", "access-key", "delete", "other", k.id)
	wantCode(t, list(rig.Region), "InvalidAccessKeyId")
	if out := m.operate("audit", "tail", "--once"); strings.Contains(out, k.secret) ||
		!strings.Contains(out, "ImportAccessKey") || !strings.Contains(out, "ImportBucket") {
		t.Errorf("the audit trail lacks the imports or has the secret: %s", out)
	}
}
