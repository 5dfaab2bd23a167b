// Command gen writes the tables of awsd/api: it reads the Smithy models beside it, joins them with the types
// of aws-sdk-go-v2 at the versions that go.mod pins, and writes one text table and one Go file per service.
// It is part of the build of the source, never of the program.
//
//	go run ./awsd/gen          write
//	go run ./awsd/gen -check   exit 1 and name the files that are out of date
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// defaultXML is the name in XML that a Go field has unless the table says otherwise.
func (s service) defaultXML(field string) string {
	if s.protocol == "ec2Query" {
		return strings.ToLower(field[:1]) + field[1:]
	}
	return field
}

func main() {
	check := flag.Bool("check", false, "write nothing; exit 1 when a file is out of date")
	flag.Parse()
	root, err := moduleRoot()
	if err == nil && *check {
		err = verify(root)
	} else if err == nil {
		err = generate(root, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "gen:", err)
		os.Exit(1)
	}
}

// generate writes every file below root that is out of date.
func generate(root string, log io.Writer) error {
	files, err := stale(root, log)
	for name, data := range files {
		err = errors.Join(err, write(filepath.Join(root, name), data))
	}
	return err
}

// verify returns an error if generate would write a file.
func verify(root string) error {
	files, err := stale(root, io.Discard)
	if len(files) == 0 {
		return err
	}
	return fmt.Errorf("out of date, run `make generate`:\n  %s", strings.Join(slices.Sorted(maps.Keys(files)), "\n  "))
}

// readTables joins each service's model with its SDK. That takes seconds and does not depend on the module's handlers.
var readTables = sync.OnceValues(func() (tables []*table, err error) {
	services, err := readServices()
	if err != nil {
		return nil, err
	}
	for _, s := range services {
		t, err := join(s)
		if err != nil {
			return nil, err
		}
		tables = append(tables, t)
	}
	return tables, nil
})

func join(s service) (*table, error) {
	m, err := readModel(s.name)
	if err != nil {
		return nil, err
	}
	k, err := readSDK("github.com/aws/aws-sdk-go-v2/service/" + s.sdk)
	if err != nil {
		return nil, err
	}
	return newTable(s, m, k)
}

// stale returns the generated files that differ from those below root. It logs where models and SDK differ.
func stale(root string, log io.Writer) (map[string][]byte, error) {
	tables, err := readTables()
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for _, t := range tables {
		s := t.service
		if t.answered, err = answered(root, s); err != nil {
			return nil, err
		}
		base := filepath.Join("awsd", "api", s.name+"api", s.name+"api_gen")
		if files[base+".txt"], err = t.text(); err != nil {
			return nil, err
		}
		if files[base+".go"], err = t.code(); err != nil {
			return nil, err
		}
		t.report(log)
	}
	if err := addLists(files, tables); err != nil {
		return nil, err
	}
	for name, data := range files {
		old, err := os.ReadFile(filepath.Join(root, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if err == nil && bytes.Equal(old, data) {
			delete(files, name)
		}
	}
	return files, nil
}

func write(file string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, data, 0o644)
}

// report tells where the model and the SDK part: neither side's surplus can be spoken.
func (t *table) report(w io.Writer) {
	fmt.Fprintf(w, "%s: %d operations, %d shapes, %d enums\n", t.service.name, len(t.ops), len(t.lines), len(t.enums))
	for _, surplus := range []struct {
		what  string
		names []string
	}{
		{"operations that only the model has", t.noOperation},
		{"operations that only the SDK has", t.unmodeled()},
		{"members that only the model has", t.noMember},
		{"fields that only the SDK has", t.noShape},
		{"patterns that are rewritten by hand", t.rewritten},
	} {
		if len(surplus.names) > 0 {
			slices.Sort(surplus.names)
			surplus.names = slices.Compact(surplus.names)
			fmt.Fprintf(w, "  %d %s: %s\n", len(surplus.names), surplus.what, strings.Join(surplus.names, " "))
		}
	}
}

func moduleRoot() (string, error) {
	out, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("go env GOMOD: %w", err)
	}
	return filepath.Dir(strings.TrimSpace(string(out))), nil
}
