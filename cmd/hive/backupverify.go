package main

import (
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node/backup"
)

// verified is the answer of `hive backup verify`.
type verified struct {
	Name    string          `json:"name"`
	Size    int64           `json:"size"`
	Opened  bool            `json:"opened"` // the key was given, and every state was restored
	Content *backup.Content `json:"content,omitempty"`
	Data    *backup.Checked `json:"data,omitempty"`
	Log     time.Time       `json:"restorable_to,omitzero"` // with the log behind it
}

func backupVerifyCommand() *cli.Command {
	var from placeFlags
	var keyFile string
	var data bool
	return &cli.Command{
		Name: "verify", Usage: "read a backup back and check all of it", ArgsUsage: "[NAME]",
		Description: `Without a NAME it is the newest backup. Without --key, only the checksums of the files are compared. With it, every state is
decrypted and restored into a temporary directory. The same goes for the log behind the backup. --data also reads the content of every
object and volume, which takes as long as to bring it back.

Examples:
  hive backup verify
  hive backup verify --from /mnt/backups --key backup.key 20261221T120000Z-c-59b1a0df`,
		Flags: append(from.flags("from"), dirFlag(&from.dir), keyFlag(&keyFile),
			&cli.BoolFlag{Name: "data", Usage: "also read, decrypt and compare the content of objects and volumes", Destination: &data}),
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 1); err != nil {
				return err
			}
			store, err := from.store()
			if err != nil {
				return err
			}
			if data && keyFile == "" {
				return usagef("--data needs --key: content can only be compared once it is decrypted")
			}
			out := outputOf(c)
			bar := out.progress(0)
			defer bar.close()
			v, err := verify(c, store, verification{nameOrLatest(c), keyFile, data}, func(format string, args ...any) { bar.show(0, format, args...) })
			if err != nil {
				return err
			}
			bar.close()
			if err := out.answer(v, func(w io.Writer) { showVerified(w, v) }); err != nil {
				return err
			}
			if v.Data != nil && v.Data.BadAll > 0 {
				return fmt.Errorf("%d of %s are damaged or missing. The next backup with --data sends what is missing and still in the cluster", v.Data.BadAll, words.Plural(v.Data.Blobs, "blob"))
			}
			return nil
		},
	}
}

func showVerified(w io.Writer, v verified) {
	if v.Opened {
		verdict := "good"
		if v.Data != nil && v.Data.BadAll > 0 {
			verdict = "incomplete"
		}
		fmt.Fprintf(w, "%s: %s (%s). It has %s.\n", v.Name, verdict, words.Size(v.Size), contentText(*v.Content))
	} else {
		fmt.Fprintf(w, "%s: all files are as they were written (%s). Give --key to restore the states too.\n", v.Name, words.Size(v.Size))
	}
	if !v.Log.IsZero() {
		fmt.Fprintf(w, "The log behind it is whole until %s.\n", v.Log.Local().Format(time.DateTime))
	}
	if v.Data == nil {
		return
	}
	fmt.Fprintf(w, "%s of content were read (%s).\n", words.Plural(v.Data.Blobs, "blob"), words.Size(v.Data.Bytes))
	for _, b := range v.Data.Bad {
		fmt.Fprintf(w, "%s, blob %s: %s\n", b.Of, b.Blob, b.Cause)
	}
}

type verification struct {
	name, keyFile string
	data          bool
}

func verify(c *cli.Context, from backup.Store, in verification, step func(format string, args ...any)) (v verified, err error) {
	did := func(p backup.Part) { step("%s is whole", p.File) }
	var m *backup.Manifest
	var key *backup.Key
	if in.keyFile == "" {
		if m, err = backup.Choose(c.Context, from, in.name); err != nil {
			return v, err
		}
		v = verified{Name: m.Name, Size: m.Size()}
		err = backup.Check(c.Context, from, m, did)
	} else {
		k, err := backup.LoadKey(in.keyFile)
		if err != nil {
			return v, err
		}
		b, err := backup.Open(c.Context, from, in.name, k)
		if err != nil {
			return v, err
		}
		m, key = &b.Manifest, &k
		v = verified{Name: b.Name, Size: b.Size(), Opened: true}
		if err := restoreAll(c, b, &v, in.data, step); err != nil {
			return v, err
		}
	}
	if err == nil {
		v.Log, _, err = backup.CheckLog(c.Context, from, m, key, func(name string) { step("%s is whole", name) })
	}
	return v, err
}

func restoreAll(c *cli.Context, b *backup.Opened, v *verified, data bool, step func(format string, args ...any)) error {
	did := func(p backup.Part) { step("%s is whole", p.File) }
	if !data {
		content, err := b.Verify(c.Context, did)
		v.Content = &content
		return err
	}
	content, checked, err := b.VerifyData(c.Context, did, func(k backup.Checked) {
		step("%d blobs read (%s), %d are bad", k.Blobs, words.Size(k.Bytes), k.BadAll)
	})
	v.Content, v.Data = &content, &checked
	return err
}
