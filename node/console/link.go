package console

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"strings"
	"sync"
	"time"
)

// linkLife is how long a link of `hive console` can be used.
const linkLife = 5 * time.Minute

// links are this node's links with which an operator signs in once. They are lost with the process.
type links struct {
	mu    sync.Mutex // guards until
	until map[[sha256.Size]byte]time.Time
}

// NewLink returns the secret of a new link and its end.
func (s *Server) NewLink() (secret string, until time.Time) {
	now := s.cfg.Clock()
	secret, until = rand.Text(), now.Add(linkLife)
	l := &s.links
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.until == nil {
		l.until = map[[sha256.Size]byte]time.Time{}
	}
	for sum, end := range l.until {
		if !now.Before(end) {
			delete(l.until, sum)
		}
	}
	l.until[sha256.Sum256([]byte(secret))] = until
	return secret, until
}

// use tells whether a link is valid, and ends it.
func (l *links) use(secret string, now time.Time) bool {
	sum := sha256.Sum256([]byte(secret))
	l.mu.Lock()
	defer l.mu.Unlock()
	until, ok := l.until[sum]
	delete(l.until, sum)
	return ok && now.Before(until)
}

// UseLink reports whether this node has issued a link that is still valid, and invalidates it.
func (s *Server) UseLink(secret string) bool { return s.links.use(secret, s.cfg.Clock()) }

// redeem is UseLink for a link of any node: SECRET for this one, or SECRET.NODE.
func (s *Server) redeem(ctx context.Context, link string) bool {
	secret, issuer, _ := strings.Cut(link, ".")
	if issuer == "" || issuer == s.cfg.About.Node {
		return s.UseLink(secret)
	}
	valid, err := s.cfg.RedeemLink(ctx, issuer, secret)
	if err != nil {
		s.cfg.Log.WarnContext(ctx, "cannot verify a sign-in link at the node that issued it", "err", err)
	}
	return valid
}
