package main

import (
	"io"
	"math"
	"net/url"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/internal/words"
	"hive/node/admin"
)

func s3QuotaCommand() *cli.Command {
	var dir, account string
	return &cli.Command{
		Name: "quota", Usage: "show bucket usage or set a bucket's quota", ArgsUsage: "[BUCKET [LIMIT]]",
		Description: `LIMIT is a size, such as 500GiB or 2TB, or "none". All versions and the parts of incomplete uploads
count. Buckets without a quota are scanned, which takes longer.

Examples:
  hive s3 quota --account research
  hive s3 quota photos 500GiB`,
		Flags: []cli.Flag{dirFlag(&dir),
			&cli.StringFlag{Name: "account", Usage: "select only the buckets of `ACCOUNT`", Destination: &account}},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 2); err != nil {
				return err
			}
			method, in := "GET", any(nil)
			if text := c.Args().Get(1); c.NArg() == 2 {
				limit, ok := parseByteLimit(text)
				if !ok {
					return usagef("invalid limit %q: expected a size such as 500GiB, or none", text)
				}
				method, in = "PUT", admin.BucketQuota{Bucket: fsm.BucketName(c.Args().First()), Limit: limit}
			}
			var rows []admin.BucketQuota
			query := url.Values{"account": {account}, "bucket": {c.Args().First()}}
			if err := ask(c, dir, method, "/v1/s3/quotas?"+query.Encode(), in, &rows); err != nil {
				return err
			}
			return outputOf(c).answer(rows, func(w io.Writer) {
				row(w, "BUCKET", "ACCOUNT", "USED", "LIMIT")
				for _, q := range rows {
					row(w, q.Bucket, q.Account, words.Size(q.Used), quotaAmount(fsm.QuotaS3Bytes, q.Limit))
				}
			})
		},
	}
}

// parseByteLimit parses a size with an optional unit, or a word for no limit.
func parseByteLimit(text string) (limit int64, ok bool) {
	if text == "none" || text == "default" {
		return fsm.NoLimit, true
	}
	unit := strings.TrimLeft(text, "0123456789.")
	n, err := strconv.ParseFloat(strings.TrimSuffix(text, unit), 64)
	factor, ok := map[string]float64{
		"": 1, "b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "pb": 1e15,
		"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40, "pib": 1 << 50,
	}[strings.ToLower(strings.TrimSpace(unit))]
	return int64(math.Round(n * factor)), ok && err == nil && n*factor < 1<<62
}

// quotaAmount formats the limit or the usage of a quota.
func quotaAmount(name string, n int64) string {
	switch {
	case n < 0:
		return "-"
	case name == fsm.QuotaS3Bytes:
		return words.Size(n)
	}
	return strconv.FormatInt(n, 10)
}
