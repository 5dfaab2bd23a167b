//go:build system && clients

package test

import (
	"encoding/base64"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/test/rig"
)

var minioRoot = key{"minioadmin", "minioadmin"}

// TestMigrationFromMinIO follows docs/migrate.md.
//
//hive:test clients 2m minio
func TestMigrationFromMinIO(t *testing.T) {
	c, dir := form(t, 1), shortDir(t)
	address := c.Nodes[0].IP + ":19000"
	server := exec.Command("../.tools/minio/bin/minio", "server", "--quiet", "--address", address, dir+"/data")
	server.Env = []string{"HOME=" + dir, "MINIO_BROWSER=off", "MINIO_UPDATE=off", "MINIO_CI_CD=on",
		"MINIO_KMS_SECRET_KEY=key:" + base64.StdEncoding.EncodeToString(noise("kms", 32))}
	must(t, server.Start())
	t.Cleanup(func() {
		must(t, server.Process.Kill())
		must(t, second(server.Process.Wait()))
	})
	m := newBucketMove(t, c, "http://"+address, minioRoot)
	waitFor(t, "MinIO", func() error { return second(m.from.ListBuckets(soon(t), nil)) })
	shell := func(script string) {
		t.Helper()
		sh(t, dir, fmt.Sprintf("export HOME=$PWD PATH=$REPO/.tools/mc/bin:$PATH "+
			"MC_HOST_old=http://minioadmin:minioadmin@%s "+
			"NEW=%s:9999 AWS_CA_BUNDLE=%s\n%s", address, c.Nodes[0].IP, c.CA, script))
	}
	m.fill()
	m.badSourcesLeaveNothing()
	m.survivesFaults()
	m.catchesUp()
	m.keepsUsersWrites()
	m.importsEncryptedObjects(shell)
	m.importsSeveralPages()
	m.importsMinIOUsers(shell, dir)

	m.ok(m.importKey("moved", minioRoot, "--root"))
	m.operate("cluster", "settings", "s3.accept-us-east-1=true")
	writeFile(t, dir+"/file", noise("file", 20<<20))
	shell(`export AWS_ACCESS_KEY_ID=minioadmin AWS_SECRET_ACCESS_KEY=minioadmin
		aws --endpoint-url https://$NEW s3 mb s3://cli
		aws --endpoint-url https://$NEW s3 cp file s3://cli/
		curl -fsS --cacert $AWS_CA_BUNDLE "$(aws --endpoint-url https://$NEW s3 presign s3://cli/file)" | cmp - file
		/usr/bin/python3 $REPO/test/testdata/default_region.py https://$NEW
		cp $AWS_CA_BUNDLE .mc/certs/CAs/
		for scheme in http https; do
			mc alias set new $scheme://$NEW minioadmin minioadmin
			mc mb new/$scheme
			mc cp file new/$scheme/
			mc cat new/$scheme/file | cmp - file
		done
		mc alias set new http://$NEW minioadmin minioadmin
		MC_REGION=us-east-1 mc --debug cp file new/http/chunked 2>trace
		grep -q STREAMING-AWS4-HMAC-SHA256 trace
		[ "$(grep -c /` + rig.Region + `/s3/ trace)" = 0 ]`)
}

func (m *bucketMove) importsEncryptedObjects(shell func(string)) {
	shell("mc mb old/sse-s3 old/sse-kms; mc encrypt set sse-s3 old/sse-s3; mc encrypt set sse-kms key old/sse-kms")
	for _, name := range []string{"sse-s3", "sse-kms"} {
		put(m.t, m.from, name, "small", []byte("secret"))
		m.putParts(name, "big", 5<<20, 9)
		m.run(0, "--final", name)
		if r := m.run(0, "--verify", name); r.Compared != 2 {
			m.t.Errorf("%s: %+v", name, r)
		}
		m.ok(m.to.GetBucketEncryption(soon(m.t), &s3.GetBucketEncryptionInput{Bucket: &name}))
	}
}

// importsSeveralPages has pages end within the versions of a key.
func (m *bucketMove) importsSeveralPages() {
	bucket(m.t, m.from, "many")
	for i := range 1010 {
		put(m.t, m.from, "many", fmt.Sprintf("a b+/%04d", i), nil)
	}
	if r := m.run(0, "many"); r.Copied != 1010 {
		m.t.Errorf("%+v", r)
	}
	m.versioning("many", "Enabled")
	for range 10 {
		put(m.t, m.from, "many", "a b+/0995", nil)
	}
	if r := m.run(0, "--final", "many"); r.Copied != 10 || r.Compared != 1020 || r.Updated+r.Deleted > 0 {
		m.t.Errorf("%+v", r)
	}
}

func (m *bucketMove) importsMinIOUsers(shell func(string), dir string) {
	t := m.t
	for name, statement := range map[string]string{
		"home": `"Effect":"Allow","Action":["s3:GetObject"],"Resource":["arn:aws:s3:::plain/${aws:username}/*"]`,
		"ldap": `"Effect":"Deny","Action":["s3:*"],"Resource":["arn:aws:s3:::*"],` +
			`"Condition":{"StringEquals":{"ldap:user":"x"}}`,
	} {
		writeFile(t, dir+"/"+name, []byte(`{"Version":"2012-10-17","Statement":[{`+statement+`}]}`))
	}
	shell(`for name in home ldap; do mc admin policy create old $name $name; done
		for user in dir boss off odd; do mc admin user add old $user password; done
		mc admin group add old staff dir
		mc admin policy attach old home --group staff
		mc admin policy attach old consoleAdmin --user boss
		mc admin policy attach old ldap --user odd
		mc admin user disable old off
		add() { mc admin user svcacct add old $1 --access-key $2 --secret-key password "${@:3}"; }
		add dir inherits --expiry ` + time.Now().AddDate(0, 0, 7).Format(time.DateOnly) + `
		add boss narrowed --policy home
		add minioadmin of-root
		mc admin cluster iam export old`)
	for range 2 {
		out, err := hive(t, "account", "access-key", "import-minio", "moved", dir+"/old-iam-info.zip",
			"--minio-root", "minioadmin", "--hive-dir", m.node.Dir)
		t.Log(out)
		refused(t, out, err, "1 access key could not be imported", "policy ldap")
	}
	m.ok(m.to.DeleteBucketPolicy(soon(t), &s3.DeleteBucketPolicyInput{Bucket: new("plain")})) // it is public
	for request, want := range map[string]string{
		"dir dir/file": "", "dir new": "AccessDenied", "inherits dir/file": "", "inherits new": "AccessDenied",
		"boss new": "", "narrowed new": "AccessDenied", "of-root new": "",
		"off new": "InvalidAccessKeyId", "odd new": "InvalidAccessKeyId",
	} {
		id, object, _ := strings.Cut(request, " ")
		out, err := s3Client(m.node, key{id, "password"}).GetObject(soon(t),
			&s3.GetObjectInput{Bucket: new("plain"), Key: &object})
		if code(err) != want || (err == nil) != (want == "") {
			t.Errorf("%s: %v, want %q", request, err, want)
		} else if err == nil {
			must(t, out.Body.Close())
		}
	}
	m.ok(s3Client(m.node, key{"boss", "password"}).ListBuckets(soon(t), nil))
	wantCode(t, second(iamClient(m.node, key{"boss", "password"}).ListUsers(soon(t), nil)), "AccessDenied")
}
