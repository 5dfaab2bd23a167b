package param

import (
	"net/http"

	"hive/awsd/protocol"
)

// CodeValidation is AWS's code for most errors about parameters.
const CodeValidation = "ValidationError"

// Invalid returns a ValidationError.
func Invalid(format string, args ...any) error {
	return protocol.Errorf(http.StatusBadRequest, CodeValidation, format, args...)
}

// InvalidInput returns an InvalidInput error, which IAM uses for values that are well-formed but not acceptable.
func InvalidInput(format string, args ...any) error {
	return protocol.Errorf(http.StatusBadRequest, "InvalidInput", format, args...)
}

// MalformedPolicy returns a MalformedPolicyDocument error.
func MalformedPolicy(message string) error {
	return protocol.Errorf(http.StatusBadRequest, "MalformedPolicyDocument", "%s", message)
}
