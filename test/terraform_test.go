//go:build system && clients

package test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// terraformDir is where `make clients` installs Terraform and its AWS provider.
const terraformDir = "../.tools/terraform"

// TestTerraformAutoScaling has the real Terraform create, change and destroy groups.
//
//hive:test clients 3m terraform
func TestTerraformAutoScaling(t *testing.T) {
	terraformedInstances(t, "scaling.tf", "cooldown=60", "cooldown=90")
}

// TestTerraformLoadBalancers has it do the same with network load balancers.
//
//hive:test clients 3m terraform
func TestTerraformLoadBalancers(t *testing.T) {
	terraformedInstances(t, "balancing.tf", "port=80", "port=81")
}

// TestTerraformCompute has it do the same with instances, volumes, snapshots and images.
//
//hive:test clients 3m terraform
func TestTerraformCompute(t *testing.T) {
	terraformedInstances(t, "compute.tf", "round=1", "round=2")
}

// TestTerraformImages looks images up by their publishers' identities, and configures their roots as /dev/xvda.
//
//hive:test clients 3m terraform
func TestTerraformImages(t *testing.T) {
	l := newLab(t, 3)
	n := l.Nodes[0]
	disk, _ := useEmptyImageMirror(t, n)
	for _, name := range []string{"debian:12", "ubuntu:24.04"} {
		must(t, second(hive(t, "image", "pull", name, "--arch", "x86_64", "--hive-dir", n.Dir)))
	}
	image := l.importImage(t, n, disk, "imported", "legacy-bios")
	must(t, second(hive(t, "image", "alias", "set", "/aws/service/canonical/imported", image, "--hive-dir", n.Dir)))
	terraformed(t, append(l.k.env(), "AWS_ENDPOINT_URL="+n.Endpoint(), "TF_VAR_image="+image), "images.tf", "size=20")
}

// terraformedInstances is like terraformed, where instances can run.
func terraformedInstances(t *testing.T, name string, variables ...string) {
	t.Helper()
	l := newLab(t, 3)
	file := filepath.Join(l.dir, "empty.raw")
	must(t, os.WriteFile(file, emptyDisk(), 0o600))
	image := l.importImage(t, l.Nodes[0], file, "empty", "legacy-bios")
	terraformed(t, append(l.k.env(), "AWS_ENDPOINT_URL="+l.Nodes[1].Endpoint(), "TF_VAR_image="+image), name, variables...)
}

// TestTerraformLifecyclePolicies has it do the same with lifecycle policies.
//
//hive:test clients 2m terraform
func TestTerraformLifecyclePolicies(t *testing.T) {
	c := form(t, 3)
	_, k := tenant(t, c.Nodes[0], "terraform")
	terraformed(t, append(k.env(), "AWS_ENDPOINT_URL="+c.Nodes[1].Endpoint()), "lifecycle.tf", "keep=14", "keep=7")
}

// TestTerraformRetentionRules has it do the same with rules of the recycle bin.
//
//hive:test clients 2m terraform
func TestTerraformRetentionRules(t *testing.T) {
	c := form(t, 3)
	_, k := tenant(t, c.Nodes[0], "terraform")
	terraformed(t, append(k.env(), "AWS_ENDPOINT_URL="+c.Nodes[1].Endpoint()), "recyclebin.tf", "days=14", "days=7")
}

// TestTerraformBucketWithDevEnv uses only what `hive dev env` prints, on hosts with and without *.localhost.
//
//hive:test clients 2m terraform
func TestTerraformBucketWithDevEnv(t *testing.T) {
	installed, err := filepath.Abs(terraformDir)
	must(t, err)
	dir := shortDir(t)
	env := []string{
		"HIVE=" + program(t), "HIVE_DEV_DIR=" + dir + "/dev", "HOME=" + dir, "TF=" + installed,
		"CHECKPOINT_DISABLE=1", "AWS_EC2_METADATA_DISABLED=true", "no_proxy=*",
	}
	out, err := command(t, env, "unshare", "--net", "--mount", "bash", "-euxo", "pipefail", "-c", `
		ip link set lo up
		cp testdata/terraform/bucket.tf ~; cd ~
		echo '127.0.0.1 localhost' >hosts; mount --bind hosts /etc/hosts
		echo 'nameserver 127.0.0.1' >resolv.conf; mount --bind resolv.conf /etc/resolv.conf
		trap 'jobs -p | xargs -r kill; "$HIVE" dev stop --delete' EXIT
		sudo() { "$@"; }
		cycle() {
			eval "$("$HIVE" dev env 2>advice)"
			test "$AWS_ENDPOINT_URL" = "$1"
			if grep /etc/hosts advice; then exit 1; fi
			"$TF/bin/terraform" apply -no-color -auto-approve
			"$TF/bin/terraform" plan -no-color -detailed-exitcode
			"$TF/bin/terraform" destroy -no-color -auto-approve
		}
		"$HIVE" dev start --nodes 1
		"$TF/bin/terraform" init -no-color -plugin-dir="$TF/plugins"
		eval "$("$HIVE" dev env 2>&1 | grep /etc/hosts)"
		cycle http://127.0.1.1:9999

		/usr/sbin/dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file --no-resolv \
			--address=/localhost/127.0.0.1 --local=/localhost/ &
		until getent hosts s3.localhost; do sleep 0.1; done
		cycle http://s3.localhost:9999`)
	must(t, err)
	if strings.Count(out, "Resources: 1 added") != 2 {
		t.Errorf("the bucket was not created twice:\n%s", out)
	}
}

// terraformed applies a configuration with each of the variables, and destroys it. After each change Terraform must find nothing left to do.
func terraformed(t *testing.T, env []string, name string, variables ...string) {
	t.Helper()
	dir := t.TempDir()
	config, err := os.ReadFile("testdata/terraform/" + name)
	must(t, err)
	must(t, os.WriteFile(dir+"/main.tf", config, 0o600))
	env = append(env, "TF_IN_AUTOMATION=1", "CHECKPOINT_DISABLE=1")
	installed, err := filepath.Abs(terraformDir)
	must(t, err)
	terraform := func(args ...string) {
		t.Helper()
		out, err := command(t, env, append([]string{installed + "/bin/terraform", "-chdir=" + dir}, args...)...)
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	terraform("init", "-no-color", "-plugin-dir="+installed+"/plugins")
	for _, variable := range variables {
		terraform("apply", "-no-color", "-auto-approve", "-var="+variable)
		terraform("plan", "-no-color", "-detailed-exitcode", "-var="+variable) // a difference is an error
	}
	terraform("destroy", "-no-color", "-auto-approve")
}
