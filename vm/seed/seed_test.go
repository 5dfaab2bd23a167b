package seed

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"hive/fsm"
)

const login = `{"groups":"wheel","name":"freebsd","passwd":"*","ssh_authorized_keys":[%s"KEY"]}`

var configs = map[string]string{
	"":                `{"users":[` + fmt.Sprintf(login, "") + `]}`,
	"#cloud-config\n": `{"users":[` + fmt.Sprintf(login, "") + `]}`,
	"#!/bin/sh\n": `{"runcmd":["/root/user-data"],"users":[` + fmt.Sprintf(login, "") + `],"write_files":[` +
		`{"content":"IyEvYmluL3NoCg==","encoding":"b64","path":"/root/user-data","permissions":"0700"}]}`,
	"\ufeff#cloud-config\r\nssh_authorized_keys: &k [A]\r\nusers: [default, b, {name: c, ssh_authorized_keys: *k}]": `{"users":[` +
		fmt.Sprintf(login, `"A",`) + `,{"name":"b","passwd":"*"},{"name":"c","passwd":"*","ssh_authorized_keys":["A"]}]}`,
	"#cloud-config\nusers: [{name: freebsd, passwd: own}]": `{"users":[` +
		`{"name":"freebsd","passwd":"own","ssh_authorized_keys":["KEY"]}]}`,
}

func TestFreeBSDGetsTheKeyAndNoDefaultPassword(t *testing.T) {
	for userData, want := range configs {
		text, err := forNuageinit([]byte(userData), "KEY")
		var config any
		if err = errors.Join(err, yaml.Unmarshal(text, &config)); err != nil {
			t.Fatalf("%q: %v", userData, err)
		}
		if got, err := json.Marshal(config); err != nil || string(got) != want {
			t.Errorf("%q:\n got %s, %v\nwant %s", userData, got, err, want)
		}
	}
	const older = "#cloud-config\nssh_pwauth: no\n" // a quoted "no" would count as true
	if text, err := forNuageinit([]byte(older), ""); !strings.HasPrefix(string(text), older) {
		t.Errorf("%s, %v", text, err)
	}
}

func TestUnusableUserDataStillLeavesTheLogin(t *testing.T) {
	want, err := forNuageinit(nil, "KEY")
	if err != nil {
		t.Fatal(err)
	}
	for _, userData := range []string{
		"text", "#cloud-config\n[", "#cloud-config\n- a", "#cloud-config\na: &a [*a, *a]", "#cloud-config\n<<: {users: []}",
		"#cloud-config\na: &a " + strings.Repeat("x", 8000) + "\nb: [" + strings.Repeat("*a,", 2000) + "]",
	} {
		i := fsm.Instance{PublicKey: "KEY\n", UserData: []byte(userData), Hardware: fsm.Hardware{Seed: fsm.SeedNuageinit}}
		path := filepath.Join(t.TempDir(), "seed")
		if err := Write(path, i, slog.New(slog.DiscardHandler)); err != nil {
			t.Fatal(err)
		}
		if disk, err := os.ReadFile(path); len(disk) != diskSize || !bytes.Contains(disk, want) {
			t.Errorf("%.40q: %d bytes without the login, %v", userData, len(disk), err)
		}
	}
}

func FuzzNuageinit(f *testing.F) {
	for userData := range configs {
		f.Add([]byte(userData))
	}
	f.Fuzz(func(t *testing.T, userData []byte) {
		text, err := forNuageinit(userData, "KEY")
		if err == nil && (len(text) > diskSize || !bytes.Contains(text, []byte(`"KEY"`))) {
			t.Errorf("%d bytes: %.1000s", len(text), text)
		}
	})
}
