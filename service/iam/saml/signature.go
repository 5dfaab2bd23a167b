package saml

import (
	"crypto/x509"
	"slices"
	"time"

	"github.com/beevik/etree"
	dsig "github.com/russellhaering/goxmldsig"
	"github.com/russellhaering/goxmldsig/etreeutils"
)

const (
	nsAssertion = "urn:oasis:names:tc:SAML:2.0:assertion"
	nsProtocol  = "urn:oasis:names:tc:SAML:2.0:protocol"

	exclusive = string(dsig.CanonicalXML10ExclusiveAlgorithmId)
	enveloped = string(dsig.EnvelopedSignatureAltorithmId)
)

// Accepted algorithms. SHA-1 is not one of them.
var (
	signatureMethods = []string{
		dsig.RSASHA256SignatureMethod, dsig.RSASHA384SignatureMethod, dsig.RSASHA512SignatureMethod,
		dsig.ECDSASHA256SignatureMethod, dsig.ECDSASHA384SignatureMethod, dsig.ECDSASHA512SignatureMethod,
	}
	digestMethods = []string{
		"http://www.w3.org/2001/04/xmlenc#sha256", "http://www.w3.org/2001/04/xmldsig-more#sha384", "http://www.w3.org/2001/04/xmlenc#sha512",
	}
)

// signed returns the assertion as parsed from exactly the bytes that a valid signature covers, so that nothing else can be read.
// Errors: ErrUnsigned, ErrSignature.
func signed(assertion *etree.Element, certificates []*x509.Certificate, now time.Time) (*etree.Element, error) {
	signature := only(assertion, dsig.Namespace, dsig.SignatureTag)
	if signature == nil {
		return nil, ErrUnsigned
	}
	if !plain(signature, assertion.SelectAttrValue("ID", "")) {
		return nil, ErrSignature
	}
	if info := only(signature, dsig.Namespace, dsig.KeyInfoTag); info != nil {
		signature.RemoveChild(info) // all keys of the provider are tried, so the signature's own statement is not needed
	}
	if len(signature.ChildElements()) != 2 { // SignedInfo and SignatureValue; no signature covers an Object
		return nil, ErrSignature
	}
	scope, err := etreeutils.NSBuildParentContext(assertion)
	if err != nil {
		return nil, ErrSignature
	}
	if scope, err = scope.SubContext(assertion); err != nil {
		return nil, ErrSignature
	}
	alone, err := etreeutils.NSDetatch(scope, assertion)
	if err != nil {
		return nil, ErrSignature
	}
	for _, cert := range certificates {
		check := dsig.NewDefaultValidationContext(&dsig.MemoryX509CertificateStore{Roots: []*x509.Certificate{cert}})
		check.Clock = dsig.NewFakeClockAt(now)
		if proved, err := check.Validate(alone); err == nil && is(proved, nsAssertion, "Assertion") {
			return proved, nil
		}
	}
	return nil, ErrSignature
}

// plain tells whether a signature has the only form that SAML allows (Core, 5.4): it covers its parent element, refers to it by ID,
// and uses exclusive canonicalization and an accepted hash.
func plain(signature *etree.Element, id string) bool {
	info := only(signature, dsig.Namespace, dsig.SignedInfoTag)
	if id == "" || info == nil || algorithm(info, dsig.CanonicalizationMethodTag) != exclusive ||
		!slices.Contains(signatureMethods, algorithm(info, dsig.SignatureMethodTag)) {
		return false
	}
	reference := only(info, dsig.Namespace, dsig.ReferenceTag)
	if reference == nil || reference.SelectAttrValue(dsig.URIAttr, "") != "#"+id || !slices.Contains(digestMethods, algorithm(reference, dsig.DigestMethodTag)) {
		return false
	}
	transforms := only(reference, dsig.Namespace, dsig.TransformsTag)
	if transforms == nil {
		return false
	}
	var steps []string
	for _, step := range transforms.ChildElements() {
		steps = append(steps, step.SelectAttrValue(dsig.AlgorithmAttr, ""))
	}
	return slices.Equal(steps, []string{enveloped, exclusive})
}

// algorithm returns the Algorithm of the only child with that name.
func algorithm(parent *etree.Element, tag string) string {
	child := only(parent, dsig.Namespace, tag)
	if child == nil {
		return ""
	}
	return child.SelectAttrValue(dsig.AlgorithmAttr, "")
}

func is(e *etree.Element, space, tag string) bool { return e.Tag == tag && e.NamespaceURI() == space }

// all returns the children of an element with that name.
func all(parent *etree.Element, space, tag string) (out []*etree.Element) {
	for _, child := range parent.ChildElements() {
		if is(child, space, tag) {
			out = append(out, child)
		}
	}
	return out
}

// only returns the child of an element with that name, nil if there is none or more than one.
func only(parent *etree.Element, space, tag string) *etree.Element {
	if found := all(parent, space, tag); len(found) == 1 {
		return found[0]
	}
	return nil
}
