package ec2

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/fsm"
)

// Limits of placement groups. Source: "Placement groups", Amazon EC2 User Guide.
const (
	maxPlacementName  = 255
	maxPartitions     = 7
	defaultPartitions = 2
)

func errNoPlacementGroup(name string) *protocol.Error {
	return base.Bad("InvalidPlacementGroup.Unknown", "The Placement Group '%s' is unknown.", name)
}

// placementRow is a placement group with its tags.
type placementRow struct {
	fsm.PlacementGroup
	tags []fsm.Tag
}

func (s *Service) placementGroupOut(r placementRow) types.PlacementGroup {
	out := types.PlacementGroup{
		GroupArn: aws.String(s.placementARN(r.PlacementGroup)), GroupId: aws.String(string(r.ID)), GroupName: aws.String(r.Name), State: types.PlacementGroupStateAvailable,
		Strategy: types.PlacementStrategy(r.Strategy), SpreadLevel: types.SpreadLevel(r.Level), Tags: base.TagsHeld(r.tags),
	}
	if r.Strategy == fsm.PlacePartition {
		out.PartitionCount = aws.Int32(r.Partitions)
	}
	return out
}

// placementARN is the ARN of a placement group, which has its name and not its id.
func (s *Service) placementARN(x fsm.PlacementGroup) string {
	return s.ARNOf(x.Account, "placement-group/"+x.Name)
}

// CreatePlacementGroup makes a placement group.
func (s *Service) CreatePlacementGroup(ctx context.Context, c *principal.Caller, in *sdk.CreatePlacementGroupInput) (*sdk.CreatePlacementGroupOutput, error) {
	if err := constants.Supports(in, "GroupName", "PartitionCount", "SpreadLevel", "Strategy", "TagSpecifications"); err != nil {
		return nil, err
	}
	x, err := placementAsked(in)
	if err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypePlacementGroup)
	if err != nil {
		return nil, err
	}
	id, err := s.NewID("pg")
	if err != nil {
		return nil, err
	}
	x.ID, x.Account = fsm.PlacementGroupID(id), base.Account(c)
	made := placementRow{x, tags[types.ResourceTypePlacementGroup]}
	err = s.Decide(ctx, in.DryRun, func(d *fsm.Draft) error {
		for range fsm.PlacementGroups.ReadBy(d, fsm.ByName, c.Account+"/"+x.Name) {
			return base.Bad("InvalidPlacementGroup.Duplicate", "The placement group '%s' already exists.", x.Name)
		}
		fsm.PlacementGroups.Save(d, x.ID, x)
		d.Tag(x.Account, id, made.tags)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "placement group created", "group", id, "name", x.Name, "strategy", x.Strategy)
	out := s.placementGroupOut(made)
	return &sdk.CreatePlacementGroupOutput{PlacementGroup: &out}, nil
}

// placementAsked checks the form of a new placement group.
func placementAsked(in *sdk.CreatePlacementGroupInput) (x fsm.PlacementGroup, err error) {
	x = fsm.PlacementGroup{Name: aws.ToString(in.GroupName), Strategy: string(cmp.Or(in.Strategy, types.PlacementStrategyCluster)), Level: string(in.SpreadLevel)}
	switch {
	case x.Name == "":
		return x, base.Missing("GroupName")
	case len(x.Name) > maxPlacementName || strings.ContainsFunc(x.Name, func(r rune) bool { return r < ' ' || r > '~' }):
		return x, base.Invalid("Value for parameter groupName is invalid. It must be 1 to %d ASCII characters.", maxPlacementName)
	case !slices.Contains([]string{fsm.PlaceCluster, fsm.PlaceSpread, fsm.PlacePartition}, x.Strategy):
		return x, base.Bad(base.CodeUnsupported, "The strategy %s is not supported: use cluster, spread or partition.", x.Strategy)
	case x.Level != "" && x.Strategy != fsm.PlaceSpread:
		return x, base.Bad(base.CodeCombination, "The parameter spreadLevel can be used only with the strategy spread")
	case in.PartitionCount != nil && x.Strategy != fsm.PlacePartition:
		return x, base.Bad(base.CodeCombination, "The parameter partitionCount can be used only with the strategy partition")
	}
	switch x.Strategy {
	case fsm.PlaceSpread:
		x.Level = cmp.Or(x.Level, string(types.SpreadLevelRack))
	case fsm.PlacePartition:
		x.Partitions = aws.ToInt32(cmp.Or(in.PartitionCount, aws.Int32(defaultPartitions)))
		if x.Partitions < 1 || x.Partitions > maxPartitions {
			return x, base.Invalid("Value (%d) for parameter partitionCount is invalid. It must be from 1 to %d.", x.Partitions, maxPartitions)
		}
	}
	return x, nil
}

// DeletePlacementGroup deletes a placement group that has no instances.
func (s *Service) DeletePlacementGroup(ctx context.Context, c *principal.Caller, in *sdk.DeletePlacementGroupInput) (*sdk.DeletePlacementGroupOutput, error) {
	name := aws.ToString(in.GroupName)
	if name == "" {
		return nil, base.Missing("GroupName")
	}
	err := s.Decide(ctx, in.DryRun, func(d *fsm.Draft) error {
		x, ok := fsm.PlacementGroupNamed(d.View(), base.Account(c), name)
		if !ok {
			return errNoPlacementGroup(name)
		}
		for _, i := range fsm.Instances.ReadBy(d, fsm.ByPlacementGroup, string(x.ID)) {
			if i.State != fsm.InstanceTerminated {
				return base.Bad("InvalidPlacementGroup.InUse", "The placement group '%s' is in use and may not be deleted.", name)
			}
		}
		fsm.PlacementGroups.Remove(d, x.ID)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "placement group deleted", "name", name)
	return &sdk.DeletePlacementGroupOutput{}, nil
}

// DescribePlacementGroups lists placement groups: those of ids and of names, or all.
func (s *Service) DescribePlacementGroups(ctx context.Context, c *principal.Caller, in *sdk.DescribePlacementGroupsInput) (*sdk.DescribePlacementGroupsOutput, error) {
	rows, _, err := operation.List(ctx, s.Steps, in, operation.Listing[placementRow]{
		Filters: s.placementFilters(), Kind: "pg", IDs: in.GroupIds, Key: func(r placementRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) (out []placementRow, err error) {
			for _, name := range in.GroupNames {
				if _, ok := fsm.PlacementGroupNamed(v, base.Account(c), name); !ok {
					return nil, errNoPlacementGroup(name)
				}
			}
			for _, x := range fsm.PlacementGroups.By(v, fsm.ByAccount, c.Account) {
				if len(in.GroupNames) == 0 || slices.Contains(in.GroupNames, x.Name) {
					out = append(out, placementRow{x, fsm.TagsOf(v, string(x.ID))})
				}
			}
			return out, nil
		},
	})
	return &sdk.DescribePlacementGroupsOutput{PlacementGroups: operation.Each(rows, s.placementGroupOut)}, err
}

// placementFilters are the filters of DescribePlacementGroups. Source: its page in the Amazon EC2 API Reference.
func (s *Service) placementFilters() operation.Filters[placementRow] {
	return operation.Filters[placementRow]{
		Names: map[string]func(placementRow) []string{
			"group-arn":    func(r placementRow) []string { return base.One(s.placementARN(r.PlacementGroup)) },
			"group-name":   func(r placementRow) []string { return base.One(r.Name) },
			"spread-level": func(r placementRow) []string { return base.One(r.Level) },
			"state":        func(placementRow) []string { return base.One(types.PlacementGroupStateAvailable) },
			"strategy":     func(r placementRow) []string { return base.One(r.Strategy) },
		},
		Tags: func(r placementRow) []fsm.Tag { return r.tags },
	}
}

// ModifyInstancePlacement moves a stopped instance into another placement group or partition, or out of its group.
func (s *Service) ModifyInstancePlacement(ctx context.Context, c *principal.Caller, in *sdk.ModifyInstancePlacementInput) (*sdk.ModifyInstancePlacementOutput, error) {
	id, err := base.RequiredID("i", "InstanceId", in.InstanceId)
	if err != nil {
		return nil, err
	}
	if err := constants.Supports(in, "InstanceId", "GroupId", "GroupName", "PartitionNumber"); err != nil {
		return nil, err
	}
	if in.GroupId == nil && in.GroupName == nil && in.PartitionNumber == nil && in.Affinity == "" && in.Tenancy == "" {
		return nil, base.Missing("GroupName")
	}
	stays := in.GroupId == nil && in.GroupName == nil
	err = s.Decide(ctx, nil, func(d *fsm.Draft) error {
		own, err := ownInstances(d.View(), base.Account(c), []string{id})
		if err != nil || stays && in.PartitionNumber == nil { // it asks for what is so anyway
			return err
		}
		i, _ := fsm.Instances.Read(d, own[0].ID)
		asked := groupRef{aws.ToString(in.GroupId), aws.ToString(in.GroupName), in.PartitionNumber}
		if stays {
			asked.id = string(i.PlacementGroup)
		}
		if err := asked.check(); err != nil {
			return err
		}
		return moveIntoGroup(d, i, asked)
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "instance placement modified", "instance", id)
	return &sdk.ModifyInstancePlacementOutput{Return: aws.Bool(true)}, nil
}

// moveIntoGroup gives an instance another placement group, or none, for its next start.
func moveIntoGroup(d *fsm.Draft, i fsm.Instance, asked groupRef) error {
	with, err := asked.resolve(d.View(), i.Account, i.ID)
	if err != nil {
		return err
	}
	if i.State != fsm.InstanceStopped {
		return base.Bad("IncorrectInstanceState", "The instance '%s' is not in the 'stopped' state.", i.ID)
	}
	if with.ID != "" {
		fsm.PlacementGroups.Read(d, with.ID)
		fsm.Instances.ReadBy(d, fsm.ByPlacementGroup, string(with.ID))
		if _, err := confineCluster(d.View(), with.PlacementGroup, i.ID, []string{i.Zone}); err != nil {
			return err
		}
	}
	i.PlacementGroup, i.Partition = with.ID, with.PartitionOrder()[0]
	fsm.Instances.Save(d, i.ID, i)
	return nil
}
