package protocol

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// cborReader refuses what no SDK sends. A list has at most a few thousand elements.
var cborReader = func() cbor.DecMode {
	mode, err := cbor.DecOptions{
		DupMapKey: cbor.DupMapKeyEnforcedAPF, MaxNestedLevels: maxDepth, MaxArrayElements: 1 << 20, MaxMapPairs: 1 << 12,
		DefaultMapType: reflect.TypeFor[map[string]any](),
	}.DecMode()
	if err != nil {
		panic(err) // the options are constants
	}
	return mode
}()

// readCBOR returns a document's value as encoding/json has it, so that one reader walks both.
func readCBOR(doc []byte) (any, error) {
	var value any
	if err := cborReader.Unmarshal(doc, &value); err != nil {
		return nil, fmt.Errorf("it is not CBOR: %w", err)
	}
	return jsonLike(value)
}

func jsonLike(value any) (any, error) {
	var err error
	switch value := value.(type) {
	case map[string]any:
		for key, x := range value {
			if value[key], err = jsonLike(x); err != nil {
				return nil, err
			}
		}
		return value, nil
	case []any:
		for i, x := range value {
			if value[i], err = jsonLike(x); err != nil {
				return nil, err
			}
		}
		return value, nil
	case nil, string, bool:
		return value, nil
	case []byte:
		return base64.StdEncoding.EncodeToString(value), nil
	case uint64:
		return json.Number(strconv.FormatUint(value, 10)), nil
	case int64:
		return json.Number(strconv.FormatInt(value, 10)), nil
	case float64:
		if math.IsNaN(value) || math.IsInf(value, 0) {
			return string(appendFloat(nil, value, 64)), nil
		}
		return json.Number(strconv.FormatFloat(value, 'f', -1, 64)), nil
	case time.Time:
		return json.Number(strconv.FormatFloat(float64(value.UnixMilli())/1e3, 'f', -1, 64)), nil
	}
	return nil, errors.New("it contains a value of an unsupported type")
}

// Major types of CBOR. https://www.rfc-editor.org/rfc/rfc8949#section-3.1
const (
	cborUint  = 0 << 5
	cborInt   = 1 << 5
	cborBytes = 2 << 5
	cborStr   = 3 << 5
	cborList  = 4 << 5
	cborMap   = 5 << 5

	cborTime   = 0xc1 // the tag of seconds since 1970
	cborFalse  = 0xf4
	cborTrue   = 0xf5
	cborDouble = 0xfb
)

func cborHead(b []byte, major byte, n uint64) []byte {
	switch {
	case n < 24:
		return append(b, major|byte(n))
	case n <= math.MaxUint8:
		return append(b, major|24, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(b, major|25), uint16(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(b, major|26), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(b, major|27), n)
}

func cborText(b []byte, s string) []byte {
	s = strings.ToValidUTF8(s, "\uFFFD")
	return append(cborHead(b, cborStr, uint64(len(s))), s...)
}

func cborFloat(b []byte, f float64) []byte {
	return binary.BigEndian.AppendUint64(append(b, cborDouble), math.Float64bits(f))
}

// appendCBOR writes v of c's type as appendJSON does.
func appendCBOR(b []byte, c *codec, v reflect.Value) []byte {
	if v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	switch c.kind {
	case kindStruct:
		return cborObject(b, c, v)
	case kindList:
		b = cborHead(b, cborList, uint64(v.Len()))
		for i := range v.Len() {
			b = appendCBOR(b, c.elem, v.Index(i))
		}
		return b
	case kindMap:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(x, y reflect.Value) int { return strings.Compare(x.String(), y.String()) })
		b = cborHead(b, cborMap, uint64(len(keys)))
		for _, key := range keys {
			b = appendCBOR(cborText(b, key.String()), c.elem, v.MapIndex(key))
		}
		return b
	case kindUnion:
		if f, value := c.chosen(v); f != nil {
			return appendCBOR(cborText(cborHead(b, cborMap, 1), f.xml), f.codec, value)
		}
		return cborHead(b, cborMap, 0)
	case kindBool:
		if v.Bool() {
			return append(b, cborTrue)
		}
		return append(b, cborFalse)
	case kindInt:
		if n := v.Int(); n < 0 {
			return cborHead(b, cborInt, uint64(-1-n))
		}
		return cborHead(b, cborUint, uint64(v.Int()))
	case kindFloat:
		return cborFloat(b, v.Float())
	case kindTime:
		return cborFloat(append(b, cborTime), float64(timeOf(v).UnixMilli())/1e3)
	case kindBlob:
		return append(cborHead(b, cborBytes, uint64(v.Len())), v.Bytes()...)
	}
	return cborText(b, v.String())
}

func cborObject(b []byte, c *codec, v reflect.Value) []byte {
	set := make([]*field, 0, len(c.fields))
	for i := range c.fields {
		if f := &c.fields[i]; f.written(v) {
			set = append(set, f)
		}
	}
	b = cborHead(b, cborMap, uint64(len(set)))
	for _, f := range set {
		b = appendCBOR(cborText(b, f.xml), f.codec, v.Field(f.index))
	}
	return b
}
