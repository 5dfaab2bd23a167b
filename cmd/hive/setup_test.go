package main

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"hive/node/bootstrap"
	"hive/node/cluster"
)

func TestSetupAsksWhatNoFlagSays(t *testing.T) {
	token := cluster.JoinToken{Cluster: "c-01234567"}.String()
	command := "hive admin join --region eu-west-1 --az eu-west-1a --node NAME --host 10.0.0.1:8443 --token " + token + " --data-dir ~/hive/"
	for _, c := range []struct {
		name, typed        string
		flags              setupOptions
		region, zone, node string
		nodes              int
		token, host        string
		asked              int
	}{
		{name: "a new cluster", typed: "\nnode1\neu-west-1b\n3\n\n\n\n", region: "eu-west-1", zone: "eu-west-1b", node: "node1", nodes: 3, asked: 7},
		{name: "a join command", typed: command + "\nnode2\n\n", region: "eu-west-1", zone: "eu-west-1a", node: "node2", token: token, host: "10.0.0.1:8443", asked: 3},
		{name: "a token alone", typed: token + "\nnode2\neu-west-1c\n", region: "eu-west-1", zone: "eu-west-1c", node: "node2", token: token, asked: 3},
		{name: "flags", flags: setupOptions{fresh: true, init: initOptions{nodes: 5, place: placeOptions{name: "n", zone: "us-east-1a"}}}, region: "us-east-1", zone: "us-east-1a", node: "n", nodes: 5},
		{name: "flags win over the command", typed: "node2\n\n", flags: setupOptions{join: command, host: "10.0.0.3"}, region: "eu-west-1", zone: "eu-west-1a", node: "node2", token: token, host: "10.0.0.3", asked: 2},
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

func TestSetupAsksAgainAfterAWrongAnswer(t *testing.T) {
	typed := strings.Join([]string{
		"hive join --region us-east-1", "hive join --region us-east-1 --token nonsense", "",
		"Node 1", "node1", "here", "eu-west-1b", "many", "0", "3",
		"no address", "", "no name", "cloud.example.com", "no range", "",
	}, "\n") + "\n"
	var o setupOptions
	var shown strings.Builder
	if err := o.answer(questions{bufio.NewReader(strings.NewReader(typed)), &shown}); err != nil {
		t.Fatal(err, &shown)
	}
	if p := o.init.place; o.join != "" || p.name != "node1" || p.region != "eu-west-1" || o.init.nodes != 3 ||
		o.init.endpoint != (bootstrap.EndpointOptions{ClusterName: "cloud.example.com"}) {
		t.Errorf("got %+v", o)
	}
	for _, want := range []string{
		"has no --token", `"Node 1"`, `"many": expected a number`, "--floating-address", "--cluster-name", "--address-pool",
	} {
		if !strings.Contains(shown.String(), want) {
			t.Errorf("no message has %s:\n%s", want, &shown)
		}
	}
}

func TestSetupWithoutInput(t *testing.T) {
	o := setupOptions{fresh: true}
	err := o.answer(questions{bufio.NewReader(strings.NewReader("")), io.Discard})
	if err == nil || !strings.Contains(err.Error(), "nothing was changed") {
		t.Errorf("at the end of input: %v", err)
	}
	if err := o.answer(questions{}); err == nil || !strings.Contains(err.Error(), "specify --az") {
		t.Errorf("without a terminal: %v", err)
	}
}
