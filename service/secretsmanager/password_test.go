package secretsmanager

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"
)

func TestAPasswordHasEveryIncludedTypeAtAnyPosition(t *testing.T) {
	r, yes := newRig(t), aws.Bool(true)
	in := &sdk.GetRandomPasswordInput{
		PasswordLength: aws.Int64(4), IncludeSpace: yes, ExcludePunctuation: yes,
		ExcludeCharacters: aws.String(lowercase[1:] + uppercase[1:] + digits[1:]),
	}
	seen := map[string]bool{}
	for range 2000 {
		out, err := r.service.GetRandomPassword(t.Context(), nil, in)
		r.NoError(err)
		if password := *out.RandomPassword; len(password) != 4 || strings.Trim("aA0 ", password) != "" {
			t.Fatalf("%q", password)
		}
		seen[*out.RandomPassword] = true
	}
	if len(seen) != 24 {
		t.Errorf("%d of 24 permutations", len(seen))
	}
	in.PasswordLength = aws.Int64(3)
	r.fails(invalidParameter)(r.GetRandomPassword(t.Context(), in))
	in.RequireEachIncludedType = aws.Bool(false)
	r.ok(r.GetRandomPassword(t.Context(), in))
	in.ExcludeCharacters = aws.String(lowercase + uppercase + digits + " ")
	r.fails(invalidParameter)(r.GetRandomPassword(t.Context(), in))
}
