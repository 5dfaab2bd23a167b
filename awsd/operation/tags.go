package operation

import (
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"hive/awsd/protocol"
	"hive/fsm"
)

// Limits of tags. Source: "Tag restrictions", Amazon EC2 User Guide.
const (
	maxTagKey   = 128
	maxTagValue = 256
)

// CheckTags checks the tags that a caller gives a resource.
func CheckTags(codes *protocol.Parameters, tags []fsm.Tag) error {
	for i, tag := range tags {
		if err := CheckTagKey(codes, tag.Key); err != nil {
			return err
		}
		switch {
		case !utf8.ValidString(tag.Key) || !utf8.ValidString(tag.Value):
			return codes.Invalid("Tag keys and values must be UTF-8.")
		case utf8.RuneCountInString(tag.Value) > maxTagValue:
			return codes.Invalid("Tag value exceeds the maximum length of %d characters", maxTagValue)
		case slices.ContainsFunc(tags[:i], func(o fsm.Tag) bool { return o.Key == tag.Key }):
			return codes.Invalid("Duplicate tag key '%s' specified.", tag.Key)
		}
	}
	if len(tags) > fsm.MaxResourceTags {
		return codes.ManyTags(fsm.MaxResourceTags)
	}
	return nil
}

// CheckTagKey checks the key of a tag.
func CheckTagKey(codes *protocol.Parameters, key string) error {
	switch {
	case key == "":
		return codes.Invalid("Tag key cannot be null or empty.")
	case utf8.RuneCountInString(key) > maxTagKey:
		return codes.Invalid("Tag key exceeds the maximum length of %d characters", maxTagKey)
	case strings.HasPrefix(strings.ToLower(key), "aws:"):
		return codes.Invalid("Tag keys starting with 'aws:' are reserved for internal use")
	}
	return nil
}

// TagChange removes tags by key, and then adds or replaces tags.
type TagChange struct {
	Add    []fsm.Tag
	Remove []string
}

// Merge returns the changed tags in order of key. It checks nothing and does not modify have.
func (c TagChange) Merge(have []fsm.Tag) []fsm.Tag {
	kept := slices.DeleteFunc(slices.Clone(have), func(t fsm.Tag) bool { return slices.Contains(c.Remove, t.Key) })
	return fsm.MergeTags(kept, c.Add)
}

// Validate checks added tags against the model of a service. in is the input with which that service would add them.
func (c TagChange) Validate(api *protocol.API, operation string, in any) error {
	if len(c.Add) == 0 {
		return nil
	}
	return api.Validate(api.Operation(operation), in)
}

// Command returns the command for a resource in the shared table of tags. The change must either add or remove.
func (c TagChange) Command(account fsm.AccountID, id string) fsm.TagChange {
	if len(c.Remove) == 0 {
		return &fsm.AddTags{Account: account, Resources: []string{id}, Tags: c.Add}
	}
	keys := Each(c.Remove, func(key string) fsm.TagMatch { return fsm.TagMatch{Key: key} })
	return &fsm.RemoveTags{Account: account, Resources: []string{id}, Tags: keys}
}

// Retag returns the changed tags, or the service's error if they are invalid or too many.
func (s *Steps) Retag(have []fsm.Tag, c TagChange) ([]fsm.Tag, error) {
	out := c.Merge(have)
	if err := CheckTags(&s.Service.Parameters, c.Add); err != nil || len(out) <= fsm.MaxResourceTags {
		return out, err
	}
	return nil, s.Service.ManyTags(fsm.MaxResourceTags)
}

// TagsFromMap returns tags in order of key.
func TagsFromMap(tags map[string]string) []fsm.Tag {
	return Each(slices.Sorted(maps.Keys(tags)), func(key string) fsm.Tag { return fsm.Tag{Key: key, Value: tags[key]} })
}
