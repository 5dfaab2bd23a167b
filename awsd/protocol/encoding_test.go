package protocol

import "testing"

func TestTheEncodingOfADocumentIsNamed(t *testing.T) {
	for text, want := range map[string]string{
		"{}": "", "": "", "{": "", " {}": "", `{"Sid":"größe"}`: "",
		"\ufeff{}":                  "UTF-8 with a byte-order mark",
		"\u00ef\u00bb\u00bf{}":      "UTF-8 with a byte-order mark", // read as Latin-1
		"\u00ff\u00fe{\x00}\x00":    "UTF-16",
		"\xff\xfe{\x00}\x00":        "UTF-16", // Set-Content -Encoding Unicode, and > of PowerShell 5
		"\xfe\xff\x00{\x00}":        "UTF-16",
		"{\x00}\x00":                "UTF-16",
		"\x00{\x00}":                "UTF-16",
		"{\"Sid\":\"gr\xf6\xdfe\"}": "an encoding other than UTF-8", // Windows-1252
	} {
		if got := Encoding(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
