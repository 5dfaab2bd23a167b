package protocol

import (
	"errors"
	"net/http"
)

// IsFinal reports whether a service's error would also be that of a retry. OverLimit is SQS's for a full queue.
func IsFinal(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	return ok && refusal.Status < http.StatusInternalServerError &&
		refusal.Status != http.StatusTooManyRequests && refusal.Code != "OverLimit"
}
