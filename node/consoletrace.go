package node

import (
	"context"
	"net/http"
	"strings"

	"hive/awsd/api/ec2api"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/node/operator"
)

// traceFor says why a packet passes between two ends of the caller's account, or where it stops. It tells nothing of the networks of other
// accounts that lie between them.
func (n *Node) traceFor(ctx context.Context, c *principal.Caller, from, to, port string) (any, error) {
	need := []protocol.Access{{Action: "ec2:StartNetworkInsightsAnalysis", Resource: "*"}}
	if err := n.who.authorizer.Authorize(ctx, ec2api.API().Service, c, need); err != nil {
		return nil, err
	}
	for _, end := range []string{from, to} {
		if err := n.ownEnd(c, end); err != nil {
			return nil, err
		}
	}
	out, err := n.operators.As(operator.Identity{}).TraceNetwork(ctx, from, to, port)
	if err != nil {
		return nil, protocol.Errorf(http.StatusBadRequest, "InvalidParameterValue", "%s", err.Error())
	}
	err = n.control.View(func(v *fsm.View) error {
		for i, s := range out.Steps {
			if s.Kind == fsm.StepHost { // the host's configuration is for operators
				out.Steps[i].Change = ""
				out.Steps[i].Text = "The result depends on the host's network. An operator can run hive network trace for details."
			}
			if x, ok := fsm.VPCs.Get(v, s.VPC); ok && string(x.Account) != c.Account {
				out.Steps[i] = fsm.TraceStep{Kind: fsm.StepOutside, Back: s.Back, Stops: s.Stops, Text: "The result depends on a network in another account."}
			}
		}
		return nil
	})
	return out, err
}

// ownEnd returns an error unless an end of a packet's way is the internet, or an instance or interface of the caller's account.
func (n *Node) ownEnd(c *principal.Caller, end string) error {
	var owner fsm.AccountID
	err := n.control.View(func(v *fsm.View) error {
		switch {
		case strings.HasPrefix(end, "i-"):
			x, _ := fsm.Instances.Get(v, fsm.InstanceID(end))
			owner = x.Account
		case strings.HasPrefix(end, "eni-"):
			x, _ := fsm.Interfaces.Get(v, fsm.InterfaceID(end))
			owner = x.Account
		case end == "internet":
			owner = fsm.AccountID(c.Account)
		}
		return nil
	})
	if err == nil && string(owner) != c.Account {
		err = protocol.Errorf(http.StatusBadRequest, "InvalidParameterValue", "Invalid source or destination %q. "+
			"Specify an instance or a network interface in this account, or internet.", end)
	}
	return err
}
