package main

import (
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/awscall"
)

func s3Command() *cli.Command {
	return &cli.Command{
		Name: "s3", Category: categoryStorage, Usage: "copy, tag, lock and delete objects in bulk",
		Subcommands: []*cli.Command{{
			Name: "batch", Usage: "run a batch operation on the objects in a bucket",
			Description: `Every command except delete creates an S3 Batch Operations job, waits for it and prints the
objects that failed. After Ctrl-C, the job continues in the background.`,
			Subcommands: []*cli.Command{
				s3CopyCommand(), s3TagCommand(), s3UntagCommand(), s3RetainCommand(), s3HoldCommand(), s3ReplicateCommand(), s3RestoreCommand(), s3DeleteCommand(),
				s3JobsCommand(), s3WaitCommand(), s3CancelCommand(),
			},
		}},
	}
}

// s3Client calls S3 and S3 Control with the caller's keys.
type s3Client struct {
	imageClient
	account string
}

func newS3Client(c *cli.Context, t *imageTarget) (*s3Client, error) {
	client, err := t.client(c)
	if err != nil {
		return nil, err
	}
	var who struct {
		Account string `xml:"GetCallerIdentityResult>Account"`
	}
	err = client.explain(client.Query(c.Context, "sts", "2011-06-15", "GetCallerIdentity", nil, &who))
	return &s3Client{client, who.Account}, err
}

// s3 calls an operation of S3. A nil body sends none.
func (s *s3Client) s3(ctx context.Context, method, path string, body, out any) error {
	return s.send(ctx, awscall.Request{Service: "s3", Method: method, Path: path}, body, out)
}

// control calls an operation of S3 Control.
func (s *s3Client) control(ctx context.Context, method, path string, body, out any) error {
	return s.send(ctx, awscall.Request{Service: "s3", Method: method, Path: "/v20180820/" + path, Header: http.Header{"X-Amz-Account-Id": {s.account}}}, body, out)
}

func (s *s3Client) send(ctx context.Context, r awscall.Request, body, out any) error {
	if body != nil {
		text, err := xml.Marshal(body)
		if err != nil {
			return fmt.Errorf("%s %s: %w", r.Method, r.Path, err)
		}
		r.Body = text
	}
	return s.explain(s.XML(ctx, r, out))
}

// s3Selection has the flags that select objects.
type s3Selection struct {
	imageTarget
	prefix string
	older  string
	dry    bool
}

func (s *s3Selection) flags(more ...cli.Flag) []cli.Flag {
	return append(append([]cli.Flag{
		&cli.StringFlag{Name: "prefix", Usage: "select only keys that start with `PREFIX`", Destination: &s.prefix},
		&cli.StringFlag{Name: "older-than", Usage: "select only objects older than `AGE`, such as 12h or 30d",
			Destination: &s.older},
		&cli.BoolFlag{Name: "dry-run", Usage: "count the objects without changing them", Destination: &s.dry},
	}, more...), s.imageTarget.flags()...)
}

// before returns the time before which objects must have been written, or nil.
func (s *s3Selection) before(now time.Time) (*time.Time, error) {
	if s.older == "" {
		return nil, nil //nolint:nilnil // no limit
	}
	age, err := parseAge(s.older)
	if err != nil {
		return nil, err
	}
	t := now.Add(-age).UTC()
	return &t, nil
}

// parseAge is time.ParseDuration that also knows days.
func parseAge(text string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		if n, err := strconv.Atoi(days); err == nil && n >= 0 && n < 100_000 {
			return time.Duration(n) * 24 * time.Hour, nil
		}
	}
	age, err := time.ParseDuration(text)
	if err != nil || age < 0 {
		return 0, usagef("invalid duration %q: expected a value such as 12h or 30d", text)
	}
	return age, nil
}

// s3Deletion is the answer of `hive s3 batch delete`.
type s3Deletion struct {
	Bucket  string      `json:"bucket"`
	Objects int64       `json:"objects"`
	Deleted int64       `json:"deleted"`
	Failed  []s3Failure `json:"failed"`
}

type s3Failure struct {
	Key     string `json:"key" xml:"Key"`
	Version string `json:"version,omitempty" xml:"VersionId"`
	Code    string `json:"code" xml:"Code"`
	Message string `json:"message" xml:"Message"`
}

func s3DeleteCommand() *cli.Command {
	var s s3Selection
	var yes, versions bool
	return &cli.Command{
		Name: "delete", Usage: "delete objects in batches of 1,000", ArgsUsage: "BUCKET",
		Description: `S3 Batch Operations cannot delete objects, so this command sends the requests itself and must
run to completion. In a versioned bucket, objects get delete markers and can be restored;
--versions permanently deletes all versions.

Examples:
  hive s3 batch delete logs --prefix 2024/ --dry-run
  hive s3 batch delete logs --older-than 90d --yes`,
		Flags: s.flags(yesFlag(&yes), &cli.BoolFlag{Name: "versions", Usage: "delete all versions and delete markers", Destination: &versions}),
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			before, err := s.before(time.Now())
			if err != nil {
				return err
			}
			client, err := newS3Client(c, &s.imageTarget)
			if err != nil {
				return err
			}
			out := outputOf(c)
			if !s.dry {
				out.say("objects in %s with the prefix %q will be deleted", c.Args().First(), s.prefix)
				if err := confirm(c, yes); err != nil {
					return err
				}
			}
			d := &s3Deletion{Bucket: c.Args().First(), Failed: []s3Failure{}}
			if err := client.delete(c.Context, out, d, &s, before, versions); err != nil {
				return err
			}
			err = out.answer(d, func(w io.Writer) {
				if s.dry {
					fmt.Fprintf(w, "%d objects would be deleted\n", d.Objects)
					return
				}
				fmt.Fprintf(w, "%d objects deleted, %d failed\n", d.Deleted, len(d.Failed))
				for _, f := range d.Failed {
					row(w, f.Key, f.Version, f.Code, f.Message)
				}
			})
			if err == nil && len(d.Failed) > 0 {
				return fmt.Errorf("%d objects were not deleted", len(d.Failed))
			}
			return err
		},
	}
}

// listedObject is an object, a version or a delete marker of a listing.
type listedObject struct {
	Key      string    `xml:"Key"`
	Version  string    `xml:"VersionId,omitempty"`
	Modified time.Time `xml:"LastModified"`
}

type listedPage struct {
	Contents    []listedObject
	Version     []listedObject
	Marker      []listedObject `xml:"DeleteMarker"`
	Next        string         `xml:"NextContinuationToken"`
	NextKey     string         `xml:"NextKeyMarker"`
	NextVersion string         `xml:"NextVersionIdMarker"`
	IsTruncated bool
}

type deletedObject struct {
	Key     string
	Version string `xml:"VersionId,omitempty"`
}

// delete lists the objects page by page and deletes those of each page.
func (s *s3Client) delete(ctx context.Context, out output, d *s3Deletion, sel *s3Selection, before *time.Time, versions bool) error {
	shown := out.progress(0)
	defer shown.close()
	bucket, query := "/"+url.PathEscape(d.Bucket), url.Values{"prefix": {sel.prefix}, "encoding-type": {"url"}}
	if versions {
		query.Set("versions", "")
	} else {
		query.Set("list-type", "2")
	}
	for {
		var page listedPage
		if err := s.s3(ctx, http.MethodGet, bucket+"?"+query.Encode(), nil, &page); err != nil {
			return err
		}
		var keys []deletedObject
		for _, o := range append(append(page.Contents, page.Version...), page.Marker...) {
			if before != nil && !o.Modified.Before(*before) {
				continue
			}
			key, err := url.QueryUnescape(o.Key)
			if err != nil {
				return fmt.Errorf("invalid key %q in the listing: %w", o.Key, err)
			}
			keys = append(keys, deletedObject{key, o.Version})
		}
		d.Objects += int64(len(keys))
		if !sel.dry && len(keys) > 0 {
			if err := s.deletePage(ctx, bucket, keys, d); err != nil {
				return err
			}
		}
		shown.show(int(d.Objects), "%d objects", d.Objects)
		if !page.IsTruncated {
			return nil
		}
		if versions {
			key, err := url.QueryUnescape(page.NextKey)
			if err != nil {
				return fmt.Errorf("invalid marker %q in the listing: %w", page.NextKey, err)
			}
			query.Set("key-marker", key)
			query.Set("version-id-marker", page.NextVersion)
		} else {
			query.Set("continuation-token", page.Next)
		}
	}
}

func (s *s3Client) deletePage(ctx context.Context, bucket string, keys []deletedObject, d *s3Deletion) error {
	request := struct {
		XMLName xml.Name        `xml:"Delete"`
		Objects []deletedObject `xml:"Object"`
		Quiet   bool
	}{Objects: keys, Quiet: true}
	var answer struct {
		Errors []s3Failure `xml:"Error"`
	}
	if err := s.s3(ctx, http.MethodPost, bucket+"?delete=", request, &answer); err != nil {
		return err
	}
	d.Deleted += int64(len(keys) - len(answer.Errors))
	d.Failed = append(d.Failed, answer.Errors...)
	return nil
}
