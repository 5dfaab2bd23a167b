//go:build system && nightly

package test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/test/guest"
	"hive/test/rig"
)

// TestKubernetes runs AWS's controllers against Hive. Only the worker is a guest, because an emulated control plane is
// too slow. `test/scripts/install.sh kubernetes` installs the programs.
//
//hive:test guests 60m kubernetes
func TestKubernetes(t *testing.T) {
	w := newNetwork(t, 3)
	w.ip("-n %s route del default", w.ns(2)) // the controllers reach only the cluster
	k := newKubernetes(t, newLab(t, 2, w.options), w.addr(2))
	worker := k.launchWorker(t)
	id := *worker.InstanceId
	k.startControlPlane(t, w.ns(2), worker)
	k.await(t, "kubectl get --raw /readyz", "ok")
	k.on(t, id, "/opt/worker.sh")

	t.Log("cloud-provider-aws initializes the node")
	k.await(t, `kubectl get nodes -o 'jsonpath={..providerID} {..labels.node\.kubernetes\.io/instance-type}{..taints}'`,
		"aws:///"+*worker.Placement.AvailabilityZone+"/"+id+" "+string(worker.InstanceType))

	t.Log("the EBS CSI driver gives a pod a volume")
	const apply = `kubectl apply -f "$SCRIPTS/app.yaml" >/dev/null`
	const phase = "kubectl get pod web -o 'jsonpath={.status.phase}'"
	const volumes = "aws ec2 describe-volumes --filters Name=tag-key,Values=CSIVolumeName --query 'Volumes[].State'"
	k.await(t, apply, "")
	k.await(t, phase, "Running")
	k.await(t, volumes, "in-use")

	t.Log("the volume outlives the pod")
	k.run(t, "kubectl delete pod web")
	k.await(t, volumes, "available")
	k.run(t, apply)
	k.await(t, phase, "Running")

	t.Log("the load balancer controller gives it an Ingress")
	const hostname = "kubectl get ingress web -o 'jsonpath={.status..hostname}'"
	k.await(t, hostname+" | grep -c .", "1")
	k.waitSh(t, id, "the page of both pods", `[ "$(curl -fsS -m 20 `+k.run(t, hostname)+` | grep -c started)" = 2 ]`)

	t.Log("the controllers delete what they created")
	k.run(t, "kubectl delete --wait=false ingress/web pod/web pvc/web")
	k.await(t, "kubectl get ingress,pv -o name", "")
	k.await(t, volumes+`; aws elbv2 describe-load-balancers; aws elbv2 describe-target-groups
		aws ec2 describe-security-groups --filters Name=tag-key,Values=elbv2.k8s.aws/cluster`, "")
	k.run(t, "aws ec2 terminate-instances --instance-ids "+id)
	k.gone(t, id)
}

// kubernetes is a lab with the working directory and the environment of the scripts in testdata/kubernetes.
type kubernetes struct {
	*lab
	work string
	env  []string
}

func newKubernetes(t *testing.T, l *lab, api string) *kubernetes {
	repo, err := filepath.Abs("..")
	must(t, err)
	work, tools := shortDir(t), repo+"/.tools"
	k := &kubernetes{lab: l, work: work, env: []string{
		"API=" + api, "TOOLS=" + tools, "SCRIPTS=" + repo + "/test/testdata/kubernetes", "HOME=" + work,
		fmt.Sprintf("PATH=%[1]s/controllers:%[1]s/kubernetes/bin:%[1]s/grpcurl/bin:%s", tools, os.Getenv("PATH")),
		"KUBECONFIG=" + work + "/kubeconfig", "AWS_REGION=" + rig.Region, "AWS_CA_BUNDLE=" + l.CA,
		"AWS_ENDPOINT_URL=" + strings.Replace(l.Nodes[0].Endpoint(), "http:", "https:", 1),
	}}
	k.run(t, `"$SCRIPTS/prepare.sh"`)
	return k
}

func (k *kubernetes) launchWorker(t *testing.T) types.Instance {
	launch := k.integratedLaunch(t, guest.Debian(t))
	launch.TagSpecifications = []types.TagSpecification{{
		ResourceType: types.ResourceTypeInstance,
		Tags:         []types.Tag{{Key: aws.String("kubernetes.io/cluster/lab"), Value: aws.String("owned")}},
	}}
	software, err := os.Open(filepath.Join(k.work, "worker.tar"))
	must(t, err)
	defer software.Close()
	config := fmt.Appendf(nil, "#cloud-config\ndisable_root: false\nssh_genkeytypes: [ed25519]\n"+
		"runcmd:\n- curl -fsS '%s' | tar -xC /\n", k.publish(t, "worker.tar", software))
	return k.describe(t, k.bootCloudInit(t, launch, config))
}

// startControlPlane gives the EBS and load balancer controllers the IAM policies of their projects.
func (k *kubernetes) startControlPlane(t *testing.T, ns string, worker types.Instance) {
	k.run(t, `mkdir -p .aws
		for user in ccm ebs elb; do
			policy=arn:aws:iam::aws:policy/AmazonEC2ReadOnlyAccess
			[ $user = ccm ] || policy=$(aws iam create-policy --policy-name $user --query Policy.Arn \
				--policy-document "file://$TOOLS/controllers/$user-policy.json")
			aws iam create-user --user-name $user
			aws iam attach-user-policy --user-name $user --policy-arn $policy
			key=$(aws iam create-access-key --user-name $user --query 'AccessKey.[AccessKeyId,SecretAccessKey]')
			printf '[%s]\naws_access_key_id=%s\naws_secret_access_key=%s\n' $user $key >>.aws/credentials
		done
		aws ec2 create-tags --tags Key=kubernetes.io/role/internal-elb,Value=1 \
			--resources $(aws ec2 describe-subnets --query 'Subnets[].SubnetId')`)
	cmd := exec.Command("ip", "netns", "exec", ns, "sh", "-c", `exec "$SCRIPTS/control.sh" >control.log 2>&1`)
	cmd.Dir, cmd.Env = k.work, append(append(cleanEnv(), k.env...), "VPC="+*worker.VpcId, "SUBNET="+*worker.SubnetId)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID} // all processes end with the script
	must(t, cmd.Start())
	t.Cleanup(func() {
		must(t, cmd.Process.Kill())
		t.Log("control plane:", cmd.Wait())
	})
}

// try runs a script as the administrator of Kubernetes and of the account.
func (k *kubernetes) try(t *testing.T, script string) (string, error) {
	const aws = `aws() { command aws --endpoint-url "$AWS_ENDPOINT_URL" --output text "$@"; }`
	out, err := command(t, append(k.k.env(), k.env...), "bash", "-ec", aws+"; cd\n"+script)
	return strings.TrimSpace(out), err
}

func (k *kubernetes) run(t *testing.T, script string) string {
	t.Helper()
	out, err := k.try(t, script)
	must(t, err)
	return out
}

// await repeats a script until it prints want.
func (k *kubernetes) await(t *testing.T, script, want string) {
	t.Helper()
	deadline := time.Now().Add(4 * bootPatience)
	for tick := time.Tick(5 * time.Second); ; <-tick {
		got, err := k.try(t, script)
		if err == nil && got == want {
			return
		}
		if time.Now().After(deadline) {
			t.Errorf("%s: got %q, %v; want %q", script, got, err, want)
			t.Fatal(k.try(t, "tail -n 15 *.log; kubectl get events"))
		}
	}
}
