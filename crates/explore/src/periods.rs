//! Places faults between the lines of a script that marks periods for them with `nemesis`.
//!
//! Every script made here has all of the user's lines in their order, and waits at least as long between them as the
//! user's script does: its checks may rely on both. Each period ends with lines that heal its faults. So shrinking can
//! remove any fault, and a correct program still passes.
//!
//! Deliberately missing: faults that begin or end while a line such as `exec` blocks. No script could repeat them.

use splitbrain_core::base::Span;
use splitbrain_script::Phase;
use splitbrain_sim::experiment::{FaultMark, Statement};

use crate::action::Action;
use crate::live::RunEnd;
use crate::nemesis::Nemesis;
use crate::recovery::recovery_actions;

const BEGIN: &str = "nemesis begin";
const END: &str = "nemesis end";

/// The lines of a script from its first mark on.
#[derive(Clone, Debug)]
pub struct MarkedLines {
    parts: Vec<Part>,
    has_check: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    /// A line from the user's script.
    Line(String),
    /// A place for faults between two lines of a period.
    Gap {
        /// How long the user's script waits here.
        time: Span,
        /// Whether time passes in the next line.
        is_before_blocking: bool,
    },
    /// The lines that heal the faults of a period, and its `nemesis end`.
    Recovery,
}

/// A fault, or the end of one, with its place in the user's script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlacedFault {
    /// The index of its gap among the parts.
    pub gap: usize,
    /// How long the script has waited in that gap.
    pub offset: Span,
    /// A `wait` stands for no fault, and keeps a gap as long as the nemesis has made it.
    pub action: Action,
}

impl PlacedFault {
    /// Places an action right after the first mark.
    pub fn first(action: Action) -> Self {
        Self { gap: 1, offset: Span(0), action }
    }

    /// Returns the fault at the earliest time in its gap at which it still follows `previous`.
    pub fn right_after(&self, previous: Option<&Self>) -> Self {
        let offset = previous.filter(|previous| previous.gap == self.gap).map_or(Span(0), |previous| previous.offset);
        Self { offset, ..self.clone() }
    }
}

impl MarkedLines {
    /// Returns the lines from the user's script.
    pub fn lines_mut(&mut self) -> impl Iterator<Item = &mut String> {
        self.parts.iter_mut().filter_map(|part| if let Part::Line(line) = part { Some(line) } else { None })
    }

    /// Takes the statements of a valid script from its first mark on.
    pub fn of(statements: &[Statement]) -> Self {
        let mut marked = Self { parts: Vec::new(), has_check: false };
        let (mut is_in_period, mut is_in_block) = (false, false);
        for statement in statements {
            let (mark, phase) = (statement.action.fault_mark(), statement.command.phase);
            marked.has_check |= statement.and_nested().any(|one| is_check(one, is_in_period));
            is_in_period = mark.map_or(is_in_period, |mark| mark == FaultMark::Begin);
            is_in_block = phase == Phase::Block || is_in_block && phase != Phase::BlockEnd;
            match (mark, statement.action.waits_for().filter(|_| is_in_period)) {
                (Some(FaultMark::For(time)), _) => {
                    marked.parts.extend([Part::Line(BEGIN.to_owned()), gap(time), Part::Recovery]);
                }
                (Some(FaultMark::End), _) => marked.parts.push(Part::Recovery),
                (None, Some(longer)) => {
                    if let Some(Part::Gap { time, .. }) = marked.parts.last_mut() {
                        *time = *time + longer;
                    }
                }
                (Some(FaultMark::Begin), _) | (None, None) => {
                    if let Some(Part::Gap { is_before_blocking, .. }) = marked.parts.last_mut() {
                        *is_before_blocking = matches!(phase, Phase::Operation | Phase::TakesTime | Phase::Block);
                    }
                    marked.parts.push(Part::Line(statement.canonical()));
                    marked.parts.extend((is_in_period && !is_in_block).then_some(gap(Span(0))));
                }
            }
        }
        marked
    }

    /// Returns whether any of the lines can fail a run.
    pub fn has_check(&self) -> bool {
        self.has_check
    }

    /// Executes the lines, with the faults that the nemesis chooses.
    pub fn drive(&self, mut nemesis: Nemesis<'_>) -> Result<(), RunEnd> {
        let mut faults = Vec::new();
        for part in &self.parts {
            match *part {
                Part::Line(ref line) => nemesis.testbed.perform(Action::Opaque(line.clone()))?,
                Part::Gap { time: Span(0), is_before_blocking: false } => {}
                Part::Gap { time, .. } => {
                    let first = nemesis.testbed.run.actions().len();
                    take_turns(&mut nemesis, time)?;
                    faults.extend_from_slice(&nemesis.testbed.run.actions()[first..]);
                }
                Part::Recovery => {
                    nemesis.testbed.pending_heals.clear();
                    nemesis.testbed.run.perform_all(recovery(&std::mem::take(&mut faults)))?;
                }
            }
        }
        Ok(())
    }

    /// Reads the faults back from the actions that [`Self::drive`] has executed. The run may have ended early.
    pub fn faults_in(&self, actions: &[Action]) -> Vec<PlacedFault> {
        let (mut actions, mut faults) = (actions.iter().peekable(), Vec::new());
        for (gap, part) in self.parts.iter().enumerate() {
            let time = match part {
                Part::Gap { time, .. } => *time,
                Part::Line(_) => {
                    actions.next();
                    continue;
                }
                Part::Recovery => {
                    actions.find(|action| action.to_string() == END);
                    continue;
                }
            };
            // If the nemesis has drawn a line that equals the user's next one, either may count as the user's: a gap
            // follows that line too, and the script is the same.
            let next = match &self.parts[gap + 1] {
                Part::Line(line) => line.clone(),
                Part::Gap { .. } | Part::Recovery => Action::RESET_NETWORK.to_string(),
            };
            let (mut offset, mut length) = (Span(0), time);
            while let Some(action) = actions.next_if(|action| offset < time || action.to_string() != next) {
                if let Some(waited) = action.wait_time() {
                    offset = offset + waited;
                } else {
                    faults.push(PlacedFault { gap, offset, action: action.clone() });
                    length = length.max(offset);
                }
            }
            faults.extend((offset > length).then_some(PlacedFault { gap, offset, action: Action::Wait(Span(0)) }));
        }
        faults
    }

    /// Returns the lines with these faults, which are in the order of their places.
    pub fn with_faults(&self, faults: &[PlacedFault]) -> Vec<Action> {
        let (mut lines, mut of_period) = (Vec::new(), Vec::new());
        for (gap, part) in self.parts.iter().enumerate() {
            match part {
                Part::Line(line) => lines.push(Action::Opaque(line.clone())),
                Part::Recovery => lines.extend(recovery(&std::mem::take(&mut of_period))),
                Part::Gap { time, .. } => {
                    let mut waited = Span(0);
                    for PlacedFault { offset, action, .. } in faults.iter().filter(|fault| fault.gap == gap) {
                        lines.extend(wait_between(waited, *offset));
                        lines.extend(action.wait_time().is_none().then(|| action.clone()));
                        of_period.push(action.clone());
                        waited = *offset;
                    }
                    lines.extend(wait_between(waited, *time));
                }
            }
        }
        lines
    }
}

fn gap(time: Span) -> Part {
    Part::Gap { time, is_before_blocking: false }
}

fn wait_between(begin: Span, end: Span) -> Option<Action> {
    (begin < end).then(|| Action::Wait(Span(end.0 - begin.0)))
}

/// Returns whether a command can fail a schedule. A snapshot cannot, because a search has no golden files.
pub(super) fn is_check(statement: &Statement, is_in_period: bool) -> bool {
    let is_exec = statement.command.phase == Phase::Operation && statement.action.needs().network;
    let is_compared = statement.command.is_check && statement.action.snapshot_name().is_none();
    is_compared || statement.command.must_succeed || is_exec && !is_in_period
}

/// Returns the end of a period that had these faults.
fn recovery(faults: &[Action]) -> Vec<Action> {
    [vec![Action::RESET_NETWORK], recovery_actions(faults), vec![Action::Opaque(END.to_owned())]].concat()
}

/// Lets the nemesis take turns until it has waited for `time`. The time that restarts take does not count, because
/// shrinking removes them.
fn take_turns(nemesis: &mut Nemesis<'_>, time: Span) -> Result<(), RunEnd> {
    let mut left = time;
    loop {
        // The first turn meets the messages that the user's last line has caused.
        nemesis.act_and_vary()?;
        if left == Span(0) {
            return nemesis.testbed.run.probe_workload();
        }
        let begin = nemesis.testbed.cluster().now();
        nemesis.await_cue(left)?;
        left = Span(left.0.saturating_sub((nemesis.testbed.cluster().now() - begin).0));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::action::script_of;
    use crate::live::parse_schedule;

    const PERIOD: &str = "nemesis begin\nwait 1s\nwait 1s\npause s1\npar\nput c1 x 1\nend\nnemesis end\nwait 3s\n";

    fn marked(lines: &str) -> MarkedLines {
        let script = parse_schedule(&format!("cluster servers=2 clients=1\n{lines}"), None).unwrap();
        MarkedLines::of(&script.statements[1..])
    }

    /// Returns the script that is made of the faults of an executed one, of which only the `kept` ones stay.
    fn rebuilt(user: &str, executed: &str, kept: impl Fn(&str) -> bool) -> String {
        let marked = marked(user);
        let mut faults = marked.faults_in(&Action::parse_script(executed));
        faults.retain(|fault| kept(&fault.action.to_string()));
        script_of(&marked.with_faults(&faults))
    }

    #[test]
    fn all_faults_give_the_executed_script() {
        for period in [
            "cut s1 s2\nwait 5ms\nmend s1 s2\nwait 1995ms\npause s1\nloss * * 5%",
            // The nemesis draws the user's own line, during the wait and at its end.
            "wait 1s\npause s1\nresume s1\nwait 1s\npause s1",
            "wait 2s\npause s1\nresume s1\npause s1\nresume s1",
            // A fault waits beyond the end of the gap.
            "wait 2s\ncut s1 s2\nwait 1100ms\npause s1",
        ] {
            let executed =
                format!("nemesis begin\n{period}\npar\nput c1 x 1\nend\nnetwork reset\nnemesis end\nwait 3s\n");
            assert_eq!(rebuilt(PERIOD, &executed, |_| true), executed);
        }
    }

    #[test]
    fn the_lines_and_the_time_of_the_user_stay_when_faults_go_or_the_run_ends_early() {
        let executed = "nemesis begin\ncut s1 s2\nwait 5ms\nmend s1 s2\nwait 5ms\nkill s2\n";
        assert_eq!(
            rebuilt(PERIOD, executed, |fault| fault == "kill s2"),
            "nemesis begin\nwait 10ms\nkill s2\nwait 1990ms\npause s1\npar\nput c1 x 1\nend\nnetwork reset\nrestart all\n\
             nemesis end\nwait 3s\n"
        );
    }

    #[test]
    fn each_period_heals_its_own_faults() {
        let executed = "nemesis begin\nkill s1\nwait 1s\nnetwork reset\nrestart all\nnemesis end\nwait 2s\n\
                        nemesis begin\nwait 3s\npause s2\nnetwork reset\nresume all\nnemesis end\n";
        assert_eq!(rebuilt("nemesis for 1s\nwait 2s\nnemesis for 3s\n", executed, |_| true), executed);
    }

    #[test]
    fn a_snapshot_is_no_check() {
        assert!(!marked("nemesis for 1s\nsnapshot state\n").has_check());
        assert!(marked("nemesis for 1s\nexpect alive s1\n").has_check());
    }
}
