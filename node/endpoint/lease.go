package endpoint

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/internal/httpjson"
)

const (
	// leaseTime is how long a voter refuses other nodes after a grant. It bounds the failover time.
	leaseTime = 3500 * time.Millisecond
	// voteTimeout limits a request to a voter.
	voteTimeout = 1500 * time.Millisecond
	// briefWait limits waits that only speed up an election, and in which a dead voter would delay it.
	briefWait = 100 * time.Millisecond

	leasePath = "/endpoint/lease"
)

// request asks a voter for the lease, or returns it.
type request struct {
	Node    fsm.NodeID `json:"node"`
	Renew   bool       `json:"renew,omitempty"`
	Release bool       `json:"release,omitempty"`
}

// Lease elects the holder of the floating address: the node to which a majority of the control group's voters has
// granted it within leaseTime. Grants are kept in memory and expire by the monotonic clock.
type Lease struct {
	node   fsm.NodeID
	client *http.Client
	log    *slog.Logger

	mu      sync.Mutex // guards the fields below
	grantee fsm.NodeID // "" after a start, when an earlier process may have granted the lease to any node
	until   time.Time
}

// NewLease returns a node's part in the election. client reaches other nodes by their ID.
func NewLease(node fsm.NodeID, client *http.Client, log *slog.Logger) *Lease {
	return &Lease{node: node, client: client, log: log, until: time.Now().Add(leaseTime)}
}

// Register adds the voter's route to the cluster port.
func (l *Lease) Register(mux *http.ServeMux) {
	mux.HandleFunc("POST "+leasePath, func(w http.ResponseWriter, r *http.Request) {
		var in request
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<10)).Decode(&in); err != nil || in.Node == "" {
			http.Error(w, "invalid lease request", http.StatusBadRequest)
			return
		}
		httpjson.Write(w, l.log, l.vote(in))
	})
}

// vote returns 0 if it grants the request, or else how long its grant to another node lasts.
func (l *Lease) vote(in request) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.grantee == in.Node || l.grantee == "" && in.Renew
	if left := time.Until(l.until); left > 0 && !own {
		return left
	}
	if l.grantee, l.until = in.Node, time.Now(); !in.Release {
		l.until = l.until.Add(leaseTime)
	}
	return 0
}

// ballot is the result of a request to one voter.
type ballot struct {
	taken time.Duration
	err   error
}

// send asks all voters concurrently. The requests outlive ctx, because canceling one would close its connection.
func (l *Lease) send(ctx context.Context, voters []fsm.NodeID, in request) <-chan ballot {
	ballots := make(chan ballot, len(voters))
	for _, voter := range voters {
		if voter == l.node {
			ballots <- ballot{taken: l.vote(in)}
			continue
		}
		supervise.Go(ctx, worker, func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), voteTimeout)
			defer cancel()
			var b ballot
			b.err = httpjson.Post(ctx, l.client, "https://"+string(voter)+leasePath, in, &b.taken)
			ballots <- b
		})
	}
	return ballots
}

// acquire reports whether this node has the lease for leaseTime from the start of the call. If not, wait is how long
// another attempt would be futile.
func (l *Lease) acquire(ctx context.Context, voters []fsm.NodeID, renew bool) (ok bool, wait time.Duration) {
	in := request{Node: l.node, Renew: renew || len(voters) == 1 && voters[0] == l.node}
	isVoter := slices.Contains(voters, l.node)
	if !renew && isVoter && l.vote(in) > 0 {
		return false, 0 // a voter sees a release at once, and without traffic
	}
	ballots, granted := l.send(ctx, voters, in), 0
	timeout := time.NewTimer(voteTimeout)
	defer timeout.Stop()
count:
	for range voters {
		select {
		case b := <-ballots:
			if b.err == nil && b.taken == 0 {
				granted++
			}
			if granted > len(voters)/2 {
				return true, 0
			}
			if b.taken > 0 && !renew {
				wait = b.taken
				timeout.Reset(briefWait)
			}
		case <-timeout.C:
			break count
		}
	}
	if !renew && granted > 0 { // a split vote
		l.release(ctx, voters)
		return false, 0
	}
	return false, wait
}

// release returns this node's grants. One that cannot be returned expires.
func (l *Lease) release(ctx context.Context, voters []fsm.NodeID) {
	ballots, timeout := l.send(ctx, voters, request{Node: l.node, Release: true}), time.After(briefWait)
	for range voters {
		select {
		case <-ballots:
		case <-timeout:
			return
		}
	}
}
