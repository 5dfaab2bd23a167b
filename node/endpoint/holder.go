// Package endpoint keeps the cluster's floating address on one node and runs its public name server. It guards no
// data: every node can answer any request, so a wrong holder costs only availability.
package endpoint

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/internal/reconcile"
	"hive/internal/supervise"
)

const (
	worker = "floating-address"

	renewEvery = 500 * time.Millisecond
	// expirySlack is how much later than its lifetime the kernel usually removes an address.
	expirySlack = 250 * time.Millisecond
	// backoff lets another node take over after this one has failed to serve the address.
	backoff = 5 * time.Second
	// A new holder repeats its gratuitous ARP until the old one has certainly stopped answering, and then rarely.
	firstAnnouncements, announceEvery = 6, 20 // in renewals
)

// Address is the floating address on an interface of this host.
type Address interface {
	// Hold adds the address for a limited time.
	Hold(life time.Duration) error
	// Announce tells the neighbors.
	Announce() error
	Release() error
}

// Candidacy is what a node knows when it tries to get or keep the address.
type Candidacy struct {
	Address  netip.Addr // invalid if the cluster has none
	Eligible bool
	Routed   bool // BGP peers route the address to this node
	Voters   []fsm.NodeID
}

// Holder competes for the floating address, and serves it while this node has the lease.
type Holder struct {
	Lease     *Lease
	Candidacy func() (Candidacy, error)
	// Changed signals that the cluster's address may have changed.
	Changed func() <-chan struct{}
	Locate  func(a netip.Addr, routed bool) (Address, error)
	// Listen opens the ports at the address. serve answers on them until its context ends, and closes them.
	Listen func(netip.Addr) (serve func(context.Context) error, err error)
	Log    *slog.Logger

	granted atomic.Pointer[time.Time] // when the current lease was requested; nil without one
	trouble atomic.Pointer[error]
	next    time.Duration // until the next pass
}

// Holds reports whether this node has the address.
func (h *Holder) Holds() bool {
	granted := h.granted.Load()
	return granted != nil && lifetime(*granted) > 0
}

// Trouble returns why this node cannot hold the address although it is eligible, or nil.
func (h *Holder) Trouble() error {
	if err := h.trouble.Load(); err != nil {
		return *err
	}
	return nil
}

// Run competes until ctx ends, and then hands the address over.
func (h *Holder) Run(ctx context.Context) error {
	return reconcile.Loop{
		Name: worker, Log: h.Log, Changed: h.Changed, Next: func() time.Duration { return h.next },
		Reconcile: func(ctx context.Context) (err error) {
			h.next, err = h.campaign(ctx)
			h.trouble.Store(&err)
			return err
		},
	}.Run(ctx)
}

// campaign tries once to get the lease, and holds the address for as long as it can.
func (h *Holder) campaign(ctx context.Context) (next time.Duration, err error) {
	c, err := h.Candidacy()
	switch {
	case err != nil:
		return backoff, err
	case !c.Address.IsValid():
		return time.Minute, nil
	case !c.Eligible:
		return renewEvery, nil
	}
	address, err := h.Locate(c.Address, c.Routed)
	if err != nil {
		return backoff, err
	}
	asked := time.Now()
	if ok, wait := h.Lease.acquire(ctx, c.Voters, false); !ok {
		return wait + briefWait + rand.N(2*briefWait), nil // jitter resolves split votes
	}
	defer h.Lease.release(ctx, c.Voters)
	if err := h.hold(ctx, c.Address, address, asked); err != nil {
		return backoff, err
	}
	return 0, nil
}

// lifetime returns how long the host may still have the address under a lease that was requested at asked.
func lifetime(asked time.Time) time.Duration { return leaseTime - expirySlack - time.Since(asked) }

// hold serves the address until the lease is lost or this node should no longer have it.
func (h *Holder) hold(ctx context.Context, ip netip.Addr, address Address, asked time.Time) (err error) {
	if lifetime(asked) < time.Second { // the process was paused
		return nil
	}
	if err := address.Hold(lifetime(asked)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, address.Release()) }()
	serve, err := h.Listen(ip)
	if err != nil {
		return err
	}
	h.Log.Info("floating address acquired", "address", ip)
	defer h.Log.Info("floating address released", "address", ip)
	h.trouble.Store(nil)
	h.granted.Store(&asked)
	defer h.granted.Store(nil)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	return supervise.All(ctx, serve, func(ctx context.Context) error {
		defer stop()
		return h.renew(ctx, ip, address)
	})
}

func (h *Holder) renew(ctx context.Context, ip netip.Addr, address Address) error {
	for round := 0; h.Holds(); round++ {
		if round < firstAnnouncements || round%announceEvery == 0 {
			if err := address.Announce(); err != nil {
				return err
			}
		}
		select {
		case <-time.After(renewEvery):
		case <-ctx.Done():
			return nil
		}
		c, err := h.Candidacy()
		if err != nil || !c.Eligible || c.Address != ip || !h.Holds() {
			return err
		}
		if _, err := h.Locate(ip, c.Routed); err != nil { // the clients' link can fail while the voters' link works
			return err
		}
		asked := time.Now()
		if ok, _ := h.Lease.acquire(ctx, c.Voters, true); !ok || lifetime(asked) < time.Second {
			continue
		}
		h.granted.Store(&asked)
		if err := address.Hold(lifetime(asked)); err != nil {
			return err
		}
	}
	return nil
}
