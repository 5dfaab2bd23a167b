package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"sync"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/internal/words"
	"hive/node/admin"
	"hive/node/backup/archive"
)

// filled is the answer of `hive backup fill`.
type filled struct {
	Backup  string `json:"backup"`
	Blobs   int    `json:"blobs"` // that came back
	Bytes   int64  `json:"bytes"`
	Missing int    `json:"missing"` // that the backup lacks too
}

func backupFillCommand() *cli.Command {
	var from placeFlags
	var keyFile string
	return &cli.Command{
		Name: "fill", Usage: "copy object and volume data from a backup into a restored cluster", ArgsUsage: "[NAME]",
		Description: `Run this command after "hive backup restore", once all nodes have joined. The backup must have
been created with --data. Only data that the cluster cannot read is copied, so running the
command again resumes an interrupted run. The cluster remains available.

Examples:
  hive backup fill --from /mnt/backups --key backup.key`,
		Flags: append(from.flags("from"), dirFlag(&from.dir), keyFlag(&keyFile)),
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 1); err != nil {
				return err
			}
			if keyFile == "" {
				return usagef("--key is required: specify the file with the private key from `hive backup key`")
			}
			key, err := archive.LoadKey(keyFile)
			if err != nil {
				return err
			}
			store, err := from.store()
			if err != nil {
				return err
			}
			b, err := archive.Open(c.Context, store, nameOrLatest(c), key)
			if err != nil {
				return err
			}
			if b.Data == nil {
				return fmt.Errorf("%s contains only metadata: it was created without --data", b.Name)
			}
			return fill(c, from.dir, b)
		},
	}
}

const fillers = 8

func fill(c *cli.Context, dir string, b *archive.Opened) error {
	d, err := daemonOf(dir)
	if err != nil {
		return err
	}
	out := outputOf(c)
	bar := out.progress(0)
	defer bar.close()
	f := filling{c: c, d: d, b: b, sum: filled{Backup: b.Name}}
	var work sync.WaitGroup
	free := make(chan struct{}, fillers)
	whole := false
	err = d.Lines(c.Context, "/v1/backup/lost", func(line []byte) error {
		var lost admin.LostBlob
		if err := json.Unmarshal(line, &lost); err != nil {
			return err
		}
		if lost.Done || lost.Error != "" {
			if whole = lost.Done; !whole {
				return errors.New(lost.Error)
			}
			return nil
		}
		free <- struct{}{}
		work.Go(func() {
			f.took(f.one(lost))
			<-free
		})
		n, err := f.state()
		bar.show(0, "%d blobs restored", n/100*100)
		return err
	})
	work.Wait()
	_, failure := f.state()
	if err := errors.Join(d.explain(err), failure, c.Context.Err()); err != nil {
		return err
	}
	if !whole {
		return errors.New("the daemon stopped before all data was restored: run the command again")
	}
	if f.sum.Blobs > 0 && f.sum.Missing == 0 { // a listing that finds nothing updates the cluster's status at once
		if err := d.Lines(c.Context, "/v1/backup/lost", func([]byte) error { return nil }); err != nil {
			return d.explain(err)
		}
	}
	bar.close()
	return out.answer(f.sum, func(w io.Writer) {
		fmt.Fprintf(w, "%s restored from %s (%s).\n",
			words.Plural(f.sum.Blobs, "blob"), f.sum.Backup, words.Size(f.sum.Bytes))
		if f.sum.Missing > 0 {
			fmt.Fprintf(w, "%s not found in the backup. The affected objects and volumes cannot be read.\n",
				words.Plural(f.sum.Missing, "blob"))
		}
	})
}

type filling struct {
	c *cli.Context
	d daemonClient
	b *archive.Opened

	mu      sync.Mutex // guards the fields below
	sum     filled
	failure error
}

func (f *filling) state() (blobs int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.sum.Blobs, f.failure
}

func (f *filling) took(size int64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.sum.Missing++
	case err != nil:
		f.failure = err
	default:
		f.sum.Blobs, f.sum.Bytes = f.sum.Blobs+1, f.sum.Bytes+size
	}
}

// one copies a blob from the backup to the cluster.
func (f *filling) one(lost admin.LostBlob) (int64, error) {
	id, err := fsm.ParseBlobID(lost.ID)
	if err != nil {
		return 0, err
	}
	ref, err := json.Marshal(lost)
	if err != nil {
		return 0, err
	}
	return lost.Size, f.b.Blob(f.c.Context, id, func(key [32]byte, content io.Reader) error {
		return f.d.Send(f.c.Context, "/v1/backup/blobs?blob="+url.QueryEscape(string(ref)), io.MultiReader(bytes.NewReader(key[:]), content))
	})
}
