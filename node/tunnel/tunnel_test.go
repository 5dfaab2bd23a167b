package tunnel

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"hive/fsm"
	"hive/internal/bubble"
)

// haltedGuest accepts the end of its input, and neither answers nor closes.
type haltedGuest struct{ net.Conn }

func (haltedGuest) CloseWrite() error { return nil }

func TestAConnectionToAHaltedGuestEndsWithTheNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		client, conn := net.Pipe()
		toGuest, guest := net.Pipe()
		defer guest.Close()
		tunnels := &Tunnels{cfg: Config{Local: func(context.Context, fsm.InstanceID, string) (net.Conn, error) {
			return haltedGuest{toGuest}, nil
		}}}
		ctx, stopNode := context.WithCancel(t.Context())
		defer stopNode()
		ended := make(chan struct{}, 1)
		go func() {
			tunnels.serve(ctx, conn)
			ended <- struct{}{}
		}()
		if _, err := io.WriteString(client, "i-1 22\n"); err != nil {
			t.Fatal(err)
		}
		if line, err := readLine(client); line != "ok" {
			t.Fatal(line, err)
		}
		client.Close()
		time.Sleep(2 * Timeout)
		if len(ended) > 0 {
			t.Error("the guest can no longer answer a client that has sent everything")
		}
		stopNode()
		synctest.Wait()
		if len(ended) == 0 {
			t.Error("the connection holds up the node's shutdown")
		}
	})
}
