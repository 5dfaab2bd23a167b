// Command gen writes the types of the operations that the console's pages call, so that the type checker finds a wrong name. It
// reads the pages for names such as 'ec2/DescribeInstances'.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"hive/awsd/protocol"
	"hive/node"
)

const (
	sources = "node/console/web/src"
	tests   = "node/console/web/test"
)

func main() {
	if err := run(filepath.Join(sources, "api.gen.ts")); err != nil {
		fmt.Fprintln(os.Stderr, "node/console/gen:", err)
		os.Exit(1)
	}
}

func run(to string) error {
	names, err := called()
	if err != nil {
		return err
	}
	apis := map[string]*protocol.API{}
	for _, s := range node.Services() {
		apis[s.API.Service.Name] = s.API
		if s.Control != nil {
			apis[s.API.Service.Name+"control"] = s.Control.API
		}
	}
	w := &writer{done: map[string]bool{}}
	w.line("// Written by node/console/gen. Do not edit.\n")
	w.line("export interface Operations {")
	var later []func()
	for _, name := range names {
		service, operation, _ := strings.Cut(name, "/")
		api := apis[service]
		if api == nil {
			continue // a path or a type of content, not an operation
		}
		op := api.Operation(operation)
		if op == nil {
			return fmt.Errorf("the pages call %s, which does not exist", name)
		}
		in, out, err := api.Shapes(op)
		if err != nil {
			return fmt.Errorf("the pages call %s: %w", name, err)
		}
		w.service = strings.ToUpper(service[:1]) + service[1:]
		in.Name, out.Name = operation+"Input", operation+"Output"
		w.line("\t'%s': { in: %s; out: %s };", name, w.name(in), w.name(out))
		prefix := w.service
		later = append(later, func() { w.service = prefix; w.structure(in); w.structure(out) })
	}
	w.line("}")
	for _, f := range later {
		f()
	}
	w.plainTypes(operators)
	if have, err := os.ReadFile(to); err == nil && bytes.Equal(have, w.out.Bytes()) {
		return nil
	}
	return os.WriteFile(to, w.out.Bytes(), 0o644)
}

var quoted = regexp.MustCompile(`'([a-z0-9]+/[A-Z][A-Za-z0-9]+)'`)

// called returns the names of operations in the pages and their tests, in order.
func called() ([]string, error) {
	var names []string
	scan := func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".ts") && !strings.HasSuffix(path, ".tsx") || strings.HasSuffix(path, ".gen.ts") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, m := range quoted.FindAllSubmatch(text, -1) {
			names = append(names, string(m[1]))
		}
		return err
	}
	err := errors.Join(filepath.WalkDir(sources, scan), filepath.WalkDir(tests, scan))
	slices.Sort(names)
	return slices.Compact(names), err
}

// writer writes an interface for each structure, once.
type writer struct {
	out     bytes.Buffer
	service string // stands before the names, because services share some
	done    map[string]bool
	wanted  []*protocol.Shape
}

func (w *writer) line(format string, args ...any) { fmt.Fprintf(&w.out, format+"\n", args...) }

func (w *writer) name(s *protocol.Shape) string { return w.service + s.Name }

func (w *writer) typeOf(s *protocol.Shape) string {
	switch s.Type {
	case "list":
		return w.typeOf(s.Elem) + "[]"
	case "map":
		return "Record<string, " + w.typeOf(s.Elem) + ">"
	case "structure", "union":
		w.wanted = append(w.wanted, s)
		return w.name(s)
	}
	return s.Type
}

// structure writes an interface, and those that it needs.
func (w *writer) structure(s *protocol.Shape) {
	w.wanted = append(w.wanted, s)
	for len(w.wanted) > 0 {
		s := w.wanted[0]
		w.wanted = w.wanted[1:]
		if w.done[w.name(s)] {
			continue
		}
		w.done[w.name(s)] = true
		w.line("export interface %s {", w.name(s))
		for _, m := range s.Members {
			optional := "?"
			if m.Required && s.Type != "union" && strings.HasSuffix(s.Name, "Input") {
				optional = ""
			}
			name := m.Name
			if strings.Contains(name, "-") {
				name = strconv.Quote(name)
			}
			w.line("\t%s%s: %s;", name, optional, w.typeOf(m.Shape))
		}
		w.line("}")
	}
}
