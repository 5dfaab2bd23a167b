package s3

import (
	"context"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
)

// GetObjectAttributes returns the requested attributes of an object: size, entity tag, checksum and parts.
func (s *Service) GetObjectAttributes(ctx context.Context, c *principal.Caller, in *sdk.GetObjectAttributesInput) (*sdk.GetObjectAttributesOutput, error) {
	limit, err := pageSize(in.MaxParts, "max-parts")
	if err != nil {
		return nil, err
	}
	marker, err := partMarker(in.PartNumberMarker)
	if err != nil {
		return nil, err
	}
	q, err := s.question(c, &sdk.GetObjectInput{
		Bucket: in.Bucket, Key: in.Key, VersionId: in.VersionId, ExpectedBucketOwner: in.ExpectedBucketOwner, ChecksumMode: types.ChecksumModeEnabled,
		SSECustomerAlgorithm: in.SSECustomerAlgorithm, SSECustomerKey: in.SSECustomerKey, SSECustomerKeyMD5: in.SSECustomerKeyMD5,
	})
	if err != nil {
		return nil, err
	}
	wants := func(a types.ObjectAttributes) bool { return slices.Contains(in.ObjectAttributes, a) }
	a, err := s.find(ctx, q, wants(types.ObjectAttributesObjectParts))
	if err != nil {
		return nil, err
	}
	out := &sdk.GetObjectAttributesOutput{LastModified: timeOf(a.object.Modified), VersionId: shownIn(a.gate, &a.object.ObjectHead)}
	if wants(types.ObjectAttributesEtag) {
		out.ETag = aws.String(a.object.ETag()) // without quotes: S3 omits them only here
	}
	if wants(types.ObjectAttributesObjectSize) {
		out.ObjectSize = &a.object.Size
	}
	if wants(types.ObjectAttributesStorageClass) {
		out.StorageClass = types.StorageClass(listedClass(&a.object.ObjectHead))
	}
	if wants(types.ObjectAttributesChecksum) && a.sums.Type != "" {
		a.sums = sumsOf(a.object.Sum, 0) // only here, S3 omits the number of parts behind a composite checksum
		out.Checksum = &types.Checksum{
			ChecksumCRC32: a.sums.CRC32, ChecksumCRC32C: a.sums.CRC32C, ChecksumCRC64NVME: a.sums.CRC64NVME,
			ChecksumSHA1: a.sums.SHA1, ChecksumSHA256: a.sums.SHA256, ChecksumType: a.sums.Type,
			ChecksumSHA512: a.sums.SHA512, ChecksumMD5: a.sums.MD5, ChecksumXXHASH64: a.sums.XXHASH64, ChecksumXXHASH3: a.sums.XXHASH3, ChecksumXXHASH128: a.sums.XXHASH128,
		}
	}
	if len(a.parts) > 0 {
		out.ObjectParts = a.page(marker, limit)
	}
	return out, nil
}

// page lists the parts after a part number. S3 lists them only if the upload has checksums of its parts.
func (a *answer) page(marker, limit int) *types.GetObjectAttributesParts {
	number := func(n int) *int32 { return aws.Int32(int32(n)) } //nolint:gosec // at most 10000
	out := &types.GetObjectAttributesParts{TotalPartsCount: number(len(a.parts))}
	if !a.object.Sum.Composite {
		return out
	}
	first := min(marker, len(a.parts))
	last := min(first+limit, len(a.parts))
	for i, p := range a.parts[first:last] {
		sums := sumsOf(p.Sum, 0)
		out.Parts = append(out.Parts, types.ObjectPart{
			PartNumber: number(first + i + 1), Size: &p.Size, ChecksumCRC32: sums.CRC32, ChecksumCRC32C: sums.CRC32C,
			ChecksumCRC64NVME: sums.CRC64NVME, ChecksumSHA1: sums.SHA1, ChecksumSHA256: sums.SHA256,
			ChecksumSHA512: sums.SHA512, ChecksumMD5: sums.MD5, ChecksumXXHASH64: sums.XXHASH64, ChecksumXXHASH3: sums.XXHASH3, ChecksumXXHASH128: sums.XXHASH128,
		})
	}
	out.MaxParts, out.IsTruncated = number(limit), aws.Bool(last < len(a.parts))
	out.PartNumberMarker, out.NextPartNumberMarker = aws.String(strconv.Itoa(marker)), aws.String(strconv.Itoa(last))
	return out
}
