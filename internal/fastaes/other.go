//go:build !amd64 || purego

package fastaes

func xtsKernels([]byte) (encrypt, decrypt xtsKernel) { return nil, nil }
