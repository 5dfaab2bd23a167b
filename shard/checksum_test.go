package shard

import "testing"

func TestChecksumsKeepTheReleasedValues(t *testing.T) {
	for size, want := range map[int]uint32{60: 0xdfdb90b4, 4099: 0xd947bd4e, 65536: 0xdfa564b4} {
		data := make([]byte, size)
		for i := range data {
			data[i] = byte(i * i >> 7)
		}
		if got := checksum(data); got != want {
			t.Errorf("%d bytes: %#x, 0.2.0 wrote %#x", size, got, want)
		}
	}
}
