package actions

import (
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// Needs works out the permissions that requests need. It is safe for concurrent use.
type Needs struct {
	// AdmitsFlowLogs tells whether a bucket's policy lets the log delivery service write an object for an account. It is
	// set before the first request. Without it no policy does.
	AdmitsFlowLogs func(v *fsm.View, account fsm.AccountID, bucket, key string) bool

	region   string
	view     func(func(*fsm.View) error) error
	all      *catalogue
	own      map[string]*Rules // by signing name
	kinds    map[*resource]*Kind
	regional map[string]map[string][]string // by prefix of actions: the condition key that has the region, as a context
	ops      map[string]map[string]*operation
}

// operation is a row and its program. The first request compiles the program.
type operation struct {
	row     *Row
	program atomic.Pointer[program]
}

// New reads the rows for a region. The paths of IAM's entities and the tags of resources are looked up in the control group's
// state, which view reads. own must have the Rules of each service that will be asked about.
func New(region string, view func(func(*fsm.View) error) error, own ...*Rules) *Needs {
	n, err := build(region, view, own)
	if err != nil {
		panic("actions: " + err.Error()) // the files are a part of the program, and a test reads them
	}
	return n
}

func build(region string, view func(func(*fsm.View) error) error, own []*Rules) (*Needs, error) {
	all, err := parsed()
	if err != nil {
		return nil, err
	}
	n := &Needs{region: region, view: view, all: all, kinds: map[*resource]*Kind{}, ops: map[string]map[string]*operation{},
		regional: map[string]map[string][]string{}, own: map[string]*Rules{}}
	for _, r := range own {
		n.own[r.Service] = r
	}
	for name, s := range all.services {
		if s.region != "" {
			n.regional[s.prefix] = map[string][]string{strings.ToLower(s.region): {region}}
		}
		n.ops[name] = map[string]*operation{}
		for i := range s.rows {
			row := &s.rows[i]
			if n.ops[name][row.Operation] != nil {
				return nil, fmt.Errorf("%s: %s has two rows", name, row.Operation)
			}
			n.ops[name][row.Operation] = &operation{row: row}
		}
		if err := n.addKinds(s); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return n, nil
}

func (n *Needs) addKinds(s *service) error {
	for _, r := range s.resources {
		k, err := newKind(s, r, n.region)
		if err != nil {
			return err
		}
		if own := n.own[s.name]; own != nil {
			k.find = own.Finders[r.name]
		}
		n.kinds[r] = k
	}
	return nil
}

// kind returns a service's type of resource by name; nil when there is none.
func (n *Needs) kind(service, name string) *Kind {
	return n.kinds[n.all.services[service].resources[name]]
}

// Row returns the row of an operation, and whether there is one.
func (n *Needs) Row(service, op string) (Row, bool) {
	o := n.ops[service][op]
	if o == nil {
		return Row{}, false
	}
	return *o.row, true
}

// Access returns the function that an awsd.Service has as its Access, for a signing name. Nobody may change its answers, because
// requests share them. It looks resources up in this node's state: a resource that the state does not have yet, or that cannot be
// read, is like one that does not exist. An operation without a row needs its action on everything.
func (n *Needs) Access(service string) func(c *principal.Caller, op string, input any) []protocol.Access {
	ops := n.ops[service]
	return func(c *principal.Caller, op string, input any) []protocol.Access {
		o := ops[op]
		if o == nil {
			return n.unknown(service, op)
		}
		need := n.of(o, c, input)
		if c != nil && c.Replica != nil {
			return replicating(need, c.Replica.Owned)
		}
		return need
	}
}

// Of returns the Access of one operation.
func (n *Needs) Of(service, op string) func(c *principal.Caller, input any) []protocol.Access {
	access := n.Access(service)
	return func(c *principal.Caller, input any) []protocol.Access { return access(c, op, input) }
}

func (n *Needs) unknown(service, op string) []protocol.Access {
	action := service + ":" + op
	if s := n.all.services[service]; s != nil {
		action = s.prefix + ":" + op
	}
	return []protocol.Access{{Action: action, Resource: "*", Context: n.everywhere(action)}}
}

func (n *Needs) of(o *operation, c *principal.Caller, input any) []protocol.Access {
	v := reflect.ValueOf(input)
	if v.Kind() != reflect.Pointer || v.IsNil() {
		return n.unknown(o.row.Service, o.row.Operation)
	}
	p := o.program.Load()
	if p == nil || p.in != v.Type().Elem() {
		var err error
		if p, err = n.compile(o.row, v.Type().Elem()); err != nil { // the input of another operation
			return n.unknown(o.row.Service, o.row.Operation)
		}
		o.program.Store(p)
	}
	if p.fixed != nil {
		return p.fixed
	}
	e := &env{needs: n, Caller: c, Op: o.row.Operation, in: v.Elem()}
	if !p.byRecord {
		return p.run(e)
	}
	return n.inState(p, e)
}

// inState runs a program that looks resources up. Without a state it finds none, and the Authorizer says why.
func (n *Needs) inState(p *program, e *env) []protocol.Access {
	var out []protocol.Access
	err := n.view(func(v *fsm.View) error {
		e.View = v
		out = p.run(e)
		return nil
	})
	if err != nil {
		e.View = nil
		return p.run(e)
	}
	return out
}
