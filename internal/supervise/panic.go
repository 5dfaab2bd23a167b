package supervise

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
)

// failStop lists the packages, with those below them, whose panics end the process even if a supervised worker made
// the call. Their invariants may be broken and their locks held; a restart recovers them from the disk.
var failStop = []string{"hive/raftnode", "hive/shard", "hive/ebs", "hive/internal/vfs"}

// Panic is a recovered panic.
type Panic struct {
	value  string
	origin string // Hive's innermost function on the stack
	stack  string
}

// Error implements error.
func (p *Panic) Error() string { return fmt.Sprintf("panic in %s: %s", p.origin, p.value) }

// try calls fn and returns its panic or its error.
func try(fn func() error) (p *Panic, err error) {
	defer func() {
		if value := recover(); value != nil {
			p = capture(value)
		}
	}()
	return nil, fn()
}

// capture describes a recovered value, or panics again if it came from a fail-stop package. It must run inside the
// deferred call, while the panicking frames are still on the stack.
func capture(value any) *Panic {
	if p, forwarded := value.(*Panic); forwarded {
		return p
	}
	function := origin()
	if slices.ContainsFunc(failStop, func(pkg string) bool {
		return strings.HasPrefix(function, pkg+".") || strings.HasPrefix(function, pkg+"/")
	}) {
		panic(value)
	}
	return &Panic{value: fmt.Sprintf("%.200s", fmt.Sprint(value)), origin: function, stack: string(debug.Stack())}
}

// origin returns Hive's innermost function at the first panic. Deferred calls may have raised it again since.
func origin() (function string) {
	callers := make([]uintptr, 256)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for more := true; more; {
		var frame runtime.Frame
		switch frame, more = frames.Next(); {
		case frame.Function == "runtime.gopanic":
			function = ""
		case function == "" && strings.HasPrefix(frame.Function, "hive/"):
			function = frame.Function
		}
	}
	return function
}
