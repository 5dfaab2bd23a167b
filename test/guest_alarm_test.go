//go:build system

package test

import (
	"strings"
	"testing"

	"hive/test/rig"
)

// alarm makes an alarm on an instance with one action, and lets it go off.
func (l *lab) alarm(t *testing.T, id, action string) {
	t.Helper()
	n := l.Nodes[0]
	awsCLI(t, n, l.k, "cloudwatch", "put-metric-alarm", "--alarm-name", action, "--namespace", "AWS/EC2", "--metric-name", "StatusCheckFailed",
		"--dimensions", "Name=InstanceId,Value="+id, "--statistic", "Maximum", "--period", "60", "--evaluation-periods", "10", "--threshold", "1",
		"--comparison-operator", "GreaterThanOrEqualToThreshold", "--alarm-actions", "arn:aws:automate:"+rig.Region+":ec2:"+action)
	awsCLI(t, n, l.k, "cloudwatch", "set-alarm-state", "--alarm-name", action, "--state-value", "ALARM", "--state-reason", "drill")
}

// alarmsAct checks that alarms reboot and recover an instance.
func alarmsAct(t *testing.T, l *lab) {
	for _, action := range []string{"reboot", "recover"} {
		before := strings.TrimSpace(l.on(t, l.b.id, bootID))
		l.alarm(t, l.b.id, action)
		l.waitSh(t, l.b.id, "another boot by "+action, `[ "$(`+bootID+`)" != "`+before+`" ]`)
	}
	l.running(t, l.b.id)
}
