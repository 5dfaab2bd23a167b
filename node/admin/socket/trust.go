package socket

import (
	"context"
	"net/http"

	"hive/node/admin"
)

// trustCalls returns the operations on the endpoint certificate and on single sign-on.
func (d *door) trustCalls() map[string]func(*http.Request) (any, error) {
	return map[string]func(*http.Request) (any, error){
		"GET /v1/certificate":         withoutInput(d.Certificates),
		"PUT /v1/certificate":         withInput(d.ImportCertificate),
		"DELETE /v1/certificate":      withoutInput(d.RemoveCertificate),
		"PUT /v1/certificate/acme":    withInput(d.EnableACME),
		"DELETE /v1/certificate/acme": withoutInput(d.DisableACME),
		"POST /v1/certificate/renew":  withoutInput(d.RenewCertificate),

		"GET /v1/sso":           withoutInput(d.SSO),
		"PUT /v1/sso":           withInput(d.ConfigureSSO),
		"DELETE /v1/sso":        withoutInput(d.DisableSSO),
		"POST /v1/sso/mappings": withInput(d.MapGroup),
		"DELETE /v1/sso/mappings": func(r *http.Request) (any, error) {
			get := r.URL.Query().Get
			return d.UnmapGroup(r.Context(), admin.SSOMapping{Group: get("group"), Account: get("account"), Role: get("role")})
		},
	}
}

func withoutInput[Out any](call func(context.Context) (Out, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) { return call(r.Context()) }
}

// withInput decodes a body of at most 1 MiB for call.
func withInput[In, Out any](call func(context.Context, In) (Out, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		r.Body = http.MaxBytesReader(nil, r.Body, 1<<20)
		return withBody(func(r *http.Request, in In) (any, error) { return call(r.Context(), in) })(r)
	}
}
