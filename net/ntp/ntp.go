// Package ntp tells guests the time of their host (RFC 5905), at the address of Amazon's time service.
package ntp

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"time"

	"hive/internal/supervise"
)

const (
	size     = 48         // bytes of a message without extensions
	client   = 3          // mode of a question
	server   = 4          // mode of an answer
	eraStart = 2208988800 // seconds from 1900 to 1970

	// stratum is that of Amazon's service: guests take this clock as one that other servers have set.
	stratum = 3
	// precision is 2^-20 s, and dispersion 10 ms in units of 2^-16 s: how far off a host's clock is taken to be.
	precision  = 0xec
	dispersion = 655
)

// Serve answers on conn until ctx ends, and closes conn.
func Serve(ctx context.Context, conn net.PacketConn, clock func() time.Time) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // makes the read below return
	defer stop()
	buf := make([]byte, 512)
	for {
		n, from, err := conn.ReadFrom(buf)
		came := clock()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return errors.Join(fmt.Errorf("ntp: %w", err), conn.Close())
		}
		func() {
			defer supervise.Recover(ctx, "ntp")
			if reply := answer(buf[:n], came, clock); reply != nil {
				_, _ = conn.WriteTo(reply, from) // a client whose answer is lost asks again
			}
		}()
	}
}

// answer returns nil for what is no question. An answer is never longer than its question.
func answer(q []byte, came time.Time, clock func() time.Time) []byte {
	if len(q) < size || q[0]&7 != client {
		return nil
	}
	a := make([]byte, size)
	a[0] = q[0]&0x38 | server // in the question's version
	a[1], a[2], a[3] = stratum, q[2], precision
	binary.BigEndian.PutUint32(a[8:], dispersion)
	copy(a[12:], []byte{127, 0, 0, 1})                                    // the host itself is the source
	binary.BigEndian.PutUint64(a[16:], stamp(came.Truncate(time.Minute))) // when its clock was last set; nobody uses it further
	copy(a[24:], q[40:48])
	binary.BigEndian.PutUint64(a[32:], stamp(came))
	binary.BigEndian.PutUint64(a[40:], stamp(clock()))
	return a
}

// stamp returns a time in units of 2^-32 s since the start of the current era.
func stamp(t time.Time) uint64 {
	return uint64(uint32(t.Unix()+eraStart))<<32 | uint64(t.Nanosecond())<<32/1e9
}
