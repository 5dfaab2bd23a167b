package actions

import (
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/protocol"
)

// form appends the resources that a need means, as its arguments tell.
type form func(t *targets, e *env, dst []Target) []Target

// shape is a form and how many arguments it has.
type shape struct {
	of          form
	least, most int
	blind       bool // it never asks the state
}

// forms has all forms but that of objects, by the name after the dot.
var forms = map[string]shape{
	"":        {of: each, least: 0, most: 1},
	"arn":     {of: byARN, least: 1, most: 1},
	"id":      {of: byIDs, least: 1, most: 1},
	"of":      {of: related, least: 1, most: 2},
	"path":    {of: byPath, least: 1, most: 1},
	"linked":  {of: missingLinkedRole, least: 1, most: 1},
	"new":     {of: made, least: 2, most: 2, blind: true},
	"under":   {of: below, least: 1, most: 1, blind: true},
	"source":  {of: copySource, least: 1, most: 1},
	"renamed": {of: renameSource, least: 2, most: 2},
	"made":    {of: withTags, least: 1, most: 1, blind: true},
}

// plainForm returns the form of a resource part that names none.
func plainForm(k *Kind) shape {
	if k != nil && k.name == "object" {
		return shape{of: object, least: 2, most: 3}
	}
	return forms[""]
}

// each appends the resources that the argument names by id or by name: TYPE(Member).
func each(t *targets, e *env, dst []Target) []Target {
	if t.Kind == nil {
		return append(dst, Everything)
	}
	names := t.args[0].values(e, "")
	for _, name := range names {
		if strings.HasPrefix(name, "arn:") && t.Kind.service == "iam" { // the caller, who is no user
			dst = append(dst, Target{ARN: name, Kind: t.Kind})
			continue
		}
		dst = append(dst, t.Kind.named(e, name))
	}
	return t.orAny(e, dst, len(names))
}

// orAny appends any resource of the type when the request names none and has to.
func (t *targets) orAny(e *env, dst []Target, found int) []Target {
	if found == 0 && !t.args[0].optional {
		dst = append(dst, t.Kind.any(e))
	}
	return dst
}

// byARN appends the resources whose ARNs the argument gives: TYPE.arn(Member).
func byARN(t *targets, e *env, dst []Target) []Target {
	arns := t.args[0].values(e, "")
	for _, arn := range arns {
		dst = append(dst, t.Kind.exactly(e, arn))
	}
	return t.orAny(e, dst, len(arns))
}

// byIDs appends the resources whose ids the argument gives, for a type whose ARNs have names: TYPE.id(Member).
func byIDs(t *targets, e *env, dst []Target) []Target {
	ids := t.args[0].values(e, "")
	for _, id := range ids {
		dst = append(dst, t.Kind.byID(e, id))
	}
	return t.orAny(e, dst, len(ids))
}

// made appends an entity of IAM that is to be made: TYPE.new(Path,Name).
func made(t *targets, e *env, dst []Target) []Target {
	path, name := t.arg(e, 0), t.arg(e, 1)
	if path == "" {
		path = "/"
	}
	if name == "" {
		name = "*"
	}
	return append(dst, Target{ARN: t.Kind.ARNOf(e.Caller.Account, path, name), Kind: t.Kind})
}

// below appends the ARN that stands for all entities below a path: TYPE.under(PathPrefix).
func below(t *targets, e *env, dst []Target) []Target {
	prefix := t.arg(e, 0)
	if !strings.HasPrefix(prefix, "/") {
		prefix = "/"
	}
	return append(dst, Target{ARN: t.Kind.ARNOf(e.Caller.Account, prefix, ""), Kind: t.Kind})
}

// withTags appends the resources that a request makes with tags: *.made(TagSpecifications).
func withTags(t *targets, e *env, dst []Target) []Target {
	specs := listAt(e.in, t.args[0].alts[0].path.fields)
	if !specs.IsValid() {
		return dst
	}
	all, _ := specs.Interface().([]types.TagSpecification)
	return append(dst, e.madeWithTags(all)...)
}

// object appends an object, or a version of one: object(Bucket,Key[,VersionId]).
func object(t *targets, e *env, dst []Target) []Target {
	return append(dst, t.Kind.object(e, t.arg(e, 0), t.arg(e, 1), t.arg(e, 2)))
}

// object returns an object, or a version of one. Without a bucket or a key it is any.
func (k *Kind) object(e *env, bucket, name, version string) Target {
	if bucket == "" {
		return Target{ARN: "arn:aws:s3:::*", Kind: k}
	}
	if name == "" {
		name = "*"
	}
	x := Target{ARN: k.ARNOf("", bucket, name), Kind: k}
	x.Record = e.Lookup(k, bucket)
	if version != "" {
		x.versioned, x.More = true, []Fact{{"s3:versionid", version}}
	}
	return x
}

// copySource appends the object that a copy is made of: object.source(CopySource). The handler refuses a source that cannot be
// read; until then it is any object.
func copySource(t *targets, e *env, dst []Target) []Target {
	path, query, _ := strings.Cut(t.arg(e, 0), "?")
	path, err := url.PathUnescape(strings.TrimPrefix(path, "/"))
	bucket, key, ok := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if err != nil || !ok || bucket == "" || key == "" {
		return append(dst, t.Kind.object(e, "", "", ""))
	}
	x := t.Kind.object(e, bucket, key, strings.TrimPrefix(query, "versionId="))
	x.source = true
	return append(dst, x)
}

// renameSource appends the object that a rename takes away: object.renamed(Bucket,RenameSource).
func renameSource(t *targets, e *env, dst []Target) []Target {
	bucket := t.arg(e, 0)
	return append(dst, t.Kind.object(e, bucket, protocol.RenameSource(bucket, t.arg(e, 1)), ""))
}
