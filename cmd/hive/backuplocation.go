package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/internal/textfile"
	"hive/node/admin"
	"hive/node/backup/archive"
)

// placeFlags say where backups are.
type placeFlags struct {
	dir        string // of a node
	text       string
	endpoint   string
	region     string
	accessKey  string
	secretFile string
	ca         string
}

// flags returns the flags for a place. name is "to" or "from".
func (p *placeFlags) flags(name string) []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: name, Usage: "backup `LOCATION`: a directory or s3://BUCKET/PREFIX", Destination: &p.text},
		&cli.StringFlag{Name: "endpoint", Usage: "`URL` of the S3 service (default: AWS)", Destination: &p.endpoint},
		&cli.StringFlag{Name: "s3-region", Usage: "`REGION` of the bucket", DefaultText: "us-east-1", EnvVars: []string{"AWS_REGION"}, Destination: &p.region},
		&cli.StringFlag{Name: "access-key", Usage: "access key `ID` for the bucket",
			EnvVars: []string{"AWS_ACCESS_KEY_ID"}, Destination: &p.accessKey},
		&cli.StringFlag{Name: "secret-key-file", Usage: "`FILE` with the secret access key (default: AWS_SECRET_ACCESS_KEY)",
			Destination: &p.secretFile},
		&cli.StringFlag{Name: "ca", Usage: "`FILE` with the endpoint's CA certificate (default: the system trust store)",
			Destination: &p.ca},
	}
}

// place returns the named place, or nil if none is.
func (p *placeFlags) place() (*admin.BackupPlace, error) {
	rest, inS3 := strings.CutPrefix(p.text, "s3://")
	switch {
	case p.text == "":
		return nil, nil
	case !inS3:
		dir, err := filepath.Abs(p.text)
		return &admin.BackupPlace{Directory: dir}, err
	}
	region := cmp.Or(p.region, "us-east-1")
	out := &admin.BackupPlace{Endpoint: cmp.Or(p.endpoint, "https://s3."+region+".amazonaws.com"), Region: region, AccessKey: p.accessKey}
	out.Bucket, out.Prefix, _ = strings.Cut(rest, "/")
	if out.SecretKey = os.Getenv("AWS_SECRET_ACCESS_KEY"); p.secretFile != "" {
		raw, err := textfile.Read(p.secretFile)
		if err != nil {
			return nil, err
		}
		out.SecretKey = strings.TrimSpace(string(raw))
	}
	if p.ca != "" {
		raw, err := textfile.Read(p.ca)
		if err != nil {
			return nil, err
		}
		out.CA = string(raw)
	}
	if out.Bucket == "" || out.AccessKey == "" || out.SecretKey == "" {
		return nil, usagef("%s requires a bucket, --access-key, and --secret-key-file or AWS_SECRET_ACCESS_KEY", p.text)
	}
	return out, nil
}

// store opens the named place. Without one, it is that of the schedule, which the node's daemon reads.
func (p *placeFlags) store() (archive.Store, error) {
	at, err := p.place()
	if err != nil {
		return nil, err
	}
	if at == nil {
		d, err := daemonOf(p.dir)
		return daemonStore{d}, err
	}
	prefix := strings.Trim(at.Prefix, "/")
	if prefix != "" {
		prefix += "/"
	}
	return archive.At(fsm.BackupPlace{
		Directory: at.Directory, Endpoint: strings.TrimSuffix(at.Endpoint, "/"), Bucket: at.Bucket, Prefix: prefix, Region: at.Region,
		AccessKey: at.AccessKey, CA: at.CA,
	}, at.SecretKey)
}

// daemonStore reads the backups of the schedule through a node's daemon.
type daemonStore struct{ daemonClient }

const backupFilesPath = "/v1/backup/files"

func (d daemonStore) String() string { return "the scheduled backup location" }

func (d daemonStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	body, err := d.Fetch(ctx, backupFilesPath+"/"+(&url.URL{Path: name}).EscapedPath())
	return body, d.explain(err)
}

func (d daemonStore) List(ctx context.Context, prefix string) (out []archive.File, err error) {
	body, err := d.Fetch(ctx, backupFilesPath+"?prefix="+url.QueryEscape(prefix))
	if err != nil {
		return nil, d.explain(err)
	}
	return out, errors.Join(json.NewDecoder(body).Decode(&out), body.Close())
}

func (d daemonStore) Put(context.Context, string, io.ReaderAt, int64) error {
	return fmt.Errorf("%s: %w", d, fs.ErrPermission)
}

func (d daemonStore) Delete(context.Context, string) error {
	return fmt.Errorf("%s: %w", d, fs.ErrPermission)
}
