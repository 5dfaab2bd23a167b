//go:build system && clients

package test

import (
	"os"
	"path/filepath"
	"testing"
)

// terraformDir is where `make clients` installs Terraform and its AWS provider.
const terraformDir = "../.tools/terraform"

// TestTerraformAutoScaling has the real Terraform create, change and destroy groups.
func TestTerraformAutoScaling(t *testing.T) {
	terraformedInstances(t, "scaling.tf", "cooldown=60", "cooldown=90")
}

// TestTerraformLoadBalancers has it do the same with network load balancers.
func TestTerraformLoadBalancers(t *testing.T) {
	terraformedInstances(t, "balancing.tf", "port=80", "port=81")
}

// TestTerraformCompute has it do the same with instances, volumes, snapshots and images.
func TestTerraformCompute(t *testing.T) {
	terraformedInstances(t, "compute.tf", "round=1", "round=2")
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
func TestTerraformLifecyclePolicies(t *testing.T) {
	c := form(t, 3)
	_, k := tenant(t, c.Nodes[0], "terraform")
	terraformed(t, append(k.env(), "AWS_ENDPOINT_URL="+c.Nodes[1].Endpoint()), "lifecycle.tf", "keep=14", "keep=7")
}

// TestTerraformRetentionRules has it do the same with rules of the recycle bin.
func TestTerraformRetentionRules(t *testing.T) {
	c := form(t, 3)
	_, k := tenant(t, c.Nodes[0], "terraform")
	terraformed(t, append(k.env(), "AWS_ENDPOINT_URL="+c.Nodes[1].Endpoint()), "recyclebin.tf", "days=14", "days=7")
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
