package ec2

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/md5" //nolint:gosec // AWS's fingerprint of an imported RSA key
	"crypto/rsa"
	"crypto/sha1" //nolint:gosec // AWS's fingerprint of a created RSA key
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"golang.org/x/crypto/ssh"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/fsm"
	"hive/internal/sshkey"
)

const (
	maxKeyName   = 255
	maxPublicKey = 16 << 10 // bytes of an imported key
	rsaBits      = 2048

	// EC2 documents 1024, 2048 and 4096 bits, but also imports the 3072 that ssh-keygen defaults to.
	minImportedRSA, maxImportedRSA = 1024, 16384
)

func noKeyPair(name string) *protocol.Error {
	return base.Bad("InvalidKeyPair.NotFound", "The key pair '%s' does not exist", name)
}

func keyName(name *string) (string, error) {
	n := aws.ToString(name)
	switch {
	case n == "":
		return "", base.Missing("KeyName")
	case len(n) > maxKeyName || strings.ContainsFunc(n, func(r rune) bool { return r < ' ' || r > '~' }) || strings.TrimSpace(n) != n:
		return "", base.Invalid("Value for parameter KeyName is invalid. It must be 1 to %d ASCII characters, without leading or trailing spaces.", maxKeyName)
	}
	return n, nil
}

// CreateKeyPair makes a key pair. The private half is in the answer and nowhere else.
func (s *Service) CreateKeyPair(ctx context.Context, c *principal.Caller, in *sdk.CreateKeyPairInput) (*sdk.CreateKeyPairOutput, error) {
	key, tags, err := s.newKeyPair(c, in.KeyName, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	if err := s.refuseKeyName(ctx, key); err != nil {
		return nil, err
	}
	if err := operation.DryRun(in.DryRun); err != nil {
		return nil, err
	}
	private, text, err := s.drawKey(&key, in.KeyType)
	if err == nil && in.KeyFormat == types.KeyFormatPpk {
		text, err = marshalPPK(private, key.Name)
	}
	if err != nil {
		return nil, fmt.Errorf("generate a key pair: %w", err)
	}
	if err := s.putKeyPair(ctx, c, key, tags); err != nil {
		return nil, err
	}
	return &sdk.CreateKeyPairOutput{
		KeyFingerprint: aws.String(key.Fingerprint), KeyMaterial: aws.String(text), KeyName: aws.String(key.Name),
		KeyPairId: aws.String(key.ID), Tags: base.TagsHeld(tags),
	}, nil
}

func (s *Service) newKeyPair(c *principal.Caller, name *string, specs []types.TagSpecification) (fsm.KeyPair, []fsm.Tag, error) {
	valid, err := keyName(name)
	if err != nil {
		return fsm.KeyPair{}, nil, err
	}
	tags, err := base.SpecifiedTags(specs, types.ResourceTypeKeyPair)
	if err != nil {
		return fsm.KeyPair{}, nil, err
	}
	id, err := s.NewID("key")
	return fsm.KeyPair{ID: id, Account: base.Account(c), Name: valid, Created: s.Now()}, tags[types.ResourceTypeKeyPair], err
}

// refuseKeyName refuses a name that is taken.
func (s *Service) refuseKeyName(ctx context.Context, key fsm.KeyPair) error {
	return s.Steps.Read(ctx, func(v *fsm.View) error {
		if _, ok := fsm.KeyPairNamed(v, key.Account, key.Name); ok {
			return errKeyExists(key.Name)
		}
		return nil
	})
}

func errKeyExists(name string) *protocol.Error {
	return base.Bad("InvalidKeyPair.Duplicate", "The keypair already exists")
}

func (s *Service) putKeyPair(ctx context.Context, c *principal.Caller, key fsm.KeyPair, tags []fsm.Tag) error {
	err := s.cfg.Control.Propose(ctx, &fsm.PutKeyPair{Key: key, Tags: tags})
	if errors.Is(err, fsm.ErrExists) {
		return errKeyExists(key.Name)
	}
	if err != nil {
		return base.Refusal(err)
	}
	s.Changed(ctx, c, "key pair added", "key", key.Name, "id", key.ID)
	return nil
}

// drawKey fills in a new key and answers its private half, also as PEM.
func (s *Service) drawKey(key *fsm.KeyPair, kind types.KeyType) (private any, text string, err error) {
	key.Type = string(types.KeyTypeRsa)
	if kind == types.KeyTypeEd25519 {
		key.Type = string(kind)
		return s.drawEd25519(key)
	}
	return s.drawRSA(key)
}

// drawRSA fills in a new RSA key and answers its private half, also in PKCS #1 PEM. Its fingerprint is the SHA-1 of the
// private key in PKCS #8 DER ("Verify the fingerprint of your key pair", Amazon EC2 User Guide).
func (s *Service) drawRSA(key *fsm.KeyPair) (any, string, error) {
	private, err := rsa.GenerateKey(s.Rand, rsaBits)
	if err != nil {
		return nil, "", err
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, "", err
	}
	public, err := ssh.NewPublicKey(&private.PublicKey)
	if err != nil {
		return nil, "", err
	}
	sum := sha1.Sum(der) //nolint:gosec // as AWS does
	key.Fingerprint, key.PublicKey = colons(sum[:]), publicLine(public, key.Name)
	return private, string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(private)})), nil
}

// drawEd25519 fills in a new ed25519 key and answers its private half, also in OpenSSH's PEM.
func (s *Service) drawEd25519(key *fsm.KeyPair) (any, string, error) {
	seed, err := s.Draw(ed25519.SeedSize)
	if err != nil {
		return nil, "", err
	}
	private := ed25519.NewKeyFromSeed(seed)
	public, err := ssh.NewPublicKey(private.Public())
	if err != nil {
		return nil, "", err
	}
	block, err := ssh.MarshalPrivateKey(private, "")
	if err != nil {
		return nil, "", err
	}
	key.Fingerprint, key.PublicKey = sha256Fingerprint(public), publicLine(public, key.Name)
	return private, string(pem.EncodeToMemory(block)), nil
}

// publicLine is a public key as a guest's authorized_keys has it.
func publicLine(key ssh.PublicKey, comment string) string {
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key))) + " " + comment
}

// sha256Fingerprint is OpenSSH's, as EC2 gives it: without the prefix, with padding.
func sha256Fingerprint(key ssh.PublicKey) string {
	raw := strings.TrimPrefix(ssh.FingerprintSHA256(key), "SHA256:")
	if pad := len(raw) % 4; pad != 0 {
		raw += strings.Repeat("=", 4-pad)
	}
	return raw
}

func colons(sum []byte) string {
	parts := make([]string, len(sum))
	for i, b := range sum {
		parts[i] = hex.EncodeToString([]byte{b})
	}
	return strings.Join(parts, ":")
}

// ImportKeyPair adds the public half of a key that the caller has made: an OpenSSH line, PEM, or DER in base64.
func (s *Service) ImportKeyPair(ctx context.Context, c *principal.Caller, in *sdk.ImportKeyPairInput) (*sdk.ImportKeyPairOutput, error) {
	key, tags, err := s.newKeyPair(c, in.KeyName, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	if err := readPublicKey(&key, in.PublicKeyMaterial); err != nil {
		return nil, err
	}
	if err := s.refuseKeyName(ctx, key); err != nil {
		return nil, err
	}
	if err := operation.DryRun(in.DryRun); err != nil {
		return nil, err
	}
	if err := s.putKeyPair(ctx, c, key, tags); err != nil {
		return nil, err
	}
	return &sdk.ImportKeyPairOutput{
		KeyFingerprint: aws.String(key.Fingerprint), KeyName: aws.String(key.Name), KeyPairId: aws.String(key.ID), Tags: base.TagsHeld(tags),
	}, nil
}

func errKeyFormat(advice string) *protocol.Error {
	return base.Bad("InvalidKey.Format", "Key is not in valid OpenSSH public key format: %s", advice)
}

// readPublicKey fills in an imported key.
func readPublicKey(key *fsm.KeyPair, material []byte) error {
	if len(material) == 0 {
		return base.Missing("PublicKeyMaterial")
	}
	if len(material) > maxPublicKey {
		return base.Invalid("Value for parameter PublicKeyMaterial is invalid. Length exceeds maximum of %d.", maxPublicKey)
	}
	public, err := importedKey(material)
	if err != nil {
		return err
	}
	switch k := public.(ssh.CryptoPublicKey).CryptoPublicKey().(type) { //nolint:forcetypeassert // both types are
	case *rsa.PublicKey:
		if n := k.N.BitLen(); n < minImportedRSA || n > maxImportedRSA {
			return errKeyFormat(fmt.Sprintf("RSA keys must have %d to %d bits, but this key has %d", minImportedRSA, maxImportedRSA, n))
		}
		der, err := x509.MarshalPKIXPublicKey(k)
		if err != nil {
			return fmt.Errorf("fingerprint of an RSA key: %w", err)
		}
		sum := md5.Sum(der) //nolint:gosec // as AWS does
		key.Type, key.Fingerprint = string(types.KeyTypeRsa), colons(sum[:])
	case ed25519.PublicKey:
		key.Type, key.Fingerprint = string(types.KeyTypeEd25519), sha256Fingerprint(public)
	}
	key.PublicKey = publicLine(public, key.Name)
	return nil
}

// importedKey returns the RSA or ED25519 key in a user's file, or an error that says which file to import instead.
func importedKey(material []byte) (ssh.PublicKey, error) {
	if bytes.Contains(material, []byte("PRIVATE KEY-----")) || bytes.HasPrefix(material, []byte("PuTTY-User-Key-File")) {
		return nil, errKeyFormat("this is a private key; import the output of ssh-keygen -y -f FILE or puttygen -L FILE")
	}
	if _, _, options, _, err := ssh.ParseAuthorizedKey(material); err == nil && len(options) > 0 {
		return nil, errKeyFormat("options such as from= or command= would not reach the instance; remove them")
	}
	public, err := sshkey.Parse(material)
	marked := bytes.HasPrefix(material, []byte("\ufeff")) // the parser would skip that line and take the next key
	if advice := protocol.EncodingAdvice(string(material)); advice != "" && (err != nil || marked) {
		return nil, base.Bad("InvalidKey.Format", "Key is not in valid OpenSSH public key format.%s", advice)
	}
	if err != nil {
		return nil, errKeyFormat("expected a public key in OpenSSH, RFC 4716, PEM or DER format")
	}
	if kind := public.Type(); kind != ssh.KeyAlgoRSA && kind != ssh.KeyAlgoED25519 {
		return nil, errKeyFormat("the key type " + kind + " is not supported; use RSA or ED25519")
	}
	return public, nil
}

// keyRow is a key pair and its tags.
type keyRow struct {
	fsm.KeyPair
	tags []fsm.Tag
}

var keyFilters = operation.Filters[keyRow]{
	Names: map[string]func(keyRow) []string{
		"fingerprint": func(k keyRow) []string { return base.One(k.Fingerprint) },
		"key-name":    func(k keyRow) []string { return base.One(k.Name) },
		"key-pair-id": func(k keyRow) []string { return base.One(k.ID) },
	},
	Tags: func(k keyRow) []fsm.Tag { return k.tags },
}

// DescribeKeyPairs tells of key pairs, in order of name.
func (s *Service) DescribeKeyPairs(ctx context.Context, c *principal.Caller, in *sdk.DescribeKeyPairsInput) (*sdk.DescribeKeyPairsOutput, error) {
	rows, _, err := operation.List(ctx, s.Steps, in, operation.Listing[keyRow]{
		Filters: keyFilters, Key: func(k keyRow) string { return k.Name },
		Rows: func(v *fsm.View) ([]keyRow, error) { return keyRows(v, base.Account(c), in.KeyNames, in.KeyPairIds) },
	})
	public := aws.ToBool(in.IncludePublicKey)
	return &sdk.DescribeKeyPairsOutput{KeyPairs: operation.Each(rows, func(k keyRow) types.KeyPairInfo { return k.out(public) })}, err
}

// keyRows are an account's key pairs of these names and ids; all where none is given.
func keyRows(v *fsm.View, owner fsm.AccountID, names, ids []string) (rows []keyRow, err error) {
	all := fsm.KeyPairsOf(v, owner)
	for _, name := range names {
		if !slices.ContainsFunc(all, func(k fsm.KeyPair) bool { return k.Name == name }) {
			return nil, noKeyPair(name)
		}
	}
	for _, id := range ids {
		if !slices.ContainsFunc(all, func(k fsm.KeyPair) bool { return k.ID == id }) {
			return nil, noKeyPair(id)
		}
	}
	for _, k := range all {
		if base.Asked(names, k.Name) && base.Asked(ids, k.ID) {
			rows = append(rows, keyRow{k, fsm.TagsOf(v, k.ID)})
		}
	}
	return rows, nil
}

func (k keyRow) out(public bool) types.KeyPairInfo {
	out := types.KeyPairInfo{
		CreateTime: base.Time(k.Created), KeyFingerprint: aws.String(k.Fingerprint), KeyName: aws.String(k.Name),
		KeyPairId: aws.String(k.ID), KeyType: types.KeyType(k.Type), Tags: base.TagsOut(k.tags),
	}
	if public {
		out.PublicKey = aws.String(k.PublicKey)
	}
	return out
}

// DeleteKeyPair removes a key pair. One that is not there is no error, as in EC2.
func (s *Service) DeleteKeyPair(ctx context.Context, c *principal.Caller, in *sdk.DeleteKeyPairInput) (*sdk.DeleteKeyPairOutput, error) {
	if aws.ToString(in.KeyName) == "" && aws.ToString(in.KeyPairId) == "" {
		return nil, base.Missing("KeyName")
	}
	out := &sdk.DeleteKeyPairOutput{Return: aws.Bool(true)}
	err := s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		for _, k := range fsm.KeyPairsOf(v, base.Account(c)) {
			if named(in.KeyName, k.Name) && named(in.KeyPairId, k.ID) {
				out.KeyPairId = aws.String(k.ID)
				return &fsm.DeleteKeyPair{Account: k.Account, Name: k.Name}, operation.DryRun(in.DryRun)
			}
		}
		return nil, operation.DryRun(in.DryRun)
	}, fsm.ErrNotFound)
	if err != nil {
		return nil, err
	}
	if out.KeyPairId != nil {
		s.Changed(ctx, c, "key pair removed", "id", *out.KeyPairId)
	}
	return out, nil
}

// named tells whether a name that may be left out is x.
func named(name *string, x string) bool { return aws.ToString(name) == "" || *name == x }
