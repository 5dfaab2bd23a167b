package protocol

import (
	"math"
	"reflect"
)

// SentZero stands for a 0 that the client has sent in one of Service.KeepZeros.
const SentZero = math.MinInt32

// Given returns the value of one of Service.KeepZeros, or otherwise if the request lacks it.
func Given(member int32, otherwise int64) int64 {
	switch member {
	case 0:
		return otherwise
	case SentZero:
		return 0
	}
	return int64(member)
}

// markZero is called when the member has been read into v.
func (f *field) markZero(v reflect.Value) {
	if f.keepZero && v.Int() == 0 {
		v.SetInt(SentZero)
	}
}
