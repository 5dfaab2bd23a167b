package acm

import (
	"cmp"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/acm"
	"github.com/aws/aws-sdk-go-v2/service/acm/types"
	"github.com/youmark/pkcs8"

	"hive/awsd"
	"hive/awsd/api/acmapi"
	"hive/awsd/catalogue/cataloguetest"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/internal/pki"
	"hive/internal/pki/pkitest"
	"hive/internal/seal"
	"hive/service/iam/actions"
)

const day = 24 * time.Hour

type rig struct {
	*ec2test.Rig
	service    *Service
	alice, bob *sdk.Client
	reserved   string
}

func (r *rig) Reserves(_ fsm.AccountID, name string) bool { return name == r.reserved }
func (r *rig) UsesACME(_ fsm.AccountID, name string) bool { return name == "public.test" }

func newRig(t *testing.T) *rig {
	r := &rig{Rig: ec2test.New(t)}
	r.Pass(time.Since(r.Now())) // pkitest uses the real time
	box, err := seal.New(make([]byte, 32), rand.Reader)
	r.NoError(err)
	env := r.Env()
	env.Rand, env.Sealer = rand.Reader, box
	r.service = New(Config{Env: env, Policy: func(*fsm.View) Policy { return r }})
	access := actions.New(ec2test.Region, r.Group.View, permissions).Access("acm")
	server := httptest.NewServer(cataloguetest.Watch(t, awsd.New(awsd.Config{
		Region: ec2test.Region, Keys: ec2test.TwoUsers{}, Authorizer: ec2test.TwoUsers{},
		Services: []awsd.Service{{API: acmapi.API(), Handlers: acmapi.Bind(r.service), Access: access}},
	})))
	t.Cleanup(server.Close)
	client := func(key string) *sdk.Client {
		return sdk.New(sdk.Options{
			Region: ec2test.Region, BaseEndpoint: &server.URL, RetryMaxAttempts: 1, HTTPClient: ec2test.WholeBodies{},
			Credentials: credentials.NewStaticCredentialsProvider(key, "secret", ""),
		})
	}
	r.alice, r.bob = client("AKIAALICE"), client("AKIABOB")
	return r
}

func (r *rig) decide(write func(*fsm.Draft)) {
	r.NoError(r.service.steps.Change(r.T.Context(), func(d *fsm.Draft) error { write(d); return nil }))
}

func (r *rig) request(client *sdk.Client, names ...string) *string {
	r.T.Helper()
	out, err := client.RequestCertificate(r.T.Context(), &sdk.RequestCertificateInput{
		DomainName: &names[0], SubjectAlternativeNames: names, KeyAlgorithm: "EC_prime256v1",
		Options: &types.CertificateOptions{Export: "ENABLED"},
	})
	r.NoError(err)
	return out.CertificateArn
}

// publish stores a zone of owner with the validation record of an account.
func (r *rig) publish(owner, account fsm.AccountID, domain string) {
	z := fsm.HostedZone{ID: fsm.HostedZoneID(domain), Account: owner, Name: domain + "."}
	name, value := validationRecord(account, domain)
	set := fsm.RecordSet{Zone: z.ID, Name: name, Type: "CNAME", Values: []string{value}}
	r.decide(func(d *fsm.Draft) {
		fsm.HostedZones.Save(d, fsm.HostedZoneKey(owner, z.ID), z)
		fsm.RecordSets.Save(d, set.Key(owner), set)
	})
}

// want runs the controller, and checks the status of Alice's certificate and of its renewal.
func (r *rig) want(arn *string, statuses string) *types.CertificateDetail {
	r.T.Helper()
	r.NoError(r.service.reconcile(r.T.Context(), false))
	out, err := r.alice.DescribeCertificate(r.T.Context(), &sdk.DescribeCertificateInput{CertificateArn: arn})
	r.NoError(err)
	got := string(out.Certificate.Status)
	if renewal := out.Certificate.RenewalSummary; renewal != nil {
		got += " " + string(renewal.RenewalStatus)
	}
	if got != statuses {
		r.T.Fatalf("status %s, want %s", got, statuses)
	}
	return out.Certificate
}

func (r *rig) chain(client *sdk.Client, arn *string) string {
	out, err := client.GetCertificate(r.T.Context(), &sdk.GetCertificateInput{CertificateArn: arn})
	r.NoError(err)
	return aws.ToString(out.CertificateChain)
}

// verify loads Alice's certificate as a listener does, and verifies it for a host.
func (r *rig) verify(arn *string, host, ca string) error {
	var stored fsm.TLSCertificate
	r.View(func(v *fsm.View) { stored, _ = fsm.TLSCertificateOf(v, ec2test.AliceID, *arn) })
	key, err := r.service.cfg.Sealer.Open(stored.SealedKey, stored.SealContext)
	r.NoError(err)
	pair, err := tls.X509KeyPair([]byte(stored.Chain), key)
	r.NoError(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca))
	_, err = pair.Leaf.Verify(x509.VerifyOptions{DNSName: host, Roots: roots, CurrentTime: r.Now()})
	return err
}

func TestEachAccountValidatesInItsOwnZonesAndHasItsOwnCA(t *testing.T) {
	r := newRig(t)
	arn, bobs := r.request(r.alice, "shop.test", "*.Shop.test", "other.test"), r.request(r.bob, "shop.test")
	r.publish(ec2test.BobID, ec2test.BobID, "shop.test")
	r.publish(ec2test.BobID, ec2test.AliceID, "other.test")
	r.publish(ec2test.AliceID, ec2test.AliceID, "shop.test")
	names := r.want(arn, "PENDING_VALIDATION").DomainValidationOptions
	if *names[0].ResourceRecord.Name != *names[1].ResourceRecord.Name ||
		names[1].ValidationStatus != "SUCCESS" || names[2].ValidationStatus != "PENDING_VALIDATION" {
		t.Errorf("%+v", names)
	}
	_, err := r.alice.GetCertificate(t.Context(), &sdk.GetCertificateInput{CertificateArn: arn})
	ec2test.WantCode(t, err, "RequestInProgressException")
	r.publish(ec2test.AliceID, ec2test.AliceID, "other.test")
	r.want(arn, "ISSUED")
	r.NoError(r.verify(arn, "www.shop.test", r.chain(r.alice, arn)))
	if r.verify(arn, "shop.test", r.chain(r.bob, bobs)) == nil {
		t.Error("Bob's clients accept Alice's certificate")
	}
	r.View(func(v *fsm.View) {
		if _, ok := fsm.TLSCertificateOf(v, ec2test.BobID, *arn); ok {
			t.Error("Bob's listeners can use Alice's certificate")
		}
	})
}

func TestCertificatesTimeOutRenewAndExpire(t *testing.T) {
	r := newRig(t)
	arn, late := r.request(r.alice, "shop.test"), r.request(r.alice, "late.test")
	r.publish(ec2test.AliceID, ec2test.AliceID, "shop.test")
	r.want(arn, "ISSUED")
	ca := r.chain(r.alice, arn)
	r.Pass(73 * time.Hour)
	r.want(late, "VALIDATION_TIMED_OUT")
	r.want(arn, "ISSUED")
	r.Pass(140 * day)
	r.want(arn, "ISSUED SUCCESS")
	r.decide(func(d *fsm.Draft) { fsm.HostedZones.Remove(d, fsm.HostedZoneKey(ec2test.AliceID, "shop.test")) })
	r.Pass(140 * day)
	r.want(arn, "ISSUED PENDING_VALIDATION")
	r.NoError(r.verify(arn, "shop.test", ca))
	r.Pass(60 * day)
	r.want(arn, "EXPIRED PENDING_VALIDATION")
	r.publish(ec2test.AliceID, ec2test.AliceID, "shop.test")
	r.want(arn, "ISSUED SUCCESS")

	r.Pass(-300 * day) // the clock was wrong
	r.want(arn, "ISSUED SUCCESS")
	r.NoError(r.verify(arn, "shop.test", ca))

	pending := r.request(r.alice, "shop.test")
	_, err := r.alice.RenewCertificate(t.Context(), &sdk.RenewCertificateInput{CertificateArn: arn})
	r.NoError(err)
	r.reserved = "shop.test"
	r.want(arn, "ISSUED FAILED")
	r.want(pending, "FAILED")
}

func TestEmailValidationRequiresAZoneAndThePermissionToChangeIt(t *testing.T) {
	r := newRig(t)
	r.decide(func(d *fsm.Draft) { fsm.ACMEAccounts.Save(d, fsm.Singleton, fsm.ACMEAccount{}) }) // is not used
	in := &sdk.RequestCertificateInput{DomainName: new("public.test"), ValidationMethod: "EMAIL"}
	out, err := r.alice.RequestCertificate(t.Context(), in)
	r.NoError(err)
	r.want(out.CertificateArn, "PENDING_VALIDATION")
	r.publish(ec2test.AliceID, ec2test.BobID, "public.test")
	r.want(out.CertificateArn, "ISSUED")
	var got []string
	for _, need := range actions.New(ec2test.Region, r.Group.View, permissions).Access("acm")(ec2test.Alice, "RequestCertificate", in) {
		got = append(got, need.Action+" "+need.Resource)
	}
	const change = "route53:ChangeResourceRecordSets arn:aws:route53:::hostedzone/"
	if !slices.Equal(got[1:], []string{change + "*", change + "public.test"}) {
		t.Error(got)
	}
}

func TestFailedOrdersBackOff(t *testing.T) {
	r := newRig(t)
	r.decide(func(d *fsm.Draft) { fsm.ACMEAccounts.Save(d, fsm.Singleton, fsm.ACMEAccount{}) })
	down := errors.New("the CA is down")
	r.service.cfg.Order = func(context.Context, *fsm.Certificate, []string, crypto.Signer) (string, error) { return "", down }
	arn := r.request(r.alice, "public.test")
	r.NoError(r.service.reconcile(t.Context(), true)) // no order before the validation
	r.publish(ec2test.AliceID, ec2test.AliceID, "public.test")
	for minute, want := range []error{down, down, nil, down, nil} {
		if err := r.service.reconcile(t.Context(), true); !errors.Is(err, want) {
			t.Errorf("minute %d: %v, want %v", minute, err, want)
		}
		r.Pass(time.Minute)
	}
	r.want(arn, "PENDING_VALIDATION")
}

func TestInvalidRequestsCreateNothing(t *testing.T) {
	r := newRig(t)
	r.reserved = "cloud.test"
	for problem, in := range map[string]sdk.RequestCertificateInput{
		"another account": {SubjectAlternativeNames: []string{"CLOUD.test"}},
		`"cloud.test."`:   {SubjectAlternativeNames: []string{"cloud.test."}},
		`"*.test"`:        {SubjectAlternativeNames: []string{"*.test"}},
		`"192.0.2.10"`:    {SubjectAlternativeNames: []string{"192.0.2.10"}},
		"KeyAlgorithm":    {KeyAlgorithm: "RSA_1024"},
		"Use DNS":         {ValidationMethod: "HTTP"},
		"CloudFront":      {ManagedBy: "CLOUDFRONT"},
	} {
		in.DomainName = new("shop.test")
		if _, err := r.alice.RequestCertificate(t.Context(), &in); !strings.Contains(fmt.Sprint(err), problem) {
			t.Errorf("%v, want %s", err, problem)
		}
	}
	out, err := r.alice.ListCertificates(t.Context(), nil)
	if err != nil || len(out.CertificateSummaryList) > 0 {
		t.Errorf("%+v, %v", out, err)
	}
}

func (r *rig) upload(arn *string, body, chain, key string) (*string, error) {
	in := &sdk.ImportCertificateInput{CertificateArn: arn, Certificate: []byte(body), PrivateKey: []byte(key)}
	if chain != "" {
		in.CertificateChain = []byte(chain)
	}
	out, err := r.alice.ImportCertificate(r.T.Context(), in)
	if err != nil {
		return nil, err
	}
	return out.CertificateArn, nil
}

func TestImportAcceptsPEMAsPeopleSaveIt(t *testing.T) {
	r, root := newRig(t), pkitest.CA(t, nil, "root")
	issuer := pkitest.CA(t, root, "issuer")
	leaf := issuer.Issue(t, 30, "shop.test")
	all := root.PEM + leaf.KeyPEM + leaf.PEM + issuer.PEM
	for name, text := range map[string]string{
		"one file": "Bag Attributes\n" + all,
		"Notepad":  "\ufeff" + strings.ReplaceAll(all, "\n", "\r\n"),
		"UTF-16":   "\xff\xfe" + strings.Join(strings.Split(all, ""), "\x00") + "\x00",
		"indented": strings.ReplaceAll(all, "\n", "\n  "),
		"joined":   strings.ReplaceAll(all, "-\n-", "--"),
	} {
		arn, err := r.upload(nil, text, text, text)
		if err != nil || r.chain(r.alice, arn) != issuer.PEM+root.PEM {
			t.Errorf("%s: wrong chain, or %v", name, err)
		}
	}
	expired := issuer.Issue(t, -1, "shop.test")
	for problem, in := range map[string][3]string{
		"does not match": {leaf.PEM, "", root.KeyPEM},
		"expired":        {expired.PEM, "", expired.KeyPEM},
		"the issuer":     {leaf.PEM, root.PEM, leaf.KeyPEM},
		"invalid chain":  {leaf.PEM, "chain.pem", leaf.KeyPEM},
		"truncated":      {leaf.PEM[:200], "", leaf.KeyPEM},
		"5120":           {leaf.PEM, "", strings.Repeat(leaf.KeyPEM, 30)},
	} {
		_, err := r.upload(nil, in[0], in[1], in[2])
		if text := fmt.Sprint(err); !strings.Contains(text, problem) || len(text) > 500 { // or it quotes the key
			t.Errorf("%v, want %s", err, problem)
		}
	}
}

func TestACertificateInUseIsReplacedButNotDeleted(t *testing.T) {
	r, ca := newRig(t), pkitest.CA(t, nil, "root")
	first, second := ca.Issue(t, 1, "old.test"), ca.Issue(t, 30, "new.test")
	arn, err := r.upload(nil, first.PEM, "", first.KeyPEM)
	r.NoError(err)
	b := fsm.LoadBalancer{ID: "elb-1", Account: ec2test.AliceID, Name: "b", Listeners: []fsm.Listener{{Certificate: *arn}}}
	r.decide(func(d *fsm.Draft) { fsm.LoadBalancers.Save(d, b.Key(), b) })
	r.Pass(2 * day)
	r.want(arn, "EXPIRED")
	_, err = r.upload(arn, second.PEM, ca.PEM, second.KeyPEM)
	r.NoError(cmp.Or(err, r.verify(arn, "new.test", ca.PEM)))
	if got := r.want(arn, "ISSUED"); *got.DomainName != "new.test" || len(got.InUseBy) != 1 {
		t.Errorf("%+v", got)
	}
	_, err = r.upload(r.request(r.alice, "new.test"), second.PEM, "", second.KeyPEM)
	ec2test.WantCode(t, err, "ValidationException")
	export := &sdk.ExportCertificateInput{CertificateArn: arn, Passphrase: []byte("secret")}
	_, err = r.alice.ExportCertificate(t.Context(), export)
	ec2test.WantCode(t, err, "ValidationException")
	_, err = r.alice.DeleteCertificate(t.Context(), &sdk.DeleteCertificateInput{CertificateArn: arn})
	ec2test.WantCode(t, err, "ResourceInUseException")
	r.decide(func(d *fsm.Draft) { fsm.LoadBalancers.Remove(d, b.Key()) })
	_, err = r.alice.DeleteCertificate(t.Context(), &sdk.DeleteCertificateInput{CertificateArn: arn})
	r.NoError(err)
}

func TestAnExportedKeyMatchesItsCertificate(t *testing.T) {
	r := newRig(t)
	in := &sdk.ExportCertificateInput{CertificateArn: r.request(r.alice, "shop.test"), Passphrase: []byte("secret")}
	r.publish(ec2test.AliceID, ec2test.AliceID, "shop.test")
	r.want(in.CertificateArn, "ISSUED")
	out, err := r.alice.ExportCertificate(t.Context(), in)
	r.NoError(err)
	block, _ := pem.Decode([]byte(*out.PrivateKey))
	key, err := pkcs8.ParsePKCS8PrivateKeyECDSA(block.Bytes, in.Passphrase)
	r.NoError(err)
	if leaf, err := pki.Decode(*out.Certificate); err != nil || !key.PublicKey.Equal(leaf.PublicKey) {
		t.Errorf("another key, or %v", err)
	}
}

func TestListingFiltersSortsAndPages(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"a.test", "b.test", "c.test", "d.test"} {
		r.request(r.alice, name)
		r.Pass(time.Second)
	}
	r.publish(ec2test.AliceID, ec2test.AliceID, "b.test")
	r.NoError(r.service.reconcile(t.Context(), false))
	var got []string
	for pages := sdk.NewListCertificatesPaginator(r.alice, &sdk.ListCertificatesInput{
		Includes: &types.Filters{KeyTypes: []types.KeyAlgorithm{"EC_prime256v1"}}, MaxItems: aws.Int32(2),
		CertificateStatuses: []types.CertificateStatus{"PENDING_VALIDATION"}, SortBy: "CREATED_AT", SortOrder: "DESCENDING",
	}); pages.HasMorePages(); {
		page, err := pages.NextPage(t.Context())
		r.NoError(err)
		for _, x := range page.CertificateSummaryList {
			got = append(got, *x.DomainName)
		}
	}
	if !slices.Equal(got, []string{"d.test", "c.test", "a.test"}) {
		t.Error(got)
	}
}
