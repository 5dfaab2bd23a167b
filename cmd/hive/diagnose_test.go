package main

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hive/node/cluster"
)

func TestFlagsMayFollowArguments(t *testing.T) {
	app := newApp()
	for in, want := range map[string]string{
		"hive raft promote node2 --yes":                  "hive raft promote --yes node2",
		"hive raft promote node2 --hive-dir d -o json":   "hive raft promote --hive-dir d -o json node2",
		"hive raft promote node2 --hive-dir=d":           "hive raft promote --hive-dir=d node2",
		"hive dev logs node1 -f":                         "hive dev logs -f node1",
		"hive dev logs node1 -- -f":                      "hive dev logs -- node1 -f",
		"hive dev logs node1 --generate-bash-completion": "hive dev logs node1 --generate-bash-completion",
		"hive aws s3 ls --yes":                           "hive aws s3 ls --yes",
		"hive raft nosuch --yes":                         "hive raft nosuch --yes",
		"hive status --hive-dir":                         "hive status --hive-dir",
	} {
		if got := strings.Join(flagsFirst(app.Commands, strings.Fields(in)), " "); got != want {
			t.Errorf("%s\n got %s\nwant %s", in, got, want)
		}
	}
}

func TestAPortInUseNamesItsProcess(t *testing.T) {
	const ip = "127.9.8.7"
	l, err := net.Listen("tcp", net.JoinHostPort(ip, cluster.APIPort))
	if err != nil {
		t.Fatal(err)
	}
	err = checkPorts(ip)
	if want := fmt.Sprintf("port 9999 of %s is in use by process %d (", ip, os.Getpid()); err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("error %v, want %s…", err, want)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if err := checkPorts(ip); err != nil {
		t.Errorf("free ports: %v", err)
	}
}

func TestAFollowedLogLosesNoLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	f := follower{path: path}
	var got []string
	step := func(write string) {
		t.Helper()
		file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := file.WriteString(write); err != nil {
			t.Fatal(err)
		}
		if err := file.Close(); err != nil {
			t.Fatal(err)
		}
		if err := f.next(func(l string) { got = append(got, l) }); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.next(nil); err != nil {
		t.Fatalf("a log that is not there: %v", err)
	}
	step("a\nb\nc")
	step("1\n")
	step("")
	step("d\n")
	if err := os.Truncate(path, 0); err != nil {
		t.Fatal(err)
	}
	step("e\n")
	if want := []string{"a", "b", "c1", "d", "e"}; !slices.Equal(got, want) {
		t.Errorf("lines %q, want %q", got, want)
	}
	last, err := lastLines(path, 0, 1)
	if err != nil || !slices.Equal(last, []string{"e"}) {
		t.Errorf("last line %q, %v", last, err)
	}
}

func TestAFollowedLogGoesOnOverARotation(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(olderLog(path), "a\n")
	write(path, "b\n")
	f := followLog(path)
	var got []string
	read := func() {
		t.Helper()
		if err := f.next(func(l string) { got = append(got, l) }); err != nil {
			t.Fatal(err)
		}
	}
	read()
	write(path, "b\nc\n") // appended after the last read, and then rotated
	if err := os.Rename(path, olderLog(path)); err != nil {
		t.Fatal(err)
	}
	write(path, "d is a longer file\n")
	read()
	read()
	if want := []string{"a", "b", "c", "d is a longer file"}; !slices.Equal(got, want) {
		t.Errorf("lines %q, want %q", got, want)
	}
}

func TestOldClientsAreKnownByTheirVersion(t *testing.T) {
	for version, want := range map[string]string{
		"aws-cli/2.9.19 Python/3.11.2 Linux/6.1 source/x86_64 prompt/off\n": "2.9.19",
		"aws-cli/2.13.0 Python/3.11.4 Linux/6.1":                            "",
		"aws-cli/2.31.1 Python/3.13":                                        "",
		"aws-cli/1.28.85 Python/3.8":                                        "1.28.85",
		"aws-cli/1.29.0 Python/3.8":                                         "",
		"another program":                                                   "",
	} {
		if got := ignoresEndpoint(version); got != want {
			t.Errorf("%s: %q, want %q", version, got, want)
		}
	}
}

func TestATailKeepsTheLastLines(t *testing.T) {
	for n := range 5 {
		tl := tail{n: n}
		var all []string
		for i := range 20 {
			l := fmt.Sprint(i)
			all = append(all, l)
			tl.add(l)
			want := all
			if n > 0 && len(all) > n {
				want = all[len(all)-n:]
			}
			if !slices.Equal(tl.last(), want) {
				t.Fatalf("tail of %d after %d lines: %q, want %q", n, i+1, tl.last(), want)
			}
		}
	}
}

func TestExportsSurviveAShell(t *testing.T) {
	e := awsEnv{endpoint: "http://127.0.1.1:9999", accessKey: "AKIA", secretKey: "a/b+c'd $x", region: "eu-west-1", ca: "/tmp/a b/ca.pem"}
	got := e.exports("")
	for _, want := range []string{
		"export AWS_ENDPOINT_URL=http://127.0.1.1:9999\n", `export AWS_SECRET_ACCESS_KEY='a/b+c'\''d $x'` + "\n", "export AWS_CA_BUNDLE='/tmp/a b/ca.pem'\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}

func TestErrorsAreJSONWhenAskedFor(t *testing.T) {
	var out, err bytes.Buffer
	if code := run(t.Context(), strings.Fields("hive nosuch --output json"), nil, &out, &err); code != exitUsage {
		t.Errorf("exit code %d", code)
	}
	if got := err.String(); !strings.HasPrefix(got, `{"error":"unknown command`) || strings.Count(got, "\n") != 1 {
		t.Errorf("stderr %q", got)
	}
}
