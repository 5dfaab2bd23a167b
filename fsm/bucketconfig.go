package fsm

import "strings"

// BucketConfig is a configuration of a bucket, such as its lifecycle rules, as a client gave it.
type BucketConfig struct {
	Meta
	Owner AccountID         `cbor:"1,keyasint"`           // of the bucket
	Text  string            `cbor:"2,keyasint"`           // the XML document of the request
	More  map[string]string `cbor:"3,keyasint,omitempty"` // what the request told in its headers
}

// BucketConfigKey is a bucket's name, a zero byte, the S3 operation that sets the configuration, a zero byte and the
// configuration's id, which is empty when a bucket has only one of the kind.
type BucketConfigKey string

func NewBucketConfigKey(bucket BucketName, operation, id string) BucketConfigKey {
	return BucketConfigKey(Key(string(bucket), operation, id))
}

// Split is the inverse of NewBucketConfigKey.
func (k BucketConfigKey) Split() (bucket BucketName, operation, id string) {
	name, rest, _ := strings.Cut(string(k), "\x00")
	operation, id, _ = strings.Cut(rest, "\x00")
	return BucketName(name), operation, id
}

// BucketConfigs has the configurations of all buckets.
var BucketConfigs = NewTable(Schema[BucketConfigKey, BucketConfig]{Name: "bucket-config", Watch: watchBucketConfig})

// dropBucketConfigs removes all configurations of a bucket.
func dropBucketConfigs(w *Writer, name BucketName) {
	var keys []BucketConfigKey
	for k := range BucketConfigs.Scan(&w.View, BucketConfigKey(name)+"\x00") {
		keys = append(keys, k)
	}
	for _, k := range keys {
		BucketConfigs.Delete(w, k)
	}
}
