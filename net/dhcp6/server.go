package dhcp6

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"reflect"
	"sync"
	"syscall"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv6"
	"golang.org/x/sys/unix"

	"hive/internal/supervise"
	"hive/internal/tick"
	"hive/net/vpc"
)

// advertiseEvery is the time between the advertisements that nobody has asked for.
const advertiseEvery = 10 * time.Minute

// Server answers the guests of one VPC.
type Server struct {
	duid   dhcpv6.DUID
	log    *slog.Logger
	dhcp   *net.UDPConn
	router *net.IPConn // for ICMPv6
	news   chan struct{}

	mu    sync.Mutex          // guards the fields below
	ports map[int]vpc.SixPort // by link index
	told  map[int]vpc.SixPort // what the last advertisement on each link was about
}

// Listen opens the sockets in the calling thread's network namespace. duid identifies the server.
func Listen(duid []byte, log *slog.Logger) (*Server, error) {
	id, err := dhcpv6.DUIDFromBytes(duid)
	if err != nil {
		return nil, fmt.Errorf("dhcpv6: %w", err)
	}
	s := &Server{duid: id, log: log, news: make(chan struct{}, 1), told: map[int]vpc.SixPort{}}
	if s.dhcp, err = net.ListenUDP("udp6", &net.UDPAddr{Port: dhcpv6.DefaultServerPort}); err != nil {
		return nil, fmt.Errorf("dhcpv6: %w", err)
	}
	if s.router, err = net.ListenIP("ip6:ipv6-icmp", &net.IPAddr{IP: net.IPv6unspecified}); err != nil {
		return nil, errors.Join(fmt.Errorf("router advertisements: %w", err), s.dhcp.Close())
	}
	filter := unix.ICMPv6Filter{Data: [8]uint32{^uint32(0), ^uint32(0), ^uint32(0), ^uint32(0), ^uint32(0), ^uint32(0), ^uint32(0), ^uint32(0)}}
	filter.Data[solicitation>>5] &^= 1 << (solicitation & 31) // a set bit blocks the type
	err = errors.Join(
		control(s.dhcp, func(fd int) error { return unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1) }),
		control(s.router, func(fd int) error {
			return errors.Join(unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1),
				unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_HOPS, 255), // others are ignored (RFC 4861, 6.1.2)
				unix.SetsockoptICMPv6Filter(fd, unix.IPPROTO_ICMPV6, unix.ICMPV6_FILTER, &filter))
		}))
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

const solicitation = 133 // the ICMPv6 type of router solicitations

func control(conn syscall.Conn, set func(fd int) error) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) { failed = set(int(fd)) })
	return errors.Join(err, failed)
}

// Close closes the sockets.
func (s *Server) Close() error { return errors.Join(s.dhcp.Close(), s.router.Close()) }

// Set tells what the guest behind each link learns, by the link's index. A guest that learns something new gets an advertisement.
func (s *Server) Set(ports map[int]vpc.SixPort) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	member := func(link, option int) error {
		err := control(s.dhcp, func(fd int) error {
			group := unix.IPv6Mreq{Interface: uint32(link)}
			copy(group.Multiaddr[:], dhcpv6.AllDHCPRelayAgentsAndServers)
			return unix.SetsockoptIPv6Mreq(fd, unix.IPPROTO_IPV6, option, &group)
		})
		if errors.Is(err, net.ErrClosed) {
			return nil // the server has ended, and another one will follow
		}
		if err != nil {
			err = fmt.Errorf("dhcpv6 on link %d: %w", link, err)
		}
		return err
	}
	for link := range s.ports {
		if _, stays := ports[link]; !stays {
			delete(s.told, link)
			errs = append(errs, member(link, unix.IPV6_LEAVE_GROUP))
		}
	}
	for link := range ports {
		if _, joined := s.ports[link]; !joined {
			errs = append(errs, member(link, unix.IPV6_JOIN_GROUP))
		}
	}
	if !reflect.DeepEqual(s.ports, ports) {
		select {
		case s.news <- struct{}{}:
		default:
		}
	}
	s.ports = ports
	return errors.Join(errs...)
}

func (s *Server) port(link int) (vpc.SixPort, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, ok := s.ports[link]
	return p, ok
}

// Serve answers until ctx ends, and closes the sockets.
func (s *Server) Serve(ctx context.Context) error {
	group, ctx := supervise.WithContext(ctx)
	stop := context.AfterFunc(ctx, func() { _ = s.Close() }) // makes the reads return
	defer stop()
	group.Go(func() error { return s.serveDHCP(ctx) })
	group.Go(func() error { return s.serveRouter(ctx) })
	group.Go(func() error { s.advertise(ctx); return nil })
	return group.Wait()
}

func (s *Server) serveDHCP(ctx context.Context) error {
	buf, oob := make([]byte, 4096), make([]byte, 256)
	for {
		n, oobn, _, from, err := s.dhcp.ReadMsgUDP(buf, oob)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("dhcpv6: %w", err)
		}
		s.handleDHCP(ctx, buf[:n], from, arrivedOn(oob[:oobn]))
	}
}

func (s *Server) handleDHCP(ctx context.Context, packet []byte, from *net.UDPAddr, link int) {
	defer supervise.Recover(ctx, "dhcpv6")
	p, ok := s.port(link)
	req, err := dhcpv6.MessageFromBytes(packet)
	if !ok || err != nil {
		s.log.Debug("invalid DHCPv6 message from an instance", "from", from, "link", link, "error", err)
		return
	}
	if resp := Answer(req, p, s.duid); resp != nil {
		if _, _, err := s.dhcp.WriteMsgUDP(resp.ToBytes(), source(link), from); err != nil {
			s.log.Warn("cannot send DHCPv6 reply", "mac", p.MAC, "error", err)
		}
	}
}

// serveRouter answers router solicitations. The kernel lets no others pass.
func (s *Server) serveRouter(ctx context.Context) error {
	buf, oob := make([]byte, 4096), make([]byte, 256)
	for {
		_, oobn, _, _, err := s.router.ReadMsgIP(buf, oob)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("router advertisements: %w", err)
		}
		link := arrivedOn(oob[:oobn])
		if p, ok := s.port(link); ok {
			s.tell(link, p)
		}
	}
}

// advertise tells guests what has changed, and all of them now and then.
func (s *Server) advertise(ctx context.Context) {
	for all := false; ; {
		s.mu.Lock()
		ports, told := maps.Clone(s.ports), maps.Clone(s.told)
		s.mu.Unlock()
		for link, p := range ports {
			if all || !reflect.DeepEqual(told[link], p) {
				s.tell(link, p)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-s.news:
			all = false
		case <-tick.After(advertiseEvery):
			all = true
		}
	}
}

// tell sends a router advertisement to the guest behind a link.
func (s *Server) tell(link int, p vpc.SixPort) {
	message, err := Advertisement(p)
	if err == nil {
		_, _, err = s.router.WriteMsgIP(message, source(link), &net.IPAddr{IP: net.IPv6linklocalallnodes})
	}
	if err != nil {
		s.log.Debug("cannot send router advertisement", "link", p.Link, "error", err) // the guest asks when it comes
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.told[link] = p
}

// source has a message leave by a link from the router's address there.
func source(link int) []byte {
	return unix.PktInfo6(&unix.Inet6Pktinfo{Ifindex: uint32(link), Addr: vpc.RouterLinkLocal.As16()})
}

// arrivedOn returns the index of the link on which a message arrived.
func arrivedOn(oob []byte) int {
	messages, err := unix.ParseSocketControlMessage(oob)
	if err != nil {
		return 0
	}
	for _, m := range messages {
		if m.Header.Level == unix.IPPROTO_IPV6 && m.Header.Type == unix.IPV6_PKTINFO && len(m.Data) >= 20 {
			return int(binary.NativeEndian.Uint32(m.Data[16:]))
		}
	}
	return 0
}
