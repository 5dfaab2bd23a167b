package protocol

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"reflect"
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

// cborWriter sorts keys, so that equal responses have equal bytes, and writes every float with 64 bits.
var cborWriter = func() cbor.EncMode {
	mode, err := cbor.EncOptions{
		Sort: cbor.SortBytewiseLexical, NaNConvert: cbor.NaNConvertNone, InfConvert: cbor.InfConvertNone,
		NilContainers: cbor.NilContainerAsEmpty,
	}.EncMode()
	if err != nil {
		panic(err) // the options are constants
	}
	return mode
}()

func sendCBOR(w http.ResponseWriter, status int, value any) error {
	body, err := cborWriter.Marshal(value)
	if err != nil {
		return err
	}
	return send(w, status, cborDocument, body)
}

// cborEpochTime is the tag for seconds since 1970 (RFC 8949, section 3.4.2).
const cborEpochTime = 1

func cborText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// cborValue converts v of c's type to a value for cborWriter, with the members that appendJSON writes.
func cborValue(c *codec, v reflect.Value) any {
	switch v = reflect.Indirect(v); c.kind {
	case kindStruct, kindMap, kindUnion:
		return cborMap(c, v)
	case kindList:
		list := make([]any, v.Len())
		for i := range list {
			list[i] = cborValue(c.elem, v.Index(i))
		}
		return list
	case kindBool:
		return v.Bool()
	case kindInt:
		return v.Int()
	case kindFloat:
		return v.Float()
	case kindTime:
		return cbor.Tag{Number: cborEpochTime, Content: float64(timeOf(v).UnixMilli()) / 1e3}
	case kindBlob:
		return v.Bytes()
	}
	return cborText(v.String())
}

func cborMap(c *codec, v reflect.Value) map[string]any {
	members := map[string]any{}
	switch c.kind {
	case kindMap:
		for key, value := range v.Seq2() {
			members[cborText(key.String())] = cborValue(c.elem, value)
		}
	case kindUnion:
		if f, value := c.chosen(v); f != nil {
			members[f.xml] = cborValue(f.codec, value)
		}
	default:
		for i := range c.fields {
			if f := &c.fields[i]; f.written(v) {
				members[f.xml] = cborValue(f.codec, v.Field(f.index))
			}
		}
	}
	return members
}
