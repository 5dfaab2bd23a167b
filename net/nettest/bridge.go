package nettest

import "hive/fsm"

// Bridge sets or removes the bridge of the nth account's subnet 172.31.0.0/20.
func (w *World) Bridge(n int, b *fsm.Bridge) {
	w.t.Helper()
	w.Decide(func(d *fsm.Draft) {
		subnet, _ := fsm.Subnets.Read(d, Subnet(n, 0))
		subnet.Bridge = b
		fsm.Subnets.Save(d, subnet.ID, subnet)
	})
}
