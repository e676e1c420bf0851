//! The types in which both architectures describe instructions and frames.

use crate::abi::Address;

/// CPython compares each sum with this or more, to see whether it needs another digit.
pub const MAX_PYTHON_DIGIT: u64 = (1 << 30) - 1;
/// A mask up to this tests a tag, and drops no bits of a counter.
pub(super) const MAX_TAG: u64 = 7;

/// The registers that unwinding needs.
#[derive(Clone, Copy)]
pub struct FrameRegisters {
    pub pc: Address,
    pub sp: Address,
    pub frame_pointer: Address,
    /// The register that a call leaves its return address in, if there is one and its value is known.
    #[allow(dead_code, reason = "not every architecture has one")]
    pub link: Option<Address>,
}

/// What the kernel has saved of a thread before it called a signal handler.
pub struct SavedContext {
    pub pc: Address,
    /// The register with the result of a syscall.
    pub result: i64,
}

/// An instruction of a function in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FunctionInstruction {
    pub address: u64,
    /// A number that stays when the linker moves code or data. Scripts store a hash of these, so the rule never changes.
    pub shape: u64,
    pub kind: InstructionKind,
    /// Where a call or an unconditional jump leads.
    pub target: Option<BranchTarget>,
    pub can_have_breakpoint: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InstructionKind {
    Atomic,
    Call,
    /// It writes to memory that is not obviously the thread's own.
    Store,
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BranchTarget {
    Code(u64),
    /// The address that is stored at this one.
    #[allow(dead_code, reason = "not every architecture has such instructions")]
    Slot(u64),
}

/// What a single step has done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StepEffects {
    /// The addresses of its operands in memory.
    pub accessed: [Option<Address>; 2],
    /// The comparison on which it depends.
    pub comparison: Option<(Operands, ComparedAs)>,
    /// The input and the result of a mask, a shift or a division. Tests of tags, signs and carries are left out.
    pub reduction: Option<[u64; 2]>,
    /// Whether it has read a unit of CPython's bytecode.
    pub reads_bytecode: bool,
}

/// Two values that were compared. Only their lowest `bits` count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operands {
    pub left: u64,
    pub right: u64,
    pub bits: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ComparedAs {
    Equality,
    Unsigned,
    Signed,
}

/// Returns whether CPython compares a sum with this number to see whether it needs another digit.
pub(super) fn is_python_digit_limit(number: u64) -> bool {
    (MAX_PYTHON_DIGIT..=2 * MAX_PYTHON_DIGIT + 1).contains(&number)
}
