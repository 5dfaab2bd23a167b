package network

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// prefixListRow is a prefix list with its tags.
type prefixListRow struct {
	fsm.PrefixList
	tags []fsm.Tag
}

var prefixListFilters = operation.Filters[prefixListRow]{
	Names: map[string]func(prefixListRow) []string{
		"owner-id":         func(r prefixListRow) []string { return base.One(r.Account) },
		"prefix-list-id":   func(r prefixListRow) []string { return base.One(r.ID) },
		"prefix-list-name": func(r prefixListRow) []string { return base.One(r.Name) },
	},
	Tags: func(r prefixListRow) []fsm.Tag { return r.tags },
}

// out returns a prefix list as answers have it. Those of services have neither versions nor a maximum.
func (s *Service) prefixListOut(r prefixListRow) types.ManagedPrefixList {
	out := types.ManagedPrefixList{
		AddressFamily: aws.String(r.family()), OwnerId: aws.String(string(r.Account)), PrefixListId: aws.String(string(r.ID)), PrefixListName: aws.String(r.Name),
		PrefixListArn: aws.String(s.ARNOf(fsm.AccountID(strings.ToLower(string(r.Account))), "prefix-list/"+string(r.ID))),
		State:         types.PrefixListState(r.State), Tags: base.TagsOut(r.tags),
	}
	if r.Account != fsm.AWSOwned {
		out.MaxEntries, out.Version = aws.Int32(r.Max), aws.Int64(r.Version)
	}
	if r.Message != "" {
		out.StateMessage = aws.String(r.Message)
	}
	return out
}

const ipv4Family, ipv6Family = "IPv4", "IPv6"

func (r prefixListRow) family() string {
	if r.Six {
		return ipv6Family
	}
	return ipv4Family
}

// DescribeManagedPrefixLists lists the prefix lists that the account has, and those of services.
func (s *Service) DescribeManagedPrefixLists(ctx context.Context, c *principal.Caller, in *sdk.DescribeManagedPrefixListsInput) (*sdk.DescribeManagedPrefixListsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[prefixListRow]{
		Filters: prefixListFilters, Limits: operation.Limits{Least: 1, Most: 100}, Kind: "pl", IDs: in.PrefixListIds,
		Key: func(r prefixListRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) (out []prefixListRow, err error) {
			for _, x := range fsm.PrefixLists.By(v, fsm.ByAccount, c.Account) {
				out = append(out, prefixListRow{x, fsm.TagsOf(v, string(x.ID))})
			}
			for _, x := range fsm.ServicePrefixLists(s.Region) {
				out = append(out, prefixListRow{PrefixList: x})
			}
			return out, nil
		},
	})
	return &sdk.DescribeManagedPrefixListsOutput{PrefixLists: operation.Each(rows, s.prefixListOut), NextToken: next}, err
}

// DescribePrefixLists lists the prefix lists of services, with their ranges.
func (s *Service) DescribePrefixLists(ctx context.Context, _ *principal.Caller, in *sdk.DescribePrefixListsInput) (*sdk.DescribePrefixListsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[fsm.PrefixList]{
		Filters: operation.Filters[fsm.PrefixList]{Names: map[string]func(fsm.PrefixList) []string{
			"prefix-list-id":   func(x fsm.PrefixList) []string { return base.One(x.ID) },
			"prefix-list-name": func(x fsm.PrefixList) []string { return base.One(x.Name) },
		}},
		Kind: "pl", IDs: in.PrefixListIds, Key: func(x fsm.PrefixList) string { return string(x.ID) },
		Rows: func(*fsm.View) ([]fsm.PrefixList, error) {
			all := fsm.ServicePrefixLists(s.Region)
			for _, id := range in.PrefixListIds {
				if !slices.ContainsFunc(all, func(x fsm.PrefixList) bool { return string(x.ID) == id }) {
					return nil, base.Bad("InvalidPrefixListId.NotFound", "The prefix list ID '%s' does not exist", id) // this operation writes the code in its own way
				}
			}
			return all, nil
		},
	})
	return &sdk.DescribePrefixListsOutput{NextToken: next, PrefixLists: operation.Each(rows, func(x fsm.PrefixList) types.PrefixList {
		out := types.PrefixList{PrefixListId: aws.String(string(x.ID)), PrefixListName: aws.String(x.Name)}
		for _, e := range x.Entries {
			out.Cidrs = append(out.Cidrs, e.CIDR)
		}
		return out
	})}, err
}

// usable reads a prefix list that the caller can use.
func usable(v *fsm.View, c *principal.Caller, id string) (fsm.PrefixList, error) {
	x, ok := fsm.PrefixListOf(v, base.Account(c), fsm.PrefixListID(id))
	if !ok {
		return x, base.NotFound(id)
	}
	return x, nil
}

// GetManagedPrefixListEntries lists the entries of a version of a prefix list.
func (s *Service) GetManagedPrefixListEntries(ctx context.Context, c *principal.Caller, in *sdk.GetManagedPrefixListEntriesInput) (*sdk.GetManagedPrefixListEntriesOutput, error) {
	id, err := base.RequiredID("pl", "PrefixListId", in.PrefixListId)
	if err != nil {
		return nil, err
	}
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[fsm.PrefixListEntry]{
		Limits: operation.Limits{Least: 1, Most: 100}, Key: func(e fsm.PrefixListEntry) string { return e.CIDR },
		Rows: func(v *fsm.View) ([]fsm.PrefixListEntry, error) {
			x, err := usable(v, c, id)
			if err != nil || in.TargetVersion == nil {
				return slices.Clone(x.Entries), err
			}
			return entriesOf(v, x, *in.TargetVersion)
		},
	})
	return &sdk.GetManagedPrefixListEntriesOutput{NextToken: next, Entries: operation.Each(rows, func(e fsm.PrefixListEntry) types.PrefixListEntry {
		out := types.PrefixListEntry{Cidr: aws.String(e.CIDR)}
		if e.Description != "" {
			out.Description = aws.String(e.Description)
		}
		return out
	})}, err
}

// entriesOf returns the entries of a version that a request names.
func entriesOf(v *fsm.View, x fsm.PrefixList, version int64) ([]fsm.PrefixListEntry, error) {
	out, ok := fsm.PrefixListVersion(v, x, version)
	if !ok {
		return nil, base.Invalid("Invalid value '%d' for version. The prefix list %s has no such version.", version, x.ID)
	}
	return slices.Clone(out), nil
}

// reference is a resource that refers to a prefix list.
type reference struct {
	id    string
	owner fsm.AccountID
	full  bool // it has no room for the list with its new size
}

// sizes are new sizes of prefix lists, which are not recorded yet.
type sizes map[fsm.PrefixListID]int32

// references returns what refers to a prefix list, in order of id.
func references(d *fsm.Draft, id fsm.PrefixListID, resized sizes) []reference {
	groups := map[fsm.SecurityGroupID]bool{}
	var out []reference
	for _, r := range fsm.SecurityGroupRules.ReadBy(d, fsm.ByPrefixList, string(id)) {
		if !groups[r.Group] {
			groups[r.Group] = true
			rules := slices.Collect(maps.Values(maps.Collect(fsm.SecurityGroupRules.ReadBy(d, fsm.BySecurityGroup, string(r.Group)))))
			out = append(out, reference{string(r.Group), r.Account, max(weigh(d, rules, false, resized), weigh(d, rules, true, resized)) > maxRules})
		}
	}
	for _, t := range fsm.RouteTables.ReadBy(d, fsm.ByPrefixList, string(id)) {
		out = append(out, reference{string(t.ID), t.Account, weighRoutes(d, t, resized) > maxRoutes})
	}
	slices.SortFunc(out, func(a, b reference) int { return cmp.Compare(a.id, b.id) })
	return out
}

// weigh returns how much of its limit the rules of one direction use. A reference to a prefix list counts as many rules as the list can
// have entries.
func weigh(d *fsm.Draft, rules []fsm.SecurityGroupRule, egress bool, resized sizes) (sum int) {
	for _, r := range rules {
		switch {
		case r.Egress != egress:
		case r.PrefixList == "":
			sum++
		default:
			sum += resized.of(d, r.Account, r.PrefixList)
		}
	}
	return sum
}

// of returns how many entries a prefix list can have.
func (resized sizes) of(d *fsm.Draft, account fsm.AccountID, id fsm.PrefixListID) int {
	fsm.PrefixLists.Read(d, id) // the decision rests on its size
	x, _ := fsm.PrefixListOf(d.View(), account, id)
	return int(cmp.Or(resized[id], x.Max))
}

// maxRoutes is how many routes a route table can have, which AWS gives to those who ask.
const maxRoutes = 1000

// weighRoutes is weigh for the routes of a route table.
func weighRoutes(d *fsm.Draft, t fsm.RouteTable, resized sizes) (sum int) {
	for _, r := range t.Routes {
		if r.IsPrefixList() {
			sum += resized.of(d, t.Account, fsm.PrefixListID(r.To))
		} else {
			sum++
		}
	}
	return sum
}

// GetManagedPrefixListAssociations lists the resources that refer to a prefix list.
func (s *Service) GetManagedPrefixListAssociations(ctx context.Context, c *principal.Caller, in *sdk.GetManagedPrefixListAssociationsInput) (*sdk.GetManagedPrefixListAssociationsOutput, error) {
	id, err := base.RequiredID("pl", "PrefixListId", in.PrefixListId)
	if err != nil {
		return nil, err
	}
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[reference]{
		Limits: operation.Limits{Least: 5, Most: 255}, Key: func(r reference) string { return r.id },
		Rows: func(v *fsm.View) ([]reference, error) {
			x, err := usable(v, c, id)
			if err != nil {
				return nil, err
			}
			return slices.DeleteFunc(references(fsm.NewDraft(v), x.ID, nil), func(r reference) bool { return r.owner != base.Account(c) }), nil
		},
	})
	return &sdk.GetManagedPrefixListAssociationsOutput{NextToken: next, PrefixListAssociations: operation.Each(rows, func(r reference) types.PrefixListAssociation {
		return types.PrefixListAssociation{ResourceId: aws.String(r.id), ResourceOwner: aws.String(string(r.owner))}
	})}, err
}
