package ec2

import "testing"

func TestTheDeviceNamesOfTheCSIDriverAreValid(t *testing.T) {
	for name, want := range map[string]bool{
		"/dev/xvdaa": true, "/dev/xvdaz": true, "/dev/xvdba": true, "/dev/xvddx": true, "/dev/xvdb": true,
		"/dev/sdz": true, "/dev/sda2": true, "/dev/xvdea": false, "/dev/xvdaaa": false, "/dev/nvme1n1": false,
	} {
		if got := deviceName.MatchString(name); got != want {
			t.Errorf("%s: valid is %v", name, got)
		}
	}
}
