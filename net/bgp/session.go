package bgp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"time"

	"github.com/osrg/gobgp/v4/pkg/packet/bgp"

	"hive/internal/supervise"
)

const (
	// holdTime is how long a peer waits for a sign of life before it drops the routes.
	holdTime = 30 * time.Second
	// restartTime is how long a peer keeps the routes after the connection has ended without a notification.
	restartTime = 120 * time.Second

	dialTimeout = 10 * time.Second
	port        = 179
)

// conversation is one connection with a peer.
type conversation struct {
	speaker   *Speaker
	peer      Peer
	restarted bool
	state     *Session

	conn net.Conn
	hold time.Duration // 0: the peer wants no signs of life
	sent map[netip.Prefix]uint32
	// resend is set by a route refresh. The peer keeps its routes meanwhile (RFC 2918), so sent still tells which
	// ones to withdraw.
	resend bool
}

// family returns the kind of routes that the peer gets.
func (c *conversation) family() bgp.Family {
	if c.peer.Address.Is6() {
		return bgp.RF_IPv6_UC
	}
	return bgp.RF_IPv4_UC
}

// run connects, and announces the routes until ctx or the connection ends. If ctx ends, the peer keeps the routes, unless it was removed.
func (c *conversation) run(ctx context.Context) (err error) {
	if c.conn, err = c.speaker.cfg.Dial(ctx, c.peer); err != nil {
		return err
	}
	defer c.conn.Close()
	stop := context.AfterFunc(ctx, func() { c.conn.SetReadDeadline(time.Unix(1, 0)) }) //nolint:errcheck // it ends the opening; a closed connection has ended it already
	err = c.open()
	if stopped := stop(); err != nil || !stopped {
		return errors.Join(err, ctx.Err())
	}
	c.speaker.up(c.state)
	return c.announce(ctx)
}

// open exchanges the messages with which a session begins.
func (c *conversation) open() error {
	if err := c.conn.SetDeadline(time.Now().Add(holdTime)); err != nil {
		return err
	}
	as := uint16(bgp.AS_TRANS)
	if c.peer.Own < 1<<16 {
		as = uint16(c.peer.Own)
	}
	// The node forwards packets on while its daemon restarts, so the forwarding bit is always true.
	kept := []*bgp.CapGracefulRestartTuple{bgp.NewCapGracefulRestartTuple(c.family(), true)}
	m, err := bgp.NewBGPOpenMessage(as, uint16(holdTime/time.Second), c.speaker.cfg.ID, []bgp.OptionParameterInterface{
		bgp.NewOptionParameterCapability([]bgp.ParameterCapabilityInterface{
			bgp.NewCapMultiProtocol(c.family()), bgp.NewCapRouteRefresh(), bgp.NewCapFourOctetASNumber(c.peer.Own),
			bgp.NewCapGracefulRestart(c.restarted, false, uint16(restartTime/time.Second), kept),
		}),
	})
	if err := errors.Join(err, c.send(m)); err != nil {
		return err
	}
	answer, err := c.read()
	if err != nil {
		return err
	}
	theirs, ok := answer.Body.(*bgp.BGPOpen)
	if !ok {
		return fmt.Errorf("expected OPEN from the peer, got message type %d", answer.Header.Type)
	}
	if err := c.judge(theirs); err != nil {
		return err
	}
	if err := c.send(bgp.NewBGPKeepAliveMessage()); err != nil {
		return err
	}
	if answer, err = c.read(); err == nil && answer.Header.Type != bgp.BGP_MSG_KEEPALIVE {
		err = fmt.Errorf("expected KEEPALIVE from the peer, got message type %d", answer.Header.Type)
	}
	return errors.Join(err, c.conn.SetDeadline(time.Time{}))
}

// judge refuses a peer that is not the one of the records, or that does not take the routes.
func (c *conversation) judge(o *bgp.BGPOpen) error {
	asn, wide, takes := uint32(o.MyAS), false, c.family() == bgp.RF_IPv4_UC
	for _, option := range o.OptParams {
		list, _ := option.(*bgp.OptionParameterCapability)
		if list == nil {
			continue
		}
		for _, capability := range list.Capability {
			switch x := capability.(type) {
			case *bgp.CapFourOctetASNumber:
				asn, wide = x.CapValue, true
			case *bgp.CapMultiProtocol:
				takes = takes || x.CapValue == c.family()
			}
		}
	}
	var err error
	code := uint8(bgp.BGP_ERROR_SUB_UNSUPPORTED_CAPABILITY)
	switch {
	case asn != c.peer.ASN:
		code, err = bgp.BGP_ERROR_SUB_BAD_PEER_AS, fmt.Errorf("the peer has ASN %d, expected %d", asn, c.peer.ASN)
	case !wide:
		err = errors.New("the peer does not support 4-byte ASNs")
	case !takes:
		err = fmt.Errorf("the peer does not support the address family %s", c.family())
	}
	if err != nil {
		return errors.Join(err, c.send(bgp.NewBGPNotificationMessage(bgp.BGP_ERROR_OPEN_MESSAGE_ERROR, code, nil)))
	}
	c.hold = min(holdTime, time.Duration(o.HoldTime)*time.Second)
	return nil
}

// announce keeps the peer's routes as they should be.
func (c *conversation) announce(ctx context.Context) error {
	heard, again := make(chan error, 1), make(chan struct{}, 1)
	// Unsupervised: Guard turns a panic into the error that ends the session.
	go func() { heard <- supervise.Guard(ctx, "bgp", func() error { return c.listen(again) }) }()
	defer func() { c.conn.Close(); <-heard }()
	alive := make(<-chan time.Time)
	if c.hold > 0 {
		ticker := time.NewTicker(c.hold / 3)
		defer ticker.Stop()
		alive = ticker.C
	}
	for first := true; ; first = false {
		routes, changed := c.speaker.present(c.peer.Address.Is6())
		if err := c.update(routes); err != nil {
			return err
		}
		if first { // the peer drops what it kept over a restart and has not got again
			if err := c.send(bgp.NewEndOfRib(c.family())); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			if context.Cause(ctx) == errRemoved {
				return c.send(bgp.NewBGPNotificationMessage(bgp.BGP_ERROR_CEASE, bgp.BGP_ERROR_SUB_PEER_DECONFIGURED, nil))
			}
			return ctx.Err()
		case err := <-heard:
			heard <- err
			if errors.Is(err, errSilent) { // only this goroutine sends, so that no failed write hides the cause
				return errors.Join(err, c.send(bgp.NewBGPNotificationMessage(bgp.BGP_ERROR_HOLD_TIMER_EXPIRED, 0, nil)))
			}
			return err
		case <-again:
			c.resend = true
		case <-alive:
			if err := c.send(bgp.NewBGPKeepAliveMessage()); err != nil {
				return err
			}
		case <-changed:
		}
	}
}

var errSilent = errors.New("no message from the peer")

// listen reads until the connection ends. It ignores routes. again gets a value when the peer wants all of ours once more.
func (c *conversation) listen(again chan<- struct{}) error {
	for {
		if c.hold > 0 {
			if err := c.conn.SetReadDeadline(time.Now().Add(c.hold)); err != nil {
				return err
			}
		}
		m, err := c.read()
		var late net.Error
		if errors.As(err, &late) && late.Timeout() {
			return fmt.Errorf("%w for %s", errSilent, c.hold)
		}
		if err != nil {
			return err
		}
		if m.Header.Type == bgp.BGP_MSG_ROUTE_REFRESH {
			select {
			case again <- struct{}{}:
			default:
			}
		}
	}
}

// read returns the next message. A notification is an error. Only messages that matter have a body.
func (c *conversation) read() (*bgp.BGPMessage, error) {
	head := make([]byte, bgp.BGP_HEADER_LENGTH)
	if _, err := io.ReadFull(c.conn, head); err != nil {
		return nil, ended(err)
	}
	var h bgp.BGPHeader
	if err := h.DecodeFromBytes(head); err != nil {
		return nil, err
	}
	body := make([]byte, int(h.Len)-len(head))
	if _, err := io.ReadFull(c.conn, body); err != nil {
		return nil, ended(err)
	}
	if h.Type != bgp.BGP_MSG_OPEN && h.Type != bgp.BGP_MSG_NOTIFICATION {
		return &bgp.BGPMessage{Header: h}, nil
	}
	m, err := bgp.ParseBGPBody(&h, body)
	if err != nil {
		return nil, err
	}
	if n, ok := m.Body.(*bgp.BGPNotification); ok {
		return nil, fmt.Errorf("the peer closed the session: %s", bgp.NewNotificationErrorCode(n.ErrorCode, n.ErrorSubcode))
	}
	return m, nil
}

func ended(err error) error {
	if errors.Is(err, io.EOF) {
		return errors.New("the peer has closed the connection")
	}
	return err
}

func (c *conversation) send(m *bgp.BGPMessage) error {
	raw, err := m.Serialize()
	if err != nil {
		return err
	}
	if err := c.conn.SetWriteDeadline(time.Now().Add(holdTime)); err != nil {
		return err
	}
	_, err = c.conn.Write(raw)
	return err
}

// update sends the difference between what the peer has and what it should have.
func (c *conversation) update(routes map[netip.Prefix]uint32) error {
	var gone []netip.Prefix
	for p := range c.sent {
		if _, stays := routes[p]; !stays {
			gone = append(gone, p)
		}
	}
	fresh := map[uint32][]netip.Prefix{} // by metric, because a message has one for all its routes
	for p, metric := range routes {
		if had, known := c.sent[p]; c.resend || !known || had != metric {
			fresh[metric] = append(fresh[metric], p)
		}
	}
	local, err := netip.ParseAddrPort(c.conn.LocalAddr().String())
	if err != nil {
		return err
	}
	messages, err := withdrawals(c.family(), gone)
	for metric, list := range fresh {
		more, err2 := announcements(c.peer, local.Addr().Unmap(), metric, list)
		messages, err = append(messages, more...), errors.Join(err, err2)
	}
	if err != nil {
		return err
	}
	for _, m := range messages {
		if err := c.send(m); err != nil {
			return err
		}
	}
	c.sent, c.resend = maps.Clone(routes), false
	c.speaker.announced(c.state, len(routes))
	return nil
}
