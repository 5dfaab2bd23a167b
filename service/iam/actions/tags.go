package actions

import (
	"fmt"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strings"
)

// tagSource leads to the tags of a request.
type tagSource struct {
	path   path
	style  tagStyle
	prefix string // of the condition keys of single tags
	names  string // the condition key of all keys
	spec   string // of TagSpecifications: the type of resource whose tags count
	fields tagFields
}

// tagFields has the indexes of a tag's key and value, and of a specification's type and tags.
type tagFields struct{ key, value, kind, tags int }

type tagStyle uint8

const (
	tagList   tagStyle = iota // structs of Key and Value
	tagMap                    // map[string]string
	tagKeys                   // strings
	tagQuery                  // a=b&c=d
	tagBySpec                 // TagSpecifications
)

// tagSource compiles tags=Member, tagkeys=Member and objecttags=Member.
func (b *builder) tagSource(k keyText, kind *resource) (tagSource, error) {
	p, t, err := b.path(k.value)
	if err != nil {
		return tagSource{}, err
	}
	s := tagSource{path: *p, prefix: "aws:requesttag/", names: "aws:tagkeys"}
	if kind != nil {
		s.spec = kind.name
	}
	if k.name == "objecttags" {
		s.prefix, s.names = "s3:requestobjecttag/", "s3:requestobjecttagkeys"
	}
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch {
	case t.Kind() == reflect.Map:
		s.style = tagMap
	case t.Kind() == reflect.String && k.name == "objecttags":
		s.style = tagQuery
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.String && k.name == "tagkeys":
		s.style = tagKeys
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Struct:
		return s, s.ofStructs(t.Elem())
	default:
		return s, fmt.Errorf("%s=%s: cannot read tags from a %s", k.name, k.value, t)
	}
	return s, nil
}

func (s *tagSource) ofStructs(t reflect.Type) error {
	kind, typed := t.FieldByName("ResourceType")
	if tags, ok := t.FieldByName("Tags"); ok && typed {
		s.style, s.fields.kind, s.fields.tags = tagBySpec, kind.Index[0], tags.Index[0]
		t = under(tags.Type)
	}
	key, ok := t.FieldByName("Key")
	value, also := t.FieldByName("Value")
	if !ok || !also {
		return fmt.Errorf("%s is not a tag", t)
	}
	s.fields.key, s.fields.value = key.Index[0], value.Index[0]
	return nil
}

// facts appends the condition keys of the request's tags.
func (s *tagSource) facts(dst []Fact, e *env) []Fact {
	v := listAt(e.in, s.path.fields)
	if !v.IsValid() {
		return dst
	}
	switch s.style {
	case tagMap:
		for it := v.MapRange(); it.Next(); {
			dst = s.one(dst, it.Key().String(), it.Value().String())
		}
	case tagKeys:
		for i := range v.Len() {
			dst = append(dst, Fact{s.names, v.Index(i).String()})
		}
	case tagQuery:
		dst = s.query(dst, v.String())
	case tagList:
		dst = s.list(dst, v)
	case tagBySpec:
		for i := range v.Len() {
			if x := v.Index(i); s.spec == "" || x.Field(s.fields.kind).String() == s.spec {
				dst = s.list(dst, x.Field(s.fields.tags))
			}
		}
	}
	return dst
}

func (s *tagSource) list(dst []Fact, v reflect.Value) []Fact {
	for i := range v.Len() {
		key, _ := first(v.Index(i), []int{s.fields.key}, false)
		value, _ := first(v.Index(i), []int{s.fields.value}, false)
		dst = s.one(dst, key, value)
	}
	return dst
}

// query reads tags as S3 has them in a header. The handler refuses those that cannot be read.
func (s *tagSource) query(dst []Fact, text string) []Fact {
	for pair := range strings.SplitSeq(text, "&") {
		key, value, _ := strings.Cut(pair, "=")
		k, err1 := url.QueryUnescape(key)
		v, err2 := url.QueryUnescape(value)
		if k != "" && err1 == nil && err2 == nil {
			dst = s.one(dst, k, v)
		}
	}
	return dst
}

func (s *tagSource) one(dst []Fact, key, value string) []Fact {
	return append(dst, Fact{s.prefix + strings.ToLower(key), value}, Fact{s.names, key})
}

// RequestTag returns the condition keys of a tag that a request carries.
func RequestTag(key, value string) []Fact {
	return []Fact{{"aws:requesttag/" + strings.ToLower(key), value}, {"aws:tagkeys", key}}
}

// attributes lists the members of an input that change a resource, for ec2:Attribute.
type attributes []attribute

type attribute struct {
	name, key string // "InstanceType", "ec2:attribute/instancetype"
	field     int
	inner     []int // of the value within: AttributeValue.Value
}

// attributesOf returns all members but the id of the resource and the flags of the request.
func attributesOf(in reflect.Type) attributes {
	var out attributes
	for i := range in.NumField() {
		f := in.Field(i)
		id := strings.HasSuffix(f.Name, "Id") && f.Type == reflect.TypeFor[*string]()
		if !f.IsExported() || id || f.Name == "DryRun" || f.Name == "Value" {
			continue
		}
		a := attribute{name: f.Name, key: "ec2:attribute/" + strings.ToLower(f.Name), field: i}
		if t := under(f.Type); f.Type.Kind() == reflect.Pointer {
			if v, ok := t.FieldByName("Value"); ok {
				a.inner = v.Index
			}
		}
		out = append(out, a)
	}
	return out
}

// facts appends the attributes that the request changes, with their new values.
func (a attributes) facts(dst []Fact, e *env) []Fact {
	for _, x := range a {
		v := e.in.Field(x.field)
		if v.IsZero() {
			continue
		}
		if x.name == "Attribute" { // an enum that names one
			name := v.String()
			dst = append(dst, Key("ec2:attribute", name, strings.ToUpper(name[:1])+name[1:])...) // and its member's name
			if value, ok := first(e.in.FieldByName("Value"), nil, false); ok {
				dst = append(dst, Fact{"ec2:attribute/" + strings.ToLower(name), value})
			}
			continue
		}
		dst = append(dst, Fact{"ec2:attribute", x.name})
		if value, ok := first(v, x.inner, false); ok {
			dst = append(dst, Fact{x.key, value})
		}
	}
	return dst
}

// listAt returns the list that the fields lead to; the zero Value when there is none.
func listAt(v reflect.Value, fields []int) reflect.Value {
	for v.Kind() == reflect.Pointer {
		if v.IsNil() {
			return reflect.Value{}
		}
		v = v.Elem()
	}
	if len(fields) == 0 {
		return v
	}
	return listAt(v.Field(fields[0]), fields[1:])
}

// MappedTags returns the condition keys of a request's tags.
func MappedTags(tags map[string]string) (out []Fact) {
	for _, name := range slices.Sorted(maps.Keys(tags)) {
		out = append(out, RequestTag(name, tags[name])...)
	}
	return out
}
