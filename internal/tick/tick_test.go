package tick

import (
	"testing"
	"time"

	"hive/internal/bubble"
)

func TestOtherEventsDoNotPostponeATick(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		start := time.Now() // midnight
		for want := time.Minute; want <= 3*time.Minute; {
			select {
			case <-time.After(7 * time.Second):
				if time.Since(start) > want {
					t.Fatalf("no tick after %v", want)
				}
			case <-After(time.Minute):
				if got := time.Since(start); got != want {
					t.Fatalf("tick after %v, want %v", got, want)
				}
				want += time.Minute
			}
		}
	})
}
