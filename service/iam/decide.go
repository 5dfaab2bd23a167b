package iam

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/iam/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// decide runs Steps.Decide and logs the change under name. A record that was removed meanwhile is read again, like one that was
// changed, so that the refusal is that of the missing record.
func (s *Service) decide(ctx context.Context, c *principal.Caller, name string, choose func(*fsm.View) (fsm.Command, error)) error {
	var change fsm.Command
	err := s.steps.Decide(ctx, func(v *fsm.View) (_ fsm.Command, err error) {
		change, err = choose(v)
		return change, err
	}, fsm.ErrNotFound)
	if err == nil && change != nil {
		s.cfg.Log.InfoContext(ctx, "IAM changed", "change", fmt.Sprintf("%T", change), "account", c.Account, "name", name, "by", c.ARN)
	}
	return err
}

// pageOfTags returns the requested page of tags, in order of key.
func pageOfTags(p operation.Page, tags []fsm.Tag) ([]types.Tag, *string) {
	tags = slices.Clone(tags)
	slices.SortFunc(tags, func(a, b fsm.Tag) int { return strings.Compare(a.Key, b.Key) })
	tags, next := operation.Cut(p, tags, func(t fsm.Tag) string { return t.Key })
	return tagsOut(tags), next
}
