package ec2

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// launchedRow is an instance with the image that it was launched from.
type launchedRow struct {
	instanceRow
	image imageRow // empty if the image is gone, or if the account may not launch it any more
}

// DescribeInstanceImageMetadata tells of the images that instances were launched from.
func (s *Service) DescribeInstanceImageMetadata(ctx context.Context, c *principal.Caller, in *sdk.DescribeInstanceImageMetadataInput) (*sdk.DescribeInstanceImageMetadataOutput, error) {
	if err := base.CheckIDs("i", in.InstanceIds); err != nil {
		return nil, err
	}
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[launchedRow]{
		Filters: s.launchedFilters(), Key: func(r launchedRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) (out []launchedRow, err error) {
			instances, err := instanceRows(v, base.Account(c), in.InstanceIds)
			if err != nil {
				return nil, err
			}
			images, err := imageRows(v, base.Account(c), nil)
			byID := map[fsm.ImageID]imageRow{}
			for _, x := range images {
				byID[x.ID] = x
			}
			for _, i := range instances {
				out = append(out, launchedRow{i, byID[i.Image]})
			}
			return out, err
		},
	})
	return &sdk.DescribeInstanceImageMetadataOutput{InstanceImageMetadata: operation.Each(rows, s.launchedOut), NextToken: next}, err
}

func (s *Service) launchedOut(r launchedRow) types.InstanceImageMetadata {
	image := &types.ImageMetadata{ImageId: aws.String(string(r.Image))}
	if r.image.ID != "" {
		x := imageOut(r.image)
		image = &types.ImageMetadata{
			ImageId: x.ImageId, CreationDate: x.CreationDate, DeprecationTime: x.DeprecationTime, ImageAllowed: aws.Bool(true), ImageOwnerAlias: x.ImageOwnerAlias,
			IsPublic: x.Public, Name: x.Name, OwnerId: x.OwnerId, State: x.State,
		}
	}
	return types.InstanceImageMetadata{
		AvailabilityZone: aws.String(r.Zone), ImageMetadata: image, InstanceId: aws.String(string(r.ID)), InstanceType: types.InstanceType(r.Type),
		LaunchTime: base.Time(r.Launched), OwnerId: aws.String(string(r.Account)), State: stateOut(r.State), Tags: base.TagsHeld(r.tags), ZoneId: aws.String(s.ZoneID(r.Zone)),
	}
}

// launchedFilters are the filters of DescribeInstanceImageMetadata. Source: its page in the Amazon EC2 API Reference.
func (s *Service) launchedFilters() operation.Filters[launchedRow] {
	return operation.Filters[launchedRow]{
		Names: map[string]func(launchedRow) []string{
			"availability-zone":   func(r launchedRow) []string { return base.One(r.Zone) },
			"image-allowed":       func(r launchedRow) []string { return base.YesNo(r.image.ID != "") },
			"instance-id":         func(r launchedRow) []string { return base.One(r.ID) },
			"instance-state-name": func(r launchedRow) []string { return base.One(r.State) },
			"instance-type":       func(r launchedRow) []string { return base.One(r.Type) },
			"launch-time":         func(r launchedRow) []string { return base.Moment(r.Launched) },
			"owner-alias":         func(r launchedRow) []string { return base.One(r.image.owners.alias) },
			"owner-id":            func(r launchedRow) []string { return r.image.owners.ids },
			"zone-id":             func(r launchedRow) []string { return base.One(s.ZoneID(r.Zone)) },
		},
		Tags: func(r launchedRow) []fsm.Tag { return r.tags },
	}
}
