package console

import (
	"errors"
	"net/http"

	"hive/awsd/auth/policy"
)

// policyKinds are the kinds of policy that an editor checks, by their names in requests.
var policyKinds = map[string]policy.Kind{ //nolint:gochecknoglobals // a table, never written
	"identity": policy.Managed, "trust": policy.Trust, "resource": policy.Resource, "key": policy.Key, "endpoint": policy.Endpoint,
}

// checkPolicy tells whether a policy can be used. The answer is {"Problem":""} if it can.
func checkPolicy(w http.ResponseWriter, r *http.Request) {
	var in struct{ Kind, Document string }
	if !read(w, r, &in) {
		return
	}
	kind, ok := policyKinds[in.Kind]
	if !ok {
		refuse(w, http.StatusBadRequest, "BadRequest", "Unknown policy type.")
		return
	}
	var out struct{ Problem, Value string }
	_, err := policy.Parse([]byte(in.Document), kind)
	if bad := (*policy.MalformedError)(nil); errors.As(err, &bad) {
		out.Problem, out.Value = bad.Message, bad.Detail
	} else if err != nil {
		out.Problem = err.Error()
	}
	answer(w, out)
}
