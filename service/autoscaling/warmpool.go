package autoscaling

import (
	"cmp"
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// poolName is the name of the part that has a warm pool's configuration. A group has one at most.
const poolName = "pool"

func poolKey(g *scalingfsm.ScalingGroup) string {
	return scalingfsm.ScalingPartKey(g.Account, g.Name, scalingfsm.ScalingWarmPool, poolName)
}

// poolOf returns the configuration in a part; nil if there is no such part.
func poolOf(p scalingfsm.ScalingPart, exists bool) (*types.WarmPoolConfiguration, error) {
	if !exists {
		return nil, nil
	}
	return read[*types.WarmPoolConfiguration](&p)
}

// checkPool refuses a definition that a group with a warm pool cannot have.
func (l *look) checkPool() error {
	if l.pool != nil && weighted(&l.def) {
		return invalid("A group with a warm pool must measure its capacity in instances.")
	}
	return nil
}

// PutWarmPool creates or changes a group's warm pool. MaxGroupPreparedCapacity stays unless the request names it; the rest has defaults.
func (s *Service) PutWarmPool(ctx context.Context, c *principal.Caller, in *sdk.PutWarmPoolInput) (*sdk.PutWarmPoolOutput, error) {
	if in.PoolState == types.WarmPoolStateHibernated {
		return nil, invalid("The value %s for parameter PoolState is not supported: use Stopped or Running.", in.PoolState)
	}
	return &sdk.PutWarmPoolOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, err := s.see(d, account(c), *in.AutoScalingGroupName)
		if err != nil {
			return err
		}
		old := cmp.Or(l.pool, &types.WarmPoolConfiguration{})
		if l.Ending || old.Status == types.WarmPoolStatusPendingDelete {
			return bad("ScalingActivityInProgress", "The warm pool of %s is being deleted. Try again when the deletion is complete.", l.Name)
		}
		l.pool = &types.WarmPoolConfiguration{
			MaxGroupPreparedCapacity: cmp.Or(in.MaxGroupPreparedCapacity, old.MaxGroupPreparedCapacity), MinSize: cmp.Or(in.MinSize, new(int32)),
			PoolState: cmp.Or(in.PoolState, types.WarmPoolStateStopped), InstanceReusePolicy: in.InstanceReusePolicy,
		}
		if aws.ToInt32(l.pool.MaxGroupPreparedCapacity) < 0 {
			l.pool.MaxGroupPreparedCapacity = nil
		}
		x, err := l.running()
		if err != nil {
			return err
		}
		own := l.checkPool()
		l.launchAs(x)
		if err := cmp.Or(own, l.checkPool()); err != nil {
			return err
		}
		l.Retry, l.edited = 0, true // the record's change also overtakes decisions that have not seen the pool
		l.save()
		_, err = s.put(d, &l.ScalingGroup, scalingfsm.ScalingWarmPool, poolName, l.pool)
		return err
	})
}

// DeleteWarmPool deletes a warm pool that has no instances. With ForceDelete its instances are terminated, and then it goes.
func (s *Service) DeleteWarmPool(ctx context.Context, c *principal.Caller, in *sdk.DeleteWarmPoolInput) (*sdk.DeleteWarmPoolOutput, error) {
	return &sdk.DeleteWarmPoolOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, err := s.see(d, account(c), *in.AutoScalingGroupName)
		if err != nil {
			return err
		}
		switch {
		case l.pool == nil:
			return invalid("No warm pool found for the Auto Scaling group %s.", l.Name)
		case l.poolIsEmpty():
			scalingfsm.ScalingParts.Remove(d, poolKey(&l.ScalingGroup))
			return nil
		case !aws.ToBool(in.ForceDelete):
			return bad("ResourceInUse", "The warm pool of %s has instances. Set its sizes to 0 and wait, or use ForceDelete.", l.Name)
		}
		l.pool.Status = types.WarmPoolStatusPendingDelete
		_, err = s.put(d, &l.ScalingGroup, scalingfsm.ScalingWarmPool, poolName, l.pool)
		return err
	})
}

func warmed(m scalingfsm.ScalingMember) bool { return m.Warmed() }

func (l *look) poolIsEmpty() bool {
	return !slices.ContainsFunc(l.members, warmed) && len(l.launches(intoPool)) == 0
}

// DescribeWarmPool describes a group's warm pool and its instances.
func (s *Service) DescribeWarmPool(ctx context.Context, c *principal.Caller, in *sdk.DescribeWarmPoolInput) (*sdk.DescribeWarmPoolOutput, error) {
	var pool *types.WarmPoolConfiguration
	rows, next, err := operation.List(ctx, s.steps, in, operation.Listing[scalingfsm.ScalingMember]{
		Limits: operation.Limits{Least: 1, Most: 50, Usual: 50}, Key: func(m scalingfsm.ScalingMember) string { return string(m.Instance) },
		Rows: func(v *fsm.View) ([]scalingfsm.ScalingMember, error) {
			l, err := s.see(fsm.NewDraft(v), account(c), *in.AutoScalingGroupName)
			if err != nil {
				return nil, err
			}
			pool = l.pool
			return slices.DeleteFunc(l.members, func(m scalingfsm.ScalingMember) bool { return !m.Warmed() }), nil
		},
	})
	return &sdk.DescribeWarmPoolOutput{WarmPoolConfiguration: pool, NextToken: next, Instances: operation.Each(rows, instanceOut)}, err
}
