package access

import (
	"sync"

	"hive/awsd/auth/policy"
)

// documents caches parsed policies by kind and text. Entries never become stale, because the same text always parses to the same
// document. The cache holds at most two generations and drops an entry that was not used during the last one.
type documents struct {
	mu         sync.Mutex // guards young and old
	young, old map[documentKey]*policy.Document
}

type documentKey struct {
	kind policy.Kind
	text string
}

// generation is the number of documents in a generation.
const generation = 512

func (d *documents) parse(text string, kind policy.Kind) (*policy.Document, error) {
	key := documentKey{kind, text}
	d.mu.Lock()
	doc, young := d.young[key]
	if !young {
		doc = d.old[key]
	}
	d.mu.Unlock()
	if young {
		return doc, nil
	}
	if doc == nil {
		var err error
		if doc, err = policy.Parse([]byte(text), kind); err != nil {
			return nil, err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.young) >= generation || d.young == nil {
		d.young, d.old = make(map[documentKey]*policy.Document, generation), d.young
	}
	d.young[key] = doc
	return doc, nil
}

// Document returns the parsed policy of a text, from the cache if possible.
func (a *Authorizer) Document(text string, kind policy.Kind) (*policy.Document, error) {
	return a.docs.parse(text, kind)
}
