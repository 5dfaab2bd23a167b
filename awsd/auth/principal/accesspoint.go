package principal

// AccessPoint is the access point of S3 by which a request names a bucket.
type AccessPoint struct {
	ARN     string
	Account string
	Name    string
	Alias   bool   // the request names it by its alias
	VPC     string // id of the only VPC that requests may come from; "" for any origin
	Bucket  string
	Owner   string // the bucket's account
	Tags    []Tag
	// What its public access block says about access control lists.
	BlocksACLs, IgnoresACLs bool
}

// Origin returns the value of the condition key s3:AccessPointNetworkOrigin.
func (p *AccessPoint) Origin() string {
	if p.VPC != "" {
		return "VPC"
	}
	return "Internet"
}
