package policy

import (
	"fmt"
	"slices"
	"strconv"
)

// MalformedError means that a document is not a policy, or contains something that this package does not support. Message is AWS's
// text and can be shown to clients. Detail says what was found if the text does not.
type MalformedError struct{ Message, Detail string }

// Error returns the message with the detail.
func (e *MalformedError) Error() string {
	if e.Detail == "" {
		return "malformed policy document: " + e.Message
	}
	return "malformed policy document: " + e.Message + " (" + e.Detail + ")"
}

// Messages that IAM uses for several errors.
const (
	syntaxErrors = "Syntax errors in policy."
	legacy       = "The policy failed legacy parsing"
	sameSids     = "Statement IDs (SID) in a single policy must be unique."
)

// beforeAll are the messages that IAM returns first if a document has several errors, wherever they are.
var beforeAll = []string{syntaxErrors, legacy, sameSids}

// faults selects the error that is returned: the first one of beforeAll, otherwise the first one found.
type faults struct {
	named error
	rank  int
}

func (f *faults) note(err error) {
	if err == nil {
		return
	}
	rank := len(beforeAll)
	if bad, ok := err.(*MalformedError); ok {
		if i := slices.Index(beforeAll, bad.Message); i >= 0 {
			rank = i
		}
	}
	if f.named == nil || rank < f.rank {
		f.named, f.rank = err, rank
	}
}

// syntax returns the error for elements that do not fit together.
func (d *dialect) syntax(detail string) error {
	if d.kind == Resource {
		return &MalformedError{"Invalid policy syntax.", detail}
	}
	return &MalformedError{syntaxErrors, detail}
}

// sameSids returns the error for two statements with the same Sid.
func (d *dialect) sameSids(id string) error {
	if d.principled() {
		return &MalformedError{"The Statement Ids in the policy are not unique", id}
	}
	return &MalformedError{sameSids, id}
}

// unknown returns the error for an unknown element.
func (d *dialect) unknown(in *object, m member) error {
	switch {
	case d.kind == Resource, d.kind == Trust && in.depth == 0:
		return &MalformedError{"Unknown field " + m.name, ""}
	case d.kind == Trust:
		return d.misplaced(m)
	}
	return d.syntax("element " + quoted(m.name) + " is not recognized")
}

// misplaced returns the error for an element that cannot be at this place of a trust policy. AWS returns only the position where
// its value begins.
func (d *dialect) misplaced(m member) error {
	at := position(d.text, m.at)
	return &MalformedError{fmt.Sprintf("Syntax error at position (%d,%d)", at.Line, at.Column), "element " + quoted(m.name) + " is not recognized"}
}

// notJSON returns the error for a text that is not JSON.
func (d *dialect) notJSON(detail string) error {
	switch d.kind {
	case Trust:
		return &MalformedError{"This policy contains invalid Json", detail}
	case Resource:
		return &MalformedError{"Policies must be valid JSON and the first byte must be '{'", detail}
	}
	return &MalformedError{"The policy is not in the valid JSON format.", detail}
}

func quoted(s string) string { return strconv.Quote(s) }
