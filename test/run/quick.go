package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// goPackage has fields of `go list -json`.
type goPackage struct {
	ImportPath, Dir                 string
	Deps, TestImports, XTestImports []string
}

// noUnits lists the packages whose tests are not unit tests: the import rules, which always run, and whole-system
// tests.
var noUnits = []string{"hive", "hive/test", "hive/test/compat", "hive/test/guest"}

func units(packages []goPackage) []string {
	return slices.DeleteFunc(paths(packages), func(name string) bool { return slices.Contains(noUnits, name) })
}

func paths(packages []goPackage) []string {
	var all []string
	for _, p := range packages {
		all = append(all, p.ImportPath)
	}
	return all
}

// step is a part of the quick check: a command of the lint, or tests.
type step interface {
	run(ctx context.Context, scratch *scratch, total *tally) error
}

// quick checks the files that differ from the merge base with a branch. It runs the unit tests of their packages, and
// then of the packages that depend on those.
func quick(ctx context.Context, base string) (bool, error) {
	scratch, err := quickScratch()
	if err != nil {
		return false, err
	}
	defer scratch.close()
	files, since, err := changedFiles(ctx, base)
	if err != nil {
		return false, err
	}
	packages, err := listPackages(ctx)
	if err != nil {
		return false, err
	}
	changed, dependent := affected(files, packages)
	fmt.Printf("%d files differ from %s, in: %s\n", len(files), since, strings.Join(paths(changed), " "))
	var total tally
	for _, s := range quickSteps(files, changed, dependent) {
		if ctx.Err() != nil {
			break
		}
		if err := s.run(ctx, scratch, &total); err != nil {
			return false, err
		}
	}
	return total.end(ctx, "Not run: the tests with a build tag, the race detector and the rest of `make lint`.\n"), nil
}

// quickSteps returns the steps. Those that fail fastest come first: most of the lint, then the changed packages' own
// tests.
func quickSteps(files []string, changed, dependent []goPackage) []step {
	sources := slices.DeleteFunc(slices.Clone(files), func(f string) bool {
		_, err := os.Stat(f)
		return err != nil || !strings.HasSuffix(f, ".go") // deleted, or not a Go file
	})
	var steps []step
	if len(sources) > 0 {
		steps = append(steps,
			check{"gofmt", append([]string{"gofmt", "-l"}, sources...)},
			check{"go vet", append([]string{"go", "vet"}, paths(changed)...)},
			check{"generated code is up to date", []string{"go", "run", "./awsd/gen", "-check"}},
		)
	}
	steps = append(steps, rules)
	if own := units(changed); len(own) > 0 {
		steps = append(steps, job{name: "units of what changed", limit: 15 * time.Minute, packages: own})
	}
	if len(sources) > 0 {
		steps = append(steps,
			check{"staticcheck", append([]string{"go", "run", "-modfile=.ci/tools.mod", "honnef.co/go/tools/cmd/staticcheck"}, paths(changed)...)},
			check{"docs/api.md is up to date", []string{"go", "run", "./test/apidoc", "-check"}},
		)
	}
	if others := units(dependent); len(others) > 0 {
		steps = append(steps, job{name: "units that depend on it", limit: 25 * time.Minute, packages: others})
	}
	return steps
}

// check is a command that finds problems. It has failed if its status is not 0, or for gofmt if it prints anything.
type check struct {
	name string
	argv []string
}

func (c check) run(ctx context.Context, scratch *scratch, total *tally) error {
	start := time.Now()
	cmd := exec.CommandContext(ctx, c.argv[0], c.argv[1:]...)
	cmd.Env = scratch.environ()
	out, err := cmd.CombinedOutput()
	if err != nil || c.argv[0] == "gofmt" && len(out) > 0 {
		total.fail(c.name, slices.Collect(strings.Lines(string(out))))
		if err != nil && len(out) == 0 {
			fmt.Printf("     %v\n", err)
		}
	}
	fmt.Printf("=== %s took %s\n", c.name, time.Since(start).Round(100*time.Millisecond))
	return nil
}

// changedFiles returns the files that differ between the work tree and the merge base with a branch, relative to the
// module's root. If the branch does not exist, it returns the uncommitted ones.
func changedFiles(ctx context.Context, base string) (files []string, since string, err error) {
	since = "the merge base with " + base
	commit, err := git(ctx, "merge-base", "HEAD", base)
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		since = fmt.Sprintf("HEAD (there is no merge base with %q)", base)
		commit = []string{"HEAD"}
	} else if err != nil {
		return nil, "", err
	}
	files, err = git(ctx, "diff", "--name-only", "--no-renames", "--relative", commit[0])
	if err != nil {
		return nil, "", err
	}
	untracked, err := git(ctx, "ls-files", "--others", "--exclude-standard")
	return append(files, untracked...), since, err
}

// git returns the lines that a git command prints.
func git(ctx context.Context, args ...string) ([]string, error) {
	out, err := exec.CommandContext(ctx, "git", append([]string{"-c", "core.quotePath=off"}, args...)...).Output()
	if err != nil {
		return nil, fmt.Errorf("git %s: %w", args[0], err)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' }), nil
}

// listPackages returns all packages, with directories relative to the module's root.
func listPackages(ctx context.Context) ([]goPackage, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-e", "-json=ImportPath,Dir,Deps,TestImports,XTestImports", "./...").Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	var all []goPackage
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p goPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, err
		}
		if p.Dir, err = filepath.Rel(root, p.Dir); err != nil {
			return nil, err
		}
		all = append(all, p)
	}
}

// affected returns the packages that contain the files, and the packages whose program or tests depend on those. A
// file that is not a Go file, such as testdata, belongs to the nearest package above it. A change of module versions
// affects every package.
func affected(files []string, packages []goPackage) (changed, dependent []goPackage) {
	byDir, byPath := map[string]string{}, map[string]goPackage{}
	for _, p := range packages {
		byDir[p.Dir], byPath[p.ImportPath] = p.ImportPath, p
	}
	touched := map[string]bool{}
	for _, f := range files {
		dir := filepath.Dir(f)
		for byDir[dir] == "" && dir != "." {
			dir = filepath.Dir(dir)
		}
		touched[byDir[dir]] = true
	}
	modules := slices.Contains(files, "go.mod") || slices.Contains(files, "go.sum")
	for _, p := range packages {
		if touched[p.ImportPath] {
			changed = append(changed, p)
		} else if modules || dependsOn(p, touched, byPath) {
			dependent = append(dependent, p)
		}
	}
	return changed, dependent
}

func dependsOn(p goPackage, touched map[string]bool, byPath map[string]goPackage) bool {
	is := func(name string) bool { return touched[name] }
	return slices.ContainsFunc(p.Deps, is) || slices.ContainsFunc(append(slices.Clone(p.TestImports), p.XTestImports...), func(name string) bool {
		return touched[name] || slices.ContainsFunc(byPath[name].Deps, is)
	})
}
