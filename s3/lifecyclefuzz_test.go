package s3

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
)

// FuzzLifecycle wants no accepted rule to remove an object outside its filter or before its time.
func FuzzLifecycle(f *testing.F) {
	f.Add("logs/", "logs/a", int32(1), int32(0), int64(0), int64(1<<20), uint16(3))
	f.Add("", "a", int32(math.MaxInt32), int32(math.MaxInt32-1), int64(5), int64(6), uint16(0))
	f.Fuzz(func(t *testing.T, prefix, key string, expire, move int32, above, size int64, age uint16) {
		rule := types.LifecycleRule{
			ID: aws.String("r"), Status: types.ExpirationStatusEnabled,
			Filter: &types.LifecycleRuleFilter{
				And: &types.LifecycleRuleAndOperator{Prefix: &prefix, ObjectSizeGreaterThan: &above},
			},
			Expiration:                  &types.LifecycleExpiration{Days: &expire},
			Transitions:                 []types.Transition{{Days: &move, StorageClass: types.TransitionStorageClassGlacier}},
			NoncurrentVersionExpiration: &types.NoncurrentVersionExpiration{NoncurrentDays: &expire},
		}
		if checkRules([]types.LifecycleRule{rule}) != nil {
			return
		}
		w := sweep{
			sweeping: sweeping{day: fullDay}, rules: []lifecycleRule{newRule(rule)}, key: key,
			now: int64(age) * time.Duration(fullDay).Milliseconds(), due: map[string][]dueVersion{},
		}
		var line fsm.ObjectLine
		line.Size = size
		w.current(nil, &line)
		w.noncurrent(nil, &line)
		want := 0
		if strings.HasPrefix(key, prefix) && size > above && int32(age) >= expire {
			want = 2
		}
		if len(w.due[""]) != want {
			t.Errorf("%d versions expire, want %d", len(w.due[""]), want)
		}
	})
}
