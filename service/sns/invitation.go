package sns

import (
	"crypto/sha256"
	"encoding/binary"
	"net/http"
	"slices"
	"strings"
	"time"

	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/sns/snsfsm"
)

// Limits on the unanswered invitations of an account within invitationsFor, in ms.
const (
	invitationsFor        = int64(24 * time.Hour / time.Millisecond)
	maxRepeatedInvitation = 3 // to one address for one topic
	maxMailboxInvitations = 10
	maxInvitations        = 200
)

func shortHash(text string) uint64 {
	sum := sha256.Sum256([]byte(text))
	return binary.BigEndian.Uint64(sum[:])
}

// mailboxOf is the same for the usual spellings of one mailbox: other case, dots, and a tag after a plus sign.
func mailboxOf(x *snsfsm.Subscription) uint64 {
	user, domain, _ := strings.Cut(strings.ToLower(x.Endpoint), "@")
	user, _, _ = strings.Cut(user, "+")
	return shortHash(strings.ReplaceAll(user, ".", "") + "@" + domain)
}

// invite records that a subscription's address is asked to confirm it, or refuses that.
func invite(d *fsm.Draft, x *snsfsm.Subscription) error {
	if !isMail(x.Protocol) || !fsm.LevelReached(d.View(), snsfsm.InvitationLevel) {
		return nil
	}
	sent, _ := snsfsm.Invitations.Read(d, x.Account)
	sent.Invitations = slices.DeleteFunc(sent.Invitations, func(i snsfsm.Invitation) bool {
		return max(x.Asked-i.Time, i.Time-x.Asked) > invitationsFor // one in the future is from a wrong clock
	})
	next := snsfsm.Invitation{Mailbox: mailboxOf(x), Topic: shortHash(x.Topic), Time: x.Asked}
	toMailbox, repeated := 0, 0
	for _, i := range sent.Invitations {
		if i.Mailbox != next.Mailbox {
			continue
		}
		if toMailbox++; i.Topic == next.Topic {
			repeated++
		}
	}
	if repeated >= maxRepeatedInvitation || toMailbox >= maxMailboxInvitations || len(sent.Invitations) >= maxInvitations {
		return protocol.Errorf(http.StatusForbidden, "SubscriptionLimitExceeded",
			"Too many confirmation e-mails are unanswered. Confirm a pending subscription, or try again in 24 hours.")
	}
	sent.Invitations = append(sent.Invitations, next)
	snsfsm.Invitations.Save(d, x.Account, sent)
	return nil
}

// answered forgets the invitations of an address that has confirmed.
func answered(d *fsm.Draft, x *snsfsm.Subscription) {
	if sent, ok := snsfsm.Invitations.Get(d.View(), x.Account); ok && isMail(x.Protocol) {
		mailbox := mailboxOf(x)
		sent.Invitations = slices.DeleteFunc(sent.Invitations, func(i snsfsm.Invitation) bool { return i.Mailbox == mailbox })
		snsfsm.Invitations.Save(d, x.Account, sent)
	}
}
