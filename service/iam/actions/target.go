package actions

import (
	"fmt"
	"slices"
	"strings"

	"hive/fsm"
)

// Kind is a type of resource, ready for use.
type Kind struct {
	*resource
	service string // whose file declares it
	parts   []part // of its ARN
	values  int    // how many of them the request gives
	tagKey  string // the service's own name for aws:ResourceTag/, in lower case; "": none
	find    Finder
}

// part is a piece of an ARN.
type part struct {
	text string // a constant, when slot is literal
	slot slot
}

type slot uint8

const (
	literal slot = iota
	account
	value
)

// newKind cuts an ARN's format at its ${…}.
func newKind(s *service, r *resource, region string) (*Kind, error) {
	k := &Kind{resource: r, service: s.name}
	rest := strings.ReplaceAll(r.arn, "${Region}", region)
	for rest != "" {
		before, after, found := strings.Cut(rest, "${")
		if before != "" {
			k.parts = append(k.parts, part{text: before})
		}
		if !found {
			break
		}
		name, tail, closed := strings.Cut(after, "}")
		if !closed {
			return nil, fmt.Errorf("%s is not closed", r.arn)
		}
		rest = tail
		if name == "Account" {
			k.parts = append(k.parts, part{slot: account})
			continue
		}
		k.parts = append(k.parts, part{slot: value})
		k.values++
	}
	if s.tagKey != "" && (len(s.tagKeyOf) == 0 || slices.Contains(s.tagKeyOf, r.name)) {
		k.tagKey = strings.ToLower(s.tagKey) + "/"
	}
	if r.state == "" {
		return k, nil
	}
	var ok bool
	if k.find, ok = finders[r.state]; !ok {
		return nil, fmt.Errorf("resource %s: state=%s is not known", r.name, r.state)
	}
	return k, nil
}

// ARNOf makes an ARN of an account's resource; values stand for the ${…} in order.
func (k *Kind) ARNOf(owner string, values ...string) string {
	size := 0
	for _, p := range k.parts {
		size += len(p.text) + len(owner)
	}
	for _, v := range values {
		size += len(v)
	}
	var b strings.Builder
	b.Grow(size)
	for _, p := range k.parts {
		switch p.slot {
		case literal:
			b.WriteString(p.text)
		case account:
			b.WriteString(owner)
		case value:
			if len(values) > 0 {
				b.WriteString(values[0])
				values = values[1:]
			}
		}
	}
	return b.String()
}

// any returns the ARN that stands for each of the account's resources of the kind.
func (k *Kind) any(e *env) Target {
	if k == nil {
		return Everything
	}
	if k.pathed() {
		return Target{ARN: k.ARNOf(e.Caller.Account, k.top(), "*"), Kind: k}
	}
	if k.values == 2 {
		owned, _, _ := strings.Cut(k.ARNOf(e.Caller.Account, "*", ""), "*")
		return Target{ARN: owned + "*", Kind: k}
	}
	return Target{ARN: k.ARNOf(e.Caller.Account, "*"), Kind: k}
}

// Target is a resource that an action is needed on.
type Target struct {
	ARN  string
	Kind *Kind // nil: *
	Record
	versioned bool
	source    bool   // the request copies it
	More      []Fact // condition keys besides those of the record
}

// targets is the resource part of a need. It finds the resources in a request.
type targets struct {
	Kind     *Kind
	form     form
	args     []source
	byRecord bool // it asks the state
}

func (t *targets) each(e *env, dst []Target) []Target { return t.form(t, e, dst) }

// targets compiles a resource part.
func (b *builder) targets(r *resource, name string, args []string) (*targets, error) {
	t := &targets{Kind: b.kinds[r]}
	f, ok := forms[name]
	if !ok {
		return nil, fmt.Errorf("no form %s", name)
	}
	if name == "" {
		f = plainForm(t.Kind)
	}
	t.form = f.of
	for _, text := range args {
		s, err := b.source(text)
		if err != nil {
			return nil, err
		}
		t.args = append(t.args, s)
	}
	if len(args) < f.least || len(args) > f.most {
		return nil, fmt.Errorf("form %q has %d arguments, wants %d to %d", name, len(args), f.least, f.most)
	}
	t.byRecord = t.Kind != nil && t.Kind.find.isSet() && !f.blind && !t.starOnly()
	return t, nil
}

// starOnly tells whether the resources are never named.
func (t *targets) starOnly() bool {
	return len(t.args) == 1 && len(t.args[0].alts) == 1 && t.args[0].alts[0].text == "*"
}

// arg returns the first value of an argument; "" when there is none.
func (t *targets) arg(e *env, i int) string {
	if i >= len(t.args) {
		return ""
	}
	return t.args[i].first(e)
}

// named returns the resource of a name or an id, with its record.
func (k *Kind) named(e *env, name string) Target {
	x := Target{Kind: k}
	if name == "*" || name == "" {
		return k.any(e)
	}
	x.Record = e.Lookup(k, name)
	if k.pathed() {
		if x.Name == "" {
			x.Path, x.Name = k.top(), name
		}
		x.ARN = k.ARNOf(e.Caller.Account, x.Path, x.Name)
		return x
	}
	if x.Name != "" {
		name = x.Name
	}
	x.ARN = k.ARNOf(e.Caller.Account, name)
	return x
}

// byID returns a resource by its id. That of a key pair is not in its ARN, which has the name. A nil kind is everything.
func (k *Kind) byID(e *env, id string) Target {
	if k == nil {
		return Everything
	}
	if k.find.id == nil {
		return k.named(e, id)
	}
	if e.View != nil {
		if r, ok := k.find.id(e.View, e.Account(), id); ok {
			return Target{ARN: k.ARNOf(e.Caller.Account, r.Name), Kind: k, Record: r}
		}
	}
	return k.any(e)
}

// pathed tells whether ARNs of the kind have something before the name that only the state knows: a path, or an id.
func (k *Kind) pathed() bool { return k.values == 2 && k.top() != "" }

// top returns what stands before the name as long as the state does not know it.
func (k *Kind) top() string {
	return map[string]string{"iam": "/", "autoscaling": "*"}[k.service]
}

// seen is a record that was looked up for this request. Requests name the same resource several times.
type seen struct {
	Kind *Kind
	Name string
	Record
}

// Lookup returns the record of a name or an id; an empty one when there is none, or no state.
func (e *env) Lookup(k *Kind, name string) Record {
	if e.View == nil || k.find.Name == nil {
		return Record{}
	}
	for _, s := range e.seen {
		if s.Kind == k && s.Name == name {
			return s.Record
		}
	}
	r := only(k.find.Name(e.View, e.Account(), name))
	e.seen[e.next%len(e.seen)] = seen{k, name, r}
	e.next++
	return r
}

// only returns the record that was found; an empty one when it was not.
func only(r Record, ok bool) Record {
	if !ok {
		return Record{}
	}
	r.Found = true
	return r
}

// exactly returns the resource of an ARN, with its record.
func (k *Kind) exactly(e *env, arn string) Target {
	x := Target{Kind: k, ARN: arn}
	if e.View != nil && k != nil && k.find.ARN != nil {
		x.Record = only(k.find.ARN(e.View, e.Account(), arn))
	}
	return x
}

// Record has what conditions see of a resource in the state.
type Record struct {
	Found      bool
	Path, Name string // of IAM's entities, and the name of a key pair
	Tags       []fsm.Tag
	boundary   string // ARN of an IAM entity's permissions boundary
	Facts      []Fact
	lists      []Fact // of multivalued condition keys
}

// Fact is a condition key, in lower case, and its value.
type Fact struct{ Key, Value string }

// Finder finds the records that an account has or may see.
type Finder struct {
	Name func(v *fsm.View, owner fsm.AccountID, name string) (Record, bool)
	ARN  func(v *fsm.View, owner fsm.AccountID, arn string) (Record, bool)
	id   func(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) // where name finds by a name that is no id
}

func (f Finder) isSet() bool { return f.Name != nil || f.ARN != nil }
