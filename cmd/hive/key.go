package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/internal/words"
	"hive/node/admin"
)

const keysPath = "/v1/keys"

// keyLook is how often `hive key rotate` looks how far the nodes are.
const keyLook = 500 * time.Millisecond

func keyCommand() *cli.Command {
	return &cli.Command{
		Name: "key", Category: categoryAccess, Usage: "list and rotate the cluster's internal keys",
		Subcommands: []*cli.Command{keyListCommand(), keyRotateCommand()},
	}
}

func keyListCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "list", Usage: "list keys with their age and rotation status",
		Description: `A fingerprint identifies a key without revealing it.

Examples:
  hive key list
  hive key list --output json`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			var keys []admin.Key
			if err := ask(c, dir, "GET", keysPath, nil, &keys); err != nil {
				return err
			}
			return outputOf(c).answer(keys, func(w io.Writer) { showKeys(w, keys, time.Now()) })
		},
	}
}

func showKeys(w io.Writer, keys []admin.Key, now time.Time) {
	row(w, "KIND", "FINGERPRINT", "AGE", "EXPIRES", "ROTATION")
	for _, k := range keys {
		ends, rotation := "-", "-"
		if k.Ends != 0 {
			ends = time.Unix(k.Ends, 0).UTC().Format(time.DateOnly)
		}
		if k.Rotation != nil {
			rotation = keyProgress(*k.Rotation)
		}
		row(w, k.Kind, orDash(k.Fingerprint), days(now.Sub(time.Unix(k.Created, 0))), ends, rotation)
	}
}

func days(age time.Duration) string { return words.Plural(int(age/(24*time.Hour)), "day") }

// keyProgress says what a rotation does, and whom it waits for.
func keyProgress(r admin.KeyRotation) string {
	text := r.Step
	if r.Until != 0 {
		text += ", no later than " + time.Unix(r.Until, 0).UTC().Format(time.RFC3339)
	}
	if r.Again {
		text += " (another rotation is queued)"
	}
	if len(r.Waits) > 0 {
		text += ", waiting for " + words.Listed(r.Waits)
	}
	if len(r.Down) > 0 {
		text += fmt.Sprintf(". Start %s, or remove lost nodes with `hive node remove NODE`", words.Listed(r.Down))
	}
	return text
}

type keyRotateOptions struct {
	dir    string
	end    bool
	yes    bool
	noWait bool
}

// keyEffects say what the rotation of a kind does, and what people have to do themselves.
var keyEffects = []struct {
	kind fsm.KeyKind
	text string
}{
	{fsm.KeySeal, "seal: re-encrypts all stored secrets with a new key. Existing sessions stay valid until they " +
		"expire, at most 37 hours. NATS passwords change: see hive events credentials"},
	{fsm.KeyGossip, "gossip: replaces the key that encrypts gossip traffic"},
	{fsm.KeySettings, "settings: replaces the key that signs the cluster settings"},
	{fsm.KeyCA, "ca: creates a new CA and reissues all node certificates. Join tokens become invalid, " +
		"and clients need the new ca.pem"},
	{fsm.KeyStorage, "storage: replaces each account's key, which wraps the keys of its volumes, " +
		"snapshots and objects. No data is rewritten"},
	{fsm.KeyCertificates, "certificates: replaces all node keys and certificates. " +
		"The old ones stay valid until they expire or the CA is rotated"},
}

func keyRotateCommand() *cli.Command {
	var o keyRotateOptions
	return &cli.Command{
		Name: "rotate", Usage: "rotate keys without downtime", ArgsUsage: "KIND|all",
		Description: keyRotateHelp(),
		Flags: []cli.Flag{dirFlag(&o.dir), yesFlag(&o.yes),
			&cli.BoolFlag{Name: "end-sessions",
				Usage: "revoke all sessions issued under the old seal key and retire it immediately", Destination: &o.end},
			&cli.BoolFlag{Name: "no-wait", Usage: "do not wait for completion", Destination: &o.noWait}},
		Action: func(c *cli.Context) error { return runKeyRotate(c, o) },
	}
}

func keyRotateHelp() string {
	var text strings.Builder
	text.WriteString("Key kinds:\n")
	for _, e := range keyEffects {
		fmt.Fprintf(&text, "  %s\n", e.text)
	}
	text.WriteString(`
A new key is distributed to all nodes before it is used, and the old key is retired only after
all nodes have switched. A node that is down delays the rotation but loses no data. The command
waits for the rotation to finish. If you interrupt it, the rotation continues; hive key list
shows its progress.

Examples:
  hive key rotate gossip
  hive key rotate all --yes --no-wait`)
	return text.String()
}

// keyPatience is how long `hive key rotate` waits for the end of an old key that does nothing but open sessions.
const keyPatience = time.Minute

func worthWaiting(r *admin.KeyRotation, now time.Time) bool {
	return r != nil && time.Unix(r.Until, 0).Sub(now) < keyPatience
}

func runKeyRotate(c *cli.Context, o keyRotateOptions) error {
	if err := arguments(c, 1, 1); err != nil {
		return err
	}
	change := admin.KeyChange{EndSessions: o.end}
	out := outputOf(c)
	for _, e := range keyEffects {
		if c.Args().First() == string(e.kind) || c.Args().First() == "all" {
			change.Kinds = append(change.Kinds, e.kind)
		}
	}
	if len(change.Kinds) == 0 {
		return usagef("unknown key kind %q: see `hive key list`", c.Args().First())
	}
	if err := announceRotation(c, o.dir, change); err != nil {
		return err
	}
	if err := confirm(c, o.yes); err != nil {
		return err
	}
	var keys []admin.Key
	if err := ask(c, o.dir, "POST", keysPath, change, &keys); err != nil {
		return err
	}
	kept := keptKeys(keys)
	bar := out.progress(0)
	defer bar.close()
	for !o.noWait {
		i := slices.IndexFunc(keys, func(k admin.Key) bool {
			return slices.Contains(change.Kinds, k.Kind) && worthWaiting(k.Rotation, time.Now())
		})
		if i < 0 {
			break
		}
		bar.show(keys[i].Rotation.Done, "%s: %s", keys[i].Kind, keyProgress(*keys[i].Rotation))
		select {
		case <-time.After(keyLook):
		case <-c.Context.Done():
			return errors.New("interrupted: the rotation continues in the background; see `hive key list`")
		}
		keys = nil // decoding into the old ones would keep what has ended
		if err := ask(c, o.dir, "GET", keysPath, nil, &keys); err != nil {
			return err
		}
	}
	bar.close()
	for i := range keys {
		keys[i].Kept = kept[keys[i].Kind] != ""
	}
	if err := out.answer(keys, func(w io.Writer) { showKeys(w, keys, time.Now()) }); err != nil || len(kept) == 0 {
		return err
	}
	notice := strings.Join(slices.Sorted(maps.Values(kept)), "\n")
	if o.end || len(kept) == len(change.Kinds) {
		return errors.New(notice)
	}
	out.say("%s", notice)
	return nil
}

const (
	sealKept = "seal: NOT replaced, because sessions still use the previous key. Retry with --end-sessions, " +
		"or when `hive key list` shows no rotation"
	sealEndsSessions = "seal: re-encrypts all stored secrets with a new key. All sessions are revoked within a minute. " +
		"NATS passwords change: see hive events credentials"
)

// announceRotation says what a change will do to the keys as they are now.
func announceRotation(c *cli.Context, dir string, change admin.KeyChange) error {
	out := outputOf(c)
	var keys []admin.Key
	if slices.Contains(change.Kinds, fsm.KeySeal) {
		if err := ask(c, dir, "GET", keysPath, nil, &keys); err != nil {
			return err
		}
	} else if change.EndSessions {
		out.say("No sessions are revoked: --end-sessions requires a rotation of the seal key.")
	}
	blocked := slices.ContainsFunc(keys, func(k admin.Key) bool { return k.Rotation != nil && k.Rotation.KeepsSessions })
	for _, e := range keyEffects {
		switch {
		case !slices.Contains(change.Kinds, e.kind):
		case e.kind == fsm.KeySeal && change.EndSessions:
			out.say("%s", sealEndsSessions)
		case e.kind == fsm.KeySeal && blocked:
			out.say("%s", sealKept)
		default:
			out.say("%s", e.text)
		}
	}
	return nil
}

// keptKeys explains each key that a request did not replace.
func keptKeys(keys []admin.Key) map[fsm.KeyKind]string {
	kept := map[fsm.KeyKind]string{}
	for _, k := range keys {
		switch {
		case k.Kept && k.Rotation != nil && k.Rotation.KeepsSessions:
			kept[k.Kind] = sealKept
		case k.Kept:
			kept[k.Kind] = string(k.Kind) + ": NOT replaced, because the previous rotation had not finished. " +
				"Retry when `hive key list` shows no rotation"
		}
	}
	return kept
}
