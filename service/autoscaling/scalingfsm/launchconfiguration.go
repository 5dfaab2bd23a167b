package scalingfsm

import (
	"strings"

	"hive/fsm"
)

// LaunchConfiguration describes the instances of an Auto Scaling group. It never changes.
type LaunchConfiguration struct {
	fsm.Meta
	ID         string        `cbor:"1,keyasint"` // "lc-" and the UUID in its ARN
	Account    fsm.AccountID `cbor:"2,keyasint"`
	Name       string        `cbor:"3,keyasint"`
	Definition []byte        `cbor:"4,keyasint"` // the input of CreateLaunchConfiguration, in JSON
	Created    int64         `cbor:"5,keyasint"` // Unix ms
}

// LaunchConfigurations has the launch configurations of all accounts. The key is LaunchConfigurationKey.
var LaunchConfigurations = fsm.NewTable(fsm.Schema[string, LaunchConfiguration]{
	Name:  "launch-configuration",
	Owner: func(x *LaunchConfiguration) fsm.AccountID { return x.Account },
	ID:    func(x *LaunchConfiguration) string { return x.ID },
	Is: fsm.Resource{
		Type: "launch-configuration", Prefix: "lc", Service: "autoscaling", Quota: "launch-configurations", Limit: 200,
		Trail: "AWS::AutoScaling::LaunchConfiguration",
	},
})

// LaunchConfigurationKey returns the key of an account's launch configuration.
func LaunchConfigurationKey(account fsm.AccountID, name string) string {
	return fsm.Key(string(account), name)
}

// ARN returns the launch configuration's ARN.
func (x *LaunchConfiguration) ARN(region string) string {
	return "arn:aws:autoscaling:" + region + ":" + string(x.Account) + ":launchConfiguration:" +
		strings.TrimPrefix(x.ID, "lc-") + ":launchConfigurationName/" + x.Name
}
