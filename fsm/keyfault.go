package fsm

// KeyFault is why a service cannot encrypt or decrypt with a KMS key. Each service has its own error codes for them.
type KeyFault string

// Each completes the sentence "The KMS key NAME …".
const (
	KeyUsable          KeyFault = ""
	KeyMissing         KeyFault = "does not exist in the account"
	KeyPendingDeletion KeyFault = "is pending deletion. Cancel the deletion and enable the key"
	KeyNotSymmetric    KeyFault = "is not a symmetric encryption key"
	KeyPendingImport   KeyFault = "is pending import. Import its key material"
	KeyDisabled        KeyFault = "is disabled. Enable it"
)

// Fault returns what keeps services from using the key. nil is the AWS managed key, which is always usable.
func (x *CustomerKey) Fault() KeyFault {
	switch {
	case x == nil:
	case x.Deletion != 0:
		return KeyPendingDeletion
	case !x.Symmetric():
		return KeyNotSymmetric
	case x.PendingImport():
		return KeyPendingImport
	case x.Disabled:
		return KeyDisabled
	}
	return KeyUsable
}

// Usable is Resolve for a service that is about to use the key.
func (s KeyScope) Usable(v *View, name string) (*CustomerKey, KeyFault) {
	x, ok := s.Resolve(v, name)
	if !ok {
		return nil, KeyMissing
	}
	return x, x.Fault()
}
