package s3

import "sync"

// parsed remembers the documents of configurations that requests for objects need, because parsing one takes longer than
// the rest of such a request's checks. A text always has the same meaning, so a changed configuration is another entry.
type parsed struct {
	mu     sync.Mutex // guards inputs
	inputs map[parsedKey]any
}

// parsedKey is the text of a configuration and the operation that has set it.
type parsedKey struct{ operation, text string }

// maxParsed is the number of documents that are remembered. They can have 64 kB each.
const maxParsed = 100

// read is like documents.ReadDocument, but nobody may change the input that it returns.
func (p *parsed) read(operation, text string) (any, error) {
	key := parsedKey{operation, text}
	p.mu.Lock()
	in, ok := p.inputs[key]
	p.mu.Unlock()
	if ok {
		return in, nil
	}
	in, err := documents.ReadDocument(operation, text)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.inputs == nil || len(p.inputs) >= maxParsed {
		p.inputs = map[parsedKey]any{}
	}
	p.inputs[key] = in
	return in, nil
}
