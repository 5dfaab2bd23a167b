package ec2

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
)

// shared makes a peering connection, an image and a snapshot of alice's that bob sees.
func shared(t *testing.T, r *rig) (ids []string) {
	ctx := t.Context()
	own, err := r.Client.CreateVpc(ctx, &sdk.CreateVpcInput{CidrBlock: str("10.1.0.0/16")})
	if err != nil {
		t.Fatal(err)
	}
	other, err := r.Bob.CreateVpc(ctx, &sdk.CreateVpcInput{CidrBlock: str("10.2.0.0/16")})
	if err != nil {
		t.Fatal(err)
	}
	peering, err := r.Client.CreateVpcPeeringConnection(ctx, &sdk.CreateVpcPeeringConnectionInput{
		VpcId: own.Vpc.VpcId, PeerVpcId: other.Vpc.VpcId, PeerOwnerId: aws.String(ec2test.BobID),
	})
	if err != nil {
		t.Fatal(err)
	}
	image := r.Image()
	if _, err := r.Client.ModifyImageAttribute(ctx, &sdk.ModifyImageAttributeInput{
		ImageId: &image, LaunchPermission: &types.LaunchPermissionModifications{Add: []types.LaunchPermission{{UserId: aws.String(ec2test.BobID)}}},
	}); err != nil {
		t.Fatal(err)
	}
	const snapshot = "snap-0123456789abcdef0"
	shareSnapshot(t, r, snapshot, types.OperationTypeAdd)
	return []string{*peering.VpcPeeringConnection.VpcPeeringConnectionId, image, snapshot}
}

func shareSnapshot(t *testing.T, r *rig, id string, op types.OperationType) {
	t.Helper()
	if _, err := r.Client.ModifySnapshotAttribute(t.Context(), &sdk.ModifySnapshotAttributeInput{
		SnapshotId: &id, Attribute: types.SnapshotAttributeNameCreateVolumePermission, OperationType: op, UserIds: []string{ec2test.BobID},
	}); err != nil {
		t.Fatal(err)
	}
}

// owners returns the value of the tag "owner" by resource, as DescribeTags tells it.
func owners(t *testing.T, client *sdk.Client) map[string]string {
	t.Helper()
	out, err := client.DescribeTags(t.Context(), &sdk.DescribeTagsInput{Filters: []types.Filter{{Name: str("key"), Values: []string{"owner"}}}})
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]string{}
	for _, x := range out.Tags {
		found[*x.ResourceId] = *x.Value
	}
	return found
}

// tagsShown returns the tags in the descriptions of a connection, an image and a snapshot.
func tagsShown(t *testing.T, client *sdk.Client, ids []string) (out [][]types.Tag) {
	t.Helper()
	ctx := t.Context()
	peerings, err := client.DescribeVpcPeeringConnections(ctx, &sdk.DescribeVpcPeeringConnectionsInput{VpcPeeringConnectionIds: ids[:1]})
	if err != nil {
		t.Fatal(err)
	}
	images, err := client.DescribeImages(ctx, &sdk.DescribeImagesInput{ImageIds: ids[1:2]})
	if err != nil {
		t.Fatal(err)
	}
	snapshots, err := client.DescribeSnapshots(ctx, &sdk.DescribeSnapshotsInput{SnapshotIds: ids[2:]})
	if err != nil {
		t.Fatal(err)
	}
	return [][]types.Tag{peerings.VpcPeeringConnections[0].Tags, images.Images[0].Tags, snapshots.Snapshots[0].Tags}
}

func TestEachAccountHasItsOwnTagsOnASharedResource(t *testing.T) {
	r := newRig(t)
	ids := shared(t, r)
	give := func(client *sdk.Client, value string, ids ...string) error {
		_, err := client.CreateTags(t.Context(), &sdk.CreateTagsInput{Resources: ids, Tags: []types.Tag{{Key: str("owner"), Value: &value}}})
		return err
	}
	own, err := r.Bob.CreateVpc(t.Context(), &sdk.CreateVpcInput{CidrBlock: str("10.3.0.0/16")})
	if err != nil {
		t.Fatal(err)
	}
	ec2test.WantCode(t, give(r.Client, "alice", ids...), "")
	ec2test.WantCode(t, give(r.Bob, "bob", append(ids, *own.Vpc.VpcId)...), "")
	for client, want := range map[*sdk.Client]string{r.Client: "alice", r.Bob: "bob"} {
		found := owners(t, client)
		for i, tags := range tagsShown(t, client, ids) {
			if len(tags) != 1 || *tags[0].Value != want || found[ids[i]] != want {
				t.Errorf("%s has %v, and %q by DescribeTags; want %s", ids[i], tags, found[ids[i]], want)
			}
		}
	}
	if got := owners(t, r.Bob)[*own.Vpc.VpcId]; got != "bob" {
		t.Errorf("the VPC in the same request has %q", got)
	}
	if _, err := r.Bob.DeleteTags(t.Context(), &sdk.DeleteTagsInput{Resources: ids[:1], Tags: []types.Tag{{Key: str("owner")}}}); err != nil {
		t.Fatal(err)
	}
	if alice, bob := owners(t, r.Client)[ids[0]], owners(t, r.Bob)[ids[0]]; alice != "alice" || bob != "" {
		t.Errorf("after bob has removed his tag: %q and %q", alice, bob)
	}
	shareSnapshot(t, r, ids[2], types.OperationTypeRemove)
	if got := owners(t, r.Bob); got[ids[2]] != "" || got[ids[1]] != "bob" {
		t.Errorf("bob, who no longer sees the snapshot, has %v", got)
	}
	ec2test.WantCode(t, give(r.Bob, "bob", ids[2]), "InvalidSnapshot.NotFound")
}

func TestASharedResourceTakesTheTagsOfOthersWithIt(t *testing.T) {
	r := newRig(t)
	image := shared(t, r)[1]
	if _, err := r.Bob.CreateTags(t.Context(), &sdk.CreateTagsInput{Resources: []string{image}, Tags: []types.Tag{{Key: str("owner"), Value: str("bob")}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Client.DeregisterImage(t.Context(), &sdk.DeregisterImageInput{ImageId: &image}); err != nil {
		t.Fatal(err)
	}
	if got := owners(t, r.Bob); len(got) > 0 {
		t.Errorf("still there: %v", got)
	}
}
