package nodedir

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"hive/ec2"
	"hive/node/cluster"
	"hive/vm/vfio"
)

// GPU is a PCI device of a node that backs a family of instance types.
type GPU struct {
	Family  string `json:"family"`  // g4dn
	Address string `json:"address"` // 0000:3b:00.0
}

// GPUs are those that an operator has named.
type GPUs []GPU

// ParseGPUs parses the output of String. It does not validate the parts.
func ParseGPUs(text string) (out GPUs, err error) {
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' }) {
		family, address, ok := strings.Cut(strings.ToLower(word), "@")
		if !ok {
			return nil, fmt.Errorf("%q: expected FAMILY@ADDRESS, such as g4dn@0000:3b:00.0", word)
		}
		out = append(out, GPU{family, address})
	}
	return out, nil
}

// String returns a list such as g4dn@0000:3b:00.0,g4dn@0000:5e:00.0.
func (all GPUs) String() string {
	var words []string
	for _, g := range all {
		words = append(words, g.Family+"@"+g.Address)
	}
	return strings.Join(words, ",")
}

// Addresses returns the PCI addresses.
func (all GPUs) Addresses() (out []string) {
	for _, g := range all {
		out = append(out, g.Address)
	}
	return out
}

// Validate does not look at the devices, because they may get their driver at the next boot.
func (all GPUs) Validate() error {
	for i, g := range all {
		if !slices.Contains(ec2.GPUFamilies(), g.Family) {
			return fmt.Errorf("%w: %q is not a GPU instance family: specify one of %s",
				cluster.ErrBadInput, g.Family, strings.Join(ec2.GPUFamilies(), ", "))
		}
		if err := vfio.CheckAddress(g.Address); err != nil {
			return fmt.Errorf("%w: %w: `lspci -D` lists the devices", cluster.ErrBadInput, err)
		}
		if slices.Contains(all[:i].Addresses(), g.Address) {
			return fmt.Errorf("%w: the device %s is specified more than once", cluster.ErrBadInput, g.Address)
		}
	}
	return nil
}

// Usable returns the addresses of those that guests can have now, by family, and why they cannot have the others.
func (all GPUs) Usable() (map[string][]string, error) {
	out := map[string][]string{}
	errs := vfio.Host.Check(all.Addresses())
	for i, g := range all {
		if errs[i] == nil {
			out[g.Family] = append(out[g.Family], g.Address)
		}
	}
	return out, errors.Join(errs...)
}
