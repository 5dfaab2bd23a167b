package ebs

import (
	"context"
	"errors"
	"os"
	"time"

	"hive/ebs/nbd"
)

// Export tells where a volume is served over NBD.
type Export struct {
	Socket string // path of the unix socket
	Name   string // name of the export: the volume's id
	Size   int64  // bytes
}

// export is a volume's NBD server.
type export struct {
	Export
	server *nbd.Server
	stop   context.CancelFunc
	done   chan struct{} // closed when it has ended
}

// drainTime is how long clients have to read their last replies.
const drainTime = 5 * time.Second

// newExport serves a volume at its socket until it is stopped or the volume fails.
func (m *Manager) newExport(v *volume) (*export, error) {
	path := m.socketOf(v.id)
	l, err := m.listen(v.id)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(m.life)
	e := &export{Export: Export{Socket: path, Name: string(v.id), Size: v.size.Load()}, stop: stop, done: make(chan struct{})}
	e.server = nbd.New(nbd.Config{
		Exports: func() []nbd.Export {
			e := nbd.Export{Name: string(v.id), Description: "volume " + string(v.id), Device: exclusive{device{v}}}
			same := e
			same.Name = "" // for clients that name no export
			return []nbd.Export{e, same}
		},
		Log: v.slog, MultiConn: true, Drain: drainTime,
	})
	m.work.Go(func() {
		defer stop()
		select {
		case <-v.dead: // further requests are refused
		case <-ctx.Done():
		}
	})
	m.work.Go(func() {
		defer close(e.done)
		if err := e.server.Run(ctx, l); err != nil {
			v.slog.Error("export ended", "cause", err)
		}
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			v.slog.Warn("cannot remove socket", "cause", err)
		}
	})
	return e, nil
}

// idle waits until no client is connected.
func (e *export) idle(ctx context.Context) error { return e.server.Idle(ctx) }

// unexport ends the export or the hub, if there is one.
func (o *opened) unexport() {
	if h := o.hub.Swap(nil); h != nil {
		h.close()
	}
	if o.export != nil {
		o.export.stop()
		<-o.export.done
		o.export = nil
	}
	o.served.Store(false)
}

func (o *opened) serves() bool { return o.served.Load() }
