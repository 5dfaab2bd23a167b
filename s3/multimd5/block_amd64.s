//go:build !purego

#include "textflag.h"
#include "rounds_amd64.h"

// MD5 (RFC 1321) of eight messages at once. Each register has one word of all eight, so a step is the same few instructions as
// for one message. The words are brought into that order by shuffles, because gather instructions are slow on many processors.

#define A Y0
#define B Y1
#define C Y2
#define D Y3
#define T Y4
#define ONES Y5

// WORD(i) is word i of the eight blocks, on the stack. DI is aligned, and CX points to the sines.
#define WORD(i) (32*(i))(DI)

// LOAD reads 16 bytes of two lanes, at position DX.
#define LOAD(low, high, at, x, y) \
	VMOVDQU at(low)(DX*1), x; \
	VINSERTI128 $1, at(high)(DX*1), y, y

// TRANSPOSE stores words i to i+3 of all lanes.
#define TRANSPOSE(i, at) \
	LOAD(R8, R12, at, X6, Y6); LOAD(R9, R13, at, X7, Y7); LOAD(R10, AX, at, X8, Y8); LOAD(R11, BX, at, X9, Y9); \
	VPUNPCKLDQ Y7, Y6, Y10; VPUNPCKHDQ Y7, Y6, Y6; VPUNPCKLDQ Y9, Y8, Y7; VPUNPCKHDQ Y9, Y8, Y8; \
	VPUNPCKLQDQ Y7, Y10, Y9; VMOVDQA Y9, WORD(i); \
	VPUNPCKHQDQ Y7, Y10, Y9; VMOVDQA Y9, WORD(i+1); \
	VPUNPCKLQDQ Y8, Y6, Y9; VMOVDQA Y9, WORD(i+2); \
	VPUNPCKHQDQ Y8, Y6, Y9; VMOVDQA Y9, WORD(i+3)

// BEGIN is the part of a step that does not wait for the step before it.
#define BEGIN(a, step, word) \
	VPBROADCASTD (4*step)(CX), T; \
	VPADDD WORD(word), T, T; \
	VPADDD T, a, a

// BLOCKS is the body of both functions. SI points to the state, BX to the lanes, and the length is on the stack.
#define BLOCKS \
	MOVQ 0(BX), R8; MOVQ 8(BX), R9; MOVQ 16(BX), R10; MOVQ 24(BX), R11; \
	MOVQ 32(BX), R12; MOVQ 40(BX), R13; MOVQ 48(BX), AX; MOVQ 56(BX), BX; \
	LEAQ 31(SP), DI; ANDQ $~31, DI; \
	LEAQ ·sines(SB), CX; \
	VMOVDQU 0(SI), A; VMOVDQU 32(SI), B; VMOVDQU 64(SI), C; VMOVDQU 96(SI), D; \
	VPCMPEQD ONES, ONES, ONES; \
	XORQ DX, DX; \
next: \
	VMOVDQA A, Y11; VMOVDQA B, Y12; VMOVDQA C, Y13; VMOVDQA D, Y14; \
	TRANSPOSE(0, 0); TRANSPOSE(4, 16); TRANSPOSE(8, 32); TRANSPOSE(12, 48); \
	ROUNDS; \
	VPADDD Y11, A, A; VPADDD Y12, B, B; VPADDD Y13, C, C; VPADDD Y14, D, D; \
	ADDQ $64, DX; \
	CMPQ DX, 544(SP); \
	JB next; \
	VMOVDQU A, 0(SI); VMOVDQU B, 32(SI); VMOVDQU C, 64(SI); VMOVDQU D, 96(SI); \
	VZEROUPPER

// With AVX2, each function uses b, the result of the step before, as late as possible.
#define END(a, b, s) VPADDD T, a, a; VPSLLD $s, a, T; VPSRLD $(32-s), a, a; VPOR T, a, a; VPADDD b, a, a
#define F(a, b, c, d, step, word, s) BEGIN(a, step, word); VPXOR c, d, T; VPAND b, T, T; VPXOR d, T, T; END(a, b, s)
#define G(a, b, c, d, step, word, s) BEGIN(a, step, word); VPANDN c, d, T; VPADDD T, a, a; VPAND b, d, T; END(a, b, s)
#define H(a, b, c, d, step, word, s) BEGIN(a, step, word); VPXOR c, d, T; VPXOR b, T, T; END(a, b, s)
#define I(a, b, c, d, step, word, s) BEGIN(a, step, word); VPXOR ONES, d, T; VPOR b, T, T; VPXOR c, T, T; END(a, b, s)

// func blocksAVX2(s *states, from *[lanes]*byte, n int)
TEXT ·blocksAVX2(SB), 0, $552-24
	MOVQ s+0(FP), SI
	MOVQ from+8(FP), BX
	MOVQ n+16(FP), DX
	MOVQ DX, 544(SP)
	BLOCKS
	RET

#undef F
#undef G
#undef H
#undef I

// AVX-512 has any function of three words, given by its truth table over d, b and c, and a rotation. The registers keep their 256
// bits, because wider ones lower the clock of some processors.
#define STEP(a, b, c, d, step, word, s, table) \
	BEGIN(a, step, word); VMOVDQA d, T; VPTERNLOGD $table, c, b, T; VPADDD T, a, a; VPROLD $s, a, a; VPADDD b, a, a
#define F(a, b, c, d, step, word, s) STEP(a, b, c, d, step, word, s, 0xb8)
#define G(a, b, c, d, step, word, s) STEP(a, b, c, d, step, word, s, 0xca)
#define H(a, b, c, d, step, word, s) STEP(a, b, c, d, step, word, s, 0x96)
#define I(a, b, c, d, step, word, s) STEP(a, b, c, d, step, word, s, 0x65)

// func blocksAVX512(s *states, from *[lanes]*byte, n int)
TEXT ·blocksAVX512(SB), 0, $552-24
	MOVQ s+0(FP), SI
	MOVQ from+8(FP), BX
	MOVQ n+16(FP), DX
	MOVQ DX, 544(SP)
	BLOCKS
	RET
