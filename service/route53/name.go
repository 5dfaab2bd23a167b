package route53

import (
	"fmt"
	"strconv"
	"strings"
)

// Limits of domain names (RFC 1035).
const (
	maxName  = 255
	maxLabel = 63
)

// domain returns a domain name as records have it: in lower case, with a dot at the end, and with unusual characters as \ and three octal
// digits. It returns "" if the name is not valid.
func domain(name string) string {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	var out strings.Builder
	label := 0
	for i := 0; i < len(name); i++ {
		c := name[i]
		if c == '\\' && i+3 < len(name) {
			n, err := strconv.ParseUint(name[i+1:i+4], 8, 8)
			if err != nil {
				return ""
			}
			c, i = byte(n), i+3
		} else if c == '.' {
			if label == 0 {
				return ""
			}
			label = 0
			out.WriteByte('.')
			continue
		}
		if label++; label > maxLabel || c <= ' ' || c > '~' {
			return ""
		}
		if usual(c) {
			out.WriteByte(c)
		} else {
			fmt.Fprintf(&out, `\%03o`, c)
		}
	}
	if label == 0 || out.Len() >= maxName {
		return ""
	}
	return out.String() + "."
}

func usual(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '-' || c == '_'
}

// within tells whether a name is a domain or below it.
func within(name, domain string) bool { return name == domain || strings.HasSuffix(name, "."+domain) }
