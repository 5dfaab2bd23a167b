package fsm

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
)

// ResourceTags are the tags of an EC2 resource or of a bucket.
type ResourceTags struct {
	Meta
	Account  AccountID `cbor:"1,keyasint"`
	Resource string    `cbor:"2,keyasint"` // its id; for a bucket BucketName.Resource
	Tags     []Tag     `cbor:"3,keyasint"` // in order of key, at most MaxResourceTags
}

// MaxResourceTags is how many tags a resource can have.
const MaxResourceTags = 50

var resourceTags = NewTable(Schema[string, ResourceTags]{
	Name: "resource-tags",
	Indexes: []TableIndex[ResourceTags]{
		{ByAccount, func(x *ResourceTags) []string { return Under(x.Account) }},
		{ByResource, func(x *ResourceTags) []string { return []string{x.Resource} }},
	},
})

// TagsOf returns the tags that its owner has given to a resource, in order of key.
func TagsOf(v *View, resource string) []Tag {
	t, _ := resourceTags.Get(v, resource)
	return t.Tags
}

// TaggedResources iterates over the tags that an account has given to resources.
func TaggedResources(v *View, account AccountID) iter.Seq2[string, ResourceTags] {
	all := resourceTags.By(v, ByAccount, string(account))
	return func(yield func(string, ResourceTags) bool) {
		all(func(_ string, x ResourceTags) bool { return yield(x.Resource, x) })
	}
}

func putTags(w *Writer, account AccountID, resource string, tags []Tag) {
	if len(tags) == 0 {
		return
	}
	resourceTags.Put(w, resource, ResourceTags{Account: account, Resource: resource, Tags: MergeTags(nil, tags)})
}

// MergeTags returns both lists in order of key. Tags in add replace those with the same key.
func MergeTags(have, add []Tag) []Tag {
	out := slices.Clone(have)
	for _, t := range add {
		if i := slices.IndexFunc(out, func(o Tag) bool { return o.Key == t.Key }); i >= 0 {
			out[i] = t
		} else {
			out = append(out, t)
		}
	}
	slices.SortFunc(out, func(a, b Tag) int { return strings.Compare(a.Key, b.Key) })
	return out
}

var tagKinds = []KindEntry{
	{570, Control, func() Command { return new(AddTags) }},
	{571, Control, func() Command { return new(RemoveTags) }},
	{572, Control, func() Command { return new(PruneClientTokens) }},
	{573, Control, func() Command { return new(SetTags) }},
}

// AddTags adds tags to resources. It replaces tags with the same key.
type AddTags struct {
	Account   AccountID `cbor:"1,keyasint"`
	Resources []string  `cbor:"2,keyasint"`
	Tags      []Tag     `cbor:"3,keyasint"`
}

// Check refuses a resource that the account does not have (ErrNotFound), and more than MaxResourceTags tags (ErrLimit).
func (c *AddTags) Check(v *View) error {
	for _, r := range c.Resources {
		if !ResourceExists(v, c.Account, r) {
			return RefuseID(ErrNotFound, r)
		}
		if len(c.apply(TagsOf(v, r))) > MaxResourceTags {
			return RefuseID(ErrLimit, r)
		}
	}
	return nil
}

func (c *AddTags) Record(w *Writer) {
	for _, r := range c.Resources {
		resourceTags.Put(w, r, ResourceTags{Account: c.Account, Resource: r, Tags: c.apply(TagsOf(&w.View, r))})
	}
}

func (c *AddTags) apply(have []Tag) []Tag { return MergeTags(have, c.Tags) }

// RemoveTags removes tags from resources: those that match one of Tags, or all when Tags is empty.
type RemoveTags struct {
	Account   AccountID  `cbor:"1,keyasint"`
	Resources []string   `cbor:"2,keyasint"`
	Tags      []TagMatch `cbor:"3,keyasint,omitempty"`
}

// TagMatch matches the tag with a key, if Value is nil or equal to the tag's value.
type TagMatch struct {
	Key   string  `cbor:"1,keyasint"`
	Value *string `cbor:"2,keyasint,omitempty"`
}

// Check refuses a resource that the account does not have (ErrNotFound).
func (c *RemoveTags) Check(v *View) error {
	for _, r := range c.Resources {
		if !ResourceExists(v, c.Account, r) {
			return RefuseID(ErrNotFound, r)
		}
	}
	return nil
}

func (c *RemoveTags) Record(w *Writer) {
	for _, r := range c.Resources {
		left := c.apply(TagsOf(&w.View, r))
		if len(left) == 0 {
			resourceTags.Delete(w, r)
		} else {
			resourceTags.Put(w, r, ResourceTags{Account: c.Account, Resource: r, Tags: left})
		}
	}
}

func (c *RemoveTags) apply(have []Tag) []Tag {
	return slices.DeleteFunc(slices.Clone(have), func(t Tag) bool {
		return len(c.Tags) == 0 || slices.ContainsFunc(c.Tags, func(m TagMatch) bool {
			return m.Key == t.Key && (m.Value == nil || *m.Value == t.Value)
		})
	})
}

// SetTags replaces all tags of a resource.
type SetTags struct {
	Account  AccountID `cbor:"1,keyasint"`
	Resource string    `cbor:"2,keyasint"`
	Tags     []Tag     `cbor:"3,keyasint,omitempty"`
}

// Check refuses a resource that the account does not have (ErrNotFound), and more than MaxResourceTags tags (ErrLimit).
func (c *SetTags) Check(v *View) error {
	switch {
	case !ResourceExists(v, c.Account, c.Resource):
		return RefuseID(ErrNotFound, c.Resource)
	case len(c.Tags) > MaxResourceTags:
		return RefuseID(ErrLimit, c.Resource)
	}
	return nil
}

func (c *SetTags) Record(w *Writer) {
	resourceTags.Delete(w, c.Resource)
	putTags(w, c.Account, c.Resource, c.Tags)
}

// ClientToken makes a command idempotent. When a client repeats a request with the same token, the token leads to the
// resources that the first request created.
type ClientToken struct {
	Meta
	Account AccountID `cbor:"1,keyasint"`
	Op      string    `cbor:"2,keyasint"` // the operation's name
	Token   string    `cbor:"3,keyasint"`
	Hash    []byte    `cbor:"4,keyasint"` // SHA-256 of the other parameters
	IDs     []string  `cbor:"5,keyasint"` // ids of the resources that it created
	Created int64     `cbor:"6,keyasint"` // Unix ms
}

var clientTokens = NewTable(Schema[string, ClientToken]{
	Name:    "client-token",
	Indexes: []TableIndex[ClientToken]{{ByHour, func(x *ClientToken) []string { return []string{hourOf(x.Created)} }}},
})

// hourOf returns the hour of a time (Unix ms) as text that sorts by time.
func hourOf(ms int64) string { return fmt.Sprintf("%016x", ms/time.Hour.Milliseconds()) }

func (t *ClientToken) key() string { return Key(string(t.Account), t.Op, t.Token) }

// TokenUsed returns the record of a client token, if the token was used.
func TokenUsed(v *View, account AccountID, op, token string) (ClientToken, bool) {
	return clientTokens.Get(v, Key(string(account), op, token))
}

// Same reports whether the token was used with the same parameters.
func (t *ClientToken) Same(hash []byte) bool { return bytes.Equal(t.Hash, hash) }

// ClientTokensBefore iterates over the client tokens that were created before a time (Unix ms).
func ClientTokensBefore(v *View, before int64) iter.Seq2[string, ClientToken] {
	return func(yield func(string, ClientToken) bool) {
		for hour := range clientTokens.Values(v, ByHour) {
			if hour > hourOf(before) {
				return
			}
			for key, t := range clientTokens.By(v, ByHour, hour) {
				if t.Created < before && !yield(key, t) {
					return
				}
			}
		}
	}
}

// check refuses a token that was used already (ErrConflict). The caller then looks up what that request created. A nil
// token is always accepted.
func (t *ClientToken) check(v *View) error {
	if t != nil && clientTokens.Has(v, t.key()) {
		return Refuse(ErrConflict, "client-token", t.Token)
	}
	return nil
}

func (t *ClientToken) put(w *Writer) {
	if t != nil {
		clientTokens.Put(w, t.key(), *t)
	}
}

// PruneClientTokens removes those of the named tokens that are older than Before. Keys are as ClientTokensBefore yields
// them.
type PruneClientTokens struct {
	Keys   []string `cbor:"1,keyasint"`
	Before int64    `cbor:"2,keyasint"` // Unix ms
}

func (c *PruneClientTokens) Check(*View) error { return nil }

func (c *PruneClientTokens) Record(w *Writer) {
	for _, k := range c.Keys {
		if t, ok := clientTokens.Get(&w.View, k); ok && t.Created < c.Before {
			clientTokens.Delete(w, k)
		}
	}
}
