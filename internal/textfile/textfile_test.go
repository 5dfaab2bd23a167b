package textfile

import "testing"

func TestTextIsDecodedToPlainUTF8(t *testing.T) {
	for raw, want := range map[string]string{
		"": "", "a": "a", "aé\r\n": "aé\r\n", "\ufeffaé": "aé", "a\xe9": "a\xe9", "\x00\x00\x01": "\x00\x00\x01",
		"\xff\xfea\x00\xe9\x00": "aé", "\xfe\xff\x00a\x00\xe9": "aé", "a\x00\xe9\x00": "aé", "\x00a\x00\xe9": "aé",
	} {
		if got, err := Decode([]byte(raw)); err != nil || string(got) != want {
			t.Errorf("%q: %q, %v; want %q", raw, got, err, want)
		}
	}
}

func TestXMLIsReadInItsEncoding(t *testing.T) {
	declare := func(label string) string { return `<?xml version="1.0" encoding="` + label + `"?>` }
	for _, raw := range []string{
		declare("ISO-8859-1") + "<a>\xe9</a>",
		declare("utf-16") + "<a>é</a>",
		"\ufeff" + declare("windows-1252") + "<a>é</a>",
		"\xff\xfe<\x00a\x00>\x00\xe9\x00<\x00/\x00a\x00>\x00",
	} {
		var got string
		if err := UnmarshalXML([]byte(raw), &got); err != nil || got != "é" {
			t.Errorf("%q: %q, %v", raw, got, err)
		}
	}
	if err := UnmarshalXML([]byte(declare("unknown")+"<a/>"), new(string)); err == nil {
		t.Error("an unknown encoding was accepted")
	}
}
