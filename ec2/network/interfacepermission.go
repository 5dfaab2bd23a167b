package network

import (
	"context"
	"regexp"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// permissionRow is a permission for another account to attach an interface to an instance of its own.
type permissionRow struct {
	fsm.InterfacePermission
	nic fsm.InterfaceID
}

func (r permissionRow) out() types.NetworkInterfacePermission {
	return types.NetworkInterfacePermission{
		AwsAccountId: aws.String(string(r.Account)), NetworkInterfaceId: aws.String(string(r.nic)), NetworkInterfacePermissionId: aws.String(r.ID),
		Permission:      types.InterfacePermissionTypeInstanceAttach,
		PermissionState: &types.NetworkInterfacePermissionState{State: types.NetworkInterfacePermissionStateCodeGranted},
	}
}

var permissionFilters = operation.Filters[permissionRow]{Names: map[string]func(permissionRow) []string{
	"network-interface-permission.aws-account-id":                  func(r permissionRow) []string { return base.One(r.Account) },
	"network-interface-permission.aws-service":                     base.None[permissionRow],
	"network-interface-permission.network-interface-id":            func(r permissionRow) []string { return base.One(r.nic) },
	"network-interface-permission.network-interface-permission-id": func(r permissionRow) []string { return base.One(r.ID) },
	"network-interface-permission.permission":                      func(permissionRow) []string { return base.One(types.InterfacePermissionTypeInstanceAttach) },
}}

// DescribeNetworkInterfacePermissions lists the permissions for the account's interfaces.
func (s *Service) DescribeNetworkInterfacePermissions(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeNetworkInterfacePermissionsInput,
) (*sdk.DescribeNetworkInterfacePermissionsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[permissionRow]{
		Filters: permissionFilters, Limits: operation.Limits{Least: 5, Most: 255}, Key: func(r permissionRow) string { return r.ID },
		Rows: func(v *fsm.View) (out []permissionRow, err error) {
			for id, n := range fsm.Interfaces.By(v, fsm.ByAccount, c.Account) {
				for _, p := range n.Permissions {
					if len(in.NetworkInterfacePermissionIds) == 0 || slices.Contains(in.NetworkInterfacePermissionIds, p.ID) {
						out = append(out, permissionRow{p, id})
					}
				}
			}
			for _, id := range in.NetworkInterfacePermissionIds {
				if !slices.ContainsFunc(out, func(r permissionRow) bool { return r.ID == id }) {
					return nil, errNoPermission(id)
				}
			}
			return out, nil
		},
	})
	return &sdk.DescribeNetworkInterfacePermissionsOutput{NetworkInterfacePermissions: operation.Each(rows, permissionRow.out), NextToken: next}, err
}

func errNoPermission(id string) error {
	return base.Bad("InvalidNetworkInterfacePermissionID.NotFound", "The networkInterfacePermission ID '%s' does not exist", id)
}

var accountID = regexp.MustCompile(`^[0-9]{12}$`)

// CreateNetworkInterfacePermission lets another account attach an interface to an instance of its own.
func (s *Service) CreateNetworkInterfacePermission(
	ctx context.Context, c *principal.Caller, in *sdk.CreateNetworkInterfacePermissionInput,
) (*sdk.CreateNetworkInterfacePermissionOutput, error) {
	always := base.Constants{"CreateNetworkInterfacePermissionInput.Permission": string(types.InterfacePermissionTypeInstanceAttach)}
	if err := always.Supports(in, "NetworkInterfaceId", "AwsAccountId"); err != nil {
		return nil, err
	}
	to := aws.ToString(in.AwsAccountId)
	switch {
	case in.Permission == "":
		return nil, base.Missing("permission")
	case to == "":
		return nil, base.Missing("awsAccountId")
	case !accountID.MatchString(to) || to == c.Account:
		return nil, base.Invalid("Value (%s) for parameter awsAccountId is invalid. It must be another account.", to)
	}
	id, err := s.NewID("eni-perm")
	if err != nil {
		return nil, err
	}
	var made permissionRow
	err = s.changeInterface(ctx, c, in.NetworkInterfaceId, in.DryRun, func(_ *fsm.Draft, n *fsm.Interface) error {
		made = permissionRow{fsm.InterfacePermission{ID: id, Account: fsm.AccountID(to)}, n.ID}
		if i := slices.IndexFunc(n.Permissions, func(p fsm.InterfacePermission) bool { return p.Account == made.Account }); i >= 0 {
			made.InterfacePermission = n.Permissions[i]
			return nil
		}
		n.Permissions = append(slices.Clone(n.Permissions), made.InterfacePermission)
		return nil
	})
	if err != nil {
		return nil, err
	}
	out := made.out()
	return &sdk.CreateNetworkInterfacePermissionOutput{InterfacePermission: &out}, nil
}

// DeleteNetworkInterfacePermission takes a permission back. Unless the request forces it, the account must not have attached the interface.
func (s *Service) DeleteNetworkInterfacePermission(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteNetworkInterfacePermissionInput,
) (*sdk.DeleteNetworkInterfacePermissionOutput, error) {
	id := aws.ToString(in.NetworkInterfacePermissionId)
	if id == "" {
		return nil, base.Missing("networkInterfacePermissionId")
	}
	err := s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		for _, n := range fsm.Interfaces.By(d.View(), fsm.ByAccount, c.Account) {
			at := slices.IndexFunc(n.Permissions, func(p fsm.InterfacePermission) bool { return p.ID == id })
			if at < 0 {
				continue
			}
			holder, _ := fsm.Instances.Get(d.View(), n.Instance)
			if n.Instance != "" && holder.Account == n.Permissions[at].Account && !aws.ToBool(in.Force) {
				return base.Bad("OperationNotPermitted", "The account %s has attached the interface '%s'. Detach it first, or force the deletion.", holder.Account, n.ID)
			}
			n.Permissions = slices.Delete(slices.Clone(n.Permissions), at, at+1)
			fsm.Interfaces.Save(d, n.ID, n)
			return nil
		}
		return errNoPermission(id)
	})
	return &sdk.DeleteNetworkInterfacePermissionOutput{Return: aws.Bool(err == nil)}, err
}

// attachableBy reads an interface that the caller can attach to an instance: its own, or one that it has the permission for.
func attachableBy(d *fsm.Draft, c *principal.Caller, id fsm.InterfaceID) (fsm.Interface, error) {
	n, ok := fsm.Interfaces.Read(d, id)
	permitted := slices.ContainsFunc(n.Permissions, func(p fsm.InterfacePermission) bool { return p.Account == base.Account(c) })
	if !ok || n.Account != base.Account(c) && !permitted {
		return n, base.NotFound(string(id))
	}
	return n, nil
}
