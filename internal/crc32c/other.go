//go:build !amd64

package crc32c

func begin(b []byte) (sum uint32, rest []byte) { return 0, b }
