package ssm

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/ssm/types"

	"hive/awsd"
	"hive/awsd/api/ssmapi"
	"hive/awsd/auth/principal"
	"hive/awsd/catalogue/cataloguetest"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/iam/actions"
	"hive/service/ssm/ssmfsm"
)

// xorSealer turns bits around, so that a test sees what is kept in the clear.
type xorSealer struct{}

func (xorSealer) Seal(plain []byte, context string) ([]byte, error) {
	out := append([]byte(context+"\x00"), plain...)
	for i := range out {
		out[i] ^= 0xff
	}
	return out, nil
}

func (s xorSealer) Open(sealed []byte, context string) ([]byte, error) {
	turned, _ := s.Seal(sealed, "")
	plain, ok := bytes.CutPrefix(turned[1:], []byte(context+"\x00"))
	if !ok {
		return nil, errors.New("sealed for another record")
	}
	return plain, nil
}

type rig struct {
	*ec2test.Rig
	alice, bob *sdk.Client
}

func newRig(t *testing.T) *rig {
	r := &rig{Rig: ec2test.New(t)}
	env := r.Env()
	env.Sealer, env.Rand = xorSealer{}, rand.Reader
	service := New(Config{
		Env:       env,
		MayUseKey: func(context.Context, *principal.Caller, principal.KeyUse) (bool, error) { return true, nil },
	})
	door := httptest.NewServer(cataloguetest.Watch(t, awsd.New(awsd.Config{
		Region: ec2test.Region, Keys: ec2test.TwoUsers{}, Authorizer: ec2test.TwoUsers{},
		Services: []awsd.Service{{API: ssmapi.API(), Handlers: ssmapi.Bind(service), Access: actions.New(ec2test.Region, r.Group.View, permissions).Access("ssm")}},
	})))
	t.Cleanup(door.Close)
	as := func(key string) *sdk.Client {
		return sdk.New(sdk.Options{
			Region: ec2test.Region, BaseEndpoint: &door.URL, RetryMaxAttempts: 1, HTTPClient: ec2test.WholeBodies{}, Credentials: credentials.NewStaticCredentialsProvider(key, "secret", ""),
		})
	}
	r.alice, r.bob = as("AKIAALICE"), as("AKIABOB")
	return r
}

func (r *rig) put(name, value string, kind types.ParameterType) int64 {
	r.T.Helper()
	out, err := r.alice.PutParameter(r.T.Context(), &sdk.PutParameterInput{Name: &name, Value: &value, Type: kind, Overwrite: aws.Bool(true)})
	if err != nil {
		r.T.Fatal(err)
	}
	return out.Version
}

func (r *rig) get(name string) string {
	out, err := r.alice.GetParameter(r.T.Context(), &sdk.GetParameterInput{Name: &name, WithDecryption: aws.Bool(true)})
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(*out.Parameter.Value, " ", out.Parameter.Version, " ", *out.Parameter.ARN)
}

func TestAParameterHasVersionsAndLabels(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	r.put("/app/db", "one", types.ParameterTypeString)
	r.put("/app/db", "two", types.ParameterTypeString)
	labelled, err := r.alice.LabelParameterVersion(ctx, &sdk.LabelParameterVersionInput{Name: aws.String("/app/db"), ParameterVersion: aws.Int64(1), Labels: []string{"stable", "1st", "aws-x"}})
	if err != nil || !slices.Equal(labelled.InvalidLabels, []string{"1st", "aws-x"}) {
		t.Errorf("%+v, %v", labelled, err)
	}
	const arn = " arn:aws:ssm:us-test-1:111111111111:parameter/app/db"
	for name, want := range map[string]string{"/app/db": "two 2" + arn, "/app/db:1": "one 1" + arn, "/app/db:stable": "one 1" + arn, strings.TrimSpace(arn): "two 2" + arn} {
		if got := r.get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if got := r.get("/app/db:9"); !strings.Contains(got, "ParameterVersionNotFound") {
		t.Error(got)
	}
	if _, err := r.alice.LabelParameterVersion(ctx, &sdk.LabelParameterVersionInput{Name: aws.String("/app/db"), Labels: []string{"stable"}}); err != nil {
		t.Error(err)
	}
	history, err := r.alice.GetParameterHistory(ctx, &sdk.GetParameterHistoryInput{Name: aws.String("/app/db")})
	if err != nil || len(history.Parameters) != 2 || *history.Parameters[0].Value != "one" || len(history.Parameters[0].Labels) != 0 || !slices.Equal(history.Parameters[1].Labels, []string{"stable"}) {
		t.Errorf("%+v, %v", history, err)
	}
	gone, err := r.alice.UnlabelParameterVersion(ctx, &sdk.UnlabelParameterVersionInput{Name: aws.String("/app/db"), ParameterVersion: aws.Int64(2), Labels: []string{"stable", "none"}})
	if err != nil || !slices.Equal(gone.RemovedLabels, []string{"stable"}) || !slices.Equal(gone.InvalidLabels, []string{"none"}) {
		t.Errorf("%+v, %v", gone, err)
	}
	for range 110 {
		r.put("/app/db", "more", types.ParameterTypeString)
	}
	r.View(func(v *fsm.View) {
		x, _ := ssmfsm.Parameters.Get(v, ssmfsm.ParameterKey(ec2test.AliceID, "/app/db"))
		if n := len(ssmfsm.VersionsOfParameter(v, x.ID)); n != maxVersions || x.Version != 112 {
			t.Errorf("%d versions are kept of %d", n, x.Version)
		}
	})
}

func TestASecureStringIsSealedAtRest(t *testing.T) {
	r := newRig(t)
	r.put("secret", "swordfish", types.ParameterTypeSecureString)
	r.put("secret", "swordfish2", types.ParameterTypeSecureString)
	if got := r.get("secret:1"); !strings.HasPrefix(got, "swordfish 1 ") {
		t.Error(got)
	}
	plain, err := r.alice.GetParameters(t.Context(), &sdk.GetParametersInput{Names: []string{"secret", "none"}})
	if err != nil || len(plain.Parameters) != 1 || strings.Contains(*plain.Parameters[0].Value, "swordfish") || !slices.Equal(plain.InvalidParameters, []string{"none"}) {
		t.Errorf("without decryption: %+v, %v", plain, err)
	}
	r.View(func(v *fsm.View) {
		for _, x := range ssmfsm.ParameterVersions.Scan(v, "") {
			if x.Value != "" || bytes.Contains(x.Sealed, []byte("swordfish")) {
				t.Errorf("in the clear: %+v", x)
			}
		}
	})
}

func TestParametersAreListed(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	for _, name := range []string{"/a/x", "/a/y", "/a/b/z", "/ab", "plain"} {
		r.put(name, "v", types.ParameterTypeString)
	}
	r.Must(decision(func(d *fsm.Draft) {
		fsm.ImageAliases.Save(d, "/aws/service/debian/13", fsm.ImageAlias{Name: "/aws/service/debian/13", Image: "ami-1", Version: 1})
	}, r))
	for want, in := range map[string]*sdk.GetParametersByPathInput{
		"/a/x /a/y": {Path: aws.String("/a")}, "/a/b/z /a/x /a/y": {Path: aws.String("/a/"), Recursive: aws.Bool(true)}, "/ab plain": {Path: aws.String("/")},
		"/aws/service/debian/13": {Path: aws.String("/aws/service/debian")},
	} {
		var got []string
		in.MaxResults = aws.Int32(1)
		for pages := sdk.NewGetParametersByPathPaginator(r.alice, in); pages.HasMorePages(); {
			page, err := pages.NextPage(ctx)
			if err != nil {
				t.Fatal(err)
			}
			for _, x := range page.Parameters {
				got = append(got, *x.Name)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("below %s: %q, want %s", *in.Path, got, want)
		}
	}
	filter := func(key, option string, values ...string) types.ParameterStringFilter {
		return types.ParameterStringFilter{Key: &key, Option: &option, Values: values}
	}
	if _, err := r.alice.AddTagsToResource(ctx, &sdk.AddTagsToResourceInput{ResourceType: "Parameter", ResourceId: aws.String("/ab"), Tags: []types.Tag{{Key: aws.String("k"), Value: aws.String("v")}}}); err != nil {
		t.Fatal(err)
	}
	for want, f := range map[string]types.ParameterStringFilter{
		"/a/x": filter("Name", "Equals", "/a/x"), "/a/b/z /a/x /a/y": filter("Name", "BeginsWith", "/a/"), "/ab": filter("tag:k", "Equals", "v"), "": filter("Type", "Equals", "SecureString"),
	} {
		out, err := r.alice.DescribeParameters(ctx, &sdk.DescribeParametersInput{ParameterFilters: []types.ParameterStringFilter{f}})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, x := range out.Parameters {
			got = append(got, *x.Name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s %s: %q, want %q", *f.Key, *f.Option, got, want)
		}
	}
	if out, err := r.bob.DescribeParameters(ctx, &sdk.DescribeParametersInput{}); err != nil || len(out.Parameters) != 0 {
		t.Errorf("another account sees %+v, %v", out, err)
	}
}

func decision(change func(*fsm.Draft), r *rig) (cmd fsm.Command) {
	r.View(func(v *fsm.View) {
		d := fsm.NewDraft(v)
		change(d)
		cmd = d.Command()
	})
	return cmd
}

func TestParametersAreRefusedAsInAWS(t *testing.T) {
	r := newRig(t)
	r.put("/app/db", "one", types.ParameterTypeString)
	s := aws.String
	for code, in := range map[string]*sdk.PutParameterInput{
		"ParameterAlreadyExists":               {Name: s("/app/db"), Value: s("x"), Type: "String"},
		"AccessDeniedException":                {Name: s("/aws/service/mine"), Value: s("x"), Type: "String"},
		"HierarchyLevelLimitExceededException": {Name: s(strings.Repeat("/a", 16)), Value: s("x"), Type: "String"},
		"InvalidKeyId":                         {Name: s("new"), Value: s("x"), Type: "SecureString", KeyId: s("alias/own")},
		"InvalidAllowedPatternException":       {Name: s("new"), Value: s("x"), Type: "String", AllowedPattern: s("(")},
		"ParameterPatternMismatchException":    {Name: s("new"), Value: s("x"), Type: "String", AllowedPattern: s(`\d+`)},
		"ValidationException":                  {Name: s("new"), Value: s(strings.Repeat("x", 4097)), Type: "String"},
	} {
		_, err := r.alice.PutParameter(t.Context(), in)
		ec2test.WantCode(t, err, code)
	}
	for _, in := range []*sdk.PutParameterInput{
		{Name: s("new"), Value: s("x")}, {Name: s("a/b"), Value: s("x"), Type: "String"}, {Name: s("ssm-x"), Value: s("x"), Type: "String"}, {Name: s("new"), Value: s("x"), Type: "String", DataType: s("aws:ec2:image")},
	} {
		_, err := r.alice.PutParameter(t.Context(), in)
		ec2test.WantCode(t, err, "ValidationException")
	}
	_, err := r.bob.DeleteParameter(t.Context(), &sdk.DeleteParameterInput{Name: s("/app/db")})
	ec2test.WantCode(t, err, "ParameterNotFound")
	gone, err := r.alice.DeleteParameters(t.Context(), &sdk.DeleteParametersInput{Names: []string{"/app/db", "none"}})
	if err != nil || !slices.Equal(gone.DeletedParameters, []string{"/app/db"}) || !slices.Equal(gone.InvalidParameters, []string{"none"}) {
		t.Errorf("%+v, %v", gone, err)
	}
	_, err = r.alice.ListTagsForResource(t.Context(), &sdk.ListTagsForResourceInput{ResourceType: "Parameter", ResourceId: s("/app/db")})
	ec2test.WantCode(t, err, "InvalidResourceId")
}
