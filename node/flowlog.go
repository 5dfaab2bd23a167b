package node

import (
	"context"
	"fmt"
	"strings"
	"time"

	"hive/awsd/auth/access"
	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/net/dataplane"
	"hive/net/flowlog"
	"hive/s3/accesslog"
	"hive/service/events"
	"hive/service/logs/logsfsm"
)

// flowLogs writes the records of the flow logs about this node's interfaces.
func (n *Node) flowLogs(network *dataplane.Dataplane) *flowlog.Writer {
	return flowlog.New(flowlog.Config{
		Node: n.cfg.Node, Region: n.cfg.Region, Control: n.control, Flows: network.Flows, Deliver: n.deliverFlows, Log: n.log,
	})
}

// deliverTime limits one delivery, so that a destination that hangs does not keep the others waiting for long.
const deliverTime = 20 * time.Second

// deliverFlows writes a batch to its bucket, unless the bucket's policy denies that, or to its log group.
func (n *Node) deliverFlows(ctx context.Context, b flowlog.Batch) error {
	ctx, cancel := context.WithTimeout(ctx, deliverTime)
	defer cancel()
	if b.Log.Bucket == "" {
		return n.logFlows(ctx, b)
	}
	ask := n.flowDelivery(b.Log.Account, b.Log.Bucket, b.Key(n.cfg.Region))
	ask.UnlessDenied = true
	if may, err := n.who.authorizer.ServiceMay(ask); err != nil {
		return err
	} else if !may {
		return fmt.Errorf("the policy of the bucket %s denies s3:PutObject to %s", b.Log.Bucket, ask.Service)
	}
	text, err := b.Text()
	if err != nil {
		return err
	}
	return n.putAsOwner(ctx, ask.Principal(), b.Log.Bucket, b.Key(n.cfg.Region), "application/octet-stream", text, accesslog.Grants{})
}

// flowDelivery returns the request of the log delivery service to write an object with an account's flow logs.
func (n *Node) flowDelivery(account fsm.AccountID, bucket, key string) access.OnBehalf {
	return access.OnBehalf{
		Service: "delivery.logs.amazonaws.com", Action: "s3:PutObject", Resource: "arn:aws:s3:::" + bucket + "/" + key,
		Source: "arn:aws:logs:" + n.cfg.Region + ":" + string(account) + ":*", Account: account,
		ACL: "bucket-owner-full-control",
	}
}

// admitsFlowLogs implements actions.Needs.AdmitsFlowLogs. The Authorizer reports a policy that cannot be read.
func (n *Node) admitsFlowLogs(v *fsm.View, account fsm.AccountID, bucket, key string) bool {
	may, err := n.who.authorizer.ServiceMayIn(v, n.flowDelivery(account, bucket, key))
	return may && err == nil
}

// logFlows publishes a batch as events and writes it to its log group, if the flow log's role may write there. Flow logs of
// 0.2.0 have no usable role, and only publish.
func (n *Node) logFlows(ctx context.Context, b flowlog.Batch) error {
	x := b.Log
	if !x.AsRole {
		return n.sendFlows(ctx, b)
	}
	c, err := n.who.tokens.AsService(ctx, principal.Service{
		Name: "vpc-flow-logs.amazonaws.com", SourceAccount: string(x.Account),
		SourceARN: "arn:aws:ec2:" + n.cfg.Region + ":" + string(x.Account) + ":vpc-flow-log/" + string(x.ID),
	}, x.Role, string(x.ID))
	if err != nil {
		return err
	}
	if err := n.who.mayAct(ctx, c, "logs:PutLogEvents", logsfsm.LogGroupARN(n.cfg.Region, x.Account, x.Group)+":log-stream:*"); err != nil {
		return err
	}
	if err := n.sendFlows(ctx, b); err != nil { // first, because only a repetition of events is recognized
		return err
	}
	for nic, lines := range b.Lines() {
		stream := string(nic) + "-" + strings.ToLower(x.Traffic)
		if err := n.notify.logs.Write(ctx, c, x.Group, stream, b.Time.UnixMilli(), lines); err != nil {
			return err
		}
	}
	return nil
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
