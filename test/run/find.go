package main

import (
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"strings"
)

// function is a test or a fuzz target.
type function struct{ pkg, name string }

// functions returns the functions with a prefix in all test files that the build tags select, ordered by package.
func functions(ctx context.Context, tags, prefix string) ([]function, error) {
	const line = "{{$.ImportPath}} {{$.Dir}}/{{.}}\n"
	list := exec.CommandContext(ctx, "go", "list", "-e", "-tags="+tags,
		"-f", "{{range .TestGoFiles}}"+line+"{{end}}{{range .XTestGoFiles}}"+line+"{{end}}", "./...")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	var found []function
	for line := range strings.Lines(string(out)) {
		pkg, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, d := range tree.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && strings.HasPrefix(f.Name.Name, prefix) {
				found = append(found, function{pkg, f.Name.Name})
			}
		}
	}
	return found, nil
}
