package cloudwatch

import (
	"context"
	"errors"
	"time"

	"hive/internal/reconcile"
	"hive/service/cloudwatch/points"
)

// storageTypes are CloudWatch's names of storage classes. Source: "Amazon S3 CloudWatch dimensions", Amazon S3 User Guide.
var storageTypes = map[string]string{
	"STANDARD": "StandardStorage", "STANDARD_IA": "StandardIAStorage", "ONEZONE_IA": "OneZoneIAStorage", "REDUCED_REDUNDANCY": "ReducedRedundancyStorage",
	"INTELLIGENT_TIERING": "IntelligentTieringFAStorage", "GLACIER_IR": "GlacierInstantRetrievalStorage", "GLACIER": "GlacierStorage", "DEEP_ARCHIVE": "DeepArchiveStorage",
}

// bucketPoints returns the points of AWS/S3 for a bucket and a day, from the bytes in each storage class.
func bucketPoints(account, bucket string, day time.Time, objects int64, bytes map[string]int64) []points.Point {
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

// BucketSizes calls report for each bucket, with its bytes by storage class. It stops at the first error.
type BucketSizes func(
	ctx context.Context, report func(account, bucket string, objects int64, bytes map[string]int64) error,
) error

// BucketController returns the loop that stores the storage metrics of all buckets once a day (UTC).
func (s *Service) BucketController(sizes BucketSizes) reconcile.Loop {
	var done time.Time
	loop := s.cfg.Controller("bucket-metrics", func(ctx context.Context) error {
		day := s.cfg.Clock().UTC().Truncate(24 * time.Hour)
		if !day.After(done) {
			return nil
		}
		err := sizes(ctx, func(account, bucket string, objects int64, bytes map[string]int64) error {
			return s.putOnce(ctx, bucketPoints(account, bucket, day, objects, bytes))
		})
		if err == nil {
			done = day
		}
		return err
	})
	loop.Interval = time.Minute
	return loop
}

// putOnce stores points unless a previous leader has stored the first of them.
func (s *Service) putOnce(ctx context.Context, all []points.Point) error {
	known, err := s.cfg.Points.Read(ctx, all[0].Series, all[0].Time, all[0].Time+60, 60)
	if err != nil || len(known.Found) > 0 {
		return err
	}
	if err := s.cfg.Points.Put(ctx, all); !errors.Is(err, points.ErrOneCopy) {
		return err
	}
	return nil
}
