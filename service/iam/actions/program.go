package actions

import (
	"fmt"
	"maps"
	"reflect"
	"strings"

	"hive/awsd/protocol"
	"hive/fsm"
)

// program is a row compiled for an input type.
type program struct {
	row      *Row
	in       reflect.Type             // the input struct
	rule     func(r *Request, in any) // instead of steps
	steps    []step
	byRecord bool              // it asks the state
	fixed    []protocol.Access // of a row whose needs no input changes; shared
	fallback protocol.Access   // of a row whose needs all fall away
}

// step is a compiled need.
type step struct {
	action, versioned string
	when              *source // the members without which nothing is needed
	targets           *targets
	base              map[string][]string // keys that are the same in each request; shared
	keys              []keySource
	tags              []tagSource
	attributes        attributes
	existing          bool
}

// keySource is a condition key, in lower case, and the source of its values.
type keySource struct {
	name string
	from source
}

// builder compiles the needs of one row.
type builder struct {
	*Needs
	home *service     // of the row
	in   reflect.Type // the input struct
}

// compile makes the program of a row for an input type.
func (n *Needs) compile(row *Row, in reflect.Type) (*program, error) {
	home := n.all.services[row.Service]
	action := home.prefix + ":" + row.Operation
	p := &program{row: row, in: in, fallback: protocol.Access{Action: action, Resource: "*", Context: n.everywhere(action)}}
	if row.inGo {
		rule := n.ruleFor(row)
		if rule.in != in {
			return nil, fmt.Errorf("%s: the rule in Go is for %v, not for %v", row.Operation, rule.in, in)
		}
		p.rule, p.byRecord = rule.run, true
		return p, nil
	}
	for i := range row.Needs {
		b := &builder{Needs: n, home: home, in: in}
		s, err := b.step(&row.Needs[i])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", row.Operation, err)
		}
		p.steps = append(p.steps, s)
		p.byRecord = p.byRecord || s.targets.byRecord
	}
	p.fix()
	return p, nil
}

// everywhere returns the condition keys that an action has whatever the request; shared.
func (n *Needs) everywhere(action string) map[string][]string {
	prefix, _, _ := strings.Cut(action, ":")
	return n.regional[prefix]
}

func (b *builder) step(n *Need) (s step, err error) {
	t := &n.text
	s.action, s.versioned, s.existing, s.base = n.Action, n.Versioned, t.existing, b.everywhere(n.Action)
	if s.targets, err = b.targets(t.kind, t.form, t.args); err != nil {
		return s, err
	}
	if s.when, err = b.condition(t.when); err != nil {
		return s, err
	}
	if t.attributes {
		s.attributes = attributesOf(b.in)
	}
	for _, k := range t.tags {
		x, err := b.tagSource(k, t.kind)
		if err != nil {
			return s, err
		}
		s.tags = append(s.tags, x)
	}
	for _, k := range t.keys {
		from, err := b.source(k.value)
		if err != nil {
			return s, err
		}
		s.keys = append(s.keys, keySource{strings.ToLower(k.name), from})
	}
	return s, nil
}

func (b *builder) condition(text string) (*source, error) {
	if text == "" {
		return nil, nil
	}
	s, err := b.source(text)
	return &s, err
}

// fix works out the needs of a row here when no input changes them.
func (p *program) fix() {
	for _, s := range p.steps {
		if s.targets.Kind != nil || len(s.targets.args) > 0 || len(s.keys)+len(s.tags)+len(s.attributes) > 0 || s.when != nil {
			return
		}
	}
	p.fixed = make([]protocol.Access, 0, len(p.steps))
	for _, s := range p.steps {
		p.fixed = append(p.fixed, protocol.Access{Action: s.action, Resource: "*", Context: s.base})
	}
}

// run returns the needs of a request.
func (p *program) run(e *env) []protocol.Access {
	out := make([]protocol.Access, 0, len(p.steps))
	if p.rule != nil {
		r := &Request{env: e, Action: p.fallback.Action}
		p.rule(r, e.in.Addr().Interface())
		out = r.out
	}
	for i := range p.steps {
		out = p.steps[i].add(out, e)
	}
	if len(out) == 0 {
		out = append(out, p.fallback)
	}
	return out
}

// add appends the accesses that one need asks for.
func (s *step) add(out []protocol.Access, e *env) []protocol.Access {
	if s.when != nil && !s.when.there(e) {
		return out
	}
	var room [2]Target
	for _, t := range s.targets.each(e, room[:0]) {
		a := protocol.Access{Action: s.action, Resource: t.ARN, ObjectTags: s.existing, Source: t.source}
		if t.versioned && s.versioned != "" {
			a.Action = s.versioned
		}
		var room [8]Fact
		a.Context = e.context(s.base, &t, s.given(room[:0], e, &t))
		out = append(out, a)
	}
	return out
}

// given appends the condition keys that the request gives to a need on one resource.
func (s *step) given(dst []Fact, e *env, t *Target) []Fact {
	for i := range s.keys {
		for _, v := range s.keys[i].from.values(e, t.boundary) {
			dst = append(dst, Fact{s.keys[i].name, v})
		}
	}
	for i := range s.tags {
		dst = s.tags[i].facts(dst, e)
	}
	return s.attributes.facts(dst, e)
}

// context returns the condition keys of a need on one resource: those of every request, those that this one gives, and those
// that the resource's record has and the request does not give.
func (e *env) context(base map[string][]string, t *Target, given []Fact) map[string][]string {
	hasID := t.Kind != nil && t.Kind.key != "" && (t.Found || LastOf(t.ARN) == "*")
	if !hasID && len(given)+len(t.More)+len(t.Facts)+len(t.lists)+len(t.Tags) == 0 {
		return base
	}
	c := make(map[string][]string, len(base)+len(given)+len(t.More)+len(t.Facts)+2*len(t.Tags)+2)
	maps.Copy(c, base)
	for _, facts := range [...][]Fact{given, t.More, t.lists} {
		for _, f := range facts {
			c[f.Key] = append(c[f.Key], f.Value)
		}
	}
	for _, f := range t.Facts {
		if c[f.Key] == nil {
			c[f.Key] = []string{e.needs.inPlace(e.Caller.Account, f.Value)}
		}
	}
	e.needs.resourceTags(c, t)
	if hasID { // "*" for a new resource, as in AWS
		c[t.Kind.key] = []string{LastOf(t.ARN)}
	}
	for i, zone := range c["ec2:availabilityzone"] {
		c["ec2:availabilityzone"][i] = e.needs.zoneName(zone)
		c["ec2:availabilityzoneid"] = append(c["ec2:availabilityzoneid"], fsm.ZoneID(e.needs.region, zone))
	}
	return c
}

// zoneName returns the name of an Availability Zone that a request gives by its name or by its id.
func (n *Needs) zoneName(zone string) string {
	for letter := 'a'; letter <= 'z' && strings.Contains(zone, "-az"); letter++ {
		if name := n.region + string(letter); fsm.ZoneID(n.region, name) == zone {
			return name
		}
	}
	return zone
}

// resourceTags adds the tags of a resource as aws:ResourceTag, and as the service's own key where it has one.
func (n *Needs) resourceTags(c map[string][]string, t *Target) {
	for _, tag := range t.Tags {
		key := strings.ToLower(tag.Key)
		c["aws:resourcetag/"+key] = append(c["aws:resourcetag/"+key], tag.Value)
		if t.Kind != nil && t.Kind.tagKey != "" {
			c[t.Kind.tagKey+key] = append(c[t.Kind.tagKey+key], tag.Value)
		}
	}
}
