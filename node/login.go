package node

import (
	"net/http"

	"hive/internal/login"
	"hive/node/internal/httpjson"
)

// serveLogin tells `hive login` what a profile needs. None of it is secret.
func (n *Node) serveLogin(w http.ResponseWriter, _ *http.Request) {
	httpjson.Write(w, n.log, login.Info{Region: n.cfg.Region, CA: string(n.identity.CA())})
}
