//! Finds the server and the `crash` line to test in the first run of a seed, and lists their crash points.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use splitbrain_core::base::NodeName;
use splitbrain_core::wire::program_disk::DiskCall;

use crate::crash_points::evidence::Examination;
use crate::crash_points::runner::ObservedRun;
use crate::crash_points::script::{CrashRewrite, CrashScript};
use crate::error::SearchError;

/// The crash points of one seed.
pub(crate) struct SeedPlan {
    pub seed: u64,
    pub rewrite: CrashRewrite,
    /// Whether each point also gets a torn crash.
    pub tears: bool,
    /// The name of the crashed server in messages.
    pub server_name: String,
    /// How many crashes of the server precede the tested one.
    pub earlier_crashes: usize,
    /// The numbers of all points. The last is that of the `crash` line.
    pub numbers: RangeInclusive<u64>,
    /// Whether a workload, if there is one, has acknowledged writes in the first run.
    pub has_writes: bool,
    /// How the checks have examined the recovered data in the first run.
    pub examination: Examination,
    /// Whether a restart waits until the server is ready, and so tests that it starts.
    pub checks_start: bool,
    /// How the first run has failed after its crash, if it has.
    pub failure: Option<String>,
    /// The points to test.
    pub points: Vec<PlannedPoint>,
}

/// The moment before a disk call.
pub(crate) struct PlannedPoint {
    pub number: u64,
    /// `None` for the point after the last call.
    pub call: Option<DiskCall>,
}

impl SeedPlan {
    /// Plans the points of `node`, or of the only server that crashes, with numbers in `calls`.
    pub fn new(
        script: &CrashScript,
        seed: u64,
        run: &ObservedRun,
        node: Option<NodeName>,
        calls: &RangeInclusive<u64>,
    ) -> Result<Self, SearchError> {
        if let Some(index) = run.unreached.front() {
            return Err(broken(script, seed, run, *index));
        }
        let server = choose_server(script, seed, run, node)?;
        let crashes: Vec<_> = run.crashes_of(server).collect();
        let (earlier_crashes, index) = (0..crashes.len())
            .rev()
            .find_map(|position| Some((position, crashes[position].index?)))
            .expect("a plain line crashes the chosen server");
        let (earlier, crash) = (&crashes[..earlier_crashes], crashes[earlier_crashes]);
        if crash.follows_failure {
            return Err(broken(script, seed, run, index));
        }
        script.check_ending(index, server)?;
        if !crash.data.is_restarted() && run.failure.as_ref().is_none_or(|failure| !failure.is_stopped) {
            return Err(script.missing_restart(index, server));
        }
        let others = run.crashes.iter().filter(|other| other.index == Some(index) && other.server != server);
        let rewrite = CrashRewrite {
            index,
            server,
            others: others.map(|other| other.server).collect(),
            is_torn: crash.is_torn,
            since: earlier.iter().rev().find_map(|earlier| earlier.index).map_or(0, |index| index + 1),
        };
        let numbers = earlier.last().map_or(0, |previous| previous.calls) + 1..=crash.calls + 1;
        let point = |number| PlannedPoint {
            number,
            call: if number <= crash.calls { run.call(server, number).cloned() } else { None },
        };
        let points = numbers.clone().filter(|number| calls.contains(number)).map(point).collect();
        let server_name = script.plan.services().name_of(rewrite.server);
        Ok(Self {
            seed,
            server_name,
            tears: rewrite.is_torn,
            rewrite,
            earlier_crashes,
            numbers,
            has_writes: !run.has_nothing_to_lose,
            examination: crash.data.examination,
            checks_start: script.has_readiness_condition(),
            failure: run.failure.as_ref().map(|failure| failure.text.clone()),
            points,
        })
    }
}

fn choose_server(
    script: &CrashScript,
    seed: u64,
    run: &ObservedRun,
    node: Option<NodeName>,
) -> Result<NodeName, SearchError> {
    let crashed: BTreeSet<_> = run.crashes.iter().filter(|one| one.index.is_some()).map(|one| one.server).collect();
    let services = script.plan.services();
    let names = crashed.iter().map(|server| services.name_of(*server)).collect::<Vec<_>>().join(", ");
    let name = &script.name;
    let text = match (node, crashed.first()) {
        (_, None) if run.failure.is_some() => return Err(broken(script, seed, run, script.crashes[0])),
        (_, None) => {
            let first = script.crashes[0];
            format!("{}: `{}` finds no running server to crash", script.place(first), script.plan.lines[first])
        }
        (Some(node), _) if crashed.contains(&node) => return Ok(node),
        (None, Some(only)) if crashed.len() == 1 => return Ok(*only),
        (Some(node), _) => services.render(format_args!(
            "no plain `crash` line of {name} crashes {node}; with seed {seed}, it crashes {names}"
        )),
        (None, Some(first)) => services
            .render(format_args!("{name} crashes several servers ({names}); choose one, as in `--node {first}`")),
    };
    Err(SearchError::Invalid(text))
}

/// Returns the error for a script that fails without the crash of the line with this index.
fn broken(script: &CrashScript, seed: u64, run: &ObservedRun, index: usize) -> SearchError {
    let failure = run.failure.as_ref().map_or("the line was not reached", |failure| &failure.text);
    SearchError::Invalid(format!(
        "{}: with seed {seed}, the script fails before the crash of `{}`, so no crash point was tested; fix this \
         first:\n  {}",
        script.place(index),
        script.plan.lines[index],
        failure.replace('\n', "\n  ")
    ))
}
