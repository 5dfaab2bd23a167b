//go:build system

package test

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
)

// alerts sends test messages to a webhook. TestTheFirstMonth has a mail server.
func (r *reader) alerts() {
	r.t.Helper()
	var posts atomic.Int32
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, in *http.Request) {
		if in.Method == http.MethodPost && in.URL.Path == "/hooks/abc" {
			posts.Add(1)
		}
	}))
	defer hook.Close()
	r.run("hive alert silence 2h")
	r.run("hive alert configure --webhook https://chat.example.com/hooks/abc --heartbeat https://monitor.example.com/ping/abc",
		"https://chat.example.com", hook.URL, "https://monitor.example.com", hook.URL)
	r.run("hive alert test")
	if n := posts.Load(); n != 2 {
		r.t.Errorf("the webhook got %d test messages, want 2", n)
	}
	r.rejected("hive alert configure --email ops@example.com --smtp-url smtp://USER:PASSWORD@mail.example.com "+
		"--smtp-from cloud@example.com", "the destinations were saved, but", "mail.example.com", r.ips[0]+":1025")
	must(r.t, second(r.sh("hive alert configure --email= --webhook= --heartbeat= --smtp-url= --smtp-from=")))
}
