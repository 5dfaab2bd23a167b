package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/node/admin"
	"hive/test/rig"
)

// verify reads every version of every key, and ends the unfinished uploads.
func (c *client) verify(ctx context.Context) error {
	for _, b := range c.buckets {
		if b.unsure { // requests in doubt came before the change of its versioning, or after it
			for _, k := range b.all() {
				k.worlds = k.possible()
			}
			if b.state++; b.state > suspended {
				b.state = enabled
			}
		}
		var found map[string][]seen
		if err := rig.Await(ctx, "the versions of "+b.name, func(context.Context) (err error) {
			found, err = c.versionsOf(b, &s3.ListObjectVersionsInput{Bucket: &b.name})
			return err
		}); err != nil {
			return err
		}
		c.compareVersions(b, found)
		for _, k := range b.all() {
			if err := c.readAll(ctx, b, k); err != nil {
				return err
			}
		}
		if err := c.endUploads(ctx, b); err != nil {
			return fmt.Errorf("uploads of %s: %w", b.name, err)
		}
	}
	return nil
}

// readAll reads the current version of a key, and each of its versions.
func (c *client) readAll(ctx context.Context, b *bucket, k *key) error {
	ids := []string{""}
	for _, v := range k.worlds[0].versions {
		if !v.marker && b.state != unversioned && v.id != "" {
			ids = append(ids, v.id)
		}
	}
	for _, id := range ids {
		if err := rig.Await(ctx, "an answer for "+k.name, func(context.Context) error { return c.read(b, k, id) }); err != nil {
			return err
		}
	}
	return nil
}

// endUploads checks which uploads there are, and aborts them.
func (c *client) endUploads(ctx context.Context, b *bucket) error {
	open := map[string]string{}
	list := func(context.Context) error {
		clear(open)
		in := &s3.ListMultipartUploadsInput{Bucket: &b.name, MaxUploads: aws.Int32(7)}
		for {
			var page *s3.ListMultipartUploadsOutput
			if err := c.ask(nil, 0, func(ctx context.Context, s *s3.Client) (err error) {
				page, err = s.ListMultipartUploads(ctx, in)
				return err
			}); err != nil {
				return err
			}
			for _, u := range page.Uploads {
				open[*u.UploadId] = *u.Key
			}
			if !aws.ToBool(page.IsTruncated) {
				return nil
			}
			in.KeyMarker, in.UploadIdMarker = page.NextKeyMarker, page.NextUploadIdMarker
		}
	}
	if err := rig.Await(ctx, "the unfinished uploads", list); err != nil {
		return err
	}
	for id, certain := range b.uploads {
		if _, there := open[id]; certain && !there {
			c.fault(b, nil, "an unfinished upload is gone: "+id)
		}
	}
	for id, name := range open {
		if err := c.persist("abort an upload", func(ctx context.Context, s *s3.Client) error {
			_, err := s.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: &b.name, Key: &name, UploadId: &id})
			if codeOf(err) == "NoSuchUpload" {
				return nil // by an earlier try
			}
			return err
		}); err != nil {
			return err
		}
	}
	if err := rig.Await(ctx, "the aborted uploads", list); err != nil {
		return err
	}
	if len(open) > 0 {
		c.fault(b, nil, fmt.Sprintf("aborted uploads are still listed: %v", open))
	}
	return nil
}

// healthy waits until repairs are done, and checks that all nodes have the same state and right shards, that no garbage is left,
// and that `hive status` has no complaint.
func (r *run) healthy(ctx context.Context) error {
	if err := r.cluster.Check(ctx); err != nil {
		return err
	}
	return rig.Await(ctx, "a status without problems", func(ctx context.Context) error {
		for _, n := range r.cluster.Nodes {
			out, err := exec.CommandContext(ctx, r.bin, "status", "--output", "json", "--hive-dir", n.Dir).Output()
			if err != nil {
				return fmt.Errorf("hive status on %s: %w", n.Name, err)
			}
			var s struct {
				admin.Status
				Problems []json.RawMessage `json:"problems"`
			}
			if err := json.Unmarshal(out, &s); err != nil {
				return err
			}
			if len(s.Problems) > 0 || s.Repair.Garbage > 0 {
				text := []string{fmt.Sprintf("%s: %+v", n.Name, s.Repair)}
				for _, p := range s.Problems {
					text = append(text, string(p))
				}
				return errors.New(strings.Join(text, " "))
			}
		}
		return nil
	})
}
