package fsm

// Names under which UsedOf counts the virtual MFA devices of an account, and those of them that are enabled for a user.
const (
	MFADevicesThere = "mfa-devices"
	MFADevicesInUse = "mfa-devices-in-use"
)

// watchRecord publishes the changes of records that have an ARN of their own. what returns the account, the ARN and the
// id of a record.
func watchRecord[K ~string, V any](name string, what func(V) (AccountID, string, string)) func(*Writer, K, *V, *V) {
	return func(w *Writer, _ K, old, now *V) {
		account, arn, id := what(*Either(old, now))
		w.tellChange("aws.iam", "IAM "+name, account, arn, id, changeOf(old, now))
	}
}

// watchOwned publishes the changes of records that belong to a user, under the user's ARN. what returns the account,
// the user and the record's own id.
func watchOwned[K ~string, V any](name string, what func(V) (account AccountID, user EntityID, id string)) func(*Writer, K, *V, *V) {
	return func(w *Writer, _ K, old, now *V) {
		account, id, part := what(*Either(old, now))
		arn := "arn:aws:iam::" + string(account) + ":root" // the user is deleted together with its account
		if user, ok := UserByID(&w.View, account, id); ok {
			arn = user.ARN()
		}
		w.tellChange("aws.iam", "IAM "+name, account, arn, part, changeOf(old, now))
	}
}

func watchSettings(w *Writer, account AccountID, old, now *AccountSettings) {
	w.tellChange("aws.iam", "IAM Account Settings", account, "arn:aws:iam::"+string(account)+":root", string(account), changeOf(old, now))
}

// watchMFA counts devices and publishes their changes, except for the use of a code.
func watchMFA(w *Writer, _ mfaKey, old, now *MFADevice) {
	d := Either(old, now)
	w.AddUsage(d.Account, MFADevicesThere, one(now)-one(old))
	w.AddUsage(d.Account, MFADevicesInUse, one(enabled(now))-one(enabled(old)))
	if old != nil && now != nil && old.User == now.User && (old.Step != now.Step || old.Skew != now.Skew) {
		return
	}
	w.tellChange("aws.iam", "IAM MFA Device", d.Account, d.Serial(), d.Serial(), changeOf(old, now))
}

// enabled returns d if it is enabled for a user, else nil.
func enabled(d *MFADevice) *MFADevice {
	if d == nil || d.User == "" {
		return nil
	}
	return d
}
