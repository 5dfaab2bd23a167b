package protocol

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"
)

// pair is a query parameter, unescaped.
type pair struct{ key, value string }

// router finds the operation of a request to a REST protocol.
type router interface {
	find(r *http.Request) (*Operation, error)
	// labels are what the path of a request to op holds, by field.
	labels(op *Operation, r *http.Request) ([]pair, error)
}

// routes finds the operation of a request to S3. Operations stand by method and level; among those whose
// literals and required parameters are all there, the one that asks for most wins. Parameters that the winner does not
// know are overlooked, as S3 does, but for selectors: a request must never mean another operation than its sender meant.
type routes struct {
	dialect   dialect
	at        map[place][]route
	selectors map[string][]string // query parameters that select operations: the levels that have such a one
}

type place struct{ method, level string }

type route struct {
	op       *Operation
	required []string        // query parameters
	allowed  map[string]bool // query parameters, literals among them
	copies   bool            // needs the header x-amz-copy-source
}

const copySource = "X-Amz-Copy-Source"

func newRoutes(a *API) (*routes, error) {
	rs := &routes{dialect: a.dialect, at: map[place][]route{}, selectors: map[string][]string{versionID: {levelBucket, levelKey}}}
	for _, op := range a.table.byName {
		r := route{op: op, allowed: map[string]bool{}}
		for _, l := range op.literals {
			r.allowed[l.key] = true
		}
		if err := r.readMembers(a.table.lines[op.input]); err != nil {
			return nil, err
		}
		p := place{op.Method, op.level}
		rs.at[p] = append(rs.at[p], r)
		rs.addSelectors(r)
	}
	return rs, nil
}

// versionID selects no operation, but another object than a request without it means.
const versionID = "versionId"

// addSelectors notes what selects an operation: the sub-resource that it is about, or else the upload. A literal with a value of
// its own ("list-type=2") is an option.
func (rs *routes) addSelectors(r route) {
	for _, l := range r.op.literals {
		if l.value == "" && !slices.Contains(rs.selectors[l.key], r.op.level) {
			rs.selectors[l.key] = append(rs.selectors[l.key], r.op.level)
		}
	}
	if len(r.op.literals) == 0 {
		for _, name := range r.required {
			rs.selectors[name] = []string{levelBucket, levelKey}
		}
	}
}

// readMembers takes what decides a route from the line of the operation's input.
func (r *route) readMembers(line string) error {
	if line == "" {
		return nil
	}
	for _, cell := range strings.Split(line, "\t")[1:] {
		f, err := parseField(cell, false, nil)
		if err != nil {
			return err
		}
		switch {
		case f.loc == inQuery:
			r.allowed[f.wire] = true
			if f.required != 0 {
				r.required = append(r.required, f.wire)
			}
		case f.loc == inHeader && f.required != 0 && http.CanonicalHeaderKey(f.wire) == copySource:
			r.copies = true
		}
	}
	return nil
}

func (rs *routes) find(r *http.Request) (*Operation, error) {
	query, err := parseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, err
	}
	level := r.URL.Path
	candidates, ok := rs.at[place{r.Method, level}]
	if !ok {
		bucket, key, err := splitPath(r)
		if err != nil {
			return nil, err
		}
		level = levelOf(bucket, key)
		candidates = rs.at[place{r.Method, level}]
	}
	best := choose(candidates, query, r.Header.Get(copySource) != "")
	for _, q := range query {
		if !best.knows(q.key) && rs.selects(q, level) {
			return nil, rs.refuse(best, candidates, query, q.key)
		}
	}
	if best == nil {
		return nil, rs.dialect.missingAction()
	}
	return best.op, nil
}

func (rs *routes) labels(_ *Operation, r *http.Request) ([]pair, error) {
	bucket, key, err := splitPath(r)
	return []pair{{"Bucket", bucket}, {"Key", key}}, err
}

// selects tells whether a query parameter selects an operation at a level. A sub-resource of another level is meant as such only
// when it has no value.
func (rs *routes) selects(q pair, level string) bool {
	levels, ok := rs.selectors[q.key]
	return ok && (q.value == "" || slices.Contains(levels, level))
}

// refuse answers a selector that the operation, nil when there is none, does not have.
func (rs *routes) refuse(best *route, candidates []route, query []pair, key string) error {
	for i := range candidates {
		c := &candidates[i]
		if !c.needs(key) {
			continue
		}
		for _, name := range c.required {
			if _, ok := lookup(query, name); !ok {
				return Errorf(http.StatusBadRequest, "InvalidArgument", "The query parameter %s also requires %s", key, name)
			}
		}
	}
	if best != nil && len(best.op.literals) > 0 && key != versionID {
		both := []string{best.op.literals[0].key, key}
		slices.Sort(both)
		return Errorf(http.StatusBadRequest, "InvalidArgument", "Conflicting query string parameters: %s", strings.Join(both, ", "))
	}
	return rs.dialect.unknown(key)
}

// needs says whether the query parameter is one that selects the operation.
func (c *route) needs(key string) bool {
	_, literal := lookup(c.op.literals, key)
	return literal || slices.Contains(c.required, key)
}

// The levels of S3's operations.
const (
	levelService = "service"
	levelBucket  = "bucket"
	levelKey     = "key"
)

func levelOf(bucket, key string) string {
	switch {
	case key != "":
		return levelKey
	case bucket != "":
		return levelBucket
	}
	return levelService
}

// choose finds the best of the candidates: the one that asks for most. Where two are equal in that (only
// ListBuckets and ListDirectoryBuckets are) it is the one that knows all parameters, or the one that x-id,
// which clients send as a hint, names.
func choose(candidates []route, query []pair, copies bool) *route {
	var best *route
	most := -1
	for i := range candidates {
		c := &candidates[i]
		if c.copies != copies && (c.copies || hasTwin(candidates, c)) || !c.matches(query) {
			continue
		}
		weight := 4 * (len(c.op.literals) + len(c.required))
		if !slices.ContainsFunc(query, func(q pair) bool { return !c.knows(q.key) }) {
			weight += 2
		}
		if v, ok := lookup(query, "x-id"); ok && v == c.op.Name {
			weight++
		}
		if weight > most {
			best, most = c, weight
		}
	}
	return best
}

// knows says whether the operation, which may be nil, has a query parameter.
func (c *route) knows(key string) bool { return isSigningQuery(key) || c != nil && c.allowed[key] }

// hasTwin says whether c, which does not copy, has a copying operation beside it: PutObject beside CopyObject.
func hasTwin(candidates []route, c *route) bool {
	return len(c.op.literals) == 0 && slices.ContainsFunc(candidates, func(t route) bool {
		return t.copies && len(t.required) == len(c.required)
	})
}

func (c *route) matches(query []pair) bool {
	for _, l := range c.op.literals {
		if v, ok := lookup(query, l.key); !ok || l.value != "" && v != l.value {
			return false
		}
	}
	for _, name := range c.required {
		if _, ok := lookup(query, name); !ok {
			return false
		}
	}
	return true
}

// lookup finds a parameter. Of those that are repeated the first counts, as at AWS.
func lookup(query []pair, key string) (string, bool) {
	for _, q := range query {
		if q.key == key {
			return q.value, true
		}
	}
	return "", false
}

// isSigningQuery says whether a query parameter belongs to a signature or is the SDKs' hint.
func isSigningQuery(key string) bool {
	switch key {
	case "x-id", "AWSAccessKeyId", "Signature", "Expires":
		return true
	}
	return len(key) >= 6 && strings.EqualFold(key[:6], "x-amz-")
}

func invalidURI(why string) *Error {
	return Errorf(http.StatusBadRequest, "InvalidURI", "Couldn't parse the specified URI: %s", why)
}

// parseQuery is url.ParseQuery but for order and ';', which is a byte like others.
func parseQuery(raw string) ([]pair, error) {
	if raw == "" {
		return nil, nil
	}
	var query []pair
	for part := range strings.SplitSeq(raw, "&") {
		if part == "" {
			continue
		}
		k, v, _ := strings.Cut(part, "=")
		key, err1 := url.QueryUnescape(k)
		value, err2 := url.QueryUnescape(v)
		if err1 != nil || err2 != nil {
			return nil, invalidURI("a query parameter is not escaped correctly")
		}
		if len(query) == maxQuery {
			return nil, invalidURI("it has too many query parameters")
		}
		query = append(query, pair{key, value})
	}
	return query, nil
}

// maxQuery bounds how long it takes to look parameters up.
const maxQuery = 100

// splitPath parts the path as it was sent: the first segment is the bucket, all after its slash the key, in
// which escaped and repeated slashes are bytes like others.
func splitPath(r *http.Request) (bucket, key string, err error) {
	bucket, key, _ = strings.Cut(strings.TrimPrefix(r.URL.EscapedPath(), "/"), "/")
	if bucket, err = url.PathUnescape(bucket); err != nil {
		return "", "", invalidURI("the bucket is not escaped correctly")
	}
	if key, err = url.PathUnescape(key); err != nil {
		return "", "", invalidURI("the key is not escaped correctly")
	}
	if bucket == "" && key != "" {
		return "", "", invalidURI("the key must be preceded by a bucket name")
	}
	if !utf8.ValidString(bucket) || !utf8.ValidString(key) {
		return "", "", invalidURI("it is not UTF-8")
	}
	return bucket, key, nil
}
