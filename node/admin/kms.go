package admin

// KeyPolicyReset is the request and the answer of POST /v1/kms/reset-policy, which gives a KMS key the default policy.
type KeyPolicyReset struct {
	Key      string `json:"key"` // the key's id; a request can also give its ARN
	Account  string `json:"account,omitempty"`
	Previous string `json:"previous_policy,omitempty"`
}
