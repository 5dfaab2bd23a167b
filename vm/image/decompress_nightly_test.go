//go:build nightly

package image

import (
	"strings"
	"testing"
)

//hive:test guests 1m
func TestADecompressionBombIsRefused(t *testing.T) {
	_, err := decompressed(t, zstdHeader+"\x38"+strings.Repeat(zeroBlock, 40000))
	if err == nil || !strings.Contains(err.Error(), "expands to more than 4 GiB") {
		t.Errorf("got %v", err)
	}
}
