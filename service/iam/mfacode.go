package iam

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/pquerna/otp/totp"

	"hive/awsd/auth/access"
	"hive/awsd/auth/param"
	"hive/awsd/protocol"
	"hive/fsm"
)

// Parameters of the TOTP codes (RFC 6238).
const (
	stepSeconds = 30
	codeLength  = 6
	// stepsAround is the tolerated distance between a code and the device's clock, in steps (RFC 6238, 5.2).
	stepsAround = 1
	// stepsToFind is the greatest clock error that two consecutive codes can correct, in steps: ten minutes.
	stepsToFind = 20
	// triesPerStep is the number of wrong codes after which a device is locked for the rest of the step. It prevents trying all
	// million codes.
	triesPerStep = 5
)

// codeAt returns the code for a time step. The seed is in base32.
func codeAt(seed string, step int64) (string, error) {
	code, err := totp.GenerateCode(seed, time.Unix(step*stepSeconds, 0))
	if err != nil {
		return "", fmt.Errorf("compute an MFA code: %w", err)
	}
	return code, nil
}

// sameCode compares a code in constant time.
func sameCode(seed string, step int64, code string) (bool, error) {
	want, err := codeAt(seed, step)
	return err == nil && subtle.ConstantTimeCompare([]byte(want), []byte(code)) == 1, err
}

// findTwo finds the step of the second of two consecutive codes, close to now and later than the last used step.
func findTwo(seed string, now, used int64, first, second string) (step int64, ok bool, err error) {
	for off := int64(0); off <= stepsToFind; off++ {
		for _, at := range []int64{now + off, now - off} {
			if at-1 <= used {
				continue
			}
			one, err := sameCode(seed, at-1, first)
			if err != nil {
				return 0, false, err
			}
			two, err := sameCode(seed, at, second)
			if err != nil {
				return 0, false, err
			}
			if one && two {
				return at, true, nil
			}
		}
	}
	return 0, false, nil
}

// findOne finds the step of a code, close to now and later than the last used step.
func findOne(seed string, now, used int64, code string) (step int64, ok bool, err error) {
	for at := max(now-stepsAround, used+1); at <= now+stepsAround; at++ {
		if same, err := sameCode(seed, at, code); same || err != nil {
			return at, same, err
		}
	}
	return 0, false, nil
}

func validCode(value *string, parameter string) (string, error) {
	if value == nil {
		return "", param.Broken(parameter, "Member must not be null")
	}
	if len(*value) != codeLength || strings.Trim(*value, "0123456789") != "" {
		return "", param.Broken(parameter, `Member must satisfy regular expression pattern: [\d]{6}`)
	}
	return *value, nil
}

func badCode() error {
	return protocol.Errorf(http.StatusForbidden, "InvalidAuthenticationCode", "Authentication code for device is not valid.")
}

// codeTries counts the wrong codes for each device in the current step. Each node counts for itself.
type codeTries struct {
	mu    sync.Mutex // guards step and wrong
	step  int64
	wrong map[string]int
}

// take counts an attempt as wrong before the code is checked, so that parallel attempts cannot exceed the limit. It returns false
// if the device is locked.
func (t *codeTries) take(serial string, step int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if step != t.step || t.wrong == nil {
		t.step, t.wrong = step, map[string]int{}
	}
	if t.wrong[serial] >= triesPerStep {
		return false
	}
	t.wrong[serial]++
	return true
}

// right undoes take after a correct code.
func (t *codeTries) right(serial string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.wrong[serial] > 0 {
		t.wrong[serial]--
	}
}

// seed decrypts a device's seed, which is in base32.
func (s *Service) seed(d fsm.MFADevice) (string, error) {
	seed, err := s.cfg.Sealer.Open(d.Seed, d.SealContext())
	if err != nil {
		return "", fmt.Errorf("decrypt the seed of %s: %w", d.Serial(), err)
	}
	return string(seed), nil
}

func (s *Service) step() int64 { return s.cfg.Clock().Unix() / stepSeconds }

// VerifyMFA verifies the current code of a user's MFA device, which serial names. A code can be used once: VerifyMFA records its
// step before it returns. The error is access.ErrMFA if the code proves nothing. Any other error means that it could not be
// checked.
func (s *Service) VerifyMFA(ctx context.Context, account fsm.AccountID, user fsm.EntityID, serial, code string) error {
	now := s.step()
	if err := s.cfg.Group.ReadIndex(ctx); err != nil {
		return fmt.Errorf("verify an MFA code: %w", err)
	}
	var d fsm.MFADevice
	err := s.cfg.Group.View(func(v *fsm.View) error {
		var ok bool
		if d, ok = fsm.MFADeviceBySerial(v, account, serial); !ok || user == "" || d.User != user {
			return access.ErrMFA
		}
		return nil
	})
	if err != nil {
		return err
	}
	if !s.tries.take(serial, now) {
		return access.ErrMFA
	}
	seed, err := s.seed(d)
	if err != nil {
		return err
	}
	step, ok, err := findOne(seed, now+d.Skew, d.Step, code)
	if err != nil {
		return err
	}
	if !ok {
		return access.ErrMFA
	}
	s.tries.right(serial)
	d.Step = step
	switch err := s.cfg.Group.Propose(ctx, &fsm.UpdateMFADevice{Device: d}); {
	case errors.Is(err, fsm.ErrConflict), errors.Is(err, fsm.ErrNotFound): // the code was used or the device changed in the meantime
		return access.ErrMFA
	case err != nil:
		return fmt.Errorf("record that an MFA code was used: %w", err)
	}
	return nil
}
