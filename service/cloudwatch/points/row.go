package points

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strconv"
	"time"
)

// tier is a resolution in which points are kept, and how long. Source: "Metrics retention", CloudWatch User Guide.
type tier struct {
	seconds int64
	keep    time.Duration
	least   time.Duration // that a full file keeps, while a coarser tier has more
}

const day = 24 * time.Hour

// Kept is how long points are kept at most.
const Kept = 455 * day

var tiers = []tier{{1, 3 * time.Hour, 0}, {60, 15 * day, 3 * time.Hour}, {300, 63 * day, 3 * day}, {3600, Kept, Kept}}

// row is a set of one series and one unit in one step of a tier, as one node has it.
//
//	key    1 byte tier | 4 time | 16 series | 1 unit | origin
//	value  8 count | 8 sum | 8 least | 8 greatest | for each value: 8 value | 8 count
//
// Numbers are big endian. The time stands in front, so that what is written together lies together, and the oldest are removed together.
// A row whose only sample is its value has just the value. The origin is the node that counts: its rows only grow, so of two copies of
// a row the one with the greater count is the newer.
type row struct {
	Key   []byte `cbor:"1,keyasint"`
	Value []byte `cbor:"2,keyasint"`
}

const (
	seriesAt = 5
	unitAt   = seriesAt + 16
	originAt = unitAt + 1
)

func rowKey(level int, at int64, of id, unit byte, origin string) []byte {
	key := make([]byte, 0, originAt+len(origin))
	key = binary.BigEndian.AppendUint32(append(key, byte(level)), uint32(at))
	return append(append(append(key, of[:]...), unit), origin...)
}

func rowTime(key []byte) int64 { return int64(binary.BigEndian.Uint32(key[1:])) }

func (s Set) encode() []byte {
	if s.Count == 1 && s.Values != nil {
		return binary.BigEndian.AppendUint64(nil, math.Float64bits(s.Sum))
	}
	out := make([]byte, 0, 32+16*len(s.Values))
	for _, f := range []float64{s.Count, s.Sum, s.Min, s.Max} {
		out = binary.BigEndian.AppendUint64(out, math.Float64bits(f))
	}
	for _, v := range s.Values {
		out = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(out, math.Float64bits(v.Value)), math.Float64bits(v.Count))
	}
	return out
}

var errRow = errors.New("points: malformed row")

func decodeSet(b []byte) (Set, error) {
	number := func(i int) float64 { return math.Float64frombits(binary.BigEndian.Uint64(b[8*i:])) }
	if len(b) == 8 {
		v := number(0)
		return Set{1, v, v, v, []Value{{v, 1}}}, nil
	}
	if len(b) < 32 || len(b)%16 != 0 {
		return Set{}, errRow
	}
	s := Set{Count: number(0), Sum: number(1), Min: number(2), Max: number(3)}
	for i := 4; i < len(b)/8; i += 2 {
		s.Values = append(s.Values, Value{number(i), number(i + 1)})
	}
	return s, nil
}

// units are CloudWatch's. Their places are part of the files.
var units = []string{
	"None", "Seconds", "Microseconds", "Milliseconds", "Bytes", "Kilobytes", "Megabytes", "Gigabytes", "Terabytes", "Bits", "Kilobits", "Megabits",
	"Gigabits", "Terabits", "Percent", "Count", "Bytes/Second", "Kilobytes/Second", "Megabytes/Second", "Gigabytes/Second", "Terabytes/Second",
	"Bits/Second", "Kilobits/Second", "Megabits/Second", "Gigabits/Second", "Terabits/Second", "Count/Second",
}

func unitOf(name string) byte { return byte(max(slices.Index(units, name), 0)) }

func unitName(unit byte) string {
	if int(unit) < len(units) {
		return units[unit]
	}
	return units[0]
}

// round keeps the first digits of a number.
func round(f float64, digits int) float64 {
	out, err := strconv.ParseFloat(strconv.FormatFloat(f, 'e', digits-1, 64), 64)
	if err != nil {
		return f
	}
	return out
}
