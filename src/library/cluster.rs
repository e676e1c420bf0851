//! Runs scripts on servers with a user-defined state machine.

use std::io::{self, Write as _};
use std::num::NonZeroUsize;
use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread::available_parallelism;

use splitbrain_core::base::{NodeName, Verdict};
use splitbrain_core::finding::{Code, Finding, VerdictPolicy, decide};
use splitbrain_core::machine::{AnyMachine, Machine, Message as _, Setup};
use splitbrain_explore::{
    FailingSchedule, FirstFailure, NOTHING_JUDGED, Plan, ScheduleCheck, ScheduleFault, Search, SearchSwitches,
    SeedRange, ServerInvariant, ServersUnderTest, StateView, Tally, draw_schedule, run_watched_schedule, search,
};
use splitbrain_orchestrator::Interruption;
use splitbrain_protocols::{Consistency, MakeServer, Protocol};

use crate::library::script::ScriptRun;
use crate::library::{Options, Outcome};

/// Servers that run a [`Machine`] of your own, for any number of scripts.
///
/// The function that creates a server gets its [`Setup`]: its name, the other servers and the seed. Clients are
/// splitbrain's own sessions, as for the built-in protocols.
///
/// ```
/// # use std::convert::Infallible;
/// use splitbrain::Cluster;
/// use splitbrain_core::base::Time;
/// use splitbrain_core::machine::{Input, Machine, Outputs, Violation};
/// use splitbrain_core::wire::{Request, Response, request::WriteOk};
///
/// /// Says yes to every write, and keeps none.
/// struct Forgetful;
///
/// impl Machine for Forgetful {
///     type Peer = Infallible;
///
///     fn step(&mut self, _now: Time, input: Input<'_, Infallible>, outputs: &mut Outputs) -> Result<(), Violation> {
///         if let Input::Request { from, request: Request::Write(write) } = input {
///             outputs.respond(from, Response::Write(WriteOk { in_reply_to: write.msg_id, stamp: None }));
///         }
///         Ok(())
///     }
/// }
///
/// let outcome = Cluster::new(|_setup| Forgetful).run("cluster servers=1 clients=1\nput c1 x 1\nget c1 x\n");
/// assert_eq!(outcome.printed, "x:ERR_TIMEOUT\n");
/// ```
#[derive(Clone, Debug)]
pub struct Cluster {
    protocol: &'static Protocol,
    pub(super) invariants: Vec<ServerInvariant>,
    pub(super) view: StateView,
    switches: SearchSwitches,
    options: Options,
}

impl Cluster {
    /// Returns a cluster whose servers are created by `make`, which is called for each incarnation of each server.
    /// `make` is kept in memory until the program ends.
    pub fn new<M: Machine + 'static>(make: impl Fn(Setup) -> M + Send + Sync + 'static) -> Self {
        let make = move |setup: Setup| Box::new(make(setup)) as Box<dyn AnyMachine>;
        let server: &'static MakeServer = Box::leak(Box::new(make));
        let protocol = Protocol {
            name: "own",
            summary: "a user-defined state machine",
            consistency: Consistency::Eventual,
            message_types: M::Peer::kinds,
            server,
        };
        Self {
            protocol: Box::leak(Box::new(protocol)),
            invariants: Vec::new(),
            view: StateView::NONE,
            switches: SearchSwitches::usual(),
            options: Options::default(),
        }
    }

    /// Declares that the servers decide by consensus and that one of them leads. Clients then ask any server, and the
    /// next one if there is no answer. Without this each client asks only the servers to which it is attached.
    #[must_use]
    pub fn with_consensus(self) -> Self {
        let protocol = Protocol { consistency: Consistency::Consensus, ..*self.protocol };
        Self { protocol: Box::leak(Box::new(protocol)), ..self }
    }

    /// Adds a condition on the state of all running servers. `check` gets them after each step of any server, and
    /// returns an error that describes a violation. It sees their state in memory, which may be ahead of their disks
    /// and of the messages that were sent. A run that violates a condition fails, and [`Cluster::explore`] searches for
    /// such a run.
    ///
    /// ```
    /// # use std::convert::Infallible;
    /// # use splitbrain::Cluster;
    /// # use splitbrain_core::base::{NodeName, Time, Verdict};
    /// # use splitbrain_core::machine::{Input, Machine, Outputs, Violation};
    /// /// Counts requests.
    /// #[derive(Default)]
    /// struct Counter(u64);
    ///
    /// impl Machine for Counter {
    ///     type Peer = Infallible;
    ///
    ///     fn step(&mut self, _now: Time, input: Input<'_, Infallible>, _outputs: &mut Outputs) -> Result<(), Violation> {
    ///         self.0 += u64::from(matches!(input, Input::Request { .. }));
    ///         Ok(())
    ///     }
    /// }
    ///
    /// let cluster = Cluster::new(|_setup| Counter::default()).with_invariant("few requests", |servers: &[(NodeName, &Counter)]| {
    ///     let most = servers.iter().find(|(_, server)| server.0 > 2);
    ///     most.map_or(Ok(()), |(name, server)| Err(format!("{name} has counted {}", server.0)))
    /// });
    /// let outcome = cluster.run("cluster servers=2 clients=1\nput c1 x 1\nput c1 x 2\nput c1 x 3\n");
    /// assert_eq!(outcome.verdict, Verdict::Failed);
    /// assert!(outcome.reported.contains("few requests: s1 has counted 3"));
    /// ```
    #[must_use]
    pub fn with_invariant<M: Machine + 'static>(
        mut self,
        name: impl Into<String>,
        check: impl Fn(&[(NodeName, &M)]) -> Result<(), String> + Send + Sync + 'static,
    ) -> Self {
        self.invariants.push(ServerInvariant::new(name, check));
        self
    }

    /// Switches kinds of faults on for [`Cluster::explore`].
    #[must_use]
    pub fn with_faults(self, faults: &[ScheduleFault]) -> Self {
        Self { switches: self.switches.with_faults(faults, true), ..self }
    }

    /// Switches kinds of faults off for [`Cluster::explore`].
    #[must_use]
    pub fn without_faults(self, faults: &[ScheduleFault]) -> Self {
        Self { switches: self.switches.with_faults(faults, false), ..self }
    }

    /// Switches checks on: for [`Cluster::explore`], and except for `available` also for [`Cluster::explore_scope`] and
    /// for `verify all` in [`Cluster::run`].
    #[must_use]
    pub fn with_checks(self, checks: &[ScheduleCheck]) -> Self {
        Self { switches: self.switches.with_checks(checks, true), ..self }
    }

    /// Switches checks off: for [`Cluster::explore`], for [`Cluster::explore_scope`], and for `verify all` in
    /// [`Cluster::run`]. A script can still name them.
    #[must_use]
    pub fn without_checks(self, checks: &[ScheduleCheck]) -> Self {
        Self { switches: self.switches.with_checks(checks, false), ..self }
    }

    /// Sets the seed of all random draws in [`Cluster::run`]. It overrides the seed in the script.
    #[must_use]
    pub fn with_seed(mut self, seed: u64) -> Self {
        self.options.seed = Some(seed);
        self
    }

    /// Sets the name of the script in reports, such as its path.
    #[must_use]
    pub fn with_name(mut self, name: impl Into<String>) -> Self {
        self.options.name = name.into();
        self
    }

    /// Runs a script, in lines or in YAML. A `protocol` that the script names is ignored.
    pub fn run(&self, script: &str) -> Outcome {
        self.script_run(script, self.options.clone()).outcome()
    }

    /// Runs a random schedule of [faults](ScheduleFault) for each seed, and judges it by the [checks](ScheduleCheck) and
    /// all [invariants](Self::with_invariant). A server that panics or returns a `Violation` fails too, and so does a
    /// run without an end. Returns the first schedule that fails, in its shortest form. [`Cluster::run`] fails with its
    /// script every time, unless a [seed](Self::with_seed) overrides the one in the script.
    ///
    /// If the search is undecided, this returns `None`, and says so on standard error. Tests should use
    /// [`Cluster::assert_survives`], which fails then.
    ///
    /// ```
    /// # use std::convert::Infallible;
    /// # use splitbrain::Cluster;
    /// # use splitbrain_core::base::Time;
    /// # use splitbrain_core::machine::{Input, Machine, Outputs, Violation};
    /// # use splitbrain_protocols::replicated::{Store, respond};
    /// /// Keeps nothing on its disk.
    /// struct InMemory(Store);
    ///
    /// impl Machine for InMemory {
    ///     type Peer = Infallible;
    ///
    ///     fn step(&mut self, _now: Time, input: Input<'_, Infallible>, outputs: &mut Outputs) -> Result<(), Violation> {
    ///         if let Input::Request { from, request } = input {
    ///             respond(request.id(from), &self.0.apply(&request.operation()), outputs);
    ///         }
    ///         Ok(())
    ///     }
    /// }
    ///
    /// let found = Cluster::new(|_setup| InMemory(Store::default())).explore(1..=100).expect("a crash loses its store");
    /// println!("{found}");
    /// ```
    #[must_use]
    pub fn explore(&self, seeds: RangeInclusive<u64>) -> Option<FailingSchedule> {
        self.search(seeds).unwrap_or_else(|reason| {
            // The test harness would hide `eprintln!` in a test that passes. Without standard error nobody can be told.
            let _ = writeln!(io::stderr(), "undecided: Cluster::explore: {reason}");
            None
        })
    }

    /// Returns the first schedule that fails, or as an error why the search proves nothing.
    fn search(&self, seeds: RangeInclusive<u64>) -> Result<Option<FailingSchedule>, String> {
        if seeds.is_empty() {
            return Err("the range of seeds is empty".to_owned());
        }
        let interruption = Interruption::default();
        let mut tally = Tally::default();
        let watch = |found: &FirstFailure| ServerInvariant::watch(&self.invariants, found);
        let (first, last) = seeds.into_inner();
        let options = Search {
            seeds: SeedRange::all(first, last),
            jobs: available_parallelism().map_or(1, NonZeroUsize::get),
            findings: 1,
            runner: &|_| Box::new(|seed| draw_schedule(seed, self.servers(), &interruption, &watch)),
            keep: &|found| found,
            is_over: &|| false,
        };
        let (found, schedules) = search(&options, &mut |_, outcome| tally.add(&outcome.tally));
        if found.is_empty() {
            self.check_gaps(&tally, schedules)?;
        }
        let rerun = |plan: &Plan| {
            // Shrinking proposes nominations, and no other fault that the plan did not have.
            if !self.switches.draws(ScheduleFault::Nominations) && plan.has_nomination() {
                return None;
            }
            run_watched_schedule(&plan.to_string(), self.servers(), &interruption, &watch).failure
        };
        Ok(found.into_iter().next().map(|found| self.hand_over(found.shrunk(&rerun).into())))
    }

    /// Returns as an error why a search without findings is undecided, or else prints its warnings.
    fn check_gaps(&self, tally: &Tally, schedules: u64) -> Result<(), String> {
        let gaps = tally.gaps.of_search(schedules);
        let is_unjudged = tally.unjudged == schedules && self.switches.checks_servers() && self.invariants.is_empty();
        let unjudged = is_unjudged.then(|| Finding::new(Code::NothingToCheck, NOTHING_JUDGED));
        let lines: String = gaps.iter().map(|gap| format!("{gap}\n")).collect();
        let findings = unjudged.iter().chain(gaps.iter().map(|it| &it.gap));
        if decide(findings, None, VerdictPolicy::default()) != Verdict::Passed {
            let reason = if is_unjudged { NOTHING_JUDGED } else { "not every schedule could be decided" };
            return Err(format!("{reason}\n{lines}"));
        }
        // As in `explore`, this bypasses the test harness.
        let _ = io::stderr().write_all(lines.as_bytes());
        Ok(())
    }

    /// Returns if [`Cluster::explore`] finds nothing.
    ///
    /// # Panics
    /// If a schedule fails. The message has its flaw, its script, and the path of its
    /// [page](crate::Drawing::save_page). Also if a check was inconclusive, or if checks are on and no schedule
    /// gave them anything to examine, unless there is an invariant.
    #[track_caller]
    pub fn assert_survives(&self, seeds: RangeInclusive<u64>) {
        match self.search(seeds) {
            Ok(None) => {}
            Ok(Some(found)) => panic!("{found}\n{}", found.drawing().leave_page()),
            Err(reason) => panic!("undecided: {reason}"),
        }
    }

    pub(super) fn servers(&self) -> ServersUnderTest {
        ServersUnderTest { switches: self.switches, ..self.protocol.into() }
    }

    /// Returns a schedule that can draw itself. If a server panics in it, prints that panic.
    pub(super) fn hand_over(&self, found: FailingSchedule) -> FailingSchedule {
        // The seed is in the script.
        let run = self.script_run(&found.script, Options { name: "schedule".to_owned(), ..Options::default() });
        if found.flaw.is_panic() {
            // The search has printed no panic. Only the hook knows its place in the source, and its backtrace.
            let _ = catch_unwind(AssertUnwindSafe(|| run.execute(&FirstFailure::default(), None)));
        }
        FailingSchedule { source: run.into_source(|_| true), ..found }
    }

    fn script_run(&self, script: &str, options: Options) -> ScriptRun {
        let options = Options { protocol: Some(self.protocol), ..options };
        ScriptRun { script: script.to_owned(), options, invariants: self.invariants.clone(), switches: self.switches }
    }
}
