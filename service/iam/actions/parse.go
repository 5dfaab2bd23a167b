package actions

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// resource is a type of resource as its file declares it.
type resource struct {
	name  string // "instance"
	arn   string // "arn:aws:ec2:${Region}:${Account}:instance/${Id}"
	id    string // what ids of this type begin with, without the dash: "i"
	key   string // the condition key of its id, in lower case; "": none
	state string // how its record is found; "": it is not
	// tagged is what the service's tagging actions call the type: "MFADevice" for iam:TagMFADevice.
	tagged string
}

// service has the contents of one file.
type service struct {
	name      string
	prefix    string            // of its actions: "ec2", "tag"
	region    string            // a condition key that has the region at each of its actions; "": none
	tagging   map[string]string // the actions that tag and untag its resources, by "Tag" and "Untag"; none: TagResource, UntagResource
	tagKey    string            // the service's own name for aws:ResourceTag, if any
	tagKeyOf  []string          // the types of resource that have it; none: all
	lets      map[string][]string
	resources map[string]*resource
	ids       map[string]*resource // by what their ids begin with
	rows      []Row
}

// catalogue has the contents of all files.
type catalogue struct{ services map[string]*service }

// needText is a need as its line has it.
type needText struct {
	home       *service // whose file it stands in
	kind       *resource
	form       string
	args       []string
	keys       []keyText
	tags       []keyText // name is tags, tagkeys or objecttags
	attributes bool
	existing   bool
	when       string
}

// keyText is a condition key and the source of its value.
type keyText struct{ name, value string }

var levels = map[string]Level{"List": List, "Read": Read, "Write": Write, "Permissions": Permissions, "Tagging": Tagging}

// parsed reads all files once. Nothing changes what they say, so all that need it share it.
var parsed = sync.OnceValues(parseAll)

// mustParse returns what all files say. A test proves that they can be read.
func mustParse() *catalogue {
	c, err := parsed()
	if err != nil {
		panic("actions: " + err.Error())
	}
	return c
}

func parseAll() (*catalogue, error) {
	c := &catalogue{services: map[string]*service{}}
	for _, name := range Services() {
		s := &service{name: name, prefix: name, lets: map[string][]string{}, resources: map[string]*resource{}, ids: map[string]*resource{}}
		c.services[name] = s
		for at, line := range lines(fileOf(name)) {
			if err := s.header(line); err != nil {
				return nil, fmt.Errorf("%s, line %d: %w", name, at, err)
			}
		}
	}
	for _, name := range Services() {
		if err := c.rows(c.services[name], fileOf(name)); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// lines yields the lines that are neither empty nor comments, with their numbers.
func lines(text string) func(func(int, string) bool) {
	return func(yield func(int, string) bool) {
		for i, line := range strings.Split(text, "\n") {
			if t := strings.TrimSpace(line); t != "" && t[0] != '#' && !yield(i+1, line) {
				return
			}
		}
	}
}

// header reads a line that declares something for the rows.
func (s *service) header(line string) error {
	f := strings.Fields(line)
	switch f[0] {
	case "actions":
		s.prefix = f[1]
	case "region":
		s.region = f[1]
	case "resourcetags":
		s.tagKey, s.tagKeyOf = f[1], f[2:]
	case "tagging":
		if s.tagging == nil {
			s.tagging = map[string]string{}
		}
		kind := strings.Join(f[3:], "")
		s.tagging["Tag"+kind], s.tagging["Untag"+kind] = f[1], f[2]
	case "let":
		s.lets[f[1]] = f[2:]
	case "resource":
		r := &resource{name: f[1], arn: f[2]}
		for _, t := range f[3:] {
			switch name, value, _ := strings.Cut(t, "="); name {
			case "id":
				r.id = value
			case "key":
				r.key = strings.ToLower(value)
			case "state":
				r.state = value
			case "tagged":
				r.tagged = value
			default:
				return fmt.Errorf("resource %s: %q", r.name, t)
			}
		}
		s.resources[r.name] = r
		if r.id != "" {
			s.ids[r.id] = r
		}
	}
	return nil
}

func isHeader(line string) bool {
	first, _, _ := strings.Cut(line, " ")
	return slices.Contains([]string{"actions", "let", "region", "resource", "resourcetags", "tagging"}, first)
}

// rows reads the rows of a file. A line that begins with white space goes on with the row above.
func (c *catalogue) rows(s *service, text string) error {
	for at, line := range lines(text) {
		if isHeader(line) {
			continue
		}
		tokens := strings.Fields(line)
		if line[0] != ' ' {
			if len(tokens) < 3 || levels[tokens[1]] == "" {
				return fmt.Errorf("%s, line %d: expected an operation, a level and a permission", s.name, at)
			}
			s.rows = append(s.rows, Row{Service: s.name, Operation: tokens[0], Level: levels[tokens[1]]})
			tokens = tokens[2:]
		}
		row := &s.rows[len(s.rows)-1]
		switch tokens[0] {
		case "-":
			continue
		case "go":
			row.inGo = true
			row.Needs = ruleNeeds(s.prefix+":"+row.Operation, tokens[1:])
			continue
		}
		n, err := c.need(s, row.Operation, tokens)
		if err != nil {
			return fmt.Errorf("%s, line %d: %w", s.name, at, err)
		}
		row.Needs = append(row.Needs, n)
	}
	return nil
}

// ruleNeeds returns the actions that a rule in Go may need: those that its row names, or the operation's own.
func ruleNeeds(own string, actions []string) []Need {
	if len(actions) == 0 {
		return []Need{{Action: own}}
	}
	var out []Need
	for _, a := range actions {
		out = append(out, Need{Action: a})
	}
	return out
}

// need reads: [action[|action]] resource [key=source…] [tags=…] [if=…].
func (c *catalogue) need(s *service, op string, tokens []string) (Need, error) {
	n := Need{Action: s.prefix + ":" + op, text: needText{home: s}}
	if strings.Contains(tokens[0], ":") && !strings.ContainsAny(tokens[0], "(=") {
		n.Action, n.Versioned, _ = strings.Cut(tokens[0], "|")
		tokens = tokens[1:]
	}
	if len(tokens) == 0 {
		return n, fmt.Errorf("%s names no resource", op)
	}
	if err := c.target(s, &n, tokens[0]); err != nil {
		return n, err
	}
	var rest []string
	for _, t := range tokens[1:] {
		if name, ok := strings.CutPrefix(t, "&"); ok {
			if s.lets[name] == nil {
				return n, fmt.Errorf("&%s is undefined", name)
			}
			rest = append(rest, s.lets[name]...)
			continue
		}
		rest = append(rest, t)
	}
	for _, t := range rest {
		if err := n.clause(t); err != nil {
			return n, err
		}
	}
	return n, nil
}

// target reads the resource of a need: *, TYPE(ARGS), SERVICE/TYPE.FORM(ARGS).
func (c *catalogue) target(s *service, n *Need, text string) error {
	kind, form, args, err := c.call(s, text)
	if err != nil {
		return err
	}
	n.text.kind, n.text.form, n.text.args = kind, form, args
	return nil
}

func (c *catalogue) call(s *service, text string) (kind *resource, form string, args []string, err error) {
	name, rest, called := strings.Cut(text, "(")
	if called {
		inner, ok := strings.CutSuffix(rest, ")")
		if !ok {
			return nil, "", nil, fmt.Errorf("%q is not closed", text)
		}
		args = strings.Split(inner, ",")
	}
	if other, rest, ok := strings.Cut(name, "/"); ok {
		if s = c.services[other]; s == nil {
			return nil, "", nil, fmt.Errorf("%q: no service %s", text, other)
		}
		name = rest
	}
	name, form, _ = strings.Cut(name, ".")
	if name == "*" {
		return nil, form, args, nil
	}
	if kind = s.resources[name]; kind == nil {
		return nil, "", nil, fmt.Errorf("%q: no resource type %s", text, name)
	}
	return kind, form, args, nil
}

// clause reads a word after a need's resource.
func (n *Need) clause(t string) error {
	switch t {
	case "attributes":
		n.text.attributes = true
		return nil
	case "existing":
		n.text.existing = true
		return nil
	}
	k, err := readKey(t)
	if err != nil {
		return err
	}
	switch k.name {
	case "if":
		n.text.when = k.value
	case "tags", "tagkeys", "objecttags":
		n.text.tags = append(n.text.tags, k)
	default:
		if !strings.Contains(k.name, ":") {
			return fmt.Errorf("%q is not a condition key", k.name)
		}
		n.text.keys = append(n.text.keys, k)
	}
	return nil
}

func readKey(t string) (keyText, error) {
	name, value, ok := strings.Cut(t, "=")
	if !ok || name == "" || value == "" {
		return keyText{}, fmt.Errorf("%q is not a name and a source", t)
	}
	return keyText{name, value}, nil
}

// taggingAction returns the action that tags or untags a type of resource; "" where the file names none.
func (s *service) taggingAction(verb, kind string) string {
	name := ""
	if r := s.resources[kind]; r != nil {
		name = r.tagged
	}
	return strings.Replace(cmp.Or(s.tagging[verb+kind], s.tagging[verb]), "*", name, 1)
}
