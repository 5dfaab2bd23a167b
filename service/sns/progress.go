package sns

import (
	"slices"
	"strings"

	"hive/service/sqs/sqsfsm"
)

// maxFailed bounds the size of a progress. Further subscribers wait until fewer fail.
const maxFailed = 32

// progress says which subscribers have a message: those up to after, except the failed ones. It is stored as their IDs with
// spaces between them.
type progress struct {
	after  sqsfsm.QueueID
	failed []sqsfsm.QueueID

	last  sqsfsm.QueueID // of the topic's subscribers
	stuck bool           // after does not advance any further in this turn
}

// parseProgress leaves out subscriptions that have ended.
func parseProgress(text string, subscribers []*subscriber) (p progress) {
	if len(subscribers) > 0 {
		p.last = subscribers[len(subscribers)-1].ID
	}
	for i, field := range strings.Fields(text) {
		if id := sqsfsm.QueueID(field); i == 0 {
			p.after = id
		} else if slices.ContainsFunc(subscribers, func(to *subscriber) bool { return to.ID == id }) {
			p.failed = append(p.failed, id)
		}
	}
	p.stuck = len(p.failed) >= maxFailed
	return p
}

func (p *progress) String() string {
	text := string(p.after)
	for _, id := range p.failed {
		text += " " + string(id)
	}
	return text
}

func (p *progress) lacks(id sqsfsm.QueueID) bool {
	return id > p.after || slices.Contains(p.failed, id)
}

func (p *progress) record(id sqsfsm.QueueID, handed bool) {
	p.after = max(p.after, id)
	if p.failed = slices.DeleteFunc(p.failed, func(other sqsfsm.QueueID) bool { return other == id }); !handed {
		p.failed = append(p.failed, id)
	}
	p.stuck = p.stuck || len(p.failed) >= maxFailed
}
