package scalingfsm

import "hive/fsm"

// ScalingMessage is what an Auto Scaling group has yet to send to a queue or a topic. The decision that causes it also
// records it, and it outlives its group.
type ScalingMessage struct {
	fsm.Meta
	Account     fsm.AccountID     `cbor:"1,keyasint"`
	Source      string            `cbor:"2,keyasint"` // the group's ARN
	Destination string            `cbor:"3,keyasint"` // an ARN
	Role        string            `cbor:"4,keyasint"` // that sends it
	Subject     string            `cbor:"5,keyasint"`
	Fields      map[string]string `cbor:"6,keyasint"` // the members of its JSON
	Time        int64             `cbor:"7,keyasint"` // Unix ms
}

// ScalingMessages has the messages by their account, and then by their time.
var ScalingMessages = fsm.NewTable(fsm.Schema[string, ScalingMessage]{Name: "scaling-message", KeyedByAccount: true})
