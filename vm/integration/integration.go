// Package integration gives stock systemd guests EC2's device names and the address of the AWS API. It produces only
// data for the guest's virtual hardware, and never opens a guest's disk. vm/DESIGN.md has the reasons.
package integration

import (
	_ "embed"
	"regexp"
	"strconv"
	"strings"
)

var (
	//go:embed files/hive.rules
	rules string
	//go:embed files/names.sh
	namesScript string
	//go:embed files/hive-endpoint.service
	endpointUnit string
	//go:embed files/endpoint.sh
	endpointScript string
)

// run is a link to /run. systemd-tmpfiles runs before udev and fstab only for paths below /dev.
const run = "/dev/.hive-run"

// Credentials returns the systemd credentials, by name, of a guest that reaches the AWS API at the URL.
func Credentials(url string) map[string]string {
	return map[string]string{
		"tmpfiles.extra": "L " + run + " - - - - ../run\n" +
			file("hive-guest/names.sh", namesScript) +
			file("hive-guest/endpoint.sh", strings.ReplaceAll(endpointScript, "@URL@", url)) +
			file("systemd/system/hive-endpoint.service", endpointUnit) +
			// After an initrd with systemd, the disks are already known and pull in no unit.
			"L " + run + "/systemd/system/sysinit.target.wants/hive-endpoint.service - - - - ../hive-endpoint.service\n" +
			file("udev/rules.d/70-hive.rules", rules),
		// Since version 24.3, cloud-init runs all stages in one process, which can start before udev.
		"systemd.unit-dropin.cloud-init-main.service": "[Service]\nEnvironment=AWS_ENDPOINT_URL=" + url + "\n",
	}
}

// padding matches comments, indentation and empty lines. The credentials must fit into one page of sysfs.
var padding = regexp.MustCompile(`(?m)^(#.*\n|\t+|\n)`)

// file returns the line of tmpfiles.d(5) that creates a file below /run.
func file(path, content string) string {
	escape := strings.NewReplacer(`\`, `\\`, "\n", `\n`, "%", "%%")
	return "f " + run + "/" + path + " - - - - " + escape.Replace(padding.ReplaceAllString(content, "")) + "\n"
}

var deviceName = regexp.MustCompile(`^(?:/dev/)?(sd|xvd)([a-z]{1,2})([1-9]|1[0-5])?$`)

// DiskLimit encodes a volume's device name as the maximum size of a write-zeroes request, in sectors. It returns 0 for
// other names. The limit is a little over 1 GiB. In units of 4 KiB:
//
//	bit  18    1
//	bit  14    0: sd, 1: xvd
//	bits 13-4  one or two letters of 5 bits each; a is 1
//	bits 3-0   the number, or 0
//
// The root volume /dev/sda1 is the disk sda, so that its first partition has that name.
func DiskLimit(device string, root bool) int {
	m := deviceName.FindStringSubmatch(device)
	if m == nil {
		return 0
	}
	code := 0
	for _, letter := range m[2] {
		code = code<<5 | int(letter-'a'+1)
	}
	code = 1<<18 | code<<4
	if m[1] == "xvd" {
		code |= 1 << 14
	}
	if number, err := strconv.Atoi(m[3]); err == nil && !root {
		code |= number
	}
	return code * (4096 / 512)
}
