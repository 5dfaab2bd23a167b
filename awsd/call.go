package awsd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"strings"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/awsd/sigv4"
)

// maxCall is the number of bytes of a call's input. Bodies of other requests have the same limit.
const maxCall = 1 << 20

// controlName is the name of S3 Control in the path of a call. Its requests are signed for S3, so it has no signing name.
const controlName = "s3control"

// Calls answers POST /SERVICE/OPERATION for programs that are part of Hive. Input and output are JSON documents with the names of the
// SDK, for all services alike; see protocol.ReadCall. The function as returns the caller, who has signed in elsewhere. A call passes the
// same limits, permissions and audit trail as a signed request.
//
// POST /SERVICE/OPERATION/check only checks the caller's permissions for that input, and answers {}.
//
// The answer to a refused call is {"Code":…,"Message":…,"RequestId":…}.
func (s *Server) Calls(as func(context.Context) (principal.Caller, error)) http.Handler {
	f := s.newFront(nil)
	f.as = as
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		x := f.begin(w, r)
		x.called = true
		defer x.end()
		if err := x.answerCall(&x.request); err != nil {
			x.fail(&x.request, err)
		}
	})
}

func (x *exchange) answerCall(r *http.Request) error {
	service, name, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	name, checkOnly := strings.CutSuffix(name, "/check")
	known := x.chooseByName(service)
	x.setID()
	if !known || r.Method != http.MethodPost {
		return protocol.Errorf(http.StatusNotFound, "UnknownOperationException", "No operation matches this method and path.")
	}
	if err := x.Ready(); err != nil {
		return x.service.API.Service.Unavailable
	}
	caller, err := x.as(r.Context())
	if err != nil {
		return err
	}
	x.admit(&caller, r, &sigv4.Claim{})
	x.steps.Verify = x.lap()
	op := x.service.API.Operation(name)
	if op == nil {
		return x.service.API.Service.Unsupported(name)
	}
	x.op = op.Name
	handler, err := x.handler(op)
	if err != nil {
		return err
	}
	if err := x.service.API.Callable(op); err != nil {
		return err
	}
	doc, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, maxCall))
	if long := (*http.MaxBytesError)(nil); errors.As(err, &long) {
		return protocol.Errorf(http.StatusRequestEntityTooLarge, "RequestEntityTooLarge", "The request is larger than %d bytes.", maxCall)
	}
	if err != nil {
		return err
	}
	input, err := x.service.API.ReadCall(op, doc)
	if err != nil {
		return err
	}
	if checkOnly {
		return x.answerCheck(r.Context(), op, input)
	}
	x.tellBucket(input)
	output, err := x.carryOut(r.Context(), op, handler, input)
	if err != nil {
		return err
	}
	answer, err := x.service.API.WriteCall(op, output)
	if err != nil {
		return err
	}
	x.sendJSON(http.StatusOK, answer)
	return nil
}

// answerCheck authorizes a call without running it. A denial is audited like that of the call itself, so that checks
// are no way to probe permissions unnoticed.
func (x *exchange) answerCheck(ctx context.Context, op *protocol.Operation, input any) error {
	if err := x.service.API.Validate(op, input); err != nil {
		return err
	}
	c := &protocol.Call{
		Service: x.service.API.Service, Op: op.Name, Caller: x.caller, Input: input,
		Access: x.service.access(x.caller, op.Name, input),
	}
	if c.Err = x.authorize(ctx, c); c.Err != nil {
		_, end := x.Audit(ctx, c)
		end()
		return c.Err
	}
	x.sendJSON(http.StatusOK, []byte("{}"))
	return nil
}

// chooseByName sets the service of a call. An unknown one is answered in the words of another.
func (x *exchange) chooseByName(name string) bool {
	if name == controlName {
		if s3 := x.services["s3"]; s3 != nil && s3.Control != nil {
			x.service = s3.Control
			return true
		}
	}
	svc := x.services[name]
	x.service = cmp.Or(svc, x.fallback)
	return svc != nil
}

// tellBucket notes for the access log which object a call is about.
func (x *exchange) tellBucket(input any) {
	if !x.service.API.Service.Objects {
		return
	}
	in := reflect.ValueOf(input).Elem()
	for name, to := range map[string]*string{"Bucket": &x.bucket, "Key": &x.key} {
		if have := member(in, name); have != nil && *have != nil {
			*to = **have
		}
	}
}

// sendRefusal answers a refused call.
func (x *exchange) sendRefusal(refusal *protocol.Error) {
	said := map[string]string{}
	for _, f := range refusal.Fields {
		said[f.Name] = f.Value
	}
	said["Code"], said["Message"], said["RequestId"] = refusal.Code, refusal.Message, x.id
	doc, err := json.Marshal(said)
	if err != nil { // which strings never give
		doc = []byte("{}")
	}
	x.sendJSON(cmp.Or(refusal.Status, http.StatusInternalServerError), doc)
}

func (x *exchange) sendJSON(status int, doc []byte) {
	h := x.answer.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	x.answer.WriteHeader(status)
	_, _ = x.answer.Write(doc) // a client that has gone needs no answer
}
