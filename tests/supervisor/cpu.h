// What the test programs need of a CPU.
#ifdef __x86_64__
#include <cpuid.h>
#include <x86intrin.h>
#define read_counter() __rdtsc()
#define read_trap_flag() (__readeflags() & 0x100)
#define identify_cpu() ({ unsigned a, b, c, d; __cpuid(0, a, b, c, d); })
#define FILL(to, byte, length) __asm__ volatile("rep stosb" : "+D"(to), "+c"(length) : "a"(byte) : "memory")
// These three leave the general-purpose registers as they are in every round.
#define INCREMENT(word) __asm__("incq %0" : "+m"(word))
#define ADD_16_TO_BYTE(word) __asm__ volatile("addb $16, %0; cmp %%eax, %%eax" : "+m"(word))
#define COUNT_DOWN(word) __asm__ volatile("1: decq %0; jnz 1b" : "+m"(word) : : "memory")
#define KEEP_FLOAT(value) __asm__ volatile("" : "+x"(value))
#else
#define READ(name) ({ unsigned long value; __asm__ volatile("mrs %0, " name : "=r"(value)); value; })
#define read_counter() READ("cntvct_el0")
#define read_trap_flag() 0UL
#define identify_cpu() READ("cntfrq_el0")
#define FILL(to, byte, length) \
    __asm__ volatile("1: strb %w2, [%0], #1; subs %1, %1, #1; b.ne 1b" : "+r"(to), "+r"(length) : "r"(byte) : "cc", "memory")
#define INCREMENT(word) __asm__(".arch_extension lse; stadd %1, %0" : "+Q"(word) : "r"(1L))
#define ADD_16_TO_BYTE(word) __asm__ volatile(".arch_extension lse; staddb %w1, %0" : "+Q"(word) : "r"(16))
#define COUNT_DOWN(word) \
    __asm__ volatile(".arch_extension lse; 1: ldadd %1, x9, %0; subs x9, x9, #1; mov x9, #0; b.ne 1b" \
                     : "+Q"(word) : "r"(-1L) : "x9", "cc", "memory")
#define KEEP_FLOAT(value) __asm__ volatile("" : "+w"(value))
#endif
