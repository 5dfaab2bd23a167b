package saml_test

import (
	"crypto"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/beevik/etree"
	dsig "github.com/russellhaering/goxmldsig"

	"hive/service/iam/saml"
	"hive/service/iam/saml/samltest"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func ok[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func provider(t testing.TB) (*samltest.Provider, saml.Provider) {
	t.Helper()
	p := ok(samltest.New("https://idp.example.com", now))(t)
	return p, ok(saml.ReadMetadata(p.Metadata()))(t)
}

func claims() samltest.Claims {
	return samltest.Claims{Now: now, Attributes: [][2]string{{"role", "one"}, {"role", " two "}, {"mail", "ann@example.com"}}}
}

func TestASignedAssertionIsRead(t *testing.T) {
	idp, known := provider(t)
	got := ok(known.Prove([]byte(ok(idp.Response(claims()))(t)), now))(t)
	want := &saml.Assertion{
		Issuer: "https://idp.example.com", Subject: "ann", Format: "urn:oasis:names:tc:SAML:2.0:nameid-format:persistent", Recipient: samltest.Recipient,
		Issued: now, NotBefore: now.Add(-time.Minute), Until: now.Add(5 * time.Minute), Audiences: [][]string{{"urn:amazon:webservices"}},
		Attributes: map[string][]string{"role": {"one", "two"}, "mail": {"ann@example.com"}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// assertionOf is the text of a response's assertion.
func assertionOf(response string) string {
	return response[strings.Index(response, "<saml:Assertion"):strings.LastIndex(response, "</samlp:Response>")]
}

func TestAResponseThatIsNotWhatTheProviderSignedIsRefused(t *testing.T) {
	idp, known := provider(t)
	stranger, _ := provider(t)
	good := ok(idp.Response(claims()))(t)
	genuine := assertionOf(good)
	from, to := strings.Index(genuine, "<ds:Signature"), strings.Index(genuine, "</ds:Signature>")+len("</ds:Signature>")
	signature, bare := genuine[from:to], genuine[:from]+genuine[to:]
	forged := strings.NewReplacer(">ann<", ">root<", `"_a"`, `"_b"`).Replace(bare)
	put := func(at, what string) string { return strings.Replace(genuine, at, what+at, 1) }
	edited := func(edit func(*etree.Element)) string {
		c := claims()
		c.Edit = edit
		return ok(idp.Response(c))(t)
	}
	signedBy := func(how func(*dsig.SigningContext)) string {
		c := claims()
		c.Sign = how
		return ok(idp.Response(c))(t)
	}
	for name, c := range map[string]struct {
		response string
		want     error
	}{
		"nothing":                       {"", saml.ErrResponse},
		"no XML":                        {"ann", saml.ErrResponse},
		"half of it":                    {good[:len(good)/2], saml.ErrResponse},
		"something behind it":           {good + "<x/>", saml.ErrResponse},
		"an assertion alone":            {genuine, saml.ErrResponse},
		"no assertion":                  {samltest.Wrap(""), saml.ErrResponse},
		"no status":                     {strings.Replace(good, "samlp:Status>", "samlp:Word>", 2), saml.ErrResponse},
		"a failure":                     {strings.Replace(good, "status:Success", "status:AuthnFailed", 1), saml.ErrFailed},
		"no signature":                  {samltest.Wrap(bare), saml.ErrUnsigned},
		"another user":                  {strings.Replace(good, ">ann<", ">root<", 1), saml.ErrSignature},
		"another role":                  {strings.Replace(good, ">one<", ">admin<", 1), saml.ErrSignature},
		"a stranger's signature":        {ok(stranger.Response(claims()))(t), saml.ErrSignature},
		"a signature of another ID":     {strings.Replace(good, `ID="_a"`, `ID="_b"`, 1), saml.ErrSignature},
		"a signature for all":           {strings.Replace(good, `URI="#_a"`, `URI=""`, 1), saml.ErrSignature},
		"two signatures":                {samltest.Wrap(put("<ds:Signature", signature)), saml.ErrUnsigned},
		"two assertions, forged first":  {samltest.Wrap(forged + genuine), saml.ErrResponse},
		"two assertions, forged second": {samltest.Wrap(genuine + forged), saml.ErrResponse},
		"two of one ID":                 {samltest.Wrap(genuine + strings.ReplaceAll(forged, "_b", "_a")), saml.ErrResponse},
		"the genuine one in an extension": {
			samltest.Wrap(`<samlp:Extensions>` + genuine + `</samlp:Extensions>` + forged), saml.ErrResponse},
		"the genuine one in the forged one's signature": {
			samltest.Wrap(strings.Replace(forged, "<saml:Subject>", strings.Replace(signature, "</ds:Signature>", "<ds:Object>"+genuine+"</ds:Object></ds:Signature>", 1)+"<saml:Subject>", 1)), saml.ErrResponse},
		"an object in the signature":       {strings.Replace(good, "</ds:Signature>", "<ds:Object>x</ds:Object></ds:Signature>", 1), saml.ErrSignature},
		"an assertion of another kind":     {strings.ReplaceAll(good, "SAML:2.0:assertion", "SAML:1.0:assertion"), saml.ErrResponse},
		"an encrypted assertion":           {samltest.Wrap(`<saml:EncryptedAssertion xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion"/>`), saml.ErrEncrypted},
		"a document type":                  {`<!DOCTYPE r [<!ENTITY e "root">]>` + good, saml.ErrResponse},
		"an entity of its own":             {`<!DOCTYPE r [<!ENTITY e "root">]>` + strings.Replace(good, ">ann<", ">&e;<", 1), saml.ErrResponse},
		"an entity from elsewhere":         {`<!DOCTYPE r [<!ENTITY e SYSTEM "file:///etc/passwd">]>` + strings.Replace(good, ">ann<", ">&e;<", 1), saml.ErrResponse},
		"a deep one":                       {samltest.Wrap(strings.Repeat("<x>", 5000) + strings.Repeat("</x>", 5000)), saml.ErrResponse},
		"a name cut by an instruction":     {edited(func(a *etree.Element) { a.FindElement("//NameID").CreateProcInst("x", "") }), saml.ErrResponse},
		"a name with an element in it":     {edited(func(a *etree.Element) { a.FindElement("//NameID").CreateElement("x") }), saml.ErrResponse},
		"a hash that is not good any more": {signedBy(func(c *dsig.SigningContext) { c.Hash = crypto.SHA1 }), saml.ErrSignature},
		"another canonical form":           {signedBy(func(c *dsig.SigningContext) { c.Canonicalizer = dsig.MakeC14N11Canonicalizer() }), saml.ErrSignature},
		"comments that count": {
			signedBy(func(c *dsig.SigningContext) {
				c.Canonicalizer = dsig.MakeC14N10ExclusiveWithCommentsCanonicalizerWithPrefixList("")
			}), saml.ErrSignature},
		"no subject":   {edited(func(a *etree.Element) { a.RemoveChild(a.SelectElement("Subject")) }), saml.ErrSubject},
		"no recipient": {edited(func(a *etree.Element) { a.FindElement("//SubjectConfirmationData").RemoveAttr("Recipient") }), saml.ErrSubject},
		"no end":       {edited(func(a *etree.Element) { a.FindElement("//SubjectConfirmationData").RemoveAttr("NotOnOrAfter") }), saml.ErrSubject},
		"no bearer": {edited(func(a *etree.Element) {
			a.FindElement("//SubjectConfirmation").CreateAttr("Method", "urn:oasis:names:tc:SAML:2.0:cm:holder-of-key")
		}), saml.ErrSubject},
		"two confirmations": {edited(func(a *etree.Element) {
			s := a.FindElement("//Subject")
			s.AddChild(s.SelectElement("SubjectConfirmation").Copy())
		}), saml.ErrSubject},
		"a time that is none": {
			edited(func(a *etree.Element) { a.FindElement("//Conditions").CreateAttr("NotOnOrAfter", "tomorrow") }), saml.ErrResponse},
	} {
		if got, err := known.Prove([]byte(c.response), now); !errors.Is(err, c.want) || got != nil {
			t.Errorf("%s: %+v, %v, want %v", name, got, err, c.want)
		}
	}
	if _, err := known.Prove([]byte(good), now.Add(48*time.Hour)); !errors.Is(err, saml.ErrSignature) {
		t.Errorf("by a certificate that has expired: %v", err)
	}
}

func TestACommentDoesNotCutAName(t *testing.T) {
	idp, known := provider(t)
	c := claims()
	c.Subject = "ann@example.com.evil.example"
	response := strings.Replace(ok(idp.Response(c))(t), "ann@example.com.evil", "ann@example.com<!-- -->.evil", 1)
	if got := ok(known.Prove([]byte(response), now))(t); got.Subject != c.Subject {
		t.Errorf("%q", got.Subject)
	}
}

func TestAnyOfAProvidersKeysMaySign(t *testing.T) {
	one, _ := provider(t)
	two, _ := provider(t)
	key := func(p *samltest.Provider) string {
		m := p.Metadata()
		return m[strings.Index(m, "<KeyDescriptor"):strings.Index(m, "</IDPSSODescriptor>")]
	}
	both := strings.Replace(one.Metadata(), "</IDPSSODescriptor>", key(two)+"</IDPSSODescriptor>", 1)
	known := ok(saml.ReadMetadata(both))(t)
	for _, idp := range []*samltest.Provider{one, two} {
		ok(known.Prove([]byte(ok(idp.Response(claims()))(t)), now))(t)
	}
	for what, metadata := range map[string]string{
		"a key for encryption": strings.Replace(one.Metadata(), `use="signing"`, `use="encryption"`, 1),
		"a key of a service":   strings.ReplaceAll(one.Metadata(), "IDPSSODescriptor", "SPSSODescriptor"),
	} {
		known, err := saml.ReadMetadata(metadata)
		if err == nil {
			_, err = known.Prove([]byte(ok(one.Response(claims()))(t)), now)
		}
		if err == nil {
			t.Errorf("%s signs", what)
		}
	}
}

func FuzzProve(f *testing.F) {
	idp, known := provider(f)
	good := ok(idp.Response(claims()))(f)
	for _, seed := range []string{good, samltest.Wrap(""), assertionOf(good), strings.Replace(good, "ann", "bob", 1), "<", ""} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, response []byte) {
		got, err := known.Prove(response, now)
		if (got == nil) == (err == nil) {
			t.Fatalf("%+v and %v", got, err)
		}
		if got != nil && (got.Subject != "ann" || len(got.Attributes["role"]) != 2 || got.Attributes["role"][0] != "one") {
			t.Fatalf("the provider never said %+v", got)
		}
	})
}
