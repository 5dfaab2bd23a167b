//go:build !amd64 || purego

package multimd5

// kernels returns none: each message is hashed by itself.
func kernels() []kernel { return nil }

func singleKernel() kernel { return nil }
