package iam

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/service/iam/types"

	"hive/awsd/auth/param"
	"hive/fsm"
)

// tagCase tells whether tag keys that differ only in case are the same key.
type tagCase bool

// They are for users and roles, and are not for other resources. Source: "Tags for AWS Identity and Access Management resources".
const (
	anyCase tagCase = false
	inCase  tagCase = true
)

// of returns a form of the key that is equal for equal keys.
func (k tagCase) of(key string) string {
	if k == inCase {
		return key
	}
	return strings.ToLower(key)
}

func (k tagCase) duplicate() string {
	if k == inCase {
		return "Duplicate tag keys found."
	}
	return "Duplicate tag keys found. Please note that Tag keys are case insensitive."
}

// valid checks and converts a list of tags.
func (k tagCase) valid(tags []types.Tag) ([]fsm.Tag, error) {
	if len(tags) > param.MaxTags {
		return nil, param.Broken("tags", fmt.Sprintf("Member must have length less than or equal to %d", param.MaxTags))
	}
	out := make([]fsm.Tag, len(tags))
	seen := map[string]bool{}
	for i, tag := range tags {
		key, err := param.TagKey(tag.Key, fmt.Sprintf("tags.%d.member.key", i+1))
		if err != nil {
			return nil, err
		}
		if seen[k.of(key)] {
			return nil, param.InvalidInput("%s", k.duplicate())
		}
		seen[k.of(key)] = true
		where := fmt.Sprintf("tags.%d.member.value", i+1)
		if tag.Value == nil {
			return nil, param.Broken(where, "Member must not be null")
		}
		if utf8.RuneCountInString(*tag.Value) > param.MaxTagValue {
			return nil, param.Broken(where, fmt.Sprintf("Member must have length less than or equal to %d", param.MaxTagValue))
		}
		if strings.ContainsFunc(*tag.Value, func(r rune) bool { return !param.TagRune(r) }) {
			return nil, param.Broken(where, `Member must satisfy regular expression pattern: [\p{L}\p{Z}\p{N}_.:/=+\-@]*`)
		}
		out[i] = fsm.Tag{Key: key, Value: *tag.Value}
	}
	return out, nil
}

// put returns the tags of a resource after adding some. quota is the name of the limit in AWS's message.
func (k tagCase) put(have []fsm.Tag, tags []types.Tag, quota string) ([]fsm.Tag, error) {
	if tags == nil {
		return nil, param.Broken("tags", "Member must not be null")
	}
	add, err := k.valid(tags)
	if err != nil {
		return nil, err
	}
	for _, tag := range add {
		have = append(k.without(have, tag.Key), tag)
	}
	if len(have) > param.MaxTags {
		return nil, fsm.OverLimit(quota, param.MaxTags)
	}
	return have, nil
}

// take returns the tags of a resource after removing some. Unknown keys are ignored.
func (k tagCase) take(have []fsm.Tag, keys []string) ([]fsm.Tag, error) {
	if keys == nil {
		return nil, param.Broken("tagKeys", "Member must not be null")
	}
	for i := range keys {
		if _, err := param.TagKey(&keys[i], "tagKeys"); err != nil {
			return nil, err
		}
		have = k.without(have, keys[i])
	}
	return have, nil
}

func (k tagCase) without(tags []fsm.Tag, key string) []fsm.Tag {
	return slices.DeleteFunc(slices.Clone(tags), func(t fsm.Tag) bool { return k.of(t.Key) == k.of(key) })
}
