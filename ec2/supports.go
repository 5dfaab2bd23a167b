package ec2

import (
	"hive/ec2/base"
)

// constants are what is so anyway, and the descriptions report.
var constants = base.Constants{
	"CreateCapacityReservationInput.Tenancy":                      "default",
	"CpuOptionsRequest.AmdSevSnp":                                 "disabled",
	"InstanceNetworkInterfaceSpecification.InterfaceType":         "interface",
	"InstanceNetworkPerformanceOptionsRequest.BandwidthWeighting": "default",
	"ModifyInstancePlacementInput.Affinity":                       "default",
	"ModifyInstancePlacementInput.Tenancy":                        "default",
	"Placement.Tenancy":                                           "default",
}
