package network

import (
	"context"
	"net/netip"
	"regexp"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// defaultDHCP stands for no DHCP option set at all in requests and answers.
const defaultDHCP = "default"

// maxServers is how many values an option that names servers can have.
const maxServers = 4

// dhcpRow is a DHCP option set and its tags.
type dhcpRow struct {
	fsm.DHCPOptions
	tags []fsm.Tag
}

func (r dhcpRow) out() types.DhcpOptions {
	return types.DhcpOptions{
		DhcpConfigurations: operation.Each(r.Options, func(o fsm.DHCPOption) types.DhcpConfiguration {
			return types.DhcpConfiguration{Key: aws.String(o.Key), Values: operation.Each(o.Values, func(v string) types.AttributeValue {
				return types.AttributeValue{Value: aws.String(v)}
			})}
		}),
		DhcpOptionsId: aws.String(string(r.ID)), OwnerId: aws.String(string(r.Account)), Tags: base.TagsOut(r.tags),
	}
}

var dhcpFilters = operation.Filters[dhcpRow]{
	Names: map[string]func(dhcpRow) []string{
		"dhcp-options-id": func(r dhcpRow) []string { return base.One(r.ID) },
		"key": func(r dhcpRow) (out []string) {
			for _, o := range r.Options {
				out = append(out, o.Key)
			}
			return out
		},
		"owner-id": func(r dhcpRow) []string { return base.One(r.Account) },
		"value": func(r dhcpRow) (out []string) {
			for _, o := range r.Options {
				out = append(out, o.Values...)
			}
			return out
		},
	},
	Tags: func(r dhcpRow) []fsm.Tag { return r.tags },
}

// DescribeDhcpOptions lists DHCP option sets.
func (s *Service) DescribeDhcpOptions(ctx context.Context, c *principal.Caller, in *sdk.DescribeDhcpOptionsInput) (*sdk.DescribeDhcpOptionsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[dhcpRow]{
		Filters: dhcpFilters, Kind: "dopt", IDs: in.DhcpOptionsIds, Key: func(r dhcpRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) (out []dhcpRow, err error) {
			for _, x := range fsm.DHCPOptionSets.By(v, fsm.ByAccount, c.Account) {
				out = append(out, dhcpRow{x, fsm.TagsOf(v, string(x.ID))})
			}
			return out, nil
		},
	})
	return &sdk.DescribeDhcpOptionsOutput{DhcpOptions: operation.Each(rows, dhcpRow.out), NextToken: next}, err
}

// domainName matches one or more domains. Some guests search in each of several domains, which spaces separate.
var domainName = regexp.MustCompile(`^[A-Za-z0-9_]([A-Za-z0-9_. -]{0,253}[A-Za-z0-9_.])?$`)

func isAddress(text string) bool { _, err := netip.ParseAddr(text); return err == nil }

// dhcpKeys has the options that a set can have: how many values each takes, and which.
var dhcpKeys = map[string]struct {
	most int
	fits func(string) bool
}{
	fsm.DHCPDomain:     {1, domainName.MatchString},
	fsm.DHCPResolvers:  {maxServers, func(v string) bool { return v == fsm.OwnResolver || isAddress(v) }},
	fsm.DHCPTime:       {maxServers, isAddress},
	fsm.DHCPNetBIOS:    {maxServers, isAddress},
	fsm.DHCPNetBIOSUse: {1, regexp.MustCompile(`^[1248]$`).MatchString},
	fsm.DHCPIPv6Lease:  {1, regexp.MustCompile(`^[0-9]{1,10}$`).MatchString},
}

// dhcpOptions checks the options of a request.
func dhcpOptions(list []types.NewDhcpConfiguration) ([]fsm.DHCPOption, error) {
	if len(list) == 0 {
		return nil, base.Missing("dhcpConfiguration")
	}
	var set fsm.DHCPOptions
	for _, o := range list {
		key := aws.ToString(o.Key)
		rule, ok := dhcpKeys[key]
		switch {
		case key == "":
			return nil, base.Missing("key")
		case !ok:
			return nil, base.Invalid("Value (%s) for parameter key is invalid. Unknown DHCP option", key)
		case set.Of(key) != nil:
			return nil, base.Invalid("Value (%s) for parameter key is invalid. The option is specified more than once",
				key)
		case len(o.Values) == 0:
			return nil, base.Missing("value")
		case len(o.Values) > rule.most:
			return nil, base.Invalid("Value for parameter value is invalid. The DHCP option %s can have at most %d values", key, rule.most)
		}
		for _, v := range o.Values {
			if !rule.fits(v) {
				return nil, base.Invalid("Value (%s) for parameter value is invalid. The DHCP option %s does not accept this value", v, key)
			}
		}
		set.Options = append(set.Options, fsm.DHCPOption{Key: key, Values: o.Values})
	}
	return set.Options, nil
}

// defaultOptions returns the account's default DHCP option set, which new VPCs use. It creates the set when the account has none.
func (s *Service) defaultOptions(d *fsm.Draft, account fsm.AccountID) (fsm.DHCPOptionsID, error) {
	for id, x := range fsm.DHCPOptionSets.ReadBy(d, fsm.ByAccount, string(account)) {
		if x.Default {
			return id, nil
		}
	}
	id, err := s.NewID("dopt")
	if err != nil {
		return "", err
	}
	set := fsm.DHCPOptions{ID: fsm.DHCPOptionsID(id), Account: account, Default: true, Options: []fsm.DHCPOption{
		{Key: fsm.DHCPDomain, Values: []string{privateDomain(s.Region)}}, {Key: fsm.DHCPResolvers, Values: []string{fsm.OwnResolver}},
	}}
	fsm.DHCPOptionSets.Save(d, set.ID, set)
	return set.ID, nil
}

// CreateDhcpOptions makes a DHCP option set that no VPC uses yet.
func (s *Service) CreateDhcpOptions(ctx context.Context, c *principal.Caller, in *sdk.CreateDhcpOptionsInput) (*sdk.CreateDhcpOptionsOutput, error) {
	options, err := dhcpOptions(in.DhcpConfigurations)
	if err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeDhcpOptions)
	if err != nil {
		return nil, err
	}
	made := dhcpRow{tags: tags[types.ResourceTypeDhcpOptions]}
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		id, err := s.NewID("dopt")
		made.DHCPOptions = fsm.DHCPOptions{ID: fsm.DHCPOptionsID(id), Account: base.Account(c), Options: options}
		fsm.DHCPOptionSets.Save(d, made.ID, made.DHCPOptions)
		d.Tag(made.Account, id, made.tags)
		return err
	})
	if err != nil {
		return nil, err
	}
	out := made.out()
	return &sdk.CreateDhcpOptionsOutput{DhcpOptions: &out}, nil
}

// DeleteDhcpOptions deletes a DHCP option set that no VPC uses.
func (s *Service) DeleteDhcpOptions(ctx context.Context, c *principal.Caller, in *sdk.DeleteDhcpOptionsInput) (*sdk.DeleteDhcpOptionsOutput, error) {
	id, err := base.RequiredID("dopt", "dhcpOptionsId", in.DhcpOptionsId)
	if err != nil {
		return nil, err
	}
	return &sdk.DeleteDhcpOptionsOutput{}, s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		x, err := owned(d, c, fsm.DHCPOptionSets, fsm.DHCPOptionsID(id))
		if err != nil {
			return err
		}
		for _, vpc := range fsm.VPCs.ReadBy(d, fsm.ByAccount, c.Account) {
			if vpc.DHCP == x.ID {
				return base.Bad("DependencyViolation", "The dhcpOptions '%s' has dependencies and cannot be deleted. %s uses it.", id, vpc.ID)
			}
		}
		fsm.DHCPOptionSets.Remove(d, x.ID)
		return nil
	})
}

// AssociateDhcpOptions gives a VPC another DHCP option set, or "default" for none.
func (s *Service) AssociateDhcpOptions(ctx context.Context, c *principal.Caller, in *sdk.AssociateDhcpOptionsInput) (*sdk.AssociateDhcpOptionsOutput, error) {
	id := aws.ToString(in.DhcpOptionsId)
	if id != defaultDHCP {
		if _, err := base.RequiredID("dopt", "dhcpOptionsId", in.DhcpOptionsId); err != nil {
			return nil, err
		}
	}
	network, err := base.RequiredID("vpc", "vpcId", in.VpcId)
	if err != nil {
		return nil, err
	}
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		vpc, err := owned(d, c, fsm.VPCs, fsm.VPCID(network))
		if err != nil {
			return err
		}
		vpc.DHCP = ""
		if id != defaultDHCP {
			x, err := owned(d, c, fsm.DHCPOptionSets, fsm.DHCPOptionsID(id))
			if err != nil {
				return err
			}
			vpc.DHCP = x.ID
		}
		fsm.VPCs.Save(d, vpc.ID, vpc)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "VPC DHCP options changed", "vpc", network, "options", id)
	return &sdk.AssociateDhcpOptionsOutput{}, nil
}
