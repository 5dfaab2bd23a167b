package actions

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// env is one request while its needs are worked out.
type env struct {
	needs  *Needs
	View   *fsm.View // nil: no state is asked
	Caller *principal.Caller
	Op     string
	in     reflect.Value // the input struct
	seen   [2]seen       // the records that were looked up last
	next   int           // where in seen the next goes
}

// Account returns the caller's account.
func (e *env) Account() fsm.AccountID { return fsm.AccountID(e.Caller.Account) }

// path leads to members of the input, through pointers and over the elements of lists.
type path struct {
	fields []int  // indexes of struct fields
	except string // a value that does not count
}

// path reads a member, with the members of its struct after dots: Member.Member!except.
func (b *builder) path(text string) (*path, reflect.Type, error) {
	name, except, _ := strings.Cut(text, "!")
	p, at := &path{except: except}, b.in
	for _, member := range strings.Split(name, ".") {
		f, ok := under(at).FieldByName(member)
		if !ok || len(f.Index) != 1 {
			return nil, nil, fmt.Errorf("%s has no member %s (%s)", under(at).Name(), member, text)
		}
		p.fields, at = append(p.fields, f.Index[0]), f.Type
	}
	return p, at, nil
}

// under returns the struct that pointers and lists of t lead to; a type without members when they lead to none.
func under(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return reflect.TypeFor[struct{}]()
	}
	return t
}

// text returns a scalar as condition keys have it. It is false for other values, and for an enum that is not set.
func text(v reflect.Value, given bool) (string, bool) {
	switch v.Kind() {
	case reflect.String:
		s := v.String()
		return s, given || s != ""
	case reflect.Bool:
		return strconv.FormatBool(v.Bool()), true
	case reflect.Int32, reflect.Int64, reflect.Int:
		return strconv.FormatInt(v.Int(), 10), true
	case reflect.Float64, reflect.Float32:
		return strconv.FormatFloat(v.Float(), 'g', -1, 64), true
	case reflect.Struct:
		if t, ok := v.Interface().(time.Time); ok {
			return t.UTC().Format(time.RFC3339), true
		}
	}
	return "", false
}

// first returns the first scalar that the fields lead to.
func first(v reflect.Value, fields []int, given bool) (string, bool) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return "", false
		}
		return first(v.Elem(), fields, true)
	case reflect.Slice:
		for i := range v.Len() {
			if s, ok := first(v.Index(i), fields, true); ok {
				return s, true
			}
		}
		return "", false
	}
	if len(fields) == 0 {
		return text(v, given)
	}
	return first(v.Field(fields[0]), fields[1:], false)
}

// every appends all scalars that the fields lead to.
func every(dst []string, v reflect.Value, fields []int, given bool) []string {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return dst
		}
		return every(dst, v.Elem(), fields, true)
	case reflect.Slice:
		for i := range v.Len() {
			dst = every(dst, v.Index(i), fields, true)
		}
		return dst
	}
	if len(fields) == 0 {
		if s, ok := text(v, given); ok {
			dst = append(dst, s)
		}
		return dst
	}
	return every(dst, v.Field(fields[0]), fields[1:], false)
}

// there tells whether the fields lead to a value that counts: not nil, false, "" or except.
func there(v reflect.Value, fields []int, except string) bool {
	switch v.Kind() {
	case reflect.Pointer:
		return !v.IsNil() && there(v.Elem(), fields, except)
	case reflect.Slice:
		for i := range v.Len() {
			if there(v.Index(i), fields, except) {
				return true
			}
		}
		return false
	case reflect.Map:
		return v.Len() > 0
	}
	if len(fields) > 0 {
		return there(v.Field(fields[0]), fields[1:], except)
	}
	s, ok := text(v, true)
	return !ok || s != "" && s != "false" && (except == "" || s != except)
}

// term is one alternative of a source.
type term struct {
	kind termKind
	path *path
	text string
}

type termKind uint8

const (
	ofMember  termKind = iota
	ofText             // a constant
	ofCaller           // the name of the user who asks, the ARN of another caller
	ofAccount          // the caller's account
	ofState            // what the resource's record says
)

// source gives the values of its first alternative that has any.
type source struct {
	alts     []term
	optional bool // without a value nothing is needed
}

// source reads alternatives: members, 'constants', *, region, account, caller, @. A ? at the end makes it optional.
func (b *builder) source(text string) (source, error) {
	var s source
	text, s.optional = strings.CutSuffix(text, "?")
	for _, alt := range strings.Split(text, "|") {
		x, err := b.term(alt)
		if err != nil {
			return s, err
		}
		s.alts = append(s.alts, x)
	}
	return s, nil
}

func (b *builder) term(t string) (term, error) {
	switch {
	case t == "*":
		return term{kind: ofText, text: "*"}, nil
	case t == "@":
		return term{kind: ofState}, nil
	case t == "region":
		return term{kind: ofText, text: b.region}, nil
	case t == "account":
		return term{kind: ofAccount}, nil
	case t == "caller":
		return term{kind: ofCaller}, nil
	case strings.HasPrefix(t, "'") && strings.HasSuffix(t, "'") && len(t) >= 2:
		return term{kind: ofText, text: t[1 : len(t)-1]}, nil
	}
	p, _, err := b.path(t)
	return term{kind: ofMember, path: p}, err
}

// values returns all that the source gives. state is what the resource's record says of the key that is asked for.
func (s *source) values(e *env, state string) []string {
	for i := range s.alts {
		if out := s.alts[i].values(e, state); len(out) > 0 {
			return out
		}
	}
	return nil
}

func (t *term) values(e *env, state string) []string {
	switch {
	case t.kind == ofMember:
		return every(nil, e.in, t.path.fields, false)
	case t.kind == ofText:
		return []string{t.text}
	case t.kind == ofAccount:
		return []string{e.Caller.Account}
	case t.kind == ofCaller && e.Caller.UserName != "":
		return []string{e.Caller.UserName}
	case t.kind == ofCaller:
		return []string{e.Caller.ARN}
	case state != "":
		return []string{state}
	}
	return nil
}

// first returns the first value that the source gives.
func (s *source) first(e *env) string {
	for i := range s.alts {
		t := &s.alts[i]
		if t.kind == ofMember {
			if v, ok := first(e.in, t.path.fields, false); ok {
				return v
			}
		} else if v := t.values(e, ""); len(v) > 0 {
			return v[0]
		}
	}
	return ""
}

// there tells whether the request has any of the source's members.
func (s *source) there(e *env) bool {
	return slices.ContainsFunc(s.alts, func(t term) bool {
		return t.kind != ofMember || there(e.in, t.path.fields, t.path.except)
	})
}
