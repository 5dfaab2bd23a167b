package awsd

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/internal/bubble"
)

// uploader returns a function that uploads to a server with 16 seats, whose handler calls work.
func uploader(work func()) func(account string, size int) (status int) {
	config := testConfig(newMemory(), &logs{})
	config.Log = nil
	config.Services[0].Handlers = protocol.Handlers{
		"PutObject": func(context.Context, *principal.Caller, any) (any, error) {
			work()
			return &s3.PutObjectOutput{}, nil
		},
	}
	s := New(config)
	s.admission = newAdmission(2)
	return func(account string, size int) int {
		w := httptest.NewRecorder()
		s.ServeSession("s3", func(context.Context) (principal.Caller, error) {
			return principal.Caller{Account: account}, nil
		}).ServeHTTP(w, httptest.NewRequest("PUT", "/bucket/key", strings.NewReader(strings.Repeat("x", size))))
		return w.Code
	}
}

func TestAFloodLeavesAnotherAccountHalfOfTheServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := make(chan struct{}, 1)
		put := uploader(func() {
			disk <- struct{}{}
			time.Sleep(time.Millisecond)
			<-disk
		})
		end := time.Now().Add(3 * time.Second)
		var wg sync.WaitGroup
		var done [2]atomic.Int64
		for i, clients := range []int{200, 8} {
			for range clients {
				wg.Go(func() {
					for put([]string{"flood", "other"}[i], 1) == http.StatusOK && time.Now().Before(end) {
						done[i].Add(1)
					}
				})
			}
			synctest.Wait()
		}
		wg.Wait()
		if flood, other := done[0].Load(), done[1].Load(); other < 1250 || flood+other < 2990 {
			t.Errorf("of 3000 calls, 200 clients got %d, and another account's 8 clients %d", flood, other)
		}
	})
}

func TestWhichCallsWaitForASeat(t *testing.T) {
	for name, c := range map[string]struct {
		before             string // account of an earlier call
		size, calls        int
		atOnce, eventually int64
	}{
		"one account":   {"a", 1, 100, 100, 100},
		"large uploads": {"b", 128 << 10, 100, 14, 100},
		"long calls":    {"b", 1, 100, 14, 100},
		"overload":      {"b", 1, 200, 14, 14 * int64(maxSeatWait/seatLease)},
	} {
		bubble.Test(t, func(t *testing.T) {
			var started, throttled atomic.Int64
			put := uploader(func() { started.Add(1); time.Sleep(2 * seatLease) })
			put(c.before, 1)
			started.Store(0)
			var wg sync.WaitGroup
			for range c.calls {
				wg.Go(func() {
					if put("a", c.size) == http.StatusServiceUnavailable {
						throttled.Add(1)
					}
				})
			}
			synctest.Wait()
			atOnce := started.Load()
			wg.Wait()
			all := started.Load() // the last leases end together with the wait, so 14 more may start
			if atOnce != c.atOnce || all < c.eventually || all > c.eventually+14 || all+throttled.Load() != int64(c.calls) {
				t.Errorf("%s: %d started at once, %d in all, %d throttled", name, atOnce, all, throttled.Load())
			}
		})
	}
}
