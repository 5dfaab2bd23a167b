package actions

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"hive/fsm"
)

// owned returns the record of a resource of the account, with its tags.
func owned(v *fsm.View, id string, facts ...Fact) (Record, bool) {
	return Record{Tags: fsm.TagsOf(v, id), Facts: facts}, true
}

// findTags finds a resource whose condition keys are its VPC and its tags.
func findTags(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	if !fsm.ResourceSeen(v, owner, id) {
		return Record{}, false
	}
	var facts []Fact
	if vpc := fsm.VPCOf(v, id); vpc != "" {
		facts = append(facts, vpcFact(vpc))
	}
	return Record{Tags: fsm.TagsBy(v, owner, id), Facts: facts}, true
}

func findInstance(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	i, ok := fsm.Instances.Get(v, fsm.InstanceID(id))
	if !ok || i.Account != owner {
		return Record{}, false
	}
	r, _ := owned(v, id, []Fact{
		{"ec2:instancetype", i.Type}, {"ec2:availabilityzone", i.Zone},
		{"ec2:instancemarkettype", marketType(i.SpotRequest != "")},
		{"ec2:instancebandwidthweighting", "default"}, {"ec2:tenancy", "default"}, {"ec2:rootdevicetype", "ebs"},
		{"ec2:instanceautorecovery", either(i.StaysDown, "disabled", "default")},
		{"ec2:ebsoptimized", strconv.FormatBool(fsm.EBSOptimized.Has(v, i.ID))},
		{"ec2:metadatahttptokens", either(i.Metadata.TokensRequired, "required", "optional")},
		{"ec2:metadatahttpendpoint", either(i.Metadata.Disabled, "disabled", "enabled")},
		{"ec2:instancemetadatatags", either(i.Metadata.Tags, "enabled", "disabled")},
		{"ec2:metadatahttpputresponsehoplimit", strconv.Itoa(int(i.Metadata.HopLimit))},
	}...)
	if p, ok := fsm.InstanceProfileByID(v, owner, i.Profile); ok {
		r.Facts = append(r.Facts, Fact{"ec2:instanceprofile", p.ARN()})
	}
	if x, ok := fsm.PlacementGroups.Get(v, i.PlacementGroup); ok {
		r.Facts = append(r.Facts, Fact{"ec2:placementgroup", ownPrefix + "placement-group/" + x.Name})
	}
	return r, true
}

func either(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}

func findVolume(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	x, ok := fsm.Volumes.Get(v, fsm.VolumeID(id))
	if !ok || x.Account != owner || x.Builder != "" {
		return Record{}, false
	}
	return owned(v, id, append(volumeFacts(x, len(x.Key) > 0), Fact{"ec2:availabilityzone", x.Zone})...)
}

// volumeFacts returns the condition keys of a volume, whether it exists or is to be made.
func volumeFacts(x fsm.Volume, encrypted bool) []Fact {
	out := []Fact{{"ec2:encrypted", strconv.FormatBool(encrypted)}, {"ec2:volumetype", x.Type}}
	if x.Size > 0 { // unknown for a volume of a snapshot that the account does not have
		out = append(out, Fact{"ec2:volumesize", strconv.FormatInt(x.Size, 10)})
	}
	if x.IOPS > 0 {
		out = append(out, Fact{"ec2:volumeiops", strconv.Itoa(int(x.IOPS))})
	}
	if x.Throughput > 0 {
		out = append(out, Fact{"ec2:volumethroughput", strconv.Itoa(int(x.Throughput))})
	}
	if x.Snapshot != "" {
		out = append(out, Fact{"ec2:parentsnapshot", snapshotPrefix + string(x.Snapshot)})
	}
	return out
}

// Prefixes of ARNs in facts. inPlace puts the region and the account of the caller into them.
const (
	regionMark     = "${Region}"
	snapshotPrefix = "arn:aws:ec2:${Region}::snapshot/"
	ownPrefix      = "arn:aws:ec2:${Region}:${Account}:"
)

func findSnapshot(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	x, ok := fsm.Snapshots.Get(v, fsm.SnapshotID(id))
	if !ok || !x.UsableBy(v, owner) {
		return Record{}, false
	}
	return Record{Tags: fsm.TagsBy(v, owner, id), Facts: snapshotFacts(x, owner)}, true
}

// snapshotFacts returns the condition keys of a snapshot. Other accounts than its owner do not learn its volume.
func snapshotFacts(x fsm.Snapshot, viewer fsm.AccountID) []Fact {
	owner := cmp.Or(x.Account, x.RecycledBy)
	out := []Fact{
		{"ec2:owner", string(owner)}, {"ec2:encrypted", strconv.FormatBool(len(x.Key) > 0)},
		{"ec2:volumesize", strconv.FormatInt(x.Size, 10)},
		{"ec2:snapshottime", time.UnixMilli(x.Started).UTC().Format(time.RFC3339)},
	}
	if x.Volume != "" && owner == viewer {
		out = append(out, Fact{"ec2:parentvolume", ownPrefix + "volume/" + string(x.Volume)})
	}
	return out
}

// findImage finds an image that the account may launch.
func findImage(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	x, ok := fsm.Images.Get(v, fsm.ImageID(id))
	if !ok || !x.LaunchableBy(owner) {
		return Record{}, false
	}
	publisher := x.OwnerID()
	if x.Publisher != nil && x.Publisher.OwnerAlias != "" {
		publisher = x.Publisher.OwnerAlias // as in AWS, the alias takes precedence
	}
	return Record{Tags: fsm.TagsBy(v, owner, id), Facts: imageFacts(fsm.AccountID(publisher), x.Public)}, true
}

func imageFacts(owner fsm.AccountID, public bool) []Fact {
	return []Fact{
		{"ec2:imagetype", "machine"}, {"ec2:rootdevicetype", "ebs"},
		{"ec2:owner", string(owner)}, {"ec2:public", strconv.FormatBool(public)},
	}
}

func findKeyPair(v *fsm.View, owner fsm.AccountID, name string) (Record, bool) {
	k, ok := fsm.KeyPairNamed(v, owner, name)
	if !ok {
		return Record{}, false
	}
	return recordOfKeyPair(v, k), true
}

func findKeyPairByID(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	for _, k := range fsm.KeyPairsOf(v, owner) {
		if k.ID == id {
			return recordOfKeyPair(v, k), true
		}
	}
	return Record{}, false
}

func recordOfKeyPair(v *fsm.View, k fsm.KeyPair) Record {
	return Record{Name: k.Name, Tags: fsm.TagsOf(v, k.ID), Facts: []Fact{{"ec2:keypairname", k.Name}, {"ec2:keypairtype", k.Type}}}
}

func findPlacementGroup(v *fsm.View, owner fsm.AccountID, name string) (Record, bool) {
	x, ok := fsm.PlacementGroupNamed(v, owner, name)
	return recordOfPlacementGroup(v, x), ok
}

func findPlacementGroupByID(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	x, ok := fsm.PlacementGroups.Get(v, fsm.PlacementGroupID(id))
	return recordOfPlacementGroup(v, x), ok && x.Account == owner
}

func recordOfPlacementGroup(v *fsm.View, x fsm.PlacementGroup) Record {
	return Record{Name: x.Name, Tags: fsm.TagsOf(v, string(x.ID)), Facts: []Fact{{"ec2:placementgroupname", x.Name}, {"ec2:placementgroupstrategy", x.Strategy}}}
}

func findVPC(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	x, ok := fsm.VPCs.Get(v, fsm.VPCID(id))
	if !ok || x.Account != owner {
		return Record{}, false
	}
	return owned(v, id, Fact{"ec2:tenancy", cmp.Or(x.Tenancy, "default")})
}

func vpcFact(id fsm.VPCID) Fact { return Fact{"ec2:vpc", ownPrefix + "vpc/" + string(id)} }

func findSubnet(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	x, ok := fsm.Subnets.Get(v, fsm.SubnetID(id))
	if !ok || x.Account != owner {
		return Record{}, false
	}
	return owned(v, id, Fact{"ec2:availabilityzone", x.Zone}, vpcFact(x.VPC))
}

func findGroupOfVPC(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	x, ok := fsm.SecurityGroups.Get(v, fsm.SecurityGroupID(id))
	if !ok || x.Account != owner {
		return Record{}, false
	}
	return owned(v, id, vpcFact(x.VPC))
}

func findInterface(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	x, ok := fsm.Interfaces.Get(v, fsm.InterfaceID(id))
	if !ok || x.Account != owner {
		return Record{}, false
	}
	subnet, _ := fsm.Subnets.Get(v, x.Subnet)
	return owned(v, id, Fact{"ec2:availabilityzone", subnet.Zone},
		Fact{"ec2:subnet", ownPrefix + "subnet/" + string(x.Subnet)}, vpcFact(x.VPC))
}

func findAddress(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	for _, x := range fsm.Addresses.By(v, fsm.ByID, id) {
		if x.Account == owner {
			return owned(v, id, Fact{"ec2:domain", "vpc"}, Fact{"ec2:publicipaddress", x.Public})
		}
	}
	return Record{}, false
}

func findEndpoint(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	x, ok := fsm.Endpoints.Get(v, fsm.EndpointID(id))
	if !ok || x.Account != owner {
		return Record{}, false
	}
	return owned(v, id, vpcFact(x.VPC), Fact{"ec2:vpceservicename", "com.amazonaws." + regionMark + "." + x.Service},
		Fact{"ec2:vpceserviceowner", "amazon"}, Fact{"ec2:vpceserviceregion", regionMark})
}

func findPeering(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	r, ok := findTags(v, owner, id)
	x, _ := fsm.Peerings.Get(v, fsm.PeeringID(id))
	r.Facts = append(r.Facts, peeringFacts(x.Requester, x.Accepter)...)
	return r, ok
}

func peeringFacts(requester, accepter fsm.PeeringSide) []Fact {
	arn := func(x fsm.PeeringSide) string {
		return "arn:aws:ec2:" + regionMark + ":" + string(x.Account) + ":vpc/" + string(x.VPC)
	}
	return []Fact{{"ec2:requestervpc", arn(requester)}, {"ec2:acceptervpc", arn(accepter)}}
}

func findImport(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	x, ok := fsm.ImportTasks.Get(v, id)
	if !ok || x.Account != owner {
		return Record{}, false
	}
	return Record{Tags: x.Tags}, true
}

// inPlace puts the region and the caller's account into a fact's ARN.
func (n *Needs) inPlace(owner, value string) string {
	if rest, ok := strings.CutPrefix(value, pointPrefix); ok {
		return n.kind("s3", "accesspoint").ARNOf(owner, rest)
	}
	if rest, ok := strings.CutPrefix(value, ownPrefix); ok {
		return "arn:aws:ec2:" + n.region + ":" + owner + ":" + rest
	}
	return strings.Replace(value, regionMark, n.region, 1)
}
