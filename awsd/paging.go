package awsd

import (
	"reflect"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/internal/pagetoken"
)

// paging converts the page tokens of one request. A handler uses a position as its token, for example the key of the last item. The
// client sees that position encrypted and bound to the account, the operation and the input. So all tokens are opaque, and handlers do
// nothing for it.
type paging struct {
	sealer pagetoken.Sealer
	notes  protocol.Notes
	bound  []string
	in     reflect.Value // the input
	sent   string        // the token as the client sent it
}

// openPage decrypts the page token in an input.
func (x *exchange) openPage(c *principal.Caller, op *protocol.Operation, input any) (*paging, error) {
	if op.Notes.PageToken == "" {
		return nil, nil
	}
	p := &paging{sealer: x.Pages, notes: op.Notes, in: reflect.ValueOf(input).Elem()}
	p.bound = []string{c.Account, x.service.API.Service.Name, op.Name}
	token := member(p.in, p.notes.PageToken)
	if token == nil || *token == nil || **token == "" {
		return p, nil
	}
	p.sent = **token
	if err := p.bind(); err != nil {
		return nil, err
	}
	after, err := pagetoken.Open(p.sealer, p.bound, p.sent)
	if err != nil {
		return nil, x.service.API.Service.BadPage
	}
	*token = &after
	return p, nil
}

// unbound lists members that may differ between the pages of a listing. S3 ignores StartAfter if there is a token. The others concern
// the form of a page, its payment and its checks.
var unbound = []string{"StartAfter", "EncodingType", "FetchOwner", "OptionalObjectAttributes", "RequestPayer", "ExpectedBucketOwner", "DryRun"}

// bind adds a hash of the request to the data that its tokens are bound to.
func (p *paging) bind() error {
	if len(p.bound) > 3 {
		return nil
	}
	hash, err := pagetoken.Request(p.in.Interface(), append([]string{p.notes.PageToken, p.notes.PageSize}, unbound...)...)
	p.bound = append(p.bound, hash)
	return err
}

// seal encrypts the next page's token in an output. If the output repeats the request's token, seal restores the encrypted form.
func (p *paging) seal(output any) error {
	if p == nil {
		return nil
	}
	out := reflect.Indirect(reflect.ValueOf(output))
	if out.Kind() != reflect.Struct {
		return nil
	}
	if p.notes.PageToken != p.notes.NextPageToken && p.sent != "" {
		if repeated := member(out, p.notes.PageToken); repeated != nil && *repeated != nil {
			*repeated = &p.sent
		}
	}
	next := member(out, p.notes.NextPageToken)
	if next == nil || *next == nil || **next == "" {
		return nil
	}
	if err := p.bind(); err != nil {
		return err
	}
	token, err := pagetoken.Seal(p.sealer, p.bound, **next)
	if err != nil {
		return err
	}
	*next = &token
	return nil
}

// member returns a struct's string field, or nil if there is none of that name.
func member(v reflect.Value, name string) **string {
	f := v.FieldByName(name)
	if !f.IsValid() || !f.CanAddr() {
		return nil
	}
	p, _ := f.Addr().Interface().(**string)
	return p
}
