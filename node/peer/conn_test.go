package peer

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"hive/fsm"
	"hive/node/cluster"
)

// pair returns both ends of a connection, and the TCP connections below them.
func pair(t *testing.T) (client, server *Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	config := &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{certificate(t)}, SessionTicketsDisabled: true}
	accepted := make(chan *Conn, 1)
	go func() {
		defer close(accepted)
		raw, err := l.Accept()
		if err != nil {
			t.Error(err)
			return
		}
		accepted <- handshake(t, raw, config, false)
	}()
	raw, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	client = handshake(t, raw, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true}, true)
	if server = <-accepted; client == nil || server == nil {
		t.FailNow()
	}
	t.Cleanup(func() { client.Close(); server.Close() })
	return client, server
}

func handshake(t *testing.T, raw net.Conn, config *tls.Config, client bool) *Conn {
	under := &wholeRecords{Conn: raw}
	conn := tls.Server(under, config)
	if client {
		conn = tls.Client(under, config)
	}
	if err := conn.HandshakeContext(t.Context()); err != nil {
		t.Error(err)
		return nil
	}
	c, err := newConn(raw, conn, client)
	if err != nil {
		t.Error(err)
	}
	return c
}

func certificate(t *testing.T) tls.Certificate {
	t.Helper()
	ca, err := cluster.NewAuthority("c-01234567", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	key, err := cluster.NewNodeKey()
	if err != nil {
		t.Fatal(err)
	}
	spki, _, err := cluster.PublicKey(key)
	if err != nil {
		t.Fatal(err)
	}
	public, err := x509.ParsePKIXPublicKey(spki)
	if err != nil {
		t.Fatal(err)
	}
	pem, err := ca.Issue("n-a", public, cluster.CertNames("n-a"), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	cert, err := cluster.Chain(pem, key, ca.PEM())
	if err != nil {
		t.Fatal(err)
	}
	return cert
}

// rootsOf returns the authority at the end of a chain.
func rootsOf(t *testing.T, cert tls.Certificate) *x509.CertPool {
	t.Helper()
	ca, err := x509.ParseCertificate(cert.Certificate[len(cert.Certificate)-1])
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca)
	return roots
}

func TestBytesArriveInOrderWhateverTheirParts(t *testing.T) {
	client, server := pair(t)
	random := rand.New(rand.NewPCG(1, 2))
	data := make([]byte, 3<<20)
	for i := range data {
		data[i] = byte(random.Uint32())
	}
	go func() {
		for rest := data; len(rest) > 0; {
			n := min(len(rest), 1+random.IntN(200<<random.IntN(11)))
			if _, err := client.send(rest[:n/3], rest[n/3:n]); err != nil {
				t.Error(err)
				return
			}
			rest = rest[n:]
		}
		if err := client.CloseWrite(); err != nil {
			t.Error(err)
		}
	}()
	sizes := rand.New(rand.NewPCG(3, 4))
	var got []byte
	for buf := make([]byte, 200<<10); ; {
		n, err := server.Read(buf[:1+sizes.IntN(200<<sizes.IntN(11))])
		got = append(got, buf[:n]...)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatalf("after %d bytes: %v", len(got), err)
		}
	}
	if !bytes.Equal(got, data) {
		t.Errorf("%d bytes arrived of %d, or others", len(got), len(data))
	}
	if _, err := server.Write([]byte("still open")); err != nil {
		t.Errorf("the other direction after CloseWrite: %v", err)
	}
	if _, err := io.ReadFull(client, got[:10]); err != nil || string(got[:10]) != "still open" {
		t.Errorf("%q %v", got[:10], err)
	}
}

// halves passes on a record in two halves, the second when it is told.
type halves struct {
	net.Conn
	rest chan struct{}
}

func (h *halves) Write(p []byte) (int, error) {
	n, err := h.Conn.Write(p[:len(p)/2])
	if err != nil {
		return n, err
	}
	<-h.rest
	m, err := h.Conn.Write(p[len(p)/2:])
	return n + m, err
}

func TestADeadlineLosesNoBytes(t *testing.T) {
	client, server := pair(t)
	half := &halves{client.Conn, make(chan struct{})}
	client.Conn = half
	data := bytes.Repeat([]byte("0123456789"), 4000)
	sent := make(chan error, 1)
	go func() {
		_, err := client.Write(data)
		sent <- err
	}()
	got := make([]byte, len(data))
	for range 3 {
		if err := server.SetReadDeadline(time.Now().Add(20 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		if n, err := server.Read(got); n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("half a record gave %d bytes, %v", n, err)
		}
	}
	if err := server.SetReadDeadline(time.Time{}); err != nil {
		t.Fatal(err)
	}
	close(half.rest)
	if _, err := io.ReadFull(server, got); err != nil || !bytes.Equal(got, data) {
		t.Errorf("the record after the deadline: %v", err)
	}
	if err := <-sent; err != nil {
		t.Error(err)
	}
}

// forger changes what passes.
type forger struct {
	net.Conn
	change func([]byte) []byte
}

func (f *forger) Write(p []byte) (int, error) {
	if _, err := f.Conn.Write(f.change(bytes.Clone(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

func TestChangedBytesAreNotBelieved(t *testing.T) {
	var first []byte
	for name, change := range map[string]func([]byte) []byte{
		"length": func(b []byte) []byte { b[0]--; return b },
		"bytes":  func(b []byte) []byte { b[5] ^= 1; return b },
		"tag":    func(b []byte) []byte { b[len(b)-1] ^= 1; return b },
		"repeated": func(b []byte) []byte {
			if first == nil {
				first = bytes.Clone(b)
			}
			return append(b, first...)
		},
		"no record": func([]byte) []byte { return []byte("HTTP/1.1 400 Bad Request\r\n\r\n") },
	} {
		client, server := pair(t)
		client.Conn = &forger{client.Conn, change}
		if _, err := client.Write([]byte("hello world")); err != nil {
			t.Fatal(err)
		}
		got := make([]byte, 22)
		n, err := io.ReadFull(server, got)
		if !errors.Is(err, errBroken) || name != "repeated" && n > 0 {
			t.Errorf("%s: %q %v", name, got[:n], err)
		}
	}
}

func TestBothEndsChangeTheKeyAtTheSameRecord(t *testing.T) {
	var a, b cipherState
	secret := bytes.Repeat([]byte{7}, 32)
	if err := errors.Join(a.begin(secret), b.begin(secret)); err != nil {
		t.Fatal(err)
	}
	a.number, b.number = rekeyAfter-1, rekeyAfter-1
	before := a.aead
	for i := range 3 {
		nonceA, errA := a.next()
		sealed := a.aead.Seal(nil, nonceA, []byte("x"), nil)
		nonceB, errB := b.next()
		if _, err := b.aead.Open(nil, nonceB, sealed, nil); errors.Join(errA, errB, err) != nil {
			t.Fatalf("record %d: %v", i, errors.Join(errA, errB, err))
		}
	}
	if a.aead == before {
		t.Error("the key was not changed")
	}
}

// older makes a port answer as the released version does, which knows neither calls nor own records.
func older(t *testing.T, p *Port, handler http.Handler) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	config := p.serverTLS()
	config.NextProtos = []string{ProtoHTTP, "hive-old"}
	server := &http.Server{Handler: handler, TLSNextProto: map[string]func(*http.Server, *tls.Conn, http.Handler){
		"hive-old": func(_ *http.Server, c *tls.Conn, _ http.Handler) {
			defer c.Close()
			io.Copy(c, c) //nolint:errcheck // the client hangs up
		},
	}}
	go server.Serve(tls.NewListener(l, config)) //nolint:errcheck // ends with Close
	t.Cleanup(func() { server.Close() })
	return l.Addr().String()
}

func TestANodeOfAnOlderVersionIsAskedByHTTP(t *testing.T) {
	cert := certificate(t)
	roots := rootsOf(t, cert)
	addr := ""
	p, err := Listen("127.0.0.1:0", Config{
		Identity: NewIdentity("n-a", cert, roots), Admit: func(fsm.NodeID) bool { return true },
		Resolve: func(fsm.NodeID) (string, bool) { return addr, true }, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer p.tcp.Close()
	addr = older(t, p, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		w.Write(append(body, r.Proto...)) //nolint:errcheck // the client notices
	}))
	for range 2 {
		resp, err := p.Client().Post("https://n-a/x", "", bytes.NewReader([]byte("by ")))
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(resp.Body)
		if resp.Body.Close(); err != nil || string(got) != "by HTTP/1.1" {
			t.Errorf("%q %v", got, err)
		}
	}
	conn, err := p.Dial(context.Background(), "n-a", "hive-old")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	got := make([]byte, 4)
	if _, err := conn.Write([]byte("echo")); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != "echo" {
		t.Errorf("%q %v", got, err)
	}
}
