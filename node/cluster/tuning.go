package cluster

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"net/mail"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"hive/fsm"
	"hive/internal/imagecatalog"
	"hive/internal/mailer"
)

// Tuning has the settings that an operator can change while the cluster runs. The zero value has the defaults of a
// new cluster.
type Tuning struct {
	// Throttle limits the calls of each account. Its keys are "ec2:RunInstances", "ec2:*" or "*", and the most
	// specific one applies.
	Throttle map[string]Rate `json:"throttle,omitempty"`
	// HTTPSOnly makes the API refuse plain HTTP.
	HTTPSOnly bool `json:"https_only,omitempty"`
	// AuditDays is how long audit events are kept, and AuditKeep is how many are kept for an account. 0 means the
	// default.
	AuditDays int   `json:"audit_days,omitempty"`
	AuditKeep int64 `json:"audit_keep,omitempty"`
	// EndpointName is the cluster's DNS name, in lower case and without a trailing dot.
	EndpointName string `json:"endpoint_name,omitempty"`
	// EndpointAddress is the floating IPv4 address of the API, the console and the name server.
	EndpointAddress netip.Addr `json:"endpoint_address,omitzero"`
	// ImageMirror is the URL that replaces the publishers' sites for image pulls.
	ImageMirror string `json:"image_mirror,omitempty"`
	// IndexReplicas is how many nodes keep each placed index group; 0: by the erasure profile.
	IndexReplicas int `json:"index_replicas,omitempty"`
	// IndexSplitKeys is the size above which index groups are split; 0: DefaultIndexSplitKeys, in large clusters only.
	IndexSplitKeys int `json:"index_split_keys,omitempty"`
	// Domains assigns domains to the accounts whose public hosted zones are served in them.
	Domains map[string]fsm.AccountID `json:"domains,omitempty"`
	// ACMUsesACME makes the ACME CA the issuer of accounts' certificates in their assigned Domains.
	ACMUsesACME bool `json:"acm_acme,omitempty"`
	// ExternalHealthChecks lets Route 53 health checks connect to the internet.
	ExternalHealthChecks bool `json:"external_health_checks,omitempty"`
	// NATSURL is an external NATS that receives the events instead of the cluster's own.
	NATSURL string `json:"nats_url,omitempty"`
	// SMTPURL is the server through which SNS sends e-mail, and SMTPFrom the sender's address.
	SMTPURL  string `json:"smtp_url,omitempty"`
	SMTPFrom string `json:"smtp_from,omitempty"`
	// Issuer is the URL, https://HOST, by which external verifiers of accounts' identity tokens reach the AWS port.
	Issuer string `json:"issuer,omitempty"`
	// Reachable are private ranges that instances reach outside of their VPC, besides public addresses.
	Reachable []netip.Prefix `json:"reachable,omitempty"`
	// Switched has Open vSwitch connect the instances that start from now on.
	Switched bool `json:"switched,omitempty"`
	// Encrypted sends the traffic of instances between nodes through WireGuard.
	Encrypted bool `json:"encrypted,omitempty"`
	// UnderlayMTU limits the packets between nodes, for paths that carry less than the nodes' links; 0: no limit.
	UnderlayMTU int `json:"underlay_mtu,omitempty"`
	// LifecycleDay is the length of a day in the lifecycle rules of buckets. Tests make it short.
	LifecycleDay time.Duration `json:"lifecycle_day,omitempty"`
	// PublicBuckets gives new buckets access control lists and no public access block.
	PublicBuckets bool `json:"public_buckets,omitempty"`
	// AcceptUSEast1 makes S3 accept requests that are signed for us-east-1.
	AcceptUSEast1 bool `json:"accept_us_east_1,omitempty"`
	// ReplicationRate is how many MiB a second each node sends for the replication of buckets; 0 stands for any number.
	ReplicationRate int64 `json:"replication_rate,omitempty"`
	// ReplaceAfter is how long a node must be dead before its copies of volumes' logs are replaced; 0: DefaultReplaceAfter.
	ReplaceAfter time.Duration `json:"replace_after,omitempty"`
	// RestartAfter is how long the daemon of a node may be away until its instances start on others; 0: DefaultRestartAfter.
	RestartAfter time.Duration `json:"restart_after,omitempty"`
	// ShutdownTimeout is how long guests have to shut down with their host; 0: DefaultShutdownTimeout.
	ShutdownTimeout time.Duration `json:"shutdown_timeout,omitempty"`
	// CPUBaseline is the microarchitecture level of x86_64 guests that start from now on; "": that of their host.
	CPUBaseline string `json:"cpu_baseline,omitempty"`
	// GuestIntegration gives guests that start from now on EC2's device names and the API's address.
	GuestIntegration bool `json:"guest_integration,omitempty"`
	// Lease is how long guests keep their network after their host was cut off; 0: fsm.LeaseTime.
	Lease time.Duration `json:"lease,omitempty"`
	// OtherZones has the instances of a lost node start in other zones if their own has no room.
	OtherZones bool `json:"other_zones,omitempty"`
	// PlacesAfter is how long a node may be dead until others get its places for objects. 0 means the default, and less than that never.
	PlacesAfter time.Duration `json:"places_after,omitempty"`
	// AutoRebalance gives new storage nodes their share of the shard slots without an operator.
	AutoRebalance bool `json:"auto_rebalance,omitempty"`
	// RepairRate limits how fast each node rebuilds, moves and scrubs shards, in MiB/s; 0 means the default.
	RepairRate int64 `json:"repair_rate,omitempty"`
	// TracesURL is the collector of OpenTelemetry that gets traces of requests, and TracesShare how many of a hundred are traced.
	TracesURL   string  `json:"traces_url,omitempty"`
	TracesShare float64 `json:"traces_share,omitempty"`
	// ZoneCount is how many zones, from the letter a, exist even without nodes.
	ZoneCount int `json:"zone_count,omitempty"`

	Compat Compat `json:"compat,omitzero"`
}

// TracesPercent returns how many requests of a hundred are traced.
func (t Tuning) TracesPercent() float64 { return cmp.Or(t.TracesShare, 1) }

// placesAfter is the default. A reboot, an upgrade or the change of a part take less than an hour. To copy what a whole node has takes
// longer, and loads all others.
const placesAfter = time.Hour

// Patience returns how long a node may be dead until others get its places, or false if they never do.
func (t Tuning) Patience() (time.Duration, bool) {
	return cmp.Or(t.PlacesAfter, placesAfter), t.PlacesAfter >= 0
}

// maxZoneCount is the number of zones in AWS's largest region.
const maxZoneCount = 6

// DefaultIndexSplitKeys is the default of index.split-keys.
const DefaultIndexSplitKeys = 4_000_000

// DefaultReplaceAfter is the default of volumes.replace-after.
const DefaultReplaceAfter = 15 * time.Minute

// DefaultRestartAfter is the default of instances.restart-after: time for an upgrade or the restart of a host.
const DefaultRestartAfter = 2 * time.Minute

// DefaultShutdownTimeout is the default of instances.shutdown-timeout.
const DefaultShutdownTimeout = 2 * time.Minute

// CheckInstanceSettings refuses settings for instances at which a member of an older version would stop.
func (t Tuning) CheckInstanceSettings(v *fsm.View) error {
	if (t.CPUBaseline != "" || t.Lease != 0 || t.GuestIntegration || t.UnderlayMTU != 0) && !fsm.LevelReached(v, 3) ||
		t.ShutdownTimeout != 0 && !fsm.LevelReached(v, 4) {
		return fmt.Errorf("%w: upgrade all nodes before you change this setting", fsm.ErrNewer)
	}
	return nil
}

// Rate configures a token bucket: calls per second, and the burst.
type Rate struct {
	PerSecond float64 `json:"per_second"`
	Burst     int     `json:"burst"`
}

// Limit returns the rate for an operation of a service, or false if it has none.
func (t Tuning) Limit(service, op string) (Rate, bool) {
	for _, key := range [...]string{service + ":" + op, service + ":*", "*"} {
		if r, ok := t.Throttle[key]; ok {
			return r, true
		}
	}
	return Rate{}, false
}

// Settings returns all settings with their keys and values. "" means the default.
func (t Tuning) Settings() [][2]string {
	out := [][2]string{{KeyACMUsesACME, yes(t.ACMUsesACME)}, {"api.https-only", yes(t.HTTPSOnly)},
		{"audit.days", number(int64(t.AuditDays))}, {"audit.keep", number(t.AuditKeep)},
		{KeyEndpointAddress, addressText(t.EndpointAddress)}, {KeyEndpointName, t.EndpointName},
		{"images.mirror", t.ImageMirror},
		{"index.replicas", number(int64(t.IndexReplicas))}, {"index.split-keys", number(int64(t.IndexSplitKeys))},
		{"instances.cpu-baseline", t.CPUBaseline}, {"instances.guest-integration", yes(t.GuestIntegration)},
		{"instances.lease", duration(t.Lease)},
		{"instances.other-zones", yes(t.OtherZones)}, {"instances.restart-after", duration(t.RestartAfter)},
		{"instances.shutdown-timeout", duration(t.ShutdownTimeout)}, {KeyNATSURL, t.NATSURL},
		{"network.driver", driver(t.Switched)}, {"network.encrypted", yes(t.Encrypted)},
		{"network.reachable", ranges(t.Reachable)}, {"network.underlay-mtu", number(int64(t.UnderlayMTU))},
		{"placement.auto-rebalance", yes(t.AutoRebalance)}, {"placement.repair-rate", number(t.RepairRate)},
		{"placement.replace-after", patience(t.PlacesAfter)},
		{KeyExternalHealthChecks, yes(t.ExternalHealthChecks)},
		{"s3.accept-us-east-1", yes(t.AcceptUSEast1)},
		{"s3.acls", yes(t.PublicBuckets)}, {"s3.day", duration(t.LifecycleDay)}, {"s3.replication", number(t.ReplicationRate)},
		{"smtp.from", t.SMTPFrom}, {KeySMTPURL, t.SMTPURL}, {"sts.issuer", t.Issuer},
		{"traces.percent", fraction(t.TracesShare)}, {"traces.url", t.TracesURL},
		{"volumes.replace-after", duration(t.ReplaceAfter)}, {"zones.count", number(int64(t.ZoneCount))}}
	out = append(out, t.Compat.settings()...)
	for _, domain := range slices.Sorted(maps.Keys(t.Domains)) {
		out = append(out, [2]string{KeyDomainPrefix + domain, string(t.Domains[domain])})
	}
	for _, action := range slices.Sorted(maps.Keys(t.Throttle)) {
		r := t.Throttle[action]
		out = append(out, [2]string{"throttle." + action, strconv.FormatFloat(r.PerSecond, 'g', -1, 64) + "/" + strconv.Itoa(r.Burst)})
	}
	return out
}

func number(n int64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

func fraction(x float64) string {
	if x == 0 {
		return ""
	}
	return strconv.FormatFloat(x, 'g', -1, 64)
}

func duration(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}

// patience returns "0" for never.
func patience(d time.Duration) string {
	if d < 0 {
		return "0"
	}
	return duration(d)
}

func yes(on bool) string {
	if on {
		return "true"
	}
	return ""
}

// Values of network.driver.
const (
	KernelDriver = "kernel"
	SwitchDriver = "openvswitch"
)

func driver(switched bool) string {
	if switched {
		return SwitchDriver
	}
	return ""
}

// Set changes one setting. An empty value restores the default. It returns ErrBadInput for an invalid key or value.
func (t *Tuning) Set(key, value string) error {
	bad := func(want string) error {
		if t.secretURLs()[key] != nil { // the audit trail keeps the message
			return fmt.Errorf("%w: %s: expected %s", ErrBadInput, key, want)
		}
		return fmt.Errorf("%w: %s=%s: expected %s", ErrBadInput, key, value, want)
	}
	n, err := strconv.ParseInt(cmp.Or(value, "0"), 10, 64)
	isNumber := err == nil && n >= 0
	if action, ok := strings.CutPrefix(key, "throttle."); ok {
		return t.setThrottle(action, value, bad)
	}
	if domain, ok := strings.CutPrefix(key, KeyDomainPrefix); ok {
		return t.setDomain(domain, value, bad)
	}
	if strings.HasPrefix(key, "compat.") {
		return t.Compat.set(key, value, bad)
	}
	switch key {
	case KeyACMUsesACME:
		return setBool(&t.ACMUsesACME, value, bad)
	case KeyExternalHealthChecks:
		return setBool(&t.ExternalHealthChecks, value, bad)
	case "api.https-only":
		return setBool(&t.HTTPSOnly, value, bad)
	case "audit.days":
		if !isNumber || n > 3650 {
			return bad("a number of days from 1 to 3650")
		}
		t.AuditDays = int(n)
	case "audit.keep":
		if !isNumber || n > 10_000_000 {
			return bad("a number of events from 1 to 10000000")
		}
		t.AuditKeep = n
	case KeyEndpointAddress:
		return t.setEndpointAddress(value, bad)
	case KeyEndpointName:
		return t.setEndpointName(value, bad)
	case "images.mirror":
		if err := imagecatalog.CheckMirror(value); err != nil {
			return fmt.Errorf("%w: %w", ErrBadInput, err)
		}
		t.ImageMirror = value
	case "index.replicas":
		if !slices.Contains([]string{"", "3", "5"}, value) {
			return bad("3 or 5")
		}
		t.IndexReplicas = int(n)
	case "index.split-keys":
		if value != "" && (!isNumber || n < 16 || n > 1_000_000_000) {
			return bad("a number of keys from 16 to 1000000000")
		}
		t.IndexSplitKeys = int(n)
	case "instances.cpu-baseline":
		if !slices.Contains([]string{"", "host", "x86-64-v2", "x86-64-v3", "x86-64-v4"}, value) {
			return bad("host, x86-64-v2, x86-64-v3 or x86-64-v4")
		}
		if t.CPUBaseline = value; value == "host" {
			t.CPUBaseline = ""
		}
	case "instances.guest-integration":
		if !slices.Contains([]string{"", "true", "false"}, value) {
			return bad("true or false")
		}
		t.GuestIntegration = value == "true"
	case "instances.lease":
		d, err := time.ParseDuration(cmp.Or(value, fsm.LeaseTime.String()))
		if err != nil || d < fsm.LeaseTime || d > time.Hour {
			return bad("a duration from 10s to 1h")
		}
		if t.Lease = d; d == fsm.LeaseTime {
			t.Lease = 0
		}
	case "instances.other-zones":
		if !slices.Contains([]string{"", "true", "false"}, value) {
			return bad("true or false")
		}
		t.OtherZones = value == "true"
	case "instances.restart-after":
		d, err := time.ParseDuration(cmp.Or(value, DefaultRestartAfter.String()))
		if err != nil || d < time.Second || d > 30*24*time.Hour {
			return bad("a duration from 1s to 720h")
		}
		if t.RestartAfter = d; d == DefaultRestartAfter {
			t.RestartAfter = 0
		}
	case "instances.shutdown-timeout":
		d, err := time.ParseDuration(cmp.Or(value, DefaultShutdownTimeout.String()))
		if err != nil || d < time.Second || d > 10*time.Minute {
			return bad("a duration from 1s to 10m")
		}
		if t.ShutdownTimeout = d; d == DefaultShutdownTimeout {
			t.ShutdownTimeout = 0
		}
	case KeyNATSURL:
		u, err := url.Parse(value)
		if value != "" && (err != nil || u.Host == "" || !slices.Contains([]string{"nats", "tls"}, u.Scheme)) {
			return bad("nats://HOST:PORT or tls://HOST:PORT, with USER:PASSWORD@ if authentication is required")
		}
		t.NATSURL = value
	case "network.driver":
		if !slices.Contains([]string{"", KernelDriver, SwitchDriver}, value) {
			return bad(KernelDriver + " or " + SwitchDriver)
		}
		t.Switched = value == SwitchDriver
	case "network.encrypted":
		if !slices.Contains([]string{"", "true", "false"}, value) {
			return bad("true or false")
		}
		t.Encrypted = value == "true"
	case "network.reachable":
		list, err := privateRanges(value)
		if err != nil {
			return bad("private ranges such as 10.1.0.0/16,192.168.4.0/24, each within " + ranges(private))
		}
		t.Reachable = list
	case "network.underlay-mtu":
		if !isNumber || n != 0 && n < 1280 || n > 65535 {
			return bad("a number of bytes from 1280 to 65535, such as 1500")
		}
		t.UnderlayMTU = int(n)
	case "placement.auto-rebalance":
		return setBool(&t.AutoRebalance, value, bad)
	case "placement.repair-rate":
		if !isNumber || n > 1_000_000 || n == 0 && value != "" {
			return bad("a rate from 1 to 1000000 MiB/s")
		}
		t.RepairRate = n
	case "placement.replace-after":
		d, err := time.ParseDuration(cmp.Or(value, placesAfter.String()))
		if err != nil || d != 0 && d < time.Second || d > 30*24*time.Hour {
			return bad("a duration from 1s to 720h, such as 30m, or 0 for never")
		}
		switch t.PlacesAfter = d; d {
		case 0:
			t.PlacesAfter = -1
		case placesAfter:
			t.PlacesAfter = 0
		}
	case "s3.accept-us-east-1":
		if !slices.Contains([]string{"", "true", "false"}, value) {
			return bad("true or false")
		}
		t.AcceptUSEast1 = value == "true"
	case "s3.acls":
		if !slices.Contains([]string{"", "true", "false"}, value) {
			return bad("true or false")
		}
		t.PublicBuckets = value == "true"
	case "s3.day":
		d, err := time.ParseDuration(cmp.Or(value, "24h"))
		if err != nil || d < time.Second || d > 24*time.Hour {
			return bad("a duration from 1s to 24h")
		}
		if t.LifecycleDay = d; d == 24*time.Hour {
			t.LifecycleDay = 0
		}
	case "s3.replication":
		if !isNumber || n > 1_000_000 {
			return bad("a rate from 1 to 1000000 MiB/s")
		}
		t.ReplicationRate = n
	case "sts.issuer":
		u, err := url.Parse(value)
		if value != "" && (err != nil || u.Hostname() == "" || value != "https://"+u.Host) {
			return bad("https://HOST or https://HOST:PORT")
		}
		t.Issuer = value
	case "traces.percent":
		x, err := strconv.ParseFloat(cmp.Or(value, "1"), 64)
		if err != nil || !(x >= 0.001 && x <= 100) {
			return bad("a number from 0.001 to 100")
		}
		if t.TracesShare = x; x == 1 {
			t.TracesShare = 0
		}
	case "traces.url":
		u, err := url.Parse(value)
		if value != "" && (err != nil || u.Hostname() == "" || u.User != nil || !slices.Contains([]string{"http", "https"}, u.Scheme) || strings.ContainsAny(value, "?#")) {
			return bad("the URL of an OTLP/HTTP collector, such as http://HOST:4318")
		}
		t.TracesURL = strings.TrimSuffix(strings.TrimSuffix(value, "/"), "/v1/traces")
	case "volumes.replace-after":
		d, err := time.ParseDuration(cmp.Or(value, DefaultReplaceAfter.String()))
		if err != nil || d < time.Second || d > 30*24*time.Hour {
			return bad("a duration from 1s to 720h")
		}
		if t.ReplaceAfter = d; d == DefaultReplaceAfter {
			t.ReplaceAfter = 0
		}
	case "smtp.from":
		if parsed, err := mail.ParseAddress(value); value != "" && (err != nil || parsed.Address != value) {
			return bad("an e-mail address, such as cloud@example.com")
		}
		t.SMTPFrom = value
	case KeySMTPURL:
		if expected := mailer.CheckURL(value); value != "" && expected != "" {
			return bad(expected)
		}
		t.SMTPURL = value
	case "zones.count":
		if !isNumber || n > maxZoneCount {
			return bad(fmt.Sprintf("a number of zones from 1 to %d", maxZoneCount))
		}
		t.ZoneCount = int(n)
	default:
		return fmt.Errorf("%w: unknown setting %q: expected one of acm.acme, api.https-only, audit.days, audit.keep, "+
			"endpoint.address, endpoint.domain.DOMAIN, endpoint.name, images.mirror, index.replicas, index.split-keys, "+
			"instances.cpu-baseline, instances.guest-integration, "+
			"instances.lease, instances.other-zones, instances.restart-after, instances.shutdown-timeout, "+
			"nats.url, network.driver, network.encrypted, "+
			"network.reachable, network.underlay-mtu, placement.auto-rebalance, placement.repair-rate, "+
			"placement.replace-after, route53.external-checks, s3.accept-us-east-1, "+
			"s3.acls, s3.day, s3.replication, smtp.from, smtp.url, sts.issuer, throttle.ACTION, "+
			"traces.percent, traces.url, volumes.replace-after, zones.count", ErrBadInput, key)
	}
	return nil
}

// private are the ranges that an operator can open for instances (RFC 1918 and RFC 6598). Public addresses are open anyway, and loopback and
// link-local addresses never are.
var private = []netip.Prefix{
	netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("172.16.0.0/12"), netip.MustParsePrefix("192.168.0.0/16"),
}

func ranges(list []netip.Prefix) string {
	out := make([]string, len(list))
	for i, p := range list {
		out[i] = p.String()
	}
	return strings.Join(out, ",")
}

func privateRanges(text string) (out []netip.Prefix, err error) {
	if text == "" {
		return nil, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		p, err := netip.ParsePrefix(strings.TrimSpace(part))
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(private, func(whole netip.Prefix) bool { return p.Bits() >= whole.Bits() && whole.Contains(p.Addr()) }) {
			return nil, fmt.Errorf("%s is not private", p)
		}
		out = append(out, p.Masked())
	}
	return out, nil
}

func (t *Tuning) setThrottle(action, value string, bad func(string) error) error {
	t.Throttle = maps.Clone(t.Throttle)
	if value == "" {
		if delete(t.Throttle, action); len(t.Throttle) == 0 {
			t.Throttle = nil // the same value as after decoding
		}
		return nil
	}
	service, op, _ := strings.Cut(action, ":")
	if action != "*" && (service == "" || op == "") {
		return bad("an action such as throttle.ec2:RunInstances, throttle.ec2:* or throttle.*")
	}
	rate, burst, _ := strings.Cut(value, "/")
	perSecond, err := strconv.ParseFloat(rate, 64)
	n, err2 := strconv.Atoi(cmp.Or(burst, "1"))
	if err != nil || err2 != nil || !(perSecond > 0) || perSecond > 1e6 || n < 1 || n > 1e6 {
		return bad("CALLS-PER-SECOND/BURST, such as 5/20")
	}
	if t.Throttle == nil {
		t.Throttle = map[string]Rate{}
	}
	t.Throttle[action] = Rate{perSecond, n}
	return nil
}

// Tune changes settings under the next epoch.
func (r *Registry) Tune(ctx context.Context, edit func(*Tuning) error) error {
	return r.tune(ctx, func(v *fsm.View, t *Tuning) error {
		if err := edit(t); err != nil {
			return err
		}
		return t.checkReadable(v)
	})
}

func (r *Registry) tune(ctx context.Context, edit func(*fsm.View, *Tuning) error) error {
	for {
		var cmd *fsm.ChangeSettings
		err := r.Group.View(func(v *fsm.View) error {
			c, ok := fsm.TheCluster(v)
			if !ok {
				return errors.New("this node has not received the cluster state yet: wait for it to catch up")
			}
			b, err := VerifyBundle(c.Settings.Bundle, c.SigningKey)
			if err != nil {
				return err
			}
			if err := edit(v, &b.Tuning); err != nil {
				return err
			}
			if err := b.Tuning.CheckInstanceSettings(v); err != nil {
				return err
			}
			b.Epoch++
			var key ed25519.PrivateKey
			if key, err = openSigning(c, r.Sealer); err != nil {
				return err
			}
			settings, err := b.Sign(key)
			cmd = &fsm.ChangeSettings{Settings: settings}
			return err
		})
		if err != nil {
			return err
		}
		if err = r.Group.Propose(ctx, cmd); !errors.Is(err, fsm.ErrConflict) {
			return err
		}
		if err := r.Group.ReadIndex(ctx); err != nil {
			return err
		}
	}
}
