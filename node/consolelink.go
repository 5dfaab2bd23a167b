package node

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/console"
	"hive/node/internal/httpjson"
)

const redeemLinkPath = "/console/link"

// newConsoleLink returns a sign-in link. One for the endpoint names this node, which alone knows the secret.
func (d *daemon) newConsoleLink(server *console.Server) admin.ConsoleLink {
	secret, until := server.NewLink()
	public, own := d.consoleURL(), d.ownURL(cluster.ConsolePort)
	out := admin.ConsoleLink{URL: public + "/", Link: own + "/sign-in#" + secret, Until: until}
	if public != own {
		out.NodeLink, out.Link = out.Link, public+"/sign-in#"+secret+"."+string(d.cfg.Node)
	}
	return out
}

// redeemLink uses up a sign-in link at the node that issued it.
func (d *daemon) redeemLink(ctx context.Context, issuer, secret string) (valid bool, err error) {
	members, err := d.keptMembers()
	if !slices.ContainsFunc(members, func(m fsm.Member) bool { return string(m.ID) == issuer }) {
		return false, err
	}
	err = httpjson.Post(ctx, d.port.Client(), "https://"+issuer+redeemLinkPath, secret, &valid)
	return valid, err
}

func (d *daemon) serveRedeemLink(w http.ResponseWriter, r *http.Request) {
	var secret string
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<10)).Decode(&secret)
	server := d.web.server.Load()
	httpjson.Write(w, d.log, err == nil && server != nil && server.UseLink(secret))
}
