//go:build matrix

package matrix

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"image/jpeg"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"hive/test/compat"
)

// comparing sends calls with its first client. It repeats each successful read with the others, and fails if they
// parse other values. That covers the members that a scenario does not mention: a misspelled XML element, for example,
// is accepted by the Go SDK if only its case is wrong, and silently dropped by the others.
type comparing []*client

var reads = regexp.MustCompile(`^(Describe|Get|Head|List|Lookup|Simulate)`)

// Do implements compat.Client.
func (c comparing) Do(ctx context.Context, call compat.Call) (map[string]any, error) {
	answer, err := c[0].Do(ctx, call)
	issues := call.Service == "sts" && strings.HasSuffix(call.Op, "Token") || call.Op == "GetParametersForImport"
	if err != nil || !reads.MatchString(call.Op) || issues {
		return answer, err
	}
	// A resource can change and change back between two reads. A difference in parsing shows every time.
	for range 3 {
		if err = c.compare(ctx, call); err == nil {
			break
		}
	}
	return answer, err
}

// compare reads with every client, and then again with the first.
func (c comparing) compare(ctx context.Context, call compat.Call) error {
	var all []members
	for _, by := range append(slices.Clone(c), c[0]) {
		answer, err := by.Do(ctx, call)
		if err != nil {
			return fmt.Errorf("repeated by %s: %v", by.name, err) // not wrapped: it is not the step's own refusal
		}
		all = append(all, membersOf(answer))
	}
	var errs []error
	for i := 1; i < len(c); i++ {
		for _, path := range differences(all[0], all[i], all[len(c)]) {
			// Screenshots alternate, so equal reads before and after do not prove that the screen stood still.
			if call.Op+path == "GetConsoleScreenshot.ImageData" && isJPEG(all[0][path]) && isJPEG(all[i][path]) {
				continue
			}
			if !customized[c[i].name+" "+call.Op+path] {
				errs = append(errs, fmt.Errorf("%s is %.200q for %s, but %.200q for %s",
					path, all[0][path], c[0].name, all[i][path], c[i].name))
			}
		}
	}
	return errors.Join(errs...)
}

// isJPEG reports whether a text is a complete JPEG image in base64.
func isJPEG(text string) bool {
	_, err := jpeg.Decode(base64.NewDecoder(base64.StdEncoding, strings.NewReader(text)))
	return err == nil
}

// customized lists the members that a client changes on purpose.
var customized = map[string]bool{
	// boto3 decodes the base64.
	"boto3 GetConsoleOutput.Output": true,
	// boto3 asks for URL-encoded keys and decodes them.
	"boto3 ListObjects.EncodingType":        true,
	"boto3 ListObjectsV2.EncodingType":      true,
	"boto3 ListObjectVersions.EncodingType": true,
}

// members has the scalar values of an answer by their paths. Zero values are left out, because the Go SDK cannot
// always tell them from absent ones.
type members map[string]string

func membersOf(answer map[string]any) members {
	m := members{}
	m.add("", answer)
	return m
}

func (m members) add(path string, v any) {
	switch x := v.(type) {
	case map[string]any:
		for name, value := range x {
			first := min(1, len(name)) // Go capitalizes all names
			m.add(path+"."+strings.ToUpper(name[:first])+name[first:], value)
		}
	case []any:
		for i, value := range x {
			m.add(fmt.Sprint(path, ".", i), value)
		}
	default:
		text := fmt.Sprint(v)
		if strings.HasPrefix(path, ".QueueUrl") { // it has the endpoint, and each client uses another node
			_, text, _ = strings.Cut(text, ":9999")
		}
		if document, ok := policyDocument(text); ok {
			m.add(path, document)
		} else if text != "" && text != "0" && text != "false" {
			m[path] = text
		}
	}
}

// policyDocument decodes IAM's URL-encoded JSON, as boto3 does.
func policyDocument(text string) (document map[string]any, ok bool) {
	decoded, err := url.PathUnescape(text)
	if err != nil || decoded == text {
		return nil, false
	}
	dec := json.NewDecoder(strings.NewReader(decoded))
	dec.UseNumber()
	err = dec.Decode(&document)
	return document, err == nil
}

// differences returns the paths at which other differs from the reads before and after it. A value that differs
// between those two, such as a page token, only has to be present.
func differences(before, other, after members) []string {
	paths := maps.Clone(before)
	maps.Copy(paths, other)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(paths)), func(p string) bool {
		return other[p] == before[p] || other[p] == after[p] || before[p] != after[p] && other[p] != ""
	})
}

func TestDifferencesIgnoreOnlyChangingValues(t *testing.T) {
	before := members{"same": "a", "wrong": "a", "dropped": "a", "token": "1", "droppedToken": "1"}
	other := members{"same": "a", "wrong": "b", "extra": "a", "token": "2"}
	after := members{"same": "a", "wrong": "a", "dropped": "a", "token": "3", "droppedToken": "3", "new": "a"}
	want := []string{"dropped", "droppedToken", "extra", "wrong"}
	if got := differences(before, other, after); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
