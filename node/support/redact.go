package support

import (
	"regexp"
)

// A replaces sensitive text.
type redaction struct {
	find *regexp.Regexp
	with string
}

const redacted = "[redacted]"

// redactions are for logs and settings. They rather take too much than too little: a request's id finds its line on the
// node itself.
var redactions = []redaction{
	{regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(-----END [A-Z ]*PRIVATE KEY-----|$)`), redacted},
	{regexp.MustCompile(`\b(AKIA|ASIA)[A-Z0-9]{8,}`), "$1" + redacted},                                             // access keys
	{regexp.MustCompile(`(?i)\b(X-Amz-[a-z-]+|AWSAccessKeyId|Signature|Credential)=[^&\s"',]+`), "$1=" + redacted}, // signatures and presigned URLs
	{regexp.MustCompile(`\bhive1\.[a-z2-7]+`), "hive1." + redacted},                                                // join tokens
	{regexp.MustCompile(`(?i)\b(Bearer|Basic) +[A-Za-z0-9._~+/=-]+`), "$1 " + redacted},                            // headers
	{regexp.MustCompile(`\beyJ[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*`), redacted},                                       // JSON Web Tokens
	{regexp.MustCompile(`://[^/\s"@]+@`), "://" + redacted + "@"},                                                  // URLs with a password
	{regexp.MustCompile(`(?i)("?[a-z_-]*(?:secret|password|passphrase|token)[a-z_-]*"?\s*[:=]\s*)("(?:[^"\\]|\\.)*"|[^\s,}&]+)`), "${1}" + `"` + redacted + `"`},
	{regexp.MustCompile(`(\bpath=|"path":)("(?:[^"\\]|\\.)*"|\S+)`), "${1}" + `"` + redacted + `"`}, // of requests: buckets and keys
}

// redact replaces secrets, and the names of buckets and objects in the lines of requests.
func redact(text []byte) []byte {
	for _, r := range redactions {
		text = r.find.ReplaceAll(text, []byte(r.with))
	}
	return text
}
