//go:build system && clients

package test

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"hive/test/rig"
)

// TestAnAlarmReachesAMailbox sends through Mailpit, which requires TLS and a password as a provider's server does. The
// subscriber only opens the links in the messages.
//
//hive:test clients 1m mailpit
func TestAnAlarmReachesAMailbox(t *testing.T) {
	for scheme, tls := range map[string]string{"smtp": "--smtp-require-starttls", "smtps": "--smtp-require-tls"} {
		t.Run(scheme, func(t *testing.T) {
			ips, err := rig.Loopback(1)
			must(t, err)
			box := newMailbox(t, ips[0], nil, tls)
			c := form(t, 3, func(o *rig.Options) {
				o.Env = func(int) []string { return []string{"SSL_CERT_FILE=" + box.dir + "/mail.pem"} }
			})
			aws := func(args ...string) string {
				return awsCLI(t, c.Nodes[1], root(c), append(args, "--output=text")...)
			}
			open := func(text string) {
				link := regexp.MustCompile(`https?://\S+`).FindString(text)
				must(t, second(command(t, nil, "curl", "-fsS", "--noproxy", "*", "--cacert", c.CA, link)))
			}
			must(t, second(hive(t, "cluster", "settings", "--hive-dir", c.Nodes[0].Dir,
				"smtp.url="+scheme+"://cloud:p%40ssword@"+box.ip+":1025", "smtp.from=cloud@example.com")))
			topic := aws("sns", "create-topic", "--name=alerts")
			aws("sns", "subscribe", "--topic-arn", topic, "--protocol=email", "--notification-endpoint=oncall@example.com")
			open(box.await(t, "To confirm"))

			aws("cloudwatch", "put-metric-alarm", "--alarm-name=no-orders", "--namespace=Shop", "--metric-name=Orders",
				"--statistic=Sum", "--period=60", "--evaluation-periods=1", "--threshold=1", "--alarm-actions", topic,
				"--comparison-operator=LessThanThreshold", "--treat-missing-data=breaching")
			open(box.await(t, `"AlarmName":"no-orders"`))
			if left := aws("sns", "list-subscriptions"); left != "" {
				t.Errorf("the link to unsubscribe leaves %s", left)
			}
		})
	}
}

// mailbox is an SMTP server that keeps its messages. Its certificate is mail.pem in dir.
type mailbox struct{ dir, ip string }

// newMailbox starts the server within wrap, such as ip netns exec.
func newMailbox(t *testing.T, ip string, wrap []string, flags ...string) mailbox {
	box := mailbox{shortDir(t), ip}
	sh(t, box.dir, "openssl req -x509 -newkey ed25519 -noenc -subj /CN=mail -addext subjectAltName=IP:"+box.ip+
		" -keyout mail.key -out mail.pem")
	argv := slices.Concat(wrap, []string{"../.tools/mailpit/bin/mailpit", "--disable-version-check", "--smtp-disable-rdns",
		"--smtp-strict-rfc-headers", "--listen=" + box.ip + ":8025", "--smtp=" + box.ip + ":1025", "--database=" + box.dir + "/mail.db",
		"--smtp-tls-cert=" + box.dir + "/mail.pem", "--smtp-tls-key=" + box.dir + "/mail.key"}, flags)
	server := exec.Command(argv[0], argv[1:]...)
	server.Env = []string{"MP_SMTP_AUTH=cloud:p@ssword"}
	must(t, server.Start())
	t.Cleanup(func() {
		must(t, server.Process.Kill())
		must(t, second(server.Process.Wait()))
	})
	return box
}

// await returns the decoded text of the latest message, once that has the words.
func (m mailbox) await(t *testing.T, words string) (text string) {
	t.Helper()
	waitFor(t, "a message with "+words, func() (err error) {
		text, err = command(t, nil, "curl", "-fsS", "--noproxy", "*", "http://"+m.ip+":8025/view/latest.txt")
		if err == nil && !strings.Contains(text, words) {
			err = fmt.Errorf("the latest is %q", text)
		}
		return err
	})
	return text
}
