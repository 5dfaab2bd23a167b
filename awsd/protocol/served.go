package protocol

import (
	"time"

	"hive/awsd/auth/principal"
)

// AccessLog hears of requests to buckets whose owners keep a log of them.
type AccessLog interface {
	// Wants tells whether there is a log for a bucket. It is called for every request.
	Wants(bucket string) bool
	Note(Served)
}

// Served is an answered request to a bucket. An empty text means that the request did not have the value.
type Served struct {
	Began       time.Time
	Took, First time.Duration // until the last byte of the answer, and until its first
	ID          string
	Op          string // "GetObject"; "" for a request that chose none
	Site        bool   // the request was to the bucket's website
	Bucket, Key string
	Caller      principal.Caller
	Method, URI string
	Proto       string // "HTTP/1.1"
	Host        string
	Version     string // of the object, as the request names it
	Status      int
	Code        string // of an error
	Sent        int64  // bytes of the answer's body
	Size        int64  // of the object; -1 if the request was not about its bytes
	Cipher      string
}
