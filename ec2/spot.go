package ec2

import (
	"context"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/fsm"
)

// There are no Spot Instances: nobody bids for what is left of the nodes. So there are neither requests nor prices to tell of, and a request
// is refused as unsupported. Terraform would retry InsufficientInstanceCapacity silently, whatever its status.

func errNoSpot() *protocol.Error {
	return base.Bad("Unsupported", "Spot Instances are not supported: launch On-Demand Instances instead.")
}

func noSpotRequest(id string) *protocol.Error {
	if !strings.HasPrefix(id, "sir-") {
		return base.Bad("InvalidSpotInstanceRequestID.Malformed", `Invalid id: "%s" (expecting "sir-...")`, id)
	}
	return base.Bad("InvalidSpotInstanceRequestID.NotFound", "The spot instance request ID '%s' does not exist", id)
}

// RequestSpotInstances refuses every request.
func (s *Service) RequestSpotInstances(_ context.Context, _ *principal.Caller, in *sdk.RequestSpotInstancesInput) (*sdk.RequestSpotInstancesOutput, error) {
	if err := operation.DryRun(in.DryRun); err != nil {
		return nil, err
	}
	return nil, errNoSpot()
}

// CancelSpotInstanceRequests finds no request.
func (s *Service) CancelSpotInstanceRequests(_ context.Context, _ *principal.Caller, in *sdk.CancelSpotInstanceRequestsInput) (*sdk.CancelSpotInstanceRequestsOutput, error) {
	if err := operation.DryRun(in.DryRun); err != nil {
		return nil, err
	}
	for _, id := range in.SpotInstanceRequestIds {
		return nil, noSpotRequest(id)
	}
	return nil, base.Missing("SpotInstanceRequestId")
}

// DescribeSpotInstanceRequests lists no requests.
func (s *Service) DescribeSpotInstanceRequests(ctx context.Context, _ *principal.Caller, in *sdk.DescribeSpotInstanceRequestsInput) (*sdk.DescribeSpotInstanceRequestsOutput, error) {
	_, next, err := operation.List(ctx, s.Steps, in, operation.Listing[types.SpotInstanceRequest]{
		Filters: spotRequestFilters, Key: func(types.SpotInstanceRequest) string { return "" },
		Rows: func(*fsm.View) ([]types.SpotInstanceRequest, error) {
			for _, id := range in.SpotInstanceRequestIds {
				return nil, noSpotRequest(id)
			}
			return nil, nil
		},
	})
	return &sdk.DescribeSpotInstanceRequestsOutput{SpotInstanceRequests: []types.SpotInstanceRequest{}, NextToken: next}, err
}

// DescribeSpotPriceHistory lists no prices.
func (s *Service) DescribeSpotPriceHistory(ctx context.Context, _ *principal.Caller, in *sdk.DescribeSpotPriceHistoryInput) (*sdk.DescribeSpotPriceHistoryOutput, error) {
	_, next, err := operation.List(ctx, s.Steps, in, operation.Listing[types.SpotPrice]{
		Filters: spotPriceFilters, Key: func(types.SpotPrice) string { return "" }, Rows: func(*fsm.View) ([]types.SpotPrice, error) { return nil, nil },
	})
	return &sdk.DescribeSpotPriceHistoryOutput{SpotPriceHistory: []types.SpotPrice{}, NextToken: next}, err
}

var spotPriceFilters = operation.Filters[types.SpotPrice]{
	Names: nothing[types.SpotPrice]("availability-zone availability-zone-id instance-type product-description spot-price timestamp"),
}

var spotRequestFilters = operation.Filters[types.SpotInstanceRequest]{
	Names: nothing[types.SpotInstanceRequest](`availability-zone-group create-time fault-code fault-message instance-id launch-group
		launch.block-device-mapping.delete-on-termination launch.block-device-mapping.device-name launch.block-device-mapping.snapshot-id
		launch.block-device-mapping.volume-size launch.block-device-mapping.volume-type launch.group-id launch.group-name launch.image-id
		launch.instance-type launch.kernel-id launch.key-name launch.monitoring-enabled launch.ramdisk-id launched-availability-zone
		launched-availability-zone-id network-interface.addresses.primary network-interface.delete-on-termination network-interface.description
		network-interface.device-index network-interface.group-id network-interface.network-interface-id network-interface.private-ip-address
		network-interface.subnet-id product-description spot-instance-request-id spot-price state status-code status-message type valid-from valid-until`),
	Tags: func(types.SpotInstanceRequest) []fsm.Tag { return nil },
}

// nothing are filters, named in a text, that look at nothing.
func nothing[T any](names string) map[string]func(T) []string {
	out := map[string]func(T) []string{}
	for _, name := range strings.Fields(names) {
		out[name] = base.None[T]
	}
	return out
}
