// Package param checks the parameters of requests to IAM and STS and words the errors about them.
package param

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"hive/fsm"
)

// Limits of parameters. Source: the IAM API reference.
const (
	maxPathLength  = 512
	MinARN, MaxARN = 20, 2048
	MinKeyID       = 16
	MaxKeyID       = 128
	MaxTags        = 50
	MaxTagKey      = 128
	MaxTagValue    = 256
)

// IsWord tells whether s matches \w{shortest,longest}.
func IsWord(s string, shortest, longest int) bool {
	return len(s) >= shortest && len(s) <= longest && !strings.ContainsFunc(s, func(r rune) bool { return !Word(r) })
}

// Word tells whether r matches \w.
func Word(r rune) bool {
	return r >= '0' && r <= '9' || r >= 'A' && r <= 'Z' || r >= 'a' && r <= 'z' || r == '_'
}

// NameRune tells whether names can contain r.
func NameRune(r rune) bool { return Word(r) || strings.ContainsRune("+=,.@-", r) }

// Required returns the value of a parameter that must be present and have between 1 and longest characters.
func Required(value *string, parameter string, longest int) (string, error) {
	if value == nil {
		return "", Broken(parameter, "Member must not be null")
	}
	switch n := utf8.RuneCountInString(*value); {
	case n == 0:
		return "", Broken(parameter, "Member must have length greater than or equal to 1")
	case n > longest:
		return "", Broken(parameter, fmt.Sprintf("Member must have length less than or equal to %d", longest))
	}
	return *value, nil
}

// Quoted returns the value as error messages show it: in quotes, and cut after 200 bytes.
func Quoted(s string) string {
	const shown = 200
	if len(s) > shown {
		s = strings.ToValidUTF8(s[:shown], "") + "…"
	}
	return "'" + s + "'"
}

// Broken returns the error for a parameter that breaks a rule, in the words of IAM, which does not repeat the value.
func Broken(parameter, rule string) error {
	return Invalid("1 validation error detected: Value at '%s' failed to satisfy constraint: %s", parameter, rule)
}

// Constraint returns the error for a parameter that breaks a rule, in the words of STS, which repeats the value.
func Constraint(value, parameter, rule string) error {
	return Invalid("1 validation error detected: Value %s at '%s' failed to satisfy constraint: %s", value, parameter, rule)
}

// Name returns the value of a required parameter that holds a name.
func Name(value *string, parameter string, longest int) (string, error) {
	name, err := Required(value, parameter, longest)
	if err != nil {
		return "", err
	}
	if strings.ContainsFunc(name, func(r rune) bool { return !NameRune(r) }) {
		return "", Invalid("The specified value for %s is invalid. It must contain only alphanumeric characters and/or the following: +=,.@_-", parameter)
	}
	return name, nil
}

// Path returns the value of a parameter that holds a path, "/" if it is missing.
func Path(value *string, parameter string) (string, error) {
	if value == nil {
		return "/", nil
	}
	path, err := Required(value, parameter, maxPathLength)
	if err != nil {
		return "", err
	}
	if !strings.HasPrefix(path, "/") || !strings.HasSuffix(path, "/") || strings.ContainsFunc(path, Unprintable) {
		return "", Invalid("The specified value for %s is invalid. It must begin and end with / and contain only alphanumeric characters and/or / characters.", parameter)
	}
	return path, nil
}

// PathPrefix returns the value of the parameter pathPrefix, "/" if it is missing.
func PathPrefix(value *string) (string, error) {
	if value == nil {
		return "/", nil
	}
	prefix, err := Required(value, "pathPrefix", maxPathLength)
	if err != nil {
		return "", err
	}
	if !strings.HasPrefix(prefix, "/") || strings.ContainsFunc(prefix, Unprintable) {
		return "", Invalid("The specified value for pathPrefix is invalid. It must begin with / and contain only alphanumeric characters and/or / characters.")
	}
	return prefix, nil
}

// IsKeyID reports whether an access key can have this ID. Imported keys have more forms than those of AWS, but no
// character that separates the fields of a signature.
func IsKeyID(id string) bool {
	return len(id) >= 3 && len(id) <= MaxKeyID && !strings.ContainsFunc(id, func(r rune) bool {
		return (r < 'A' || r > 'Z') && (r < '0' || r > '9') && (r < 'a' || r > 'z') && !strings.ContainsRune("_+.@-", r)
	})
}

// KeyID returns the value of the required parameter accessKeyId.
func KeyID(value *string) (fsm.AccessKeyID, error) {
	id, err := Required(value, "accessKeyId", MaxKeyID)
	if err != nil {
		return "", err
	}
	if len(id) < MinKeyID {
		return "", Broken("accessKeyId", fmt.Sprintf("Member must have length greater than or equal to %d", MinKeyID))
	}
	if !IsWord(id, MinKeyID, MaxKeyID) {
		return "", Broken("accessKeyId", `Member must satisfy regular expression pattern: [\w]+`)
	}
	return fsm.AccessKeyID(id), nil
}

// PolicyARN returns the value of the required parameter policyArn.
func PolicyARN(value *string) (string, error) { return ARN(value, "policyArn") }

// ARN returns the value of a required parameter that holds an ARN.
func ARN(value *string, parameter string) (string, error) {
	arn, err := Required(value, parameter, MaxARN)
	if err != nil {
		return "", err
	}
	if len(arn) < MinARN {
		return "", Broken(parameter, fmt.Sprintf("Member must have length greater than or equal to %d", MinARN))
	}
	if !strings.HasPrefix(arn, "arn:") || strings.Count(arn, ":") < 5 {
		return "", Invalid("Invalid ARN:  Could not be parsed!")
	}
	return arn, nil
}

// TagKey returns the value of a required parameter that holds the key of a tag.
func TagKey(value *string, where string) (string, error) {
	key, err := Required(value, where, MaxTagKey)
	if err != nil {
		return "", err
	}
	if strings.ContainsFunc(key, func(r rune) bool { return !TagRune(r) }) {
		return "", Broken(where, `Member must satisfy regular expression pattern: [\p{L}\p{Z}\p{N}_.:/=+\-@]+`)
	}
	if strings.HasPrefix(strings.ToLower(key), "aws:") {
		return "", InvalidInput("Tag keys that start with aws: are reserved for system use.")
	}
	return key, nil
}

// TagRune tells whether keys and values of tags can contain r.
func TagRune(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsNumber(r) || unicode.Is(unicode.Z, r) || strings.ContainsRune("_.:/=+-@", r)
}

// Unprintable tells whether r is a space or not a printable ASCII character.
func Unprintable(r rune) bool { return r <= ' ' || r > '~' }
