package secretsmanager

import (
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager/types"

	"hive/service/secretsmanager/secretsfsm"
)

func (r *rig) wantNames(in *sdk.ListSecretsInput, want string) {
	r.T.Helper()
	var names []string
	for pages := sdk.NewListSecretsPaginator(r.Client, in); pages.HasMorePages(); {
		page, err := pages.NextPage(r.T.Context())
		r.NoError(err)
		for _, x := range page.SecretList {
			names = append(names, *x.Name)
		}
	}
	if got := strings.Join(names, " "); got != want {
		r.T.Errorf("%+v lists %q, want %q", in, got, want)
	}
}

func TestListingsAreSortedAndPaged(t *testing.T) {
	r, one := newRig(t), aws.Int32(1)
	for _, name := range []string{"b", "c", "a", "gone"} {
		r.create(name, "x")
	}
	r.ok(r.DeleteSecret(t.Context(), &sdk.DeleteSecretInput{SecretId: aws.String("gone")}))
	r.ok(r.put("b", "y"))
	r.wantValue("a", secretsfsm.StageCurrent, "x")
	r.wantNames(&sdk.ListSecretsInput{MaxResults: one}, "b c a")
	r.wantNames(&sdk.ListSecretsInput{MaxResults: one, SortOrder: "desc", IncludePlannedDeletion: aws.Bool(true)}, "gone a c b")
	r.wantNames(&sdk.ListSecretsInput{SortBy: types.SortByTypeName}, "a b c")
	r.wantNames(&sdk.ListSecretsInput{SortBy: types.SortByTypeLastChangedDate}, "c a b")
	r.wantNames(&sdk.ListSecretsInput{SortBy: types.SortByTypeLastAccessedDate}, "b c a")
}

func TestFiltersSearchPrefixesAndWords(t *testing.T) {
	r := newRig(t)
	r.ok(r.CreateSecret(t.Context(), &sdk.CreateSecretInput{
		Name: aws.String("shop/mainDB"), Description: aws.String("Orders and invoices"),
		Tags: []types.Tag{{Key: aws.String("Stage"), Value: aws.String("live2")}},
	}))
	r.create("shop/mail", "x")
	for query, want := range map[string]string{
		"name=shop/ma": "shop/mainDB shop/mail", "name=Shop": "", "name=mail": "", "name=!shop/main": "shop/mail",
		"name=x,shop/mail": "shop/mail", "name=shop,!shop/mail": "shop/mainDB", "name=shop;tag-key=St": "shop/mainDB",
		"description=INV ord": "shop/mainDB", "description=voices": "", "tag-value=live": "shop/mainDB", "tag-key=!S": "shop/mail",
		"all=db 2": "shop/mainDB", "all=/": "", "owning-service=rds": "", "owning-service=!rds": "shop/mainDB shop/mail",
	} {
		in := &sdk.ListSecretsInput{}
		for text := range strings.SplitSeq(query, ";") {
			key, values, _ := strings.Cut(text, "=")
			in.Filters = append(in.Filters, types.Filter{Key: types.FilterNameStringType(key), Values: strings.Split(values, ",")})
		}
		r.wantNames(in, want)
	}
}

func FuzzEveryWordOfADescriptionFindsIt(f *testing.F) {
	f.Add("credsDBHost#892")
	f.Add("ÄrgerÜber İ\xff")
	f.Fuzz(func(t *testing.T, text string) {
		all, err := parseFilters([]types.Filter{{Key: "description", Values: []string{" " + text}}})
		if err == nil && all.match(&secretsfsm.Secret{Description: text}) != (len(words(text)) > 0) {
			t.Errorf("%q has the words %q", text, words(text))
		}
	})
}

func TestWordsEndAtCapitalsDigitsAndPunctuation(t *testing.T) {
	if got := words("credsDBHost#892x"); !slices.Equal(got, []string{"creds", "db", "host", "892", "x"}) {
		t.Errorf("%q", got)
	}
}

func TestABatchByFiltersHasPages(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	for _, name := range []string{"app/a", "other", "app/b"} {
		r.create(name, "value of "+name)
	}
	in := &sdk.BatchGetSecretValueInput{
		Filters: []types.Filter{{Key: "name", Values: []string{"app/"}}}, MaxResults: aws.Int32(1),
	}
	var got []string
	for pages := sdk.NewBatchGetSecretValuePaginator(r.Client, in); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		r.NoError(err)
		got = append(got, *page.SecretValues[0].SecretString)
	}
	if !slices.Equal(got, []string{"value of app/a", "value of app/b"}) {
		t.Errorf("%q", got)
	}
	in.SecretIdList = []string{"other"}
	r.fails(invalidParameter)(r.BatchGetSecretValue(ctx, in))
	r.fails(invalidParameter)(r.BatchGetSecretValue(ctx, &sdk.BatchGetSecretValueInput{}))
}
