package health

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"hive/fsm"
)

// What DescribeTargetHealth says of targets that fail, in AWS's words.
const (
	late   = "Request timed out"
	failed = "Health checks failed"
)

// examine connects to a target once, and asks it for a page if its group wants that. It returns "" if the target is well, and otherwise what is wrong.
func examine(ctx context.Context, dial func(context.Context, fsm.VPCID, netip.AddrPort) (net.Conn, error), t target) string {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(t.check.Timeout)*time.Second)
	defer cancel()
	port := t.check.Port
	if port == 0 {
		port = t.port
	}
	to := netip.AddrPortFrom(t.address, port)
	if t.check.Protocol != "HTTP" && t.check.Protocol != "HTTPS" {
		conn, err := dial(ctx, t.vpc, to)
		if err != nil {
			return reason(ctx)
		}
		_ = conn.Close() // it was accepted
		return ""
	}
	client := http.Client{
		Transport: &http.Transport{
			DisableKeepAlives: true,
			TLSClientConfig:   &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // as AWS does: targets have certificates of their own
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return dial(ctx, t.vpc, to)
			},
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.ToLower(t.check.Protocol)+"://"+to.String()+t.check.Path, nil)
	if err != nil {
		return failed + ": " + err.Error()
	}
	req.Header.Set("User-Agent", "ELB-HealthChecker/2.0")
	resp, err := client.Do(req)
	if err != nil {
		return reason(ctx)
	}
	_ = resp.Body.Close() // the status is enough
	if !expected(t.check.Codes, resp.StatusCode) {
		return fmt.Sprintf("%s with these codes: [%d]", failed, resp.StatusCode)
	}
	return ""
}

func reason(ctx context.Context) string {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return late
	}
	return failed
}

// expected tells whether a status is one of the group's: "200", "200,302", "200-399".
func expected(codes string, status int) bool {
	for part := range strings.SplitSeq(codes, ",") {
		first, last, ranged := strings.Cut(part, "-")
		if !ranged {
			last = first
		}
		from, err := strconv.Atoi(first)
		to, err2 := strconv.Atoi(last)
		if err == nil && err2 == nil && from <= status && status <= to {
			return true
		}
	}
	return false
}
