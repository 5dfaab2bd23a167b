//go:build !purego

#include "textflag.h"
#include "rounds_amd64.h"

// MD5 of one message in the lowest word of vector registers. With the ternary logic of AVX-512, a step waits for four instructions,
// and in general registers for up to five. The registers have 128 bits: after a pause, Intel's processors run wider ones slowly for a while.

#define A X0
#define B X1
#define C X2
#define D X3
#define T X4

#define STEP(a, b, c, d, step, word, s, table) \
	VPADDD.BCST (4*step)(CX), a, a; VPADDD.BCST (4*word)(AX), a, a; \
	VMOVDQA d, T; VPTERNLOGD $table, c, b, T; VPADDD T, a, a; VPROLD $s, a, a; VPADDD b, a, a
#define F(a, b, c, d, step, word, s) STEP(a, b, c, d, step, word, s, 0xb8)
#define G(a, b, c, d, step, word, s) STEP(a, b, c, d, step, word, s, 0xca)
#define H(a, b, c, d, step, word, s) STEP(a, b, c, d, step, word, s, 0x96)
#define I(a, b, c, d, step, word, s) STEP(a, b, c, d, step, word, s, 0x65)

// func singleAVX512(s *states, from *[lanes]*byte, n int)
TEXT ·singleAVX512(SB), NOSPLIT, $0-24
	MOVQ s+0(FP), SI
	MOVQ from+8(FP), AX
	MOVQ (AX), AX
	MOVQ n+16(FP), DX
	ADDQ AX, DX
	LEAQ ·sines(SB), CX
	VMOVD 0(SI), A
	VMOVD 32(SI), B
	VMOVD 64(SI), C
	VMOVD 96(SI), D

next:
	VMOVDQA A, X11; VMOVDQA B, X12; VMOVDQA C, X13; VMOVDQA D, X14
	ROUNDS
	VPADDD X11, A, A; VPADDD X12, B, B; VPADDD X13, C, C; VPADDD X14, D, D
	ADDQ $64, AX
	CMPQ AX, DX
	JB next

	VMOVD A, 0(SI)
	VMOVD B, 32(SI)
	VMOVD C, 64(SI)
	VMOVD D, 96(SI)
	RET
