package operation_test

import (
	"errors"
	"io"
	"testing"

	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
)

func TestRefusalsAreTranslatedByCauseAndKind(t *testing.T) {
	table := operation.Refusals{
		operation.On(fsm.ErrLimit, "keys", protocol.Errorf(400, "Keys", "at most LIMIT")),
		operation.On(fsm.ErrLimit, fsm.KindQuota, protocol.Errorf(400, "Quota", "NAME: LIMIT")),
		operation.On(fsm.ErrNotFound, "", protocol.Errorf(404, "Missing", "no NAME")),
	}
	for refused, want := range map[error]string{
		fsm.OverLimit("keys", 3):                     "Keys at most 3",
		fsm.OverLimit("users", 5):                    "Quota users: 5",
		fsm.Refuse(fsm.ErrNotFound, "user", "LIMIT"): "Missing no LIMIT",
		fsm.RefuseID(fsm.ErrNotFound, "vol-1"):       "Missing no vol-1",
	} {
		var got *protocol.Error
		if err := table.Translate(refused); !errors.As(err, &got) || got.Code+" "+got.Message != want {
			t.Errorf("%v: got %v, want %s", refused, err, want)
		}
	}
	for _, other := range []error{nil, io.EOF, fsm.Refuse(fsm.ErrLimit, "user", "keys")} {
		if err := table.Translate(other); !errors.Is(err, other) {
			t.Errorf("%v became %v", other, err)
		}
	}
}
