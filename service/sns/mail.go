package sns

import (
	"cmp"
	"context"
	"slices"
	"time"

	"hive/internal/mailer"
)

// toMailbox sends messages, and returns the error of each.
func (s *Service) toMailbox(ctx context.Context, to *subscriber, all []pending) []error {
	letters := make([]mailer.Message, len(all))
	for i, m := range all {
		var err error
		if letters[i], err = s.letterOf(to, m.notification); err != nil {
			return slices.Repeat([]error{err}, len(all))
		}
	}
	return s.cfg.Mail.Send(ctx, letters...)
}

func (s *Service) letterOf(to *subscriber, n *notification) (mailer.Message, error) {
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
	return mailer.Message{
		Sender: cmp.Or(to.topic.Attributes["DisplayName"], to.Topic), To: to.Endpoint, Subject: subject, Text: text,
		Date: time.UnixMilli(n.Time),
	}, err
}
