package dlm

import (
	"testing"
	"time"
)

func TestAScheduleContinuesAfterTheClockWasAhead(t *testing.T) {
	r := newRig(t)
	r.volume(vol, "backup=yes")
	r.Pass(100 * 24 * time.Hour)
	r.create(daily(count(9)))
	r.look(0)
	r.look(-100 * 24 * time.Hour)
	r.look(time.Hour)
	r.want(vol, "02 04:04")
}
