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
		out = append(out, Finding{Check: "GPU",
			Grade: Warning, What: err.Error(), Costs: "This device cannot be assigned to instances.", Do: gpuRemedy(err)})
	}
	return out
}

func gpuRemedy(err error) string {
	switch {
	case errors.Is(err, vfio.ErrNoIOMMU):
		return "Enable VT-d or AMD-Vi in the firmware. On Intel, boot with the kernel parameter `intel_iommu=on`."
	case errors.Is(err, vfio.ErrNotBound):
		return "Bind it, for example with `driverctl set-override ADDRESS vfio-pci`, and restart the daemon."
	case errors.Is(err, vfio.ErrShared):
		return "Specify one function per card. If the other device is another card, enable ACS in the firmware, " +
			"or use another slot."
	}
	return "Correct it with `hive config gpus=…`. `lspci -D` lists the addresses."
}
