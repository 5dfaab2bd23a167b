package saml

import (
	"errors"
	"strings"
	"time"

	"github.com/beevik/etree"
)

// Reasons why a response is refused.
var (
	// ErrResponse means that a text is not a response, or that it is ambiguous.
	ErrResponse = errors.New("not a SAML response")
	// ErrFailed means that the provider has not authenticated the user.
	ErrFailed = errors.New("the identity provider reports a failure")
	// ErrEncrypted means that the assertion is encrypted.
	ErrEncrypted = errors.New("the assertion is encrypted")
	// ErrUnsigned means that the assertion itself is not signed, even if the response around it is.
	ErrUnsigned = errors.New("the assertion is not signed")
	// ErrSignature means that no key of the provider has made the signature, or that its form is not accepted.
	ErrSignature = errors.New("the signature is invalid")
	// ErrSubject means that the assertion has no bearer confirmation with a recipient and an end.
	ErrSubject = errors.New("the subject has no bearer confirmation")
)

// maxDepth is the deepest accepted nesting of elements. AttributeValue is at 6.
const maxDepth = 32

const success = "urn:oasis:names:tc:SAML:2.0:status:Success"

// bearer is the confirmation method for which possession of the assertion is enough (SAML 2.0 Profiles, 3.3).
const bearer = "urn:oasis:names:tc:SAML:2.0:cm:bearer"

// Assertion holds what a provider has signed about a user. Missing times are zero.
type Assertion struct {
	Issuer    string
	Subject   string // NameID
	Format    string // of Subject, a URI
	Recipient string
	Issued    time.Time
	NotBefore time.Time // the latest one in the assertion
	Until     time.Time // the earliest NotOnOrAfter of subject and conditions
	// SessionEnds is the end of the user's session at the provider.
	SessionEnds time.Time
	// Audiences has a list for each restriction. The reader must be in every list.
	Audiences  [][]string
	Attributes map[string][]string
}

// Prove verifies a response, which is already decoded from base64, and returns its assertion. It reads only the signed bytes. The
// caller must check recipient, audience and times.
func (p Provider) Prove(response []byte, now time.Time) (*Assertion, error) {
	assertion, err := find(response)
	if err != nil {
		return nil, err
	}
	proved, err := signed(assertion, p.Certificates, now)
	if err != nil {
		return nil, err
	}
	return read(proved)
}

// find returns the only assertion of a response. Errors: ErrResponse, ErrFailed, ErrEncrypted.
func find(response []byte) (*etree.Element, error) {
	doc := etree.NewDocument()
	doc.ReadSettings = etree.ReadSettings{ValidateInput: true, MaxDepth: maxDepth}
	if err := doc.ReadFromBytes(response); err != nil {
		return nil, ErrResponse
	}
	root := doc.Root()
	if root == nil || !is(root, nsProtocol, "Response") {
		return nil, ErrResponse
	}
	seen := survey{ids: map[string]bool{}}
	if !seen.element(&doc.Element) {
		return nil, ErrResponse
	}
	status := only(root, nsProtocol, "Status")
	if status == nil {
		return nil, ErrResponse
	}
	if outcome := only(status, nsProtocol, "StatusCode"); outcome == nil || outcome.SelectAttrValue("Value", "") != success {
		return nil, ErrFailed
	}
	assertion := only(root, nsAssertion, "Assertion")
	switch {
	case seen.encrypted > 0:
		return nil, ErrEncrypted
	case assertion == nil || seen.assertions != 1: // an assertion elsewhere could be mistaken for this one
		return nil, ErrResponse
	}
	return assertion, nil
}

// survey searches a document for anything that makes it ambiguous.
type survey struct {
	assertions, encrypted int
	ids                   map[string]bool
}

// element returns false for a document type, which can declare entities, and for an ID that is not unique.
func (s *survey) element(e *etree.Element) bool {
	switch e.Tag { // in any namespace
	case "Assertion":
		s.assertions++
	case "EncryptedAssertion":
		s.encrypted++
	}
	for _, attr := range e.Attr {
		if strings.EqualFold(attr.Key, "ID") {
			if s.ids[attr.Value] {
				return false
			}
			s.ids[attr.Value] = true
		}
	}
	for _, child := range e.Child {
		switch child := child.(type) {
		case *etree.Directive:
			return false
		case *etree.Element:
			if !s.element(child) {
				return false
			}
		}
	}
	return true
}

// reader reads an assertion and keeps the first error.
type reader struct{ err error }

func read(a *etree.Element) (*Assertion, error) {
	r := reader{}
	out := &Assertion{Attributes: map[string][]string{}, Issued: r.time(a, "IssueInstant")}
	if a.SelectAttrValue("Version", "") != "2.0" || out.Issued.IsZero() {
		return nil, ErrResponse
	}
	out.Issuer = r.text(only(a, nsAssertion, "Issuer"))
	r.subject(out, only(a, nsAssertion, "Subject"))
	if conditions := all(a, nsAssertion, "Conditions"); len(conditions) == 1 {
		r.conditions(out, conditions[0])
	} else if len(conditions) > 1 {
		return nil, ErrResponse
	}
	for _, statement := range all(a, nsAssertion, "AuthnStatement") {
		out.SessionEnds = earlier(out.SessionEnds, r.time(statement, "SessionNotOnOrAfter"))
	}
	for _, statement := range all(a, nsAssertion, "AttributeStatement") {
		for _, attribute := range all(statement, nsAssertion, "Attribute") {
			name := attribute.SelectAttrValue("Name", "")
			for _, value := range all(attribute, nsAssertion, "AttributeValue") {
				out.Attributes[name] = append(out.Attributes[name], r.text(value))
			}
		}
	}
	if r.err != nil {
		return nil, r.err
	}
	return out, nil
}

// subject reads the user and the bearer confirmation.
func (r *reader) subject(out *Assertion, subject *etree.Element) {
	if subject == nil {
		r.fail(ErrSubject)
		return
	}
	name, confirmation := only(subject, nsAssertion, "NameID"), only(subject, nsAssertion, "SubjectConfirmation")
	if name == nil || confirmation == nil || confirmation.SelectAttrValue("Method", "") != bearer {
		r.fail(ErrSubject)
		return
	}
	out.Subject, out.Format = r.text(name), name.SelectAttrValue("Format", "")
	data := only(confirmation, nsAssertion, "SubjectConfirmationData")
	if data == nil {
		r.fail(ErrSubject)
		return
	}
	out.Recipient, out.Until, out.NotBefore = data.SelectAttrValue("Recipient", ""), r.time(data, "NotOnOrAfter"), r.time(data, "NotBefore")
	if out.Recipient == "" || out.Until.IsZero() || out.Subject == "" {
		r.fail(ErrSubject)
	}
}

func (r *reader) conditions(out *Assertion, conditions *etree.Element) {
	if from := r.time(conditions, "NotBefore"); from.After(out.NotBefore) {
		out.NotBefore = from
	}
	out.Until = earlier(out.Until, r.time(conditions, "NotOnOrAfter"))
	for _, restriction := range all(conditions, nsAssertion, "AudienceRestriction") {
		audiences := []string{}
		for _, audience := range all(restriction, nsAssertion, "Audience") {
			audiences = append(audiences, r.text(audience))
		}
		out.Audiences = append(out.Audiences, audiences)
	}
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// text returns the text of an element. It accepts only text in it, because parsers treat other content differently.
func (r *reader) text(e *etree.Element) string {
	if e == nil {
		r.fail(ErrResponse)
		return ""
	}
	for _, child := range e.Child {
		if _, ok := child.(*etree.CharData); !ok {
			r.fail(ErrResponse)
			return ""
		}
	}
	return strings.TrimSpace(e.Text())
}

// time reads an attribute; it returns zero if the attribute is missing.
func (r *reader) time(e *etree.Element, name string) time.Time {
	text := e.SelectAttrValue(name, "")
	if text == "" {
		return time.Time{}
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		r.fail(ErrResponse)
	}
	return at
}

// earlier returns the earlier time and ignores zero ones.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
