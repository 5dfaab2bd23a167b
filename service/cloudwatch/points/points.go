// Package points keeps the data points of CloudWatch's metrics, outside of Raft. Each node has a bounded file with what it has
// measured or was sent, and with copies of other nodes' points.
//
// It knows no operation of CloudWatch: what may be asked, and by whom, is decided above.
package points

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"
)

// Series identifies what is measured: one metric of an account with one set of dimensions.
type Series struct {
	Account, Namespace, Name string
	Dimensions               []Dimension // in order of name
}

// Dimension is one name and value of a series.
type Dimension struct{ Name, Value string }

// id is short and the same on every node.
type id [16]byte

// ID returns the series' id. The order of the dimensions makes no difference.
func (s Series) id() id {
	sum := sha256.Sum256([]byte(s.key()))
	return id(sum[:16])
}

// key is the text that identifies the series. No part can contain a zero byte.
func (s Series) key() string {
	parts := []string{s.Account, s.Namespace, s.Name}
	dimensions := slices.Clone(s.Dimensions)
	slices.SortFunc(dimensions, func(a, b Dimension) int { return cmp.Compare(a.Name, b.Name) })
	for _, d := range dimensions {
		parts = append(parts, d.Name, d.Value)
	}
	return strings.Join(parts, "\x00")
}

func parseSeries(key string) Series {
	parts := strings.Split(key, "\x00")
	if len(parts) < 3 {
		return Series{}
	}
	s := Series{Account: parts[0], Namespace: parts[1], Name: parts[2]}
	for i := 3; i+1 < len(parts); i += 2 {
		s.Dimensions = append(s.Dimensions, Dimension{parts[i], parts[i+1]})
	}
	return s
}

// Point is a set of samples of one series at a moment.
type Point struct {
	Series Series
	Unit   string // as CloudWatch names it: "Bytes"
	Time   int64  // seconds since 1970
	Fine   bool   // it is kept by the second for a while; else by the minute
	Set    Set
}

// Set sums up samples.
type Set struct {
	Count, Sum, Min, Max float64
	// Values has the samples in order of value, for percentiles. Of a set that came without them it is empty.
	Values []Value
}

// Value is a sample and how often it was there.
type Value struct{ Value, Count float64 }

// maxValues is how many different samples a set keeps. More are rounded, first to three digits, and so on.
const maxValues = 150

// Join adds the samples of another set.
func (s *Set) Join(o Set) {
	if o.Count == 0 {
		return
	}
	if s.Count == 0 {
		*s = Set{o.Count, o.Sum, o.Min, o.Max, slices.Clone(o.Values)}
		return
	}
	if s.Values != nil && o.Values != nil {
		s.Values = joinValues(s.Values, o.Values)
	} else {
		s.Values = nil // percentiles of a part would be wrong
	}
	s.Count, s.Sum, s.Min, s.Max = s.Count+o.Count, s.Sum+o.Sum, min(s.Min, o.Min), max(s.Max, o.Max)
}

func joinValues(a, b []Value) []Value {
	all := append(slices.Clone(a), b...)
	slices.SortFunc(all, func(x, y Value) int { return cmp.Compare(x.Value, y.Value) })
	all = compact(all)
	for digits := 3; len(all) > maxValues && digits > 0; digits-- {
		for i := range all {
			all[i].Value = round(all[i].Value, digits)
		}
		all = compact(all)
	}
	if len(all) > maxValues {
		return nil // of many magnitudes
	}
	return all
}

// compact joins equal values that stand side by side.
func compact(all []Value) []Value {
	out := all[:0]
	for _, v := range all {
		if n := len(out); n > 0 && out[n-1].Value == v.Value {
			out[n-1].Count += v.Count
		} else {
			out = append(out, v)
		}
	}
	return out
}

// Sampled returns the set of samples with their counts.
func Sampled(values []Value) Set {
	var s Set
	for _, v := range values {
		s.Join(Set{v.Count, v.Value * v.Count, v.Value, v.Value, []Value{v}})
	}
	return s
}

// Same tells whether two series are the same. The order of the dimensions makes no difference.
func (s Series) Same(o Series) bool { return s.key() == o.key() }
