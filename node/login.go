package node

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"strings"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/login"
	"hive/internal/pki"
	"hive/node/internal/httpjson"
)

// loginHandler serves `hive login`.
func (n *Node) loginHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+login.InfoPath, n.serveLoginInfo)
	mux.HandleFunc("GET "+login.RolesPath, n.serveLoginRoles)
	return mux
}

// serveLoginInfo returns what a profile needs. None of it is secret.
func (n *Node) serveLoginInfo(w http.ResponseWriter, _ *http.Request) {
	info := login.Info{Region: n.cfg.Region, CA: string(n.identity.CA())}
	err := n.control.View(func(v *fsm.View) error {
		if cert, ok := fsm.EndpointCertificates.Get(v, fsm.Singleton); ok {
			info.CA += pki.Encode(cert.Root)
		}
		if p, _ := fsm.SSOProviders.Get(v, fsm.Singleton); p.CLIClientID != "" {
			info.SSO = &login.Provider{
				Issuer: p.Issuer, ClientID: p.CLIClientID, ClientSecret: p.CLISecret, Scopes: p.Scopes, CA: p.CA,
				GroupsClaim: p.GroupsClaim,
			}
		}
		return nil
	})
	n.answerLogin(w, info, err)
}

func (n *Node) serveLoginRoles(w http.ResponseWriter, r *http.Request) {
	from := principal.Caller{UserAgent: r.UserAgent()}
	if remote, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		from.SourceIP = remote.Addr().String()
	}
	roles, err := n.who.sso.Roles(r.Context(), from, strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
	n.answerLogin(w, login.Roles{ARNs: roles}, err)
}

func (n *Node) answerLogin(w http.ResponseWriter, out any, err error) {
	w.Header().Set("Cache-Control", "no-store")
	switch refusal, refused := errors.AsType[*protocol.Error](err); {
	case refused:
		httpjson.Error(w, n.log, refusal.Status, errors.New(refusal.Message))
	case err != nil:
		n.log.Warn("login request failed", "err", err)
		httpjson.Error(w, n.log, http.StatusServiceUnavailable, errors.New("the cluster is unavailable: try again shortly"))
	default:
		httpjson.Write(w, n.log, out)
	}
}

// auditDeniedSignIn records a refused user. One who belongs to no account appears in the operators' trail.
func (n *Node) auditDeniedSignIn(ctx context.Context, c *principal.Caller, why string) {
	if c.Account == "" {
		first, err := n.operator.FirstAccount()
		if err != nil {
			n.log.Warn("cannot record a failed sign-in", "user", c.UserName, "err", err)
			return
		}
		c.Account = string(first)
	}
	n.trail.SignedIn(ctx, c, why)
}
