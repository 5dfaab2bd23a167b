package s3import

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"

	"hive/awsd/protocol"
	"hive/fsm"
	"hive/node/internal/httpjson"
	"hive/s3"
)

const (
	routePrefix = "/v1/s3/import/"
	// Route is the Receiver's pattern on the admin socket.
	Route = "POST " + routePrefix + "{call}"
)

// request is the body of a call. In "put", the object's content follows it directly.
type request struct {
	Account fsm.AccountID
	Bucket  fsm.BucketName
	Source  s3.ImportSource `json:",omitzero"`
	Config  s3.ImportConfig `json:",omitzero"`
	Query   s3.ImportQuery  `json:",omitzero"`
	Object  s3.ImportObject `json:",omitzero"`
}

const maxRequest = 4 << 20 // bytes, without the content

type response struct {
	Error   *problem      `json:",omitempty"`
	Page    s3.ImportPage `json:",omitzero"`
	Changed bool          `json:",omitempty"`
	SHA256  []byte        `json:",omitempty"`
}

// Receiver is the daemon's side of an import.
type Receiver struct {
	S3    func() (*s3.Service, error)
	Audit func(context.Context, fsm.AccountID, fsm.BucketName, func(context.Context) error) error
	Log   *slog.Logger
}

func (rc *Receiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	out, err := rc.serve(r)
	if err != nil {
		out = response{Error: &problem{severityInHive(err), err.Error()}}
	}
	httpjson.Write(w, rc.Log, out)
}

func (rc *Receiver) serve(r *http.Request) (out response, err error) {
	var in request
	decoder := json.NewDecoder(io.LimitReader(r.Body, maxRequest))
	if err := decoder.Decode(&in); err != nil {
		return out, err
	}
	service, err := rc.S3()
	if err != nil {
		return out, &problem{transient, err.Error()}
	}
	ctx, bucket := r.Context(), service.Import(in.Account, in.Bucket)
	switch call := r.PathValue("call"); call {
	case "check":
		err = bucket.Check(ctx, in.Source)
	case "create":
		err = rc.Audit(ctx, in.Account, in.Bucket, func(ctx context.Context) error { return bucket.Create(ctx, in.Source) })
	case "configure":
		err = rc.Audit(ctx, in.Account, in.Bucket, func(ctx context.Context) error {
			return bucket.Configure(ctx, in.Config)
		})
	case "versions":
		out.Page, err = bucket.Versions(ctx, in.Query)
	case "put":
		err = bucket.Put(ctx, in.Object, io.MultiReader(decoder.Buffered(), r.Body))
	case "update":
		out.Changed, err = bucket.Update(ctx, in.Object)
	case "delete":
		err = bucket.Delete(ctx, in.Object.ImportVersion)
	case "hash":
		sum := sha256.New()
		err = bucket.Read(ctx, in.Object.ImportVersion, sum)
		out.SHA256 = sum.Sum(nil)
	default:
		err = fmt.Errorf("unknown call %q: restart the daemon with the installed version", call)
	}
	return out, err
}

func severityInHive(err error) severity {
	switch e, ok := errors.AsType[*protocol.Error](err); {
	case errors.Is(err, s3.ErrChangedHere), errors.Is(err, s3.ErrLockedHere):
		return skipped
	case ok && (e.Code == "QuotaExceeded" || e.Code == "NoSuchBucket"):
		return fatal
	case ok && e.Status >= 500 && e.Status != http.StatusNotImplemented:
		return transient
	}
	return severityOf(err)
}
