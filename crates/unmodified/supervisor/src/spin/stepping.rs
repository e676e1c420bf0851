//! Runs a thread in single steps, and says which memory each instruction uses, and which values it compares.
//!
//! It never executes a syscall or a breakpoint.

use std::ops::Range;

use crate::abi::Address;
use crate::arch::{ComparedAs, Operands, StepObserver, is_amid_atomic};
use crate::ids::Tid;
use crate::registers::Registers;
use crate::spin::probe::ProbeEnd;
use crate::spin::state::LoopRuntime;
use crate::spin::waiting::{CodePosition, ExecutedInstruction, Margin};
use crate::state::Supervisor;
use crate::tracing::{Signal, TraceEvent, Until, WaitStatus};

/// A stopped thread that is being stepped.
pub struct Stepper {
    tid: Tid,
    observer: StepObserver,
    /// The address of a debug register whose hits are counted. The steps end before it.
    site: Option<Address>,
    /// The code whose instructions all look alike.
    ignored: Range<Address>,
}

impl Stepper {
    pub fn new(tid: Tid, site: Option<Address>, runtime: LoopRuntime) -> nix::Result<Self> {
        let observer = StepObserver::new(tid, runtime == LoopRuntime::Cpython)?;
        let ignored = if let LoopRuntime::Go { select } = runtime { select } else { 0..0 };
        Ok(Self { tid, observer, site, ignored })
    }

    pub fn next_address(&self) -> Address {
        self.observer.registers.pc()
    }

    /// Executes one instruction.
    pub fn step(&mut self, supervisor: &mut Supervisor) -> Result<ExecutedInstruction, ProbeEnd> {
        let position = CodePosition { address: self.next_address(), stack: self.observer.registers.sp() };
        if self.site == Some(position.address) {
            return Err(ProbeEnd::NoCycle);
        }
        let step = self.observer.before_step(&supervisor.tasks.process_of(self.tid).memory).ok_or(ProbeEnd::NoCycle)?;
        supervisor.execute_instruction(self.tid)?;
        let effects = self.observer.after_step(&step, &supervisor.tasks.process_of(self.tid).memory)?;
        if self.ignored.contains(&position.address) {
            return Ok(ExecutedInstruction::default());
        }
        Ok(ExecutedInstruction {
            position,
            accessed: effects.accessed,
            margin: effects.comparison.map(|(operands, compared_as)| margin_of(operands, compared_as)),
            reduction: effects.reduction,
            bytecode: if effects.reads_bytecode { effects.accessed[0] } else { None },
        })
    }
}

fn margin_of(Operands { left, right, bits }: Operands, compared_as: ComparedAs) -> Margin {
    let unused = u64::BITS - bits;
    let unsigned = |value: u64| i128::from(value << unused >> unused);
    let signed = |value: u64| i128::from((value << unused).cast_signed() >> unused);
    let (difference, modulus) = match compared_as {
        ComparedAs::Equality => (signed(left.wrapping_sub(right)), Some(1 << bits)),
        ComparedAs::Unsigned => (unsigned(left) - unsigned(right), None),
        ComparedAs::Signed => (signed(left) - signed(right), None),
    };
    Margin { difference, modulus }
}

impl Supervisor {
    /// Takes one step. Real time has no effect on the result.
    pub(super) fn execute_instruction(&mut self, tid: Tid) -> Result<(), ProbeEnd> {
        loop {
            match self.await_event(tid, Until::Instruction.into(), None)? {
                TraceEvent::Stop(WaitStatus::Stopped(_, Signal::SIGTRAP)) => return Ok(()),
                // It was sent just before the thread's last stop.
                TraceEvent::Interrupt => {}
                event @ TraceEvent::Stop(_) => return Err(ProbeEnd::Event(event)),
            }
        }
    }

    /// Steps an interrupted thread out of an atomic sequence. With a breakpoint in there, the sequence would fail again and
    /// again, and look like a cycle.
    pub(super) fn leave_atomic(&mut self, tid: Tid) -> Result<(), ProbeEnd> {
        const MAX_STEPS: usize = 32;
        for _ in 0..MAX_STEPS {
            if !is_amid_atomic(&self.tasks.process_of(tid).memory, Registers::of(tid)?.pc()) {
                return Ok(());
            }
            self.execute_instruction(tid)?;
        }
        Err(ProbeEnd::NoCycle)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operands_are_signed_or_wrap_as_they_are_compared() {
        let operands = Operands { left: 0xabc_0000_0001, right: 0xffff_fffe, bits: 32 };
        let margins =
            [ComparedAs::Unsigned, ComparedAs::Signed, ComparedAs::Equality].map(|it| margin_of(operands, it));
        assert_eq!(
            margins.map(|it| (it.difference, it.modulus)),
            [(-0xffff_fffd, None), (3, None), (3, Some(1 << 32))]
        );
    }
}
