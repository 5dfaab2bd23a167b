package sts

import (
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"hive/awsd/auth/principal"
)

// ForLink issues credentials that act as a caller who has signed in at the web console. They sign one link and are then forgotten. They
// last no longer than temporary credentials that the caller has signed in with.
func (s *Service) ForLink(c *principal.Caller, life time.Duration) (*types.Credentials, error) {
	sess := *c.Session
	if sess.Kind != principal.UserSession {
		life = min(life, sess.Expires.Sub(s.cfg.Clock()))
	}
	sess.Console = false
	out, err := s.issue(c.Account, &sess, int32(life/time.Second), nil)
	if err != nil {
		return nil, err
	}
	return out.credentials, nil
}
