package secretsmanager

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"

	"hive/awsd/auth/principal"
)

// The types of characters in passwords.
const (
	lowercase   = "abcdefghijklmnopqrstuvwxyz"
	uppercase   = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	digits      = "0123456789"
	punctuation = "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~"
)

const defaultPasswordLength = 32

// GetRandomPassword returns a password. By default it has every type of character that is not excluded.
func (s *Service) GetRandomPassword(
	_ context.Context, _ *principal.Caller, in *sdk.GetRandomPasswordInput,
) (*sdk.GetRandomPasswordOutput, error) {
	required, length := characterTypes(in), int(cmp.Or(aws.ToInt64(in.PasswordLength), defaultPasswordLength))
	alphabet := strings.Join(required, "")
	if in.RequireEachIncludedType != nil && !*in.RequireEachIncludedType {
		required = nil
	}
	switch {
	case alphabet == "":
		return nil, invalid("All characters have been excluded from selection.")
	case length < len(required):
		return nil, invalid("Password length is too short based on the required types.")
	}
	password, err := s.draw(alphabet, length-len(required))
	if err != nil {
		return nil, err
	}
	for _, characters := range required {
		one, err := s.draw(characters, 1)
		if err != nil {
			return nil, err
		}
		at, err := s.below(len(password) + 1)
		if err != nil {
			return nil, err
		}
		password = slices.Insert(password, at, one...)
	}
	return &sdk.GetRandomPasswordOutput{RandomPassword: aws.String(string(password))}, nil
}

// characterTypes returns the permitted characters of each type that has any.
func characterTypes(in *sdk.GetRandomPasswordInput) (out []string) {
	permitted := func(r rune) rune {
		if strings.ContainsRune(aws.ToString(in.ExcludeCharacters), r) {
			return -1
		}
		return r
	}
	add := func(characters string, excluded bool) {
		if characters = strings.Map(permitted, characters); characters != "" && !excluded {
			out = append(out, characters)
		}
	}
	add(lowercase, aws.ToBool(in.ExcludeLowercase))
	add(uppercase, aws.ToBool(in.ExcludeUppercase))
	add(digits, aws.ToBool(in.ExcludeNumbers))
	add(punctuation, aws.ToBool(in.ExcludePunctuation))
	add(" ", !aws.ToBool(in.IncludeSpace))
	return out
}

// draw returns n random characters of an alphabet.
func (s *Service) draw(alphabet string, n int) ([]byte, error) {
	out := make([]byte, n)
	for i := range out {
		at, err := s.below(len(alphabet))
		if err != nil {
			return nil, err
		}
		out[i] = alphabet[at]
	}
	return out, nil
}

func (s *Service) below(n int) (int, error) {
	x, err := rand.Int(s.cfg.Rand, big.NewInt(int64(n)))
	if err != nil {
		return 0, fmt.Errorf("draw a random number: %w", err)
	}
	return int(x.Int64()), nil
}
