package qemu

import (
	"errors"
	"os"
	"slices"
	"strings"
)

// HostFeatures returns the names of the features of this host's processor, in order.
func HostFeatures() ([]string, error) {
	raw, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return nil, err
	}
	return featuresIn(string(raw))
}

// featuresIn reads the features of the first processor. Their line begins with "flags" on x86_64 and with "Features" on arm64.
func featuresIn(cpuinfo string) ([]string, error) {
	for line := range strings.Lines(cpuinfo) {
		name, list, _ := strings.Cut(line, ":")
		if name = strings.TrimSpace(name); name == "flags" || name == "Features" {
			out := strings.Fields(list)
			slices.Sort(out)
			return out, nil
		}
	}
	return nil, errors.New("/proc/cpuinfo lists no CPU features")
}
