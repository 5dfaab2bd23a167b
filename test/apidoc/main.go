// Command apidoc writes docs/api.md. The page lists every operation of the services' SDKs, whether the binary has
// a handler for it, and its filters, dry run, client tokens and pages. The data comes from the binary's own tables.
// The command does not describe what an operation does.
//
//	go run ./test/apidoc          write
//	go run ./test/apidoc -check   exit 1 when the page is out of date
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"

	"hive/awsd"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/node"
	"hive/service/iam/actions"
)

// page is the path of the output, relative to the module's root.
const page = "docs/api.md"

// service is a section of the page.
type service struct{ awsd.Service }

func (s service) title() string { return s.API.Service.Title }

// services returns the binary's services.
func services() []service {
	var out []service
	for _, s := range node.Services() {
		out = append(out, service{s})
		if s.Control != nil {
			out = append(out, service{*s.Control})
		}
	}
	return out
}

// rest describes the error for operations without a handler. If all operations have handlers, it describes the error
// for unknown requests.
func (s service) rest(others []*protocol.Operation) (string, error) {
	refusal := s.API.Service.Unsupported("")
	if len(others) == 0 && !s.API.TakesForm() && !s.API.SpeaksJSON() {
		_, err := s.API.Route(httptest.NewRequest(http.MethodDelete, "/no/such/path", nil), nil)
		if !errors.As(err, &refusal) {
			return "", fmt.Errorf("an unknown path was routed: %w", err)
		}
	}
	return fmt.Sprintf("`%s`, status %d", refusal.Code, refusal.Status), nil
}

func main() {
	check := flag.Bool("check", false, "write nothing; exit 1 when the page is out of date")
	flag.Parse()
	if err := run(*check); err != nil {
		fmt.Fprintln(os.Stderr, "apidoc:", err)
		os.Exit(1)
	}
}

func run(check bool) error {
	if _, err := os.Stat("go.mod"); err != nil {
		return fmt.Errorf("run this at the root of the module: %w", err)
	}
	want, err := render(services())
	if err != nil {
		return err
	}
	have, err := os.ReadFile(page)
	switch {
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return err
	case err == nil && bytes.Equal(have, want):
		return nil
	case check:
		return fmt.Errorf("%s is out of date: run `make generate`", page)
	}
	return os.WriteFile(page, want, 0o644)
}

const intro = `# Supported AWS operations

` + "`make generate`" + ` generates this page. Do not edit it.

The totals count all operations of the AWS SDK for Go v2, at the versions in go.mod. A request for an operation that is
not implemented is authenticated, and then fails with the error shown.

For each implemented operation, the tables list its IAM access level, the permissions that it may require, its
pagination and idempotency parameters, and whether it supports a dry run. A pagination token is valid only with the
parameters of the request that returned it.

| Service | API version | Operations | Implemented | Error for other operations |
| --- | --- | ---: | ---: | --- |
`

// render returns the content of the page.
func render(all []service) ([]byte, error) {
	var top, rest strings.Builder
	top.WriteString(intro)
	for _, s := range all {
		answered, others, err := split(s)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.title(), err)
		}
		note, err := s.rest(others)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.title(), err)
		}
		fmt.Fprintf(&top, "| [%s](#%s) | %s | %d | %d | %s |\n",
			s.title(), strings.ReplaceAll(strings.ToLower(s.title()), " ", "-"), s.API.Version, len(answered)+len(others), len(answered), note)
		fmt.Fprintf(&rest, "\n## %s\n", s.title())
		fmt.Fprintf(&rest, "\n### Implemented: %d\n\n%s", len(answered), header)
		for _, op := range answered {
			rest.WriteString(s.row(op))
		}
		s.listFilters(&rest, answered)
		listMissing(&rest, others)
	}
	return []byte(top.String() + "\n" + scope + rest.String()), nil
}

const scope = `An implemented operation may not support all of AWS's parameters. A request with an unsupported one fails;
the [service pages](README.md#services) list the larger gaps.
`

// split separates the operations of a service with a handler from those without. It returns an error for a handler
// whose operation is not in the model.
func split(s service) (answered, others []*protocol.Operation, err error) {
	ops, err := s.API.Operations()
	if err != nil {
		return nil, nil, err
	}
	for _, op := range ops {
		if s.Handlers[op.Name] != nil {
			answered = append(answered, op)
		} else {
			others = append(others, op)
		}
	}
	if len(answered) != len(s.Handlers) {
		return nil, nil, fmt.Errorf("%d handlers, and %d of them in the model", len(s.Handlers), len(answered))
	}
	return answered, others, nil
}

// listMissing writes the names of the operations without a handler.
func listMissing(w *strings.Builder, ops []*protocol.Operation) {
	if len(ops) > 0 {
		fmt.Fprintf(w, "\n### Not implemented: %d\n\n", len(ops))
	}
	for _, op := range ops {
		fmt.Fprintf(w, "- `%s`\n", op.Name)
	}
}

const header = `| Operation | Access level | Permissions | Pagination | Idempotency token | Dry run |
| --- | --- | --- | --- | --- | --- |
`

// row returns the table row of an implemented operation.
func (s service) row(op *protocol.Operation) string {
	level, needed := "", ""
	for _, row := range actions.Rows(s.API.Service.Name) {
		if row.Operation == op.Name {
			level, needed = string(row.Level), names(row.Actions())
		}
	}
	return fmt.Sprintf("| `%s` | %s | %s | %s | %s | %s |\n", op.Name, level, needed, pages(op.Notes), name(op.Notes.ClientToken), mark(op.Notes.DryRun))
}

// listFilters writes the filters of the operations with a handler.
func (s service) listFilters(w *strings.Builder, ops []*protocol.Operation) {
	// RDS does not filter with operation.List, so its handlers cannot be asked. Its manual page names the filters.
	if s.API.Service.Name == "rds" {
		return
	}
	head := "\n### Filters\n\n"
	for _, op := range ops {
		if all := operation.FilterNames(context.Background(), op, s.Handlers[op.Name]); len(all) > 0 {
			fmt.Fprintf(w, "%s- %s: %s\n", head, op.Name, names(all))
			head = ""
		}
	}
}

// pages returns the members that control an operation's paging.
func pages(n protocol.Notes) string {
	switch {
	case n.PageToken == "":
		return ""
	case n.PageSize == "":
		return name(n.PageToken)
	}
	return name(n.PageToken) + ", " + name(n.PageSize)
}

func mark(has bool) string {
	if has {
		return "yes"
	}
	return ""
}

func name(s string) string {
	if s == "" {
		return ""
	}
	return "`" + s + "`"
}

func names(all []string) string {
	quoted := make([]string, len(all))
	for i, s := range all {
		quoted[i] = name(s)
	}
	return strings.Join(quoted, ", ")
}
