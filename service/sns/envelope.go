package sns

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"strings"
	"sync"
	"time"
)

// envelope is the JSON that a subscriber gets, unless it has asked for raw messages. Source: "Parsing Amazon SNS message
// formats", Amazon SNS Developer Guide.
type envelope struct {
	Type              string
	MessageID         string `json:"MessageId"`
	SequenceNumber    string `json:",omitempty"`
	Token             string `json:",omitempty"`
	TopicARN          string `json:"TopicArn"`
	Subject           string `json:",omitempty"`
	Message           string
	SubscribeURL      string `json:",omitempty"`
	Timestamp         string
	SignatureVersion  string                       `json:",omitempty"`
	Signature         string                       `json:",omitempty"`
	SigningCertURL    string                       `json:",omitempty"`
	UnsubscribeURL    string                       `json:",omitempty"`
	MessageAttributes map[string]envelopeAttribute `json:",omitempty"`
}

type envelopeAttribute struct{ Type, Value string }

// envelopeOf returns a message's envelope without a signature.
func (s *Service) envelopeOf(to *subscriber, n *notification) *envelope {
	e := &envelope{
		Type: "Notification", MessageID: n.id(), SequenceNumber: n.sequenceNumber(), TopicARN: s.arn(to.topic),
		Subject: n.Subject, Message: n.textFor(to.Protocol), Timestamp: time.UnixMilli(n.Time).UTC().Format("2006-01-02T15:04:05.000Z"),
		MessageAttributes: map[string]envelopeAttribute{},
	}
	if n.Confirmation {
		e.Type, e.Token, e.SubscribeURL = "SubscriptionConfirmation", to.Token, s.subscribeURL(e.TopicARN, to.Token)
	} else {
		e.UnsubscribeURL = s.unsubscribeURL(&to.Subscription, to.Token)
	}
	for name, a := range n.Attributes {
		value := string(a.Value)
		if a.binary() {
			value = base64.StdEncoding.EncodeToString(a.Value)
		}
		e.MessageAttributes[name] = envelopeAttribute{a.Type, value}
	}
	return e
}

// signedText is what the signature covers: the members with a value, in the order of their names.
func (e *envelope) signedText() string {
	var text strings.Builder
	for _, member := range [][2]string{
		{"Message", e.Message}, {"MessageId", e.MessageID}, {"Subject", e.Subject}, {"SubscribeURL", e.SubscribeURL},
		{"Timestamp", e.Timestamp}, {"Token", e.Token}, {"TopicArn", e.TopicARN}, {"Type", e.Type},
	} {
		if member[1] != "" {
			text.WriteString(member[0] + "\n" + member[1] + "\n")
		}
	}
	return text.String()
}

func (to *subscriber) raw(n *notification) bool {
	return to.Attributes["RawMessageDelivery"] != "" && !n.Confirmation
}

// body returns what a subscriber gets of a message. As in AWS, the messages of FIFO topics are not signed.
func (s *Service) body(to *subscriber, n *notification) (_ string, err error) {
	if to.raw(n) {
		return n.textFor(to.Protocol), nil
	}
	e := s.envelopeOf(to, n)
	if !to.topic.FIFO() {
		e.SignatureVersion, e.SigningCertURL = cmp.Or(to.topic.Attributes["SignatureVersion"], "1"), s.cfg.Endpoint()+certificatePath
		if e.Signature, err = s.signOnce(n, e.SignatureVersion, e.signedText()); err != nil {
			return "", err
		}
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err = encoder.Encode(e)
	return strings.TrimSuffix(text.String(), "\n"), err
}

func (s *Service) signOnce(n *notification, version, text string) (string, error) {
	stored, _ := n.signatures.LoadOrStore(text, sync.OnceValues(func() (string, error) { return s.sign(version, text) }))
	return stored.(func() (string, error))() //nolint:forcetypeassert // nothing else is stored
}
