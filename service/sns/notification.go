package sns

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns/types"

	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/sns/snsfsm"
	"hive/service/sqs/sqsfsm"
)

// notification is the content of a message in the queue of a topic or a subscription. Its numbers never change.
type notification struct {
	ID            sqsfsm.MessageID     `cbor:"1,keyasint"`
	Time          int64                `cbor:"2,keyasint"` // Unix ms
	Message       string               `cbor:"3,keyasint"`
	ByProtocol    map[string]string    `cbor:"4,keyasint,omitempty"` // replaces Message
	Subject       string               `cbor:"5,keyasint,omitempty"`
	Attributes    map[string]attribute `cbor:"6,keyasint,omitempty"`
	Group         string               `cbor:"7,keyasint,omitempty"`
	Deduplication string               `cbor:"8,keyasint,omitempty"`
	Seq           uint64               `cbor:"9,keyasint,omitempty"`  // in a FIFO topic
	Confirmation  bool                 `cbor:"10,keyasint,omitempty"` // it asks to confirm a subscription

	master     *fsm.CustomerKey // that encrypts it in queues; nil for the account's own key
	signatures sync.Map         // a func() (string, error) by the signed text, which most subscribers share
}

type attribute struct {
	Type  string `cbor:"1,keyasint"`
	Value []byte `cbor:"2,keyasint"`
}

func (a attribute) binary() bool { return strings.HasPrefix(a.Type, "Binary") }

func (n *notification) textFor(protocol string) string {
	return cmp.Or(n.ByProtocol[protocol], n.Message)
}

// AWS's limits, in bytes and characters.
const (
	maxSize    = 256 << 10
	maxSubject = 100
)

func sizeOf(in *types.PublishBatchRequestEntry) int {
	n := len(*in.Message)
	for name, a := range in.MessageAttributes {
		n += len(name) + len(*a.DataType) + len(aws.ToString(a.StringValue)) + len(a.BinaryValue)
	}
	return n
}

func readEntry(x *snsfsm.Topic, in *types.PublishBatchRequestEntry) (n *notification, refusal *protocol.Error) {
	n = &notification{Message: *in.Message, Subject: aws.ToString(in.Subject), Attributes: map[string]attribute{}}
	switch {
	case n.Message == "":
		return nil, invalid("Empty message", "")
	case sizeOf(in) > maxSize:
		return nil, invalid("Message too long", "")
	case !utf8.ValidString(n.Message):
		return nil, invalid("Message", "It must be UTF-8.")
	case utf8.RuneCountInString(n.Subject) > maxSubject || !utf8.ValidString(n.Subject) || strings.ContainsFunc(n.Subject, unicode.IsControl):
		return nil, invalid("Subject", "")
	}
	for name, value := range in.MessageAttributes {
		if n.Attributes[name], refusal = readAttribute(name, value); refusal != nil {
			return nil, refusal
		}
	}
	if refusal := n.readOrder(x, in); refusal != nil {
		return nil, refusal
	}
	return n, n.readStructure(aws.ToString(in.MessageStructure))
}

var (
	attributeName = regexp.MustCompile(`^[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*$`)
	attributeType = regexp.MustCompile(`^(String|Number|Binary)(\.[ -~]+)?$`)
	// printable is the form of the IDs of message groups and of deduplication.
	printable = regexp.MustCompile(`^[!-~]{1,128}$`)
)

func readAttribute(name string, given types.MessageAttributeValue) (attribute, *protocol.Error) {
	a := attribute{*given.DataType, []byte(aws.ToString(given.StringValue))}
	if a.binary() {
		a.Value = given.BinaryValue
	}
	problem := ""
	switch _, readable := a.filterValue(); {
	case len(name) > maxName || !attributeName.MatchString(name):
		problem = "has an invalid name"
	case !attributeType.MatchString(a.Type):
		problem = "has an invalid type: the supported type prefixes are Binary, Number and String"
	case len(a.Value) == 0:
		problem = "must contain a non-empty value"
	case !a.binary() && (!readable || !utf8.Valid(a.Value)):
		problem = "has a value that is not of its type"
	default:
		return a, nil
	}
	return a, bad("ParameterValueInvalid", "The message attribute '%.256s' %s.", name, problem)
}

// filterValue returns what filter policies see of an attribute, in the types of JSON.
func (a attribute) filterValue() (value any, ok bool) {
	switch {
	case a.Type == "String.Array" && json.Unmarshal(a.Value, &value) == nil:
		return value, true
	case strings.HasPrefix(a.Type, "Number"):
		number, err := strconv.ParseFloat(string(a.Value), 64)
		return number, err == nil
	}
	return string(a.Value), !a.binary()
}

func (n *notification) readOrder(x *snsfsm.Topic, in *types.PublishBatchRequestEntry) *protocol.Error {
	n.Group, n.Deduplication = aws.ToString(in.MessageGroupId), aws.ToString(in.MessageDeduplicationId)
	switch {
	case in.MessageGroupId != nil && !printable.MatchString(n.Group):
		return invalid("MessageGroupId", "It can have 1 to 128 alphanumeric and punctuation characters.")
	case in.MessageDeduplicationId != nil && !printable.MatchString(n.Deduplication):
		return invalid("MessageDeduplicationId", "It can have 1 to 128 alphanumeric and punctuation characters.")
	case !x.FIFO() && n.Deduplication != "":
		return invalid("MessageDeduplicationId", "The request includes MessageDeduplicationId parameter that is not valid for this topic type")
	case !x.FIFO():
	case n.Group == "":
		return invalid("The MessageGroupId parameter is required for FIFO topics", "")
	case n.Deduplication == "" && x.Attributes["ContentBasedDeduplication"] == "":
		return invalid("The topic should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly", "")
	case n.Deduplication == "":
		sum := sha256.Sum256([]byte(n.Message))
		n.Deduplication = hex.EncodeToString(sum[:])
	}
	return nil
}

// readStructure divides a message that has a text for each protocol.
func (n *notification) readStructure(structure string) *protocol.Error {
	if structure == "" {
		return nil
	}
	var all map[string]any
	if structure != "json" || json.Unmarshal([]byte(n.Message), &all) != nil {
		return invalid("Message Structure - JSON message body failed to parse", "")
	}
	if n.Message, _ = all["default"].(string); n.Message == "" {
		return invalid("Message Structure - No default entry in JSON message body", "")
	}
	n.ByProtocol = map[string]string{}
	for protocol, value := range all {
		if text, ok := value.(string); ok && (protocol == "sqs" || isHTTP(protocol) || isMail(protocol)) {
			n.ByProtocol[protocol] = text
		}
	}
	return nil
}
