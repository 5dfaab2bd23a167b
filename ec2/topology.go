package ec2

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// maxNamed is how many instances and placement groups a request can name. Source: DescribeInstanceTopology, Amazon EC2 API Reference.
const maxNamed = 100

// DescribeInstanceTopology tells how near instances are to each other.
func (s *Service) DescribeInstanceTopology(ctx context.Context, c *principal.Caller, in *sdk.DescribeInstanceTopologyInput) (*sdk.DescribeInstanceTopologyOutput, error) {
	switch {
	case len(in.InstanceIds) > 0 && in.MaxResults != nil:
		return nil, base.Bad(base.CodeCombination, "The parameter instancesSet cannot be used with the parameter maxResults")
	case len(in.InstanceIds) > maxNamed || len(in.GroupNames) > maxNamed:
		return nil, base.Invalid("Invalid value '%d' for the number of names. The maximum is %d.", max(len(in.InstanceIds), len(in.GroupNames)), maxNamed)
	}
	if err := base.CheckIDs("i", in.InstanceIds); err != nil {
		return nil, err
	}
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[instanceRow]{
		Filters: operation.Filters[instanceRow]{Names: map[string]func(instanceRow) []string{
			"availability-zone": func(r instanceRow) []string { return base.One(r.Zone) },
			"instance-type":     func(r instanceRow) []string { return base.One(r.Type) },
			"zone-id":           func(r instanceRow) []string { return base.One(s.ZoneID(r.Zone)) },
		}},
		Limits: operation.Limits{Least: 1, Most: 100}, Key: func(r instanceRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) ([]instanceRow, error) {
			for _, name := range in.GroupNames {
				if _, ok := fsm.PlacementGroupNamed(v, base.Account(c), name); !ok {
					return nil, errNoPlacementGroup(name)
				}
			}
			rows, err := instanceRows(v, base.Account(c), in.InstanceIds)
			return slices.DeleteFunc(rows, func(r instanceRow) bool {
				return r.State == fsm.InstanceTerminated || len(in.GroupNames) > 0 && !slices.Contains(in.GroupNames, r.placement.Name)
			}), err
		},
	})
	return &sdk.DescribeInstanceTopologyOutput{Instances: operation.Each(rows, s.topologyOut), NextToken: next}, err
}

// topologyOut is where an instance is. Instances with the same last network node run on one host, and those with the same one before it in
// one zone. An instance that does not run is nowhere.
func (s *Service) topologyOut(r instanceRow) types.InstanceTopology {
	out := types.InstanceTopology{
		AvailabilityZone: aws.String(r.Zone), InstanceId: aws.String(string(r.ID)), InstanceType: aws.String(r.Type), ZoneId: aws.String(s.ZoneID(r.Zone)), NetworkNodes: []string{},
	}
	if r.placement.Name != "" {
		out.GroupName = aws.String(r.placement.Name)
	}
	if r.State == fsm.InstanceRunning {
		out.NetworkNodes = []string{networkNode(r.Account, s.Region), networkNode(r.Account, s.cluster().Node(r.Node).Zone), networkNode(r.Account, string(r.Node))}
	}
	return out
}

// networkNode is the id of a part of the network for one account, so that accounts cannot find out that they share a host.
func networkNode(account fsm.AccountID, part string) string {
	sum := sha256.Sum256([]byte(fsm.Key("network-node", string(account), part)))
	return "nn-" + hex.EncodeToString(sum[:])[:17]
}
