package sqsapi

//hive:api protocol=awsQuery namespace=http://queue.amazonaws.com/doc/2012-11-05/

import (
	"net/http"
	"strings"

	"hive/awsd/protocol"
)

// service returns the traits of SQS that its model lacks. Current SDKs speak JSON, and older ones the query protocol.
func service() protocol.Service {
	return protocol.Service{
		Title: "SQS", Product: "Amazon SQS",
		Documents: &protocol.Documents{Target: "AmazonSQS", Shapes: shapes()},
		// Escaping can triple the size of a message.
		MaxBody: 4 << 20, PathParameter: "QueueUrl", LongPolls: true,
		KeepZeros: []string{"DelaySeconds", "MaxNumberOfMessages", "VisibilityTimeout", "WaitTimeSeconds"},
		Open:      []string{"QueueAttributeName", "MessageSystemAttributeName", "MessageSystemAttributeNameForSends"},
		Audited: func(op string, changes bool) bool { // CloudTrail counts messages as data events
			return changes && (!strings.Contains(op, "Message") || strings.HasSuffix(op, "MoveTask"))
		},
		Resource: func(name string) (string, string) { return "AWS::SQS::Queue", name },
		Denial:   protocol.Denial{Resources: protocol.ByEveryARN},
		Words: protocol.Words{
			Throttled: protocol.Errorf(http.StatusForbidden, "RequestThrottled", "Request is throttled."),
			BadPage: protocol.Errorf(http.StatusBadRequest, "InvalidParameterValue",
				"Invalid NextToken value. Use the value from the previous response, with the same parameters."),
		},
		Parameters: protocol.Parameters{InvalidCode: "InvalidParameterValue", TagsCode: "InvalidParameterValue"},
		Complaints: protocol.Complaints{NamesMissing: true},
	}
}

// shapes maps the error codes of the query protocol to their names in JSON.
func shapes() map[string]string {
	names := map[string]string{
		"AWS.SimpleQueueService.NonExistentQueue": "QueueDoesNotExist", "QueueAlreadyExists": "QueueNameExists",
		"KMS.AccessDeniedException": "KmsAccessDenied", "KMS.DisabledException": "KmsDisabled",
		"KMS.InvalidKeyUsageException": "KmsInvalidKeyUsage", "KMS.InvalidStateException": "KmsInvalidState",
		"KMS.NotFoundException": "KmsNotFound",
	}
	for _, name := range []string{
		"BatchEntryIdsNotDistinct", "BatchRequestTooLong", "EmptyBatchRequest", "InvalidBatchEntryId",
		"MessageNotInflight", "TooManyEntriesInBatchRequest", "UnsupportedOperation",
	} {
		names["AWS.SimpleQueueService."+name] = name
	}
	return names
}
