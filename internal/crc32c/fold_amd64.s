#include "textflag.h"

// A checksum does not change if 16 bytes are replaced by zeros, and their product with a power of x is added 256 bytes later. Z0 to Z3
// carry the first 256 bytes through the message in that way. The instruction CRC32 then takes what they have become.

// x^2080 and x^2016 modulo the polynomial, with the bits reversed and shifted by one: one for each half of 16 bytes.
DATA powers<>+0(SB)/8, $0xdcb17aa4
DATA powers<>+8(SB)/8, $0xb9e02b86
GLOBL powers<>(SB), RODATA|NOPTR, $16

// The table 0x96 makes VPTERNLOGD add its three operands. The processor does not prefetch beyond a page by itself.
#define FOLD(at, z) \
	PREFETCHT0 (1024+at)(SI); \
	VPCLMULQDQ $0x00, Z4, z, Z5; \
	VPCLMULQDQ $0x11, Z4, z, z; \
	VPTERNLOGD $0x96, at(SI), Z5, z

// func fold(p *byte, n int) uint32
TEXT ·fold(SB), NOSPLIT, $256-20
	MOVQ            p+0(FP), SI
	MOVQ            n+8(FP), CX
	VBROADCASTI32X4 powers<>(SB), Z4
	MOVL            $-1, AX
	VMOVD           AX, X0 // a checksum begins with all bits set
	VPXORD          0(SI), Z0, Z0
	VMOVDQU64       64(SI), Z1
	VMOVDQU64       128(SI), Z2
	VMOVDQU64       192(SI), Z3
	SUBQ            $256, CX

turn:
	ADDQ $256, SI
	FOLD(0, Z0)
	FOLD(64, Z1)
	FOLD(128, Z2)
	FOLD(192, Z3)
	SUBQ $256, CX
	JG   turn

	VMOVDQU64 Z0, 0(SP)
	VMOVDQU64 Z1, 64(SP)
	VMOVDQU64 Z2, 128(SP)
	VMOVDQU64 Z3, 192(SP)
	VZEROUPPER
	XORL      AX, AX

word:
	CRC32Q (SP)(CX*8), AX
	INCQ   CX
	CMPQ   CX, $32
	JB     word
	NOTL   AX
	MOVL   AX, ret+16(FP)
	RET
