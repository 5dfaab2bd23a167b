package network

import "strings"

// MaxAddresses is how many IPv4 addresses an interface can have, the primary one included, as long as it is attached to no instance. That is
// the limit of AWS's largest types.
const MaxAddresses = 50

// InterfaceLimit says how many network interfaces an instance can have, and how many IPv4 addresses each of them.
type InterfaceLimit struct{ Interfaces, Addresses int }

// Limits by the size of a type, and those of families that differ. Source: "Maximum IP addresses per network interface", Amazon EC2 User
// Guide.
var (
	limitsOfSizes = map[string]InterfaceLimit{
		"nano": {2, 2}, "micro": {2, 2}, "small": {3, 4}, "medium": {2, 4}, "large": {3, 10}, "xlarge": {4, 15}, "2xlarge": {4, 15}, "4xlarge": {8, 30},
		"8xlarge": {8, 30}, "12xlarge": {8, 30}, "16xlarge": {8, 30},
	}
	limitsOfTypes = map[string]InterfaceLimit{
		"t2.medium": {3, 6}, "t2.large": {3, 12}, "t2.xlarge": {3, 15}, "t2.2xlarge": {3, 15},
		"t3.medium": {3, 6}, "t3.large": {3, 12},
		"t3a.small": {2, 4}, "t3a.medium": {3, 6}, "t3a.large": {3, 12},
		"t4g.medium": {3, 6}, "t4g.large": {3, 12},
		"m1.small": {2, 4}, "m1.medium": {2, 6}, "m3.medium": {2, 6}, "m3.2xlarge": {4, 30}, "m4.large": {2, 10},
		"g4ad.xlarge": {2, 4}, "g4ad.2xlarge": {2, 4}, "g4ad.4xlarge": {3, 10}, "g4ad.8xlarge": {4, 15},
		"g4dn.xlarge": {3, 10}, "g4dn.2xlarge": {3, 10}, "g4dn.4xlarge": {3, 10}, "g4dn.8xlarge": {4, 15}, "g4dn.16xlarge": {4, 15},
	}
)

// LimitOf returns the limit of an instance type.
func LimitOf(instanceType string) InterfaceLimit {
	if l, ok := limitsOfTypes[instanceType]; ok {
		return l
	}
	return limitsOfSizes[instanceType[strings.LastIndexByte(instanceType, '.')+1:]]
}
