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
		Name: "key", Category: categoryChange, Usage: "show and rotate the cluster's own keys",
		Subcommands: []*cli.Command{keyListCommand(), keyRotateCommand()},
	}
}

func keyListCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "list", Usage: "show the keys, how old they are, and which nodes a rotation waits for",
		Description: `A fingerprint names a key and does not reveal it.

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
	row(w, "KIND", "FINGERPRINT", "AGE", "ENDS", "ROTATION")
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
		text += ", at the latest at " + time.Unix(r.Until, 0).UTC().Format(time.RFC3339)
	}
	if r.Again {
		text += " (another rotation follows)"
	}
	if len(r.Waits) > 0 {
		text += ", not yet " + words.Listed(r.Waits)
	}
	if len(r.Down) > 0 {
		text += fmt.Sprintf(". Start %s, or remove what is lost with `hive node remove NODE`", words.Listed(r.Down))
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
	{fsm.KeySeal, "seal: a new key seals all secrets in the cluster's records. The old one opens sessions until they end, at most 37 hours. Passwords for events change: hive events credentials ACCOUNT"},
	{fsm.KeyGossip, "gossip: a new key encrypts what nodes tell about each other"},
	{fsm.KeySettings, "settings: a new key signs the cluster's settings"},
	{fsm.KeyCA, "ca: a new CA signs new certificates for all nodes. Join tokens end: make new ones. Clients that have a copy of ca.pem need the new file"},
	{fsm.KeyStorage, "storage: each account gets a new key, which seals the keys of its volumes, snapshots and objects. No data is written again"},
	{fsm.KeyCertificates, "certificates: all nodes get new private keys and certificates. The old ones stay valid until they end, or until the CA is rotated"},
}

func keyRotateCommand() *cli.Command {
	var o keyRotateOptions
	return &cli.Command{
		Name: "rotate", Usage: "replace keys while the cluster runs", ArgsUsage: "KIND|all",
		Description: keyRotateHelp(),
		Flags: []cli.Flag{dirFlag(&o.dir), yesFlag(&o.yes),
			&cli.BoolFlag{Name: "end-sessions", Usage: "end all sessions that the old seal key opens, so that it goes at once", Destination: &o.end},
			&cli.BoolFlag{Name: "no-wait", Usage: "return at once", Destination: &o.noWait}},
		Action: func(c *cli.Context) error { return runKeyRotate(c, o) },
	}
}

func keyRotateHelp() string {
	var text strings.Builder
	text.WriteString("Kinds of keys:\n")
	for _, e := range keyEffects {
		fmt.Fprintf(&text, "  %s\n", e.text)
	}
	text.WriteString(`
All nodes get the new key before any uses it, and all use it before the old one goes. So a node that is down delays the
rotation and loses nothing. The command waits until the rotation is over. If you interrupt it, the nodes go on; use
hive key list to see the progress.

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
		return usagef("there are no keys of the kind %q: see `hive key list`", c.Args().First())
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
			return errors.New("interrupted: the nodes go on by themselves, see `hive key list`")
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
	sealKept = "seal: NOT replaced, because the previous key still opens sessions. " +
		"Repeat with --end-sessions, or when `hive key list` shows no rotation"
	sealEndsSessions = "seal: a new key seals all secrets in the cluster's records. All sessions end within a minute. " +
		"Passwords for events change: hive events credentials ACCOUNT"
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
		out.say("No session ends: --end-sessions needs a rotation of the seal key.")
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
			kept[k.Kind] = string(k.Kind) + ": NOT replaced, because the last rotation had not ended. " +
				"Repeat the command when `hive key list` shows no rotation"
		}
	}
	return kept
}
