package natsd

import (
	"context"
	"errors"
	"maps"

	"github.com/nats-io/nats-server/v2/server"
)

// clientDoor authenticates clients and assigns each to its tenant's NATS account.
type clientDoor Server

// Check is called by the NATS server for every client that connects.
func (d *clientDoor) Check(c server.ClientAuthentication) bool {
	s := (*Server)(d)
	s.mu.Lock()
	live := s.begun
	s.mu.Unlock()
	opts := c.GetOpts()
	if s.own(opts.Username, opts.Password) {
		acc, err := live.LookupAccount(bridgeAccount)
		if err != nil {
			return false
		}
		c.RegisterUser(&server.User{Username: bridgeUser, Account: acc})
		return true
	}
	if c.GetTLSConnectionState() == nil {
		return false
	}
	grant, ok := s.cfg.Tenants.Grant(opts.Username, opts.Password)
	if !ok {
		return false
	}
	acc, err := tenantAccount(live, grant)
	if err != nil {
		s.cfg.Log.Error("NATS account", "account", grant.Account, "err", err)
		return false
	}
	if !s.admit(live, c.GetID(), grant) {
		s.cfg.Log.Warn("too many NATS clients for one account", "account", grant.Account, "most", MaxClientsPerTenant)
		return false
	}
	c.RegisterUser(&server.User{Username: grant.Account, Account: acc, Permissions: &server.Permissions{
		Publish:   &server.SubjectPermission{Deny: []string{">"}},
		Subscribe: &server.SubjectPermission{Allow: []string{grant.Prefix + ".>"}},
	}})
	return true
}

// tenantAccount returns the NATS account of a tenant. The account imports the tenant's part of the events that this
// process publishes, and nothing else.
func tenantAccount(live *server.Server, g Grant) (*server.Account, error) {
	source, err := live.LookupAccount(bridgeAccount)
	if err != nil {
		return nil, err
	}
	acc, _ := live.LookupOrRegisterAccount(g.Account)
	if err := acc.AddStreamImport(source, g.Prefix+".>", ""); err != nil && !errors.Is(err, server.ErrStreamImportDuplicate) {
		return nil, err
	}
	return acc, nil
}

// admit registers a connection of a tenant. It returns false if there are too many.
func (s *Server) admit(live *server.Server, id uint64, g Grant) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	count := 0
	for _, have := range s.conns {
		if have.Account == g.Account {
			count++
		}
	}
	if count >= MaxClientsPerTenant {
		s.sweepLocked(live)
		count = 0
		for _, have := range s.conns {
			if have.Account == g.Account {
				count++
			}
		}
	}
	if count >= MaxClientsPerTenant {
		return false
	}
	if len(s.conns) >= 2*MaxClients {
		s.sweepLocked(live)
	}
	s.conns[id] = g
	return true
}

// sweepLocked removes closed connections. The caller holds mu.
func (s *Server) sweepLocked(live *server.Server) {
	for id := range s.conns {
		if live.GetClient(id) == nil {
			delete(s.conns, id)
		}
	}
}

// grants returns the running server, or nil, and the grants of its open connections.
func (s *Server) grants() (*server.Server, map[uint64]Grant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.live == nil {
		return nil, nil
	}
	s.sweepLocked(s.live)
	return s.live, maps.Clone(s.conns)
}

// Recheck closes the connections whose grant is no longer valid.
func (s *Server) Recheck(ctx context.Context) {
	live, open := s.grants()
	holds := map[Grant]bool{}
	for id, g := range open {
		if ctx.Err() != nil {
			return
		}
		ok, asked := holds[g]
		if !asked {
			ok = s.cfg.Tenants.Holds(g)
			holds[g] = ok
		}
		if ok {
			continue
		}
		if err := live.DisconnectClientByID(id); err == nil {
			s.cfg.Log.Info("NATS client disconnected: its account was suspended or deleted, or its credentials were rotated", "account", g.Account)
		}
	}
}

// routeDoor authorizes other servers. TLS has already verified their certificates.
type routeDoor Server

// Check is called by the NATS server for every route that connects.
func (d *routeDoor) Check(c server.ClientAuthentication) bool {
	state := c.GetTLSConnectionState()
	if state == nil || len(state.PeerCertificates) == 0 {
		return false
	}
	return d.cfg.Member(state.PeerCertificates[0].Subject.CommonName)
}
