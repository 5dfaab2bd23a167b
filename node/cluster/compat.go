package cluster

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"hive/fsm"
)

// Compat has the settings that keep behaviour of version 0.1.0. An upgrade from there turns them on, together with
// Tuning.PublicBuckets, and the operator opts in to the new behaviour by turning them off.
type Compat struct {
	// ClosedDefaultVPC leaves default VPCs without an internet gateway.
	ClosedDefaultVPC bool `json:"closed_default_vpc,omitempty"`
	// InstanceIDNames gives the ID of a new instance an A record, unless its launch or its subnet decides.
	InstanceIDNames bool `json:"instance_id_names,omitempty"`
	// UnthrottledVolumes lets volumes exceed the IOPS and throughput of their type.
	UnthrottledVolumes bool `json:"unthrottled_volumes,omitempty"`
}

type compatFlag struct {
	key   string
	value *bool
}

func (c *Compat) flags() []compatFlag {
	return []compatFlag{
		{"compat.closed-default-vpc", &c.ClosedDefaultVPC},
		{"compat.instance-id-names", &c.InstanceIDNames},
		{"compat.unthrottled-volumes", &c.UnthrottledVolumes},
	}
}

// settings lists only those that are on, because most clusters never need any.
func (c Compat) settings() (out [][2]string) {
	for _, f := range c.flags() {
		if *f.value {
			out = append(out, [2]string{f.key, "true"})
		}
	}
	return out
}

func (c *Compat) set(key, value string, bad func(string) error) error {
	if !slices.Contains([]string{"", "true", "false"}, value) {
		return bad("true or false")
	}
	var keys []string
	for _, f := range c.flags() {
		if f.key == key {
			*f.value = value == "true"
			return nil
		}
		keys = append(keys, f.key)
	}
	return bad(fmt.Sprint("one of the keys ", keys))
}

// WithFirstDefaults returns the settings with the behaviour of version 0.1.0.
func (t Tuning) WithFirstDefaults() Tuning {
	t.PublicBuckets, t.Compat = true, Compat{ClosedDefaultVPC: true, InstanceIDNames: true, UnthrottledVolumes: true}
	return t
}

// KeepFirstDefaults records the behaviour of version 0.1.0 in the settings. It has to precede the entry that raises
// the cluster's level from 1, and every member must be able to read level 3. It returns fsm.ErrExists if the level has
// risen already, so that it never undoes an operator's choice.
func (r *Registry) KeepFirstDefaults(ctx context.Context) error {
	return r.tune(ctx, func(v *fsm.View, t *Tuning) error {
		if fsm.LevelReached(v, 2) {
			return fsm.ErrExists
		}
		*t = t.WithFirstDefaults()
		return nil
	})
}

// checkReadable refuses settings that a member of an older version does not know, because it would stop at them.
func (t Tuning) checkReadable(v *fsm.View) error {
	if (t.EndpointHost() != "" || t.Domains != nil) && !fsm.LevelReached(v, 3) {
		return fmt.Errorf("%w: upgrade all nodes before you set the endpoint", fsm.ErrNewer)
	}
	if (t.ImageMirror != "" || t.IndexReplicas != 0 || t.IndexSplitKeys != 0) && !fsm.LevelReached(v, 3) {
		return fsm.ErrNewer
	}
	if (t.ZoneCount != 0 || t.AutoRebalance || t.RepairRate != 0) && !fsm.LevelReached(v, 3) {
		return fsm.ErrNewer
	}
	if (t.HTTPSOnly || t.ACMUsesACME || t.ExternalHealthChecks) && !fsm.LevelReached(v, 3) {
		return fsm.ErrNewer
	}
	first := Tuning{
		Throttle: t.Throttle, AuditDays: t.AuditDays, AuditKeep: t.AuditKeep, NATSURL: t.NATSURL, Issuer: t.Issuer,
	}
	if !fsm.LevelReached(v, 2) && !reflect.DeepEqual(t, first) || !fsm.LevelReached(v, 3) && t.Compat != (Compat{}) {
		return fsm.ErrNewer
	}
	if (t.AcceptUSEast1 || t.SMTPURL != "" || t.SMTPFrom != "") && !fsm.LevelReached(v, 3) {
		return fsm.ErrNewer
	}
	return nil
}
