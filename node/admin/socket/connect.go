package socket

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"hive/fsm"
	"hive/internal/carry"
	"hive/node/admin"
)

// connectTimeout is the time limit for opening the connection.
const connectTimeout = 20 * time.Second

// connect upgrades a request to a connection to an instance's port.
func (d *door) connect(w http.ResponseWriter, r *http.Request) {
	port, err := strconv.Atoi(r.URL.Query().Get("port"))
	if err != nil || port < 1 || port > 65535 || r.Header.Get("Upgrade") != admin.ConnectProto {
		d.answer(w, nil, fmt.Errorf("expected a port from 1 to 65535 and an upgrade to %s", admin.ConnectProto))
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), connectTimeout)
	conn, err := d.Connect(ctx, fsm.InstanceID(r.PathValue("id")), port)
	cancel()
	if err != nil {
		d.answer(w, nil, err)
		return
	}
	defer conn.Close()
	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		d.answer(w, nil, err)
		return
	}
	defer client.Close()
	if _, err := fmt.Fprintf(client, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", admin.ConnectProto); err != nil {
		return // the client is gone
	}
	carry.Both(client, buffered.Reader, conn)
}
