package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node/admin"
	"hive/node/backup/archive"
)

// verified is the answer of `hive backup verify`.
type verified struct {
	Name    string           `json:"name"`
	Size    int64            `json:"size"`
	Opened  bool             `json:"opened"` // the key was given, and every state was restored
	Content *archive.Content `json:"content,omitempty"`
	Data    *archive.Checked `json:"data,omitempty"`
	Log     time.Time        `json:"restorable_to,omitzero"` // with the log behind it
	HasData bool             `json:"has_data"`

	recipient string
}

func backupVerifyCommand() *cli.Command {
	var from placeFlags
	var keyFile string
	var data bool
	return &cli.Command{
		Name: "verify", Usage: "verify the integrity of a backup", ArgsUsage: "[NAME]",
		Description: `NAME defaults to the latest backup. Without --key, only file checksums are verified. With --key,
the metadata and the change log that follows the backup are decrypted and restored into a
temporary directory. --data also reads all object and volume data, which takes as long as
restoring it.

Examples:
  hive backup verify
  hive backup verify --from /mnt/backups --key backup.key 20261221T120000Z-c-59b1a0df`,
		Flags: append(from.flags("from"), dirFlag(&from.dir), keyFlag(&keyFile),
			&cli.BoolFlag{Name: "data", Usage: "also decrypt and verify object and volume data", Destination: &data}),
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 1); err != nil {
				return err
			}
			store, err := from.store()
			if err != nil {
				return err
			}
			if data && keyFile == "" {
				return usagef("--data requires --key: data must be decrypted to be verified")
			}
			out := outputOf(c)
			bar := out.progress(0)
			defer bar.close()
			v, err := verify(c, store, verification{nameOrLatest(c), keyFile, data}, func(format string, args ...any) { bar.show(0, format, args...) })
			if err != nil {
				return err
			}
			if bar.close(); v.Opened {
				reportTested(c, from.dir, v.recipient)
			}
			if err := out.answer(v, func(w io.Writer) { showVerified(w, v) }); err != nil {
				return err
			}
			if v.Data != nil && v.Data.BadAll > 0 {
				return fmt.Errorf("%d of %s are corrupt or missing: the next backup with --data uploads the missing blobs that "+
					"the cluster still has", v.Data.BadAll, words.Plural(v.Data.Blobs, "blob"))
			}
			return nil
		},
	}
}

// reportTested ends the warning about an untested key. A backup can also be verified on a host without a cluster.
func reportTested(c *cli.Context, dir, recipient string) {
	d, err := daemonOf(dir)
	if err == nil {
		ctx, cancel := context.WithTimeout(c.Context, answerWithin)
		defer cancel()
		err = d.Do(ctx, "POST", "/v1/backup/tested", admin.BackupRecipient{Recipient: recipient}, nil)
	}
	if err != nil && !errors.Is(err, admin.ErrNotRunning) {
		outputOf(c).say("The cluster has not recorded that this key works: %v", err)
	}
}

func showVerified(w io.Writer, v verified) {
	if v.Opened {
		verdict := "intact"
		if v.Data != nil && v.Data.BadAll > 0 {
			verdict = "incomplete"
		}
		fmt.Fprintf(w, "%s: %s (%s). It contains %s.\n", v.Name, verdict, words.Size(v.Size), contentText(*v.Content))
	} else {
		fmt.Fprintf(w, "%s: all checksums match (%s). Specify --key to also test a restore.\n", v.Name, words.Size(v.Size))
	}
	if !v.HasData {
		fmt.Fprintln(w, withoutData)
	}
	if !v.Log.IsZero() {
		fmt.Fprintf(w, "The change log is intact up to %s.\n", v.Log.Local().Format(time.DateTime))
	}
	if v.Data == nil {
		return
	}
	fmt.Fprintf(w, "Read %s of data (%s).\n", words.Plural(v.Data.Blobs, "blob"), words.Size(v.Data.Bytes))
	for _, b := range v.Data.Bad {
		fmt.Fprintf(w, "%s, blob %s: %s\n", b.Of, b.Blob, b.Cause)
	}
}

type verification struct {
	name, keyFile string
	data          bool
}

func verify(c *cli.Context, from archive.Store, in verification, step func(format string, args ...any)) (v verified, err error) {
	did := func(p archive.Part) { step("%s is intact", p.File) }
	var m *archive.Manifest
	var key *archive.Key
	if in.keyFile == "" {
		if m, err = archive.Choose(c.Context, from, in.name); err != nil {
			return v, err
		}
		v = verified{Name: m.Name, Size: m.Size()}
		err = archive.Check(c.Context, from, m, did)
	} else {
		k, err := archive.LoadKey(in.keyFile)
		if err != nil {
			return v, err
		}
		b, err := archive.Open(c.Context, from, in.name, k)
		if err != nil {
			return v, err
		}
		m, key = &b.Manifest, &k
		v = verified{Name: b.Name, Size: b.Size(), Opened: true, recipient: k.Recipient()}
		if err := restoreAll(c, b, &v, in.data, step); err != nil {
			return v, err
		}
	}
	if v.HasData = m.Data != nil; err == nil {
		v.Log, _, err = archive.CheckLog(c.Context, from, m, key, func(name string) { step("%s is intact", name) })
	}
	return v, err
}

func restoreAll(c *cli.Context, b *archive.Opened, v *verified, data bool, step func(format string, args ...any)) error {
	did := func(p archive.Part) { step("%s is intact", p.File) }
	if !data {
		content, err := b.Verify(c.Context, did)
		v.Content = &content
		return err
	}
	content, checked, err := b.VerifyData(c.Context, did, func(k archive.Checked) {
		step("%d blobs read (%s), %d corrupt or missing", k.Blobs, words.Size(k.Bytes), k.BadAll)
	})
	v.Content, v.Data = &content, &checked
	return err
}
