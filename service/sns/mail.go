package sns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	netmail "net/mail"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/wneessen/go-mail"
)

// MailServer is the SMTP server through which a cluster sends e-mail.
type MailServer struct {
	URL  string // smtp:// or smtps://, with a user and password if it needs them
	From string
}

// client uses TLS whenever the server offers it, and sends a password only over TLS.
func (m MailServer) client() (*mail.Client, error) {
	u, err := url.Parse(m.URL)
	if err != nil || u.Host == "" || m.From == "" {
		return nil, errors.New("the settings smtp.url and smtp.from are not complete")
	}
	options, port := []mail.Option{mail.WithTLSPolicy(mail.TLSOpportunistic)}, "25"
	if u.User != nil {
		password, _ := u.User.Password()
		options, port = []mail.Option{
			mail.WithTLSPolicy(mail.TLSMandatory), mail.WithSMTPAuth(mail.SMTPAuthAutoDiscover),
			mail.WithUsername(u.User.Username()), mail.WithPassword(password),
		}, "587"
	}
	if u.Scheme == "smtps" {
		options, port = append(options, mail.WithSSL()), "465"
	}
	number, err := strconv.Atoi(cmp.Or(u.Port(), port))
	if err != nil {
		return nil, err
	}
	return mail.NewClient(u.Hostname(), append(options, mail.WithPort(number), mail.WithTimeout(attemptFor))...)
}

// toMailbox sends messages over one connection, and returns the error of each.
func (s *Service) toMailbox(ctx context.Context, to *subscriber, all []pending) []error {
	var client *mail.Client
	server, err := s.cfg.Mail()
	if err == nil {
		client, err = server.client()
	}
	if err == nil {
		err = client.DialWithContext(ctx)
	}
	if err != nil {
		s.cfg.Log.Warn("cannot reach the SMTP server; will retry", "err", err)
		return slices.Repeat([]error{err}, len(all))
	}
	results := make([]error, len(all))
	for i, m := range all {
		letter, err := s.letterOf(server.From, to, m.notification)
		if err = cmp.Or(err, ctx.Err()); err == nil {
			err = client.Send(letter)
		}
		if refusal, ok := errors.AsType[*mail.SendError](err); ok && refusal.ErrorCode()/100 == 5 {
			err = fmt.Errorf("%w: %w", errRejected, err)
		}
		results[i] = err
	}
	if err := client.Close(); err != nil {
		s.cfg.Log.Debug("the SMTP server has not closed its connection in order", "err", err)
	}
	return results
}

func (s *Service) letterOf(from string, to *subscriber, n *notification) (*mail.Msg, error) {
	e := s.envelopeOf(to, n)
	subject := cmp.Or(n.Subject, "Notification from "+to.Topic)
	text := e.Message + "\n\n--\nYou are subscribed to " + e.TopicARN + ". To unsubscribe, open:\n" + e.UnsubscribeURL + "\n"
	if n.Confirmation {
		subject = "Confirm your subscription to " + to.Topic
		text = "This address has been subscribed to the topic " + e.TopicARN + ".\n\nTo confirm that, open:\n" +
			e.SubscribeURL + "\n\nOtherwise ignore this message, and you will get no notifications.\n"
	}
	var err error
	if to.Protocol == "email-json" {
		text, err = s.body(to, n)
	}
	letter := mail.NewMsg(mail.WithNoDefaultUserAgent())
	letter.Subject(subject)
	letter.SetDateWithValue(time.UnixMilli(n.Time))
	letter.SetGenHeader("Auto-Submitted", "auto-generated") // RFC 3834: no vacation replies
	letter.SetBodyString(mail.TypeTextPlain, text)
	// A tenant chooses the name, and so it must be escaped. The address is the operator's.
	sender := &netmail.Address{Name: cmp.Or(to.topic.Attributes["DisplayName"], to.Topic), Address: from}
	letter.FromMailAddress(sender)
	return letter, errors.Join(err, letter.To(to.Endpoint))
}
