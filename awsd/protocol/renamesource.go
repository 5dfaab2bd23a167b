package protocol

import (
	"net/url"
	"strings"
)

// RenameSource returns the key that S3's header x-amz-rename-source names in a bucket, or "" if it names none. The header is percent-encoded.
// AWS's model puts the bucket before the key, and its user guide does not, so both are accepted. The authorizer and the handler must agree on
// the key, which is why both ask here.
func RenameSource(bucket, header string) string {
	path, err := url.PathUnescape(strings.TrimPrefix(header, "/"))
	if err != nil {
		return ""
	}
	return strings.TrimPrefix(path, bucket+"/")
}
