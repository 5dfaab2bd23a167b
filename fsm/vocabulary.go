package fsm

import (
	"embed"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/fxamacker/cbor/v2"
)

// Level is the number of this version's vocabulary: the commands, tables and fields that it can read. Versions with the same
// number understand each other. Levels 1, 2 and 3 are those of 0.1.0, 0.2.0 and 0.3.0.
//
// A node stops at a log entry that it cannot read. So a cluster has a level too (Cluster.Level), which rises when its members
// have been upgraded, and until then nobody writes what an older member lacks.
const Level = 4

// ErrNewer is the refusal of a command that some members are too old for.
var ErrNewer = errors.New("some nodes have an older version that cannot do this yet: upgrade them first (hive upgrade plan)")

// vocabularies has a file for each released level, with a line for each command: its kind, and in parentheses the numbers of its
// fields, with those of the fields' own fields. The line "origin" is for what stands in front of a command, and "table NAME" for
// the records that a Decision writes. "index TABLE NAME" is an index that a Decision can read.
//
//go:embed vocabulary
var vocabularies embed.FS

// fields has the numbers of a structure's fields. It is nil for what has no fields.
type fields map[uint64]fields

var vocabularyOf = sync.OnceValues(func() (map[int]map[string]fields, error) {
	out := map[int]map[string]fields{}
	for level := 1; level < Level; level++ {
		text, err := vocabularies.ReadFile(vocabularyFile(level))
		if err != nil {
			return nil, fmt.Errorf("vocabulary of level %d: %w", level, err)
		}
		if out[level], err = parseVocabulary(string(text)); err != nil {
			return nil, fmt.Errorf("vocabulary of level %d: %w", level, err)
		}
	}
	return out, nil
})

func vocabularyFile(level int) string { return fmt.Sprintf("vocabulary/%d.txt", level) }

func parseVocabulary(text string) (map[string]fields, error) {
	out := map[string]fields{}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		at := strings.IndexByte(line, '(')
		if at < 0 {
			return nil, fmt.Errorf("no fields in %q", line)
		}
		of, rest, err := parseFields(line[at+1:])
		if err != nil || rest != "" {
			return nil, fmt.Errorf("%q: unexpected %q: %w", line, rest, err)
		}
		out[line[:at]] = of
	}
	return out, nil
}

// parseFields reads field numbers up to the closing parenthesis, and returns what follows it.
func parseFields(text string) (of fields, rest string, err error) {
	of = fields{}
	for {
		text = strings.TrimLeft(text, " ")
		if after, ok := strings.CutPrefix(text, ")"); ok {
			return of, after, nil
		}
		end := strings.IndexAny(text, " ()")
		if end < 0 {
			return nil, text, errors.New("no closing parenthesis")
		}
		number, err := strconv.ParseUint(text[:end], 10, 32)
		if err != nil {
			return nil, text, err
		}
		var inner fields
		if text = text[end:]; text[0] == '(' {
			if inner, text, err = parseFields(text[1:]); err != nil {
				return nil, text, err
			}
		}
		of[number] = inner
	}
}

// RaiseLevel records that all members can read what versions of a level write. It never falls again: a node of an older version
// that comes back must be upgraded.
type RaiseLevel struct {
	Level int `cbor:"1,keyasint"`
}

// Check refuses a level that the cluster has reached already (ErrExists).
func (c *RaiseLevel) Check(v *View) error {
	cluster, ok := TheCluster(v)
	switch {
	case !ok:
		return Errorf(ErrNotFound, theCluster)
	case c.Level <= cluster.Level:
		return Errorf(ErrExists, "level %d", cluster.Level)
	}
	return nil
}

func (c *RaiseLevel) Record(w *Writer) {
	cluster, _ := TheCluster(&w.View)
	cluster.Level = c.Level
	clusters.Put(w, theCluster, cluster)
}

// LevelReached reports whether all members can read what versions of a level write.
func LevelReached(v *View, level int) bool {
	cluster, ok := TheCluster(v)
	return !ok || cluster.Level >= level
}

// CheckLevel returns ErrNewer if nodes of a level cannot read a log entry.
func CheckLevel(level int, entry []byte) error {
	if level >= Level {
		return nil
	}
	all, err := vocabularyOf()
	if err != nil {
		return err
	}
	words := all[max(level, 1)]
	if len(entry) < commandHeader {
		return fmt.Errorf("log entry of %d bytes: too short", len(entry))
	}
	kind, body := Kind(binary.BigEndian.Uint16(entry[1:])), entry[commandHeader:]
	if waitsForNone(kind) {
		return nil
	}
	if entry[0] == originFormat {
		var origin any
		if body, err = decoder.UnmarshalFirst(body, &origin); err != nil {
			return fmt.Errorf("origin of command %d: %w", kind, err)
		}
		if err := words["origin"].covers(origin); err != nil {
			return fmt.Errorf("origin of command %d: %w", kind, err)
		}
	}
	known, ok := words[strconv.Itoa(int(kind))]
	if !ok {
		return fmt.Errorf("command %d: %w", kind, ErrNewer)
	}
	if err := known.read(body); err != nil {
		return fmt.Errorf("command %d: %w", kind, err)
	}
	if kind != decisionKinds[0].Kind {
		return nil
	}
	var decision Decision
	if err := decoder.Unmarshal(body, &decision); err != nil {
		return fmt.Errorf("command %d: %w", kind, err)
	}
	return decision.covered(words)
}

func indexWord(table string, index IndexName) string { return "index " + table + " " + string(index) }

// knownAt reports whether an earlier level has a word. CheckLevel reports a damaged vocabulary.
func knownAt(level int, word string) bool {
	all, err := vocabularyOf()
	return err != nil || all[level][word] != nil
}

func tableKnownAt(level int, table string) bool { return knownAt(level, "table "+table) }

// tableAwaitsLevel reports whether some members lack a table.
func tableAwaitsLevel(v *View, table string) bool {
	c, ok := TheCluster(v)
	level := max(c.Level, 2) // level 1 has no decisions
	return ok && level < Level && !tableKnownAt(level, table)
}

// awaitsLevel reports whether an index belongs to a table that stays empty until the cluster's level rises.
func awaitsLevel(v *View, table string, index IndexName) bool {
	c, ok := TheCluster(v)
	level := max(c.Level, 2) // level 1 has no decisions
	return ok && level < Level && !knownAt(level, indexWord(table, index)) && !tableKnownAt(level, table)
}

// covered returns ErrNewer if the decision uses a table, a field or an index that is not among words.
func (c *Decision) covered(words map[string]fields) error {
	for _, r := range c.Read {
		if r.Index != "" && words[indexWord(r.Table, r.Index)] == nil {
			return fmt.Errorf("index %s of table %s: %w", r.Index, r.Table, ErrNewer)
		}
	}
	for _, x := range c.Write {
		known, ok := words["table "+x.Table]
		if !ok {
			return fmt.Errorf("table %s: %w", x.Table, ErrNewer)
		}
		if x.Record == nil {
			continue
		}
		if err := known.read(x.Record); err != nil {
			return fmt.Errorf("table %s: %w", x.Table, err)
		}
	}
	return nil
}

func (f fields) read(raw cbor.RawMessage) error {
	var value any
	if err := decoder.Unmarshal(raw, &value); err != nil {
		return err
	}
	return f.covers(value)
}

// covers returns ErrNewer if a decoded value has a field that is not in f.
func (f fields) covers(value any) error {
	if f == nil {
		return nil
	}
	switch value := value.(type) {
	case []any:
		for _, x := range value {
			if err := f.covers(x); err != nil {
				return err
			}
		}
	case map[any]any:
		for key, field := range value {
			number, ok := key.(uint64)
			if !ok {
				return fmt.Errorf("field %v: %w", key, ErrNewer)
			}
			inner, ok := f[number]
			if !ok {
				return fmt.Errorf("field %d: %w", number, ErrNewer)
			}
			if err := inner.covers(field); err != nil {
				return fmt.Errorf("field %d, %w", number, err)
			}
		}
	}
	return nil
}
