package operator

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"hive/fsm"
)

// TraceNetwork says why a packet passes the networks of the cluster, or where it stops. port is "443", "53/udp" or "icmp".
func (o *Operator) TraceNetwork(ctx context.Context, from, to, port string) (out fsm.Trace, err error) {
	q := fsm.TraceQuestion{From: from, To: to}
	if q.Protocol, q.Port, err = tracedPort(port); err != nil {
		return out, err
	}
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return out, err
	}
	return o.cfg.Trace(ctx, q)
}

func tracedPort(text string) (protocol string, port uint16, err error) {
	if text == "icmp" {
		return text, 0, nil
	}
	number, protocol, given := strings.Cut(text, "/")
	if !given {
		protocol = "tcp"
	}
	n, err := strconv.ParseUint(number, 10, 16)
	if err != nil || n == 0 || protocol != "tcp" && protocol != "udp" {
		return "", 0, fmt.Errorf("invalid port %q: expected a value such as 443, 53/udp or icmp", text)
	}
	return protocol, uint16(n), nil
}
