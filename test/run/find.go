package main

import (
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// directive begins the comment that assigns a test to a group: "//hive:test GROUP [ESTIMATE [NEED...]]". A test in the
// long tier must have an estimate of its duration on two cores. Each need is an argument of install.sh.
const directive = "//hive:test "

// function is a test or a fuzz target.
type function struct {
	pkg, dir, name string
	directive      string // its arguments
}

func (f function) String() string { return strings.TrimPrefix(f.pkg, "hive/") + "." + f.name }

// folder returns the top-level folder of the function's package.
func (f function) folder() string {
	folder, _, _ := strings.Cut(strings.TrimPrefix(f.pkg, "hive/"), "/")
	return folder
}

// test is a function with its group.
type test struct {
	function
	group    string
	estimate time.Duration
	needs    []string
}

// findTests returns all tests of the module, and the fuzz targets, whose seeds are tests. Without a directive, a test's
// group follows from its build tags.
func findTests(ctx context.Context) (all []test, err error) {
	seen := map[function]bool{}
	for _, by := range []struct{ tags, group string }{{"", "unit"}, {"system", "system"}, {"matrix", "matrix"}, {allTags, ""}} {
		found, err := functions(ctx, by.tags, "", "./...")
		if err != nil {
			return nil, err
		}
		for _, f := range found {
			if seen[f] {
				continue
			}
			t, err := assign(f, by.group)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", f, err)
			}
			seen[f], all = true, append(all, t)
		}
	}
	return all, nil
}

// assign gives a function the group in its directive, or else the default.
func assign(f function, byDefault string) (t test, err error) {
	t = test{function: f, group: byDefault}
	words := strings.Fields(f.directive)
	if len(words) > 0 {
		t.group = words[0]
	}
	if len(words) > 1 {
		t.needs = words[2:]
		if t.estimate, err = time.ParseDuration(words[1]); err != nil {
			return t, err
		}
	}
	i := slices.IndexFunc(groups, func(g group) bool { return g.name == t.group })
	if i < 0 || groups[i].tier == tierLong && t.estimate <= 0 {
		return t, fmt.Errorf("expected a comment with its group and duration, such as %q", directive+"guests 5m")
	}
	return t, nil
}

// functions returns the tests and fuzz targets with a prefix that the build tags select, ordered by package.
func functions(ctx context.Context, tags, prefix string, packages ...string) ([]function, error) {
	const line = "{{$.ImportPath}} {{$.Dir}}/{{.}}\n"
	list := exec.CommandContext(ctx, "go", append([]string{"list", "-e", "-find", "-tags=" + tags,
		"-f", "{{range .TestGoFiles}}" + line + "{{end}}{{range .XTestGoFiles}}" + line + "{{end}}"}, packages...)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	var found []function
	for line := range strings.Lines(string(out)) {
		pkg, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution|parser.ParseComments)
		if err != nil {
			return nil, err
		}
		for _, d := range tree.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && isTest(f) && strings.HasPrefix(f.Name.Name, prefix) {
				found = append(found, function{pkg, filepath.Dir(file), f.Name.Name, directiveOf(f)})
			}
		}
	}
	return found, nil
}

func isTest(f *ast.FuncDecl) bool {
	begins := func(prefix string) bool { return strings.HasPrefix(f.Name.Name, prefix) }
	return f.Recv == nil && f.Name.Name != "TestMain" && (begins("Test") || begins("Fuzz") || begins("Example"))
}

func directiveOf(f *ast.FuncDecl) string {
	if f.Doc == nil {
		return ""
	}
	for _, comment := range f.Doc.List {
		if args, ok := strings.CutPrefix(comment.Text, directive); ok {
			return args
		}
	}
	return ""
}
