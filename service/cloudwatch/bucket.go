package cloudwatch

import (
	"time"

	"hive/service/cloudwatch/points"
)

// storageTypes are CloudWatch's names of storage classes. Source: "Amazon S3 CloudWatch dimensions", Amazon S3 User Guide.
var storageTypes = map[string]string{
	"STANDARD": "StandardStorage", "STANDARD_IA": "StandardIAStorage", "ONEZONE_IA": "OneZoneIAStorage", "REDUCED_REDUNDANCY": "ReducedRedundancyStorage",
	"INTELLIGENT_TIERING": "IntelligentTieringFAStorage", "GLACIER_IR": "GlacierInstantRetrievalStorage", "GLACIER": "GlacierStorage", "DEEP_ARCHIVE": "DeepArchiveStorage",
}

// Stored returns the points of AWS/S3 for a bucket and a day, from the bytes in each storage class.
func Stored(account, bucket string, day time.Time, objects int64, bytes map[string]int64) []points.Point {
	point := func(name, unit, kind string, value int64) points.Point {
		return points.Point{
			Series: points.Series{Account: account, Namespace: "AWS/S3", Name: name, Dimensions: []points.Dimension{{Name: "BucketName", Value: bucket}, {Name: "StorageType", Value: kind}}},
			Unit:   unit, Time: day.Unix(), Set: points.Sampled([]points.Value{{Value: float64(value), Count: 1}}),
		}
	}
	out := []points.Point{point("NumberOfObjects", "Count", "AllStorageTypes", objects)}
	for class, size := range bytes {
		if kind := storageTypes[class]; kind != "" {
			out = append(out, point("BucketSizeBytes", "Bytes", kind, size))
		}
	}
	return out
}
