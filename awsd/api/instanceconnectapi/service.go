package instanceconnectapi

//hive:api protocol=awsJson1_1 sdk=ec2instanceconnect signs=ec2-instance-connect
//hive:api cli=ec2-instance-connect scenario=ec2-instance-connect

import (
	"net/http"

	"hive/awsd/protocol"
)

// service returns the own traits of EC2 Instance Connect. Source: its model, and "Common Errors" of its API reference.
func service() protocol.Service {
	const invalid = "InvalidArgsException"
	return protocol.Service{
		Title: "EC2 Instance Connect", Product: "Amazon EC2 Instance Connect",
		Words: protocol.Words{
			Throttled: protocol.Errorf(http.StatusTooManyRequests, "ThrottlingException", "Rate exceeded"),
			Unsupported: func(op string) *protocol.Error { // SendSerialConsoleSSHPublicKey is the only one without a handler
				return protocol.Errorf(http.StatusBadRequest, "SerialConsoleSessionUnsupportedException",
					"The operation %s is not supported: serial consoles cannot be reached by SSH. Open the instance's serial console in Hive's web console, or read it with aws ec2 get-console-output.", op)
			},
			Internal: protocol.Errorf(http.StatusInternalServerError, "ServiceException", "We encountered an internal error. Please try again."),
		},
		Parameters: protocol.Parameters{InvalidCode: invalid, MissingCode: invalid, UnsupportedCode: invalid, TagsCode: invalid},
		Complaints: protocol.Complaints{Members: []protocol.MemberCode{{Code: invalid}}},
	}
}
