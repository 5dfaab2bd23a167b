package ec2

import (
	"testing"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestInstanceIDsResolveByDefaultOnlyInClustersThatKeepThat(t *testing.T) {
	for _, kept := range []bool{false, true} {
		r := newRig(t)
		r.service.cfg.InstanceIDNames = func(*fsm.View) bool { return kept }
		out, err := r.Client.RunInstances(t.Context(), ec2test.LaunchInput(r.Image(), "t3.micro", 1, 1))
		if err != nil {
			t.Fatal(err)
		}
		if got := *out.Instances[0].PrivateDnsNameOptions.EnableResourceNameDnsARecord; got != kept {
			t.Errorf("A record: %t, want %t", got, kept)
		}
	}
}
