//! Tests the decisions about spinning threads, on a node without tracees.

use std::collections::VecDeque;
use std::io;

use splitbrain_core::wire::loops::{KnownLoop, LoopLocation};

use crate::clock::Clock;
use crate::ids::{Pid, Tid};
use crate::process::Process;
use crate::registers::Registers;
use crate::run_queue::RunQueue;
use crate::spin::counting::LoopHit;
use crate::spin::fairness;
use crate::spin::idling::{self, Wakeup};
use crate::spin::inspection::{Inspection, scope_at_site};
use crate::spin::parking::LoopVerdict;
use crate::spin::probe::MemoryScope;
use crate::spin::state::{LoopPhase, NodeSpin};
use crate::spin::tracer::{ProbeEnd, Tracer};
use crate::tasks::Tasks;
use crate::thread::Thread;
use crate::time::{MILLISECOND, Nanoseconds};
use crate::tracing::{Signal, TraceEvent, Until, WaitStatus};
use crate::wait::{FutexKey, Stop, Wait, WaitReason};
use crate::watchdog::Trigger;

const PARKED: WaitReason = WaitReason::Spinning { since: 0, has_changed_memory: false };

/// One process, whose threads have the `events` when they run.
struct FakeNode {
    tasks: Tasks,
    spin: NodeSpin,
    clock: Clock,
    run_queue: RunQueue,
    events: VecDeque<TraceEvent>,
    is_over_limit: bool,
}

impl FakeNode {
    fn with_threads<const COUNT: usize>() -> (Self, [Tid; COUNT]) {
        let mut tasks = Tasks::new(1);
        let virtual_pid = tasks.allocate_virtual_pid();
        tasks.add_process(Pid::this(), Process::new(Pid::this(), virtual_pid, 0).unwrap());
        // No real thread has such an id.
        let tids = std::array::from_fn(|index| Tid::from_raw(i32::MAX - i32::try_from(index).unwrap()));
        for tid in tids {
            let virtual_tid = tasks.allocate_virtual_pid();
            tasks.add_thread(tid, Thread::new(Pid::this(), virtual_tid));
        }
        let node = Self {
            tasks,
            spin: NodeSpin::default(),
            clock: Clock::new(1),
            run_queue: RunQueue::default(),
            events: VecDeque::new(),
            is_over_limit: false,
        };
        (node, tids)
    }

    fn make_idle(&mut self, tid: Tid, needs_time: bool) {
        for _ in 0..2 {
            self.tasks[tid].spin.count_pause(&self.clock, needs_time);
        }
    }

    fn end_turn_in(&mut self, tid: Tid, reason: WaitReason, deadline: Option<Nanoseconds>) -> Wakeup {
        let ticket = self.run_queue.next_ticket();
        let syscall = Registers::zeroed();
        self.tasks.block(tid, Wait { syscall, reason, deadline, ticket, stop: Stop::SyscallExit, transferred: 0 });
        self.spin.end_turn(&mut self.tasks, tid, self.clock.now())
    }

    fn hit_loop(&mut self, tid: Tid) -> Result<LoopVerdict, ProbeEnd> {
        LoopHit::new(&self.spin, tid, 0x1000, self.clock.now()).count(self)
    }
}

impl Tracer for FakeNode {
    fn tasks(&self) -> &Tasks {
        &self.tasks
    }

    fn tasks_mut(&mut self) -> &mut Tasks {
        &mut self.tasks
    }

    fn run(&mut self, _: Tid, _: Until, _: Option<Trigger>) -> io::Result<TraceEvent> {
        Ok(self.events.pop_front().expect("the thread is expected to run"))
    }

    fn has_hit_breakpoint_instruction(&self, _: Tid) -> io::Result<bool> {
        Ok(false)
    }

    fn is_over_limit(&self) -> bool {
        self.is_over_limit
    }

    fn has_timers(&self) -> bool {
        false
    }
}

fn stopped(tid: Tid, signal: Signal) -> TraceEvent {
    TraceEvent::Stop(WaitStatus::Stopped(tid, signal))
}

#[test]
fn gil_wait_is_prolonged_until_the_next_activity() {
    let (mut node, [holder, waiter, worker]) = FakeNode::with_threads();
    node.clock.advance_to(100 * MILLISECOND);
    node.make_idle(holder, false);
    node.make_idle(waiter, false);
    node.end_turn_in(holder, PARKED, None);
    let gil = WaitReason::Futex { key: FutexKey::Private(Pid::this(), 8), bitset: u32::MAX };
    node.end_turn_in(waiter, gil, Some(105 * MILLISECOND));
    assert_eq!(node.tasks.wait(waiter).unwrap().deadline, Some(305 * MILLISECOND));
    assert_eq!(node.end_turn_in(worker, WaitReason::Sleep, None), Wakeup::All);
    assert_eq!(node.tasks.wait(waiter).unwrap().deadline, Some(105 * MILLISECOND));
}

#[test]
fn throttled_thread_wakes_only_threads_that_need_no_time() {
    let (mut node, [paused, parked, throttled]) = FakeNode::with_threads();
    node.make_idle(paused, true);
    node.make_idle(parked, false);
    for tid in [paused, parked] {
        assert_eq!(node.end_turn_in(tid, PARKED, None), Wakeup::Nobody);
    }
    assert_eq!(node.end_turn_in(throttled, WaitReason::Throttled { since: 0, result: 0 }, None), Wakeup::Parked);
    idling::wake_parked(&mut node.tasks);
    assert_eq!(node.tasks.waiters.take_notified(), Some(parked));
    assert_eq!(node.tasks.waiters.take_notified(), None);
}

#[test]
fn spinner_yields_to_a_thread_that_has_waited_twice_for_its_lock() {
    let (mut node, [spinner, worker, waiter]) = FakeNode::with_threads();
    let lock = 8;
    node.make_idle(spinner, false);
    node.tasks[waiter].spin.count_lock_wait(lock);
    assert!(!fairness::note_futex_wake(&mut node.tasks, spinner, lock, Some(waiter)));
    node.tasks[waiter].spin.count_lock_wait(lock);
    assert!(fairness::note_futex_wake(&mut node.tasks, spinner, lock, Some(waiter)));
    assert!(!fairness::note_futex_wake(&mut node.tasks, worker, lock, Some(waiter)));
}

#[test]
fn waiting_thread_pauses_at_its_next_hit() {
    let (mut node, [tid]) = FakeNode::with_threads();
    node.tasks[tid].spin.phase = LoopPhase::Waiting;
    assert!(matches!(node.hit_loop(tid), Ok(LoopVerdict::InKnownLoop { has_worked: true })));
}

#[test]
fn step_over_a_breakpoint_ignores_interrupts_but_not_signals() {
    let (mut node, [tid]) = FakeNode::with_threads();
    node.events.extend([TraceEvent::Interrupt, stopped(tid, Signal::SIGTRAP), stopped(tid, Signal::SIGSTOP)]);
    assert!(matches!(node.hit_loop(tid), Ok(LoopVerdict::Undecided)));
    assert!(matches!(node.hit_loop(tid), Err(ProbeEnd::Event(_))));
}

#[test]
fn long_computation_is_stepped_only_in_the_step_of_an_expected_loop() {
    let (mut node, [tid]) = FakeNode::with_threads();
    let place = LoopLocation { file: None, offset: 0x1000, code: [0; 16], has_threads: false };
    node.spin.start(vec![KnownLoop { place, from_step: 2, is_expected: true }]);
    node.tasks[tid].spin.hits = 10_000;
    node.events.push_back(stopped(tid, Signal::SIGTRAP));
    assert!(node.hit_loop(tid).is_ok());
    assert_eq!(node.events.len(), 1);
    node.spin.begin_step(2);
    assert!(node.hit_loop(tid).is_ok());
    assert!(node.events.is_empty());
}

#[test]
fn thread_is_preempted_at_the_step_limit_unless_just_examined() {
    let (mut node, [tid]) = FakeNode::with_threads();
    assert!(!Inspection::Skipped.must_preempt(&node, Pid::this(), tid).unwrap());
    node.is_over_limit = true;
    assert!(Inspection::Skipped.must_preempt(&node, Pid::this(), tid).unwrap());
    assert!(!Inspection::Examination.must_preempt(&node, Pid::this(), tid).unwrap());
}

#[test]
fn site_compares_all_memory_once_its_check_is_due() {
    let (mut node, [tid]) = FakeNode::with_threads();
    for _ in 0..2 {
        node.tasks.process_of_mut(tid).spin.checks.count_full_check();
    }
    node.tasks[tid].spin.check_at = Some(MILLISECOND);
    assert_eq!(scope_at_site(&node.tasks, &node.clock, tid), MemoryScope::HotPages);
    node.clock.advance_to(MILLISECOND);
    assert_eq!(scope_at_site(&node.tasks, &node.clock, tid), MemoryScope::All);
}
