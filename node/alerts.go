package node

import (
	"context"
	"errors"
	"net/http"

	"hive/node/admin"
	"hive/node/alert"
	"hive/service/cloudwatch/points"
)

func (d *daemon) newAlerts() *alert.Manager {
	d.notify.mail.Server = d.mailServer
	return alert.New(alert.Config{
		Node: d.cfg.Node, Dir: d.dir, Control: failFast{d.control}, Sealer: d.box,
		Status:      func(ctx context.Context) (admin.Status, error) { return d.operator.Status(ctx, true) },
		LocalStatus: func(ctx context.Context) (admin.Status, error) { return d.operator.LocalStatus(ctx) },
		Peers:       d.port.Client(), Outside: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true},
		Mail: &d.notify.mail, PutMetrics: d.putClusterMetrics, Clock: d.clock.Now, Log: d.log,
	})
}

// putClusterMetrics publishes counts in the CloudWatch of the operators' account.
func (d *daemon) putClusterMetrics(ctx context.Context, counts map[string]int) error {
	account, err := d.operator.FirstAccount()
	if err != nil {
		return err
	}
	var all []points.Point
	for name, count := range counts {
		n := float64(count)
		all = append(all, points.Point{
			Series: points.Series{Account: string(account), Namespace: "Hive/Cluster", Name: name},
			Unit:   "Count", Time: d.clock.Now().Unix(), Set: points.Set{Count: 1, Sum: n, Min: n, Max: n},
		})
	}
	if err := d.points.Put(ctx, all); !errors.Is(err, points.ErrOneCopy) && !errors.Is(err, points.ErrClosed) {
		return err
	}
	return nil
}
