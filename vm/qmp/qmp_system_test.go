//go:build system

package qmp

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"
)

func TestRealQEMUAnswersCommandsAndEvents(t *testing.T) {
	path, cmd := emulator(t)
	c := dial(t, path)
	var version struct {
		QEMU struct {
			Major int `json:"major"`
		} `json:"qemu"`
	}
	if err := c.Execute(t.Context(), "query-version", nil, &version); err != nil || version.QEMU.Major < 4 {
		t.Fatalf("%+v, %v", version, err)
	}
	var refused *Error
	err := c.Execute(t.Context(), "device_del", map[string]any{"id": "none"}, nil)
	if !errors.As(err, &refused) || refused.Class != "DeviceNotFound" || refused.Command != "device_del" {
		t.Errorf("error is %v", err)
	}
	var wg sync.WaitGroup
	for range 20 {
		wg.Go(func() {
			var status struct {
				Running bool `json:"running"`
			}
			if err := c.Execute(t.Context(), "query-status", nil, &status); err != nil || !status.Running {
				t.Errorf("%+v, %v", status, err)
			}
		})
	}
	wg.Wait()
	if err := c.Close(); err != nil {
		t.Error(err)
	}

	again := dial(t, path)
	if err := again.Execute(t.Context(), "quit", nil, nil); err != nil {
		t.Error(err)
	}
	e, ok := <-again.Events()
	if !ok || e.Name != "SHUTDOWN" || time.Since(e.Time).Abs() > time.Hour {
		t.Errorf("event %+v, %v", e, ok)
	}
	for range again.Events() { //nolint:revive // drains until the channel is closed
	}
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
	if err := again.Execute(t.Context(), "query-status", nil, nil); !errors.Is(err, ErrClosed) {
		t.Errorf("a command after the end: %v", err)
	}
}

func TestSecondConnectionWaitsForItsGreetingUntilItsContextEnds(t *testing.T) {
	path, _ := emulator(t)
	first := dial(t, path)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := Dial(ctx, path); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("error is %v", err)
	}
	if err := first.Close(); err != nil {
		t.Error(err)
	}
	dial(t, path)
}
