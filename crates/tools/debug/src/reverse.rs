//! Moves a process backwards: one rerun finds the last stop before the present, and another ends there.

use std::io;
use std::ops::Range;

use splitbrain_container::debug_link::{DebugRequest, DebugStop, DebugStopCause, NodeMoment, ProcessFault, StopPlan};

use crate::debuggee::{Debuggee, not_repeated};
use crate::position::ExecutionPosition;

const SYSCALL_INSTRUCTION: [u8; 2] = [0x0f, 0x05];
/// The exit codes of a panic in Go and in Rust.
const PANIC_EXITS: [ProcessFault; 2] = [ProcessFault::Exit(2), ProcessFault::Exit(101)];
const MAX_RARE_HITS: usize = 1_000;

/// What a search looks for.
enum Wanted<'a> {
    /// A breakpoint of the plan, or a change of the memory that it watches.
    Hit,
    /// A [`Wanted::Hit`], in a search that fails with `QuotaExceeded` after [`MAX_RARE_HITS`].
    RareHit,
    /// A breakpoint of the plan from which this thread reaches the goal in one instruction.
    Predecessor(i32),
    /// Any instruction of this thread.
    Instruction(i32),
    /// Nothing, but this sees each change of the memory that the plan watches.
    EachChange(&'a mut dyn FnMut(&Debuggee) -> io::Result<()>),
}

/// A stop that a search has found.
struct Found {
    position: ExecutionPosition,
    stop: DebugStop,
}

/// Moves a process backwards. If the user interrupts, methods fail with [`io::ErrorKind::Interrupted`] at any position.
pub struct Rewinder<'a> {
    pub debuggee: &'a mut Debuggee,
    pub is_interrupted: &'a dyn Fn() -> bool,
}

impl Rewinder<'_> {
    /// Goes to the last hit of a breakpoint, or to just before the last change of watched memory, and returns that stop.
    /// Without either it goes to the start of the process.
    pub fn reverse_continue(&mut self, plan: &StopPlan) -> io::Result<Option<DebugStop>> {
        let Some(found) = self.last_hit(plan)? else {
            return self.debuggee.go_to(NodeMoment::default()).map(|()| None);
        };
        if matches!(found.stop.cause, DebugStopCause::Changed { .. }) {
            self.go_before(&found)?;
        } else {
            self.seek(&found.position)?;
        }
        Ok(Some(found.stop))
    }

    fn last_hit(&mut self, plan: &StopPlan) -> io::Result<Option<Found>> {
        let present = self.debuggee.position.clone();
        match self.search(NodeMoment::default(), &present, plan, Wanted::RareHit) {
            Err(error) if error.kind() == io::ErrorKind::QuotaExceeded => {}
            result => return result,
        }
        (self.debuggee.setup.tell)("note: there are many hits, and each of the recent ones takes time; Ctrl-C cancels");
        // What happens often has probably happened lately.
        let mut steps = 0;
        while steps < present.moment.step {
            let from = NodeMoment { step: present.moment.step - steps, index: 0, ..present.moment };
            if let Some(found) = self.search(from, &present, plan, Wanted::Hit)? {
                return Ok(Some(found));
            }
            steps = 4 * steps + 1;
        }
        self.search(NodeMoment::default(), &present, plan, Wanted::Hit)
    }

    /// Undoes the last instruction of a thread, which is at `address`. Returns false, and stays, if that is not found.
    pub fn reverse_step(&mut self, thread: i32, address: u64) -> io::Result<bool> {
        let stop = DebugStop { thread, address, ..self.debuggee.stop.clone() };
        self.go_before(&Found { position: self.debuggee.position.clone(), stop })
    }

    /// Goes from the exit of a Go or Rust program to the panic that has caused it. Returns whether there was one.
    pub fn rewind_to_panic(&mut self) -> io::Result<bool> {
        if !matches!(self.debuggee.stop.cause, DebugStopCause::Fault(fault) if PANIC_EXITS.contains(&fault)) {
            return Ok(false);
        }
        let plan = self.plan_for(&DebugRequest::PanicFunctions)?;
        if plan.breakpoints.is_empty() {
            return Ok(false);
        }
        let exit = self.debuggee.position.clone();
        let Some(found) = self.search(start_of_incarnation(exit.moment), &exit, &plan, Wanted::Hit)? else {
            return Ok(false);
        };
        self.seek(&found.position).map(|()| true)
    }

    /// Runs the script again to the present, and stops for `visit` after each change of some memory.
    pub fn visit_changes(
        &mut self,
        range: Range<u64>,
        visit: &mut dyn FnMut(&Debuggee) -> io::Result<()>,
    ) -> io::Result<()> {
        let present = self.debuggee.position.clone();
        let plan = StopPlan { watched: vec![range], ..StopPlan::default() };
        self.search(NodeMoment::default(), &present, &plan, Wanted::EachChange(visit)).map(drop)
    }

    /// Runs the script again, to a position.
    pub fn seek(&mut self, goal: &ExecutionPosition) -> io::Result<()> {
        self.search(goal.moment, goal, &StopPlan::default(), Wanted::Hit).map(drop)
    }

    /// Goes to the instruction before a stop. Returns false if it has only got to the stop itself.
    fn go_before(&mut self, Found { position: goal, stop }: &Found) -> io::Result<bool> {
        let mut plan = self.plan_for(&DebugRequest::InstructionBefore(stop.address))?;
        plan.guessed_breakpoint = plan.breakpoints.keys().next().copied();
        let follows_syscall = plan.breakpoints.values().any(|code| code.starts_with(&SYSCALL_INSTRUCTION));
        if !follows_syscall && stop.cause != DebugStopCause::Arrived {
            // An instruction that repeats or faults is still the next one.
            self.debuggee.add_breakpoint(&mut plan, stop.address)?;
        }
        // An emulated instruction or a fault ends a moment, and a syscall may have blocked for long.
        let nearby = NodeMoment { index: goal.moment.index.saturating_sub(1), ..goal.moment };
        let from = if follows_syscall { start_of_incarnation(goal.moment) } else { nearby };
        let mut found = self.search(from, goal, &plan, Wanted::Predecessor(stop.thread))?;
        if found.is_none() {
            // The thread has come by a jump.
            found = self.search(goal.moment, goal, &StopPlan::default(), Wanted::Instruction(stop.thread))?;
        }
        let Some(found) = found else { return Ok(false) };
        self.seek(&found.position).map(|()| true)
    }

    fn plan_for(&self, request: &DebugRequest) -> io::Result<StopPlan> {
        let mut plan = StopPlan::default();
        for address in self.debuggee.addresses(request)? {
            self.debuggee.add_breakpoint(&mut plan, address)?;
        }
        Ok(plan)
    }

    /// Runs the script again to `goal`, and returns the last wanted stop since `from`.
    fn search(
        &mut self,
        from: NodeMoment,
        goal: &ExecutionPosition,
        plan: &StopPlan,
        mut wanted: Wanted<'_>,
    ) -> io::Result<Option<Found>> {
        self.debuggee.go_to(from)?;
        let mut route = Route { goal, passed: 0 };
        let mut last = LastStop::default();
        let mut plan = plan.clone();
        if let Wanted::Instruction(thread) = wanted {
            plan.step = Some((thread, 0..0));
        }
        while !route.is_complete(&self.debuggee.stop)? {
            let has_stopped =
                self.debuggee.run_to_stop(&route.extend(&plan, &self.debuggee.stop), self.is_interrupted)?;
            if (self.is_interrupted)() {
                return Err(io::ErrorKind::Interrupted.into());
            }
            if !has_stopped {
                return Err(not_repeated());
            }
            let Debuggee { position, stop, .. } = &mut *self.debuggee;
            if let Some(left) = position.advance(stop) {
                last.keep_landmarks(left);
            }
            route.pass(stop);
            // A change precedes its stop, but an instruction follows it.
            let is_arrival = stop.cause == DebugStopCause::Arrived && !route.is_complete(stop)?;
            let is_breakpoint = is_arrival && plan.breakpoints.contains_key(&stop.address);
            match wanted {
                Wanted::RareHit if last.count > MAX_RARE_HITS => return Err(io::ErrorKind::QuotaExceeded.into()),
                Wanted::Hit | Wanted::RareHit if is_breakpoint || is_watched_change(stop, &plan) => {
                    last.set(position, stop);
                }
                Wanted::Instruction(thread) if is_arrival && stop.thread == thread => last.set(position, stop),
                Wanted::Predecessor(thread) if is_breakpoint && stop.thread == thread => {
                    last.set(position, stop);
                    plan.step = Some((thread, 0..0));
                }
                Wanted::Predecessor(thread) if is_arrival && stop.thread == thread => {
                    last = LastStop::default();
                    plan.step = None;
                }
                Wanted::EachChange(ref mut visit) if is_watched_change(stop, &plan) => visit(self.debuggee)?,
                _ => {}
            }
        }
        last.keep_landmarks(std::mem::replace(&mut self.debuggee.position, goal.clone()));
        Ok(last.found)
    }
}

fn start_of_incarnation(moment: NodeMoment) -> NodeMoment {
    NodeMoment { incarnation: moment.incarnation, ..NodeMoment::default() }
}

fn is_watched_change(stop: &DebugStop, plan: &StopPlan) -> bool {
    matches!(&stop.cause, DebugStopCause::Changed { ranges, .. } if ranges.iter().any(|range| plan.watched.contains(range)))
}

/// The progress of a rerun towards a position.
struct Route<'a> {
    goal: &'a ExecutionPosition,
    /// How many of its landmarks have come.
    passed: usize,
}

impl Route<'_> {
    /// Returns a plan that also stops at the next point of the route.
    fn extend(&self, plan: &StopPlan, stop: &DebugStop) -> StopPlan {
        let mut plan = StopPlan { until: Some(self.goal.moment), ..plan.clone() };
        if stop.moment == self.goal.moment {
            plan.until = Some(stop.moment.next());
            self.goal.landmarks[self.passed].add_to(&mut plan);
        }
        plan
    }

    fn pass(&mut self, stop: &DebugStop) {
        if stop.moment == self.goal.moment && self.goal.landmarks.get(self.passed).is_some_and(|next| next.is_at(stop))
        {
            self.passed += 1;
        }
    }

    fn is_complete(&self, stop: &DebugStop) -> io::Result<bool> {
        if stop.moment > self.goal.moment {
            return Err(not_repeated());
        }
        Ok(stop.moment == self.goal.moment && self.passed == self.goal.landmarks.len())
    }
}

/// The last wanted stop. It gets its landmarks when its moment ends, because a copy at each stop would take quadratic time.
#[derive(Default)]
struct LastStop {
    found: Option<Found>,
    landmark_count: usize,
    /// How many stops have been wanted.
    count: usize,
}

impl LastStop {
    fn set(&mut self, position: &ExecutionPosition, stop: &DebugStop) {
        self.found = Some(Found { position: position.moment.into(), stop: stop.clone() });
        self.count += 1;
        self.landmark_count = position.landmarks.len();
    }

    fn keep_landmarks(&mut self, mut end_of_moment: ExecutionPosition) {
        if let Some(found) = &mut self.found
            && found.position.moment == end_of_moment.moment
        {
            end_of_moment.landmarks.truncate(self.landmark_count);
            found.position = end_of_moment;
        }
    }
}
