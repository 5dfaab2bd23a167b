package ec2

import (
	"slices"
	"strings"

	"hive/ec2/base"
)

// instanceType is a size that instances can have.
type instanceType struct {
	Name    string // "t3.micro"
	VCPUs   int
	Memory  int64 // MiB
	Arch    string
	Threads int  // per core
	Burst   bool // what AWS calls burstable
	Current bool // generation
	GPUs    int
	TPM     bool // a node that runs the type has swtpm; set by runnable
}

// size is a step of a family of types.
type size struct {
	name   string
	vcpus  int
	memory int64 // MiB
}

// Steps that families share. Source: "Amazon EC2 instance types".
var (
	burstSizes = []size{
		{"nano", 2, 512}, {"micro", 2, 1024}, {"small", 2, 2048}, {"medium", 2, 4096}, {"large", 2, 8192},
		{"xlarge", 4, 16384}, {"2xlarge", 8, 32768},
	}
	firstBurstSizes = []size{
		{"nano", 1, 512}, {"micro", 1, 1024}, {"small", 1, 2048}, {"medium", 2, 4096}, {"large", 2, 8192},
		{"xlarge", 4, 16384}, {"2xlarge", 8, 32768},
	}
	generalSizes = []size{{"large", 2, 8192}, {"xlarge", 4, 16384}, {"2xlarge", 8, 32768}, {"4xlarge", 16, 65536}}
	generalSmall = append([]size{{"medium", 1, 4096}}, generalSizes...)
	computeSizes = []size{{"large", 2, 4096}, {"xlarge", 4, 8192}, {"2xlarge", 8, 16384}, {"4xlarge", 16, 32768}}
	computeSmall = append([]size{{"medium", 1, 2048}}, computeSizes...)
	memorySizes  = []size{{"large", 2, 16384}, {"xlarge", 4, 32768}, {"2xlarge", 8, 65536}, {"4xlarge", 16, 131072}}
	memorySmall  = append([]size{{"medium", 1, 8192}}, memorySizes...)
	// Earlier generations, which configurations of that time still name.
	microSizes    = []size{{"micro", 1, 627}}
	firstSizes    = []size{{"small", 1, 1740}, {"medium", 1, 3788}, {"large", 2, 7680}, {"xlarge", 4, 15360}}
	thirdSizes    = []size{{"medium", 1, 3840}, {"large", 2, 7680}, {"xlarge", 4, 15360}, {"2xlarge", 8, 30720}}
	fourthCompute = []size{{"large", 2, 3840}, {"xlarge", 4, 7680}, {"2xlarge", 8, 15360}, {"4xlarge", 16, 30720}}
	instanceTypes = slices.Concat(
		family(instanceType{Name: "t2", Arch: base.ArchX86, Threads: 1, Burst: true, Current: true}, firstBurstSizes),
		family(instanceType{Name: "t3", Arch: base.ArchX86, Threads: 2, Burst: true, Current: true}, burstSizes),
		family(instanceType{Name: "t3a", Arch: base.ArchX86, Threads: 2, Burst: true, Current: true}, burstSizes),
		family(instanceType{Name: "t4g", Arch: base.ArchARM, Threads: 1, Burst: true, Current: true}, burstSizes),
		family(instanceType{Name: "m5", Arch: base.ArchX86, Threads: 2, Current: true}, generalSizes),
		family(instanceType{Name: "m5a", Arch: base.ArchX86, Threads: 2, Current: true}, generalSizes),
		family(instanceType{Name: "m6i", Arch: base.ArchX86, Threads: 2, Current: true}, generalSizes),
		family(instanceType{Name: "m6a", Arch: base.ArchX86, Threads: 2, Current: true}, generalSizes),
		family(instanceType{Name: "m7i", Arch: base.ArchX86, Threads: 2, Current: true}, generalSizes),
		family(instanceType{Name: "m6g", Arch: base.ArchARM, Threads: 1, Current: true}, generalSmall),
		family(instanceType{Name: "m7g", Arch: base.ArchARM, Threads: 1, Current: true}, generalSmall),
		family(instanceType{Name: "m8g", Arch: base.ArchARM, Threads: 1, Current: true}, generalSmall),
		family(instanceType{Name: "c5", Arch: base.ArchX86, Threads: 2, Current: true}, computeSizes),
		family(instanceType{Name: "c6i", Arch: base.ArchX86, Threads: 2, Current: true}, computeSizes),
		family(instanceType{Name: "c6a", Arch: base.ArchX86, Threads: 2, Current: true}, computeSizes),
		family(instanceType{Name: "c7i", Arch: base.ArchX86, Threads: 2, Current: true}, computeSizes),
		family(instanceType{Name: "c6g", Arch: base.ArchARM, Threads: 1, Current: true}, computeSmall),
		family(instanceType{Name: "c7g", Arch: base.ArchARM, Threads: 1, Current: true}, computeSmall),
		family(instanceType{Name: "c8g", Arch: base.ArchARM, Threads: 1, Current: true}, computeSmall),
		family(instanceType{Name: "r5", Arch: base.ArchX86, Threads: 2, Current: true}, memorySizes),
		family(instanceType{Name: "r6i", Arch: base.ArchX86, Threads: 2, Current: true}, memorySizes),
		family(instanceType{Name: "r7i", Arch: base.ArchX86, Threads: 2, Current: true}, memorySizes),
		family(instanceType{Name: "r6g", Arch: base.ArchARM, Threads: 1, Current: true}, memorySmall),
		family(instanceType{Name: "r7g", Arch: base.ArchARM, Threads: 1, Current: true}, memorySmall),
		family(instanceType{Name: "r8g", Arch: base.ArchARM, Threads: 1, Current: true}, memorySmall),
		family(instanceType{Name: "t1", Arch: base.ArchX86, Threads: 1}, microSizes),
		family(instanceType{Name: "m1", Arch: base.ArchX86, Threads: 1}, firstSizes),
		family(instanceType{Name: "m3", Arch: base.ArchX86, Threads: 2}, thirdSizes),
		family(instanceType{Name: "m4", Arch: base.ArchX86, Threads: 2}, generalSizes),
		family(instanceType{Name: "c4", Arch: base.ArchX86, Threads: 2}, fourthCompute),
		gpuTypes,
	)
)

func family(of instanceType, sizes []size) []instanceType {
	out := make([]instanceType, 0, len(sizes))
	for _, s := range sizes {
		t := of
		t.Name, t.VCPUs, t.Memory = of.Name+"."+s.name, s.vcpus, s.memory
		t.Threads = min(t.Threads, t.VCPUs)
		out = append(out, t)
	}
	return out
}

// typeNamed is the type of a name.
func typeNamed(name string) (instanceType, bool) {
	i := slices.IndexFunc(instanceTypes, func(t instanceType) bool { return t.Name == name })
	if i < 0 {
		return instanceType{}, false
	}
	return instanceTypes[i], true
}

// checkType refuses a name that is no type's.
func checkType(name string) (instanceType, error) {
	t, ok := typeNamed(name)
	if !ok {
		return t, base.Invalid("Invalid value '%s' for InstanceType.", strings.ToValidUTF8(name, "?"))
	}
	return t, nil
}
