package kms

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/kms/keystore"
)

// maxRandom is the largest number of bytes that a request can draw.
const maxRandom = 1024

// contextText writes an encryption context in one way, whatever the order of its pairs.
func contextText(pairs map[string]string) string {
	var b strings.Builder
	for _, k := range slices.Sorted(maps.Keys(pairs)) {
		b.WriteString(strconv.Quote(k) + "=" + strconv.Quote(pairs[k]) + ",")
	}
	return "kms/" + b.String()
}

// dryRun answers a dry run, once everything else was checked.
func dryRun(asked *bool) error {
	if !aws.ToBool(asked) {
		return nil
	}
	return bad("DryRunOperationException", "The request would have succeeded, but the DryRun parameter is set.")
}

// key returns a key that can encrypt.
func (s *Service) key(ctx context.Context, c *principal.Caller, id *string) (x fsm.CustomerKey, err error) {
	return x, s.steps.Read(ctx, func(v *fsm.View) (err error) {
		if x, err = s.find(v, c, id); err != nil {
			return err
		}
		return s.usable(&x)
	})
}

// Encrypt encrypts up to 4 KiB.
func (s *Service) Encrypt(ctx context.Context, c *principal.Caller, in *sdk.EncryptInput) (*sdk.EncryptOutput, error) {
	if err := errors.Join(supports(in, "KeyId", "Plaintext", "EncryptionContext", "EncryptionAlgorithm"), symmetric(in.EncryptionAlgorithm)); err != nil {
		return nil, err
	}
	x, err := s.key(ctx, c, in.KeyId)
	if err == nil {
		err = dryRun(in.DryRun)
	}
	if err != nil {
		return nil, err
	}
	sealed, err := s.cfg.Keys.Encrypt(&x, in.Plaintext, contextText(in.EncryptionContext))
	return &sdk.EncryptOutput{CiphertextBlob: sealed, KeyId: s.keyARN(&x), EncryptionAlgorithm: types.EncryptionAlgorithmSpecSymmetricDefault}, err
}

func symmetric(algorithm types.EncryptionAlgorithmSpec) error {
	if algorithm == "" || algorithm == types.EncryptionAlgorithmSpecSymmetricDefault {
		return nil
	}
	return bad("InvalidKeyUsageException", "The algorithm %s is for asymmetric keys, which are not supported. Omit it.", algorithm)
}

func errCiphertext() *protocol.Error {
	return bad("InvalidCiphertextException", "The ciphertext was not created by KMS, was modified, or has a different encryption context.")
}

// open decrypts a ciphertext. id may name the key that must have made it.
func (s *Service) open(ctx context.Context, c *principal.Caller, ciphertext []byte, id *string, pairs map[string]string) (plain []byte, x fsm.CustomerKey, err error) {
	made, ok := fsm.KeyOf(ciphertext)
	if !ok {
		return nil, x, errCiphertext()
	}
	err = s.steps.Read(ctx, func(v *fsm.View) (err error) {
		if id != nil {
			if x, err = s.find(v, c, id); err != nil {
				return err
			}
			if x.ID != made {
				return bad("IncorrectKeyException", "The key ID in the request does not identify a CMK that can perform this operation.")
			}
		} else if x, err = s.find(v, c, aws.String(string(made))); err != nil {
			return bad("AccessDeniedException", "The ciphertext refers to a customer master key that does not exist, does not exist in this region, or you are not allowed to access.")
		}
		return s.usable(&x)
	})
	if err != nil {
		return nil, x, err
	}
	plain, err = s.cfg.Keys.Decrypt(&x, ciphertext, contextText(pairs))
	if errors.Is(err, keystore.ErrCiphertext) {
		err = errCiphertext()
	}
	return plain, x, err
}

// Decrypt decrypts what Encrypt or GenerateDataKey has returned.
func (s *Service) Decrypt(ctx context.Context, c *principal.Caller, in *sdk.DecryptInput) (*sdk.DecryptOutput, error) {
	if err := errors.Join(supports(in, "CiphertextBlob", "KeyId", "EncryptionContext", "EncryptionAlgorithm"), symmetric(in.EncryptionAlgorithm)); err != nil {
		return nil, err
	}
	plain, x, err := s.open(ctx, c, in.CiphertextBlob, in.KeyId, in.EncryptionContext)
	if err == nil {
		err = dryRun(in.DryRun)
	}
	if err != nil {
		return nil, err
	}
	return &sdk.DecryptOutput{Plaintext: plain, KeyId: s.keyARN(&x), EncryptionAlgorithm: types.EncryptionAlgorithmSpecSymmetricDefault}, nil
}

// ReEncrypt decrypts a ciphertext and encrypts it with another key or context. The client never sees the plain data.
func (s *Service) ReEncrypt(ctx context.Context, c *principal.Caller, in *sdk.ReEncryptInput) (*sdk.ReEncryptOutput, error) {
	err := errors.Join(
		supports(in, "CiphertextBlob", "SourceKeyId", "DestinationKeyId", "SourceEncryptionContext", "DestinationEncryptionContext", "SourceEncryptionAlgorithm", "DestinationEncryptionAlgorithm"),
		symmetric(in.SourceEncryptionAlgorithm), symmetric(in.DestinationEncryptionAlgorithm),
	)
	if err != nil {
		return nil, err
	}
	plain, from, err := s.open(ctx, c, in.CiphertextBlob, in.SourceKeyId, in.SourceEncryptionContext)
	if err != nil {
		return nil, err
	}
	to, err := s.key(ctx, c, in.DestinationKeyId)
	if err == nil {
		err = dryRun(in.DryRun)
	}
	if err != nil {
		return nil, err
	}
	sealed, err := s.cfg.Keys.Encrypt(&to, plain, contextText(in.DestinationEncryptionContext))
	return &sdk.ReEncryptOutput{
		CiphertextBlob: sealed, KeyId: s.keyARN(&to), SourceKeyId: s.keyARN(&from),
		SourceEncryptionAlgorithm: types.EncryptionAlgorithmSpecSymmetricDefault, DestinationEncryptionAlgorithm: types.EncryptionAlgorithmSpecSymmetricDefault,
	}, err
}

// GenerateDataKey returns a new data key in the clear and encrypted.
func (s *Service) GenerateDataKey(ctx context.Context, c *principal.Caller, in *sdk.GenerateDataKeyInput) (*sdk.GenerateDataKeyOutput, error) {
	if err := supports(in, "KeyId", "EncryptionContext", "KeySpec", "NumberOfBytes"); err != nil {
		return nil, err
	}
	size := int(aws.ToInt32(in.NumberOfBytes))
	switch {
	case (in.KeySpec != "") == (in.NumberOfBytes != nil):
		return nil, invalid("Please specify either number of bytes or key spec.")
	case in.KeySpec == types.DataKeySpecAes256:
		size = 32
	case in.KeySpec == types.DataKeySpecAes128:
		size = 16
	}
	x, err := s.key(ctx, c, in.KeyId)
	if err == nil {
		err = dryRun(in.DryRun)
	}
	if err != nil {
		return nil, err
	}
	plain, err := s.draw(size)
	if err != nil {
		return nil, err
	}
	sealed, err := s.cfg.Keys.Encrypt(&x, plain, contextText(in.EncryptionContext))
	return &sdk.GenerateDataKeyOutput{Plaintext: plain, CiphertextBlob: sealed, KeyId: s.keyARN(&x)}, err
}

// GenerateDataKeyWithoutPlaintext returns a new data key that is encrypted.
func (s *Service) GenerateDataKeyWithoutPlaintext(ctx context.Context, c *principal.Caller, in *sdk.GenerateDataKeyWithoutPlaintextInput) (*sdk.GenerateDataKeyWithoutPlaintextOutput, error) {
	out, err := s.GenerateDataKey(ctx, c, &sdk.GenerateDataKeyInput{
		KeyId: in.KeyId, EncryptionContext: in.EncryptionContext, KeySpec: in.KeySpec, NumberOfBytes: in.NumberOfBytes, GrantTokens: in.GrantTokens, DryRun: in.DryRun,
	})
	if err != nil {
		return nil, err
	}
	return &sdk.GenerateDataKeyWithoutPlaintextOutput{CiphertextBlob: out.CiphertextBlob, KeyId: out.KeyId}, nil
}

func (s *Service) draw(size int) ([]byte, error) {
	out := make([]byte, size)
	if _, err := io.ReadFull(s.cfg.Rand, out); err != nil {
		return nil, fmt.Errorf("generate a data key: %w", err)
	}
	return out, nil
}

// GenerateRandom returns random bytes.
func (s *Service) GenerateRandom(_ context.Context, _ *principal.Caller, in *sdk.GenerateRandomInput) (*sdk.GenerateRandomOutput, error) {
	if err := supports(in, "NumberOfBytes"); err != nil {
		return nil, err
	}
	size := aws.ToInt32(in.NumberOfBytes)
	if size < 1 || size > maxRandom {
		return nil, invalid("The number of bytes must be between 1 and %d.", maxRandom)
	}
	plain, err := s.draw(int(size))
	return &sdk.GenerateRandomOutput{Plaintext: plain}, err
}
