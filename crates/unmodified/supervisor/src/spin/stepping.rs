//! Runs a thread in single steps, and says which memory each instruction uses, and which values it compares.
//!
//! It never executes a syscall or a breakpoint.

use std::ops::Range;

use crate::abi::Address;
use crate::arch::{ComparedAs, Operands, StepObserver};
use crate::ids::Tid;
use crate::spin::runtimes::runtime_of;
use crate::spin::state::LoopRuntime;
use crate::spin::tracer::{ProbeEnd, Tracer};
use crate::spin::waiting::{
    CodePosition, ExecutedInstruction, LoopKind, MAX_WINDOW, MIN_WINDOW, Margin, WaitLoop, classify,
};
use crate::tasks::Tasks;

/// A stopped thread that is being stepped.
pub(super) struct Stepper {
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

    /// Returns a stepper that knows the thread's site and the runtime of its process.
    pub fn for_thread(tasks: &Tasks, tid: Tid) -> nix::Result<Self> {
        let site = tasks[tid].spin.site.map(|site| site.address);
        Self::new(tid, site, runtime_of(tasks, tid).clone())
    }

    pub fn next_address(&self) -> Address {
        self.observer.registers.pc()
    }

    /// Executes one instruction.
    pub fn step(&mut self, tracer: &mut dyn Tracer) -> Result<ExecutedInstruction, ProbeEnd> {
        let position = CodePosition { address: self.next_address(), stack: self.observer.registers.sp() };
        if self.site == Some(position.address) {
            return Err(ProbeEnd::NoCycle);
        }
        let step = self.observer.before_step(&tracer.tasks().process_of(self.tid).memory).ok_or(ProbeEnd::NoCycle)?;
        tracer.execute_instruction(self.tid)?;
        let effects = self.observer.after_step(&step, &tracer.tasks().process_of(self.tid).memory)?;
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

/// Steps through an ever longer window, until it shows that a thread waits. Returns the window too.
pub(super) fn observe_wait(
    tracer: &mut dyn Tracer,
    tid: Tid,
    mut max_window: usize,
    is_long_enough: impl Fn(&[ExecutedInstruction]) -> bool,
) -> Result<(WaitLoop, Vec<ExecutedInstruction>), ProbeEnd> {
    let mut stepper = Stepper::for_thread(tracer.tasks(), tid)?;
    let mut window = Vec::new();
    while window.len() < max_window {
        // The window doubles, so all classifications together cost at most twice the last.
        for _ in 0..window.len().max(MIN_WINDOW) {
            window.push(stepper.step(tracer)?);
        }
        match classify(&window) {
            LoopKind::Waits(wait) if is_long_enough(&window) => return Ok((wait, window)),
            LoopKind::Waits(_) | LoopKind::HasLongLaps => {
                max_window = max_window.max(2 * window.len()).min(MAX_WINDOW);
            }
            LoopKind::Unclear => {}
            LoopKind::Computes => break,
        }
    }
    Err(ProbeEnd::NoCycle)
}

/// Returns the difference of two operands, read with the width and the sign of their comparison.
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
