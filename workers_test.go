package hive_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// unsupervised lists the packages that start goroutines without package supervise.
var unsupervised = []string{
	// Fail-stop: the log, the storage engines, and the transport below them.
	"hive/fsm/...", "hive/raftnode", "hive/shard", "hive/ebs/...", "hive/gossip/...", "hive/internal/vfs",
	"hive/node/peer",
	// HTTP servers, which recover from each request's panic.
	"hive/awsd/...", "hive/node/console", "hive/node/admin/socket",
	// Primitives that evaluate no input.
	"hive/internal/supervise", "hive/internal/carry", "hive/s3/multimd5",
	// Not part of the daemon.
	"hive/cmd/...", "hive/test/...", "hive/node/testcluster", "hive/node/operator/operatortest",
}

// inspectSupervised visits the syntax of all other packages, except lines below a comment "Unsupervised: REASON".
func inspectSupervised(t *testing.T, visit func(at token.Position, n ast.Node)) {
	for _, p := range packages(t) {
		if matchesAny(unsupervised, p.ImportPath) {
			continue
		}
		for _, name := range p.GoFiles {
			files := token.NewFileSet()
			tree, err := parser.ParseFile(files, filepath.Join(p.Dir, name), nil, parser.ParseComments)
			if err != nil {
				t.Fatal(err)
			}
			exempt := map[int]bool{}
			for _, c := range tree.Comments {
				exempt[files.Position(c.End()).Line+1] = strings.Contains(c.Text(), "Unsupervised: ")
			}
			for n := range ast.Preorder(tree) {
				if at := files.Position(n.Pos()); !exempt[at.Line] {
					visit(at, n)
				}
			}
		}
	}
}

func TestEveryGoroutineIsSupervised(t *testing.T) {
	replacements := map[string]string{
		"sync.WaitGroup": "WaitGroup or Scope", "errgroup.Group": "NewGroup", "errgroup.WithContext": "WithContext",
	}
	inspectSupervised(t, func(at token.Position, n ast.Node) {
		use := ""
		switch n := n.(type) {
		case *ast.GoStmt:
			use = "Go"
		case *ast.SelectorExpr:
			use = replacements[types.ExprString(n)]
		}
		if use != "" {
			t.Errorf(`%s: a panic would end the daemon: use supervise.%s, or write "// Unsupervised: REASON" above`, at, use)
		}
	})
}

// TestAPanicLeavesNoLockHeld refuses calls of a lock owner's methods between Lock and an Unlock that is not deferred.
// A recovered panic in one would block the restarted worker for ever.
func TestAPanicLeavesNoLockHeld(t *testing.T) {
	harmless := strings.Fields("Lock Unlock RUnlock Clock Err Add Sub Before After IsZero Load Store")
	inspectSupervised(t, func(at token.Position, n ast.Node) {
		block, ok := n.(*ast.BlockStmt)
		if !ok {
			return
		}
		for i, statement := range block.List {
			lock, ok := strings.CutSuffix(calledBy(statement), "Lock")
			if !ok {
				continue
			}
			rest := block.List[i+1:]
			end := slices.IndexFunc(rest, func(s ast.Stmt) bool { return calledBy(s) == lock+"Unlock" })
			owner, _, _ := strings.Cut(lock, ".")
			for n := range ast.Preorder(&ast.BlockStmt{List: rest[:max(end, 0)]}) {
				if call, ok := n.(*ast.CallExpr); ok {
					path := strings.Split(types.ExprString(call.Fun), ".")
					if path[0] == owner && !slices.Contains(harmless, path[len(path)-1]) {
						t.Errorf("%s: defer %sUnlock, because %s may panic", at, lock, strings.Join(path, "."))
					}
				}
			}
		}
	})
}

// calledBy returns the function that a statement calls, or "" if it is not a call.
func calledBy(s ast.Stmt) string {
	if e, ok := s.(*ast.ExprStmt); ok {
		if call, ok := e.X.(*ast.CallExpr); ok {
			return types.ExprString(call.Fun)
		}
	}
	return ""
}
