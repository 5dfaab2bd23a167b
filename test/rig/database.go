package rig

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/internal/awscall"
	"hive/node/admin"
)

// OfferBlankEngine registers a blank disk as PostgreSQL 17.0, which saves building the image. DB instances get their
// guests and volumes, and stay in the status creating.
func (n *Node) OfferBlankEngine(ctx context.Context) error {
	client, err := awscall.New(awscall.Config{Socket: filepath.Join(n.Dir, admin.Socket), SocketPath: "/v1/rds/aws"})
	if err := errors.Join(err, n.Admin().Do(ctx, "POST", "/v1/rds", nil, nil)); err != nil {
		return err
	}
	blocks, compute := ebs.NewFromConfig(client.For("ebs")), ec2.NewFromConfig(client.For("ec2"))
	disk, err := blocks.StartSnapshot(ctx, &ebs.StartSnapshotInput{VolumeSize: aws.Int64(1)})
	if err != nil {
		return err
	}
	if _, err := blocks.CompleteSnapshot(ctx, &ebs.CompleteSnapshotInput{SnapshotId: disk.SnapshotId, ChangedBlocksCount: aws.Int32(0)}); err != nil {
		return err
	}
	root := aws.String("/dev/xvda")
	_, err = compute.RegisterImage(ctx, &ec2.RegisterImageInput{
		Name: new("postgres/17.0/x86_64/blank"), Architecture: "x86_64", BootMode: "legacy-bios", VirtualizationType: new("hvm"),
		RootDeviceName: root, BlockDeviceMappings: []types.BlockDeviceMapping{{
			DeviceName: root, Ebs: &types.EbsBlockDevice{SnapshotId: disk.SnapshotId, DeleteOnTermination: new(true)},
		}},
	})
	if err != nil {
		return fmt.Errorf("register the blank engine: %w", err)
	}
	return nil
}
