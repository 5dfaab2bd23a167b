package node

import (
	"context"
	"fmt"
	"time"

	"hive/events"
	"hive/net/dataplane"
	"hive/net/flowlog"
	"hive/s3/accesslog"
)

// flowLogs writes the records of the flow logs about this node's interfaces.
func (n *Node) flowLogs(network *dataplane.Dataplane) *flowlog.Writer {
	return flowlog.New(flowlog.Config{
		Node: n.cfg.Node, Region: n.cfg.Region, Control: n.control, Flows: network.Flows, Deliver: n.deliverFlows, Log: n.log,
	})
}

// deliverTime limits one delivery, so that a destination that hangs does not keep the others waiting for long.
const deliverTime = 20 * time.Second

// deliverFlows writes a batch to its bucket, as the account that has both, or sends it as events.
func (n *Node) deliverFlows(ctx context.Context, b flowlog.Batch) error {
	ctx, cancel := context.WithTimeout(ctx, deliverTime)
	defer cancel()
	if b.Log.Bucket == "" {
		return n.sendFlows(ctx, b)
	}
	text, err := b.Text()
	if err != nil {
		return err
	}
	return n.putAsOwner(ctx, b.Log.Account, b.Log.Bucket, b.Key(n.cfg.Region), "application/octet-stream", text, accesslog.Grants{})
}

// flowsPerEvent keeps an event well below the largest message of NATS, 1 MiB.
const flowsPerEvent = 1000

// sendFlows publishes the records as events with the name of the log group.
func (n *Node) sendFlows(ctx context.Context, b flowlog.Batch) error {
	bridge := n.events.now.Load()
	if bridge == nil {
		return errNoEvents
	}
	fields := b.Fields()
	for first := 0; first < len(b.Records); first += flowsPerEvent {
		var records []map[string]string
		for _, r := range b.Records[first:min(first+flowsPerEvent, len(b.Records))] {
			record := map[string]string{}
			for i, f := range fields {
				record[f] = r[i]
			}
			records = append(records, record)
		}
		err := bridge.Send(ctx, events.Direct{
			Account: b.Log.Account, Source: "aws.ec2", DetailType: "VPC Flow Log Records", Time: b.Time, Name: fmt.Sprintf("%s %s %d", b.Key(n.cfg.Region), n.cfg.Node, first),
			Resources: []string{"arn:aws:ec2:" + n.cfg.Region + ":" + string(b.Log.Account) + ":vpc-flow-log/" + string(b.Log.ID)},
			Detail:    map[string]any{"flow-log-id": string(b.Log.ID), "log-group-name": b.Log.Group, "resource-id": b.Log.Resource, "records": records},
		})
		if err != nil {
			return err
		}
	}
	return nil
}
