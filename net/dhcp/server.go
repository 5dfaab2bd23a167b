package dhcp

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"golang.org/x/sys/unix"

	"hive/internal/supervise"
	"hive/net/vpc"
)

// Listen opens the server's port in the calling thread's network namespace.
func Listen() (*net.UDPConn, error) {
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{Port: dhcpv4.ServerPort})
	if err != nil {
		return nil, fmt.Errorf("dhcp: %w", err)
	}
	raw, err := conn.SyscallConn()
	if err == nil {
		var set error
		err = raw.Control(func(fd uintptr) {
			set = errors.Join(
				unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_PKTINFO, 1),
				// With a tap, checksums are left to hardware that does not exist, and clients that read raw frames
				// would see wrong ones. UDP over IPv4 may omit the checksum.
				unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_NO_CHECK, 1))
		})
		err = errors.Join(err, set)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("dhcp: %w", err), conn.Close())
	}
	return conn, nil
}

// Serve answers on conn until ctx ends, and closes conn. leaseOn returns the lease of the guest behind a link.
func Serve(ctx context.Context, conn *net.UDPConn, leaseOn func(link int) (vpc.Lease, bool), log *slog.Logger) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // makes the read below return
	defer stop()
	handle := func(packet []byte, from *net.UDPAddr, link int) {
		defer supervise.Recover(ctx, "dhcp")
		l, ok := leaseOn(link)
		req, err := dhcpv4.FromBytes(packet)
		if !ok || err != nil {
			log.Debug("invalid DHCP message from an instance", "from", from, "link", link, "error", err)
			return
		}
		resp, err := Answer(req, l)
		if err == nil && resp != nil {
			err = send(conn, resp, l, link)
		}
		if err != nil {
			log.Warn("cannot send DHCP reply", "mac", req.ClientHWAddr, "error", err)
		}
	}
	buf, oob := make([]byte, 4096), make([]byte, 256)
	for {
		n, oobn, _, from, err := conn.ReadMsgUDP(buf, oob)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return errors.Join(fmt.Errorf("dhcp: %w", err), conn.Close())
		}
		handle(buf[:n], from, arrivedOn(oob[:oobn]))
	}
}

// arrivedOn returns the index of the link on which a datagram arrived.
func arrivedOn(oob []byte) int {
	messages, err := unix.ParseSocketControlMessage(oob)
	if err != nil {
		return 0
	}
	for _, m := range messages {
		if m.Header.Level == unix.IPPROTO_IP && m.Header.Type == unix.IP_PKTINFO && len(m.Data) >= 4 {
			return int(binary.NativeEndian.Uint32(m.Data))
		}
	}
	return 0
}

// send sends a reply from the router's address on the link of the request. If the guest has no address yet, the reply
// reaches it through the permanent neighbour entry for its future address, or by broadcast if the guest asks for
// that.
func send(conn *net.UDPConn, resp *dhcpv4.DHCPv4, l vpc.Lease, link int) error {
	to := &net.UDPAddr{IP: net.IPv4bcast, Port: dhcpv4.ClientPort}
	if resp.MessageType() != dhcpv4.MessageTypeNak && !resp.IsBroadcast() {
		to.IP = l.Address.AsSlice()
	}
	oob := unix.PktInfo4(&unix.Inet4Pktinfo{Ifindex: int32(link), Spec_dst: l.Server.As4()})
	_, _, err := conn.WriteMsgUDP(resp.ToBytes(), oob, to)
	return err
}
