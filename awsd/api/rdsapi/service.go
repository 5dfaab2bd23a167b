package rdsapi

//hive:api protocol=awsQuery namespace=http://rds.amazonaws.com/doc/2014-10-31/

import (
	"net/http"
	"strings"

	"hive/awsd/protocol"
)

var trailTypes = map[string]string{
	"db": "AWS::RDS::DBInstance", "snapshot": "AWS::RDS::DBSnapshot", "pg": "AWS::RDS::DBParameterGroup",
	"subgrp": "AWS::RDS::DBSubnetGroup",
}

// service returns the traits of RDS that its model lacks.
func service() protocol.Service {
	return protocol.Service{
		Title: "RDS", Product: "Amazon RDS",
		Denial: protocol.Denial{Code: "AccessDenied", Resources: protocol.ByEveryARN},
		Resource: func(last string) (string, string) {
			if kind, name, _ := strings.Cut(last, ":"); trailTypes[kind] != "" {
				return trailTypes[kind], name
			}
			return "", ""
		},
		Words: protocol.Words{
			BadPage: protocol.Errorf(http.StatusBadRequest, "InvalidParameterValue",
				"The marker is invalid: use the value from the previous response, with the same parameters."),
		},
		Parameters: protocol.Parameters{
			InvalidCode: "InvalidParameterValue", UnsupportedCode: "InvalidParameterCombination", TagsCode: "InvalidParameterValue",
		},
	}
}
