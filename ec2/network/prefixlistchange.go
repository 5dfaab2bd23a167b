package network

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

// maxPrefixes is how many entries a prefix list can have.
const maxPrefixes = 1000

func errFull(most int32) error {
	return base.Bad("PrefixListMaxEntriesExceeded", "You've reached the maximum number of entries for the prefix list: %d.", most)
}

func checkPrefixListName(name string) error {
	switch {
	case name == "" || len(name) > 255:
		return base.Invalid("Value (%s) for parameter PrefixListName is invalid. It must have 1 to 255 characters.", name)
	case strings.HasPrefix(name, "com.amazonaws"):
		return base.Invalid("Value (%s) for parameter PrefixListName is invalid. The name cannot start with com.amazonaws.", name)
	}
	return nil
}

func checkPrefixListSize(most int32) error {
	if most < 1 || most > maxPrefixes {
		return base.Invalid("Invalid value '%d' for MaxEntries. It must be between 1 and %d.", most, maxPrefixes)
	}
	return nil
}

// prefixAt returns the place that a range has among the entries, or would have, and whether they have it.
func prefixAt(list []fsm.PrefixListEntry, cidr string) (int, bool) {
	return slices.BinarySearchFunc(list, cidr, func(e fsm.PrefixListEntry, cidr string) int { return cmp.Compare(e.CIDR, cidr) })
}

// addPrefixes adds the entries of a request to a prefix list.
func addPrefixes(x *fsm.PrefixList, add []types.AddPrefixListEntry) error {
	for _, e := range add {
		cidr, err := cidrOf(aws.ToString(e.Cidr), x.Six)
		if err != nil {
			return err
		}
		if len(aws.ToString(e.Description)) > 255 {
			return base.Invalid("Value (%s) for parameter Description is invalid. It can have up to 255 characters.", *e.Description)
		}
		at, exists := prefixAt(x.Entries, cidr)
		if exists {
			return base.Bad("InvalidRequest", "The prefix list already has the entry %s.", cidr)
		}
		x.Entries = slices.Insert(x.Entries, at, fsm.PrefixListEntry{CIDR: cidr, Description: aws.ToString(e.Description)})
	}
	if len(x.Entries) > int(x.Max) {
		return errFull(x.Max)
	}
	return nil
}

// CreateManagedPrefixList makes a prefix list.
func (s *Service) CreateManagedPrefixList(ctx context.Context, c *principal.Caller, in *sdk.CreateManagedPrefixListInput) (*sdk.CreateManagedPrefixListOutput, error) {
	family, name := aws.ToString(in.AddressFamily), aws.ToString(in.PrefixListName)
	if family != ipv4Family && family != ipv6Family {
		return nil, base.Invalid("Value (%s) for parameter AddressFamily is invalid. Valid values: IPv4, IPv6.", family)
	}
	x := fsm.PrefixList{Account: base.Account(c), Name: name, Six: family == ipv6Family, Max: aws.ToInt32(in.MaxEntries), Version: 1, State: string(types.PrefixListStateCreateComplete)}
	if err := checkPrefixListName(name); err != nil {
		return nil, err
	}
	if err := checkPrefixListSize(x.Max); err != nil {
		return nil, err
	}
	if err := addPrefixes(&x, in.Entries); err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypePrefixList)
	if err != nil {
		return nil, err
	}
	token, err := s.Steps.Once(c, in, s.Clock())
	if err != nil {
		return nil, err
	}
	var made prefixListRow
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		if ids, err := s.Steps.Made(d.View(), token); err != nil || ids != nil {
			if err == nil {
				x, _ := fsm.PrefixLists.Get(d.View(), fsm.PrefixListID(ids[0]))
				made = prefixListRow{x, fsm.TagsOf(d.View(), ids[0])}
			}
			return err
		}
		id, err := s.NewID("pl")
		x.ID = fsm.PrefixListID(id)
		made = prefixListRow{x, tags[types.ResourceTypePrefixList]}
		fsm.PrefixLists.Save(d, x.ID, x)
		d.Tag(x.Account, id, made.tags)
		d.Once(token, id)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "prefix list created", "list", made.ID)
	out := s.prefixListOut(made)
	out.State = types.PrefixListStateCreateInProgress // as AWS answers, though it is complete at once
	return &sdk.CreateManagedPrefixListOutput{PrefixList: &out}, nil
}

// changePrefixList has edit change a prefix list of the caller, and returns it.
func (s *Service) changePrefixList(ctx context.Context, c *principal.Caller, list *string, dry *bool, edit func(*fsm.Draft, *fsm.PrefixList) error) (types.ManagedPrefixList, error) {
	id, err := base.RequiredID("pl", "PrefixListId", list)
	if err != nil {
		return types.ManagedPrefixList{}, err
	}
	var row prefixListRow
	err = s.change(ctx, dry, func(d *fsm.Draft) error {
		x, err := owned(d, c, fsm.PrefixLists, fsm.PrefixListID(id))
		if err != nil {
			return err
		}
		x.Entries, x.Message = slices.Clone(x.Entries), ""
		if err := edit(d, &x); err != nil {
			return err
		}
		row = prefixListRow{x, fsm.TagsOf(d.View(), id)}
		return nil
	})
	return s.prefixListOut(row), err
}

// ModifyManagedPrefixList changes the entries of a prefix list, which makes a new version, or its name or size.
func (s *Service) ModifyManagedPrefixList(ctx context.Context, c *principal.Caller, in *sdk.ModifyManagedPrefixListInput) (*sdk.ModifyManagedPrefixListOutput, error) {
	if err := base.Constants(nil).Supports(in, "AddEntries", "CurrentVersion", "MaxEntries", "PrefixListId", "PrefixListName", "RemoveEntries"); err != nil {
		return nil, err
	}
	entries := len(in.AddEntries)+len(in.RemoveEntries) > 0
	switch {
	case entries && in.MaxEntries != nil:
		return nil, base.Bad(base.CodeCombination, "The parameter MaxEntries cannot be used with the parameter AddEntries or RemoveEntries")
	case entries && in.CurrentVersion == nil:
		return nil, base.Missing("CurrentVersion")
	case !entries && in.MaxEntries == nil && in.PrefixListName == nil:
		return nil, base.Missing("AddEntries, RemoveEntries, MaxEntries or PrefixListName")
	}
	out, err := s.changePrefixList(ctx, c, in.PrefixListId, in.DryRun, func(d *fsm.Draft, x *fsm.PrefixList) error {
		if in.CurrentVersion != nil && *in.CurrentVersion != x.Version {
			return errVersion(x)
		}
		x.State = string(types.PrefixListStateModifyComplete)
		if in.PrefixListName != nil {
			if err := checkPrefixListName(*in.PrefixListName); err != nil {
				return err
			}
			x.Name = *in.PrefixListName
		}
		if in.MaxEntries != nil {
			if err := resize(d, x, *in.MaxEntries); err != nil {
				return err
			}
		}
		if entries {
			if err := exchange(x, in.RemoveEntries, in.AddEntries); err != nil {
				return err
			}
			x.Version++
		}
		fsm.PrefixLists.Save(d, x.ID, *x)
		return nil
	})
	if err != nil {
		return nil, err
	}
	out.State = types.PrefixListStateModifyInProgress
	return &sdk.ModifyManagedPrefixListOutput{PrefixList: &out}, nil
}

func errVersion(x *fsm.PrefixList) error {
	return base.Bad("PrefixListVersionMismatch", "The prefix list has the incorrect version number. The current version is %d.", x.Version)
}

// exchange removes entries from a prefix list and adds others.
func exchange(x *fsm.PrefixList, remove []types.RemovePrefixListEntry, add []types.AddPrefixListEntry) error {
	for _, e := range remove {
		cidr, err := cidrOf(aws.ToString(e.Cidr), x.Six)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(add, func(a types.AddPrefixListEntry) bool { return aws.ToString(a.Cidr) == *e.Cidr }) {
			return base.Invalid("Request cannot contain Cidr %s in both AddPrefixListEntries and RemovePrefixListEntries", cidr)
		}
		at, exists := prefixAt(x.Entries, cidr)
		if !exists {
			return base.Invalid("Invalid value '%s' for RemoveEntries. The prefix list has no such entry.", cidr)
		}
		x.Entries = slices.Delete(x.Entries, at, at+1)
	}
	return addPrefixes(x, add)
}

// resize changes how many entries a prefix list can have. As in AWS, the list itself tells when a resource that refers to it has no room
// for more.
func resize(d *fsm.Draft, x *fsm.PrefixList, most int32) error {
	if err := checkPrefixListSize(most); err != nil {
		return err
	}
	if int(most) < len(x.Entries) {
		return base.Invalid("Invalid value '%d' for MaxEntries. The prefix list has %d entries.", most, len(x.Entries))
	}
	var full []string
	for _, r := range references(d, x.ID, sizes{x.ID: most}) {
		if r.full && len(full) < 10 {
			full = append(full, r.id)
		}
	}
	if full != nil {
		x.State, x.Message = string(types.PrefixListStateModifyFailed), "The following resources do not support the new maximum size: "+strings.Join(full, ", ")
		return nil
	}
	x.Max = most
	return nil
}

// RestoreManagedPrefixListVersion gives a prefix list the entries of an earlier version again, as a new version.
func (s *Service) RestoreManagedPrefixListVersion(ctx context.Context, c *principal.Caller, in *sdk.RestoreManagedPrefixListVersionInput) (*sdk.RestoreManagedPrefixListVersionOutput, error) {
	out, err := s.changePrefixList(ctx, c, in.PrefixListId, in.DryRun, func(d *fsm.Draft, x *fsm.PrefixList) (err error) {
		if aws.ToInt64(in.CurrentVersion) != x.Version {
			return errVersion(x)
		}
		if x.Entries, err = entriesOf(d.View(), *x, aws.ToInt64(in.PreviousVersion)); err != nil {
			return err
		}
		if len(x.Entries) > int(x.Max) {
			return errFull(x.Max)
		}
		x.Version++
		x.State = string(types.PrefixListStateRestoreComplete)
		fsm.PrefixLists.Save(d, x.ID, *x)
		return nil
	})
	if err != nil {
		return nil, err
	}
	out.State = types.PrefixListStateRestoreInProgress
	return &sdk.RestoreManagedPrefixListVersionOutput{PrefixList: &out}, nil
}

// DeleteManagedPrefixList deletes a prefix list that nothing refers to.
func (s *Service) DeleteManagedPrefixList(ctx context.Context, c *principal.Caller, in *sdk.DeleteManagedPrefixListInput) (*sdk.DeleteManagedPrefixListOutput, error) {
	out, err := s.changePrefixList(ctx, c, in.PrefixListId, in.DryRun, func(d *fsm.Draft, x *fsm.PrefixList) error {
		if using := references(d, x.ID, nil); len(using) > 0 {
			return base.Bad("DependencyViolation", "The prefixList '%s' has dependencies and cannot be deleted. %s refers to it.", x.ID, using[0].id)
		}
		fsm.PrefixLists.Remove(d, x.ID)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "prefix list deleted", "list", aws.ToString(in.PrefixListId))
	out.State = types.PrefixListStateDeleteInProgress
	return &sdk.DeleteManagedPrefixListOutput{PrefixList: &out}, nil
}
