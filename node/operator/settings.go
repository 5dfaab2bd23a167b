package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
)

// Settings returns the settings in force, including every acknowledged change. It hides the secrets in them.
func (o *Operator) Settings(ctx context.Context) (admin.Settings, error) {
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return admin.Settings{}, err
	}
	out := admin.Settings{Values: []admin.Setting{}}
	err := o.cfg.Control.View(func(v *fsm.View) error {
		c, _ := fsm.TheCluster(v)
		b, err := cluster.VerifyBundle(c.Settings.Bundle, c.SigningKey)
		if err != nil {
			return err
		}
		out.Epoch = b.Epoch
		if err := b.Tuning.ConvertURLs(o.cfg.Sealer, cluster.ShownURL); err != nil {
			return err
		}
		for _, s := range b.Tuning.Settings() {
			out.Values = append(out.Values, admin.Setting{Key: s[0], Value: s[1]})
		}
		return nil
	})
	return out, err
}

// ChangeSettings sets all of the given values under the next epoch, or none, and returns the settings in force
// afterwards.
func (o *Operator) ChangeSettings(ctx context.Context, values []admin.Setting) (admin.Settings, error) {
	short, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	keys := []string{} // without values, because a value may contain a password
	for _, s := range values {
		keys = append(keys, s.Key)
	}
	if slices.Contains(values, admin.Setting{Key: "network.driver", Value: cluster.SwitchDriver}) {
		if err := o.switchesRun(short); err != nil {
			return admin.Settings{}, err
		}
	}
	if err := o.checkEndpoint(short, values); err != nil {
		return admin.Settings{}, err
	}
	if err := o.checkBaseline(short, values); err != nil {
		return admin.Settings{}, err
	}
	err := o.operate(short, "", "ChangeSettings", map[string]any{"keys": keys}, func(ctx context.Context) error {
		return o.cfg.Registry.Tune(ctx, func(t *cluster.Tuning) error {
			for _, s := range values {
				if err := t.Set(s.Key, s.Value); err != nil {
					return err
				}
			}
			return t.ConvertURLs(o.cfg.Sealer, cluster.SealURL)
		})
	})
	if refusal, ok := errors.AsType[*fsm.Error](err); ok && errors.Is(err, fsm.ErrInUse) {
		err = fmt.Errorf("%w: zones.count cannot remove the zone of %s: delete the resources in that zone first",
			cluster.ErrBadInput, refusal.ID)
	}
	if err != nil {
		return admin.Settings{}, err
	}
	return o.Settings(ctx)
}

// switchesRun returns an error that names the nodes that run instances and have no Open vSwitch. Nodes that do not answer are not counted.
func (o *Operator) switchesRun(ctx context.Context) error {
	var nodes []fsm.NodeID
	err := o.cfg.Control.View(func(v *fsm.View) error {
		for _, m := range fsm.Members.Scan(v, "") {
			if slices.Contains(m.Caps, cluster.CapEC2) && slices.Contains(m.Caps, cluster.CapVPC) && o.cfg.Nodes.Alive(m.ID) {
				nodes = append(nodes, m.ID)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	var without []string
	for _, h := range o.healthOf(ctx, nodes) {
		if h.Error == "" && !h.Switch {
			without = append(without, string(h.Node))
		}
	}
	if len(without) > 0 {
		return fmt.Errorf("%w: Open vSwitch is not running on %s; install the openvswitch-switch package there",
			cluster.ErrBadInput, strings.Join(without, ", "))
	}
	return nil
}
