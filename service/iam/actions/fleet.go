package actions

import (
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/protocol"
	"hive/ec2/launchtemplate"
)

const RunAction = "ec2:RunInstances"

// requestSpot needs the operation's action on what the launch uses. AWS does not require ec2:RunInstances, but a Deny
// of it must hold here too: a Spot request would otherwise get around every limit on instances.
func requestSpot(r *Request, in *sdk.RequestSpotInstancesInput) {
	r.Need(r.AnyEC2("spot-instances-request"), tagsFor("spot-instances-request", in.TagSpecifications))
	launch, err := launchtemplate.OfSpotRequest(in)
	if err != nil {
		return // the handler fails in the same way
	}
	r.needLaunch(launch,
		"image", "key-pair", "network-interface", "placement-group", "security-group", "snapshot", "subnet")
	for i := range r.out {
		r.out[i].UnlessDenied = r.out[i].Action == RunAction
	}
}

// createFleet needs every launch that the fleet may try.
func createFleet(r *Request, in *sdk.CreateFleetInput) {
	r.Need(r.AnyEC2("fleet"), tagsFor("fleet", in.TagSpecifications))
	r.needTagging(in.TagSpecifications)
	if r.View == nil {
		r.NeedUnknownLaunch()
		return
	}
	pools, err := launchtemplate.FleetPools(r.View, r.Account(), in)
	if err != nil {
		r.NeedUnknownLaunch()
	}
	for _, spot := range []bool{false, true} {
		if launchtemplate.FleetTarget(in, spot) == 0 {
			continue
		}
		for _, p := range pools {
			r.needLaunch(p.Launch(spot, 1),
				"capacity-reservation", "image", "instance", "launch-template", "placement-group", "subnet", "volume")
		}
	}
}

// needLaunch adds what RunInstances needs, and the operation's own action on the resources of some kinds.
func (r *Request) needLaunch(in *sdk.RunInstancesInput, kinds ...string) {
	run := &Request{env: r.env, Action: RunAction}
	LaunchInstances(run, in)
	for _, x := range run.out {
		if x.Action == RunAction && slices.Contains(kinds, kindIn(x)) {
			x.Action = r.Action
			r.out = append(r.out, x)
		}
	}
	r.out = append(r.out, run.out...)
}

// kindIn returns the type of the EC2 resource that an access is for.
func kindIn(x protocol.Access) string {
	head, _, _ := strings.Cut(x.Resource, "/")
	return head[strings.LastIndexByte(head, ':')+1:]
}
