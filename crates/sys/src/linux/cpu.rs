//! The `cpuid` instruction.

/// Returns eax, ebx, ecx and edx for a leaf and subleaf.
#[must_use]
#[allow(unused_unsafe, reason = "the intrinsic is safe only in recent versions of Rust")]
pub fn cpuid(leaf: u32, subleaf: u32) -> [u32; 4] {
    // SAFETY: Every x86-64 CPU has the instruction, and it accepts any leaf.
    let result = unsafe { std::arch::x86_64::__cpuid_count(leaf, subleaf) };
    [result.eax, result.ebx, result.ecx, result.edx]
}
