package main

import (
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3control/types"
	"github.com/urfave/cli/v2"
)

// s3JobFlags has the flags of commands that create a job.
type s3JobFlags struct {
	s3Selection
	role, report string
	priority     int
}

func (f *s3JobFlags) flags(more ...cli.Flag) []cli.Flag {
	return f.s3Selection.flags(append(more,
		&cli.StringFlag{Name: "role",
			Usage:       "`ARN` of the role that the job assumes (default: " + batchRole + ", created if missing)",
			Destination: &f.role},
		&cli.StringFlag{Name: "report",
			Usage:       "`BUCKET[/PREFIX]` for the failure report (default: " + batchReports + "/ in the source bucket)",
			Destination: &f.report},
		&cli.IntFlag{Name: "priority", Usage: "job `PRIORITY`; higher numbers run first", Destination: &f.priority},
	)...)
}

const (
	batchRole    = "hive-s3-batch"
	batchReports = "batch-reports"
)

func s3CopyCommand() *cli.Command {
	var f s3JobFlags
	var class string
	return &cli.Command{
		Name: "copy", Usage: "copy objects to a bucket", ArgsUsage: "BUCKET TARGET[/PREFIX]",
		Description: `A job cannot copy objects larger than 5 GB.

Examples:
  hive s3 batch copy photos archive/photos
  hive s3 batch copy photos photos-cold --older-than 365d --storage-class GLACIER_IR`,
		Flags: f.flags(&cli.StringFlag{Name: "storage-class", Usage: "storage `CLASS` of the copies", Destination: &class}),
		Action: func(c *cli.Context) error {
			return runS3Job(c, &f, 2, func(op *types.JobOperation) error {
				bucket, prefix, _ := strings.Cut(c.Args().Get(1), "/")
				op.S3PutObjectCopy = &types.S3CopyObjectOperation{
					TargetResource: new("arn:aws:s3:::" + bucket), TargetKeyPrefix: optional(prefix),
					StorageClass: types.S3StorageClass(class),
				}
				return nil
			})
		},
	}
}

func s3TagCommand() *cli.Command {
	var f s3JobFlags
	return &cli.Command{
		Name: "tag", Usage: "replace the tags of objects", ArgsUsage: "BUCKET KEY=VALUE…",
		Description: `Examples:
  hive s3 batch tag photos project=x --prefix 2025/`,
		Flags: f.flags(),
		Action: func(c *cli.Context) error {
			return runS3Job(c, &f, -2, func(op *types.JobOperation) error {
				var tags []types.S3Tag
				for _, text := range c.Args().Tail() {
					key, value, ok := strings.Cut(text, "=")
					if !ok || key == "" {
						return usagef("invalid tag %q: expected KEY=VALUE", text)
					}
					tags = append(tags, types.S3Tag{Key: &key, Value: &value})
				}
				op.S3PutObjectTagging = &types.S3SetObjectTaggingOperation{TagSet: tags}
				return nil
			})
		},
	}
}

func s3UntagCommand() *cli.Command {
	var f s3JobFlags
	return &cli.Command{
		Name: "untag", Usage: "remove all tags from objects", ArgsUsage: "BUCKET",
		Description: `Examples:
  hive s3 batch untag photos --prefix 2025/`,
		Flags: f.flags(),
		Action: func(c *cli.Context) error {
			return runS3Job(c, &f, 1, func(op *types.JobOperation) error {
				op.S3DeleteObjectTagging = &types.S3DeleteObjectTaggingOperation{}
				return nil
			})
		},
	}
}

func s3RetainCommand() *cli.Command {
	var f s3JobFlags
	var mode string
	var bypass bool
	return &cli.Command{
		Name: "retain", Usage: "set Object Lock retention on objects", ArgsUsage: "BUCKET TIME",
		Description: `TIME is the retention period from now, such as 30d, or "none" to remove the retention. The
bucket must have Object Lock enabled.

Examples:
  hive s3 batch retain backups 90d
  hive s3 batch retain backups 365d --mode compliance
  hive s3 batch retain backups none --bypass-governance`,
		Flags: f.flags(
			&cli.StringFlag{Name: "mode", Value: "governance",
				Usage:       "retention `MODE`: governance (authorized users can bypass it) or compliance (no one can)",
				Destination: &mode},
			&cli.BoolFlag{Name: "bypass-governance", Usage: "allow shortening or removing governance-mode retention",
				Destination: &bypass},
		),
		Action: func(c *cli.Context) error {
			return runS3Job(c, &f, 2, func(op *types.JobOperation) error {
				retention := &types.S3Retention{}
				op.S3PutObjectRetention = &types.S3SetObjectRetentionOperation{
					BypassGovernanceRetention: &bypass, Retention: retention,
				}
				if c.Args().Get(1) == "none" {
					return nil
				}
				age, err := parseAge(c.Args().Get(1))
				if mode != "governance" && mode != "compliance" {
					return usagef("invalid --mode %q: expected governance or compliance", mode)
				}
				retention.RetainUntilDate = new(time.Now().Add(age).Truncate(time.Second))
				retention.Mode = types.S3ObjectLockRetentionMode(strings.ToUpper(mode))
				return err
			})
		},
	}
}

func s3HoldCommand() *cli.Command {
	var f s3JobFlags
	return &cli.Command{
		Name: "hold", Usage: "place or release legal holds", ArgsUsage: "BUCKET on|off",
		Description: `Examples:
  hive s3 batch hold mail on --prefix case-12/`,
		Flags: f.flags(),
		Action: func(c *cli.Context) error {
			return runS3Job(c, &f, 2, func(op *types.JobOperation) error {
				status := strings.ToUpper(c.Args().Get(1))
				if status != "ON" && status != "OFF" {
					return usagef("invalid value %q: expected on or off", c.Args().Get(1))
				}
				hold := &types.S3ObjectLockLegalHold{Status: types.S3ObjectLockLegalHoldStatus(status)}
				op.S3PutObjectLegalHold = &types.S3SetObjectLegalHoldOperation{LegalHold: hold}
				return nil
			})
		},
	}
}

func s3ReplicateCommand() *cli.Command {
	var f s3JobFlags
	return &cli.Command{
		Name: "replicate", Usage: "replicate existing objects according to the bucket's replication rules",
		ArgsUsage: "BUCKET",
		Description: `All versions are replicated. The job completes when they are queued, not when they have been
copied.

Examples:
  hive s3 batch replicate photos --prefix 2025/`,
		Flags: f.flags(),
		Action: func(c *cli.Context) error {
			return runS3Job(c, &f, 1, func(op *types.JobOperation) error {
				op.S3ReplicateObject = &types.S3ReplicateObjectOperation{}
				return nil
			})
		},
	}
}

func s3RestoreCommand() *cli.Command {
	var f s3JobFlags
	return &cli.Command{
		Name: "restore", Usage: "temporarily restore archived objects", ArgsUsage: "BUCKET TIME",
		Description: `TIME is a number of days, such as 7d. Objects in the GLACIER and DEEP_ARCHIVE storage classes
must be restored before they can be read. The operation fails for other storage classes.

Examples:
  hive s3 batch restore photos-cold 7d --prefix 2025/`,
		Flags: f.flags(),
		Action: func(c *cli.Context) error {
			return runS3Job(c, &f, 2, func(op *types.JobOperation) error {
				age, err := parseAge(c.Args().Get(1))
				if err == nil && (age <= 0 || age%(24*time.Hour) != 0) {
					err = usagef("invalid value %q: expected whole days, such as 7d", c.Args().Get(1))
				}
				op.S3InitiateRestoreObject = &types.S3InitiateRestoreObjectOperation{
					ExpirationInDays: new(int32(age / (24 * time.Hour))), GlacierJobTier: types.S3GlacierJobTierStandard,
				}
				return err
			})
		},
	}
}
