package sns

import (
	"crypto"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"io"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/emersion/go-smtp"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/internal/mailer"
)

// verify checks a message's signature as the SNS Developer Guide tells subscribers to.
func (r *rig) verify(body string) (e envelope) {
	r.T.Helper()
	var members map[string]any
	r.NoError(json.Unmarshal([]byte(body), &e))
	r.NoError(json.Unmarshal([]byte(body), &members))
	h := map[string]crypto.Hash{"1": crypto.SHA1, "2": crypto.SHA256}[e.SignatureVersion]
	signed := h.New()
	for name := range strings.FieldsSeq("Message MessageId Subject SubscribeURL Timestamp Token TopicArn Type") {
		if value, ok := members[name].(string); ok {
			signed.Write([]byte(name + "\n" + value + "\n"))
		}
	}
	answer, err := http.Get(e.SigningCertURL)
	r.NoError(err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	r.NoError(err)
	block, _ := pem.Decode(text)
	certificate, err := x509.ParseCertificate(block.Bytes)
	r.NoError(err)
	signature, err := base64.StdEncoding.DecodeString(e.Signature)
	r.NoError(err)
	key, _ := certificate.PublicKey.(*rsa.PublicKey)
	r.NoError(rsa.VerifyPKCS1v15(key, h, signed.Sum(nil), signature))
	return e
}

// hook is an HTTP endpoint.
type hook struct {
	status atomic.Int32
	bodies chan string
	login  atomic.Value
}

func newHook() *hook {
	h := &hook{bodies: make(chan string, 100)}
	h.status.Store(http.StatusOK)
	return h
}

func (h *hook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if body, err := io.ReadAll(r.Body); err == nil {
		h.bodies <- string(body)
	}
	user, password, _ := r.BasicAuth()
	h.login.Store(user + ":" + password)
	w.Header().Set("Location", "/elsewhere")
	w.WriteHeader(int(h.status.Load()))
}

func (r *rig) received(from chan string, n int) (bodies []string) {
	r.T.Helper()
	if len(from) != n {
		r.T.Fatalf("%d messages, want %d", len(from), n)
	}
	for range n {
		bodies = append(bodies, <-from)
	}
	return bodies
}

func TestAnEndpointConfirmsVerifiesAndUnsubscribes(t *testing.T) {
	r, h := newRig(t), newHook()
	server := httptest.NewTLSServer(h)
	defer server.Close()
	topic := r.topic("news", "SignatureVersion", "2")
	made, err := r.subscribe(topic, "https", strings.Replace(server.URL, "//", "//me:secret@", 1))
	r.NoError(err)
	r.publish(topic, "too early")
	r.deliverAfter(0)
	r.received(h.bodies, 0) // nobody has issued its certificate

	r.NoError(r.service.steps.Change(t.Context(), func(d *fsm.Draft) error {
		fsm.AccountCAs.Save(d, ec2test.AliceID, fsm.AccountCA{Account: ec2test.AliceID, Certificate: server.Certificate().Raw})
		return nil
	}))
	r.deliverAfter(20 * time.Second)
	asked := r.verify(r.received(h.bodies, 1)[0])
	r.equal([]any{asked.Type, h.login.Load()}, "[SubscriptionConfirmation me:secret]")
	r.equal([]int{r.open(asked.SubscribeURL + "0"), r.open(strings.Replace(asked.SubscribeURL, "Token=", "Token=0", 1))}, "[400 400]")
	r.equal(r.open(asked.SubscribeURL), 200)
	shown, err := r.GetSubscriptionAttributes(t.Context(), &sdk.GetSubscriptionAttributesInput{SubscriptionArn: made.SubscriptionArn})
	r.NoError(err)
	r.equal(shown.Attributes["Endpoint"], strings.Replace(server.URL, "//", "//me:****@", 1))

	r.publish(topic, "a")
	r.deliverAfter(0)
	got := r.verify(r.received(h.bodies, 1)[0])
	withoutToken, _, _ := strings.Cut(got.UnsubscribeURL, "%2F")
	r.equal([]any{got.Message, r.open(withoutToken), r.open(got.UnsubscribeURL)}, "[a 403 200]")
	r.publish(topic, "too late")
	r.deliverAfter(0)
	r.received(h.bodies, 0)
}

func TestAFailingEndpointIsRetriedByItsPolicyAndDelaysNobody(t *testing.T) {
	r, h := newRig(t), newHook()
	server := httptest.NewServer(h)
	defer server.Close()
	topic := r.topic("news")
	r.ok(r.subscribe(topic, "sqs", r.queue("q"), raw, "true"))
	r.ok(r.subscribe(topic, "http", server.URL, raw, "true", "RedrivePolicy", `{"deadLetterTargetArn":"`+r.queue("dead")+`"}`,
		"DeliveryPolicy", `{"healthyRetryPolicy":{"minDelayTarget":10,"maxDelayTarget":30,"numRetries":3,"numNoDelayRetries":1}}`))
	r.deliverAfter(0)
	r.equal(r.open(r.verify(r.received(h.bodies, 1)[0]).SubscribeURL), 200)

	h.status.Store(http.StatusServiceUnavailable)
	r.publish(topic, "a")
	for _, step := range []struct{ seconds, attempts int }{{0, 2}, {9, 0}, {1, 1}, {29, 0}, {1, 1}, {3600, 0}} {
		r.deliverAfter(time.Duration(step.seconds) * time.Second)
		r.received(h.bodies, step.attempts)
	}
	h.status.Store(http.StatusTemporaryRedirect) // neither followed nor retried
	r.publish(topic, "b")
	r.deliverAfter(0)
	r.received(h.bodies, 1)
	r.expect("dead", "a", "b")
	r.expect("q", "a", "b")
}

// mailbox is a session of an SMTP server.
type mailbox struct {
	letters chan string
	busy    atomic.Bool
}

func (*mailbox) Reset()                               {}
func (*mailbox) Logout() error                        { return nil }
func (*mailbox) Mail(string, *smtp.MailOptions) error { return nil }

func (m *mailbox) Rcpt(string, *smtp.RcptOptions) error {
	if m.busy.Load() {
		return &smtp.SMTPError{Code: 530, Message: "authentication required"}
	}
	return nil
}

func (m *mailbox) Data(from io.Reader) error {
	text, err := io.ReadAll(from)
	m.letters <- string(text)
	return err
}

func (r *rig) letter(from *mailbox) (mail.Header, string) {
	r.T.Helper()
	m, err := mail.ReadMessage(strings.NewReader(r.received(from.letters, 1)[0]))
	r.NoError(err)
	text, err := io.ReadAll(quotedprintable.NewReader(m.Body))
	r.NoError(err)
	return m.Header, string(text)
}

func TestAnAddressGetsMailOnlyAfterItHasAgreed(t *testing.T) {
	r, box := newRig(t), &mailbox{letters: make(chan string, 10)}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	r.NoError(err)
	server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return box, nil }))
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	defer func() { r.NoError(server.Close()); r.NoError(<-served) }()
	r.mail = mailer.Server{URL: "smtp://me:secret@" + listener.Addr().String(), From: "cloud@hive.test"}
	topic := r.topic("alarms", "DisplayName", `Shop" <boss@bank.test>`)
	for range 2 {
		r.ok(r.subscribe(topic, "email", "ops@shop.test"))
	}
	r.deliverAfter(0)
	r.received(box.letters, 0) // a password needs TLS

	r.mail.URL = "smtp://" + listener.Addr().String()
	r.deliverAfter(10 * time.Second)
	_, text := r.letter(box)
	r.equal(r.open(regexp.MustCompile(`http://\S+`).FindString(text)), 200)
	box.busy.Store(true)
	r.ok(r.Publish(t.Context(), &sdk.PublishInput{TopicArn: topic, Subject: aws.String("Disk full"), Message: aws.String("é\n.\nQUIT")}))
	r.deliverAfter(0)
	box.busy.Store(false)
	r.deliverAfter(10 * time.Second)
	header, text := r.letter(box)
	from, err := header.AddressList("From")
	r.NoError(err)
	r.equal([]any{len(from), from[0].Address, header.Get("Subject")}, "[1 cloud@hive.test Disk full]")
	if !strings.HasPrefix(text, "é\r\n.\r\nQUIT\r\n") {
		t.Errorf("%q", text)
	}
}
