//go:build !purego

#include "textflag.h"

// Eight blocks, in X0 to X7, go through the rounds together. Their tweaks wait on the stack. AX points to the keys for the data, BX to
// those for the tweaks, SI to the input and DI to the output. CX counts the bytes, and DX has the number of the next sector.

#define KEY X8
#define TWEAK X9
#define NEXT X10
#define T X11
#define CARRIES X12

// What the highest bit of each half of a tweak adds to the other half when it is shifted out.
DATA carries<>+0(SB)/8, $0x87
DATA carries<>+8(SB)/8, $1
GLOBL carries<>(SB), RODATA|NOPTR, $16

#define ONE(op, i) MOVOU (16*i)(BX), KEY; op KEY, NEXT

// PREPARE computes the first tweak of the next sector. It runs one sector ahead, because each of its rounds waits for the one before.
#define PREPARE \
	MOVQ DX, NEXT; \
	INCQ DX; \
	ONE(PXOR, 0); ONE(AESENC, 1); ONE(AESENC, 2); ONE(AESENC, 3); ONE(AESENC, 4); ONE(AESENC, 5); ONE(AESENC, 6); ONE(AESENC, 7); \
	ONE(AESENC, 8); ONE(AESENC, 9); ONE(AESENC, 10); ONE(AESENC, 11); ONE(AESENC, 12); ONE(AESENC, 13); ONE(AESENCLAST, 14)

// TAKE loads and masks a block, and multiplies the tweak by x.
#define TAKE(i, x) \
	MOVOU  (16*i)(SI), x; \
	PXOR   TWEAK, x; \
	MOVOU  TWEAK, (16*i)(SP); \
	PSHUFD $0x13, TWEAK, T; \
	PSRAL  $31, T; \
	PAND   CARRIES, T; \
	PADDQ  TWEAK, TWEAK; \
	PXOR   T, TWEAK

#define GIVE(i, x) \
	MOVOU (16*i)(SP), T; \
	PXOR  T, x; \
	MOVOU x, (16*i)(DI)

#define EIGHT(op, i) \
	MOVOU (16*i)(AX), KEY; \
	op KEY, X0; op KEY, X1; op KEY, X2; op KEY, X3; op KEY, X4; op KEY, X5; op KEY, X6; op KEY, X7

#define SECTORS(round, last) \
	MOVOU carries<>(SB), CARRIES; \
	PREPARE; \
sector: \
	MOVO  NEXT, TWEAK; \
	PREPARE; \
blocks: \
	TAKE(0, X0); TAKE(1, X1); TAKE(2, X2); TAKE(3, X3); TAKE(4, X4); TAKE(5, X5); TAKE(6, X6); TAKE(7, X7); \
	EIGHT(PXOR, 0); EIGHT(round, 1); EIGHT(round, 2); EIGHT(round, 3); EIGHT(round, 4); EIGHT(round, 5); EIGHT(round, 6); EIGHT(round, 7); \
	EIGHT(round, 8); EIGHT(round, 9); EIGHT(round, 10); EIGHT(round, 11); EIGHT(round, 12); EIGHT(round, 13); EIGHT(last, 14); \
	GIVE(0, X0); GIVE(1, X1); GIVE(2, X2); GIVE(3, X3); GIVE(4, X4); GIVE(5, X5); GIVE(6, X6); GIVE(7, X7); \
	ADDQ  $128, SI; \
	ADDQ  $128, DI; \
	SUBQ  $128, CX; \
	TESTQ $511, CX; \
	JNZ   blocks; \
	TESTQ CX, CX; \
	JG    sector

// func xtsEncrypt(data, tweak *schedule, dst, src *byte, n int, first uint64)
TEXT ·xtsEncrypt(SB), NOSPLIT, $128-48
	MOVQ data+0(FP), AX
	MOVQ tweak+8(FP), BX
	MOVQ dst+16(FP), DI
	MOVQ src+24(FP), SI
	MOVQ n+32(FP), CX
	MOVQ first+40(FP), DX
	SECTORS(AESENC, AESENCLAST)
	RET

// func xtsDecrypt(data, tweak *schedule, dst, src *byte, n int, first uint64)
TEXT ·xtsDecrypt(SB), NOSPLIT, $128-48
	MOVQ data+0(FP), AX
	MOVQ tweak+8(FP), BX
	MOVQ dst+16(FP), DI
	MOVQ src+24(FP), SI
	MOVQ n+32(FP), CX
	MOVQ first+40(FP), DX
	SECTORS(AESDEC, AESDECLAST)
	RET
