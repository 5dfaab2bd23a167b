package iam

import (
	"bytes"
	"context"
	"encoding/base32"
	"fmt"
	"image/png"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/pquerna/otp"

	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

const (
	seedBytes       = 40 // 320 bits: 64 characters of base32, as in AWS
	qrPixels        = 250
	maxDeviceName   = 226
	maxSerialLength = 256
	minSerialLength = 9
)

// CreateVirtualMFADevice creates a device that no user has yet. Only this answer contains the seed. Errors: EntityAlreadyExists,
// LimitExceeded, InvalidInput, ValidationError.
func (s *Service) CreateVirtualMFADevice(ctx context.Context, c *principal.Caller, in *awsiam.CreateVirtualMFADeviceInput) (*awsiam.CreateVirtualMFADeviceOutput, error) {
	name, err := param.Name(in.VirtualMFADeviceName, "virtualMFADeviceName", maxDeviceName)
	if err != nil {
		return nil, err
	}
	path, err := param.Path(in.Path, "path")
	if err != nil {
		return nil, err
	}
	tags, err := inCase.valid(in.Tags)
	if err != nil {
		return nil, err
	}
	d := fsm.MFADevice{Account: fsm.AccountID(c.Account), Name: name, Path: path, Created: s.cfg.Clock().Unix(), Tags: tags}
	seed, err := s.newSeed()
	if err != nil {
		return nil, err
	}
	if d.Seed, err = s.cfg.Sealer.Seal([]byte(seed), d.SealContext()); err != nil {
		return nil, err
	}
	code, err := s.qrCode(ctx, c, name, seed)
	if err != nil {
		return nil, err
	}
	if err := s.propose(ctx, c, &fsm.CreateMFADevice{Device: d}, ""); err != nil {
		return nil, err
	}
	out := &types.VirtualMFADevice{SerialNumber: aws.String(d.Serial()), Base32StringSeed: []byte(seed), QRCodePNG: code}
	if len(tags) > 0 {
		out.Tags = tagsOut(tags)
	}
	return &awsiam.CreateVirtualMFADeviceOutput{VirtualMFADevice: out}, nil
}

func (s *Service) newSeed() (string, error) {
	raw := make([]byte, seedBytes)
	s.mu.Lock()
	_, err := io.ReadFull(s.cfg.Rand, raw)
	s.mu.Unlock()
	if err != nil {
		return "", fmt.Errorf("generate an MFA seed: %w", err)
	}
	return base32.StdEncoding.EncodeToString(raw), nil
}

// qrCode returns a PNG with the URL otpauth://totp/DEVICE@ACCOUNT?secret=SEED for authenticator apps. ACCOUNT is the alias or the
// id.
func (s *Service) qrCode(ctx context.Context, c *principal.Caller, name, seed string) ([]byte, error) {
	account := c.Account
	err := s.read(ctx, func(v *fsm.View) error {
		if alias := fsm.SettingsOf(v, fsm.AccountID(c.Account)).Alias; alias != "" {
			account = alias
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	key, err := otp.NewKeyFromURL("otpauth://totp/" + url.PathEscape(name+"@"+account) + "?secret=" + seed)
	if err != nil {
		return nil, fmt.Errorf("write an MFA device's URL: %w", err)
	}
	image, err := key.Image(qrPixels, qrPixels)
	if err != nil {
		return nil, fmt.Errorf("generate a QR code: %w", err)
	}
	var out bytes.Buffer
	if err := png.Encode(&out, image); err != nil {
		return nil, fmt.Errorf("generate a QR code: %w", err)
	}
	return out.Bytes(), nil
}

// validSerial returns the value of a parameter that holds a device's serial number.
func validSerial(value *string) (string, error) {
	serial, err := param.Required(value, "serialNumber", maxSerialLength)
	if err != nil {
		return "", err
	}
	if len(serial) < minSerialLength {
		return "", param.Broken("serialNumber", fmt.Sprintf("Member must have length greater than or equal to %d", minSerialLength))
	}
	if strings.ContainsFunc(serial, func(r rune) bool { return !param.NameRune(r) && r != '/' && r != ':' }) {
		return "", param.Broken("serialNumber", `Member must satisfy regular expression pattern: [\w+=/:,.@-]+`)
	}
	return serial, nil
}

func deviceIn(v *fsm.View, c *principal.Caller, serial string) (fsm.MFADevice, error) {
	d, ok := fsm.MFADeviceBySerial(v, fsm.AccountID(c.Account), serial)
	if !ok {
		return d, fsm.Refuse(fsm.ErrNotFound, "mfa", serial)
	}
	return d, nil
}

// DeleteVirtualMFADevice deletes a device that no user has. Errors: NoSuchEntity, DeleteConflict.
func (s *Service) DeleteVirtualMFADevice(ctx context.Context, c *principal.Caller, in *awsiam.DeleteVirtualMFADeviceInput) (*awsiam.DeleteVirtualMFADeviceOutput, error) {
	serial, err := validSerial(in.SerialNumber)
	if err != nil {
		return nil, err
	}
	if err := s.propose(ctx, c, &fsm.DeleteMFADevice{Account: fsm.AccountID(c.Account), Serial: serial}, ""); err != nil {
		return nil, err
	}
	return &awsiam.DeleteVirtualMFADeviceOutput{}, nil
}

// changeDevice proposes the changes that the function change makes to a device.
func (s *Service) changeDevice(ctx context.Context, c *principal.Caller, value *string, change func(*fsm.View, *fsm.MFADevice) error) error {
	serial, err := validSerial(value)
	if err != nil {
		return err
	}
	return s.decide(ctx, c, serial, func(v *fsm.View) (fsm.Command, error) {
		d, err := deviceIn(v, c, serial)
		if err != nil {
			return nil, err
		}
		if err := change(v, &d); err != nil {
			return nil, err
		}
		return &fsm.UpdateMFADevice{Device: d}, nil
	})
}

// setClock determines from two consecutive codes how far the device's clock is off. The codes cannot be used again.
func (s *Service) setClock(d *fsm.MFADevice, first, second string) error {
	now := s.step()
	if !s.tries.take(d.Serial(), now) {
		return badCode()
	}
	seed, err := s.seed(*d)
	if err != nil {
		return err
	}
	step, ok, err := findTwo(seed, now, d.Step, first, second)
	if err != nil {
		return err
	}
	if !ok {
		return badCode()
	}
	s.tries.right(d.Serial())
	d.Step, d.Skew = step, 0
	if off := step - now; off < -stepsAround || off > stepsAround {
		d.Skew = off
	}
	return nil
}

func twoCodes(one, two *string) (first, second string, err error) {
	if first, err = validCode(one, "authenticationCode1"); err != nil {
		return "", "", err
	}
	second, err = validCode(two, "authenticationCode2")
	return first, second, err
}

// EnableMFADevice gives a device to a user. Two consecutive codes prove that the user holds it. Errors: NoSuchEntity,
// EntityAlreadyExists, InvalidAuthenticationCode, LimitExceeded.
func (s *Service) EnableMFADevice(ctx context.Context, c *principal.Caller, in *awsiam.EnableMFADeviceInput) (*awsiam.EnableMFADeviceOutput, error) {
	name, err := param.Name(in.UserName, "userName", maxUserName)
	if err != nil {
		return nil, err
	}
	first, second, err := twoCodes(in.AuthenticationCode1, in.AuthenticationCode2)
	if err != nil {
		return nil, err
	}
	err = s.changeDevice(ctx, c, in.SerialNumber, func(v *fsm.View, d *fsm.MFADevice) error {
		user, err := userIn(v, c, name)
		if err != nil {
			return err
		}
		if d.User != "" {
			return fsm.Refuse(fsm.ErrExists, "enabled-mfa", d.Serial())
		}
		d.User, d.Enabled = user.ID, s.cfg.Clock().Unix()
		return s.setClock(d, first, second)
	})
	if err != nil {
		return nil, err
	}
	return &awsiam.EnableMFADeviceOutput{}, nil
}

// ofUser returns an error if the device does not belong to the user with that name.
func ofUser(v *fsm.View, c *principal.Caller, d fsm.MFADevice, name string) error {
	user, err := userIn(v, c, name)
	if err != nil {
		return err
	}
	if d.User != user.ID {
		return fsm.Refuse(fsm.ErrNotFound, "user-mfa", name)
	}
	return nil
}

// ResyncMFADevice determines from two consecutive codes how far a device's clock is off. Errors: NoSuchEntity,
// InvalidAuthenticationCode.
func (s *Service) ResyncMFADevice(ctx context.Context, c *principal.Caller, in *awsiam.ResyncMFADeviceInput) (*awsiam.ResyncMFADeviceOutput, error) {
	name, err := param.Name(in.UserName, "userName", maxUserName)
	if err != nil {
		return nil, err
	}
	first, second, err := twoCodes(in.AuthenticationCode1, in.AuthenticationCode2)
	if err != nil {
		return nil, err
	}
	err = s.changeDevice(ctx, c, in.SerialNumber, func(v *fsm.View, d *fsm.MFADevice) error {
		if err := ofUser(v, c, *d, name); err != nil {
			return err
		}
		return s.setClock(d, first, second)
	})
	if err != nil {
		return nil, err
	}
	return &awsiam.ResyncMFADeviceOutput{}, nil
}

// DeactivateMFADevice takes a device from its user, which is the caller if the request has no UserName. Errors: NoSuchEntity.
func (s *Service) DeactivateMFADevice(ctx context.Context, c *principal.Caller, in *awsiam.DeactivateMFADeviceInput) (*awsiam.DeactivateMFADeviceOutput, error) {
	name := in.UserName
	if name == nil {
		if err := mustBeUser(c); err != nil {
			return nil, err
		}
		name = &c.UserName
	}
	valid, err := param.Name(name, "userName", maxUserName)
	if err != nil {
		return nil, err
	}
	err = s.changeDevice(ctx, c, in.SerialNumber, func(v *fsm.View, d *fsm.MFADevice) error {
		if err := ofUser(v, c, *d, valid); err != nil {
			return err
		}
		d.User, d.Enabled = "", 0
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &awsiam.DeactivateMFADeviceOutput{}, nil
}

// GetMFADevice returns a device. If the request has a UserName, the device must belong to that user. Errors: NoSuchEntity.
func (s *Service) GetMFADevice(ctx context.Context, c *principal.Caller, in *awsiam.GetMFADeviceInput) (*awsiam.GetMFADeviceOutput, error) {
	serial, err := validSerial(in.SerialNumber)
	if err != nil {
		return nil, err
	}
	out := &awsiam.GetMFADeviceOutput{SerialNumber: &serial}
	err = s.read(ctx, func(v *fsm.View) error {
		d, err := deviceIn(v, c, serial)
		if err != nil {
			return err
		}
		if in.UserName != nil {
			if err := ofUser(v, c, d, *in.UserName); err != nil {
				return err
			}
		}
		if user, ok := fsm.UserByID(v, d.Account, d.User); ok {
			out.UserName, out.EnableDate = aws.String(user.Name), date(d.Enabled)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// ListMFADevices lists the devices of a user or of the caller. The root user cannot have any.
func (s *Service) ListMFADevices(ctx context.Context, c *principal.Caller, in *awsiam.ListMFADevicesInput) (*awsiam.ListMFADevicesOutput, error) {
	p, err := newPage(in.Marker, in.MaxItems)
	if err != nil {
		return nil, err
	}
	owner, err := s.keyOwner(ctx, c, in.UserName)
	if err != nil {
		return nil, err
	}
	var devices []fsm.MFADevice
	err = s.read(ctx, func(v *fsm.View) error {
		if owner.id != "" {
			devices = fsm.MFADevicesOf(v, owner.account, owner.id)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(devices, func(a, b fsm.MFADevice) int { return strings.Compare(a.Serial(), b.Serial()) })
	devices, next := operation.Cut(p, devices, fsm.MFADevice.Serial)
	out := &awsiam.ListMFADevicesOutput{MFADevices: []types.MFADevice{}, IsTruncated: next != nil, Marker: next}
	for _, d := range devices {
		out.MFADevices = append(out.MFADevices, types.MFADevice{
			UserName: owner.userName(), SerialNumber: aws.String(d.Serial()), EnableDate: date(d.Enabled),
		})
	}
	return out, nil
}
