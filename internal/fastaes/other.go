//go:build !amd64

package fastaes

import "crypto/cipher"

func widen(standard cipher.AEAD, _ []byte) cipher.AEAD { return standard }

func xtsKernels([]byte) (encrypt, decrypt xtsKernel) { return nil, nil }
