package s3import

import (
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"hive/s3"
)

// inspect checks that the source's bucket is readable and that Hive can receive it. It changes nothing.
func (b *bucket) inspect(ctx context.Context) error {
	if err := b.from.locate(ctx, func() error { return b.from.probe(ctx) }); err != nil {
		return err
	}
	versioning, err := b.from.config(ctx, "versioning")
	if err != nil {
		return fmt.Errorf("versioning: %w", err)
	}
	lock, err := b.from.config(ctx, "object-lock")
	if err != nil {
		return fmt.Errorf("object-lock: %w", err)
	}
	b.from.versioned, b.from.objectLock = versioning != "", lock != ""
	if err := retry(ctx, func() error { return b.from.probe(ctx) }); err != nil { // versions need another permission
		return err
	}
	_, err = b.call(ctx, "check", request{Source: b.origin()})
	return err
}

func (s *source) probe(ctx context.Context) error {
	q := s.listQuery("")
	q.Set("max-keys", "1")
	return s.decode(ctx, "", q, new(listing))
}

func (b *bucket) origin() s3.ImportSource {
	return s3.ImportSource{URL: b.from.Endpoint + "/" + b.from.Bucket, Moved: b.cfg.SourceMoved}
}

// config returns a configuration of the bucket, or "" if it has none or an empty one.
func (s *source) config(ctx context.Context, name string) (string, error) {
	var body []byte
	err := retry(ctx, func() (err error) { body, err = s.document(ctx, "", url.Values{name: {""}}); return err })
	if name == "ownershipControls" && hasStatus(err, http.StatusNotFound) {
		return "ObjectWriter", nil // S3's default
	}
	if absent(err) {
		return "", nil
	}
	var root struct {
		XMLName  xml.Name
		Children []struct {
			Content string `xml:",innerxml"`
		} `xml:",any"`
	}
	if err != nil || xml.Unmarshal(body, &root) != nil { // a policy is JSON
		return string(body), err
	}
	for _, child := range root.Children {
		// Some services list the bucket if they do not know a subresource.
		if strings.TrimSpace(child.Content) != "" && root.XMLName.Local != "ListBucketResult" {
			return string(body), nil
		}
	}
	return "", nil
}

// foreignElements are removed from configurations: the source's keys, and MinIO's extensions.
var foreignElements = map[string][]string{
	"encryption": {"KMSMasterKeyID"},
	"versioning": {"ExcludedPrefixes", "ExcludeFolders", "MfaDelete"},
	"lifecycle":  {"ExpiredObjectAllVersions", "DelMarkerExpiration", "ExpiryUpdatedAt"},
}

// configure copies configurations. One that Hive rejects is listed, and does not stop the import.
func (b *bucket) configure(ctx context.Context, names ...string) error {
	for _, name := range names {
		err := b.copyConfig(ctx, name)
		if err != nil && severityOf(err) == failed {
			err = &problem{skipped, err.Error()}
		}
		if err := b.settle(ctx, Finding{Config: name}, err); err != nil {
			return err
		}
	}
	return nil
}

func (b *bucket) copyConfig(ctx context.Context, name string) error {
	document, err := b.from.config(ctx, name)
	if err != nil {
		return err
	}
	for _, element := range foreignElements[name] {
		pattern := regexp.MustCompile(`(?s)<` + element + `>(.*?)</` + element + `>`)
		found := pattern.FindStringSubmatch(document)
		if found != nil && element != "ExpiryUpdatedAt" && !slices.Contains([]string{"", "false", "Disabled"}, found[1]) {
			b.add(Finding{Bucket: b.name, Config: name, Reason: "the element " + element + " was left out"})
		}
		document = pattern.ReplaceAllString(document, "")
	}
	if name == "tagging" {
		if document, err = b.withoutReservedTags(document); err != nil {
			return err
		}
	}
	public := b.cfg.AllowPublic && name == "policy"
	if public {
		block, err := b.from.config(ctx, "publicAccessBlock")
		if err != nil {
			return err
		}
		public = !strings.Contains(block, "<RestrictPublicBuckets>true") // the policy is not in effect at the source
	}
	_, err = b.call(ctx, "configure", request{Config: s3.ImportConfig{Name: name, Document: document, Public: public}})
	return err
}

// reservedTags starts the keys of tags that only AWS's services can set, such as CloudFormation's.
const reservedTags = "aws:"

type tag struct{ Key, Value string }

type tagging struct {
	XMLName xml.Name
	Tags    []tag `xml:"TagSet>Tag"`
}

func (t tag) reserved() bool { return strings.HasPrefix(t.Key, reservedTags) }

func (b *bucket) withoutReservedTags(document string) (string, error) {
	var t tagging
	if xml.Unmarshal([]byte(document), &t) != nil || !slices.ContainsFunc(t.Tags, tag.reserved) {
		return document, nil
	}
	b.add(Finding{Bucket: b.name, Config: "tagging", Reason: "tags that start with " + reservedTags + " were left out"})
	if t.Tags = slices.DeleteFunc(t.Tags, tag.reserved); len(t.Tags) == 0 {
		return "", nil
	}
	raw, err := xml.Marshal(t)
	return string(raw), err
}

const configureAgain = "not imported: configure it again in Hive"

// notImported lists what refers to the source's accounts, roles and targets. A document with the pattern has some.
var notImported = []struct{ name, pattern, reason string }{
	{"notification", `<Event>|<EventBridge`, configureAgain},
	{"replication", `<Rule>`, configureAgain},
	{"logging", `<LoggingEnabled>`, configureAgain},
	{"inventory", `<Id>`, configureAgain},
	{"analytics", `<Id>`, configureAgain},
	{"metrics", `<Id>`, configureAgain},
	{"intelligent-tiering", `<Id>`, configureAgain},
	{"requestPayment", `>Requester<`, configureAgain},
	{"accelerate", `>Enabled<`, configureAgain},
	{"acl", `(?s)<Grant>.*<Grant>|<URI>`, "ACLs are not imported: grant access with a bucket policy"},
	{"ownershipControls", `ObjectWriter|BucketOwnerPreferred`, "objects may have ACLs, which are not imported"},
	{"uploads", `<Upload>`, "incomplete multipart uploads are not imported"},
}

func (b *bucket) reportNotImported(ctx context.Context) error {
	for _, c := range notImported {
		document, err := b.from.config(ctx, c.name)
		if err != nil && severityOf(err) == failed {
			err = &problem{skipped, "not checked: " + err.Error()}
		} else if regexp.MustCompile(c.pattern).MatchString(document) {
			err = &problem{skipped, c.reason}
		}
		if err := b.settle(ctx, Finding{Config: c.name}, err); err != nil {
			return err
		}
	}
	return nil
}
