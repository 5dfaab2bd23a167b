package policy

import "slices"

// ContextKeys returns the condition keys in the document's conditions and variables as they are written, sorted and without
// duplicates.
func (d *Document) ContextKeys() []string {
	var out []string
	d.eachKey(func(k *key) { out = append(out, k.text) })
	slices.Sort(out)
	return slices.Compact(out)
}

func (d *Document) eachKey(visit func(*key)) {
	for i := range d.statements {
		d.statements[i].eachKey(visit)
	}
}

func (s *statement) eachKey(visit func(*key)) {
	ofPattern := func(p *pattern) {
		for i := 0; p.filled != nil && i < len(p.filled.parts); i++ {
			if v := p.filled.parts[i].variable; v != nil {
				visit(&v.key)
			}
		}
	}
	for i := range s.resources {
		s.resources[i].arn.eachPattern(ofPattern)
	}
	for i := range s.conditions {
		c := &s.conditions[i]
		visit(&c.key)
		for j := range c.operands {
			ofPattern(&c.operands[j].pattern)
			if a := c.operands[j].arn; a != nil {
				a.eachPattern(ofPattern)
			}
		}
	}
}

// Principal is a principal in a document. Kind is "AWS", "Federated", "Service" or "CanonicalUser", or "" for a plain "*".
type Principal struct{ Kind, Value string }

// Principals returns the principals in Principal and NotPrincipal, in order and without duplicates.
func (d *Document) Principals() []Principal {
	var out []Principal
	for i := range d.statements {
		for _, p := range d.statements[i].principals {
			if named := (Principal{p.kind, p.text}); !slices.Contains(out, named) {
				out = append(out, named)
			}
		}
	}
	return out
}

// Resources returns the patterns in Resource and NotResource, in order and without duplicates.
func (d *Document) Resources() []string {
	var out []string
	for i := range d.statements {
		for _, r := range d.statements[i].resources {
			if !slices.Contains(out, r.text) {
				out = append(out, r.text)
			}
		}
	}
	return out
}
