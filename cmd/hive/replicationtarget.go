package main

import (
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/internal/textfile"
	"hive/node/admin"
)

const targetsPath = "/v1/replication/targets"

func replicationTargetCommand() *cli.Command {
	return &cli.Command{
		Name: "replication-target", Usage: "manage remote destinations for bucket replication", Category: categoryStorage,
		Subcommands: []*cli.Command{replicationTargetAddCommand(), replicationTargetListCommand(), replicationTargetRemoveCommand(), replicationTargetTestCommand()},
	}
}

func accountFlag(to *string) cli.Flag {
	return &cli.StringFlag{Name: "account", Usage: "source `ACCOUNT` (default: the first account)", Destination: to}
}

func replicationTargetAddCommand() *cli.Command {
	var dir, ca, account, name, secretFile string
	var in admin.ReplicationTarget
	return &cli.Command{
		Name: "add", Usage: "register a bucket in another Hive cluster, AWS or another S3 service", ArgsUsage: "BUCKET",
		Description: `Replication rules can then use the destination arn:aws:s3:::BUCKET. The bucket must exist and
have versioning enabled. In another Hive cluster, the credentials need s3:ReplicateObject,
s3:ReplicateDelete and s3:ReplicateTags; in other services, they need permission to write
objects.

Examples:
  hive replication-target add copies --endpoint https://10.1.0.1:9999 --ca other-ca.pem --region ap-southeast-2 \
    --access-key AKIA... --secret-key-file key
  hive replication-target add copies --endpoint https://s3.eu-west-1.amazonaws.com --region eu-west-1 --access-key AKIA... --secret-key ...`,
		Flags: []cli.Flag{
			dirFlag(&dir), accountFlag(&account),
			&cli.StringFlag{Name: "endpoint", Usage: "`URL` of the S3 service", Destination: &in.Endpoint},
			&cli.StringFlag{Name: "region", Usage: "`REGION` of the bucket", Value: "us-east-1", Destination: &in.Region},
			&cli.StringFlag{Name: "access-key", Usage: "access key `ID` for the bucket", Destination: &in.AccessKey},
			&cli.StringFlag{Name: "secret-key", Usage: "`SECRET` access key; may be visible to other users of this host",
				Destination: &in.SecretKey},
			&cli.StringFlag{Name: "secret-key-file", Usage: "`FILE` with the secret access key", Destination: &secretFile},
			&cli.StringFlag{Name: "ca", Usage: "`FILE` with the endpoint's CA certificate (default: the nodes' trust stores)",
				Destination: &ca},
			&cli.StringFlag{Name: "remote-bucket", Usage: "`NAME` of the remote bucket (default: BUCKET)", Destination: &name},
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			if in.Endpoint == "" || in.AccessKey == "" || (in.SecretKey == "") == (secretFile == "") {
				return usagef("`%s` requires --endpoint, --access-key, and --secret-key or --secret-key-file: see `%s --help`",
					helpName(c), helpName(c))
			}
			for file, to := range map[string]*string{ca: &in.CA, secretFile: &in.SecretKey} {
				if file == "" {
					continue
				}
				raw, err := textfile.Read(file)
				if err != nil {
					return err
				}
				*to = strings.TrimSpace(string(raw))
			}
			in.Bucket, in.Account, in.Name = fsm.BucketName(c.Args().First()), fsm.AccountID(account), fsm.BucketName(name)
			var made admin.ReplicationTarget
			if err := ask(c, dir, "POST", targetsPath, in, &made); err != nil {
				return err
			}
			return outputOf(c).answer(made, func(w io.Writer) {
				fmt.Fprintf(w, "added %s: replication rules of account %s can use arn:aws:s3:::%s\n",
					made.Bucket, made.Account, made.Bucket)
			})
		},
	}
}

func replicationTargetListCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "list", Usage: "list replication targets",
		Description: `Examples:
  hive replication-target list
  hive replication-target list --output json`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			all := []admin.ReplicationTarget{}
			if err := ask(c, dir, "GET", targetsPath, nil, &all); err != nil {
				return err
			}
			return outputOf(c).answer(all, func(w io.Writer) {
				row(w, "BUCKET", "ACCOUNT", "ENDPOINT", "REGION", "ACCESS KEY")
				for _, t := range all {
					row(w, t.Bucket, t.Account, t.Endpoint, t.Region, t.AccessKey)
				}
			})
		},
	}
}

func replicationTargetRemoveCommand() *cli.Command {
	var dir, account string
	return &cli.Command{
		Name: "remove", Usage: "remove a replication target; existing replicas are kept", ArgsUsage: "BUCKET",
		Description: `Examples:
  hive replication-target remove copies`,
		Flags: []cli.Flag{dirFlag(&dir), accountFlag(&account)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			name := c.Args().First()
			if err := ask(c, dir, "DELETE", targetsPath+"?"+url.Values{"bucket": {name}, "account": {account}}.Encode(), nil, nil); err != nil {
				return err
			}
			return outputOf(c).answer(map[string]string{"removed": name}, func(w io.Writer) { fmt.Fprintf(w, "removed %s\n", name) })
		},
	}
}

func replicationTargetTestCommand() *cli.Command {
	var dir, account string
	return &cli.Command{
		Name: "test", Usage: "test the connection to a replication target", ArgsUsage: "BUCKET",
		Description: `Examples:
  hive replication-target test copies`,
		Flags: []cli.Flag{dirFlag(&dir), accountFlag(&account)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			var found admin.ReplicationTarget
			in := admin.ReplicationTarget{Bucket: fsm.BucketName(c.Args().First()), Account: fsm.AccountID(account)}
			if err := ask(c, dir, "POST", targetsPath+"/test", in, &found); err != nil {
				return err
			}
			return outputOf(c).answer(found, func(w io.Writer) {
				fmt.Fprintf(w, "%s is reachable at %s and has versioning enabled\n", found.Bucket, found.Endpoint)
			})
		},
	}
}
