package console

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// firstOfTLS is the first byte of a TLS connection. No HTTP method begins with it.
const firstOfTLS = 0x16

// toHTTPS sends browsers that speak plain HTTP to the https address. People type HOST:9443, and some browsers then try HTTP first.
type toHTTPS struct{ net.Listener }

// Accept does not wait for the first byte.
func (l toHTTPS) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &firstRead{Conn: c}, nil
}

// firstRead looks at the first bytes of a connection.
type firstRead struct {
	net.Conn
	done bool
}

// Read ends a connection without TLS after answering its request.
func (c *firstRead) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.done || n == 0 {
		return n, err
	}
	c.done = true
	if p[0] == firstOfTLS {
		return n, err
	}
	_ = c.Conn.SetDeadline(time.Now().Add(5 * time.Second)) // the connection ends in any case
	rest := io.LimitReader(io.MultiReader(bytes.NewReader(p[:n]), c.Conn), 64<<10)
	if r, err := http.ReadRequest(bufio.NewReader(rest)); err == nil && r.Host != "" {
		_, _ = fmt.Fprintf(c.Conn, "HTTP/1.1 307 Temporary Redirect\r\nLocation: https://%s%s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n",
			r.Host, r.URL.EscapedPath())
	}
	return 0, io.EOF
}
