package main

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	endpoints "github.com/aws/smithy-go/endpoints"
	"github.com/urfave/cli/v2"
)

func s3Command() *cli.Command {
	return &cli.Command{
		Name: "s3", Category: categoryStorage, Usage: "import buckets, set quotas and change objects in bulk",
		Subcommands: []*cli.Command{s3ImportCommand(), s3QuotaCommand(), {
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
	s3      *s3.Client
	control *s3control.Client
	iam     *iam.Client
	account string
}

func newS3Client(c *cli.Context, t *imageTarget) (*s3Client, error) {
	client, err := t.client(c)
	if err != nil {
		return nil, err
	}
	who, err := sts.NewFromConfig(client.For("sts")).GetCallerIdentity(c.Context, nil)
	if err != nil {
		return nil, err
	}
	return &s3Client{
		s3:      s3.NewFromConfig(client.For("s3"), func(o *s3.Options) { o.UsePathStyle = true }),
		control: s3control.NewFromConfig(client.For("s3"), s3control.WithEndpointResolverV2(plainEndpoint{})),
		iam:     iam.NewFromConfig(client.For("iam")),
		account: aws.ToString(who.Account),
	}, nil
}

// plainEndpoint stops S3 Control's client from prefixing the host name with the account ID.
type plainEndpoint struct{}

func (plainEndpoint) ResolveEndpoint(_ context.Context, p s3control.EndpointParameters) (endpoints.Endpoint, error) {
	u, err := url.Parse(aws.ToString(p.Endpoint))
	if err != nil {
		return endpoints.Endpoint{}, err
	}
	return endpoints.Endpoint{URI: *u}, nil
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
	Key     string `json:"key"`
	Version string `json:"version,omitempty"`
	Code    string `json:"code"`
	Message string `json:"message"`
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

// listedObject is an object, a version or a delete marker. Its key is URL-encoded.
type listedObject struct {
	key, version *string
	modified     *time.Time
}

// listObjects calls visit for each page of current objects.
func (s *s3Client) listObjects(ctx context.Context, bucket, prefix string, visit func([]listedObject) error) error {
	in := &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: &prefix, EncodingType: types.EncodingTypeUrl}
	for pages := s3.NewListObjectsV2Paginator(s.s3, in); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return err
		}
		var all []listedObject
		for _, o := range page.Contents {
			all = append(all, listedObject{o.Key, nil, o.LastModified})
		}
		if err := visit(all); err != nil {
			return err
		}
	}
	return nil
}

// listVersions calls visit for each page of versions. The SDK's paginator would not decode the key marker.
func (s *s3Client) listVersions(ctx context.Context, bucket, prefix string, visit func([]listedObject) error) error {
	in := &s3.ListObjectVersionsInput{Bucket: &bucket, Prefix: &prefix, EncodingType: types.EncodingTypeUrl}
	for {
		page, err := s.s3.ListObjectVersions(ctx, in)
		if err != nil {
			return err
		}
		var all []listedObject
		for _, o := range page.Versions {
			all = append(all, listedObject{o.Key, o.VersionId, o.LastModified})
		}
		for _, o := range page.DeleteMarkers {
			all = append(all, listedObject{o.Key, o.VersionId, o.LastModified})
		}
		if err := visit(all); err != nil || !aws.ToBool(page.IsTruncated) {
			return err
		}
		key, err := url.QueryUnescape(aws.ToString(page.NextKeyMarker))
		if err != nil {
			return fmt.Errorf("invalid marker %q in the listing: %w", *page.NextKeyMarker, err)
		}
		in.KeyMarker, in.VersionIdMarker = &key, page.NextVersionIdMarker
	}
}

// delete lists the objects page by page and deletes those of each page.
func (s *s3Client) delete(ctx context.Context, out output, d *s3Deletion, sel *s3Selection, before *time.Time,
	versions bool) error {
	shown, list := out.progress(0), s.listObjects
	defer shown.close()
	if versions {
		list = s.listVersions
	}
	return list(ctx, d.Bucket, sel.prefix, func(page []listedObject) error {
		var keys []types.ObjectIdentifier
		for _, o := range page {
			if before != nil && !aws.ToTime(o.modified).Before(*before) {
				continue
			}
			key, err := url.QueryUnescape(aws.ToString(o.key))
			if err != nil {
				return fmt.Errorf("invalid key %q in the listing: %w", *o.key, err)
			}
			keys = append(keys, types.ObjectIdentifier{Key: &key, VersionId: o.version})
		}
		d.Objects += int64(len(keys))
		shown.show(int(d.Objects), "%d objects", d.Objects)
		if sel.dry || len(keys) == 0 {
			return nil
		}
		return s.deletePage(ctx, keys, d)
	})
}

func (s *s3Client) deletePage(ctx context.Context, keys []types.ObjectIdentifier, d *s3Deletion) error {
	result, err := s.s3.DeleteObjects(ctx,
		&s3.DeleteObjectsInput{Bucket: &d.Bucket, Delete: &types.Delete{Objects: keys, Quiet: new(true)}})
	if err != nil {
		return err
	}
	d.Deleted += int64(len(keys) - len(result.Errors))
	for _, e := range result.Errors {
		d.Failed = append(d.Failed,
			s3Failure{aws.ToString(e.Key), aws.ToString(e.VersionId), aws.ToString(e.Code), aws.ToString(e.Message)})
	}
	return nil
}
