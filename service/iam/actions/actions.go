// Package actions says what a request needs to be permitted: which actions on which resources, and under which condition
// keys. The files of data/ have one row for each operation; where a row could not be read any more, a function in Go works the
// needs out. The package never decides whether a caller may, and never changes anything.
package actions

import (
	"embed"
	"maps"
	"slices"
	"strings"
	"sync"
)

// files has one file for each service, by signing name.
//
//go:embed data/*.txt
var files embed.FS

// texts reads the files once, because each request looks its operation up.
var texts = sync.OnceValue(func() map[string]string {
	out := map[string]string{}
	entries, err := files.ReadDir("data")
	for _, e := range entries {
		var raw []byte
		if raw, err = files.ReadFile("data/" + e.Name()); err != nil {
			break
		}
		out[strings.TrimSuffix(e.Name(), ".txt")] = string(raw)
	}
	if err != nil {
		panic("actions: " + err.Error()) // they are a part of the program
	}
	return out
})

// fileOf returns the text of a service's file; "" when there is none.
func fileOf(service string) string { return texts()[service] }

// Level is an access level of the Service Authorization Reference.
type Level string

// Access levels.
const (
	List        Level = "List"
	Read        Level = "Read"
	Write       Level = "Write"
	Permissions Level = "Permissions management"
	Tagging     Level = "Tagging"
)

// Row says what one operation needs.
type Row struct {
	Service   string // signing name: "ec2", "tagging"
	Operation string
	Level     Level
	Needs     []Need // none: everybody may

	inGo bool // a rule works the needs out
}

// Need is one thing that an operation needs to be permitted.
type Need struct {
	Action    string // "s3:GetObject"
	Versioned string // the action instead when the request names a version of the resource: "s3:GetObjectVersion"

	text needText
}

// Mutating tells whether the operation changes anything. The audit trail goes by it.
func (r Row) Mutating() bool { return r.Level != List && r.Level != Read }

// Actions returns the actions that the row's needs name, each once.
func (r Row) Actions() []string {
	var out []string
	for _, n := range r.Needs {
		for _, a := range []string{n.Action, n.Versioned} {
			if a != "" && !slices.Contains(out, a) {
				out = append(out, a)
			}
		}
	}
	return out
}

// Services returns the signing names that there are rows for.
func Services() []string { return slices.Sorted(maps.Keys(texts())) }

// Rows returns a service's rows in the order of the file; none for a service that has no file.
func Rows(service string) []Row {
	s := mustParse().services[service]
	if s == nil {
		return nil
	}
	return slices.Clone(s.rows)
}

// Lookup returns the row of an operation without its needs, and whether there is one. It takes about a microsecond.
func Lookup(service, op string) (Row, bool) {
	text := fileOf(service)
	at := strings.Index(text, "\n"+op+" ")
	if at < 0 || isHeader(op) {
		return Row{}, false
	}
	rest := strings.TrimLeft(text[at+len(op)+2:], " ")
	word, _, _ := strings.Cut(rest, " ")
	level, ok := levels[word]
	return Row{Service: service, Operation: op, Level: level}, ok
}
