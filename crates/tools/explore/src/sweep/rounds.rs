//! Packs the faults of a sweep into runs with several rounds, which share one start of the application.

use splitbrain_commands::{ROUND_PLACEHOLDER, Statement};
use splitbrain_script::Claim;

use crate::action::intercept::InterceptAction;
use crate::plan::{Plan, is_check, is_exec};
use crate::sweep::catalog::CallGroup;
use crate::sweep::schedules::SweepRound;

/// More rounds would save little, and leave fewer runs to share among CPUs and machines.
const MAX_ROUNDS: usize = 20;

/// Whether the faults of a sweep can share a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoundSupport {
    /// The load does not use the number of its round.
    None,
    /// The load does, but the checks may examine only the data of the first round.
    LoadOnly,
    /// The load and the checks use the number.
    Full,
}

impl RoundSupport {
    /// Only commands of `exec` can have the number. A check must have one, and none of them may lack the number.
    pub(crate) fn of(plan: &Plan) -> Self {
        let slots = &plan.windows[0].slots;
        let period = slots[0].position..slots[slots.len() - 1].position;
        if !plan.lines[period.clone()].iter().any(|line| line.to_string().contains(ROUND_PLACEHOLDER)) {
            return Self::None;
        }
        let lines = plan.lines.iter().enumerate().skip(period.start);
        let checks = lines.filter_map(|(index, line)| line.statement().filter(|it| is_check(it, index < period.end)));
        let commands: Vec<_> = checks.filter(|it| runs_command(it)).map(Statement::canonical).collect();
        let is_examined = !commands.is_empty() && commands.iter().all(|text| text.contains(ROUND_PLACEHOLDER));
        if is_examined { Self::Full } else { Self::LoadOnly }
    }
}

fn runs_command(statement: &Statement) -> bool {
    statement.and_nested().any(|it| is_exec(it) || matches!(it.action.facts().claim, Some(Claim::Exec { .. })))
}

/// Returns the rounds of each run, in about the order of the schedules. `first` and `second` are the calls of two
/// rounds without faults.
pub fn pack(schedules: Vec<SweepRound>, first: &[CallGroup], second: &[CallGroup]) -> Vec<Vec<SweepRound>> {
    let hits_alike = |fault: &InterceptAction| {
        let is_of_fault = |group: &&CallGroup| group.key == fault.call;
        let Some(in_first) = first.iter().find(is_of_fault) else { return false };
        second.iter().find(is_of_fault).is_some_and(|in_second| in_first.hits_alike(in_second, fault))
    };
    // The calls of a recovery come in no round without faults.
    let fits_later_round = |round: &SweepRound| !round.causes.is_empty() || round.faults.iter().all(hits_alike);
    let (later, fresh): (Vec<_>, Vec<_>) = schedules.into_iter().partition(fits_later_round);
    // A call that comes only once, as for a new connection, takes the first round of a run.
    let mut fresh = fresh.into_iter();
    let with_first_round = |rounds: &[SweepRound]| fresh.next().into_iter().chain(rounds.to_vec()).collect();
    let mut runs: Vec<_> = later.chunks(MAX_ROUNDS - 1).map(with_first_round).collect();
    runs.extend(fresh.map(|schedule| vec![schedule]));
    runs
}
