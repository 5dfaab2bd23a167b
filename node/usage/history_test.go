package usage

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/internal/bubble"
	"hive/node/admin"
)

func TestUsageIsCountedByDayWhileLeading(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		control, began := fsmtest.WithAccount(t), time.Now()
		var account fsm.AccountID
		control.Read(t, func(v *fsm.View) { account = fsm.Accounts(v, "")[0].ID })
		for id, state := range map[fsm.InstanceID]string{"i-1": fsm.InstanceRunning, "i-2": fsm.InstanceStopped} {
			control.Must(t, fsm.Instances.Insertion(id, fsm.Instance{ID: id, Account: account, State: state, VCPUs: 2, Memory: 512}))
		}
		control.Must(t, fsm.UsageDays.Insertion("1998-01-01/expired", fsm.UsageDay{}))
		h := &History{
			Control: control, Leads: func() bool { return time.Since(began) <= 30*time.Minute },
			Clock: func() time.Time { return time.Now().Add(-10*time.Minute - time.Second) },
			Stored: func(context.Context) (map[fsm.AccountID]fsm.UsageDay, error) {
				return map[fsm.AccountID]fsm.UsageDay{account: {ObjectBytes: 100 - int64(time.Since(began).Minutes())}}, nil
			},
			Capacity: func(context.Context) (*admin.Capacity, error) { return &admin.Capacity{Usable: 9, Free: 5}, nil },
			Log:      slog.New(slog.NewTextHandler(t.Output(), nil)),
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		err := h.Run(ctx)
		var got []string
		control.Read(t, func(v *fsm.View) {
			for key, u := range fsm.UsageDays.Scan(v, "") {
				capacity, _ := fsm.CapacityDays.Get(v, key[:10])
				got = append(got, fmt.Sprint(key[:11], u.VCPUSeconds/60, u.MiBSeconds/60, u.ObjectBytes, capacity.Free))
			}
		})
		if want := []string{"1999-12-31/20 5120 99 5", "2000-01-01/40 10240 89 5"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	})
}
