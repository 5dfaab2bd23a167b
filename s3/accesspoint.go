package s3

import (
	"context"
	"encoding/base32"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	control "github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// maxAccessPoints is how many access points an account may have, as in AWS.
const maxAccessPoints = 10_000

// pointName matches the names of access points. Source: "Access points naming rules", Amazon S3 User Guide.
var pointName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{1,48}[a-z0-9]$`)

// CreateAccessPoint creates an access point for a bucket of any account.
func (k *Control) CreateAccessPoint(ctx context.Context, c *principal.Caller, in *s3control.CreateAccessPointInput) (*s3control.CreateAccessPointOutput, error) {
	p, err := k.newPoint(c, in)
	if err != nil {
		return nil, err
	}
	key, label := fsm.AccessPointKey(p.Account, p.Name), fsm.BucketName(p.Name+"-"+string(p.Account))
	err = k.service.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		d := fsm.NewDraft(v)
		if _, exists := fsm.AccessPoints.Read(d, key); exists {
			return nil, pointOwned.with("AccessPointName", p.Name)
		}
		if _, exists := fsm.Buckets.Read(d, label); exists { // clients would reach the bucket by the host of the access point
			return nil, badPointName.says("The name is not available: " +
				"the existing bucket " + string(label) + " conflicts with the host name of this access point.")
		}
		b, exists := fsm.Buckets.Read(d, p.Bucket)
		switch {
		case !exists || b.Deleting:
			return nil, scope{bucket: p.Bucket}.noSuchBucket()
		case b.Owner != p.Owner:
			return nil, accessDenied.with()
		case count(v, p.Account) >= maxAccessPoints:
			return nil, tooManyPoints.with()
		}
		if p.VPC != "" {
			if vpc, ok := fsm.VPCs.Get(v, p.VPC); !ok || vpc.Account != p.Account {
				return nil, invalidRequest.says("The VPC " + string(p.VPC) + " does not exist.")
			}
		}
		p.Born = b.Born
		fsm.AccessPoints.Save(d, key, p)
		return d.Command(), nil
	})
	if err != nil {
		return nil, err
	}
	return &s3control.CreateAccessPointOutput{AccessPointArn: aws.String(p.Resource(k.service.cfg.Region)), Alias: &p.Alias}, nil
}

func count(v *fsm.View, account fsm.AccountID) (n int) {
	for range fsm.AccessPoints.Scan(v, fsm.AccessPointKey(account, "")) {
		n++
	}
	return n
}

// newPoint returns the access point that a request describes.
func (k *Control) newPoint(c *principal.Caller, in *s3control.CreateAccessPointInput) (p fsm.AccessPoint, err error) {
	account, err := ownAccount(c, in.AccountId)
	if err != nil {
		return p, err
	}
	name := aws.ToString(in.Name)
	if !pointName.MatchString(name) || reservedBucketName(name) {
		return p, badPointName.says("The specified access point name or account is not valid. " +
			"Names must consist of 3 to 50 lowercase letters, digits and hyphens.")
	}
	if in.Scope != nil {
		return p, invalidRequest.says("Scope is supported only for access points of directory buckets.")
	}
	bucket, err := bucketName(in.Bucket)
	if err != nil {
		return p, err
	}
	p = fsm.AccessPoint{
		Account: account, Name: name, Bucket: bucket, Owner: account, Created: k.service.now(),
		Block: fsm.PublicAccessBlock{Owner: account, BlockACLs: true, IgnoreACLs: true, Policy: true, Restrict: true},
	}
	if in.BucketAccountId != nil {
		p.Owner = fsm.AccountID(*in.BucketAccountId)
	}
	if in.VpcConfiguration != nil {
		p.VPC = fsm.VPCID(aws.ToString(in.VpcConfiguration.VpcId))
	}
	if in.PublicAccessBlockConfiguration != nil {
		p.Block = blockIn(account, in.PublicAccessBlockConfiguration)
	}
	if p.Tags, err = controlTags(in.Tags); err != nil {
		return p, err
	}
	p.Alias, err = newAlias(k.service.cfg.Rand, name)
	return p, err
}

// Lengths in characters.
const (
	maxAlias   = 63
	aliasDrawn = 34
)

// newAlias draws an alias in AWS's form: the beginning of the name, 34 random characters and -s3alias.
func newAlias(random io.Reader, name string) (string, error) {
	raw := make([]byte, 25)
	if _, err := io.ReadFull(random, raw); err != nil {
		return "", fmt.Errorf("generate an alias: %w", err)
	}
	drawn := strings.ToLower(base32.StdEncoding.EncodeToString(raw))[:aliasDrawn]
	name = strings.TrimRight(name[:min(len(name), maxAlias-len(fsm.AccessPointAlias)-aliasDrawn-1)], "-")
	return name + "-" + drawn + fsm.AccessPointAlias, nil
}

// ownAccount refuses requests about another account.
func ownAccount(c *principal.Caller, account *string) (fsm.AccountID, error) {
	if aws.ToString(account) != c.Account {
		return "", accessDenied.with()
	}
	return fsm.AccountID(c.Account), nil
}

// point returns an access point of the caller's account.
func (k *Control) point(ctx context.Context, c *principal.Caller, account, name *string) (p fsm.AccessPoint, err error) {
	id, err := ownAccount(c, account)
	if err != nil {
		return p, err
	}
	return p, k.service.view(ctx, k.service.cfg.Control, func(v *fsm.View) error {
		var ok bool
		p, ok = fsm.AccessPoints.Get(v, fsm.AccessPointKey(id, pointIn(aws.ToString(name))))
		if !ok || strings.HasPrefix(*name, "arn:") && p.Resource(k.service.cfg.Region) != *name {
			return noSuchPoint.with("AccessPointName", aws.ToString(name))
		}
		return nil
	})
}

// pointIn returns the name of an access point, which a request may also give as its ARN.
func pointIn(name string) string {
	if strings.HasPrefix(name, "arn:") {
		return name[strings.LastIndexByte(name, '/')+1:]
	}
	return name
}

// GetAccessPoint describes an access point.
func (k *Control) GetAccessPoint(ctx context.Context, c *principal.Caller, in *s3control.GetAccessPointInput) (*s3control.GetAccessPointOutput, error) {
	p, err := k.point(ctx, c, in.AccountId, in.Name)
	if err != nil {
		return nil, err
	}
	return &s3control.GetAccessPointOutput{
		AccessPointArn: aws.String(p.Resource(k.service.cfg.Region)), Alias: &p.Alias, Bucket: aws.String(string(p.Bucket)), BucketAccountId: aws.String(string(p.Owner)),
		CreationDate: timeOf(p.Created), Name: &p.Name, NetworkOrigin: originOf(&p), VpcConfiguration: vpcOf(&p), PublicAccessBlockConfiguration: blockOut(p.Block),
		Endpoints: map[string]string{"ipv4": "s3." + fsm.APIDomain},
	}, nil
}

func originOf(p *fsm.AccessPoint) control.NetworkOrigin {
	if p.VPC != "" {
		return control.NetworkOriginVpc
	}
	return control.NetworkOriginInternet
}

func vpcOf(p *fsm.AccessPoint) *control.VpcConfiguration {
	if p.VPC == "" {
		return nil
	}
	return &control.VpcConfiguration{VpcId: aws.String(string(p.VPC))}
}

// ListAccessPoints lists the account's access points by name, all or those of one bucket.
func (k *Control) ListAccessPoints(ctx context.Context, c *principal.Caller, in *s3control.ListAccessPointsInput) (*s3control.ListAccessPointsOutput, error) {
	account, err := ownAccount(c, in.AccountId)
	if err != nil {
		return nil, err
	}
	limit, after := 1000, aws.ToString(in.NextToken)
	if in.MaxResults > 0 {
		limit = int(in.MaxResults)
	}
	out := &s3control.ListAccessPointsOutput{AccessPointList: []control.AccessPoint{}}
	return out, k.service.view(ctx, k.service.cfg.Control, func(v *fsm.View) error {
		for _, p := range fsm.AccessPoints.Scan(v, fsm.AccessPointKey(account, "")) {
			if p.Name <= after || in.Bucket != nil && *in.Bucket != string(p.Bucket) {
				continue
			}
			if len(out.AccessPointList) == limit {
				out.NextToken = out.AccessPointList[limit-1].Name
				return nil
			}
			out.AccessPointList = append(out.AccessPointList, control.AccessPoint{
				AccessPointArn: aws.String(p.Resource(k.service.cfg.Region)), Alias: &p.Alias, Bucket: aws.String(string(p.Bucket)),
				BucketAccountId: aws.String(string(p.Owner)), Name: &p.Name, NetworkOrigin: originOf(&p), VpcConfiguration: vpcOf(&p),
			})
		}
		return nil
	})
}

// DeleteAccessPoint removes an access point with its policy. The bucket stays as it is.
func (k *Control) DeleteAccessPoint(ctx context.Context, c *principal.Caller, in *s3control.DeleteAccessPointInput) (*s3control.DeleteAccessPointOutput, error) {
	return &s3control.DeleteAccessPointOutput{}, k.changePoint(ctx, c, in.AccountId, in.Name, func(d *fsm.Draft, key string, _ *fsm.AccessPoint) error {
		fsm.AccessPoints.Remove(d, key)
		return nil
	})
}

// changePoint makes a decision about an access point of the caller's account.
func (k *Control) changePoint(ctx context.Context, c *principal.Caller, account, name *string, change func(d *fsm.Draft, key string, p *fsm.AccessPoint) error) error {
	id, err := ownAccount(c, account)
	if err != nil {
		return err
	}
	key := fsm.AccessPointKey(id, pointIn(aws.ToString(name)))
	return k.service.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		d := fsm.NewDraft(v)
		p, ok := fsm.AccessPoints.Read(d, key)
		if !ok {
			return nil, noSuchPoint.with("AccessPointName", aws.ToString(name))
		}
		err := change(d, key, &p)
		return d.Command(), err
	})
}

func controlTags(set []control.Tag) ([]fsm.Tag, error) {
	all := make([]types.Tag, len(set))
	for i, t := range set {
		all[i] = types.Tag{Key: t.Key, Value: t.Value}
	}
	return bucketTags(all)
}

// AccessPoint returns the access point that a request names in the place of a bucket, or nil. It reads this node's state, as the
// authorizer does.
func (s *Service) AccessPoint(name string) *principal.AccessPoint {
	if !fsm.MayCallAccessPoint(name) {
		return nil
	}
	var p fsm.AccessPoint
	var ok bool
	err := s.cfg.Control.View(func(v *fsm.View) error {
		p, ok = fsm.AccessPointCalled(v, name)
		return nil
	})
	if err != nil || !ok { // the request itself will report an unreadable state
		return nil
	}
	var tags []principal.Tag
	for _, t := range p.Tags {
		tags = append(tags, principal.Tag{Key: t.Key, Value: t.Value})
	}
	return &principal.AccessPoint{
		ARN: p.Resource(s.cfg.Region), Account: string(p.Account), Name: p.Name, Alias: name == p.Alias, VPC: string(p.VPC), Bucket: string(p.Bucket),
		Owner: string(p.Owner), BlocksACLs: p.Block.BlockACLs, IgnoresACLs: p.Block.IgnoreACLs, Tags: tags,
	}
}

// pointAllows refuses a public access control list if the access point of the request does.
func pointAllows(c *principal.Caller, acl fsm.ACL) error {
	if c.Through != nil && c.Through.BlocksACLs && acl.Public() {
		return publicACL.with()
	}
	return nil
}

// inUse returns the refusal to delete a bucket with access points.
func inUse(err error, name fsm.BucketName) error {
	if errors.Is(err, fsm.ErrInUse) {
		return hasPoints.with("BucketName", string(name))
	}
	return err
}
