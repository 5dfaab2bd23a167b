package main

import (
	"fmt"
	"io"

	"github.com/aws/aws-sdk-go-v2/service/s3control"
	"github.com/urfave/cli/v2"
)

func s3JobsCommand() *cli.Command {
	var t imageTarget
	return &cli.Command{
		Name: "list", Usage: "list the account's jobs, newest first",
		Description: `Examples:
  hive s3 batch list
  hive s3 batch list --output json`,
		Flags: t.flags(),
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			client, err := newS3Client(c, &t)
			if err != nil {
				return err
			}
			list, err := client.control.ListJobs(c.Context, &s3control.ListJobsInput{AccountId: &client.account})
			if err != nil {
				return err
			}
			jobs := []*s3Job{}
			for _, j := range list.Jobs {
				jobs = append(jobs, newS3Job(j))
			}
			return outputOf(c).answer(jobs, func(w io.Writer) {
				row(w, "JOB", "OPERATION", "STATUS", "OBJECTS", "DONE", "FAILED", "CREATED")
				for _, j := range jobs {
					row(w, j.ID, j.Operation, j.Status, j.Total, j.Succeeded+j.Failed, j.Failed, j.Created)
				}
			})
		},
	}
}

func s3WaitCommand() *cli.Command {
	var t imageTarget
	return &cli.Command{
		Name: "wait", Usage: "wait for a job and print its failures", ArgsUsage: "JOB",
		Description: `Examples:
  hive s3 batch wait 0d5a1f0e-8a3c-4c0e-9a53-6b1df2f6a111`,
		Flags: t.flags(),
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			client, err := newS3Client(c, &t)
			if err != nil {
				return err
			}
			return client.wait(c, c.Args().First())
		},
	}
}

func s3CancelCommand() *cli.Command {
	var t imageTarget
	return &cli.Command{
		Name: "cancel", Usage: "cancel a job; completed tasks are not rolled back", ArgsUsage: "JOB",
		Description: `Examples:
  hive s3 batch cancel 0d5a1f0e-8a3c-4c0e-9a53-6b1df2f6a111`,
		Flags: t.flags(),
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			client, err := newS3Client(c, &t)
			if err != nil {
				return err
			}
			id := c.Args().First()
			if err := client.cancel(c.Context, id); err != nil {
				return err
			}
			return outputOf(c).answer(map[string]string{"cancelled": id}, func(w io.Writer) { fmt.Fprintf(w, "job %s is being cancelled\n", id) })
		},
	}
}
