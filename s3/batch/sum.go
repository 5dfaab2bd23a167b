package batch

import (
	"context"
	"crypto/md5"  //nolint:gosec // clients ask for it
	"crypto/sha1" //nolint:gosec // clients ask for it
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"
	"github.com/minio/crc64nvme"

	"hive/awsd/auth/principal"
)

// sums has the checksums that S3ComputeObjectChecksum can compute.
var sums = map[types.ComputeObjectChecksumAlgorithm]func() hash.Hash{
	types.ComputeObjectChecksumAlgorithmCrc32:     func() hash.Hash { return crc32.NewIEEE() },
	types.ComputeObjectChecksumAlgorithmCrc32c:    func() hash.Hash { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) },
	types.ComputeObjectChecksumAlgorithmCrc64nvme: func() hash.Hash { return crc64nvme.New() },
	types.ComputeObjectChecksumAlgorithmMd5:       md5.New,
	types.ComputeObjectChecksumAlgorithmSha1:      sha1.New,
	types.ComputeObjectChecksumAlgorithmSha256:    sha256.New,
	types.ComputeObjectChecksumAlgorithmSha512:    sha512.New,
}

func checkSum(o *types.S3ComputeObjectChecksumOperation) error {
	if o.ChecksumType == types.ComputeObjectChecksumTypeComposite {
		return notImplemented.says("Only checksums of the type FULL_OBJECT are computed.")
	}
	if o.ChecksumAlgorithm != "" && sums[o.ChecksumAlgorithm] == nil {
		return notImplemented.says("The checksum algorithm %s is not supported: use CRC64NVME, CRC32, CRC32C, SHA1, SHA256, SHA512 or MD5.", o.ChecksumAlgorithm)
	}
	return nil
}

// sum reads an object and returns its checksum as the report tells it.
func (s *Service) sum(ctx context.Context, c *principal.Caller, o *types.S3ComputeObjectChecksumOperation, in *sdk.GetObjectInput) (string, error) {
	algorithm := o.ChecksumAlgorithm
	if algorithm == "" {
		algorithm = types.ComputeObjectChecksumAlgorithmCrc64nvme
	}
	got, err := s.cfg.Do(ctx, c, "GetObject", in)
	if err != nil {
		return "", err
	}
	out := got.(*sdk.GetObjectOutput) //nolint:forcetypeassert // the operation's output
	defer out.Body.Close()
	h := sums[algorithm]()
	if _, err := io.Copy(h, out.Body); err != nil {
		return "", fmt.Errorf("compute a checksum: %w", err)
	}
	text, err := json.Marshal(struct {
		Base64    string `json:"checksum_base64"`
		ETag      string `json:"etag"`
		Algorithm string `json:"checksumAlgorithm"`
		Type      string `json:"checksumType"`
		Hex       string `json:"checksum_hex"`
	}{
		base64.StdEncoding.EncodeToString(h.Sum(nil)), strings.Trim(aws.ToString(out.ETag), `"`), string(algorithm),
		string(types.ComputeObjectChecksumTypeFullObject), strings.ToUpper(hex.EncodeToString(h.Sum(nil))),
	})
	return string(text), err
}
