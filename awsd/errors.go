package awsd

import (
	"net/http"
	"strconv"

	"hive/awsd/protocol"
)

func errMalformedForm() *protocol.Error {
	return protocol.Errorf(http.StatusNotFound, "MalformedQueryString", "The query string contains a syntax error.")
}

// Errors of uploads by an HTML form.

func errMalformedPost() *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, "MalformedPOSTRequest", "The body of your POST request is not well-formed multipart/form-data.")
}

func errMalformedXML() *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, "MalformedXML", "The XML you provided was not well-formed or did not validate against our published schema")
}

func errLargeFields() *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, "MaxPostPreDataLengthExceededError", "Your POST request fields preceding the upload file were too large.")
}

func errNoFile() *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, "IncorrectNumberOfFilesInPostRequest", "POST requires exactly one file upload per request.")
}

func errTwoMechanisms() *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, "InvalidArgument", "Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, "+
		"Signature query string parameter or the Authorization header should be specified")
}

func errPolicy(message string) *protocol.Error {
	return &protocol.Error{Status: http.StatusBadRequest, Code: "InvalidPolicyDocument", Message: message}
}

func errForbiddenForm(why string) *protocol.Error {
	return &protocol.Error{Status: http.StatusForbidden, Code: "AccessDenied", Message: "Invalid according to Policy: " + why}
}

func errUploadSize(code string, size int64, limit string, allowed int64) *protocol.Error {
	message := "Your proposed upload exceeds the maximum allowed size"
	if code == "EntityTooSmall" {
		message = "Your proposed upload is smaller than the minimum allowed size"
	}
	return &protocol.Error{Status: http.StatusBadRequest, Code: code, Message: message, Fields: []protocol.Field{
		{Name: "ProposedSize", Value: strconv.FormatInt(size, 10)}, {Name: limit, Value: strconv.FormatInt(allowed, 10)},
	}}
}

// Errors of preflight requests.

func errNoOrigin() *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, "BadRequest", "Insufficient information. Origin request header needed.")
}

func errNoRequestMethod() *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, "BadRequest", "Invalid Access-Control-Request-Method: null")
}
