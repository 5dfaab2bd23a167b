package qemu

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// trial is the guest of the probe. Its code is in a file in memory, which QEMU inherits as file descriptor 3.
type trial struct {
	code string   // hexadecimal
	boot bool     // the code is the boot sector of a disk
	args []string // how QEMU starts it
	exit int      // status of QEMU when the guest has come to its end
	says string   // what QEMU then has printed
}

// trialOf returns the guest for an architecture.
func trialOf(arch string) trial {
	const file = "/proc/self/fd/3"
	if arch == ARM {
		return trial{code: probeCodeARM, says: "+", args: []string{"-machine", "virt,gic-version=max", "-kernel", file, "-serial", "stdio"}}
	}
	return trial{code: probeCode, boot: true, exit: probeExit, args: []string{
		"-machine", "q35,smm=off,graphics=off", "-device", "isa-debug-exit,iobase=0xf4,iosize=4",
		"-blockdev", object(map[string]any{"driver": "raw", "node-name": "disk", "read-only": true, "file": map[string]any{"driver": "file", "filename": file}}),
		"-device", "virtio-blk-pci,drive=disk,bootindex=1",
	}}
}

// probeExit is QEMU's exit status when the guest for x86_64 has finished: the guest's code 0x10, doubled, plus one. Source:
// hw/misc/debugexit.c of QEMU.
const probeExit = 0x10<<1 | 1

// file creates the file in memory.
func (g trial) file() (*os.File, error) {
	code, err := hex.DecodeString(g.code)
	if err != nil {
		return nil, err
	}
	fd, err := unix.MemfdCreate("hive-probe", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("memfd_create: %w", err)
	}
	f := os.NewFile(uintptr(fd), "hive-probe")
	_, err = f.Write(code)
	if err == nil && g.boot {
		_, err = f.WriteAt([]byte{0x55, 0xaa}, 510)
		err = errors.Join(err, f.Truncate(1<<20)) // SeaBIOS boots from no smaller disk
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// probeCode is the probe's guest for x86_64, a boot sector that SeaBIOS loads. Its start alone would prove little. On some hosts KVM
// runs a BIOS but is a hundred times too slow when page tables change, or rejects the model-specific registers of the
// host's own processor. So the guest behaves like a kernel. It enters long mode with its own page tables. Then, 100
// times, it writes to each of 12,032 pages, reloads the tables and executes CPUID. That takes 0.1 s with nested paging,
// 0.4 s under TCG, and 6 s on such a host. In GNU assembler:
//
//	.code16
//	    ljmp $0,$1f
//	1:  cli; xor %ax,%ax; mov %ax,%ds; mov %ax,%ss; mov $0x7c00,%sp
//	    mov $0x9000,%di; mov %ax,%es; cld; mov $0x1800,%cx; rep stosw   # three tables: PML4, PDPT, PD
//	    movl $0xa003,0x9000; movl $0xb003,0xa000
//	    mov $0xb000,%di; mov $0x83,%eax; mov $32,%cx                    # 32 pages of 2 MiB, as they lie
//	2:  mov %eax,(%di); add $0x200000,%eax; add $8,%di; loop 2b
//	    mov %cr4,%eax; or $0x20,%eax; mov %eax,%cr4; mov $0x9000,%eax; mov %eax,%cr3
//	    mov $0xc0000080,%ecx; rdmsr; or $0x100,%eax; wrmsr; lgdt gdtr
//	    mov %cr0,%eax; or $0x80000001,%eax; mov %eax,%cr0; ljmp $8,$long
//	.code64
//	long: mov $16,%ax; mov %ax,%ds; mov %ax,%ss; mov $100,%ebp
//	3:  mov $0x100000,%edi
//	4:  incl (%rdi); add $4096,%edi; cmp $0x3000000,%edi; jb 4b
//	    mov %cr3,%rax; mov %rax,%cr3; mov $1,%eax; cpuid; dec %ebp; jnz 3b
//	    mov $0x10,%al; out %al,$0xf4
//	5:  hlt; jmp 5b
//	.balign 8
//	gdt:  .quad 0, 0x00209a0000000000, 0x0000920000000000
//	gdtr: .word 23; .long gdt
const probeCode = "ea057c0000fa31c08ed88ed0bc007cbf00908ec0fcb90018f3ab66c706009003" +
	"a0000066c70600a003b00000bf00b066b883000000b920006689056605000020" +
	"0083c708e2f20f20e06683c8200f22e066b8009000000f22d866b9800000c00f" +
	"32660d000100000f300f0116d87c0f20c0660d010000800f22c0ea7f7c080066" +
	"b810008ed88ed0bd64000000bf00001000ff0781c70010000081ff0000000372" +
	"f00f20d80f22d8b8010000000fa2ffcd75dab010e6f4f4ebfd8db42600000000" +
	"000000000000000000000000009a200000000000009200001700c07c00000000"

// probeCodeARM is the same for arm64. QEMU starts it as a kernel, in a machine of 64 MiB. It maps the memory and the serial port with its own page
// tables. Then, 100 times, it writes to each of 11,776 pages, flushes the translations and reads a register that KVM emulates. At the end it prints "+"
// and switches the machine off. That takes 0.2 s under TCG. In GNU assembler:
//
//	    mov x19, #0x41000000; add x20, x19, #0x1000               // tables of levels 1 and 2
//	    mov x0, #0x405; str x0, [x19]                             // the first GiB is for devices
//	    orr x0, x20, #3; str x0, [x19, #8]                        // the second has the memory
//	    mov x1, #0x40000000; mov x2, #32; mov x3, x20             // 32 blocks of 2 MiB, as they lie
//	1:  add x0, x1, #0x701; str x0, [x3], #8; add x1, x1, #0x200000; subs x2, x2, #1; b.ne 1b
//	    mov x0, #0xff; msr mair_el1, x0                           // memory is cached, devices are not
//	    mov x0, #0x20; movk x0, #0x80, lsl #16; msr tcr_el1, x0   // 32 bits of addresses, uncached tables
//	    msr ttbr0_el1, x19; dsb sy; isb
//	    mrs x0, sctlr_el1; mov x1, #0x1005; orr x0, x0, x1; msr sctlr_el1, x0; isb
//	    mov w5, #100
//	2:  mov x1, #0x41100000; mov x2, #0x43f00000
//	3:  ldr w0, [x1]; add w0, w0, #1; str w0, [x1]; add x1, x1, #4096; cmp x1, x2; b.lo 3b
//	    dsb sy; tlbi vmalle1; dsb sy; isb; mrs x0, id_aa64pfr0_el1; subs w5, w5, #1; b.ne 2b
//	    mov x1, #0x09000000; mov w0, #0x301; str w0, [x1, #0x30]; mov w0, #'+'; str w0, [x1]
//	    mov w0, #8; movk w0, #0x8400, lsl #16; hvc #0             // SYSTEM_OFF of PSCI
//	4:  wfi; b 4b
const probeCodeARM = "1320a8d274064091a08080d2600200f9800640b2600600f90100a8d2020480d2" +
	"e30314aa20041c91608400f821004891420400f181ffff54e01f80d200a218d5" +
	"000480d20010a0f2402018d5132018d59f3f03d5df3f03d5001038d5a10082d2" +
	"000001aa001018d5df3f03d5850c80520122a8d2027ea8d2200040b900040011" +
	"200000b9210440913f0002eb63ffff549f3f03d51f8708d59f3f03d5df3f03d5" +
	"000438d5a504007141feff540120a1d220608052203000b960058052200000b9" +
	"000180520080b072020000d47f2003d5ffffff17"
