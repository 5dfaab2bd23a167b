package vm

import (
	"context"
	"fmt"

	"hive/fsm"
	"hive/vm/vfio"
)

// claimGPUs records which of the node's GPUs this start of the instance has, unless that is done, and returns them.
func (g *guest) claimGPUs(ctx context.Context, r record) ([]vfio.Device, error) {
	for len(r.Devices) < r.GPUs {
		var cmd fsm.Command
		err := g.a.cfg.Control.View(func(v *fsm.View) (err error) {
			cmd, err = fsm.ClaimGPUs(v, g.id, g.st.Boot, g.a.cfg.GPUs[fsm.Family(r.Type)])
			return err
		})
		if err == nil {
			err = g.propose(ctx, cmd) // another instance may be faster
		}
		if err == nil {
			r, err = g.look()
		}
		if err == nil && (!r.mine || r.Boot != g.st.Boot) {
			err = ErrNotHere
		}
		if err != nil {
			return nil, fmt.Errorf("find a free GPU for %s: %w", r.Type, err)
		}
	}
	var out []vfio.Device
	for _, address := range r.Devices {
		d, err := vfio.Host.Find(address)
		if err != nil {
			return nil, fmt.Errorf("GPU %w", err)
		}
		out = append(out, d)
	}
	return out, nil
}
