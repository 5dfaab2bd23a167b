package rds

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/rds/rdsfsm"
)

func adding(tags []types.Tag) operation.TagChange {
	tagIn := func(t types.Tag) fsm.Tag { return fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)} }
	return operation.TagChange{Add: operation.Each(tags, tagIn)}
}

func tagsOut(tags []fsm.Tag) []types.Tag {
	return operation.Each(tags, func(t fsm.Tag) types.Tag { return types.Tag{Key: &t.Key, Value: &t.Value} })
}

// taggable is a kind without its type.
type taggable interface {
	// edit returns the common part of a resource, and a function that saves changes of it.
	edit(d *fsm.Draft, scope rdsfsm.DBScope, arn string) (head *rdsfsm.DBResource, save func(), err error)
	heads(v *fsm.View, account fsm.AccountID) []*rdsfsm.DBResource
}

var taggables = map[string]taggable{
	rdsfsm.DBInstanceARN: instances, rdsfsm.DBSnapshotARN: snapshots, rdsfsm.DBBackupARN: backups,
	rdsfsm.DBSubnetGroupARN: subnetGroups, rdsfsm.DBParameterGroupARN: parameterGroups,
}

func (k kind[T, P]) edit(d *fsm.Draft, scope rdsfsm.DBScope, arn string) (*rdsfsm.DBResource, func(), error) {
	x, err := k.find(d.View(), scope, arn)
	if err != nil {
		return nil, nil, err
	}
	return x.Head(), func() { k.save(d, x) }, nil
}

func (k kind[T, P]) heads(v *fsm.View, account fsm.AccountID) []*rdsfsm.DBResource {
	return operation.Each(k.ofAccount(v, account), P.Head)
}

func (s *Service) tagged(d *fsm.Draft, c *principal.Caller, arn string) (*rdsfsm.DBResource, func(), error) {
	parsed, _ := principal.ParseARN(arn)
	k := taggables[parsed.Type]
	if k == nil || parsed.Service != "rds" {
		return nil, nil, invalid("Invalid resource name: %.255s", arn)
	}
	return k.edit(d, s.scope(c), arn)
}

// ListTagsForResource returns the tags of a resource.
func (s *Service) ListTagsForResource(
	ctx context.Context, c *principal.Caller, in *sdk.ListTagsForResourceInput,
) (*sdk.ListTagsForResourceOutput, error) {
	out := &sdk.ListTagsForResourceOutput{TagList: []types.Tag{}}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		if strings.HasPrefix(*in.ResourceName, s.scope(c).ARN(rdsfsm.DBParameterGroupARN, defaultGroupPrefix)) {
			return nil
		}
		head, _, err := s.tagged(fsm.NewDraft(v), c, *in.ResourceName)
		if err == nil {
			out.TagList = tagsOut(head.Tags)
		}
		return err
	})
}

// AddTagsToResource adds or replaces tags.
func (s *Service) AddTagsToResource(
	ctx context.Context, c *principal.Caller, in *sdk.AddTagsToResourceInput,
) (*sdk.AddTagsToResourceOutput, error) {
	return &sdk.AddTagsToResourceOutput{}, s.Retag(ctx, c, *in.ResourceName, adding(in.Tags))
}

// RemoveTagsFromResource removes tags.
func (s *Service) RemoveTagsFromResource(
	ctx context.Context, c *principal.Caller, in *sdk.RemoveTagsFromResourceInput,
) (*sdk.RemoveTagsFromResourceOutput, error) {
	return &sdk.RemoveTagsFromResourceOutput{}, s.Retag(ctx, c, *in.ResourceName, operation.TagChange{Remove: in.TagKeys})
}

// Retag implements service.TagSource. The authorizer resolves an ARN in the same way.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		head, save, err := s.tagged(d, c, arn)
		if err != nil {
			return err
		}
		head.Tags, err = s.steps.Retag(head.Tags, change)
		save()
		return err
	})
}

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for arnType, k := range taggables {
		for _, head := range k.heads(v, owner) {
			visit(s.scopeOf(owner).ARN(arnType, head.Name), head.Tags)
		}
	}
}
