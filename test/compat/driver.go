package compat

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"reflect"
	"strings"
	"sync"
	"time"
)

// Driver sends calls through a client library in another, long-lived process. It is safe for concurrent use, but
// sends one call at a time.
//
// The process reads one JSON object per line, {endpoint, region, id, secret, token, service, package, op, params}. In params,
// {"$blob": BASE64}, {"$time": RFC3339} and {"$file": PATH} stand for the language's bytes, time and file stream. It
// replies with one line: {answer}, {refused: {status, code, message}}, {invalid: TEXT} if the library's own validation
// rejects the input, or {failed: TEXT}.
type Driver struct {
	name   string
	cmd    *exec.Cmd
	stderr bytes.Buffer // may be read after wait
	wait   func() error

	mu  sync.Mutex // guards the fields below; held during a call
	in  io.WriteCloser
	out *bufio.Scanner
}

// Environ returns the environment for a client process, without this host's AWS configuration, proxies and instance
// metadata.
func Environ() []string {
	var env []string
	for _, e := range os.Environ() {
		name, _, _ := strings.Cut(strings.ToUpper(e), "=")
		if !strings.HasPrefix(name, "AWS_") && !strings.HasPrefix(name, "PYTHON") && !strings.HasSuffix(name, "_PROXY") {
			env = append(env, e)
		}
	}
	return append(env,
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=/dev/null")
}

// StartDriver starts a process with env added to Environ. name appears in errors.
func StartDriver(name string, env []string, argv ...string) (*Driver, error) {
	d := &Driver{name: name, cmd: exec.Command(argv[0], argv[1:]...)}
	d.cmd.Env, d.cmd.Stderr = append(Environ(), env...), &d.stderr
	out, err := d.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if d.in, err = d.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := d.cmd.Start(); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	d.wait = sync.OnceValue(d.cmd.Wait)
	d.out = bufio.NewScanner(out)
	d.out.Buffer(nil, 64<<20)
	return d, nil
}

// Close ends the process.
func (d *Driver) Close() error {
	if err := errors.Join(d.in.Close(), d.wait()); err != nil {
		return fmt.Errorf("%s: %w\n%s", d.name, err, d.stderr.String())
	}
	return nil
}

// Do implements Client.
func (d *Driver) Do(ctx context.Context, c Call) (map[string]any, error) {
	op, err := operationOf(c.Service, c.Op)
	if err != nil {
		return nil, err
	}
	return d.send(ctx, c, tagged(c.Params, op.in))
}

// Upload stores an object with the library's managed upload, which splits large bodies into parts. c has the
// parameters Bucket, Key and Body, which is a file.
func (d *Driver) Upload(ctx context.Context, c Call) error {
	c.Service, c.Op = "s3", "Upload"
	op, err := operationOf(c.Service, "PutObject")
	if err != nil {
		return err
	}
	_, err = d.send(ctx, c, tagged(c.Params, op.in))
	return err
}

// tagged marks the values in an input of type t for which JSON has no type.
func tagged(v any, t reflect.Type) any {
	t = shapeOf(t)
	switch x := v.(type) {
	case *os.File:
		return map[string]string{"$file": x.Name()}
	case string:
		switch t {
		case reflect.TypeFor[[]byte]():
			return map[string]string{"$blob": x}
		case reflect.TypeFor[time.Time]():
			return map[string]string{"$time": x}
		}
	case []any:
		out := make([]any, len(x))
		for i := range x {
			out[i] = tagged(x[i], t.Elem())
		}
		return out
	case map[string]any:
		out := map[string]any{}
		for name, value := range x {
			if of, ok := memberOf(t, name); ok {
				value = tagged(value, of)
			}
			out[name] = value
		}
		return out
	}
	return v
}

func (d *Driver) send(ctx context.Context, c Call, params any) (map[string]any, error) {
	line, err := json.Marshal(map[string]any{
		"endpoint": c.Endpoint, "region": c.Region, "id": c.As.ID, "secret": c.As.Secret, "token": c.As.Token,
		"service": clientName(c.Service), "op": c.Op, "params": params,
		"package": path.Base(services()[c.Service].sdk.Elem().PkgPath()),
	})
	if err != nil {
		return nil, err
	}
	raw, err := d.exchange(ctx, line)
	if err != nil {
		return nil, err
	}
	var reply struct {
		Answer          map[string]any
		Refused         *Refusal
		Invalid, Failed string
	}
	dec := json.NewDecoder(strings.NewReader(raw))
	dec.UseNumber()
	if err := dec.Decode(&reply); err != nil {
		return nil, fmt.Errorf("%s replies %.500q: %w", d.name, raw, err)
	}
	switch {
	case reply.Refused != nil:
		return nil, reply.Refused
	case reply.Invalid != "":
		return nil, fmt.Errorf("%s: %w: %s", d.name, ErrNotSent, reply.Invalid)
	case reply.Answer == nil:
		return nil, fmt.Errorf("%s: %s", d.name, reply.Failed)
	}
	return reply.Answer, nil
}

// callLimit ends a process whose call hangs. Some libraries have no timeout by default.
const callLimit = 3 * time.Minute

func (d *Driver) exchange(ctx context.Context, line []byte) (string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return "", err
	}
	watchdog := time.AfterFunc(callLimit, func() { _ = d.cmd.Process.Kill() }) // wait reports how it ended
	defer watchdog.Stop()
	_, err := d.in.Write(append(line, '\n'))
	if err == nil && d.out.Scan() {
		return d.out.Text(), nil
	}
	err = errors.Join(err, d.out.Err(), d.wait())
	return "", fmt.Errorf("%s has exited: %w\n%s", d.name, err, d.stderr.String())
}
