package budget

import (
	"context"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"hive/internal/bubble"
	"hive/internal/fair"
)

func TestABusyTenantDelaysOnlyItsOwnLongEvaluations(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var p Pool
		busy, other := fair.WithTenant(t.Context(), "busy"), fair.WithTenant(t.Context(), "other")
		results := make(chan error, cap(p.seatsOf("busy")))
		for range cap(results) {
			go func() {
				results <- p.Run(busy, time.Minute, func(m *Meter) error {
					for m.Spend(stepsPerCheck) {
						time.Sleep(time.Second)
					}
					return nil
				})
			}()
		}
		synctest.Wait()
		try := func(ctx context.Context, steps int) error {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			return p.Run(ctx, time.Minute, func(m *Meter) error { m.Spend(steps); return nil })
		}
		if err := errors.Join(try(other, stepsPerCheck), try(busy, 1)); err != nil {
			t.Error(err)
		}
		if err := try(busy, stepsPerCheck); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("beyond its share: %v", err)
		}
		for range cap(results) {
			if err := <-results; !errors.Is(err, ErrExceeded) {
				t.Errorf("endless work: %v", err)
			}
		}
		if err := try(busy, stepsPerCheck); err != nil {
			t.Errorf("afterwards: %v", err)
		}
	})
}

// Without the interruption, this takes hours.
func TestAnExpressionStopsInTheMiddleOfAText(t *testing.T) {
	re, err := ParseRegexp("a" + strings.Repeat(".{0,999}", 20) + "z")
	if err != nil || re.Size < 39_000 {
		t.Fatal(re, err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	err = new(Pool).Run(ctx, time.Hour, func(m *Meter) error { re.Match(m, strings.Repeat("a", 8<<20)); return nil })
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
}

func TestExpressionsMatchAsInPackageRegexp(t *testing.T) {
	gap := strings.Repeat(".{0,999}", 3)
	for _, expr := range []string{gap + "z" + gap, gap, "^b" + gap, gap + "z$", gap + "z|b", `(?i)` + gap + `\bZ`, "^a+z$"} {
		re, err := ParseRegexp(expr)
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{"", "z", "az", "za", "ab", "b\n", strings.Repeat("a", 200) + "z"} {
			if want := regexp.MustCompile(expr).MatchString(text); re.Match(nil, text) != want {
				t.Errorf("%s on %.10q: want %t", expr, text, want)
			}
		}
	}
}

func TestTheCacheEvictsFromTheLargestTenant(t *testing.T) {
	var c Cache[int]
	c.Put("modest", "k", 7, 1000)
	c.Put("modest", "huge", 1, maxPerTenant)
	for i := range 1000 {
		tenant := strconv.Itoa(i / 50)
		if c.Put(tenant, strconv.Itoa(i), i, 1<<20); c.bytes > maxCached || c.tenants[tenant].bytes > maxPerTenant {
			t.Fatal(c.bytes, c.tenants[tenant].bytes)
		}
	}
	if got, _ := c.Get("modest", "k"); got != 7 {
		t.Error("the modest tenant has lost its entry")
	}
}
