// Package textfile reads text that users have saved with other programs. Notepad and Excel add a byte-order mark, and
// Windows PowerShell redirects output as UTF-16. It never guesses a legacy code page, and it leaves line ends alone.
package textfile

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode converts UTF-16 to UTF-8 and removes a byte-order mark. It returns other bytes unchanged.
// UTF-16 without a mark is recognised by the zero byte in its first character.
func Decode(raw []byte) ([]byte, error) {
	var unmarked transform.Transformer = transform.Nop
	switch {
	case len(raw) < 2:
	case raw[0] != 0 && raw[1] == 0:
		unmarked = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder()
	case raw[0] == 0 && raw[1] != 0:
		unmarked = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder()
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(unmarked), raw)
	return text, err
}

// Read is os.ReadFile followed by Decode.
func Read(path string) ([]byte, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return Decode(raw)
}

// UnmarshalXML is xml.Unmarshal for a document in any encoding. A byte-order mark takes precedence over the XML
// declaration, which editors do not update.
func UnmarshalXML(raw []byte, v any) error {
	text, err := Decode(raw)
	if err != nil {
		return err
	}
	d := xml.NewDecoder(bytes.NewReader(text))
	d.CharsetReader = func(label string, r io.Reader) (io.Reader, error) {
		if !bytes.Equal(text, raw) || strings.HasPrefix(strings.ToLower(label), "utf-16") {
			return r, nil // .NET declares UTF-16 in strings that are then saved as UTF-8
		}
		encoding, err := htmlindex.Get(label)
		if err != nil {
			return nil, fmt.Errorf("%w: save the file as UTF-8", err)
		}
		return encoding.NewDecoder().Reader(r), nil
	}
	return d.Decode(v)
}
