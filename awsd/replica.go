package awsd

import (
	"net/http"
	"strconv"

	"hive/awsd/auth/principal"
)

// placeHeader is the place of a signature that covers the headers below. A presigned URL does not, so its holder could add them.
const placeHeader = "REST-HEADER"

// replicaOf returns what the headers say about the original of a copy, or nil if the request is not a replication's. Package
// s3/replicate sends them.
func replicaOf(h http.Header) *principal.Replica {
	version := h.Get(principal.ReplicaVersionHeader)
	if version == "" {
		return nil
	}
	modified, err := strconv.ParseInt(h.Get(principal.ReplicaModifiedHeader), 10, 64)
	if err != nil {
		modified = 0 // s3 refuses it where it is needed
	}
	return &principal.Replica{Version: version, Modified: modified, Owned: h.Get(principal.ReplicaOwnerHeader) == "Destination"}
}
