package admin

import "hive/fsm"

// BucketQuota is a row of GET /v1/s3/quotas. PUT /v1/s3/quotas reads its Bucket and Limit.
type BucketQuota struct {
	Bucket  fsm.BucketName `json:"bucket"`
	Account fsm.AccountID  `json:"account_id"`
	Used    int64          `json:"used_bytes"`
	Limit   int64          `json:"limit_bytes"` // -1 for none
}

// AccessKey is a row of GET /v1/accounts/{account}/access-keys.
type AccessKey struct {
	ID       string `json:"access_key_id"`
	User     string `json:"user,omitempty"` // "" for the root user
	Inactive bool   `json:"inactive"`
}

// KeyImport is the body of POST /v1/accounts/{account}/access-keys.
type KeyImport struct {
	AccessKey
	Secret string `json:"secret_access_key"`
	// NewUser has the user created with these permissions. Otherwise the user must exist.
	NewUser *Permissions `json:"new_user,omitempty"`
}

// Permissions are those of an imported user. Policies are documents by name.
type Permissions struct {
	Policies map[string]string            `json:"policies,omitempty"`
	Groups   map[string]map[string]string `json:"groups,omitempty"` // with their policies
	Boundary string                       `json:"boundary,omitempty"`
}
