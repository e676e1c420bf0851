// What the test programs need of a CPU.
#ifdef __x86_64__
#include <cpuid.h>
// Built-in functions, because <x86intrin.h> takes longer to compile than the programs do.
#define read_counter() __builtin_ia32_rdtsc()
#define read_trap_flag() (__builtin_ia32_readeflags_u64() & 0x100)
#define identify_cpu() ({ unsigned a, b, c, d; __cpuid(0, a, b, c, d); })
#define FILL(to, byte, length) __asm__ volatile("rep stosb" : "+D"(to), "+c"(length) : "a"(byte) : "memory")
// These three leave the general-purpose registers as they are in every round.
#define INCREMENT(word) __asm__("incq %0" : "+m"(word))
#define ADD_16_TO_BYTE(word) __asm__ volatile("addb $16, %0; cmp %%eax, %%eax" : "+m"(word))
#define COUNT_DOWN(word) __asm__ volatile("1: decq %0; jnz 1b" : "+m"(word) : : "memory")
#define KEEP_FLOAT(value) __asm__ volatile("" : "+x"(value))
#define ADD_ATOMICALLY(word) __asm__ volatile("lock incq %0" : "+m"(word))
// Replaces {1, 0} by {2, 3} in an aligned pair of words, and returns what the first word was.
#define SWAP_PAIR(pair) \
    ({ long low = 1, high = 0; \
       __asm__ volatile("lock cmpxchg16b %0" : "+m"(pair), "+a"(low), "+d"(high) : "b"(2L), "c"(3L) : "cc"); low; })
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
// A trap between an exclusive load and its store makes that store fail.
#define ADD_ATOMICALLY(word) \
    __asm__ volatile("1: ldxr x9, %0; add x9, x9, #1; stxr w10, x9, %0; cbnz w10, 1b" : "+Q"(word) : : "x9", "x10")
#define SWAP_PAIR(pair) \
    ({ long low; \
       __asm__ volatile("1: ldxp %1, x9, %0; cmp %1, #1; b.eq 2f; stxp w10, %1, x9, %0; cbnz w10, 1b; b 3f;" \
                        "2: stxp w10, %2, %3, %0; cbnz w10, 1b; 3:" \
                        : "+Q"(pair), "=&r"(low) : "r"(2L), "r"(3L) : "x9", "x10", "cc"); low; })
#endif
