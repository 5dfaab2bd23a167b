package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/awscall"
	"hive/internal/supervise"
	"hive/internal/words"
	"hive/node/admin"
	"hive/node/s3import"
)

type s3ImportOptions struct {
	s3import.Config
	dir, account, profile, report string
	final, verify, yes            bool
}

func s3ImportCommand() *cli.Command {
	var o s3ImportOptions
	return &cli.Command{
		Name: "import", Usage: "copy buckets from MinIO or another S3 service", ArgsUsage: "URL [BUCKET[=NEW-NAME] …]",
		Description: `Copies all buckets, or the specified ones, with versions, metadata, tags, locks and configuration.
Run it on a node. Run it again to resume or to copy what is new. The source is only read.

After writes to the source have stopped, --final also applies deletions, changed tags and locks,
and lifecycle rules. Objects that users wrote or edited in Hive are always kept.

The source's key comes from HIVE_SOURCE_ACCESS_KEY_ID and HIVE_SOURCE_SECRET_ACCESS_KEY (and
HIVE_SOURCE_SESSION_TOKEN), or from --source-profile.

Examples:
  hive s3 import https://minio.example.com:9000 --account research
  hive s3 import https://minio.example.com:9000 photos logs=old-logs --account research --final`,
		Flags: []cli.Flag{
			dirFlag(&o.dir), yesFlag(&o.yes),
			&cli.StringFlag{Name: "account", Required: true, Usage: "`ACCOUNT` that owns the buckets",
				Destination: &o.account},
			&cli.BoolFlag{Name: "final", Usage: "run the final catch-up", Destination: &o.final},
			&cli.BoolFlag{Name: "verify", Usage: "compare all content on both sides; change nothing", Destination: &o.verify},
			&cli.BoolFlag{Name: "allow-public", Usage: "also import public bucket policies", Destination: &o.AllowPublic},
			&cli.IntFlag{Name: "parallel", Value: 16, Usage: "copy `N` objects at once", Destination: &o.Parallel},
			&cli.StringFlag{Name: "report", Usage: "append what was not carried over to `FILE`", Destination: &o.report},
			&cli.StringFlag{Name: "source-profile", Usage: "AWS `PROFILE` with the source's key", Destination: &o.profile},
			&cli.StringFlag{Name: "source-ca", Usage: "`FILE` with the source's CA certificate",
				Destination: &o.Source.CAFile},
			&cli.StringFlag{Name: "source-region", Usage: "the source's `REGION` (default: auto-detected)",
				Destination: &o.Source.Region},
			&cli.BoolFlag{Name: "source-moved", Usage: "continue although the source's URL has changed",
				Destination: &o.SourceMoved},
		},
		Action: o.run,
	}
}

// readKey ignores AWS_ACCESS_KEY_ID, which usually has a key of Hive.
func (o *s3ImportOptions) readKey() error {
	s := &o.Source
	if o.profile == "" {
		s.AccessKey, s.SecretKey = os.Getenv("HIVE_SOURCE_ACCESS_KEY_ID"), os.Getenv("HIVE_SOURCE_SECRET_ACCESS_KEY")
		if s.Token = os.Getenv("HIVE_SOURCE_SESSION_TOKEN"); s.AccessKey == "" || s.SecretKey == "" {
			return usagef("no key for the source: set HIVE_SOURCE_ACCESS_KEY_ID and HIVE_SOURCE_SECRET_ACCESS_KEY, " +
				"or use --source-profile")
		}
		return nil
	}
	env := map[string]string{
		"AWS_PROFILE": o.profile, "AWS_REGION": s.Region, "AWS_CA_BUNDLE": s.CAFile, "AWS_ENDPOINT_URL": s.Endpoint,
		"AWS_CONFIG_FILE":             os.Getenv("AWS_CONFIG_FILE"),
		"AWS_SHARED_CREDENTIALS_FILE": os.Getenv("AWS_SHARED_CREDENTIALS_FILE"),
	}
	home, err := os.UserHomeDir()
	if err == nil {
		*s, err = awscall.FromEnvironment(func(name string) string { return env[name] }, home)
	}
	return err
}

func (o *s3ImportOptions) parse(c *cli.Context) error {
	switch {
	case c.NArg() == 0:
		return usagef("the source's URL is required, such as https://minio.example.com:9000")
	case o.Parallel < 1 || o.Parallel > s3import.MaxParallel:
		return usagef("invalid --parallel %d: expected 1 to %d", o.Parallel, s3import.MaxParallel)
	case o.final && o.verify:
		return usagef("--verify changes nothing: run it after --final")
	case o.final:
		o.Mode = s3import.Final
	case o.verify:
		o.Mode = s3import.Verify
	}
	o.Source.Endpoint, o.Buckets = c.Args().First(), c.Args().Tail()
	return o.readKey()
}

func (o *s3ImportOptions) run(c *cli.Context) (err error) {
	if err := o.parse(c); err != nil {
		return err
	}
	d, err := daemonOf(o.dir)
	if err != nil {
		return err
	}
	var account admin.Account
	if err := d.Do(c.Context, "GET", "/v1/accounts/"+url.PathEscape(o.account), nil, &account); err != nil {
		return d.explain(err)
	}
	o.Node, o.Account = d.Client, account.ID
	out := outputOf(c)
	if o.final {
		out.say("imported versions that the source no longer has will be permanently deleted from Hive")
		if err := confirm(c, o.yes); err != nil {
			return err
		}
	}
	if o.report != "" {
		file, openErr := os.OpenFile(o.report, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		if openErr != nil {
			return openErr
		}
		defer func() { err = errors.Join(err, file.Close()) }()
		o.Report = file
	}
	r, err := runS3Import(c.Context, out, s3import.New(o.Config))
	if err != nil && r.Buckets == 0 {
		return err
	}
	if err == nil && r.Failed > 0 {
		err = fmt.Errorf("%s failed: fix the causes and run the command again", words.Plural(r.Failed, "item"))
	}
	return errors.Join(err, out.answer(r, func(w io.Writer) {
		if printS3Import(w, r); err == nil && o.Mode == s3import.Copy {
			fmt.Fprintln(w, "Next: stop writes to the source, then run the command with --final.")
		}
	}))
}

// runS3Import runs an import and shows its progress.
func runS3Import(ctx context.Context, out output, im *s3import.Importer) (s3import.Result, error) {
	bar, every := out.progress(0), 10*time.Second
	defer bar.close()
	if isTerminal(out.err) {
		every = time.Second / 2
	}
	display, ctx := supervise.Scope(ctx)
	defer display.Stop()
	display.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(every):
				r := im.Result()
				bar.show(r.Listed, "%s", s3ImportCounts(r))
			}
		}
	})
	err := im.Run(ctx)
	return im.Result(), err
}

func s3ImportCounts(r s3import.Result) string {
	return fmt.Sprintf("%s, %s: %d copied, %d compared, %d updated, %d deleted, %d failed; %s read",
		words.Plural(r.Buckets, "bucket"), words.Plural(r.Listed, "version"),
		r.Copied, r.Compared, r.Updated, r.Deleted, r.Failed, words.Size(r.Bytes))
}

func printS3Import(w io.Writer, r s3import.Result) {
	if fmt.Fprintln(w, s3ImportCounts(r)); len(r.Findings) > 0 {
		fmt.Fprintln(w, "Not carried over:")
		row(w, "BUCKET", "ITEM", "SOURCE VERSION", "REASON")
	}
	for _, f := range r.Findings {
		if f.Failed {
			f.Reason = "failed: " + f.Reason
		}
		row(w, f.Bucket, cmp.Or(f.Config, strconv.Quote(f.Key)), orDash(f.Version), f.Reason)
	}
	if more := r.Failed + r.Skipped - len(r.Findings); more > 0 {
		fmt.Fprintf(w, "and %d more: --report lists all\n", more)
	}
}
