package doctor

import (
	"errors"

	"hive/vm/vfio"
)

// gpus judges the devices that the node's configuration names. errs has for each why a guest cannot have it.
func gpus(addresses []string, errs []error) (out []Finding) {
	for i, err := range errs {
		if err == nil {
			out = append(out, fine("GPU", "%s is bound to vfio-pci, and no other card is in its IOMMU group", addresses[i]))
			continue
		}
		out = append(out, Finding{Check: "GPU", Grade: Warning, What: err.Error(), Costs: "No instance gets this device.", Do: gpuRemedy(err)})
	}
	return out
}

func gpuRemedy(err error) string {
	switch {
	case errors.Is(err, vfio.ErrNoIOMMU):
		return "Turn on VT-d or AMD-Vi in the firmware. On Intel, boot with the kernel's parameter `intel_iommu=on`."
	case errors.Is(err, vfio.ErrNotBound):
		return "Bind it, such as by `driverctl set-override ADDRESS vfio-pci`, and start the daemon again."
	case errors.Is(err, vfio.ErrShared):
		return "Name one function of each card. If the other device is another card, turn on ACS in the firmware, or use another slot."
	}
	return "Correct it with `hive config gpus=…`. `lspci -D` lists the addresses."
}
