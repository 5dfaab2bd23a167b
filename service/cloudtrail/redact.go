package cloudtrail

import (
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"hive/awsd/protocol"
	"hive/fsm"
)

// secrets are the members, in lower case, whose values are never kept. CloudTrail hides them in the same words.
type secrets map[string]bool

var coreSecrets = secrets{
	"password": true, "oldpassword": true, "newpassword": true, "secretaccesskey": true, "sessiontoken": true,
	"privatekey": true, "privatekeymaterial": true, "keymaterial": true, "userdata": true, "base32stringseed": true, "qrcodepng": true,
	"authenticationcode1": true, "authenticationcode2": true, "tokencode": true, "webidentitytoken": true,
	"samlassertion": true, "assertionencryptionkey": true, "serversidecustomerkey": true, "ssecustomerkey": true,
	"copysourcessecustomerkey": true, "encodedmessage": true, "clientsecret": true, "addprivatekey": true, "servicepassword": true, "servicecredentialsecret": true,
	"token": true,
}

const hidden = "HIDDEN_DUE_TO_SECURITY_REASONS"

// maxJSON bounds what is kept of one call's parameters or answer, in bytes.
const maxJSON = 16 << 10

// maxText bounds one text in it, in bytes.
const maxText = 4 << 10

// redacted is an input or an output of the SDK as JSON with names in lower camel case, without secrets and without what is
// not set; nil when nothing is.
func (s secrets) redacted(v any) []byte {
	if v == nil {
		return nil
	}
	value, set := s.plain(reflect.ValueOf(v), 0)
	if !set {
		return nil
	}
	raw, err := json.Marshal(value)
	if err != nil {
		return []byte(`{"omitted":"not to be written as JSON"}`)
	}
	return raw
}

// kept is what is kept of a call's parameters or answer.
func kept(raw []byte) []byte {
	if len(raw) > maxJSON {
		return []byte(`{"omitted":"longer than what is kept"}`)
	}
	return raw
}

// maxField bounds a text of an event that comes from the caller, in bytes. CloudTrail cuts user agents and error messages at
// 1 KB too.
const maxField = 1 << 10

// clean is a text that a record may hold, whatever bytes the caller has sent.
func clean(s string) string {
	s = strings.ToValidUTF8(s, "\uFFFD")
	if len(s) > maxField {
		return strings.ToValidUTF8(s[:maxField], "") + "…"
	}
	return s
}

// maxDepth is deeper than any input of AWS that is kept.
const maxDepth = 12

// plain is a value in types of JSON, and whether it says anything.
func (s secrets) plain(v reflect.Value, depth int) (any, bool) {
	if depth > maxDepth {
		return nil, false
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return nil, false
		}
		out, _ := s.plain(v.Elem(), depth+1)
		return out, out != nil
	case reflect.Struct:
		return s.plainStruct(v, depth)
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 || v.Len() == 0 {
			return nil, false // bytes are data
		}
		out := make([]any, v.Len())
		for i := range out {
			out[i], _ = s.plain(v.Index(i), depth+1)
		}
		return out, true
	case reflect.Map:
		out := map[string]any{}
		for _, k := range v.MapKeys() {
			out[k.String()], _ = s.plain(v.MapIndex(k), depth+1)
		}
		return out, len(out) > 0
	case reflect.String:
		return short(v.String()), v.Len() > 0
	case reflect.Bool:
		return v.Bool(), v.Bool()
	case reflect.Int32, reflect.Int64, reflect.Int:
		return v.Int(), v.Int() != 0
	case reflect.Float32, reflect.Float64:
		return v.Float(), v.Float() != 0
	}
	return nil, false // streams and metadata
}

func short(s string) string {
	if len(s) > maxText {
		return strings.ToValidUTF8(s[:maxText], "") + "…"
	}
	return s
}

func (s secrets) plainStruct(v reflect.Value, depth int) (any, bool) {
	if t, ok := v.Interface().(time.Time); ok {
		return t.UTC().Format(time.RFC3339), true
	}
	out := map[string]any{}
	for i := range v.NumField() {
		f := v.Type().Field(i)
		if !f.IsExported() || f.Name == "ResultMetadata" {
			continue
		}
		value, set := s.plain(v.Field(i), depth+1)
		if s[strings.ToLower(f.Name)] || f.Name == "Value" && s.secretAttribute(v) {
			value, set = hidden, !v.Field(i).IsZero()
		}
		if text, ok := value.(string); ok && f.Name == "Endpoint" {
			value = withoutPassword(text)
		}
		if set {
			out[lowerCamel(f.Name)] = value
		}
	}
	return out, len(out) > 0
}

// withoutPassword also hides the password of a URL that is not valid, or that has been cut.
func withoutPassword(endpoint string) string {
	scheme, rest, isURL := strings.Cut(endpoint, "://")
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		return scheme + "://****" + rest[at:]
	}
	if isURL && len(endpoint) > maxText {
		return hidden
	}
	return endpoint
}

// secretAttribute tells of an input that has a secret in Value: that of Systems Manager's PutParameter, and one that names a secret member
// in Attribute, as EC2's ModifyInstanceAttribute.
func (s secrets) secretAttribute(v reflect.Value) bool {
	if v.Type().Name() == "PutParameterInput" {
		return true
	}
	a := v.FieldByName("Attribute")
	if a.IsValid() && a.Kind() == reflect.Pointer && !a.IsNil() {
		a = a.Elem()
	}
	return a.IsValid() && a.Kind() == reflect.String && s[strings.ToLower(a.String())]
}

func lowerCamel(name string) string {
	r, n := utf8.DecodeRuneInString(name)
	return string(unicode.ToLower(r)) + name[n:]
}

// targets are the resources of a call, each once.
type targets struct{ list []fsm.AuditTarget }

// maxTargets bounds them.
const maxTargets = 50

func (t *targets) put(kind, name string) {
	name = clean(name)
	for _, have := range t.list {
		if have.Type == kind && have.Name == name {
			return
		}
	}
	if len(t.list) < maxTargets && name != "" && !strings.ContainsAny(name, "*?") {
		t.list = append(t.list, fsm.AuditTarget{Type: kind, Name: name})
	}
}

var ec2ID = regexp.MustCompile(`"([a-z]+)-[0-9a-f]{17}"`)

// scan finds the ids of EC2 in JSON.
func (t *targets) scan(raw []byte) {
	for _, m := range ec2ID.FindAllSubmatch(raw, -1) {
		if kind, ok := fsm.ResourceOf(string(m[1]) + "-"); ok && kind.Trail != "" {
			t.put(kind.Trail, strings.Trim(string(m[0]), `"`))
		}
	}
}

// add adds the resources on which the caller needed permissions. The service in a resource's ARN determines its type.
func (t *targets) add(call *protocol.Call, services []*protocol.Service) {
	for _, need := range call.Access {
		parts := strings.SplitN(need.Resource, ":", 6)
		if len(parts) != 6 {
			continue
		}
		owner := slices.IndexFunc(services, func(s *protocol.Service) bool { return s.Actions == parts[2] })
		if owner < 0 {
			continue
		}
		if kind, name := services[owner].Resource(parts[5]); kind != "" {
			t.put(kind, name)
		}
	}
}
