package s3import

import (
	"context"
	"errors"
	"time"
)

// severity says how an import continues after an error.
type severity string

const (
	skipped   severity = "skipped"   // the item is left out on purpose
	failed    severity = "failed"    // the import continues with other items, and fails in the end
	transient severity = "transient" // the request is repeated, and then it has failed
	offline   severity = "offline"   // the request is repeated, and then the import stops
	fatal     severity = "fatal"     // the import stops
)

// problem is an error with a severity.
type problem struct {
	Severity severity
	Message  string
}

func (p *problem) Error() string { return p.Message }

func severityOf(err error) severity {
	if p, ok := errors.AsType[*problem](err); ok {
		return p.Severity
	}
	if e, ok := errors.AsType[*sourceError](err); ok {
		return e.severity()
	}
	return failed
}

// maxAttempts outlasts an election or a restart: the pauses add up to 25 s.
const maxAttempts = 9

func retry(ctx context.Context, try func() error) error {
	for attempt := 1; ; attempt++ {
		err := try()
		if s := severityOf(err); err == nil || attempt == maxAttempts || s != transient && s != offline {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(50 * time.Millisecond << attempt):
		}
	}
}
