package archive

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"filippo.io/age"

	"hive/fsm"
)

// State is the state of a group at the moment of the backup.
type State struct {
	Group fsm.GroupID
	Index uint64                // of the last entry in it
	Dump  func(io.Writer) error // writes what the function Dump has made of it
}

// Dump writes a state in the compressed form that a backup encrypts.
func Dump(ctx context.Context, w io.Writer, state *fsm.Copy) error {
	buffered := bufio.NewWriterSize(&contextWriter{ctx, w}, 1<<16)
	z, err := gzip.NewWriterLevel(buffered, gzip.BestSpeed)
	if err != nil {
		return err
	}
	return cmp.Or(state.Write(z), z.Close(), buffered.Flush())
}

// Options has what Create writes.
type Options struct {
	Cluster   fsm.ClusterID
	Region    string
	Version   string // of the program
	Level     int    // of the cluster; 0 for that of the program
	Retired   []fsm.GroupID
	Recipient string
	SealKey   []byte
	States    []State // all of one moment, the control group first
	Created   time.Time
	Taken     time.Time // when the states had been read
	// Data saves the content of objects and volumes for the backup with this name. It may be nil.
	Data func(ctx context.Context, name string) (*Data, error)

	Spool    string           // a directory for encrypted files until they are stored
	Progress func(did string) // may be nil
}

// secrets are the content of a backup's smallest file.
type secrets struct {
	SealKey []byte `json:"seal_key"`
	Parts   []Part `json:"parts"` // of the states, so that files of several backups cannot be mixed
}

// Create writes a backup. If it is interrupted, there is none, and Prune removes what it has left.
func Create(ctx context.Context, to Store, o Options) (m Manifest, err error) {
	recipient, err := age.ParseX25519Recipient(o.Recipient)
	if err != nil {
		return m, CheckRecipient(o.Recipient)
	}
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	m = Manifest{
		Format: Format, Name: nameOf(o.Cluster, o.Created), Cluster: o.Cluster, Region: o.Region, Version: o.Version,
		Level: cmp.Or(o.Level, fsm.Level), Retired: o.Retired,
		Created: o.Created.UTC().Truncate(time.Second), Taken: o.Taken.UTC(), Recipient: o.Recipient,
	}
	if _, err := readManifest(ctx, to, m.Name); !errors.Is(err, ErrNone) {
		return m, errors.Join(fmt.Errorf("backup %s already exists: try again in a second", m.Name), err)
	}
	store := func(p Part, write func(io.Writer) error) (err error) {
		s, err := newSpool(o.Spool, recipient)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.Close()) }()
		if p.Size, p.SHA256, err = s.fill(ctx, write); err != nil {
			return fmt.Errorf("%s: %w", p.File, err)
		}
		if err := to.Put(ctx, m.Name+"/"+p.File, s.f, p.Size); err != nil {
			return fmt.Errorf("write %s/%s into %s: %w", m.Name, p.File, to, err)
		}
		m.Parts = append(m.Parts, p)
		o.Progress(fmt.Sprintf("wrote %s (%d bytes)", p.File, p.Size))
		return nil
	}
	for _, s := range o.States {
		if err := store(Part{File: string(s.Group) + suffixState, Group: s.Group, Index: s.Index}, s.Dump); err != nil {
			return m, err
		}
	}
	writeSecrets := func(w io.Writer) error { return json.NewEncoder(w).Encode(secrets{o.SealKey, m.Parts}) }
	if err := store(Part{File: fileSecrets}, writeSecrets); err != nil {
		return m, err
	}
	if o.Data != nil {
		if m.Data, err = o.Data(ctx, m.Name); err != nil {
			return m, err
		}
	}
	return m, putJSON(ctx, to, m.Name+"/"+fileManifest, m)
}

// spool is a file without a name, which has what is encrypted.
type spool struct {
	f  *os.File
	to age.Recipient
}

func newSpool(dir string, to age.Recipient) (*spool, error) {
	f, err := TempFile(dir)
	if err != nil {
		return nil, err
	}
	return &spool{f, to}, nil
}

// TempFile creates a file without a name, whose space is freed when it is closed or the process ends.
func TempFile(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, "backup-*")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (s *spool) Close() error { return s.f.Close() }

// fill encrypts what write writes, and returns the size and the SHA-256 of the result.
func (s *spool) fill(ctx context.Context, write func(io.Writer) error) (size int64, sum string, err error) {
	h := sha256.New()
	sealed, err := age.Encrypt(io.MultiWriter(s.f, h), s.to)
	if err != nil {
		return 0, "", err
	}
	if err := errors.Join(write(&contextWriter{ctx, sealed}), sealed.Close()); err != nil {
		return 0, "", err
	}
	size, err = s.f.Seek(0, io.SeekCurrent)
	return size, hex.EncodeToString(h.Sum(nil)), err
}

// contextWriter ends with its context.
type contextWriter struct {
	ctx context.Context //nolint:containedctx // an io.Writer is given none
	w   io.Writer
}

func (c *contextWriter) Write(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.w.Write(p)
}
