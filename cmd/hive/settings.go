package main

import (
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

func settingsCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "settings", Usage: "show or change cluster settings", ArgsUsage: "[KEY=VALUE …]",
		Description: `Each change creates a new epoch of the signed settings on all nodes. An empty value restores the
default.

  acm.acme=true                    order ACM certificates for assigned domains from the ACME CA
  api.https-only=true              refuse plain HTTP, except for health checks and inside VPCs
  audit.days=90                    retention period of audit events
  audit.keep=50000                 maximum number of audit events per account
  endpoint.address=192.0.2.10      floating address of the API, the console and the name server
  endpoint.domain.example.org=ID   account whose public hosted zones are served in this domain
  endpoint.name=cloud.example.com  DNS name of the cluster
  images.mirror=https://HOST/PATH  mirror that image pulls use instead of the publishers' sites
  index.replicas=5                 nodes that keep each placed index group: 3 or 5
  index.split-keys=1000000         number of keys above which an index group is split
  instances.cpu-baseline=x86-64-v3 CPU features of newly started instances, so they can migrate to any node
  instances.guest-integration=true give newly started systemd guests EC2's device names and the API endpoint
  instances.lease=30s              network outage that instances tolerate; delays failover by the same time
  instances.other-zones=true       allow failover to other zones if an instance's zone has no capacity
  instances.restart-after=10m      how long a daemon can be down before its instances restart elsewhere
  instances.shutdown-timeout=5m    how long guests have to shut down with their host or the cluster
  nats.url=nats://HOST:4222        external NATS server that receives events instead of the embedded one
  network.driver=openvswitch       network driver for newly started instances (default: the kernel)
  network.encrypted=true           encrypt instance traffic between nodes
  network.reachable=10.1.0.0/16    comma-separated private ranges that instances can reach outside their VPC
  network.underlay-mtu=1500        largest packet between nodes (default: the smallest MTU of their interfaces)
  placement.auto-rebalance=true    give new storage nodes their share of the data automatically
  placement.repair-rate=200        MiB/s at which each node rebuilds, moves and scrubs shards
  placement.replace-after=30m      how long a node can be dead before its shard slots are reassigned; 0 for never
  route53.external-checks=true     let Route 53 health checks connect to the internet
  s3.accept-us-east-1=true         S3 also accepts requests signed for us-east-1, the default of MinIO clients
  s3.acls=true                     new buckets have ACLs and no public access block, as in AWS before April 2023
  s3.day=10s                       length of a day in lifecycle rules, for testing
  s3.replication=50                bucket replication bandwidth per node, in MiB/s
  smtp.from=cloud@example.com      sender of alerts and of the e-mail of SNS
  smtp.url=smtp://HOST:587         SMTP server for that e-mail, with USER:PASSWORD@ if it needs them
  sts.issuer=https://HOST          URL of the API endpoint at which external services verify identity tokens
  traces.percent=5                 percentage of requests to trace (default: 1)
  traces.url=http://HOST:4318      OpenTelemetry collector that receives traces
  volumes.replace-after=1h         how long a node can be dead before its volume log replicas are replaced
  zones.count=3                    offer the zones a, b and c, even those without nodes
  throttle.ec2:RunInstances=5/20   requests per second and burst size per account; also ec2:* and *

A cluster upgraded from 0.1.0 keeps that version's behavior through s3.acls=true and the
following settings. Set each to false to adopt the new behavior:

  compat.closed-default-vpc=true   default VPCs get no internet gateway
  compat.instance-id-names=true    the name i-….compute.internal of a new instance resolves by default
  compat.unthrottled-volumes=true  volumes can exceed the IOPS and throughput of their type

Examples:
  hive cluster settings
  hive cluster settings 'throttle.*=100/200' audit.days=30
  hive cluster settings 'throttle.*='`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			var change admin.Settings
			for _, word := range c.Args().Slice() {
				key, value, ok := strings.Cut(word, "=")
				if !ok {
					return usagef("invalid value %q: expected KEY=VALUE, such as audit.days=30", word)
				}
				change.Values = append(change.Values, admin.Setting{Key: key, Value: value})
			}
			var now admin.Settings
			method := "GET"
			var in any
			if len(change.Values) > 0 {
				method, in = "PATCH", change
			}
			if err := ask(c, dir, method, "/v1/settings", in, &now); err != nil {
				return err
			}
			return outputOf(c).answer(now, func(w io.Writer) {
				row(w, "epoch", now.Epoch)
				for _, s := range now.Values {
					value := s.Value
					if value == "" {
						value = "(default)"
					}
					row(w, s.Key, value)
				}
			})
		},
	}
}
