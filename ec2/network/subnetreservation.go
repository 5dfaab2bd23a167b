package network

import (
	"context"
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// reservation is a subnet CIDR reservation with its parsed range.
type reservation struct {
	fsm.SubnetReservation
	cidr netip.Prefix
}

func reservationsIn(v *fsm.View, subnet fsm.SubnetID) (out []reservation) {
	for _, x := range fsm.SubnetReservations.By(v, fsm.BySubnet, string(subnet)) {
		if cidr, err := netip.ParsePrefix(x.CIDR); err == nil {
			out = append(out, reservation{x, cidr})
		}
	}
	return out
}

// Reserved returns a function that tells whether an address of a subnet is reserved. Interfaces get such an address only if the request
// names it, and never one that a bridge leaves to the LAN.
func Reserved(v *fsm.View, subnet fsm.SubnetID) func(address string) bool {
	list := reservationsIn(v, subnet)
	record, _ := fsm.Subnets.Get(v, subnet)
	return func(address string) bool {
		a, err := netip.ParseAddr(address)
		return err == nil &&
			(record.LeftToLAN(a) || slices.ContainsFunc(list, func(r reservation) bool { return r.cidr.Contains(a) }))
	}
}

// addressAt returns the address at a distance from the first one of a range.
func addressAt(p netip.Prefix, distance uint32) netip.Addr {
	var raw [4]byte
	binary.BigEndian.PutUint32(raw[:], binary.BigEndian.Uint32(p.Masked().Addr().AsSlice())+distance)
	return netip.AddrFrom4(raw)
}

// reservationRow is a subnet CIDR reservation with its tags.
type reservationRow struct {
	fsm.SubnetReservation
	tags []fsm.Tag
}

func (r reservationRow) out() types.SubnetCidrReservation {
	return types.SubnetCidrReservation{
		Cidr: aws.String(r.CIDR), Description: aws.String(r.Description), OwnerId: aws.String(string(r.Account)), ReservationType: types.SubnetCidrReservationType(r.Type),
		SubnetCidrReservationId: aws.String(string(r.ID)), SubnetId: aws.String(string(r.Subnet)), Tags: base.TagsOut(r.tags),
	}
}

var reservationFilters = operation.Filters[reservationRow]{
	Names: map[string]func(reservationRow) []string{
		"reservationType": func(r reservationRow) []string { return base.One(r.Type) },
		"subnet-id":       func(r reservationRow) []string { return base.One(r.Subnet) },
	},
	Tags: func(r reservationRow) []fsm.Tag { return r.tags },
}

// GetSubnetCidrReservations lists the reservations in a subnet.
func (s *Service) GetSubnetCidrReservations(ctx context.Context, c *principal.Caller, in *sdk.GetSubnetCidrReservationsInput) (*sdk.GetSubnetCidrReservationsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[reservationRow]{
		Filters: reservationFilters, Key: func(r reservationRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) (out []reservationRow, err error) {
			id, err := base.RequiredID("subnet", "subnetId", in.SubnetId)
			if err != nil {
				return nil, err
			}
			if x, ok := fsm.Subnets.Get(v, fsm.SubnetID(id)); !ok || x.Account != base.Account(c) {
				return nil, base.NotFound(id)
			}
			for _, x := range fsm.SubnetReservations.By(v, fsm.BySubnet, id) {
				out = append(out, reservationRow{x, fsm.TagsOf(v, string(x.ID))})
			}
			return out, nil
		},
	})
	out := &sdk.GetSubnetCidrReservationsOutput{SubnetIpv4CidrReservations: []types.SubnetCidrReservation{}, SubnetIpv6CidrReservations: []types.SubnetCidrReservation{}, NextToken: next}
	for _, r := range rows {
		if isSix(r.CIDR) {
			out.SubnetIpv6CidrReservations = append(out.SubnetIpv6CidrReservations, r.out())
		} else {
			out.SubnetIpv4CidrReservations = append(out.SubnetIpv4CidrReservations, r.out())
		}
	}
	return out, err
}

// CreateSubnetCidrReservation reserves a range of a subnet. Interfaces that have addresses of it keep them.
func (s *Service) CreateSubnetCidrReservation(
	ctx context.Context, c *principal.Caller, in *sdk.CreateSubnetCidrReservationInput,
) (*sdk.CreateSubnetCidrReservationOutput, error) {
	id, err := base.RequiredID("subnet", "subnetId", in.SubnetId)
	if err != nil {
		return nil, err
	}
	cidr, err := netip.ParsePrefix(aws.ToString(in.Cidr))
	switch {
	case aws.ToString(in.Cidr) == "":
		return nil, base.Missing("cidr")
	case err != nil || cidr != cidr.Masked():
		return nil, base.Invalid("Value (%s) for parameter cidr is invalid. This is not a valid CIDR block.", *in.Cidr)
	case !slices.Contains(in.ReservationType.Values(), in.ReservationType):
		return nil, base.Invalid("Value (%s) for parameter reservationType is invalid. It must be prefix or explicit.", in.ReservationType)
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeSubnetCidrReservation)
	if err != nil {
		return nil, err
	}
	made := reservationRow{tags: tags[types.ResourceTypeSubnetCidrReservation]}
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		subnet, err := owned(d, c, fsm.Subnets, fsm.SubnetID(id))
		if err != nil {
			return err
		}
		within := subnet.CIDR
		if cidr.Addr().Is6() && subnet.Six != nil {
			within = subnet.Six.CIDR
		}
		if whole, err := netip.ParsePrefix(within); err != nil || whole.Bits() > cidr.Bits() || !whole.Contains(cidr.Addr()) {
			return base.Invalid("The CIDR '%s' does not fall within the range of the subnet '%s'.", cidr, id)
		}
		for _, x := range fsm.SubnetReservations.ReadBy(d, fsm.BySubnet, id) {
			if other, err := netip.ParsePrefix(x.CIDR); err != nil || other.Overlaps(cidr) {
				return base.Invalid("The CIDR '%s' overlaps with the reservation '%s'.", cidr, x.ID)
			}
		}
		name, err := s.NewID("scr")
		made.SubnetReservation = fsm.SubnetReservation{
			ID: fsm.SubnetReservationID(name), Account: subnet.Account, Subnet: subnet.ID, CIDR: cidr.String(), Type: string(in.ReservationType),
			Description: aws.ToString(in.Description),
		}
		fsm.SubnetReservations.Save(d, made.ID, made.SubnetReservation)
		d.Tag(made.Account, name, made.tags)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "subnet CIDR reservation created", "reservation", made.ID, "subnet", id, "cidr", made.CIDR)
	out := made.out()
	return &sdk.CreateSubnetCidrReservationOutput{SubnetCidrReservation: &out}, nil
}

// DeleteSubnetCidrReservation ends a reservation.
func (s *Service) DeleteSubnetCidrReservation(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteSubnetCidrReservationInput,
) (*sdk.DeleteSubnetCidrReservationOutput, error) {
	id, err := base.RequiredID("scr", "subnetCidrReservationId", in.SubnetCidrReservationId)
	if err != nil {
		return nil, err
	}
	var gone reservationRow
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		x, err := owned(d, c, fsm.SubnetReservations, fsm.SubnetReservationID(id))
		gone = reservationRow{x, fsm.TagsOf(d.View(), id)}
		fsm.SubnetReservations.Remove(d, x.ID)
		return err
	})
	if err != nil {
		return nil, err
	}
	out := gone.out()
	return &sdk.DeleteSubnetCidrReservationOutput{DeletedSubnetCidrReservation: &out}, nil
}
