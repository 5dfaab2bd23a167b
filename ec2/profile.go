package ec2

import (
	"context"
	"errors"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/fsm"
)

// profileSpecified is the instance profile that a request names by name or ARN; none where it names none.
func profileSpecified(v *fsm.View, owner fsm.AccountID, spec *types.IamInstanceProfileSpecification) (fsm.InstanceProfile, error) {
	var none fsm.InstanceProfile
	name, arn := "", ""
	if spec != nil {
		name, arn = aws.ToString(spec.Name), aws.ToString(spec.Arn)
	}
	switch {
	case name == "" && arn == "":
		return none, nil
	case name != "" && arn != "":
		return none, base.Bad(base.CodeCombination, "The parameter 'iamInstanceProfile.name' may not be used in combination with 'iamInstanceProfile.arn'")
	case arn != "":
		if p, ok := fsm.InstanceProfileByARN(v, owner, arn); ok {
			return p, nil
		}
		return none, base.Invalid("Value (%s) for parameter iamInstanceProfile.arn is invalid. Invalid IAM Instance Profile ARN", arn)
	}
	if p, ok := fsm.InstanceProfileByName(v, owner, name); ok {
		return p, nil
	}
	return none, base.Invalid("Value (%s) for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance Profile name", name)
}

func profileOut(p *fsm.InstanceProfile) *types.IamInstanceProfile {
	if p == nil {
		return nil
	}
	return &types.IamInstanceProfile{Arn: aws.String(p.Entity().ARN()), Id: aws.String(string(p.ID))}
}

// ofProfile is what of says of a row's profile.
func ofProfile(r instanceRow, of func(*fsm.InstanceProfile) string) []string {
	if r.profile == nil {
		return nil
	}
	return base.One(of(r.profile))
}

// tieOut is an association as EC2 tells of it.
func tieOut(r instanceRow, state types.IamInstanceProfileAssociationState) *types.IamInstanceProfileAssociation {
	return &types.IamInstanceProfileAssociation{
		AssociationId: aws.String(r.ProfileTie), InstanceId: aws.String(string(r.ID)), IamInstanceProfile: profileOut(r.profile),
		State: state, Timestamp: base.Unless0(r.ProfileAt),
	}
}

// AssociateIamInstanceProfile gives an instance without one an instance profile. Its guest has the role's credentials at once.
func (s *Service) AssociateIamInstanceProfile(ctx context.Context, c *principal.Caller, in *sdk.AssociateIamInstanceProfileInput) (*sdk.AssociateIamInstanceProfileOutput, error) {
	id, err := base.RequiredID("i", "InstanceId", in.InstanceId)
	if err != nil {
		return nil, err
	}
	if in.IamInstanceProfile == nil {
		return nil, base.Missing("IamInstanceProfile")
	}
	row, err := s.tie(ctx, c, in.IamInstanceProfile, nil, func(i fsm.Instance) (bool, error) {
		if string(i.ID) == id && i.ProfileTie != "" {
			return true, base.Bad("IncorrectState", "There is an existing association for instance %s", id)
		}
		return string(i.ID) == id, nil
	}, base.NotFound(id))
	if err != nil {
		return nil, err
	}
	return &sdk.AssociateIamInstanceProfileOutput{IamInstanceProfileAssociation: tieOut(row, types.IamInstanceProfileAssociationStateAssociating)}, nil
}

// ReplaceIamInstanceProfileAssociation gives an instance another instance profile than it has.
func (s *Service) ReplaceIamInstanceProfileAssociation(ctx context.Context, c *principal.Caller, in *sdk.ReplaceIamInstanceProfileAssociationInput) (*sdk.ReplaceIamInstanceProfileAssociationOutput, error) {
	id, err := base.RequiredID(tiePrefix, "AssociationId", in.AssociationId)
	if err != nil {
		return nil, err
	}
	if in.IamInstanceProfile == nil {
		return nil, base.Missing("IamInstanceProfile")
	}
	row, err := s.tie(ctx, c, in.IamInstanceProfile, nil, tiedBy(id), base.NotFound(id))
	if err != nil {
		return nil, err
	}
	return &sdk.ReplaceIamInstanceProfileAssociationOutput{IamInstanceProfileAssociation: tieOut(row, types.IamInstanceProfileAssociationStateAssociating)}, nil
}

// DisassociateIamInstanceProfile takes its instance profile from an instance.
func (s *Service) DisassociateIamInstanceProfile(ctx context.Context, c *principal.Caller, in *sdk.DisassociateIamInstanceProfileInput) (*sdk.DisassociateIamInstanceProfileOutput, error) {
	id, err := base.RequiredID(tiePrefix, "AssociationId", in.AssociationId)
	if err != nil {
		return nil, err
	}
	var before instanceRow
	if _, err := s.tie(ctx, c, nil, &before, tiedBy(id), base.NotFound(id)); err != nil {
		return nil, err
	}
	return &sdk.DisassociateIamInstanceProfileOutput{IamInstanceProfileAssociation: tieOut(before, types.IamInstanceProfileAssociationStateDisassociating)}, nil
}

// tiePrefix is what ids of associations begin with.
const tiePrefix = "iip-assoc"

func tiedBy(id string) func(fsm.Instance) (bool, error) {
	return func(i fsm.Instance) (bool, error) { return i.ProfileTie == id, nil }
}

// tie gives the account's instance that which picks another profile, none for a nil spec. It answers the instance as it is
// then, and in before, unless nil, as it was.
func (s *Service) tie(ctx context.Context, c *principal.Caller, spec *types.IamInstanceProfileSpecification, before *instanceRow,
	which func(fsm.Instance) (bool, error), none *protocol.Error,
) (row instanceRow, err error) {
	tie := ""
	if spec != nil {
		if tie, err = s.NewID(tiePrefix); err != nil {
			return row, err
		}
	}
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		i, err := instanceOf(v, base.Account(c), which, none)
		if err != nil {
			return nil, err
		}
		profile, err := profileSpecified(v, base.Account(c), spec)
		if err != nil {
			return nil, err
		}
		if spec != nil && profile.ID == "" {
			return nil, base.Missing("IamInstanceProfile.Name")
		}
		if i.State == fsm.InstanceShuttingDown || i.State == fsm.InstanceTerminated {
			return nil, wrongState(string(i.ID), "associated with an instance profile")
		}
		if before != nil {
			*before = newInstanceRow(v, i)
		}
		row = newInstanceRow(v, i)
		row.ProfileTie, row.ProfileAt, row.profile = tie, s.Now(), &profile
		return &fsm.SetInstanceProfile{ID: i.ID, Account: i.Account, Rev: i.Rev, Profile: profile.ID, Tie: tie, Now: row.ProfileAt}, nil
	}, fsm.ErrInvalid, fsm.ErrNotFound)
	if errors.Is(err, fsm.ErrInvalid) || errors.Is(err, fsm.ErrNotFound) {
		err = base.Bad("IncorrectState",
			"The instance or the instance profile was modified by another request. Try again.")
	}
	if err == nil {
		s.Changed(ctx, c, "instance profile changed", "instance", row.ID, "profile", row.Profile)
	}
	return row, err
}

// instanceOf is the account's instance that which picks.
func instanceOf(v *fsm.View, owner fsm.AccountID, which func(fsm.Instance) (bool, error), none *protocol.Error) (fsm.Instance, error) {
	for _, i := range fsm.Instances.By(v, fsm.ByAccount, string(owner)) {
		if ok, err := which(i); ok || err != nil {
			return i, err
		}
	}
	return fsm.Instance{}, none
}

var tieFilters = operation.Filters[instanceRow]{Names: map[string]func(instanceRow) []string{
	"instance-id": func(r instanceRow) []string { return base.One(r.ID) },
	"state": func(instanceRow) []string {
		return []string{string(types.IamInstanceProfileAssociationStateAssociated)}
	},
}}

// DescribeIamInstanceProfileAssociations lists which instances have which instance profiles.
func (s *Service) DescribeIamInstanceProfileAssociations(ctx context.Context, c *principal.Caller, in *sdk.DescribeIamInstanceProfileAssociationsInput) (*sdk.DescribeIamInstanceProfileAssociationsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[instanceRow]{
		Filters: tieFilters, Kind: tiePrefix, IDs: in.AssociationIds, Key: func(r instanceRow) string { return r.ProfileTie },
		Rows: func(v *fsm.View) ([]instanceRow, error) {
			all, err := instanceRows(v, base.Account(c), nil)
			return slices.DeleteFunc(all, func(r instanceRow) bool { return r.ProfileTie == "" || r.State == fsm.InstanceTerminated }), err
		},
	})
	if err != nil {
		return nil, err
	}
	out := &sdk.DescribeIamInstanceProfileAssociationsOutput{NextToken: next, IamInstanceProfileAssociations: []types.IamInstanceProfileAssociation{}}
	for _, r := range rows {
		out.IamInstanceProfileAssociations = append(out.IamInstanceProfileAssociations, *tieOut(r, types.IamInstanceProfileAssociationStateAssociated))
	}
	return out, nil
}
