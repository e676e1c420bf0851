//! Measures a system before a search: what it serves without faults, and how long it takes to start and to fail over.
//!
//! The *failover time* is how long the other servers stop serving when one server is isolated. The run isolates several
//! servers in turn, and takes the longest such time. It also sends a burst of requests, to make a server compact its
//! files. It notes the log lines and disk calls that it sees, so that an episode can strike when a server does something new.
//!
//! Deliberately missing: findings. No script repeats this run, and the schedules meet the same faults.

use std::fmt::{self, Display, Formatter};

use splitbrain_commands::{EachServes, LoadRequests, ServiceGoal};
use splitbrain_core::base::{NodeName, Span};

use crate::action::{Action, LinkAction, LoadSetting, SelectedLinks};
use crate::faults::activity::{ActivityNotes, ActivityObserver};
use crate::faults::load::MAX_COMPACTION_REQUESTS;
use crate::faults::stage::rounded;
use crate::run::live::{LiveRun, RunEnd};

/// How long the first service is awaited, and a failover.
pub const STARTUP_LIMIT: Span = Span::seconds(120);
const FAILOVER_LIMIT: Span = Span::seconds(90);
/// A shorter interruption only shows how long requests take.
const MIN_FAILOVER: Span = Span::milliseconds(60);
/// How many servers are isolated at most.
const MAX_ISOLATED: usize = 5;
/// After a long cut, TCP retransmits only this often.
const MAX_BACKOFF: Span = Span::seconds(120);

/// What a calibration run has measured.
#[derive(Clone, Debug, Default)]
pub struct Calibration {
    /// What the servers serve without faults. `None` if there is no workload, or its requests did not succeed.
    pub goal: Option<ServiceGoal>,
    /// The servers that get requests.
    pub addressed: Vec<NodeName>,
    pub startup: Span,
    /// The longest time for which the isolation of one server has interrupted the others, if they have recovered.
    pub failover: Option<Span>,
    /// Whether a burst of requests has made a server compact its files.
    pub compacts: bool,
    /// Whether the responses before the first fault were checked, and right.
    pub has_passed_without_faults: bool,
    #[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only programs have episodes"))]
    pub activity: ActivityNotes,
}

impl Calibration {
    /// Measures a run whose workload has begun. What was measured stays if the run fails.
    pub fn measure(
        &mut self,
        run: &mut LiveRun,
        servers: &[NodeName],
        observer: &ActivityObserver,
    ) -> Result<(), RunEnd> {
        let Some(workload) = run.runner.workload() else { return Ok(()) };
        self.addressed = Vec::from_iter(workload.servers());
        run.perform(load(0))?;
        if !run.runner.await_service(&ServiceGoal::default(), STARTUP_LIMIT)? {
            return Ok(());
        }
        self.startup = rounded(Span(run.cluster().now().0));
        let goal = self.goal.insert(widest_goal(run, self.startup + Span::seconds(2))?).clone();
        if servers.iter().any(|server| observer.stores_data(*server)) {
            self.compacts = provoke_compaction(run, observer)?;
        }
        run.probe_workload()?;
        self.has_passed_without_faults = run.runner.judges_workload_so_far() && run.doubts().next().is_none();
        for &server in servers.iter().take(MAX_ISOLATED) {
            let without = |nodes: &[NodeName]| nodes.iter().copied().filter(|it| *it != server).collect::<Vec<_>>();
            if without(&self.addressed).is_empty() || servers.len() == 1 {
                continue;
            }
            let links = SelectedLinks::both_ways(server, without(servers));
            let begin = run.cluster().now();
            run.perform(LinkAction::Cut(links.clone()))?;
            let others = ServiceGoal { servers: Some(without(&self.addressed)), each: None };
            let has_failed_over = run.runner.await_service(&others, FAILOVER_LIMIT)?;
            let time = run.cluster().now() - begin;
            if has_failed_over && time >= MIN_FAILOVER {
                self.failover = self.failover.max(Some(rounded(time)));
            }
            run.perform(LinkAction::Mend(links))?;
            if !has_failed_over && self.failover.is_some() || !run.runner.await_service(&goal, MAX_BACKOFF)? {
                break;
            }
            // The next failover must not include the backoff of this cut.
            if has_failed_over {
                run.wait_until(time.times(2) + Span::seconds(1), &mut |_| false)?;
            }
        }
        Ok(())
    }

    /// Returns the default time within which the servers must serve after the faults, in whole minutes.
    pub fn recovery_limit(&self) -> Span {
        let own = (self.startup + self.failover.unwrap_or_default()).times(10).max(Span::seconds(30));
        Span((MAX_BACKOFF + own).0.next_multiple_of(Span::seconds(60).0))
    }
}

fn load(requests_per_second: u64) -> Action {
    Action::Load(Some(LoadSetting { rate: requests_per_second * 1_000, servers: None, requests: LoadRequests::All }))
}

/// Sends requests until a server makes a disk call that it does not make for every request. Returns whether one has.
fn provoke_compaction(run: &mut LiveRun, observer: &ActivityObserver) -> Result<bool, RunEnd> {
    const RATE: u64 = 250;
    let time_for = |requests| Span::milliseconds(requests * 1_000 / RATE);
    let writers = run.runner.workload().map(|workload| Vec::from_iter(workload.serving(0, false)));
    let servers = writers.filter(|writers| !writers.is_empty());
    run.perform(Action::Load(Some(LoadSetting { rate: RATE * 1_000, servers, requests: LoadRequests::Writes })))?;
    // These requests show which calls are common.
    run.wait_until(time_for(50), &mut |_| false)?;
    observer.begin_compaction();
    let before = observer.rare_disk_calls();
    run.wait_until(time_for(MAX_COMPACTION_REQUESTS), &mut |_| observer.rare_disk_calls() > before)?;
    run.perform(load(0))?;
    run.wait_until(Span::milliseconds(200), &mut |_| false)?;
    observer.end_compaction();
    Ok(observer.rare_disk_calls() > before)
}

/// Returns the most that the servers serve. A change of the leader may make two servers seem to serve, but not twice.
fn widest_goal(run: &mut LiveRun, limit: Span) -> Result<ServiceGoal, RunEnd> {
    let mut widest = ServiceGoal::default();
    for each in EachServes::VALUES {
        let goal = ServiceGoal { servers: None, each: Some(each) };
        for _ in 0..2 {
            if !run.runner.await_service(&goal, limit)? {
                return Ok(widest);
            }
        }
        widest = goal;
    }
    Ok(widest)
}

impl Display for Calibration {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "the servers start in {}", self.startup)?;
        match self.failover {
            Some(time) => write!(f, " and fail over in {time}"),
            None => write!(f, ", and no failover was seen"),
        }
    }
}
