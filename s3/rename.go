package s3

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

const (
	// renameMemory is how long a rename is remembered: for clients that repeat it, and for Live. No write takes longer.
	renameMemory = 24 * time.Hour
	maxToken     = 64
)

// renaming is a request to rename an object.
type renaming struct {
	scope
	cmd      *fsm.RenameObject
	from, to conditional
	crypt    *fsm.Crypt // of the object, once decide has found it
}

// RenameObject gives an object another key in its bucket, in one step. Its bytes, its date and its metadata stay.
func (s *Service) RenameObject(ctx context.Context, c *principal.Caller, in *sdk.RenameObjectInput) (*sdk.RenameObjectOutput, error) {
	t, err := s.target(in.Bucket, in.Key)
	if err != nil {
		return nil, err
	}
	r, err := s.renaming(c, t, in)
	if err != nil {
		return nil, err
	}
	err = s.write(ctx, r.scope, t.group, func(fsm.Gate) error {
		if len(s.cfg.Index) > 1 {
			return notImplemented.says("RenameObject is not supported in a cluster with multiple index groups. Copy the object and delete the original.")
		}
		done := false
		err := s.readGated(ctx, r.scope, t.group, func(v *fsm.View, gate fsm.Gate) (err error) {
			done, err = r.decide(v, gate, s.cfg.Clock())
			return err
		})
		if err != nil || done {
			return err
		}
		if err := s.mayRename(ctx, r); err != nil {
			return err
		}
		return t.group.Propose(ctx, r.cmd)
	})
	if codeOf(err) == noSuchKey.code {
		if may, unknown := s.cfg.MayList(ctx, c, string(t.bucket), r.cmd.From); unknown != nil {
			return nil, unknown
		} else if !may {
			return nil, accessDenied.with()
		}
	}
	if err != nil {
		return nil, err
	}
	return &sdk.RenameObjectOutput{}, nil
}

// renaming checks what a request says by itself.
func (s *Service) renaming(c *principal.Caller, t target, in *sdk.RenameObjectInput) (*renaming, error) {
	if c.ListedRead || c.ListedWrite {
		return nil, accessDenied.says("Access Denied: an ACL cannot grant permission to rename objects. " +
			"Use a policy instead.")
	}
	source := protocol.RenameSource(string(t.bucket), aws.ToString(in.RenameSource))
	if source == "" {
		return nil, invalidArgument.says("The rename source must be the URL-encoded key of an object in the same bucket.", "ArgumentName", "x-amz-rename-source")
	}
	if err := checkKey(&source); err != nil {
		return nil, err
	}
	if source == t.key {
		return nil, invalidRequest.says("The source and the destination of a rename must be different keys.")
	}
	token, err := s.renameToken(in.ClientToken)
	if err != nil {
		return nil, err
	}
	asked, err := json.Marshal(in)
	if err != nil {
		return nil, fmt.Errorf("rename digest: %w", err)
	}
	digest := sha256.Sum256(asked)
	return &renaming{
		scope: scope{caller: c, bucket: t.bucket},
		cmd:   &fsm.RenameObject{Bucket: t.bucket, From: source, To: t.key, Token: token, Asked: digest[:16]},
		from:  conditional{in.SourceIfMatch, in.SourceIfNoneMatch, in.SourceIfModifiedSince, in.SourceIfUnmodifiedSince},
		to:    conditional{in.DestinationIfMatch, in.DestinationIfNoneMatch, in.DestinationIfModifiedSince, in.DestinationIfUnmodifiedSince},
	}, nil
}

// renameToken returns the client's token, or else a new one: a proposal whose answer was lost has to be recognized too.
func (s *Service) renameToken(given *string) (string, error) {
	token := aws.ToString(given)
	if len(token) > maxToken || strings.ContainsFunc(token, func(r rune) bool { return r < '!' || r > '~' }) {
		return "", invalidArgument.says("The client token must be at most 64 printable ASCII characters, without spaces.", "ArgumentName", "x-amz-client-token")
	}
	if token != "" {
		return token, nil
	}
	var random [16]byte
	if _, err := io.ReadFull(s.cfg.Rand, random[:]); err != nil {
		return "", fmt.Errorf("rename token: %w", err)
	}
	return hex.EncodeToString(random[:]), nil
}

// decide compares the request with the state, and completes the command. done is set if the rename has happened already.
func (r *renaming) decide(v *fsm.View, gate fsm.Gate, now time.Time) (done bool, err error) {
	c := r.cmd
	c.Born, c.Now = gate.Born, now.UnixMilli()
	if used, same := c.Repeats(v); same {
		return true, nil
	} else if used {
		return false, tokenMismatch.with()
	}
	if gate.Versioning != fsm.Unversioned {
		return false, invalidRequest.says("RenameObject is not supported in a versioned bucket. Copy the object and delete the original.")
	}
	from, exists := fsm.Objects.Get(v, fsm.NewObjectID(c.Bucket, c.From))
	if !exists {
		return false, noSuchKey.with("Key", c.From)
	}
	c.FromRev, r.crypt = from.Rev, from.Crypt
	if name := r.from.failed(&from.ObjectHead, now); name != "" {
		return false, preconditionFailed.with("Condition", "x-amz-rename-source-"+strings.ToLower(name))
	}
	if r.to == (conditional{}) {
		return false, nil
	}
	to, exists := fsm.ObjectHeads.Get(v, fsm.NewObjectID(c.Bucket, c.To))
	c.ToRev = &to.Rev
	name := ""
	switch {
	case exists:
		name = r.to.failed(&to.ObjectHead, now)
	case r.to.match != nil:
		name = "If-Match"
	case r.to.modifiedSince != nil:
		name = "If-Modified-Since"
	}
	if name != "" {
		return false, preconditionFailed.with("Condition", name)
	}
	return false, nil
}

// forgetRenames removes what an index group remembers of renames that are older than renameMemory.
func (s *Service) forgetRenames(ctx context.Context, g Group) error {
	cmd := &fsm.ForgetRenames{Before: s.agreed(ctx) - renameMemory.Milliseconds()}
	for {
		err := s.local(g, cmd.Check)
		if err == nil {
			err = g.Propose(ctx, cmd)
		}
		if errors.Is(err, fsm.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
