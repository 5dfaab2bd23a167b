#include "go_asm.h"
#include "textflag.h"

// Each turn of a loop takes sixteen blocks. The encryption of the next ones does not depend on the hash of these, so the processor
// works on both at once. AX points to the gcmKey, BX to the sum, SI to the input and DI to the output. CX counts the bytes.

// Z0 to Z3 have the blocks of AES, and Z4 to Z7 the input.
#define LOW Z8
#define MID Z9
#define HIGH Z10
#define T Z11
#define U Z12
#define SUM Z13
#define KEY Z14
#define COUNTERS Z16
#define FOUR Z17
#define REVERSE Z18
#define POLY Z19
#define H0 Z20
#define H1 Z21
#define H2 Z22
#define H3 Z23

// XOR3 is the table with which VPTERNLOGD adds its three operands.
#define XOR3 $0x96

DATA reverse<>+0(SB)/8, $0x08090a0b0c0d0e0f
DATA reverse<>+8(SB)/8, $0x0001020304050607
GLOBL reverse<>(SB), RODATA|NOPTR, $16

// The terms x^127, x^126 and x^121 of the field's polynomial, divided by x^64.
DATA poly<>+0(SB)/8, $0xc200000000000000
GLOBL poly<>(SB), RODATA|NOPTR, $8

// Five blocks with the numbers 0 to 4.
DATA numbers<>+16(SB)/8, $1
DATA numbers<>+32(SB)/8, $2
DATA numbers<>+48(SB)/8, $3
DATA numbers<>+64(SB)/8, $4
GLOBL numbers<>(SB), RODATA|NOPTR, $80

#define BEGIN_HASH \
	VBROADCASTI32X4 reverse<>(SB), REVERSE; \
	VPBROADCASTQ    poly<>(SB), POLY; \
	VMOVDQU64       gcmKey_powers+0(AX), H0; \
	VMOVDQU64       gcmKey_powers+64(AX), H1; \
	VMOVDQU64       gcmKey_powers+128(AX), H2; \
	VMOVDQU64       gcmKey_powers+192(AX), H3; \
	VMOVDQU         (BX), X13; \
	VPSHUFB         REVERSE, SUM, SUM

#define END_HASH \
	VPSHUFB REVERSE, SUM, SUM; \
	VMOVDQU X13, (BX); \
	VZEROUPPER

// MULTIPLY adds the products of four blocks with four powers of H to LOW, MID and HIGH.
#define MULTIPLY(z, h) \
	VPCLMULQDQ $0x00, h, z, T; \
	VPCLMULQDQ $0x11, h, z, U; \
	VPXORD     T, LOW, LOW; \
	VPXORD     U, HIGH, HIGH; \
	VPCLMULQDQ $0x01, h, z, T; \
	VPCLMULQDQ $0x10, h, z, U; \
	VPTERNLOGD XOR3, T, U, MID

// FOLD is one half of Montgomery's reduction: it divides by x^64.
#define FOLD(from, into) \
	VPCLMULQDQ $0x00, POLY, from, T; \
	VPSHUFD    $0x4e, from, from; \
	VPTERNLOGD XOR3, T, from, into

// HASH continues SUM with sixteen blocks. Only the product of the first four waits for the turn before.
#define HASH(a, b, c, d) \
	VPSHUFB       REVERSE, d, d; \
	VPCLMULQDQ    $0x00, H3, d, LOW; \
	VPCLMULQDQ    $0x11, H3, d, HIGH; \
	VPCLMULQDQ    $0x01, H3, d, MID; \
	VPCLMULQDQ    $0x10, H3, d, T; \
	VPXORD        T, MID, MID; \
	VPSHUFB       REVERSE, c, c; \
	MULTIPLY(c, H2); \
	VPSHUFB       REVERSE, b, b; \
	MULTIPLY(b, H1); \
	VPSHUFB       REVERSE, a, a; \
	VPXORD        SUM, a, a; \
	MULTIPLY(a, H0); \
	FOLD(LOW, MID); \
	FOLD(MID, HIGH); \
	VEXTRACTI64X4 $1, HIGH, Y11; \
	VPXOR         Y11, Y10, Y10; \
	VEXTRACTI128  $1, Y10, X11; \
	VPXOR         X11, X10, X13

// BEGIN_COUNTERS takes the first counter from DX. With its bytes reversed, the lowest word of a block counts. R8 points to the
// key of the last round.
#define BEGIN_COUNTERS \
	VBROADCASTI32X4 (DX), COUNTERS; \
	VPSHUFB         REVERSE, COUNTERS, COUNTERS; \
	VPADDD          numbers<>(SB), COUNTERS, COUNTERS; \
	VBROADCASTI32X4 numbers<>+64(SB), FOUR; \
	MOVQ            (gcmKey_schedule+schedule_rounds)(AX), R8; \
	SHLQ            $4, R8; \
	LEAQ            (gcmKey_schedule+schedule_keys)(AX)(R8*1), R8

#define COUNT(z) \
	VPSHUFB REVERSE, COUNTERS, z; \
	VPADDD  FOUR, COUNTERS, COUNTERS; \
	VPXORD  KEY, z, z

#define ROUND(key) \
	VBROADCASTI32X4 key, KEY; \
	VAESENC KEY, Z0, Z0; VAESENC KEY, Z1, Z1; VAESENC KEY, Z2, Z2; VAESENC KEY, Z3, Z3

// LAST ends the encryption of four counters and adds the input, as a part of the round's key.
// It also asks for the memory of a later turn, because the processor does not prefetch beyond a page by itself.
#define LAST(at, z, input) \
	PREFETCHT0  (1024+at)(SI); \
	PREFETCHT0  (1024+at)(DI); \
	VPXORD      input, KEY, T; \
	VAESENCLAST T, z, z; \
	VMOVDQU64   z, at(DI)

#define LOAD \
	VMOVDQU64 0(SI), Z4; VMOVDQU64 64(SI), Z5; VMOVDQU64 128(SI), Z6; VMOVDQU64 192(SI), Z7

// CRYPT writes sixteen blocks of output, which stay in Z0 to Z3. Keys of 24 and 32 bytes have two and four more rounds.
#define CRYPT \
	VBROADCASTI32X4 (gcmKey_schedule+schedule_keys)(AX), KEY; \
	COUNT(Z0); COUNT(Z1); COUNT(Z2); COUNT(Z3); \
	CMPQ (gcmKey_schedule+schedule_rounds)(AX), $12; \
	JB   nine; \
	JE   eleven; \
	ROUND(-208(R8)); ROUND(-192(R8)); \
eleven: \
	ROUND(-176(R8)); ROUND(-160(R8)); \
nine: \
	ROUND(-144(R8)); ROUND(-128(R8)); ROUND(-112(R8)); ROUND(-96(R8)); ROUND(-80(R8)); \
	ROUND(-64(R8)); ROUND(-48(R8)); ROUND(-32(R8)); ROUND(-16(R8)); \
	VBROADCASTI32X4 (R8), KEY; \
	LOAD; \
	LAST(0, Z0, Z4); LAST(64, Z1, Z5); LAST(128, Z2, Z6); LAST(192, Z3, Z7); \
	ADDQ $256, SI; \
	ADDQ $256, DI

// func gcmEncrypt(k *gcmKey, sum, counter *block, dst, src *byte, n int)
TEXT ·gcmEncrypt(SB), NOSPLIT, $0-48
	MOVQ k+0(FP), AX
	MOVQ sum+8(FP), BX
	MOVQ counter+16(FP), DX
	MOVQ dst+24(FP), DI
	MOVQ src+32(FP), SI
	MOVQ n+40(FP), CX
	BEGIN_HASH
	BEGIN_COUNTERS

turn:
	CRYPT
	HASH(Z0, Z1, Z2, Z3)
	SUBQ $256, CX
	JG   turn
	END_HASH
	RET

// func gcmDecrypt(k *gcmKey, sum, counter *block, dst, src *byte, n int)
TEXT ·gcmDecrypt(SB), NOSPLIT, $0-48
	MOVQ k+0(FP), AX
	MOVQ sum+8(FP), BX
	MOVQ counter+16(FP), DX
	MOVQ dst+24(FP), DI
	MOVQ src+32(FP), SI
	MOVQ n+40(FP), CX
	BEGIN_HASH
	BEGIN_COUNTERS

turn:
	CRYPT
	HASH(Z4, Z5, Z6, Z7)
	SUBQ $256, CX
	JG   turn
	END_HASH
	RET

// func gcmHash(k *gcmKey, sum *block, src *byte, n int)
TEXT ·gcmHash(SB), NOSPLIT, $0-32
	MOVQ k+0(FP), AX
	MOVQ sum+8(FP), BX
	MOVQ src+16(FP), SI
	MOVQ n+24(FP), CX
	BEGIN_HASH

turn:
	LOAD
	HASH(Z4, Z5, Z6, Z7)
	ADDQ $256, SI
	SUBQ $256, CX
	JG   turn
	END_HASH
	RET
