package sns

import (
	"encoding/hex"
	"fmt"
	"io"
	"net/mail"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/fxamacker/cbor/v2"

	"hive/service/sns/snsfsm"
	"hive/service/sqs/sqsfsm"
)

func isHTTP(protocol string) bool { return protocol == "http" || protocol == "https" }
func isMail(protocol string) bool { return protocol == "email" || protocol == "email-json" }

// secrets is the content of fsm.Subscription.Sealed.
type secrets struct {
	Token    string `cbor:"1,keyasint"`
	Password string `cbor:"2,keyasint,omitempty"`
}

// hiddenPassword stands for the password in a URL, as in AWS.
const hiddenPassword = "****"

// setEndpoint checks a new subscription's endpoint, and prepares its confirmation.
func (s *Service) setEndpoint(x *snsfsm.Subscription, endpoint string) (err error) {
	var password string
	switch x.Endpoint = endpoint; {
	case x.Protocol == "sqs":
		x.Authenticated = true
		return s.checkQueue(x)
	case !isHTTP(x.Protocol) && !isMail(x.Protocol):
		return invalid("Protocol", "Use sqs, http, https, email or email-json. Other protocols are not supported.")
	case strings.HasSuffix(x.Topic, ".fifo"):
		return invalid("Invalid protocol type: "+x.Protocol, "")
	case len(endpoint) > maxAttribute || !utf8.ValidString(endpoint):
		return invalid("Endpoint", "")
	case isHTTP(x.Protocol):
		x.Endpoint, password, err = readURL(x.Protocol, endpoint)
	default:
		err = s.checkAddress(endpoint)
	}
	if err != nil {
		return err
	}
	token := make([]byte, 32)
	if _, err := io.ReadFull(s.cfg.Rand, token); err != nil {
		return fmt.Errorf("generate a token: %w", err)
	}
	x.Asked = s.now()
	return s.seal(x, secrets{hex.EncodeToString(token), password})
}

// checkQueue accepts a queue that does not exist yet, as AWS does.
func (s *Service) checkQueue(x *snsfsm.Subscription) error {
	name, own := strings.CutPrefix(x.Endpoint, sqsfsm.QueueARN(s.cfg.Region, x.Account, ""))
	switch {
	case !own && strings.HasPrefix(x.Endpoint, "arn:aws:sqs:"):
		return invalid("SQS endpoint ARN", "The queue must be in the account and the region of the topic.")
	case !own || len(name) > maxName || !topicName.MatchString(name):
		return invalid("SQS endpoint ARN", "")
	case strings.HasSuffix(name, ".fifo") && !strings.HasSuffix(x.Topic, ".fifo"):
		return invalid("Invalid parameter: Endpoint", "FIFO SQS Queues can not be subscribed to standard SNS topics")
	}
	return nil
}

// readURL returns a URL as it is shown, and its password.
func readURL(protocol, endpoint string) (shown, password string, err error) {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != protocol || u.Hostname() == "" {
		return "", "", invalid("Endpoint must match the specified protocol", "")
	}
	if u.User == nil {
		return endpoint, "", nil
	}
	if protocol != "https" {
		return "", "", invalid("Endpoint", "A user name and password need HTTPS.")
	}
	password, _ = u.User.Password()
	u.User = url.User(u.User.Username())
	return strings.Replace(u.String(), "@", ":"+hiddenPassword+"@", 1), password, nil
}

func (s *Service) checkAddress(endpoint string) error {
	if parsed, err := mail.ParseAddress(endpoint); err != nil || parsed.Address != endpoint {
		return invalid("Email address", "")
	}
	server, err := s.cfg.Mail.Server()
	if err == nil && (server.URL == "" || server.From == "") {
		return invalid("Protocol", "E-mail is not configured. Ask your operator to set smtp.url and smtp.from.")
	}
	return err
}

func (s *Service) seal(x *snsfsm.Subscription, plain secrets) error {
	data, err := cbor.Marshal(plain)
	if err == nil {
		x.Sealed, err = s.cfg.Sealer.Seal(data, x.SealContext())
	}
	return err
}

// open returns a subscription's secrets. That of a queue has none.
func (s *Service) open(x *snsfsm.Subscription) (plain secrets, err error) {
	if len(x.Sealed) == 0 {
		return plain, nil
	}
	data, err := s.cfg.Sealer.Open(x.Sealed, x.SealContext())
	if err == nil {
		err = cbor.Unmarshal(data, &plain)
	}
	return plain, err
}
