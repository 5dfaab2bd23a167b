package protocol

import (
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"
)

// pathRoutes finds the operation of a request by its method and path alone, for every REST protocol but S3's. Query parameters that
// the operation does not have are overlooked, as AWS does, and never make it another operation.
type pathRoutes struct {
	dialect dialect
	routes  []pathRoute
}

type pathRoute struct {
	op       *Operation
	segments []string // as they are, or "{Label}"; "{Label+}", the last one, is all that follows
}

func newPathRoutes(a *API) *pathRoutes {
	rs := &pathRoutes{dialect: a.dialect}
	for _, op := range a.table.byName {
		rs.routes = append(rs.routes, pathRoute{op, segmentsOf(op.level)})
	}
	return rs
}

// segmentsOf ignores a trailing slash. The SDKs' models disagree about it: botocore's have "…/rrset/".
func segmentsOf(path string) []string { return strings.Split(strings.TrimSuffix(path, "/"), "/") }

func (rs *pathRoutes) find(r *http.Request) (*Operation, error) {
	for _, route := range rs.routes {
		if route.op.Method == r.Method && route.matches(route.cut(r)) {
			return route.op, nil
		}
	}
	return nil, rs.dialect.missingAction()
}

// cut parts the path of a request into as many segments as the operation's has, if it ends in one that is all that follows.
func (p pathRoute) cut(r *http.Request) []string {
	if strings.HasSuffix(p.op.level, "+}") {
		return strings.SplitN(r.URL.EscapedPath(), "/", len(p.segments))
	}
	return segmentsOf(r.URL.EscapedPath())
}

func (p pathRoute) matches(segments []string) bool {
	if len(segments) != len(p.segments) {
		return false
	}
	for i, want := range p.segments {
		if isLabel(want) && segments[i] == "" || !isLabel(want) && segments[i] != want {
			return false
		}
	}
	return true
}

func isLabel(segment string) bool { return strings.HasPrefix(segment, "{") }

func (rs *pathRoutes) labels(op *Operation, r *http.Request) ([]pair, error) {
	want := segmentsOf(op.level)
	got := pathRoute{op, want}.cut(r)
	var out []pair
	for i, segment := range want {
		if !isLabel(segment) || i >= len(got) {
			continue
		}
		value, err := url.PathUnescape(got[i])
		if err != nil || !utf8.ValidString(value) {
			return nil, rs.dialect.malformed("the path is not escaped correctly")
		}
		out = append(out, pair{strings.Trim(segment, "{+}"), value})
	}
	return out, nil
}
