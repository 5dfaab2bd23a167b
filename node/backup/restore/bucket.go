package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
	"hive/node/admin"
	"hive/s3"
)

// bucketRestore restores a bucket, a prefix or an object.
type bucketRestore struct {
	*job
	saved                *fsm.View
	oldName, newName     fsm.BucketName
	oldPrefix, newPrefix string
	exists               bool // the new bucket
	own                  bool // the restore creates it, and so it gets all versions and the configuration
}

func (j *job) objects(ctx context.Context, saved *fsm.View) (string, error) {
	b := &bucketRestore{job: j, saved: saved}
	b.oldName, b.oldPrefix = splitPath(j.original.ID)
	if err := j.live(ctx, b.chooseBucket); err != nil {
		return "", err
	}
	configs, err := b.configs()
	if err != nil {
		return "", err
	}
	if err := b.eachVersion(ctx, b.verifyVersion); err != nil {
		return "", err
	}
	if err := j.begin(ctx); err != nil {
		return "", err
	}
	if err := b.create(ctx, configs); err != nil {
		return "", err
	}
	return "s3://" + string(b.newName) + "/" + b.newPrefix, b.eachVersion(ctx, b.copyVersion)
}

func (b *bucketRestore) target() s3.Import { return b.S3.Import(b.account, b.newName) }

func (b *bucketRestore) chooseBucket(v *fsm.View) error {
	whole := b.in.Type == admin.RestoreBucket
	asked, prefix := splitPath(b.in.As)
	b.newPrefix = cmp.Or(prefix, b.oldPrefix)
	names := []string{cmp.Or(string(asked), b.copyName(string(b.oldName)))}
	if whole && asked == "" {
		names = b.names(names[0])
	}
	name, resumed, err := b.chooseName(names, func(name string) ([]fsm.Tag, bool) {
		x, exists := fsm.Buckets.Get(v, fsm.BucketName(name))
		if x.Owner != b.account {
			return nil, exists
		}
		return fsm.TagsOf(v, fsm.BucketName(name).Resource()), exists
	})
	if x, _ := fsm.Buckets.Get(v, asked); err != nil && !whole && x.Owner == b.account {
		b.newName, b.exists = asked, true
		return nil
	}
	b.newName, b.exists, b.own = fsm.BucketName(name), resumed, true
	return err
}

var keyElement = regexp.MustCompile(`<KMSMasterKeyID>(.*?)</KMSMasterKeyID>`)

// configs returns the configuration of a new bucket. It omits what would delete, lock, publish or forward the objects.
func (b *bucketRestore) configs() (all []s3.ImportConfig, err error) {
	if !b.own {
		return nil, nil
	}
	document := func(operation string) string {
		c, _ := fsm.BucketConfigs.Get(b.saved, fsm.NewBucketConfigKey(b.oldName, operation, ""))
		return c.Text
	}
	encryption, err := b.withNewKey(document("PutBucketEncryption"))
	if err != nil {
		return nil, err
	}
	policy, _ := fsm.BucketPolicies.Get(b.saved, b.oldName)
	denials, err := b.denials(policy.Text, b.oldName.Resource(), b.newName.Resource())
	all = []s3.ImportConfig{
		{Name: "encryption", Document: encryption}, {Name: "policy", Document: denials},
		{Name: "cors", Document: document("PutBucketCors")}, {Name: "website", Document: document("PutBucketWebsite")},
	}
	old, _ := fsm.Buckets.Get(b.saved, b.oldName)
	if old.Versioning != fsm.Unversioned {
		const enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
		all = append(all, s3.ImportConfig{Name: "versioning", Document: enabled})
	}
	if old.Lock.On {
		b.note("Object Lock was not restored.")
	}
	return all, err
}

// withNewKey replaces the key of a bucket's default encryption.
func (b *bucketRestore) withNewKey(document string) (string, error) {
	found := keyElement.FindStringSubmatch(document)
	if found == nil {
		return document, nil
	}
	element := ""
	err := b.Control.View(func(v *fsm.View) error {
		old, _ := fsm.KeyScope{Account: b.original.Account}.Resolve(b.saved, found[1])
		if old == nil {
			return nil
		}
		id, err := b.chooseKey(v, old.ID)
		if id != "" {
			element = "<KMSMasterKeyID>" + fsm.KeyScope{Region: b.Region, Account: b.account}.KeyARN(v, id) + "</KMSMasterKeyID>"
		}
		return err
	})
	return strings.Replace(document, found[0], element, 1), err
}

func (b *bucketRestore) create(ctx context.Context, configs []s3.ImportConfig) error {
	if !b.exists {
		options := &types.CreateBucketConfiguration{}
		if b.Region != "us-east-1" {
			options.LocationConstraint = types.BucketLocationConstraint(b.Region)
		}
		for _, t := range b.marked(fsm.TagsOf(b.saved, b.oldName.Resource())) {
			options.Tags = append(options.Tags, types.Tag{Key: &t.Key, Value: &t.Value})
		}
		in := &sdk.CreateBucketInput{Bucket: new(string(b.newName)), CreateBucketConfiguration: options}
		if err := b.call(ctx, b.account, in); err != nil {
			return err
		}
	}
	for _, c := range configs {
		err := b.target().Configure(ctx, c)
		if err == nil || errors.Is(err, s3.ErrChangedHere) {
			continue
		}
		return fmt.Errorf("cannot restore the bucket's %s configuration %s: %w: set it on %s yourself",
			c.Name, c.Document, err, b.newName)
	}
	return nil
}
