package hive_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func parse(t *testing.T, file string) *ast.File {
	t.Helper()
	tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

func TestEveryPackageHasExactlyOnePackageComment(t *testing.T) {
	for _, p := range packages(t) {
		files := p.GoFiles
		if len(files) == 0 {
			files = append(slices.Clone(p.TestGoFiles), p.XTestGoFiles...)
		}
		var with []string
		for _, name := range files {
			tree := parse(t, filepath.Join(p.Dir, name))
			if tree.Doc == nil {
				continue
			}
			with = append(with, name)
			want := "Package " + tree.Name.Name + " "
			if tree.Name.Name == "main" {
				want = "Command " + filepath.Base(p.Dir) + " "
			}
			if !strings.HasPrefix(tree.Doc.Text(), want) {
				t.Errorf("%s/%s: the package comment begins %q, want %q", p.ImportPath, name, firstLine(tree.Doc.Text()), want+"…")
			}
		}
		if len(with) != 1 {
			t.Errorf("%s has %d package comments %v, want exactly one", p.ImportPath, len(with), with)
		}
	}
}

func firstLine(s string) string { line, _, _ := strings.Cut(s, "\n"); return line }

// A call that a package may not make, as package path and function.
var refusedCalls = []struct{ in, path, name, reason string }{
	{"hive/fsm", "time", "Now", "the proposer chooses the time: Apply must give the same on every node"},
	{"hive/fsm", "time", "Since", "the proposer chooses the time"},
	{"hive/fsm", "os", "Getenv", "Apply must give the same on every node"},
	{"hive/awsd/auth/policy", "time", "Now", "an evaluation is a function of its arguments"},
	{"hive/...", "context", "TODO", "a context is handed on"},
	{"hive/...", "log", "Printf", "log/slog is handed in"},
	{"hive/...", "log", "Println", "log/slog is handed in"},
	{"hive/...", "log", "Fatal", "only main ends the process"},
	{"hive/...", "log", "Fatalf", "only main ends the process"},
}

func TestNoPackageMakesAForbiddenCall(t *testing.T) {
	for _, p := range packages(t) {
		for _, name := range p.GoFiles {
			file := filepath.Join(p.Dir, name)
			tree := parse(t, file)
			names := importNames(tree)
			ast.Inspect(tree, func(n ast.Node) bool {
				sel, ok := n.(*ast.SelectorExpr)
				if !ok {
					return true
				}
				x, ok := sel.X.(*ast.Ident)
				if !ok {
					return true
				}
				for _, r := range refusedCalls {
					if matches(r.in, p.ImportPath) && names[x.Name] == r.path && sel.Sel.Name == r.name {
						t.Errorf("%s/%s uses %s.%s: %s", p.ImportPath, name, r.path, r.name, r.reason)
					}
				}
				return true
			})
		}
	}
}

func TestSimulatedClocksComeFromPackageBubble(t *testing.T) {
	for _, p := range packages(t) {
		for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
			ast.Inspect(parse(t, filepath.Join(p.Dir, name)), func(n ast.Node) bool {
				if sel, ok := n.(*ast.SelectorExpr); ok && types.ExprString(sel) == "synctest.Test" {
					t.Errorf("%s/%s uses synctest.Test, which can crash the race detector: use bubble.Test", p.ImportPath, name)
				}
				return true
			})
		}
	}
}

// importNames maps the names that a file uses for its imports to their paths.
func importNames(tree *ast.File) map[string]string {
	names := map[string]string{}
	for _, spec := range tree.Imports {
		path, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			continue
		}
		name := path[strings.LastIndex(path, "/")+1:]
		if spec.Name != nil {
			name = spec.Name.Name
		}
		names[name] = path
	}
	return names
}

// TestContextsBeginOnlyAtTheEdge: a context made below cmd and node is one that nobody can end.
func TestContextsBeginOnlyAtTheEdge(t *testing.T) {
	for _, p := range packages(t) {
		if strings.HasPrefix(p.ImportPath, "hive/cmd/") || strings.HasPrefix(p.ImportPath, "hive/docs/") || p.ImportPath == "hive/node" ||
			strings.HasPrefix(p.ImportPath, "hive/test") || p.ImportPath == "hive/awsd/gen" || p.ImportPath == "hive/node/testcluster" {
			continue
		}
		for _, name := range p.GoFiles {
			tree := parse(t, filepath.Join(p.Dir, name))
			names := importNames(tree)
			ast.Inspect(tree, func(n ast.Node) bool {
				sel, ok := n.(*ast.SelectorExpr)
				if !ok {
					return true
				}
				if x, ok := sel.X.(*ast.Ident); ok && names[x.Name] == "context" && sel.Sel.Name == "Background" {
					t.Errorf("%s/%s begins a context: it is handed one", p.ImportPath, name)
				}
				return true
			})
		}
	}
}

// TestNoPackageHasAnInit: what runs before main cannot be handed anything, and cannot fail well.
func TestNoPackageHasAnInit(t *testing.T) {
	for _, p := range packages(t) {
		for _, name := range p.GoFiles {
			for _, d := range parse(t, filepath.Join(p.Dir, name)).Decls {
				if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.Name == "init" {
					t.Errorf("%s/%s has an init function", p.ImportPath, name)
				}
			}
		}
	}
}

// TestNoFileIsLongerThanAThousandLines, and generated files are exempt: nobody reads them from the top.
func TestNoFileIsLongerThanAThousandLines(t *testing.T) {
	for _, p := range packages(t) {
		for _, name := range slices.Concat(p.GoFiles, p.TestGoFiles, p.XTestGoFiles) {
			if strings.HasSuffix(name, "_gen.go") {
				continue
			}
			fset := token.NewFileSet()
			tree, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			if lines := fset.File(tree.Pos()).LineCount(); lines > 1000 {
				t.Errorf("%s/%s has %d lines", p.ImportPath, name, lines)
			}
		}
	}
}
