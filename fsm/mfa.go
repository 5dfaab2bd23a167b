package fsm

import (
	"slices"
	"strings"
)

// MaxMFADevicesPerUser is AWS's limit of enabled devices per user.
const MaxMFADevicesPerUser = 8

// maxMFADevices is the limit of virtual devices per account. AWS allows as many as users.
const maxMFADevices = MaxUsersPerAccount

// MFADevice is a virtual MFA device: a seed from which the holder's application generates codes (TOTP, RFC 6238: SHA-1,
// 30 seconds, 6 digits).
type MFADevice struct {
	Meta
	Account AccountID `cbor:"1,keyasint"`
	Name    string    `cbor:"2,keyasint"`           // in its original upper and lower case
	Path    string    `cbor:"3,keyasint"`           // begins and ends with a slash
	Created int64     `cbor:"4,keyasint"`           // Unix seconds
	Seed    []byte    `cbor:"5,keyasint"`           // sealed for "mfa/" and the serial number
	User    EntityID  `cbor:"6,keyasint,omitempty"` // the user that it is enabled for; empty: none
	Enabled int64     `cbor:"7,keyasint,omitempty"` // Unix seconds when it was enabled
	Step    int64     `cbor:"8,keyasint,omitempty"` // time step of the newest code that was used; codes up to it are refused
	Skew    int64     `cbor:"9,keyasint,omitempty"` // how many steps the device's clock is ahead of the node's, as its codes showed
	Tags    []Tag     `cbor:"10,keyasint,omitempty"`
}

// Serial returns the serial number of a virtual device: arn:aws:iam::ACCOUNT:mfa/PATH/NAME.
func (d MFADevice) Serial() string {
	return mfaPrefix(d.Account) + d.Path + d.Name
}

func mfaPrefix(account AccountID) string { return "arn:aws:iam::" + string(account) + ":mfa" }

// SealContext returns the context that binds the sealed seed to this device.
func (d MFADevice) SealContext() string { return "mfa/" + d.Serial() }

func (d MFADevice) refuse(cause error) error { return Refuse(cause, "mfa", d.Serial()) }

func (d MFADevice) valid() bool {
	return d.Account.Valid() && validIAM(d.Name, 2*maxIAMName) && !strings.Contains(d.Name, "/") && len(d.Seed) > 0 && validIAM(d.Path, maxIAMPath) &&
		strings.HasPrefix(d.Path, "/") && strings.HasSuffix(d.Path, "/") && (d.User == "" || validIAM(string(d.User), maxIAMName))
}

// mfaKey is an account, a zero byte, and a device's path and name in lower case.
type mfaKey string

func keyOfMFA(account AccountID, pathAndName string) mfaKey {
	return mfaKey(Key(string(account), strings.ToLower(pathAndName)))
}

func (d MFADevice) key() mfaKey { return keyOfMFA(d.Account, d.Path+d.Name) }

var (
	mfaDevices = NewTable(Schema[mfaKey, MFADevice]{Name: "iam-mfa", Watch: watchMFA})
	userMFA    = NewTable(Schema[userPartKey, mfaOfUser]{Name: "iam-user-mfa"})
)

// mfaOfUser maps a user to a device that is enabled for it.
type mfaOfUser struct {
	Device mfaKey `cbor:"1,keyasint"`
}

func MFADeviceBySerial(v *View, account AccountID, serial string) (MFADevice, bool) {
	rest, ok := strings.CutPrefix(serial, mfaPrefix(account))
	if !ok || !validIAM(rest, maxIAMPath+2*maxIAMName) {
		return MFADevice{}, false
	}
	d, ok := mfaDevices.Get(v, keyOfMFA(account, rest))
	return d, ok && d.Serial() == serial
}

// MFADevicesFrom yields an account's virtual devices in order of path and name (in lower case), beginning with the
// first at or after start. It ends when yield returns false.
func MFADevicesFrom(v *View, account AccountID, start string, yield func(MFADevice) bool) {
	prefix := string(keyOfMFA(account, ""))
	for key, d := range mfaDevices.From(v, keyOfMFA(account, start)) {
		if !strings.HasPrefix(string(key), prefix) || !yield(d) {
			return
		}
	}
}

// MFADevicesOf returns the devices that are enabled for a user, in order of path and name.
func MFADevicesOf(v *View, account AccountID, user EntityID) []MFADevice {
	var out []MFADevice
	for _, row := range userMFA.Scan(v, keyOfUserPart(account, user, "")) {
		if d, ok := mfaDevices.Get(v, row.Device); ok {
			out = append(out, d)
		}
	}
	return out
}

// CreateMFADevice creates a virtual device that is not enabled for any user.
type CreateMFADevice struct {
	Device MFADevice `cbor:"1,keyasint"`
}

// Check refuses an unknown account (ErrNotFound), a path and name that are taken, ignoring case (ErrExists), a device
// that is enabled already (ErrInvalid), and a device beyond the limit (ErrLimit).
func (c *CreateMFADevice) Check(v *View) error {
	d := c.Device
	if !d.valid() || d.User != "" {
		return d.refuse(ErrInvalid)
	}
	if !accounts.Has(v, d.Account) {
		return Refuse(ErrNotFound, "account", string(d.Account))
	}
	if mfaDevices.Has(v, d.key()) {
		return d.refuse(ErrExists)
	}
	if UsedOf(v, d.Account, MFADevicesThere) >= maxMFADevices {
		return OverLimit("MFADevicesPerAccount", maxMFADevices)
	}
	return nil
}

func (c *CreateMFADevice) Record(w *Writer) { mfaDevices.Put(w, c.Device.key(), c.Device) }

// UpdateMFADevice enables or disables a device, records that codes were used, or replaces its tags. Device.Rev is the
// revision that the decision was based on, so that no code is accepted twice.
type UpdateMFADevice struct {
	Device MFADevice `cbor:"1,keyasint"`
}

// Check refuses an unknown device (ErrNotFound), one that was changed since (ErrConflict), one that is enabled for
// another user (ErrExists), an unknown user (ErrNotFound), and a device beyond the limit per user (ErrLimit).
func (c *UpdateMFADevice) Check(v *View) error {
	d := c.Device
	if !d.valid() {
		return d.refuse(ErrInvalid)
	}
	have, ok := mfaDevices.Get(v, d.key())
	switch {
	case !ok:
		return d.refuse(ErrNotFound)
	case have.Rev != d.Rev:
		return d.refuse(ErrConflict)
	case d.User == have.User || d.User == "":
		return nil
	case have.User != "":
		return Refuse(ErrExists, "enabled-mfa", d.Serial())
	case len(MFADevicesOf(v, d.Account, d.User)) >= MaxMFADevicesPerUser:
		return OverLimit("MFADevicesPerUser", MaxMFADevicesPerUser)
	}
	if _, ok := UserByID(v, d.Account, d.User); !ok {
		return Refuse(ErrNotFound, "user", string(d.User))
	}
	return nil
}

// Record does not change the name, path, seed and time of creation.
func (c *UpdateMFADevice) Record(w *Writer) {
	key := c.Device.key()
	have, _ := mfaDevices.Get(&w.View, key)
	if have.User != "" {
		userMFA.Delete(w, keyOfUserPart(have.Account, have.User, have.Path+have.Name))
	}
	d := c.Device
	have.User, have.Enabled, have.Step, have.Skew, have.Tags = d.User, d.Enabled, d.Step, d.Skew, slices.Clone(d.Tags)
	if have.User != "" {
		userMFA.Put(w, keyOfUserPart(have.Account, have.User, have.Path+have.Name), mfaOfUser{key})
	}
	mfaDevices.Put(w, key, have)
}

// DeleteMFADevice removes a virtual device that is not enabled for any user.
type DeleteMFADevice struct {
	Account AccountID `cbor:"1,keyasint"`
	Serial  string    `cbor:"2,keyasint"`
}

// Check refuses an unknown device (ErrNotFound) and one that is enabled for a user (ErrInUse).
func (c *DeleteMFADevice) Check(v *View) error {
	d, ok := MFADeviceBySerial(v, c.Account, c.Serial)
	if !ok {
		return Refuse(ErrNotFound, "mfa", c.Serial)
	}
	if d.User != "" {
		return d.refuse(ErrInUse)
	}
	return nil
}

func (c *DeleteMFADevice) Record(w *Writer) {
	d, _ := MFADeviceBySerial(&w.View, c.Account, c.Serial)
	mfaDevices.Delete(w, d.key())
}
