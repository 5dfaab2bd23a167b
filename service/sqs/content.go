package sqs

import (
	"crypto/md5" //nolint:gosec // SQS's checksum, which clients verify
	"encoding/binary"
	"encoding/hex"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"hive/awsd/protocol"
)

// content is the data of fsm.MessageContent, in CBOR and before any encryption. Its numbers never change.
type content struct {
	Body          string      `cbor:"1,keyasint"`
	Attributes    []attribute `cbor:"2,keyasint,omitempty"` // by name
	Sender        string      `cbor:"3,keyasint,omitempty"`
	Group         string      `cbor:"4,keyasint,omitempty"`
	Deduplication string      `cbor:"5,keyasint,omitempty"`
	Trace         string      `cbor:"6,keyasint,omitempty"`
	Source        string      `cbor:"7,keyasint,omitempty"` // of a dead letter: the name of the queue that it came from
}

type attribute struct {
	Name  string `cbor:"1,keyasint"`
	Type  string `cbor:"2,keyasint"`
	Value []byte `cbor:"3,keyasint"`
}

func (a *attribute) binary() bool { return strings.HasPrefix(a.Type, "Binary") }

// size returns what counts against a queue's MaximumMessageSize.
func (m *content) size() int64 {
	n := len(m.Body)
	for _, a := range m.Attributes {
		n += len(a.Name) + len(a.Type) + len(a.Value)
	}
	return int64(n)
}

// validText reports whether XML can carry a text, which SQS requires in both of its protocols.
func validText(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool {
		return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0xFFFE || r == 0xFFFF
	})
}

const allowedCharacters = "#x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF"

const (
	maxAttributes    = 10
	maxAttributeName = 256
)

var (
	attributeName = regexp.MustCompile(`^[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*$`)
	reservedName  = regexp.MustCompile(`^(?i)(aws|amazon)\.`)
	attributeType = regexp.MustCompile(`^(String|Number|Binary)(\..+)?$`)
	number        = regexp.MustCompile(`^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]{1,3})?$`)
)

func readAttributes(given map[string]types.MessageAttributeValue) (all []attribute, refusal *protocol.Error) {
	if len(given) > maxAttributes {
		return nil, invalid("Number of message attributes [%d] exceeds the allowed maximum [10].", len(given))
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		value := given[name]
		a := attribute{name, aws.ToString(value.DataType), []byte(aws.ToString(value.StringValue))}
		if a.binary() {
			a.Value = value.BinaryValue
		}
		if len(value.StringListValues)+len(value.BinaryListValues) > 0 {
			return nil, bad("AWS.SimpleQueueService.UnsupportedOperation",
				"Message attribute list values in SendMessage operation are not supported.")
		}
		if refusal := a.check(); refusal != nil {
			return nil, refusal
		}
		all = append(all, a)
	}
	return all, nil
}

func (a *attribute) check() *protocol.Error {
	kind, _, _ := strings.Cut(a.Type, ".")
	switch {
	case len(a.Name) > maxAttributeName || !attributeName.MatchString(a.Name):
		return invalid("The message attribute name '%.256s' is invalid. Attribute name can contain A-Z, a-z, 0-9, "+
			"underscore (_), hyphen (-), and period (.) characters.", a.Name)
	case reservedName.MatchString(a.Name):
		return invalid("You can't use message attribute names beginning with 'AWS.' or 'Amazon.'. " +
			"These strings are reserved for internal use.")
	case len(a.Type) > maxAttributeName || !attributeType.MatchString(a.Type) || !validText(a.Type):
		return invalid("The type of message (user) attribute '%s' is invalid. "+
			"You must use only the following supported type prefixes: Binary, Number, String.", a.Name)
	case len(a.Value) == 0:
		return invalid("Message (user) attribute '%s' must contain a non-empty value of type '%s'.", a.Name, kind)
	case kind == "Number" && !number.Match(a.Value):
		return invalid("Can't cast the value of message (user) attribute '%s' to a number.", a.Name)
	case kind == "String" && !validText(string(a.Value)):
		return invalid("Message (user) attribute '%s' has an invalid character. The set of allowed characters is %s",
			a.Name, allowedCharacters)
	}
	return nil
}

func attributesOut(all []attribute) map[string]types.MessageAttributeValue {
	if len(all) == 0 {
		return nil
	}
	out := map[string]types.MessageAttributeValue{}
	for _, a := range all {
		value := types.MessageAttributeValue{DataType: &a.Type}
		if a.binary() {
			value.BinaryValue = a.Value
		} else {
			value.StringValue = aws.String(string(a.Value))
		}
		out[a.Name] = value
	}
	return out
}

func digest(data []byte) *string {
	sum := md5.Sum(data) //nolint:gosec // as above
	return aws.String(hex.EncodeToString(sum[:]))
}

// attributesDigest returns nil for no attributes. Source: "Calculating the MD5 message digest for message attributes",
// Amazon SQS Developer Guide.
func attributesDigest(all []attribute) *string {
	if len(all) == 0 {
		return nil
	}
	var b []byte
	add := func(part []byte) { b = append(binary.BigEndian.AppendUint32(b, uint32(len(part))), part...) }
	for _, a := range all {
		add([]byte(a.Name))
		add([]byte(a.Type))
		if a.binary() {
			b = append(b, 2)
		} else {
			b = append(b, 1)
		}
		add(a.Value)
	}
	return digest(b)
}
