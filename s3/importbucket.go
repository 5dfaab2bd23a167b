package s3

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/access"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// ImportSource identifies the source of a bucket. A bucket has only one, because a catch-up with another would delete
// the objects of the first.
type ImportSource struct {
	URL   string
	Moved bool // it is the same source, although the URL has changed
}

const sourceSetting = "import/source"

// Check returns an error if the bucket cannot receive an import from a source.
func (im Import) Check(ctx context.Context, from ImportSource) error {
	return im.s.view(ctx, im.s.cfg.Control, func(v *fsm.View) (err error) {
		settings, _ := fsm.BucketSettingsOf.Get(v, im.bucket)
		last := settings.Values[sourceSetting]
		switch b, exists := fsm.Buckets.Get(v, im.bucket); {
		case !fsm.LevelReached(v, 3):
			err = fsm.ErrNewer
		case !exists:
			_, err = newBucketName(im.name())
		case string(b.Owner) != im.caller.Account:
			err = fmt.Errorf("account %s already has a bucket named %s: specify BUCKET=NEW-NAME", b.Owner, im.bucket)
		case last != "" && last != from.URL && !from.Moved:
			err = fmt.Errorf("it was imported from %s: use --source-moved if this is the same source", last)
		}
		return err
	})
}

// Create creates the bucket unless the account has it, and records its source.
func (im Import) Create(ctx context.Context, from ImportSource) error {
	if err := im.Check(ctx, from); err != nil {
		return err
	}
	in := &sdk.CreateBucketInput{Bucket: im.name(), CreateBucketConfiguration: &types.CreateBucketConfiguration{}}
	if region := im.s.cfg.Region; region != oldRegion {
		in.CreateBucketConfiguration.LocationConstraint = types.BucketLocationConstraint(region)
	}
	if _, err := im.s.CreateBucket(ctx, im.caller, in); err != nil && codeOf(err) != bucketAlreadyOwned.code {
		return err
	}
	return im.s.say(ctx, im.caller, im.name(), nil, sourceSetting, from.URL)
}

// ImportConfig is one configuration of a bucket at the source.
type ImportConfig struct {
	Name     string // of S3's subresource, such as "cors"
	Document string // "" if the source has none
	Public   bool   // the policy may be public
}

// bucketCall calls an operation on the imported bucket with a request body, which may be empty.
type bucketCall func(ctx context.Context, im Import, document string) (output any, err error)

func callOf[In, Out any](handler func(context.Context, *principal.Caller, *In) (*Out, error)) bucketCall {
	return func(ctx context.Context, im Import, document string) (any, error) {
		in := new(In)
		if policy, ok := any(in).(*sdk.PutBucketPolicyInput); ok {
			policy.Policy = &document
		} else if document != "" {
			read, err := documents.ReadDocument(strings.TrimSuffix(reflect.TypeFor[In]().Name(), "Input"), document)
			if err != nil {
				return nil, err
			}
			in = read.(*In) //nolint:forcetypeassert // see ReadDocument
		}
		reflect.ValueOf(in).Elem().FieldByName("Bucket").Set(reflect.ValueOf(im.name()))
		return handler(ctx, im.caller, in)
	}
}

type configCalls struct{ get, put, remove bucketCall }

func (s *Service) importableConfigs() map[string]configCalls {
	return map[string]configCalls{
		"versioning":  {callOf(s.GetBucketVersioning), callOf(s.PutBucketVersioning), nil},
		"object-lock": {callOf(s.GetObjectLockConfiguration), callOf(s.PutObjectLockConfiguration), nil},
		"encryption":  {callOf(s.GetBucketEncryption), callOf(s.PutBucketEncryption), callOf(s.DeleteBucketEncryption)},
		"policy":      {callOf(s.GetBucketPolicy), callOf(s.PutBucketPolicy), callOf(s.DeleteBucketPolicy)},
		"tagging":     {callOf(s.GetBucketTagging), callOf(s.PutBucketTagging), callOf(s.DeleteBucketTagging)},
		"cors":        {callOf(s.GetBucketCors), callOf(s.PutBucketCors), callOf(s.DeleteBucketCors)},
		"website":     {callOf(s.GetBucketWebsite), callOf(s.PutBucketWebsite), callOf(s.DeleteBucketWebsite)},
		"lifecycle": {
			callOf(s.GetBucketLifecycleConfiguration), callOf(s.PutBucketLifecycleConfiguration),
			callOf(s.DeleteBucketLifecycle),
		},
	}
}

// Configure applies a configuration of the source. The bucket remembers digests of both sides, so it does nothing if
// the source's has not changed since the last import, and returns ErrChangedHere if both have.
func (im Import) Configure(ctx context.Context, c ImportConfig) error {
	calls, ok := im.s.importableConfigs()[c.Name]
	if !ok {
		return fmt.Errorf("unknown configuration %q", c.Name)
	}
	ctx = context.WithoutCancel(ctx) // a change without its digest would look like a user's
	here, err := im.digest(ctx, calls.get)
	if err != nil {
		return err
	}
	last, err := im.s.kept(im.bucket, "import/"+c.Name)
	lastSource, lastHere, _ := strings.Cut(last, " ")
	source := shortDigest([]byte(c.Document))
	switch {
	case err != nil || source == lastSource:
		return err
	case here != lastHere:
		return ErrChangedHere
	}
	if err := im.apply(ctx, calls, c); err != nil {
		return err
	}
	if here, err = im.digest(ctx, calls.get); err != nil {
		return err
	}
	return im.s.say(ctx, im.caller, im.name(), nil, "import/"+c.Name, source+" "+here)
}

func (im Import) apply(ctx context.Context, calls configCalls, c ImportConfig) error {
	call := calls.put
	if c.Document == "" {
		call = calls.remove
	}
	if call == nil {
		return errors.New("the source no longer has it, but it cannot be removed")
	}
	if c.Name == "policy" {
		if err := im.admitPolicy(ctx, c); err != nil {
			return err
		}
	}
	_, err := call(ctx, im, c.Document)
	return err
}

// admitPolicy refuses a public policy, or lifts the bucket's block of such policies if the operator allows it.
func (im Import) admitPolicy(ctx context.Context, c ImportConfig) error {
	public := false
	err := im.s.local(im.s.cfg.Control, func(v *fsm.View) error {
		p, err := access.ReadBucketPolicy(v, fsm.AccountID(im.caller.Account), im.bucket, c.Document)
		public = err == nil && p.Public // PutBucketPolicy reports a malformed one
		return nil
	})
	if err != nil || !public {
		return err
	}
	if !c.Public {
		return errors.New("it grants public access: use --allow-public to import it")
	}
	block := &types.PublicAccessBlockConfiguration{BlockPublicAcls: new(true), IgnorePublicAcls: new(true)}
	_, err = im.s.PutPublicAccessBlock(ctx, im.caller,
		&sdk.PutPublicAccessBlockInput{Bucket: im.name(), PublicAccessBlockConfiguration: block})
	return err
}

// digest identifies the bucket's present configuration. It is "" if there is none.
func (im Import) digest(ctx context.Context, get bucketCall) (string, error) {
	out, err := get(ctx, im, "")
	e, ok := errors.AsType[*protocol.Error](err)
	if ok && e.Status == http.StatusNotFound && e.Code != noSuchBucket.code {
		return "", nil
	}
	if err != nil || reflect.ValueOf(out).Elem().IsZero() {
		return "", err
	}
	raw, err := json.Marshal(out)
	return shortDigest(raw), err
}

func shortDigest(data []byte) string {
	if len(data) == 0 {
		return ""
	}
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:12])
}
