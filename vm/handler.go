package vm

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"hive/fsm"
)

// consoleTime is the header with the time at which the console was last read, in Unix ms. 0 means that nothing was
// printed.
const consoleTime = "Hive-Console-Time"

// Handler serves the other nodes. GET /instance/{id}/console returns the instance's raw console, and GET /instance/{id}/screen a picture of its
// screen. The answer is 404 if this node has no such instance, and 409 if it has no screen now.
func (a *Agent) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /instance/{id}/console", func(w http.ResponseWriter, r *http.Request) {
		text, at, err := a.Console(r.Context(), fsm.InstanceID(r.PathValue("id")))
		if err != nil {
			refuse(w, err)
			return
		}
		ms := int64(0)
		if !at.IsZero() {
			ms = at.UnixMilli()
		}
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set(consoleTime, strconv.FormatInt(ms, 10))
		if _, err := w.Write(text); err != nil {
			a.cfg.Log.Debug("cannot send console output", "err", err) // the client has gone
		}
	})
	mux.HandleFunc("GET /instance/{id}/screen", func(w http.ResponseWriter, r *http.Request) {
		picture, err := a.Screenshot(r.Context(), fsm.InstanceID(r.PathValue("id")), r.URL.Query().Has("wake"))
		if err != nil {
			refuse(w, err)
			return
		}
		w.Header().Set("Content-Type", "image/jpeg")
		if _, err := w.Write(picture); err != nil {
			a.cfg.Log.Debug("cannot send screenshot", "err", err) // the client has gone
		}
	})
	mux.HandleFunc("POST /instance/{id}/move", a.handleMove)
	mux.HandleFunc("POST /instance/{id}/freeze", a.handleFreeze)
	a.handleArrivals(mux)
	a.handleDiagnostics(mux)
	return mux
}

// moveReport is a line of the answer to a move. The last one has Done or Error.
type moveReport struct {
	Moving
	Done      bool   `json:"done,omitempty"`
	Error     string `json:"error,omitempty"`
	Immovable bool   `json:"immovable,omitempty"` // Error is an ErrImmovable
}

// handleMove calls Move and reports its progress. The request has the node and what it can promise.
func (a *Agent) handleMove(w http.ResponseWriter, r *http.Request) {
	var to fsm.NodeCapacity
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxArrival)).Decode(&to); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	flush := http.NewResponseController(w)
	say := func(report moveReport) {
		if err := errors.Join(json.NewEncoder(w).Encode(report), flush.Flush()); err != nil {
			a.cfg.Log.Debug("cannot send migration progress", "err", err) // the client has gone
		}
	}
	out, err := a.Move(r.Context(), fsm.InstanceID(r.PathValue("id")), to, func(m Moving) { say(moveReport{Moving: m}) })
	last := moveReport{Moving: out, Done: err == nil, Immovable: errors.Is(err, ErrImmovable)}
	if err != nil {
		last.Error = err.Error()
	}
	say(last)
}

// AskToMove calls Agent.Move on another node. base is the scheme and host of that node's agent.
func AskToMove(ctx context.Context, client *http.Client, base string, id fsm.InstanceID, to fsm.NodeCapacity, tell func(Moving)) (Moving, error) {
	body, err := json.Marshal(to)
	if err != nil {
		return Moving{}, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, base+"/instance/"+string(id)+"/move", bytes.NewReader(body))
	if err != nil {
		return Moving{}, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return Moving{}, err
	}
	defer resp.Body.Close() //nolint:errcheck // only read
	if resp.StatusCode != http.StatusOK {
		return Moving{}, fmt.Errorf("%s: %s", base, resp.Status)
	}
	for lines := json.NewDecoder(resp.Body); ; {
		var m moveReport
		if err := lines.Decode(&m); err != nil {
			return Moving{}, fmt.Errorf("%s did not report the result of the migration: %w", base, err)
		}
		switch {
		case m.Immovable:
			return m.Moving, fmt.Errorf("%w%s", ErrImmovable, strings.TrimPrefix(m.Error, ErrImmovable.Error()))
		case m.Error != "":
			return m.Moving, errors.New(m.Error)
		case m.Done:
			return m.Moving, nil
		}
		tell(m.Moving)
	}
}

// handleArrivals serves nodes whose guests move here. They POST an offer to /instance/{id}/arrival, the new generations of the volumes to
// …/arrival/volumes, and what the guest has printed to …/arrival/console. DELETE calls the move off. The answer is 409 if the guest cannot go on
// here. POST …/arrival/resume confirms that the guest runs here.
func (a *Agent) handleArrivals(mux *http.ServeMux) {
	mux.HandleFunc("POST /instance/{id}/arrival", arrivalCall(a, (*guest).arrive))
	mux.HandleFunc("POST /instance/{id}/arrival/volumes", arrivalCall(a, nothing((*guest).openArrived)))
	mux.HandleFunc("POST /instance/{id}/arrival/console", arrivalCall(a, nothing((*guest).keepEarlier)))
	mux.HandleFunc("POST /instance/{id}/arrival/resume", arrivalCall(a, nothing((*guest).resumeArrived)))
	mux.HandleFunc("DELETE /instance/{id}/arrival", arrivalCall(a, (*guest).cancelArrival))
}

// maxArrival bounds what another node may send at once.
const maxArrival = 1 << 20

// nothing adds an empty answer to what has none.
func nothing[In any](do func(*guest, context.Context, In) error) func(*guest, context.Context, In) (any, error) {
	return func(g *guest, ctx context.Context, in In) (any, error) { return nil, do(g, ctx, in) }
}

// arrivalCall returns the handler of a request that the guest's goroutine answers.
func arrivalCall[In, Out any](a *Agent, do func(*guest, context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var body In
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxArrival)).Decode(&body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		var out Out
		err = a.ask(r.Context(), fsm.InstanceID(r.PathValue("id")), func(ctx context.Context, g *guest) (err error) {
			out, err = do(g, ctx, body)
			return err
		})
		if err != nil {
			refuse(w, err)
			return
		}
		if err := json.NewEncoder(w).Encode(out); err != nil {
			a.cfg.Log.Debug("cannot send migration response", "err", err) // the other node has gone
		}
	}
}

func refuse(w http.ResponseWriter, err error) {
	status := http.StatusInternalServerError
	switch {
	case errors.Is(err, ErrNotHere):
		status = http.StatusNotFound
	case errors.Is(err, ErrNotRunning) || errors.Is(err, ErrNoScreen) || errors.Is(err, ErrImmovable):
		status = http.StatusConflict
	}
	http.Error(w, err.Error(), status)
}

// FetchConsole calls Agent.Console on another node. base is the scheme and host of that node's agent.
func FetchConsole(ctx context.Context, client *http.Client, base string, id fsm.InstanceID) ([]byte, time.Time, error) {
	text, header, err := fetch(ctx, client, base+"/instance/"+string(id)+"/console", ConsoleBytes)
	if err != nil {
		return nil, time.Time{}, err
	}
	ms, err := strconv.ParseInt(header.Get(consoleTime), 10, 64)
	if err != nil || ms == 0 {
		return text, time.Time{}, err
	}
	return text, time.UnixMilli(ms), nil
}

// FetchScreenshot calls Agent.Screenshot on another node. The error is ErrNoScreen for each reason why the instance has none.
func FetchScreenshot(ctx context.Context, client *http.Client, base string, id fsm.InstanceID, wake bool) ([]byte, error) {
	url := base + "/instance/" + string(id) + "/screen"
	if wake {
		url += "?wake"
	}
	picture, _, err := fetch(ctx, client, url, 4*maxPixels)
	return picture, err
}

// fetch asks another node's Handler. It returns at most limit bytes.
func fetch(ctx context.Context, client *http.Client, url string, limit int64) ([]byte, http.Header, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close() //nolint:errcheck // only read
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit))
	if err != nil {
		return nil, nil, err
	}
	switch resp.StatusCode {
	case http.StatusOK:
		return body, resp.Header, nil
	case http.StatusNotFound:
		err = ErrNotHere
	case http.StatusConflict:
		err = ErrNoScreen
	default:
		err = errors.New(resp.Status)
	}
	return nil, nil, fmt.Errorf("%s: %w: %s", url, err, body)
}
