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
		Name: "settings", Usage: "show the cluster's settings, or change them", ArgsUsage: "[KEY=VALUE …]",
		Description: `Each change is a new epoch of the signed settings on all nodes. An empty value is the default again.

  audit.days=90                    how long audit events are kept
  audit.keep=50000                 how many of an account
  instances.cpu-baseline=x86-64-v3 the CPU features of guests that start from now on, so that they migrate anywhere
  instances.lease=30s              how long guests outlast a network outage; a failover takes as much longer
  instances.other-zones=true       instances of a lost node may start in other zones if their own has no room
  instances.restart-after=10m      how long the daemon of a node may be away before its instances start on others
  nats.url=nats://HOST:4222        a NATS of your own that gets the events instead of the cluster's
  network.driver=openvswitch       what connects instances that start from now on, instead of the kernel alone
  network.encrypted=true           encrypt the traffic of instances between nodes
  network.reachable=10.1.0.0/16    private ranges that instances reach outside of their VPC; several with commas
  placement.replace-after=30m      how long a node may be dead until others get its places for objects; 0 for never
  s3.acls=true                     new buckets have ACLs and no public access block, as in AWS before April 2023
  s3.day=10s                       how long a day is in the lifecycle rules of buckets, for tests
  s3.replication=50                how many MiB a second each node sends for the replication of buckets
  sts.issuer=https://HOST          how services outside reach the AWS port to check accounts' identity tokens
  traces.percent=5                 how many requests of a hundred are traced; 1 by default
  traces.url=http://HOST:4318      an OpenTelemetry collector that gets traces of requests
  volumes.replace-after=1h         how long a node must be dead before other nodes replace its copies of volumes' logs
  throttle.ec2:RunInstances=5/20   calls per second of an account / how many at once; also ec2:* and *

An upgrade from 0.1.0 keeps that version's behaviour with s3.acls=true and these. Set each to false to opt in:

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
					return usagef("%q: give KEY=VALUE, such as audit.days=30", word)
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
