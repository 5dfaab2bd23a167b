package main

import (
	"bufio"
	"io"
	"strings"
	"testing"
)

func TestSetupAsksWhatNoFlagSays(t *testing.T) {
	const command = "hive admin join --region eu-west-1 --az eu-west-1a --node NAME --host 10.0.0.1:8443 --token hive1.abc --data-dir ~/hive/"
	for _, c := range []struct {
		name, typed        string
		flags              setupOptions
		region, zone, node string
		nodes              int
		token, host        string
		asked              int
	}{
		{name: "a new cluster", typed: "\nnode1\neu-west-1b\n3\n", region: "eu-west-1", zone: "eu-west-1b", node: "node1", nodes: 3, asked: 4},
		{name: "a join command", typed: command + "\nnode2\n\n", region: "eu-west-1", zone: "eu-west-1a", node: "node2", token: "hive1.abc", host: "10.0.0.1:8443", asked: 3},
		{name: "a token alone", typed: "hive1.abc\nnode2\neu-west-1c\n", region: "eu-west-1", zone: "eu-west-1c", node: "node2", token: "hive1.abc", asked: 3},
		{name: "flags", flags: setupOptions{fresh: true, init: initOptions{nodes: 5, place: placeOptions{name: "n", zone: "us-east-1a"}}}, region: "us-east-1", zone: "us-east-1a", node: "n", nodes: 5},
		{name: "flags win over the command", typed: "node2\n\n", flags: setupOptions{join: command, host: "10.0.0.3"}, region: "eu-west-1", zone: "eu-west-1a", node: "node2", token: "hive1.abc", host: "10.0.0.3", asked: 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			var shown strings.Builder
			o := c.flags
			if err := o.answer(questions{bufio.NewReader(strings.NewReader(c.typed)), &shown}); err != nil {
				t.Fatal(err)
			}
			p := o.init.place
			if p.region != c.region || p.zone != c.zone || p.name != c.node || o.init.nodes != c.nodes || o.join != c.token || o.host != c.host {
				t.Errorf("got %q %q %q, %d nodes, token %q, host %q", p.region, p.zone, p.name, o.init.nodes, o.join, o.host)
			}
			if asked := strings.Count(shown.String(), ": "); asked != c.asked {
				t.Errorf("%d questions, want %d: %s", asked, c.asked, &shown)
			}
		})
	}
}

func TestSetupRefusesWrongAnswers(t *testing.T) {
	for typed, want := range map[string]string{
		"\nnode1\nhere\n3\n":             "region",
		"\nnode1\neu-west-1a\nmany\n":    `"many": expected a number`,
		"hive join --region eu-west-1\n": "the join command has no --token",
		"":                               "nothing was changed",
	} {
		var o setupOptions
		err := o.answer(questions{bufio.NewReader(strings.NewReader(typed)), io.Discard})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", typed, err, want)
		}
	}
	o := setupOptions{fresh: true}
	if err := o.answer(questions{}); err == nil || !strings.Contains(err.Error(), "specify --az") {
		t.Errorf("without a terminal: %v", err)
	}
}
