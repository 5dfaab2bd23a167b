package ec2

import (
	"cmp"
	"context"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// An instance can have fewer processors than its type, for software that is licensed by core. As in AWS, it takes the room and the quota of
// its type all the same.

// upTo returns the numbers from 1 to n.
func upTo(n int) (out []int32) {
	for i := range int32(n) {
		out = append(out, i+1)
	}
	return out
}

// numbersUpTo returns them as the values of a filter.
func numbersUpTo(n int) []string {
	return operation.Each(upTo(n), func(i int32) string { return strconv.Itoa(int(i)) })
}

// cpuOptions returns the processors of an instance of the type after a request. The result is zero if they are the type's own.
func (t instanceType) cpuOptions(had fsm.CPUOptions, cores, threads *int32) (fsm.CPUOptions, error) {
	out := t.processors(had)
	for _, option := range []struct {
		name  string
		asked *int32
		to    *int
		most  int
	}{{"CoreCount", cores, &out.Cores, t.cores()}, {"ThreadsPerCore", threads, &out.Threads, t.Threads}} {
		if option.asked == nil {
			continue
		}
		if *option.to = int(*option.asked); *option.to < 1 || *option.to > option.most {
			return out, base.Invalid("Value (%d) for parameter %s is invalid. Specify a value from 1 to %d for %s.",
				*option.to, option.name, option.most, t.Name)
		}
	}
	if out == t.processors(fsm.CPUOptions{}) {
		return fsm.CPUOptions{}, nil
	}
	return out, nil
}

// processors returns what an instance of the type has with these options.
func (t instanceType) processors(chosen fsm.CPUOptions) fsm.CPUOptions {
	return cmp.Or(chosen, fsm.CPUOptions{Cores: t.cores(), Threads: t.Threads})
}

// checkCPU reads the processors of a launch whose type is known.
func (l *launch) checkCPU() (err error) {
	if l.cpu == nil {
		return nil
	}
	if l.processors, err = l.typ.cpuOptions(fsm.CPUOptions{}, l.cpu.CoreCount, l.cpu.ThreadsPerCore); err != nil {
		return err
	}
	if l.nested, err = l.typ.nesting(nil, l.cpu.NestedVirtualization); err != nil {
		return err
	}
	return constants.Supports(l.cpu, "CoreCount", "ThreadsPerCore", "NestedVirtualization")
}

// nesting returns fsm.Instance.Nested after a request.
func (t instanceType) nesting(had *bool, asked types.NestedVirtualizationSpecification) (*bool, error) {
	switch asked {
	case "":
		return had, nil
	case types.NestedVirtualizationSpecificationDisabled:
		return new(false), nil
	case types.NestedVirtualizationSpecificationEnabled:
		if t.Arch != base.ArchX86 {
			return nil, base.Bad(base.CodeCombination,
				"The instance type %s does not support nested virtualization. Use an x86_64 type.", t.Name)
		}
		return new(true), nil
	}
	return nil, base.Invalid("Value (%s) for parameter NestedVirtualization is invalid. Specify enabled or disabled.",
		asked)
}

// nestingAt returns fsm.Instance.Nested for a launch. During an upgrade, only a request to enable it is refused.
func (l *launch) nestingAt(v *fsm.View) *bool {
	if enabled := aws.ToBool(l.nested); enabled || fsm.LevelReached(v, 4) {
		return &enabled
	}
	return nil
}

func cpuOut(i fsm.Instance, t instanceType) *types.CpuOptions {
	threads := max(t.Threads, 1)
	has := cmp.Or(i.CPU, fsm.CPUOptions{Cores: i.VCPUs / threads, Threads: threads})
	out := &types.CpuOptions{CoreCount: aws.Int32(int32(has.Cores)), ThreadsPerCore: aws.Int32(int32(has.Threads))}
	if i.Nests() {
		out.NestedVirtualization = types.NestedVirtualizationSpecificationEnabled
	} else if i.Nested != nil {
		out.NestedVirtualization = types.NestedVirtualizationSpecificationDisabled
	}
	return out
}

// ModifyInstanceCpuOptions changes the processors of a stopped instance.
func (s *Service) ModifyInstanceCpuOptions(ctx context.Context, c *principal.Caller, in *sdk.ModifyInstanceCpuOptionsInput) (*sdk.ModifyInstanceCpuOptionsOutput, error) {
	id, err := base.RequiredID("i", "InstanceId", in.InstanceId)
	if err != nil {
		return nil, err
	}
	if err := constants.Supports(in, "InstanceId", "CoreCount", "ThreadsPerCore", "NestedVirtualization"); err != nil {
		return nil, err
	}
	var now *types.CpuOptions
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		own, err := ownInstances(v, base.Account(c), []string{id})
		if err != nil {
			return nil, err
		}
		d := fsm.NewDraft(v)
		i, _ := fsm.Instances.Read(d, own[0].ID)
		if i.State != fsm.InstanceStopped {
			return nil, base.Bad("IncorrectInstanceState", "The instance '%s' is not in the 'stopped' state.", id)
		}
		t, _ := typeNamed(i.Type)
		if i.CPU, err = t.cpuOptions(i.CPU, in.CoreCount, in.ThreadsPerCore); err != nil {
			return nil, err
		}
		if i.Nested, err = t.nesting(i.Nested, in.NestedVirtualization); err != nil {
			return nil, err
		}
		now = cpuOut(i, t)
		fsm.Instances.Save(d, i.ID, i)
		return d.Command(), operation.DryRun(in.DryRun)
	})
	if err != nil {
		return nil, err
	}
	return &sdk.ModifyInstanceCpuOptionsOutput{
		InstanceId: &id, CoreCount: now.CoreCount, ThreadsPerCore: now.ThreadsPerCore,
		NestedVirtualization: now.NestedVirtualization,
	}, nil
}
