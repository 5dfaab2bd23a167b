package iam

import (
	"context"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"

	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
)

const (
	maxServerCertName = 128
	maxCertChain      = 2_097_152
	// certGrace is the tolerance for the clock of a certificate's creator, which may be fast.
	certGrace = 5 * time.Minute
)

// readPrivateKey parses an unencrypted PEM private key. Its errors never contain the key. Errors: MalformedCertificate.
func readPrivateKey(body string) (crypto.Signer, error) {
	bad := malformedCertificate("Unable to parse key; the body must be encoded in PEM format and the key must not be encrypted.")
	block, _ := pem.Decode([]byte(body))
	if block == nil {
		return nil, bad
	}
	if key, err := x509.ParsePKCS1PrivateKey(block.Bytes); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(block.Bytes); err == nil {
		return key, nil
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	signer, ok := key.(crypto.Signer)
	if err != nil || !ok {
		return nil, bad
	}
	return signer, nil
}

// checkChain returns an error unless each certificate of the chain has signed the one before it, beginning with leaf.
func checkChain(leaf *x509.Certificate, chain string) error {
	bad := malformedCertificate("Unable to validate certificate chain. The certificate chain must start with the immediate signing certificate, followed by any intermediaries in order. The index within the chain of the invalid certificate is: 0")
	below, rest := leaf, []byte(chain)
	for {
		block, left := pem.Decode(rest)
		if block == nil {
			break
		}
		above, err := x509.ParseCertificate(block.Bytes)
		if err != nil || below.CheckSignatureFrom(above) != nil {
			return bad
		}
		below, rest = above, left
	}
	if below == leaf || strings.TrimSpace(string(rest)) != "" {
		return bad
	}
	return nil
}

// newServerCert reads a request's certificate and checks that certificate, key and chain match and are valid now.
func newServerCert(in *awsiam.UploadServerCertificateInput, now time.Time) (c fsm.ServerCertificate, key string, err error) {
	if c.Name, err = param.Name(in.ServerCertificateName, "serverCertificateName", maxServerCertName); err != nil {
		return c, "", err
	}
	if c.Path, err = param.Path(in.Path, "path"); err != nil {
		return c, "", err
	}
	if c.Body, err = param.Required(in.CertificateBody, "certificateBody", maxCertBody); err != nil {
		return c, "", err
	}
	if in.PrivateKey == nil || *in.PrivateKey == "" || len(*in.PrivateKey) > maxCertBody {
		return c, "", param.Broken("privateKey", "Member must have length from 1 to 16384")
	}
	leaf, err := readCertificate(c.Body)
	if err != nil {
		return c, "", err
	}
	signer, err := readPrivateKey(*in.PrivateKey)
	if err != nil {
		return c, "", err
	}
	if public, ok := leaf.PublicKey.(interface{ Equal(crypto.PublicKey) bool }); !ok || !public.Equal(signer.Public()) {
		return c, "", protocol.Errorf(http.StatusBadRequest, "KeyPairMismatch", "The private key does not match the certificate.")
	}
	if now.Add(certGrace).Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
		return c, "", malformedCertificate("The certificate is not currently valid: it must be uploaded within its validity period.")
	}
	if in.CertificateChain != nil {
		if c.Chain, err = param.Required(in.CertificateChain, "certificateChain", maxCertChain); err != nil {
			return c, "", err
		}
		if err := checkChain(leaf, c.Chain); err != nil {
			return c, "", err
		}
	}
	// AWS returns them trimmed too. Terraform trims its own copy before it compares.
	c.Body, c.Chain = strings.TrimSpace(c.Body), strings.TrimSpace(c.Chain)
	c.Created, c.Expires = now.Unix(), leaf.NotAfter.Unix()
	c.Tags, err = inCase.valid(in.Tags)
	return c, *in.PrivateKey, err
}

// UploadServerCertificate stores a certificate with its private key, which no operation returns. Errors: MalformedCertificate,
// KeyPairMismatch, EntityAlreadyExists, LimitExceeded, InvalidInput.
func (s *Service) UploadServerCertificate(ctx context.Context, c *principal.Caller, in *awsiam.UploadServerCertificateInput) (*awsiam.UploadServerCertificateOutput, error) {
	cert, key, err := newServerCert(in, s.cfg.Clock())
	if err != nil {
		return nil, err
	}
	id, err := s.newID("ASCA", entityIDLength)
	if err != nil {
		return nil, err
	}
	cert.Account, cert.ID = fsm.AccountID(c.Account), fsm.EntityID(id)
	if cert.Key, err = s.cfg.Sealer.Seal([]byte(key), cert.SealContext()); err != nil {
		return nil, err
	}
	if err := s.propose(ctx, c, &fsm.CreateServerCertificate{Certificate: cert}, ""); err != nil {
		return nil, err
	}
	out := &awsiam.UploadServerCertificateOutput{ServerCertificateMetadata: serverCertOut(cert)}
	if len(cert.Tags) > 0 {
		out.Tags = tagsOut(cert.Tags)
	}
	return out, nil
}

func serverCertOut(c fsm.ServerCertificate) *types.ServerCertificateMetadata {
	return &types.ServerCertificateMetadata{
		Arn: aws.String(c.ARN()), Path: aws.String(c.Path), ServerCertificateId: aws.String(string(c.ID)), ServerCertificateName: aws.String(c.Name),
		UploadDate: date(c.Created), Expiration: date(c.Expires),
	}
}

func serverCertIn(v *fsm.View, c *principal.Caller, value *string) (fsm.ServerCertificate, error) {
	name, err := param.Name(value, "serverCertificateName", maxServerCertName)
	if err != nil {
		return fsm.ServerCertificate{}, err
	}
	cert, ok := fsm.ServerCertificateByName(v, fsm.AccountID(c.Account), name)
	if !ok {
		return cert, fsm.Refuse(fsm.ErrNotFound, "server-certificate", name)
	}
	return cert, nil
}

// GetServerCertificate returns a certificate without its key. Errors: NoSuchEntity.
func (s *Service) GetServerCertificate(ctx context.Context, c *principal.Caller, in *awsiam.GetServerCertificateInput) (*awsiam.GetServerCertificateOutput, error) {
	var cert fsm.ServerCertificate
	err := s.read(ctx, func(v *fsm.View) (err error) {
		cert, err = serverCertIn(v, c, in.ServerCertificateName)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &awsiam.GetServerCertificateOutput{ServerCertificate: &types.ServerCertificate{
		ServerCertificateMetadata: serverCertOut(cert), CertificateBody: aws.String(cert.Body), CertificateChain: operation.Optional(cert.Chain), Tags: tagsOut(cert.Tags),
	}}, nil
}

// ListServerCertificates lists certificates in order of name, without their bodies.
func (s *Service) ListServerCertificates(ctx context.Context, c *principal.Caller, in *awsiam.ListServerCertificatesInput) (*awsiam.ListServerCertificatesOutput, error) {
	p, err := newPage(in.Marker, in.MaxItems)
	if err != nil {
		return nil, err
	}
	prefix, err := param.PathPrefix(in.PathPrefix)
	if err != nil {
		return nil, err
	}
	var found []fsm.ServerCertificate
	err = s.read(ctx, func(v *fsm.View) error {
		for _, cert := range fsm.ServerCertificatesOf(v, fsm.AccountID(c.Account)) {
			if strings.HasPrefix(cert.Path, prefix) {
				found = append(found, cert)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	found, next := operation.Cut(p, found, func(cert fsm.ServerCertificate) string { return strings.ToLower(cert.Name) })
	out := &awsiam.ListServerCertificatesOutput{ServerCertificateMetadataList: []types.ServerCertificateMetadata{}, IsTruncated: next != nil, Marker: next}
	for _, cert := range found {
		out.ServerCertificateMetadataList = append(out.ServerCertificateMetadataList, *serverCertOut(cert))
	}
	return out, nil
}

// changeServerCert proposes the new name, path and tags that the function change sets.
func (s *Service) changeServerCert(ctx context.Context, c *principal.Caller, name *string, change func(*fsm.UpdateServerCertificate) error) error {
	return s.decide(ctx, c, text(name), func(v *fsm.View) (fsm.Command, error) {
		cert, err := serverCertIn(v, c, name)
		if err != nil {
			return nil, err
		}
		cmd := &fsm.UpdateServerCertificate{Account: cert.Account, Name: cert.Name, Rev: cert.Rev, NewName: cert.Name, NewPath: cert.Path, Tags: cert.Tags}
		return cmd, change(cmd)
	})
}

// UpdateServerCertificate renames a certificate or moves it to another path. Errors: NoSuchEntity, EntityAlreadyExists.
func (s *Service) UpdateServerCertificate(ctx context.Context, c *principal.Caller, in *awsiam.UpdateServerCertificateInput) (*awsiam.UpdateServerCertificateOutput, error) {
	return done[awsiam.UpdateServerCertificateOutput](s.changeServerCert(ctx, c, in.ServerCertificateName, func(cmd *fsm.UpdateServerCertificate) (err error) {
		if in.NewServerCertificateName != nil {
			if cmd.NewName, err = param.Name(in.NewServerCertificateName, "newServerCertificateName", maxServerCertName); err != nil {
				return err
			}
		}
		if in.NewPath != nil {
			cmd.NewPath, err = param.Path(in.NewPath, "newPath")
		}
		return err
	}))
}

// DeleteServerCertificate deletes a certificate with its key. Errors: NoSuchEntity.
func (s *Service) DeleteServerCertificate(ctx context.Context, c *principal.Caller, in *awsiam.DeleteServerCertificateInput) (*awsiam.DeleteServerCertificateOutput, error) {
	return done[awsiam.DeleteServerCertificateOutput](s.decide(ctx, c, text(in.ServerCertificateName), func(v *fsm.View) (fsm.Command, error) {
		cert, err := serverCertIn(v, c, in.ServerCertificateName)
		return &fsm.DeleteServerCertificate{Account: cert.Account, Name: cert.Name}, err
	}))
}

func serverCertTags(c *principal.Caller, name *string) finder {
	return func(v *fsm.View) (tagged, error) {
		cert, err := serverCertIn(v, c, name)
		return tagged{cert.ARN(), cert.Tags, func(tags []fsm.Tag) fsm.Command {
			return &fsm.UpdateServerCertificate{Account: cert.Account, Name: cert.Name, Rev: cert.Rev, NewName: cert.Name, NewPath: cert.Path, Tags: tags}
		}, "TagsPerServerCertificate", inCase}, err
	}
}

// TagServerCertificate adds tags to a server certificate.
func (s *Service) TagServerCertificate(ctx context.Context, c *principal.Caller, in *awsiam.TagServerCertificateInput) (*awsiam.TagServerCertificateOutput, error) {
	return done[awsiam.TagServerCertificateOutput](s.tag(ctx, c, serverCertTags(c, in.ServerCertificateName), in.Tags))
}

// UntagServerCertificate removes tags from a server certificate.
func (s *Service) UntagServerCertificate(ctx context.Context, c *principal.Caller, in *awsiam.UntagServerCertificateInput) (*awsiam.UntagServerCertificateOutput, error) {
	return done[awsiam.UntagServerCertificateOutput](s.untag(ctx, c, serverCertTags(c, in.ServerCertificateName), in.TagKeys))
}

// ListServerCertificateTags lists the tags of a server certificate.
func (s *Service) ListServerCertificateTags(ctx context.Context, c *principal.Caller, in *awsiam.ListServerCertificateTagsInput) (*awsiam.ListServerCertificateTagsOutput, error) {
	found, next, err := s.tags(ctx, serverCertTags(c, in.ServerCertificateName), in.Marker, in.MaxItems)
	if err != nil {
		return nil, err
	}
	return &awsiam.ListServerCertificateTagsOutput{Tags: found, IsTruncated: next != nil, Marker: next}, nil
}
