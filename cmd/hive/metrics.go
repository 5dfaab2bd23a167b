package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/internal/metrics"
	"hive/node/admin"
)

func metricsCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "metrics", Category: categoryCluster, Usage: "show this node's metrics and configure Prometheus",
		Description: `Prints the metrics that the API endpoint serves at GET /-/metrics to clients with the metrics
token.

Examples:
  hive metrics
  hive metrics token
  hive metrics scrape-config`,
		Flags:       []cli.Flag{dirFlag(&dir)},
		Subcommands: []*cli.Command{metricsTokenCommand(), metricsConfigCommand()},
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return chooseCommand(c)
			}
			return runMetrics(c, dir)
		},
	}
}

func runMetrics(c *cli.Context, dir string) error {
	d, err := daemonOf(dir)
	if err != nil {
		return err
	}
	page, err := d.Read(c.Context, "/v1/metrics")
	if err != nil {
		return d.explain(err)
	}
	samples, err := metrics.Parse(bytes.NewReader(page))
	if err != nil {
		return err
	}
	o := outputOf(c)
	if !o.json {
		_, err := o.out.Write(page)
		return err
	}
	return o.answer(samples, nil)
}

type metricsTokenOptions struct {
	dir    string
	rotate bool
}

func metricsTokenCommand() *cli.Command {
	var o metricsTokenOptions
	return &cli.Command{
		Name: "token", Usage: "print the bearer token for scraping metrics",
		Description: `The cluster has one metrics token, created on first use. It grants access to metrics only.

Examples:
  hive metrics token > /etc/prometheus/hive.token
  hive metrics token --rotate`,
		Flags: []cli.Flag{
			dirFlag(&o.dir),
			&cli.BoolFlag{Name: "rotate", Usage: "create a new token and revoke the old one immediately",
				Destination: &o.rotate},
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			var made admin.ScrapeToken
			if err := ask(c, o.dir, "POST", "/v1/metrics/token", admin.ScrapeTokenRequest{Rotate: o.rotate}, &made); err != nil {
				return err
			}
			return outputOf(c).answer(map[string]string{"token": made.Token}, func(w io.Writer) { fmt.Fprintln(w, made.Token) })
		},
	}
}

type metricsConfigOptions struct{ dir, files string }

func metricsConfigCommand() *cli.Command {
	var o metricsConfigOptions
	return &cli.Command{
		Name: "scrape-config", Usage: "print a Prometheus scrape configuration for all nodes",
		Description: `Regenerate the configuration after adding or removing a node. --files also writes the token and
CA certificate files that it refers to.

Examples:
  hive metrics scrape-config
  hive metrics scrape-config --files /etc/prometheus >> /etc/prometheus/prometheus.yml`,
		Flags: []cli.Flag{
			dirFlag(&o.dir),
			&cli.StringFlag{Name: "files", Usage: "write hive.token and hive-ca.pem to `DIR`", Destination: &o.files},
		},
		Action: func(c *cli.Context) error { return runMetricsConfig(c, o) },
	}
}

// Files that a scrape config names.
const (
	scrapeTokenFile = "hive.token"
	scrapeCAFile    = "hive-ca.pem"
)

func runMetricsConfig(c *cli.Context, o metricsConfigOptions) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	var made admin.ScrapeToken
	if err := ask(c, o.dir, "POST", "/v1/metrics/token", admin.ScrapeTokenRequest{}, &made); err != nil {
		return err
	}
	where := "/etc/prometheus"
	if o.files != "" {
		var err error
		if where, err = filepath.Abs(o.files); err != nil {
			return err
		}
		if err := writeScrapeFiles(where, made); err != nil {
			return err
		}
		outputOf(c).say("hive: wrote %s and %s: make sure that Prometheus can read them",
			filepath.Join(where, scrapeTokenFile), filepath.Join(where, scrapeCAFile))
	}
	config := scrapeConfig(made, where)
	return outputOf(c).answer(map[string]any{"config": config, "targets": made.Targets}, func(w io.Writer) { fmt.Fprint(w, config) })
}

// writeScrapeFiles writes for the owner and the group, which is Prometheus' own in the usual packages.
func writeScrapeFiles(dir string, made admin.ScrapeToken) error {
	for name, text := range map[string]string{scrapeTokenFile: made.Token + "\n", scrapeCAFile: made.CA} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o640); err != nil {
			return err
		}
	}
	return nil
}

func scrapeConfig(made admin.ScrapeToken, dir string) string {
	var b strings.Builder
	fmt.Fprintf(&b, `scrape_configs:
  - job_name: hive
    scheme: https
    metrics_path: /-/metrics
    authorization:
      credentials_file: %q
    tls_config:
      ca_file: %q
    static_configs:
`, filepath.Join(dir, scrapeTokenFile), filepath.Join(dir, scrapeCAFile))
	for _, t := range made.Targets {
		fmt.Fprintf(&b, "      - targets: [%q]\n        labels: {node: %q, zone: %q}\n", t.Addr, t.Node, t.Zone)
	}
	return b.String()
}
