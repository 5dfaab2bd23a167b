// Package access decides about every request. Keys finds the owner of an access key. Authorizer tells whether the caller may do
// what the operation needs, and words the denial. Uses records when keys and roles were last used.
//
// The package reads keys and policies from the control group's state and changes none of them. It verifies no signature: package
// awsd does.
package access

import "hive/awsd/operation"

// Group is the part of the control group that this package uses.
type Group = operation.Group

// Sealer encrypts the secrets in records. The context names the record, so that a secret cannot be moved to another one.
type Sealer interface {
	Seal(plain []byte, context string) ([]byte, error)
	Open(sealed []byte, context string) ([]byte, error)
}

// These actions of STS are also decided by the role's trust policy, not by the caller's policies alone.
const (
	ActionAssumeRole                = "sts:AssumeRole"
	ActionAssumeRoleWithWebIdentity = "sts:AssumeRoleWithWebIdentity"
	ActionTagSession                = "sts:TagSession"
	ActionSetSourceIdentity         = "sts:SetSourceIdentity"
)
