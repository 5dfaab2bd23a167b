//go:build system && clients

package test

import (
	"runtime"
	"strings"
	"testing"
)

// TestContainersFormACluster runs the container image with Podman. Three containers with only environment variables and
// volumes form a cluster, and new containers on the same volumes still have its data.
//
//hive:test packages 2m podman
func TestContainersFormACluster(t *testing.T) {
	t.Parallel()
	k := key{"AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"}
	env := append(k.env(), "HIVE="+program(t), "HOME="+shortDir(t), "ARCH="+runtime.GOARCH)
	out, err := alone(t, env, `../packaging/image.sh ~/image.tar 1.2.3 "$ARCH" "$HIVE"
		podman() {
			command podman --root ~/root --runroot ~/run --tmpdir ~/tmp --storage-driver vfs --runtime runc \
				--cgroup-manager cgroupfs --events-backend none "$@"
		}
		trap 'podman rm --all --force' EXIT
		podman pull --quiet docker-archive:$HOME/image.tar && podman rmi localhost/hive:1.2.3
		podman load --quiet --input ~/image.tar
		node() {
			podman run --detach --pull never --name node$1 --network host --read-only --cap-drop all \
				--ulimit nofile=4096:4096 --ulimit nproc=4096:4096 \
				--log-driver k8s-file -v node$1:/var/lib/hive -v join:/run/hive-join -e HIVE_TOKEN_FILE=/run/hive-join/token \
				-e HIVE_REGION=$AWS_DEFAULT_REGION -e HIVE_NODE=node$1 -e HIVE_BIND=127.0.0.$1 "${@:2}" localhost/hive:1.2.3
		}
		up() {
			node 3 -e HIVE_HOST=127.0.0.1
			node 2 -e HIVE_HOST=127.0.0.1
			node 1 -e HIVE_NODES=3 -e HIVE_ACCESS_KEY=$AWS_ACCESS_KEY_ID -e HIVE_SECRET_KEY=$AWS_SECRET_ACCESS_KEY
			for i in 1 2 3; do
				curl -fs --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.$i:9999/-/ready || ! podman logs node$i
			done
		}
		up
		podman cp node1:/var/lib/hive/ca.pem ~/ca.pem
		s3() { aws --endpoint-url https://127.0.0.$1:9999 --ca-bundle ~/ca.pem s3 "${@:2}"; }
		s3 1 mb s3://kept
		echo survives-its-container | s3 2 cp - s3://kept/object
		podman exec node2 hive status
		podman stop --all --time 60
		test "$(podman inspect --type container --format '{{.State.ExitCode}}' node1)" = 0
		podman logs node1
		podman rm --all
		up
		s3 3 cp s3://kept/object -`)
	must(t, err)
	if !strings.Contains(out, "survives-its-container") || strings.Contains(out, "EXAMPLEKEY") {
		t.Errorf("the object is missing, or the secret key was logged:\n%s", out)
	}
}
