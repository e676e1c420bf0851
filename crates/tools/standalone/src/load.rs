//! Puts load on a cluster, and measures latencies: many clients, each of which runs one operation after the other.

use std::cell::RefCell;
use std::rc::Rc;

use crate::node::bounds;
use crate::node::client::{ClientHandle, ServerNotice, ServerWatcher, run_here};
use crate::node::engine::FatalError;
use crate::node::options::{RemarkPrinter, StandaloneOptions};
use crate::node::system::{self, RealClock, Signals};
use hdrhistogram::Histogram;
use serde::Serialize;
use splitbrain_core::base::{Draw, NodeName, Span, Time};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::{Completion, ErrorCode};
use splitbrain_diagram::{TimedOutcome, Timeline};
use tokio::sync::Barrier;
use tokio::task::spawn_local;

use crate::load_timeline::LoadTimeline;

/// The number of keys that each client uses.
const KEYS: u64 = 16;
/// The lowest number of a client that puts load. It is far above the numbers that users give to clients.
const FIRST_CLIENT: u32 = 1_000_000;
/// The longest latency that is measured, in microseconds: one hour. Longer ones count as this.
const LONGEST_US: u64 = 3_600_000_000;
/// The time without any answer after which a load is given up.
const PATIENCE: Span = Span::seconds(30);
/// The interval at which a load checks whether answers still come.
const CHECK_INTERVAL: Span = Span::milliseconds(100);
/// The largest number of clients in one load.
pub const CLIENTS: u32 = 1000;

/// The options of a load.
pub struct Load {
    /// The options of every client, except for its name.
    pub options: StandaloneOptions,
    /// The number of clients.
    pub clients: u32,
    /// When the load ends.
    pub end: LoadEnd,
    /// The length of the values, in bytes.
    pub value_bytes: usize,
    /// The percentage of reads among the operations.
    pub reads_percent: u32,
    /// Prints the remarks of the first client.
    pub remarks: RemarkPrinter,
}

/// The condition that ends a load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadEnd {
    /// So many operations have started, for all clients together.
    Operations(u64),
    /// So much time has passed.
    After(Span),
}

/// The measurements of a load, as `client bench --format json` prints them.
#[derive(Debug, Serialize)]
pub struct LoadFigures {
    /// The number of clients.
    pub clients: u32,
    /// The number of answered operations.
    pub operations: u64,
    /// The number of operations that were answered with an error. A key without a value does not count as one.
    pub errors: u64,
    /// The number of operations without an answer when the load ended.
    pub unanswered: u64,
    /// The time from the first operation to the last answer.
    pub elapsed_us: u64,
    /// The number of answers in a second.
    pub operations_per_second: u64,
    /// The latencies of the operations.
    pub latency_us: LatencyPercentiles,
    /// Whether a signal ended the load early.
    #[serde(skip)]
    pub was_interrupted: bool,
    /// The operations over time, with the leaders and the absent servers as the first client noticed them.
    #[serde(skip)]
    pub timeline: Timeline,
    /// The end of the timeline. It is later than the last answer if operations were left unanswered.
    #[serde(skip)]
    pub timeline_end: Time,
}

/// Percentiles of latencies, in microseconds.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct LatencyPercentiles {
    /// The median.
    pub p50: u64,
    /// The time within which 90 % of the operations were answered.
    pub p90: u64,
    /// The time for 99 %.
    pub p99: u64,
    /// The time for 99.9 %.
    pub p999: u64,
    /// The longest latency.
    pub max: u64,
}

/// Puts load on a cluster. After each operation, `progress` gets the number of operations so far and the time since the
/// beginning.
///
/// # Errors
/// A client cannot start, or a server refuses it permanently.
pub fn put_load(load: Load, progress: impl Fn(u64, Span) + 'static) -> Result<LoadFigures, FatalError> {
    system::run(async move {
        let mut signals = Signals::listen()?;
        let number = system::unique_number()?;
        let run = Rc::new(LoadRun::new(load, number, Box::new(progress)));
        // Several loads may run at the same time, so each one draws its own range of client numbers.
        let first = FIRST_CLIENT + u32::try_from(number % 4000).expect("a small number") * CLIENTS;
        let clients = (first..first + run.load.clients).map(NodeName::client);
        let tasks: Vec<_> = clients.map(|client| spawn_local(Rc::clone(&run).client(client))).collect();
        let all = async {
            for task in tasks {
                task.await.expect("a client does not panic")?;
            }
            Ok::<_, FatalError>(())
        };
        let was_interrupted = tokio::select! {
            biased;
            () = signals.received() => true,
            result = all => result.map(|()| false)?,
            () = run.patience_ends() => false,
        };
        Ok(run.figures(was_interrupted))
    })?
}

/// A load in progress.
struct LoadRun {
    load: Load,
    seed: u64,
    value: Value,
    /// Lets all clients start at the same time, after each has got its first answer.
    ready: Barrier,
    clock: RealClock,
    progress: Box<dyn Fn(u64, Span)>,
    state: RefCell<LoadState>,
    latencies: RefCell<Histogram<u64>>,
}

#[derive(Default)]
struct LoadState {
    began: Option<Time>,
    ended: Time,
    /// The time of the last answer, also of one that is not measured.
    last_answer: Time,
    /// The delay of messages, as the servers have it.
    delay: Span,
    begun: u64,
    errors: u64,
    timeline: LoadTimeline,
}

impl LoadState {
    /// Returns whether the operations in progress are no longer waited for. As long as answers come, they are.
    fn is_given_up(&self, end: LoadEnd, now: Time) -> bool {
        let is_over = matches!(end, LoadEnd::After(span) if now - self.began.unwrap_or_default() >= span);
        let patience = match (is_over, self.began) {
            (false, _) => PATIENCE,
            // Servers may still elect a leader. The first client also says what it waits for within this time.
            (true, None) => bounds::remark_after(self.delay) + CHECK_INTERVAL,
            // The last operations of a sound cluster must not count as unanswered.
            (true, Some(_)) => Span::seconds(1).max(self.delay.times(8)),
        };
        now - self.last_answer >= patience.min(PATIENCE)
    }

    /// Converts a time of the clock to one of the timeline, on which all before the first operation is at 0.
    fn since_beginning(&self, time: Time) -> Time {
        Time(self.began.map_or(0, |began| (time - began).0))
    }
}

impl LoadRun {
    fn new(load: Load, seed: u64, progress: Box<dyn Fn(u64, Span)>) -> Self {
        let value = Value::text(&"x".repeat(load.value_bytes));
        let ready = Barrier::new(load.clients as usize);
        let latencies = RefCell::new(Histogram::new_with_max(LONGEST_US, 3).expect("a range that can be held"));
        Self { load, seed, value, ready, clock: RealClock::begin(), progress, state: RefCell::default(), latencies }
    }

    /// Runs one client, until its part of the load is done or it fails.
    async fn client(self: Rc<Self>, client: NodeName) -> Result<(), FatalError> {
        let options = StandaloneOptions { node: client, ..self.load.options.clone() };
        let (handle, commands) = ClientHandle::new();
        let (remarks, watcher) = self.listeners(client);
        let mut session = spawn_local(run_here(options, remarks, watcher, commands));
        tokio::select! {
            biased;
            result = &mut session => result.expect("a client does not panic").map(|_| ()),
            () = self.work(client, &handle) => Ok(()),
        }
    }

    /// Returns what receives the remarks and the notices of a client.
    fn listeners(self: &Rc<Self>, client: NodeName) -> (RemarkPrinter, ServerWatcher) {
        // All clients are connected to all servers and notice the same, so the first is enough.
        if !client.number.is_multiple_of(CLIENTS) {
            return (Rc::new(|_| {}), Box::new(|_| {}));
        }
        let run = Rc::clone(self);
        let watcher = move |notice| {
            let mut state = run.state.borrow_mut();
            if let ServerNotice::Delay(delay) = notice {
                state.delay = delay;
            }
            let at = state.since_beginning(run.clock.now());
            state.timeline.take_notice(at, notice);
        };
        (Rc::clone(&self.load.remarks), Box::new(watcher))
    }

    /// Runs the operations of one client, one after the other, until the load is over.
    async fn work(&self, client: NodeName, handle: &ClientHandle) {
        // The answer to this operation proves that the client is connected. It is not measured.
        let first = Operation::Put { key: self.key(client, 0), value: self.value.clone() };
        handle.invoke(first).await;
        self.state.borrow_mut().last_answer = self.clock.now();
        self.ready.wait().await;
        for number in 0.. {
            let Some(begun) = self.begin() else { return };
            let operation = self.operation(client, number);
            let completion = handle.invoke(operation).await;
            self.end(begun, completion.as_ref());
        }
    }

    /// Waits until the load is given up.
    async fn patience_ends(&self) {
        while !self.state.borrow().is_given_up(self.load.end, self.clock.now()) {
            system::pause(CHECK_INTERVAL).await;
        }
    }

    /// Draws an operation. It depends only on the seed, the client and the number of the operation.
    fn operation(&self, client: NodeName, number: u64) -> Operation {
        let draw = Draw::of(self.seed).numbered(u64::from(client.number)).numbered(number);
        let key = self.key(client, draw.named("key").below(KEYS));
        if draw.named("kind").below(100) < u64::from(self.load.reads_percent) {
            Operation::Get { key }
        } else {
            Operation::Put { key, value: self.value.clone() }
        }
    }

    fn key(&self, client: NodeName, number: u64) -> Value {
        Value::text(&format!("load-{}-{number}", client.number % CLIENTS))
    }

    /// Counts an operation that starts now, and returns the time. Returns `None` if the load is over.
    fn begin(&self) -> Option<Time> {
        let now = self.clock.now();
        let mut state = self.state.borrow_mut();
        let began = *state.began.get_or_insert(now);
        let goes_on = match self.load.end {
            LoadEnd::Operations(count) => state.begun < count,
            LoadEnd::After(span) => now - began < span,
        };
        state.begun += u64::from(goes_on);
        goes_on.then_some(now)
    }

    /// Records the latency of an operation.
    fn end(&self, begun: Time, completion: Option<&Completion>) {
        let now = self.clock.now();
        let (mut state, mut latencies) = (self.state.borrow_mut(), self.latencies.borrow_mut());
        (state.ended, state.last_answer) = (now, now);
        latencies.saturating_record((now - begun).0);
        let (at, outcome) = (state.since_beginning(now), outcome_of(completion));
        state.errors += u64::from(outcome != TimedOutcome::Succeeded);
        state.timeline.add_operation(at, now - begun, outcome);
        (self.progress)(latencies.len(), now - state.began.unwrap_or(now));
    }

    fn figures(&self, was_interrupted: bool) -> LoadFigures {
        let (state, latencies) = (self.state.borrow(), self.latencies.borrow());
        let LoadState { began, ended, begun, errors, timeline, .. } = &*state;
        let (clients, operations) = (self.load.clients, latencies.len());
        let elapsed_us = began.map_or(0, |began| (*ended - began).0);
        let at = |quantile| latencies.value_at_quantile(quantile);
        // Before the load has started, every client waits for the answer to its first operation.
        let unanswered = if began.is_some() { begun - operations } else { clients.into() };
        let timeline_end = state.since_beginning(if unanswered == 0 { *ended } else { self.clock.now() });
        LoadFigures {
            clients,
            operations,
            errors: *errors,
            unanswered,
            elapsed_us,
            operations_per_second: operations.saturating_mul(1_000_000) / elapsed_us.max(1),
            latency_us: LatencyPercentiles {
                p50: at(0.5),
                p90: at(0.9),
                p99: at(0.99),
                p999: at(0.999),
                max: latencies.max(),
            },
            was_interrupted,
            timeline: timeline.until(timeline_end, unanswered),
            timeline_end,
        }
    }
}

fn outcome_of(completion: Option<&Completion>) -> TimedOutcome {
    match completion {
        Some(Completion::Ok(_)) => TimedOutcome::Succeeded,
        Some(Completion::Error(error)) if error.code == ErrorCode::KEY_DOES_NOT_EXIST => TimedOutcome::Succeeded,
        Some(Completion::Error(error)) if error.code.is_definite() => TimedOutcome::Failed,
        Some(Completion::Error(_)) | None => TimedOutcome::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_ends_after_its_duration_without_responses() {
        let after = |milliseconds| LoadEnd::After(Span::milliseconds(milliseconds));
        let at = |milliseconds: u64| Time(milliseconds * 1000);
        // The end, the beginning, the last answer, the delay, and when the load is given up; all in milliseconds.
        for (end, began, last_answer, delay, expected) in [
            (after(2000), None, 0, 0, 2100),
            (after(300), None, 0, 0, 2100),
            (after(5000), None, 0, 0, 5000),
            (after(2000), None, 1500, 0, 3600),
            (after(2000), None, 0, 1000, 8100),
            (after(2000), Some(100), 500, 0, 2100),
            (after(2000), Some(100), 2000, 0, 3000),
            (after(2000), Some(4000), 4000, 1000, 12_000),
            (after(100_000), Some(100), 500, 0, 30_500),
            (LoadEnd::Operations(5), None, 0, 0, 30_000),
        ] {
            let (began, last_answer, delay) = (began.map(at), at(last_answer), Span::milliseconds(delay));
            let state = LoadState { began, last_answer, delay, ..LoadState::default() };
            let is_given_up = [expected - 1, expected].map(|now| state.is_given_up(end, at(now)));
            assert_eq!(is_given_up, [false, true], "{end:?} {began:?} {last_answer:?} {delay:?}");
        }
    }
}
