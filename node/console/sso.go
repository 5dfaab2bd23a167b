package console

import (
	"context"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"hive/awsd/auth/principal"
)

const (
	// SSORedirectPath is the page to which the provider returns. That page posts the code from the console's own origin,
	// so no request needs an exception from SameSite=Strict or fromHere.
	SSORedirectPath = "/sign-in"
	// SSOFlowLife is the time that a user has to authenticate and choose a role.
	SSOFlowLife = 10 * time.Minute

	flowCookie = "__Host-hive-sso"
)

// SSO runs OpenID Connect's authorization code flow. sso.Service implements it.
type SSO interface {
	Enabled() bool
	// Begin returns the provider's sign-in URL and the flow's cookie.
	Begin(ctx context.Context, redirectURI string) (url, cookie string, err error)
	// Finish redeems Code and State.
	Finish(context.Context, SSORequest) (SSORoles, error)
	// Assume redeems Ticket for credentials of Role.
	Assume(context.Context, SSORequest) (*types.Credentials, error)
}

// SSORequest is a step of a sign-in.
type SSORequest struct {
	Code, State  string
	Ticket, Role string

	Flow string           `json:"-"` // the cookie
	From principal.Caller `json:"-"`
}

// SSORoles has the ARNs of the roles that an authenticated user can choose from.
type SSORoles struct {
	User   string   `json:"user"`
	Roles  []string `json:"roles"`
	Ticket string   `json:"ticket"`
}

func (s *Server) describeSSO(w http.ResponseWriter, _ *http.Request) {
	answer(w, map[string]bool{"enabled": s.cfg.SSO.Enabled()})
}

// ssoStep decodes the request of a step and reports its error.
func (s *Server) ssoStep(step func(http.ResponseWriter, *http.Request, SSORequest) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		in := SSORequest{From: principal.Caller{Region: s.cfg.About.Region}}
		if !readSignIn(w, r, &in) {
			return
		}
		describe(&in.From, r)
		if cookie, err := r.Cookie(flowCookie); err == nil {
			in.Flow = cookie.Value
		}
		if err := step(w, r, in); err != nil {
			s.fault(w, err)
		}
	}
}

// beginSSO returns to the host that the browser uses, which has the cookie. The provider accepts only registered ones.
func (s *Server) beginSSO(w http.ResponseWriter, r *http.Request, _ SSORequest) error {
	url, flow, err := s.cfg.SSO.Begin(r.Context(), "https://"+r.Host+SSORedirectPath)
	if err != nil {
		return err
	}
	setFlow(w, flow, int(SSOFlowLife.Seconds()))
	answer(w, map[string]string{"url": url})
	return nil
}

func (s *Server) finishSSO(w http.ResponseWriter, r *http.Request, in SSORequest) error {
	roles, err := s.cfg.SSO.Finish(r.Context(), in)
	if err != nil {
		return err
	}
	answer(w, roles)
	return nil
}

func (s *Server) assumeSSORole(w http.ResponseWriter, r *http.Request, in SSORequest) error {
	keys, err := s.cfg.SSO.Assume(r.Context(), in)
	if err != nil {
		return err
	}
	setFlow(w, "", -1)
	s.signInWith(w, r, SignIn{
		AccessKey: *keys.AccessKeyId, Secret: *keys.SecretAccessKey, SessionToken: *keys.SessionToken,
	})
	return nil
}

func setFlow(w http.ResponseWriter, value string, maxAge int) {
	http.SetCookie(w, &http.Cookie{
		Name: flowCookie, Value: value, Path: "/", MaxAge: maxAge, Secure: true, HttpOnly: true,
		SameSite: http.SameSiteStrictMode,
	})
}
