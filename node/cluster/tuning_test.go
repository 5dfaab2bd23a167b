package cluster

import (
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"testing"
)

func TestSettingsAreSetAndTold(t *testing.T) {
	var have Tuning
	for _, s := range [][2]string{
		{"throttle.ec2:RunInstances", "5/20"}, {"throttle.ec2:*", "0.5"}, {"throttle.*", "100/200"}, {"audit.days", "30"},
		{"api.https-only", "true"}, {"placement.auto-rebalance", "true"}, {"placement.repair-rate", "200"},
		{"endpoint.name", "Cloud.Example.com."}, {"endpoint.address", "192.0.2.10"},
		{"images.mirror", "http://mirror/images"}, {"instances.cpu-baseline", "x86-64-v3"}, {"instances.lease", "30s"},
		{"instances.guest-integration", "true"}, {"index.replicas", "5"}, {"index.split-keys", "16"},
		{"network.underlay-mtu", "1500"}, {"instances.shutdown-timeout", "5m"},
		{"audit.keep", "1000"}, {"instances.other-zones", "true"}, {"instances.restart-after", "10m"}, {"nats.url", "nats://u:p@host:4222"}, {"smtp.from", "a@example.com"}, {"smtp.url", "smtps://u:p@host"}, {"sts.issuer", "https://id.example.com:9999"}, {"throttle.*", ""}, {"volumes.replace-after", "1h"}, {"traces.url", "http://collector:4318/v1/traces"}, {"traces.percent", "2.5"},
		{"network.reachable", "10.1.2.3/16, 192.168.4.0/24"}, {"network.encrypted", "true"}, {"network.driver", "openvswitch"}, {"s3.day", "10s"}, {"s3.acls", "true"},
		{"s3.accept-us-east-1", "true"}, {"s3.replication", "50"}, {"zones.count", "3"}, {"placement.replace-after", "0"},
	} {
		if err := have.Set(s[0], s[1]); err != nil {
			t.Fatal(err)
		}
	}
	if got := fmt.Sprint(have.Settings()); got != "[[acm.acme ] [api.https-only true] [audit.days 30] [audit.keep 1000] [endpoint.address 192.0.2.10] [endpoint.name cloud.example.com] [images.mirror http://mirror/images] [index.replicas 5] [index.split-keys 16] [instances.cpu-baseline x86-64-v3] [instances.guest-integration true] [instances.lease 30s] [instances.other-zones true] [instances.restart-after 10m0s] [instances.shutdown-timeout 5m0s] [nats.url nats://u:p@host:4222] [network.driver openvswitch] [network.encrypted true] [network.reachable 10.1.0.0/16,192.168.4.0/24] [network.underlay-mtu 1500] [placement.auto-rebalance true] [placement.repair-rate 200] [placement.replace-after 0] [route53.external-checks ] [s3.accept-us-east-1 true] [s3.acls true] [s3.day 10s] [s3.replication 50] [smtp.from a@example.com] [smtp.url smtps://u:p@host] [sts.issuer https://id.example.com:9999] [traces.percent 2.5] [traces.url http://collector:4318] [volumes.replace-after 1h0m0s] [zones.count 3] [throttle.ec2:* 0.5/1] [throttle.ec2:RunInstances 5/20]]" {
		t.Error(got)
	}
	for op, want := range map[string]Rate{"RunInstances": {5, 20}, "StopInstances": {0.5, 1}} {
		if got, ok := have.Limit("ec2", op); !ok || got != want {
			t.Errorf("%s: %v", op, got)
		}
	}
	if _, ok := have.Limit("iam", "CreateUser"); ok {
		t.Error("a limit where none is set")
	}
}

func TestASettingThatCannotBeIsRefusedAndChangesNothing(t *testing.T) {
	for _, s := range [][2]string{
		{"nonsense", "1"}, {"throttle.", "1/1"}, {"throttle.ec2", "1/1"}, {"throttle.*", "0/1"}, {"throttle.*", "NaN"}, {"throttle.*", "1/0"},
		{"api.https-only", "yes"},
		{"audit.days", "-1"}, {"audit.days", "x"}, {"audit.keep", "1e9"}, {"smtp.url", "host:25"}, {"smtp.from", "A <a@example.com>"}, {"nats.url", "http://h"}, {"nats.url", "nats://"},
		{"network.reachable", "10.0.0.0/7"}, {"network.reachable", "0.0.0.0/0"}, {"network.reachable", "169.254.0.0/16"}, {"network.reachable", "10.1.0.0/16,"},
		{"network.underlay-mtu", "576"}, {"network.underlay-mtu", "jumbo"},
		{"network.encrypted", "yes"}, {"network.driver", "ovs"}, {"network.reachable", "127.0.0.0/8"}, {"network.reachable", "10.0.0.1"}, {"network.reachable", "fd00::/8"}, {"network.reachable", "8.8.8.0/24"},
		{"endpoint.name", "cloud"}, {"endpoint.name", "https://a.example"}, {"endpoint.name", "192.0.2.1"},
		{"endpoint.name", "*.a.example"}, {"endpoint.name", "."}, {"endpoint.address", "192.0.2.10/24"},
		{"endpoint.address", "127.0.0.1"}, {"endpoint.address", "224.0.0.1"}, {"endpoint.address", "2001:db8::1"},
		{"instances.cpu-baseline", "max,+avx"}, {"instances.lease", "9s"}, {"instances.lease", "2h"}, {"zones.count", "7"},
		{"instances.guest-integration", "on"}, {"instances.shutdown-timeout", "0"}, {"instances.shutdown-timeout", "11m"},
		{"placement.auto-rebalance", "yes"}, {"placement.repair-rate", "0"}, {"placement.repair-rate", "fast"},
		{"instances.other-zones", "yes"}, {"instances.restart-after", "0"}, {"placement.replace-after", "never"}, {"placement.replace-after", "1ms"}, {"s3.acls", "yes"}, {"volumes.replace-after", "0"}, {"traces.url", "collector:4318"}, {"traces.url", "http://u:p@h"}, {"traces.url", "http://h?x"}, {"traces.percent", "0"}, {"traces.percent", "NaN"}, {"traces.percent", "101"}, {"s3.replication", "0.5"}, {"s3.day", "25h"}, {"s3.day", "1"}, {"sts.issuer", "http://h"}, {"sts.issuer", "https://"}, {"sts.issuer", "https://:1"}, {"sts.issuer", "https://h/"}, {"sts.issuer", "https://u@h"}, {"sts.issuer", "https://h?q"},
	} {
		var have Tuning
		if err := have.Set(s[0], s[1]); !errors.Is(err, ErrBadInput) {
			t.Errorf("%v: %v", s, err)
		}
		if len(have.Throttle) > 0 || have.AuditDays != 0 || have.AuditKeep != 0 || have.NATSURL != "" || have.Issuer != "" || have.Encrypted || have.Reachable != nil {
			t.Errorf("%v: changed to %+v", s, have)
		}
	}
}

func TestSettingsThatNodesWouldNotBelieveAreNeverSigned(t *testing.T) {
	_, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	b := NewBundle("c-0123abcd", 1, 1, nil)
	b.Tuning.Throttle = map[string]Rate{} // decoded as nil
	if _, err := b.Sign(private); !errors.Is(err, ErrBadSignature) {
		t.Errorf("signed: %v", err)
	}
	for _, s := range [][2]string{{"throttle.*", "0.0001/2"}, {"throttle.*", "1e-7/2"}, {"throttle.*", "123456.789/2"}, {"throttle.*", ""}, {"nats.url", "nats://a&b:p@h:1"}} {
		if err := b.Tuning.Set(s[0], s[1]); err != nil {
			t.Fatal(err)
		}
		if _, err := b.Sign(private); err != nil {
			t.Errorf("%v: %v", s, err)
		}
	}
}
