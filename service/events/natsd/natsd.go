// Package natsd runs a NATS server inside of a node. The servers of all nodes form a cluster over mutual TLS. Each
// tenant has a NATS account of its own and can only subscribe.
//
// The server carries messages and knows neither events nor state. It stores nothing, and its failure affects nothing
// else.
package natsd

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// Grant is the permission of a user: to receive messages below Prefix in the account of that name.
type Grant struct {
	Account    string // also the name of the NATS account
	Prefix     string // beginning of the subjects, without the last dot: "hive.eu-1.123456789012"
	Generation string // generation of the password; a grant with another one is no longer valid
}

// Tenants decides who may subscribe. Both functions are called often and should not wait.
type Tenants interface {
	// Grant returns the grant for a user and password, or false to refuse the user.
	Grant(user, password string) (Grant, bool)
	// Holds reports whether a grant is still valid.
	Holds(Grant) bool
}

// Config configures a Server.
type Config struct {
	Name    string // name of this server, unique in the cluster
	Cluster string // name of the cluster
	Listen  string // host:port for clients; port 0 chooses one
	// RouteListen is host:port for the other servers.
	RouteListen string
	// Advertise and RouteAdvertise are the addresses (host:port) under which clients and other servers reach this one;
	// "" if equal to the listening ones.
	Advertise, RouteAdvertise string
	ClientTLS                 *tls.Config // configuration of the server's side
	RouteTLS                  *tls.Config // configuration of both sides; it must require and verify certificates on both
	// Routes returns the addresses (host:port) of the other servers by name. It is called when the server starts.
	Routes func() map[string]string
	// Member reports whether a node with a verified certificate may be a server of the cluster.
	Member  func(name string) bool
	Tenants Tenants
	// Export is the subject that contains all subjects of tenants: "hive.>".
	Export string
	Rand   io.Reader // for this process's own password; nil is crypto/rand
	Clock  func() time.Time
	Log    *slog.Logger
}

// These limits bound the memory that clients can use: at most MaxClients times maxPending, and only until
// writeDeadline.
const (
	// MaxClients is the maximum number of connections.
	MaxClients = 1024
	// MaxClientsPerTenant is the maximum number of connections of one tenant.
	MaxClientsPerTenant = 64
	// MaxPayload is the maximum length of a message in bytes.
	MaxPayload = 512 << 10

	maxPending       = 4 << 20 // bytes that may wait for a client; above that it is disconnected
	writeDeadline    = 2 * time.Second
	maxSubscriptions = 256 // per client
	maxClosed        = 64  // number of closed clients that the server remembers
	authTimeout      = 3   // seconds
	reportEvery      = 60  // one log line per this many failed attempts to reach another server
	startTimeout     = 10 * time.Second
	startLook        = 100 * time.Millisecond
	bridgeAccount    = "HIVE"
	bridgeUser       = "hive-bridge"
)

// ErrDown means that the server does not run at present.
var ErrDown = errors.New("the NATS server on this node is not running")

// Server is the NATS server of one node.
type Server struct {
	cfg      Config
	password string // password of this process's own connections

	mu     sync.Mutex        // guards the fields below
	begun  *server.Server    // accepts connections, or is about to
	live   *server.Server    // running
	since  time.Time         // start time of live
	routes map[string]string // routes that live was started with
	conns  map[uint64]Grant  // grants of tenants' connections, by the connection's id in live; includes closed ones until the next sweep
	up     chan struct{}     // closed while live is not nil
	again  bool              // live was stopped by Restart
}

// New checks a configuration. The server starts with Run.
func New(cfg Config) (*Server, error) {
	if cfg.ClientTLS == nil || cfg.RouteTLS == nil {
		return nil, errors.New("NATS server: TLS is required for clients and routes")
	}
	for _, addr := range []string{cfg.Listen, cfg.RouteListen} {
		if _, _, err := hostPort(addr); err != nil {
			return nil, fmt.Errorf("NATS server: %w", err)
		}
	}
	if cfg.Rand == nil {
		cfg.Rand = rand.Reader
	}
	var secret [32]byte
	if _, err := io.ReadFull(cfg.Rand, secret[:]); err != nil {
		return nil, fmt.Errorf("NATS server: %w", err)
	}
	return &Server{cfg: cfg, password: hex.EncodeToString(secret[:]), up: make(chan struct{})}, nil
}

func hostPort(addr string) (string, int, error) {
	host, text, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, err
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if port == 0 {
		return host, server.RANDOM_PORT, err
	}
	return host, int(port), err
}

// Run starts the server and waits for its end. It returns nil when ctx ends. It also returns when the server could not
// start or has ended.
func (s *Server) Run(ctx context.Context) error {
	routes := s.cfg.Routes()
	opts, err := s.options(routes)
	if err != nil {
		return err
	}
	live, err := server.NewServer(opts)
	if err != nil {
		return fmt.Errorf("NATS server: %w", err)
	}
	log := &logger{log: s.cfg.Log}
	live.SetLoggerV2(log, false, false, false)
	if err := prepare(live, s.cfg.Export); err != nil {
		return err
	}
	s.begin(live)
	live.Start()
	ended := make(chan struct{})
	// Unsupervised: it only waits.
	go func() { live.WaitForShutdown(); close(ended) }()
	defer func() { live.Shutdown(); <-ended }()
	if err := ready(live, log); err != nil {
		return err
	}
	s.set(live, routes)
	defer s.set(nil, nil)
	s.cfg.Log.Info("NATS server", "clients", live.Addr(), "routes", live.ClusterAddr())
	select {
	case <-ctx.Done():
		return nil
	case <-ended:
	}
	if s.restarting() {
		return nil
	}
	return errors.Join(errors.New("NATS server ended"), log.failure())
}

// ready waits until the server accepts connections or has reported why it cannot.
func ready(live *server.Server, log *logger) error {
	for range startTimeout / startLook {
		if live.ReadyForConnections(startLook) {
			return nil
		}
		if err := log.failure(); err != nil {
			return err
		}
	}
	return errors.New("NATS server did not start")
}

func (s *Server) restarting() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.again
}

// Restart stops the running server, so that Run returns. The next Run reads the routes again. Meanwhile clients connect
// to other servers.
func (s *Server) Restart() {
	s.mu.Lock()
	live := s.live
	s.again = live != nil
	s.mu.Unlock()
	if live != nil {
		live.Shutdown()
	}
}

// Reaches reports whether the server has a route to another one, or tries to connect to that address. It also returns
// true while the server does not run.
func (s *Server) Reaches(name, addr string) bool {
	s.mu.Lock()
	live, given := s.live, s.routes[name]
	s.mu.Unlock()
	if live == nil || given == addr {
		return true
	}
	all, err := live.Routez(nil)
	return err == nil && slices.ContainsFunc(all.Routes, func(r *server.RouteInfo) bool { return r.RemoteName == name })
}

// prepare creates the account in which this process publishes. The accounts of tenants import their own part of it.
func prepare(live *server.Server, export string) error {
	acc, _ := live.LookupOrRegisterAccount(bridgeAccount)
	if err := acc.AddStreamExport(export, server.IsPublicExport); err != nil {
		return fmt.Errorf("NATS server: export: %w", err)
	}
	return nil
}

// begin publishes the server before the first client can connect, because a client that is refused twice does not try
// again.
func (s *Server) begin(live *server.Server) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.begun, s.conns = live, map[uint64]Grant{}
}

func (s *Server) set(live *server.Server, routes map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.live, s.routes, s.again = live, routes, s.again && live == nil
	if live == nil {
		s.up = make(chan struct{})
		return
	}
	s.since = s.cfg.Clock()
	close(s.up)
}

func (s *Server) options(routes map[string]string) (*server.Options, error) {
	host, port, err := hostPort(s.cfg.Listen)
	if err != nil {
		return nil, err
	}
	routeHost, routePort, err := hostPort(s.cfg.RouteListen)
	if err != nil {
		return nil, err
	}
	opts := &server.Options{
		ServerName: s.cfg.Name, Host: host, Port: port, ClientAdvertise: s.cfg.Advertise, NoSigs: true, NoSystemAccount: true,
		MaxConn: MaxClients, MaxSubs: maxSubscriptions, MaxPayload: MaxPayload, MaxPending: maxPending, WriteDeadline: writeDeadline,
		MaxClosedClients: maxClosed, AuthTimeout: authTimeout, TLSTimeout: authTimeout, TLS: true, TLSConfig: s.cfg.ClientTLS,
		ConnectErrorReports: reportEvery, ReconnectErrorReports: reportEvery,
		CustomClientAuthentication: (*clientDoor)(s), CustomRouterAuthentication: (*routeDoor)(s),
		Cluster: server.ClusterOpts{
			Name: s.cfg.Cluster, Host: routeHost, Port: routePort, Advertise: s.cfg.RouteAdvertise, TLSConfig: s.cfg.RouteTLS,
			TLSTimeout: authTimeout,
			// One connection between two servers keeps the messages of a publisher in order across all accounts.
			PoolSize: -1, Compression: server.CompressionOpts{Mode: server.CompressionOff},
		},
	}
	for _, r := range routes {
		opts.Routes = append(opts.Routes, &url.URL{Scheme: "nats-route", Host: r})
	}
	return opts, nil
}

// Connect opens a connection of this process, which may publish and subscribe to every subject.
func (s *Server) Connect(opts ...nats.Option) (*nats.Conn, error) {
	s.mu.Lock()
	live := s.live
	s.mu.Unlock()
	if live == nil {
		return nil, ErrDown
	}
	return nats.Connect("", append(opts, nats.InProcessServer(live), nats.UserInfo(bridgeUser, s.password))...)
}

// Up returns a channel that is closed while the server runs.
func (s *Server) Up() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.up
}

// Since returns the start time of the running server.
func (s *Server) Since() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.since
}

// Stats describes the server for the operator.
type Stats struct {
	Addr, RouteAddr string // addresses that the server listens on
	Clients         int    // connections of tenants and of this process
	Routes          int    // connections to other servers
	Cut             int64  // clients that were disconnected because they were slow
}

// Stats describes the running server. It returns false when none runs.
func (s *Server) Stats() (Stats, bool) {
	s.mu.Lock()
	live := s.live
	s.mu.Unlock()
	if live == nil {
		return Stats{}, false
	}
	clients, routes := live.Addr(), live.ClusterAddr()
	if clients == nil || routes == nil {
		return Stats{}, false // the server has just ended
	}
	return Stats{
		Addr: clients.String(), RouteAddr: routes.String(),
		Clients: live.NumClients(), Routes: live.NumRoutes(), Cut: live.NumSlowConsumers(),
	}, true
}

// own reports whether credentials are those of this process.
func (s *Server) own(user, password string) bool {
	return user == bridgeUser && subtle.ConstantTimeCompare([]byte(password), []byte(s.password)) == 1
}
