package events

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"hive/fsm"
)

// ClusterAccount takes the place of an account in events of the cluster itself: nodes, leadership, accounts.
const ClusterAccount = "cluster"

// Event is a change of state in the form of EventBridge ("Events in Amazon EventBridge"). Hive is an addition: the
// position of the event in the cluster's logs.
type Event struct {
	Version    string         `json:"version"`
	ID         string         `json:"id"` // the same for every publisher and every repetition
	DetailType string         `json:"detail-type"`
	Source     string         `json:"source"`
	Account    string         `json:"account"`
	Time       string         `json:"time"` // RFC 3339, UTC, seconds
	Region     string         `json:"region"`
	Resources  []string       `json:"resources"`
	Detail     map[string]any `json:"detail"`
	Hive       Place          `json:"hive"`
}

// Place is the position of an event: a log entry of a Raft group, and the number of the event among those of the entry.
type Place struct {
	Group fsm.GroupID `json:"group"`
	Index uint64      `json:"index"`
	Seq   int         `json:"seq,omitempty"`
}

// Realm has the fields that all events of a cluster share.
type Realm struct {
	Cluster fsm.ClusterID
	Region  string
}

// Event converts a notice of a Raft group to an event.
func (r Realm) Event(group fsm.GroupID, n fsm.Noticed) Event {
	e := Event{
		Version: "0", ID: r.id(group, n.Index, n.Seq), DetailType: n.DetailType, Source: n.Source, Account: accountName(n.Account),
		Time: time.UnixMilli(n.Time).UTC().Format(time.RFC3339), Region: r.Region, Resources: []string{}, Detail: nest(r.placed(n)),
		Hive: Place{Group: group, Index: n.Index, Seq: n.Seq},
	}
	for _, arn := range n.Resources {
		e.Resources = append(e.Resources, r.place(arn))
	}
	return e
}

func accountName(id fsm.AccountID) string {
	if id == "" {
		return ClusterAccount
	}
	return string(id)
}

// placed returns the details of a notice. An ARN that is also one of its resources has the region there too, and so has the volume
// of a snapshot. Other details may be users' text.
func (r Realm) placed(n fsm.Noticed) map[string]string {
	out := maps.Clone(n.Detail)
	for key, value := range out {
		if slices.Contains(n.Resources, value) || n.DetailType == "EBS Snapshot Notification" && key == "source" {
			out[key] = r.place(value)
		}
	}
	return out
}

// place replaces the placeholder REGION in an ARN.
func (r Realm) place(arn string) string {
	parts := strings.SplitN(arn, ":", 5)
	if len(parts) == 5 && parts[3] == "REGION" {
		parts[3] = r.Region
		return strings.Join(parts, ":")
	}
	return arn
}

// id returns the event's id: a UUID (RFC 9562, version 8) derived from the cluster, the Raft group and the position in
// its log.
func (r Realm) id(group fsm.GroupID, index uint64, seq int) string {
	h := sha256.New()
	fmt.Fprintf(h, "hive event\x00%s\x00%s\x00", r.Cluster, group)
	var place [16]byte
	binary.BigEndian.PutUint64(place[:], index)
	binary.BigEndian.PutUint64(place[8:], uint64(seq))
	h.Write(place[:])
	return uuid(h.Sum(nil))
}

// uuid returns a UUID (RFC 9562, version 8) of the first 16 bytes.
func uuid(sum []byte) string {
	u := slices.Clone(sum[:16])
	u[6], u[8] = u[6]&0x0f|0x80, u[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", u[:4], u[4:6], u[6:8], u[8:10], u[10:])
}

// Subject returns the subject that the event is published on: hive.<region>.<account>.<service>.<detail type>.
func (e *Event) Subject() string {
	service := e.Source[strings.LastIndexByte(e.Source, '.')+1:]
	return strings.Join([]string{Root, token(e.Region), token(e.Account), token(service), token(e.DetailType)}, ".")
}

// Root is the first token of all subjects.
const Root = "hive"

// Prefix returns the beginning of all subjects of an account, without the last dot.
func (r Realm) Prefix(account string) string {
	return strings.Join([]string{Root, token(r.Region), token(account)}, ".")
}

// token converts a text to one token of a subject: lower case, words joined by hyphens, no characters with a meaning in
// subjects.
func token(s string) string {
	words := strings.FieldsFunc(strings.ToLower(s), func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '_'
	})
	if len(words) == 0 {
		return "-"
	}
	return strings.Join(words, "-")
}

// JSON returns the event as it is sent: one line of JSON, without HTML escapes.
func (e *Event) JSON() ([]byte, error) { return marshal(e) }

func marshal(v any) ([]byte, error) {
	var buf bytes.Buffer
	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)
	err := enc.Encode(v)
	return bytes.TrimSuffix(buf.Bytes(), []byte("\n")), err
}

// nest converts the paths of a notice's detail to a nested object: see fsm.Notice. A value that should be JSON but is
// not becomes a string.
func nest(flat map[string]string) map[string]any {
	root := map[string]any{}
	whole := map[string]json.RawMessage{}
	if text, ok := flat["#"]; ok && json.Unmarshal([]byte(text), &whole) == nil {
		for name, value := range whole {
			root[name] = value
		}
		return root
	}
	for _, path := range slices.Sorted(maps.Keys(flat)) {
		var value any = flat[path]
		name, raw := strings.CutSuffix(path, "#")
		if raw && json.Valid([]byte(flat[path])) {
			value = json.RawMessage(flat[path])
		}
		graft(root, name, value)
	}
	return root
}

// graft sets the value at a path. If the path leads through a value that is not an object, the whole path becomes the
// name.
func graft(root map[string]any, path string, value any) {
	at, rest := root, path
	for {
		name, more, deeper := strings.Cut(rest, ".")
		if !deeper {
			if _, taken := at[rest]; !taken {
				at[rest] = value
				return
			}
			break
		}
		next, ok := at[name].(map[string]any)
		if !ok {
			if _, taken := at[name]; taken {
				break
			}
			next = map[string]any{}
			at[name] = next
		}
		at, rest = next, more
	}
	root[path] = value
}
