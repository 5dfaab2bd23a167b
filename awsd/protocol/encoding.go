package protocol

import (
	"strings"
	"unicode/utf8"
)

// Encoding names how a text is written that was not saved as plain UTF-8, as Windows does; "" when it was. AWS takes no such
// policy or key, and its refusals tell nothing of the cause. Clients send the bytes as they are, or each as a character.
func Encoding(text string) string {
	begins := func(marks ...string) bool {
		for _, m := range marks {
			if strings.HasPrefix(text, m) {
				return true
			}
		}
		return false
	}
	switch {
	case begins("\ufeff", "\u00ef\u00bb\u00bf"):
		return "UTF-8 with a byte-order mark"
	case begins("\xff\xfe", "\xfe\xff", "\u00ff\u00fe", "\u00fe\u00ff"), strings.IndexByte(text[:min(len(text), 2)], 0) >= 0:
		return "UTF-16"
	case !utf8.ValidString(text):
		return "an encoding other than UTF-8"
	}
	return ""
}

// EncodingAdvice is what to add to the refusal of such a text; "" for any other.
func EncodingAdvice(text string) string {
	if encoding := Encoding(text); encoding != "" {
		return " The text is in " + encoding + ": save it as UTF-8 without a byte-order mark."
	}
	return ""
}
