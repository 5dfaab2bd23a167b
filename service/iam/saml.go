package iam

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"

	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/iam/saml"
)

const (
	minSAMLMetadata = 1000
	maxSAMLMetadata = 10_000_000
	maxSAMLName     = 128
	samlKeyLength   = 22
	samlUUIDLength  = 20
	// samlYears is the validity of metadata without an end, as in AWS.
	samlYears = 100

	samlARN = "sAMLProviderArn"
)

// readSAML checks a metadata document and returns its end of validity. Errors: InvalidInput, ValidationError.
func readSAML(value *string, now time.Time) (doc string, until time.Time, err error) {
	if doc, err = param.Required(value, "sAMLMetadataDocument", maxSAMLMetadata); err != nil {
		return "", until, err
	}
	if len(doc) < minSAMLMetadata {
		return "", until, param.Broken("sAMLMetadataDocument", "Member must have length greater than or equal to 1000")
	}
	provider, err := saml.ReadMetadata(doc)
	if err != nil {
		return "", until, param.InvalidInput("Could not parse metadata: it must be the EntityDescriptor of an identity provider.")
	}
	if until = provider.Until; until.IsZero() {
		until = now.AddDate(samlYears, 0, 0)
	}
	return doc, until, nil
}

func validEncryption(mode types.AssertionEncryptionModeType) error {
	if mode != "" && !slices.Contains(mode.Values(), mode) {
		return param.Broken("assertionEncryptionMode", "Member must satisfy enum value set")
	}
	return nil
}

// addSAMLKey adds a request's private key to a provider. Errors: InvalidInput.
func (s *Service) addSAMLKey(p *fsm.SAMLProvider, key *string) error {
	if key == nil {
		return nil
	}
	if _, err := readPrivateKey(*key); err != nil {
		return param.InvalidInput("The private key is not valid: it must be an unencrypted key in PEM format.")
	}
	id, err := s.newID("", samlKeyLength)
	if err != nil {
		return err
	}
	k := fsm.SAMLKey{ID: id, Added: s.cfg.Clock().Unix()}
	if k.Secret, err = s.cfg.Sealer.Seal([]byte(*key), k.SealContext()); err != nil {
		return err
	}
	p.Keys = append([]fsm.SAMLKey{k}, p.Keys...)
	return nil
}

// checkEncryption returns an error if a provider requires encryption and has no key for it.
func checkEncryption(p fsm.SAMLProvider) error {
	if p.Encryption == string(types.AssertionEncryptionModeTypeRequired) && len(p.Keys) == 0 {
		return param.InvalidInput("A private key must be provided when encrypted assertions are required.")
	}
	return nil
}

// CreateSAMLProvider creates a SAML provider. AssumeRoleWithSAML verifies assertions with the keys in the provider's metadata.
// Errors: InvalidInput, EntityAlreadyExists, LimitExceeded, ValidationError.
func (s *Service) CreateSAMLProvider(ctx context.Context, c *principal.Caller, in *awsiam.CreateSAMLProviderInput) (*awsiam.CreateSAMLProviderOutput, error) {
	p := fsm.SAMLProvider{Account: fsm.AccountID(c.Account), Created: s.cfg.Clock().Unix(), Encryption: string(in.AssertionEncryptionMode)}
	var err error
	if p.Name, err = param.Required(in.Name, "name", maxSAMLName); err != nil {
		return nil, err
	}
	if strings.ContainsFunc(p.Name, func(r rune) bool { return !param.Word(r) && r != '.' && r != '-' }) {
		return nil, param.Broken("name", `Member must satisfy regular expression pattern: [\w._-]+`)
	}
	var until time.Time
	if p.Metadata, until, err = readSAML(in.SAMLMetadataDocument, s.cfg.Clock()); err != nil {
		return nil, err
	}
	p.ValidUntil = until.Unix()
	if p.Tags, err = inCase.valid(in.Tags); err != nil {
		return nil, err
	}
	if err := validEncryption(in.AssertionEncryptionMode); err != nil {
		return nil, err
	}
	if err := s.addSAMLKey(&p, in.AddPrivateKey); err != nil {
		return nil, err
	}
	if err := checkEncryption(p); err != nil {
		return nil, err
	}
	if p.UUID, err = s.newID("", samlUUIDLength); err != nil {
		return nil, err
	}
	if err := s.propose(ctx, c, &fsm.PutSAMLProvider{Provider: p, Make: true}, ""); err != nil {
		return nil, err
	}
	out := &awsiam.CreateSAMLProviderOutput{SAMLProviderArn: aws.String(p.ARN())}
	if len(p.Tags) > 0 {
		out.Tags = tagsOut(p.Tags)
	}
	return out, nil
}

func samlIn(v *fsm.View, c *principal.Caller, value *string) (fsm.SAMLProvider, error) {
	arn, err := param.ARN(value, samlARN)
	if err != nil {
		return fsm.SAMLProvider{}, err
	}
	p, ok := fsm.SAMLProviderByARN(v, fsm.AccountID(c.Account), arn)
	if !ok {
		return p, fsm.Refuse(fsm.ErrNotFound, "saml-provider", arn)
	}
	return p, nil
}

func (s *Service) readSAMLProvider(ctx context.Context, c *principal.Caller, arn *string) (p fsm.SAMLProvider, err error) {
	err = s.read(ctx, func(v *fsm.View) error {
		p, err = samlIn(v, c, arn)
		return err
	})
	return p, err
}

// changeSAML proposes the changes that the function change makes to a provider.
func (s *Service) changeSAML(ctx context.Context, c *principal.Caller, arn *string, change func(*fsm.SAMLProvider) error) error {
	return s.decide(ctx, c, text(arn), func(v *fsm.View) (fsm.Command, error) {
		p, err := samlIn(v, c, arn)
		if err == nil {
			err = change(&p)
		}
		return &fsm.PutSAMLProvider{Provider: p}, err
	})
}

// UpdateSAMLProvider replaces a provider's metadata and encryption mode, and adds or removes a private key. Errors: NoSuchEntity,
// InvalidInput, LimitExceeded.
func (s *Service) UpdateSAMLProvider(ctx context.Context, c *principal.Caller, in *awsiam.UpdateSAMLProviderInput) (*awsiam.UpdateSAMLProviderOutput, error) {
	if err := validEncryption(in.AssertionEncryptionMode); err != nil {
		return nil, err
	}
	err := s.changeSAML(ctx, c, in.SAMLProviderArn, func(p *fsm.SAMLProvider) error {
		if in.SAMLMetadataDocument != nil {
			doc, until, err := readSAML(in.SAMLMetadataDocument, s.cfg.Clock())
			if err != nil {
				return err
			}
			p.Metadata, p.ValidUntil = doc, until.Unix()
		}
		if in.AssertionEncryptionMode != "" {
			p.Encryption = string(in.AssertionEncryptionMode)
		}
		if in.RemovePrivateKey != nil {
			before := len(p.Keys)
			p.Keys = slices.DeleteFunc(p.Keys, func(k fsm.SAMLKey) bool { return k.ID == *in.RemovePrivateKey })
			if len(p.Keys) == before {
				return protocol.Errorf(http.StatusNotFound, "NoSuchEntity", "The private key with id %s cannot be found.", *in.RemovePrivateKey)
			}
		}
		if err := s.addSAMLKey(p, in.AddPrivateKey); err != nil {
			return err
		}
		return checkEncryption(*p)
	})
	if err != nil {
		return nil, err
	}
	return &awsiam.UpdateSAMLProviderOutput{SAMLProviderArn: in.SAMLProviderArn}, nil
}

// GetSAMLProvider returns a provider with the ids of its private keys. Errors: NoSuchEntity.
func (s *Service) GetSAMLProvider(ctx context.Context, c *principal.Caller, in *awsiam.GetSAMLProviderInput) (*awsiam.GetSAMLProviderOutput, error) {
	p, err := s.readSAMLProvider(ctx, c, in.SAMLProviderArn)
	if err != nil {
		return nil, err
	}
	out := &awsiam.GetSAMLProviderOutput{
		SAMLMetadataDocument: aws.String(p.Metadata), CreateDate: date(p.Created), ValidUntil: date(p.ValidUntil), SAMLProviderUUID: aws.String(p.UUID),
		AssertionEncryptionMode: types.AssertionEncryptionModeType(p.Encryption), Tags: tagsOut(p.Tags),
	}
	for _, k := range p.Keys {
		out.PrivateKeyList = append(out.PrivateKeyList, types.SAMLPrivateKey{KeyId: aws.String(k.ID), Timestamp: date(k.Added)})
	}
	return out, nil
}

// ListSAMLProviders lists the account's providers. As in AWS, there are no pages.
func (s *Service) ListSAMLProviders(ctx context.Context, c *principal.Caller, _ *awsiam.ListSAMLProvidersInput) (*awsiam.ListSAMLProvidersOutput, error) {
	out := &awsiam.ListSAMLProvidersOutput{SAMLProviderList: []types.SAMLProviderListEntry{}}
	err := s.read(ctx, func(v *fsm.View) error {
		for _, p := range fsm.SAMLProvidersOf(v, fsm.AccountID(c.Account)) {
			out.SAMLProviderList = append(out.SAMLProviderList, types.SAMLProviderListEntry{
				Arn: aws.String(p.ARN()), CreateDate: date(p.Created), ValidUntil: date(p.ValidUntil),
			})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// DeleteSAMLProvider deletes a provider with its keys. Errors: NoSuchEntity.
func (s *Service) DeleteSAMLProvider(ctx context.Context, c *principal.Caller, in *awsiam.DeleteSAMLProviderInput) (*awsiam.DeleteSAMLProviderOutput, error) {
	return done[awsiam.DeleteSAMLProviderOutput](s.decide(ctx, c, text(in.SAMLProviderArn), func(v *fsm.View) (fsm.Command, error) {
		p, err := samlIn(v, c, in.SAMLProviderArn)
		return &fsm.DeleteSAMLProvider{Account: p.Account, Name: p.Name}, err
	}))
}

func samlTags(c *principal.Caller, arn *string) finder {
	return func(v *fsm.View) (tagged, error) {
		p, err := samlIn(v, c, arn)
		return tagged{p.ARN(), p.Tags, func(tags []fsm.Tag) fsm.Command {
			p.Tags = tags
			return &fsm.PutSAMLProvider{Provider: p}
		}, "TagsPerSAMLProvider", inCase}, err
	}
}

// TagSAMLProvider adds tags to a SAML provider.
func (s *Service) TagSAMLProvider(ctx context.Context, c *principal.Caller, in *awsiam.TagSAMLProviderInput) (*awsiam.TagSAMLProviderOutput, error) {
	return done[awsiam.TagSAMLProviderOutput](s.tag(ctx, c, samlTags(c, in.SAMLProviderArn), in.Tags))
}

// UntagSAMLProvider removes tags from a SAML provider.
func (s *Service) UntagSAMLProvider(ctx context.Context, c *principal.Caller, in *awsiam.UntagSAMLProviderInput) (*awsiam.UntagSAMLProviderOutput, error) {
	return done[awsiam.UntagSAMLProviderOutput](s.untag(ctx, c, samlTags(c, in.SAMLProviderArn), in.TagKeys))
}

// ListSAMLProviderTags lists the tags of a SAML provider.
func (s *Service) ListSAMLProviderTags(ctx context.Context, c *principal.Caller, in *awsiam.ListSAMLProviderTagsInput) (*awsiam.ListSAMLProviderTagsOutput, error) {
	found, next, err := s.tags(ctx, samlTags(c, in.SAMLProviderArn), in.Marker, in.MaxItems)
	if err != nil {
		return nil, err
	}
	return &awsiam.ListSAMLProviderTagsOutput{Tags: found, IsTruncated: next != nil, Marker: next}, nil
}
