package service

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"

	"hive/awsd/operation"
)

// Errors of the functions that edit a policy.
var (
	ErrLabelExists = errors.New("the policy has a statement with this label")
	ErrNoLabel     = errors.New("the policy has no statement with this label")
)

// Permission is the statement that AddPermission of SQS and SNS adds to a resource's policy.
type Permission struct {
	Label, Resource   string
	Service           string // as it is written in actions
	Accounts, Actions []string
}

// policyDocument is a policy whose statements keep their text.
type policyDocument struct {
	Version   string `json:",omitempty"`
	ID        string `json:"Id,omitempty"`
	Statement statements
}

type statements []json.RawMessage

// UnmarshalJSON also accepts a single statement.
func (s *statements) UnmarshalJSON(text []byte) error {
	if text[0] != '[' {
		*s = statements{bytes.Clone(text)}
		return nil
	}
	return json.Unmarshal(text, (*[]json.RawMessage)(s))
}

// findLabel parses a policy, and returns the index of the statement with a label, or -1.
func findLabel(policy, label string) (doc policyDocument, index int, err error) {
	err = json.Unmarshal([]byte(policy), &doc)
	return doc, slices.IndexFunc(doc.Statement, func(text json.RawMessage) bool {
		var statement struct{ Sid string }
		return json.Unmarshal(text, &statement) == nil && label != "" && statement.Sid == label
	}), err
}

// oneOrList returns the form that AWS gives a list in a policy.
func oneOrList(values []string, prefix, suffix string) any {
	values = operation.Each(values, func(value string) string { return prefix + value + suffix })
	if len(values) == 1 {
		return values[0]
	}
	return values
}

// AddTo returns a policy with the permission added.
func (p Permission) AddTo(policy string) (string, error) {
	doc, i, err := findLabel(policy, p.Label)
	if err != nil {
		return "", err
	}
	if i >= 0 {
		return "", ErrLabelExists
	}
	statement, err := json.Marshal(map[string]any{
		"Sid": p.Label, "Effect": "Allow", "Action": oneOrList(p.Actions, p.Service+":", ""), "Resource": p.Resource,
		"Principal": map[string]any{"AWS": oneOrList(p.Accounts, "arn:aws:iam::", ":root")},
	})
	if err != nil {
		return "", err
	}
	doc.Statement = append(doc.Statement, statement)
	text, err := json.Marshal(doc)
	return string(text), err
}

// RemovePermission returns a policy without the statement with a label, or "" if that was its last.
func RemovePermission(policy, label string) (string, error) {
	doc, i, err := findLabel(policy, label)
	switch {
	case err != nil:
		return "", err
	case i < 0:
		return "", ErrNoLabel
	case len(doc.Statement) == 1:
		return "", nil
	}
	doc.Statement = slices.Delete(doc.Statement, i, i+1)
	text, err := json.Marshal(doc)
	return string(text), err
}
