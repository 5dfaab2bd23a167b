package restore

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"hive/fsm"
)

// markerTag identifies what a restore has created, so that any node can resume it without a journal.
const markerTag = "hive:restore"

const maxTags = 50

func tagValue(tags []fsm.Tag, key string) string {
	if i := slices.IndexFunc(tags, func(t fsm.Tag) bool { return t.Key == key }); i >= 0 {
		return tags[i].Value
	}
	return ""
}

func (j *job) marks(tags []fsm.Tag) bool { return tagValue(tags, markerTag) == j.token }

// userTags omits reserved tags, by which the copy would pass for a member of an Auto Scaling group, for example.
func userTags(tags []fsm.Tag) []fsm.Tag {
	return slices.DeleteFunc(slices.Clone(tags), func(t fsm.Tag) bool {
		return strings.HasPrefix(t.Key, "aws:") || t.Key == markerTag
	})
}

// marked returns the tags of a restored resource.
func (j *job) marked(saved []fsm.Tag) []fsm.Tag {
	tags := userTags(saved)
	for ; len(tags) >= maxTags; tags = tags[:len(tags)-1] {
		j.note("The tag %q was omitted to make room for %s.", tags[len(tags)-1].Key, markerTag)
	}
	return append(tags, fsm.Tag{Key: markerTag, Value: j.token})
}

func (j *job) chooseAccount(v *fsm.View) error {
	all := slices.DeleteFunc(fsm.Accounts(v, ""), func(a fsm.Account) bool { return a.ID.Managed() })
	here, _ := fsm.TheCluster(v)
	j.account = cmp.Or(fsm.AccountID(j.in.ToAccount), j.original.Account)
	switch {
	case !fsm.LevelReached(v, 4):
		return fsm.ErrNewer
	case slices.ContainsFunc(all, func(a fsm.Account) bool { return a.ID == j.account }):
	case len(all) == 1 && here.ID != j.source.Cluster:
		j.account = all[0].ID
	default:
		return fmt.Errorf("this cluster has no account %s: choose one with --to-account", j.account)
	}
	return nil
}

// copyName returns a name beside the original's. It has at most the 63 characters of buckets and DB instances.
func (j *job) copyName(original string) string {
	return strings.TrimRight(original[:min(len(original), 46)], "-.") + "-restored-" + j.token[:7]
}

// chooseName returns the first name that an earlier attempt has used, or else the first free one.
func (j *job) chooseName(
	names []string, tagsOf func(name string) (tags []fsm.Tag, exists bool),
) (name string, resumed bool, err error) {
	for _, candidate := range names {
		tags, exists := tagsOf(candidate)
		if j.marks(tags) {
			return candidate, true, nil
		}
		if !exists && name == "" {
			name = candidate
		}
	}
	if name == "" {
		err = fmt.Errorf("%s already exists: choose another name with --as", names[0])
	}
	return name, false, err
}

// names returns the names that the resource may get, in order of preference.
func (j *job) names(beside string) []string {
	if j.in.As != "" {
		return []string{j.in.As}
	}
	return []string{j.original.ID, beside}
}

// chooseKey returns the key for what the original had encrypted with a key; "" is the AWS managed key. A missing key is
// not replaced silently, because its policy has protected the data, or its deletion was meant to destroy it.
func (j *job) chooseKey(v *fsm.View, original fsm.CustomerKeyID) (fsm.CustomerKeyID, error) {
	if original == "" || j.in.KMSKey == "default" {
		return "", nil
	}
	name := cmp.Or(j.in.KMSKey, string(original))
	key, fault := fsm.KeyScope{Region: j.Region, Account: j.account}.Usable(v, name)
	switch {
	case fault != fsm.KeyUsable:
		return "", fmt.Errorf("the KMS key %s %s: choose another one with --kms-key, "+
			"or the AWS managed key with --kms-key default", name, fault)
	case key == nil:
		return "", nil
	}
	return key.ID, nil
}

// securityGroups returns those of a saved interface's groups that a VPC still has.
func (j *job) securityGroups(v *fsm.View, saved fsm.Interface, vpc fsm.VPCID) (ids []string) {
	for _, id := range saved.Groups {
		if g, ok := fsm.SecurityGroups.Get(v, id); ok && g.VPC == vpc {
			ids = append(ids, string(id))
		} else {
			j.note("The VPC has no security group %s.", id)
		}
	}
	if ids == nil {
		j.note("It has the VPC's default security group.")
	}
	return ids
}

// denials returns a resource policy with only its Deny statements, or "". Without them, the copy would be open to users
// who could not read the original. An Allow statement may have been revoked since the backup.
func (j *job) denials(policy, oldARN, newARN string) (string, error) {
	if policy == "" {
		return "", nil
	}
	var doc map[string]any
	decoder := json.NewDecoder(strings.NewReader(policy))
	decoder.UseNumber()
	if err := decoder.Decode(&doc); err != nil {
		return "", fmt.Errorf("the saved policy: %w", err)
	}
	all, ok := doc["Statement"].([]any)
	if !ok {
		all = []any{doc["Statement"]}
	}
	var kept []any
	for _, s := range all {
		if statement, _ := s.(map[string]any); statement["Effect"] == "Deny" {
			renameResources(statement, oldARN, newARN)
			kept = append(kept, statement)
		}
	}
	if len(kept) < len(all) {
		j.note("The policy's Allow statements were not restored. It was: %s", strings.Join(strings.Fields(policy), " "))
	}
	if kept == nil {
		return "", nil
	}
	doc["Statement"] = kept
	raw, err := json.Marshal(doc)
	return string(raw), err
}

// renameResources makes a statement apply to the copy. Patterns that do not name the original, such as those with
// wildcards, are taken to match all of it.
func renameResources(statement map[string]any, oldARN, newARN string) {
	for _, member := range []string{"Resource", "NotResource"} {
		if statement[member] == nil {
			continue
		}
		patterns, ok := statement[member].([]any)
		if !ok {
			patterns = []any{statement[member]}
		}
		for i, pattern := range patterns {
			if rest, ok := strings.CutPrefix(fmt.Sprint(pattern), oldARN); ok {
				patterns[i] = newARN + rest
			} else if member == "Resource" {
				patterns[i] = newARN + "*"
			}
		}
		statement[member] = patterns
	}
}
