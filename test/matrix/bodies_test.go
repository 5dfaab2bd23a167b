//go:build matrix

package matrix

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"hive/test/compat"
	"hive/test/rig"
)

// sizes has the bodies by name. The largest exceeds every client's default part size, at most pyarrow's 10 MiB.
var sizes = map[string]int{"empty": 0, "byte": 1, "parts": 11<<20 + 1}

const bucket = "bodies"

// transfer moves bodies with one scheme. SDKs frame and sign a body differently with and without TLS. The endpoint is
// an IP address, so the bucket is in the path; TestOperations has it in the host name.
type transfer struct {
	*cluster
	scheme string
	dir    string            // has a file for each body
	bodies map[string][]byte // by name
}

// TestBodies uploads and downloads each body in each way that a client has. The Go SDK reads every object too, so a
// client's mistakes in the two directions cannot cancel out.
func TestBodies(t *testing.T) {
	x := transfer{cluster: newCluster(t), scheme: "https", dir: t.TempDir(), bodies: map[string][]byte{}}
	for name, size := range sizes {
		x.bodies[name] = make([]byte, size)
		rand.Read(x.bodies[name])
		must(t, os.WriteFile(filepath.Join(x.dir, name), x.bodies[name], 0o600))
	}
	location := map[string]any{"LocationConstraint": rig.Region}
	x.do(t, x.sdks[0], "CreateBucket", map[string]any{"CreateBucketConfiguration": location})
	arrow := pyarrow(t, x.Nodes[0], x.CA)
	for _, x.scheme = range []string{"http", "https"} {
		for _, by := range x.sdks {
			x.roundTrips(t, by, "bytes", x.putBytes)
			x.roundTrips(t, by, "stream", x.putStream)
			x.roundTrips(t, by, "multipart", x.putParts)
			if _, ok := by.library.(*compat.Driver); ok { // the Go SDK's upload manager is a separate module
				x.roundTrips(t, by, "managed", x.putManaged)
			}
		}
		x.roundTrips(t, arrow, "managed", x.putManaged)
		t.Run(x.scheme+"/cli", x.copyByCLI)
	}
}

// upload stores the body of that name, with the test's name as its key.
type upload func(t *testing.T, by *client, name string)

func (x transfer) roundTrips(t *testing.T, by *client, way string, put upload) {
	for name := range sizes {
		t.Run(strings.Join([]string{x.scheme, by.name, way, name}, "/"), func(t *testing.T) {
			put(t, by, name)
			x.checkBody(t, by, t.Name(), name)
			x.checkStored(t, t.Name(), name, way == "multipart" || way == "managed")
		})
	}
}

func (x transfer) call(by *client, op string, params map[string]any) compat.Call {
	params = maps.Clone(params)
	params["Bucket"] = bucket
	return compat.Call{
		Endpoint: x.endpoint(by.node), Region: rig.Region, As: compat.Credentials{ID: x.AccessKey, Secret: x.Secret},
		Service: "s3", Op: op, Params: params,
	}
}

func (x transfer) endpoint(n *rig.Node) string { return x.scheme + "://" + n.IP + ":9999" }

func (x transfer) do(t *testing.T, by *client, op string, params map[string]any) map[string]any {
	t.Helper()
	answer, err := by.library.Do(t.Context(), x.call(by, op, params))
	if err != nil {
		t.Fatalf("%s by %s: %v", op, by.name, err)
	}
	return answer
}

func (x transfer) open(t *testing.T, name string) *os.File {
	file, err := os.Open(filepath.Join(x.dir, name))
	must(t, err)
	t.Cleanup(func() { must(t, file.Close()) })
	return file
}

func blob(raw []byte) string { return base64.StdEncoding.EncodeToString(raw) }

func (x transfer) putBytes(t *testing.T, by *client, name string) {
	x.do(t, by, "PutObject", map[string]any{"Key": t.Name(), "Body": blob(x.bodies[name])})
}

func (x transfer) putStream(t *testing.T, by *client, name string) {
	x.do(t, by, "PutObject", map[string]any{"Key": t.Name(), "Body": x.open(t, name)})
}

func (x transfer) putManaged(t *testing.T, by *client, name string) {
	call := x.call(by, "", map[string]any{"Key": t.Name(), "Body": x.open(t, name)})
	must(t, by.library.(*compat.Driver).Upload(t.Context(), call))
}

func (x transfer) putParts(t *testing.T, by *client, name string) {
	chunks := slices.Collect(slices.Chunk(x.bodies[name], 5<<20))
	if len(chunks) == 0 {
		chunks = [][]byte{nil}
	}
	id := x.do(t, by, "CreateMultipartUpload", map[string]any{"Key": t.Name()})["UploadId"]
	var parts []any
	for i, chunk := range chunks {
		number := json.Number(fmt.Sprint(i + 1))
		part := x.do(t, by, "UploadPart",
			map[string]any{"Key": t.Name(), "UploadId": id, "PartNumber": number, "Body": blob(chunk)})
		parts = append(parts, map[string]any{"PartNumber": number, "ETag": part["ETag"]})
	}
	x.do(t, by, "CompleteMultipartUpload",
		map[string]any{"Key": t.Name(), "UploadId": id, "MultipartUpload": map[string]any{"Parts": parts}})
}

// copyByCLI copies all bodies with one command in each direction, because the CLI takes a second to start.
func (x transfer) copyByCLI(t *testing.T) {
	remote, back := "s3://"+bucket+"/"+t.Name(), t.TempDir()
	for _, paths := range [][2]string{{x.dir, remote}, {remote, back}} {
		cmd := exec.CommandContext(t.Context(), built(t, ".tools/matrix/bin/aws"),
			"--endpoint-url", x.endpoint(x.Nodes[0]), "s3", "cp", "--recursive", "--no-progress", paths[0], paths[1])
		cmd.Env = append(compat.Environ(), "AWS_ACCESS_KEY_ID="+x.AccessKey, "AWS_SECRET_ACCESS_KEY="+x.Secret,
			"AWS_REGION="+rig.Region, "AWS_CA_BUNDLE="+x.CA)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
	}
	for name, want := range x.bodies {
		got, err := os.ReadFile(filepath.Join(back, name))
		must(t, err)
		if !bytes.Equal(got, want) {
			t.Errorf("%s: the %d downloaded bytes differ from the %d uploaded", name, len(got), len(want))
		}
		x.checkStored(t, t.Name()+"/"+name, name, true)
	}
}

func (x transfer) checkBody(t *testing.T, by *client, key, name string) map[string]any {
	t.Helper()
	object := x.do(t, by, "GetObject", map[string]any{"Key": key})
	if object["Body"] != blob(x.bodies[name]) {
		t.Errorf("%s: %s downloads other bytes than were uploaded", key, by.name)
	}
	return object
}

var severalParts = regexp.MustCompile(`-[2-9]"$`)

func (x transfer) checkStored(t *testing.T, key, name string, split bool) {
	t.Helper()
	object := x.checkBody(t, x.sdks[0], key, name)
	if encoding := object["ContentEncoding"]; encoding != nil {
		t.Errorf("%s has the Content-Encoding %q of its upload", key, encoding)
	}
	if etag := fmt.Sprint(object["ETag"]); split && name == "parts" && !severalParts.MatchString(etag) {
		t.Errorf("%s has the ETag %s, want one of several parts", key, etag)
	}
}
