//! A script as a value: typed lines with their origin, and the windows in which a search may add faults.
//!
//! A user's script is compiled once. Searches, shrinkers and `master crashes` then edit copies of its plan. A plan is
//! executed through the text that it prints. So a saved script repeats its run, and the parser rejects a shrunk plan
//! that names a node which no longer joins.

mod optional;
pub mod recovery;
#[cfg(feature = "processes")]
mod saved_script;
#[cfg(test)]
mod tests;
pub mod windows;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};
use std::mem::discriminant;
use std::sync::Arc;

use splitbrain_commands::{Script, Statement, ThreadMode, clear_seed, named_services, seed_of, set_threads};
use splitbrain_core::base::{NamedServices, NodeName};
use splitbrain_core::fault::StallCommand;
use splitbrain_script::Phase;

use crate::action::{Action, ServerAction, UserCommand, WorkloadSetup};
use crate::plan::recovery::EpisodeRecovery;
use crate::plan::windows::FaultWindow;

/// The lines of a script. Displayed, it is that script.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// If the plan was compiled, the first line is `seed`, and no other sets the seed.
    pub lines: Vec<PlanLine>,
    /// The windows that are still to be [filled](Self::with_faults), in order. They refer to lines by index.
    pub(crate) windows: Vec<FaultWindow>,
    /// How each window ends, if its faults are episodes.
    pub(crate) recovery: Option<Box<EpisodeRecovery>>,
}

/// A command, and why the plan has it.
#[derive(Clone, Debug)]
pub struct PlanLine {
    pub(crate) origin: Origin,
    pub(crate) action: Action,
}

/// Why a plan has a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The user's script or command line asks for it. Shrinking never removes it.
    User,
    /// The search has chosen it: a fault, its end, or a wait. Schedules of state machines have no other origin.
    Fault,
    /// It heals the faults of a window, and is derived from them.
    Recovery,
}

impl PlanLine {
    pub(crate) fn user(action: Action) -> Self {
        Self { origin: Origin::User, action }
    }

    /// Returns a line that a search adds.
    pub fn fault(action: impl Into<Action>) -> Self {
        Self { origin: Origin::Fault, action: action.into() }
    }

    /// Returns the statement, if the line is from the user's script.
    #[must_use]
    pub fn statement(&self) -> Option<&Statement> {
        if let Action::User(user) = &self.action { Some(&user.statement) } else { None }
    }

    pub(crate) fn is_run(&self) -> bool {
        matches!(self.action, Action::User(UserCommand { spec: Some(_), .. }))
    }

    fn runs_dependency(&self) -> bool {
        matches!(&self.action, Action::User(UserCommand { spec: Some(spec), .. }) if spec.is_dependency)
    }

    /// Returns the option `threads` of a `run` line.
    pub(crate) fn threads(&self) -> Option<ThreadMode> {
        let Action::User(UserCommand { spec: Some(spec), .. }) = &self.action else { return None };
        Some(if spec.options.threads.as_ref()?.is_random { ThreadMode::Random } else { ThreadMode::Scripted })
    }

    fn set_threads(&mut self, mode: ThreadMode) {
        let mut statement = self.statement().expect("a `run` line").clone();
        set_threads(&mut statement, mode);
        *self = statement.into();
    }
}

impl From<Statement> for PlanLine {
    fn from(statement: Statement) -> Self {
        Self::user(Action::User(UserCommand { spec: statement.action.node_spec().map(Arc::new), statement }))
    }
}

impl Plan {
    /// Compiles a script. The plan has no fault windows yet.
    #[must_use]
    pub fn compile(script: &Script) -> Self {
        let mut lines = vec![PlanLine::user(Action::Seed(seed_of(&script.statements)))];
        for mut statement in script.statements.iter().cloned() {
            if statement.action.facts().seed.is_some() {
                if statement.command.phase == Phase::Setting {
                    continue;
                }
                clear_seed(&mut statement);
            }
            let follows_run = || lines.iter().any(PlanLine::is_run);
            match statement.command.phase {
                // The program of a system file takes the place of the protocols that a scenario lists.
                Phase::Setting if follows_run() && !statement.action.facts().protocols.is_empty() => {}
                // A run that is given its lines one by one takes no setting after `run`.
                Phase::Setting if follows_run() => lines.insert(1, statement.into()),
                _ => lines.push(statement.into()),
            }
        }
        lines.into_iter().collect()
    }

    /// Returns a compiled plan with another seed.
    #[must_use]
    pub fn with_seed(&self, seed: u64) -> Self {
        let mut plan = self.clone();
        plan.lines[0] = PlanLine::user(Action::Seed(seed));
        plan
    }

    /// Returns the seed of a compiled plan.
    #[cfg(feature = "processes")]
    pub(crate) fn seed(&self) -> u64 {
        let Action::Seed(seed) = self.lines[0].action else { unreachable!("a compiled plan begins with its seed") };
        seed
    }

    /// Returns the services that the user's lines name.
    #[must_use]
    pub fn services(&self) -> NamedServices {
        named_services(self.lines.iter().filter_map(PlanLine::statement))
    }

    pub(crate) fn actions(&self) -> impl Iterator<Item = &Action> {
        self.lines.iter().map(|line| &line.action)
    }

    /// Returns the faults at calls that a sweep has added.
    #[cfg(feature = "processes")]
    pub(crate) fn intercepts(&self) -> impl Iterator<Item = &crate::action::intercept::InterceptAction> {
        self.actions().filter_map(|action| if let Action::Intercept(fault) = action { Some(&**fault) } else { None })
    }

    /// Returns whether the search has added a `nominate`.
    #[must_use]
    pub fn has_nomination(&self) -> bool {
        self.actions().any(|action| matches!(action, Action::Server(ServerAction::Nominate(_))))
    }

    /// Returns whether the user has given only a program, and no script.
    pub(crate) fn is_generated(&self) -> bool {
        self.actions().any(|action| matches!(action, Action::Cluster(_) | Action::Nodes(_)))
    }

    /// Returns the workload if the search chooses its rate, time and clients.
    pub(crate) fn generated_workload(&self) -> Option<&WorkloadSetup> {
        self.actions().find_map(|action| match action {
            Action::Workload(workload) => Some(workload),
            _ => None,
        })
    }

    /// Replaces the generated line that has the same command.
    pub(crate) fn replace_setup(&mut self, setup: &Action) {
        for line in &mut self.lines {
            if discriminant(&line.action) == discriminant(setup) {
                line.action.clone_from(setup);
            }
        }
    }

    /// Puts a `protocol` command in place of the protocols that the script lists.
    pub(crate) fn set_protocol(&mut self, choice: Statement) {
        let lists_protocols =
            |line: &&mut PlanLine| line.statement().is_some_and(|it| !it.action.facts().protocols.is_empty());
        let mut has_command = false;
        for line in self.lines.iter_mut().filter(lists_protocols) {
            let mut statement = line.statement().expect("it lists protocols").clone();
            if statement.command.name == choice.command.name {
                has_command = true;
                statement = choice.clone();
            } else {
                statement.set_option("protocol", None);
            }
            *line = statement.into();
        }
        if !has_command {
            self.insert(1, choice.into());
        }
    }

    /// Inserts a line before the first window.
    fn insert(&mut self, index: usize, line: PlanLine) {
        self.lines.insert(index, line);
        for slot in self.windows.iter_mut().flat_map(|window| &mut window.slots) {
            slot.position += 1;
        }
    }

    /// Sets the option `threads` on each `run` line that lacks it.
    pub(crate) fn set_default_threads(&mut self, mode: ThreadMode) {
        for line in &mut self.lines {
            if line.is_run() && line.threads().is_none() && !line.runs_dependency() {
                line.set_threads(mode);
            }
        }
    }

    pub(crate) fn has_random_stalls(&self) -> bool {
        self.lines.iter().any(|line| line.threads() == Some(ThreadMode::Random))
    }

    /// Returns for each node how many `run` lines precede its first start. The last of them has its program.
    pub(crate) fn run_numbers(&self) -> BTreeMap<NodeName, usize> {
        let mut numbers = BTreeMap::new();
        let mut runs = 0;
        for line in &self.lines {
            runs += usize::from(line.is_run());
            for node in line.action.joined_nodes() {
                numbers.entry(node).or_insert(runs);
            }
        }
        numbers
    }

    /// Returns the servers that are not under test.
    pub(crate) fn dependencies(&self) -> BTreeSet<NodeName> {
        let runs: Vec<_> = self.lines.iter().filter(|line| line.is_run()).collect();
        let mut nodes = self.run_numbers();
        nodes
            .retain(|node, number| node.is_server() && runs[..*number].last().is_some_and(|run| run.runs_dependency()));
        nodes.into_keys().collect()
    }

    /// Returns a filled plan with these stalls in place of its random ones. Each follows the `run` line of its node.
    pub(crate) fn with_stalls(&self, stalls: &[StallCommand], run_numbers: &BTreeMap<NodeName, usize>) -> Self {
        let mut lines = Vec::new();
        let mut runs = 0;
        for mut line in self.lines.iter().cloned() {
            runs += usize::from(line.is_run());
            if line.threads() != Some(ThreadMode::Random) {
                lines.push(line);
                continue;
            }
            line.set_threads(ThreadMode::Scripted);
            lines.push(line);
            for stall in stalls.iter().filter(|stall| run_numbers.get(&stall.node) == Some(&runs)) {
                lines.push(PlanLine::fault(Action::Stall(Box::new(stall.clone()))));
            }
        }
        lines.into_iter().collect()
    }
}

/// Returns whether a statement, or one nested in it, can fail a run of a search. A snapshot cannot, because a search
/// has no golden files. In a `nemesis` period, `exec` is load and may fail.
#[must_use]
pub fn is_check(statement: &Statement, is_in_period: bool) -> bool {
    statement.and_nested().any(|statement| {
        let is_compared = statement.command.is_check && statement.action.facts().snapshot_name.is_none();
        is_compared || statement.command.must_succeed || is_exec(statement) && !is_in_period
    })
}

/// Returns whether a user line may let time pass.
pub fn takes_time(line: &PlanLine) -> bool {
    line.statement().is_some_and(|it| matches!(it.command.phase, Phase::Operation | Phase::TakesTime | Phase::Block))
}

pub(crate) fn is_exec(statement: &Statement) -> bool {
    statement.command.phase == Phase::Operation && statement.action.operation().is_none()
}

impl FromIterator<PlanLine> for Plan {
    fn from_iter<I: IntoIterator<Item = PlanLine>>(lines: I) -> Self {
        Self { lines: Vec::from_iter(lines), ..Self::default() }
    }
}

impl Display for Plan {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let services = self.services();
        for (prefix, line) in self.prefixed_lines() {
            // The text of a fault seeds its random choices, so the names from services go into a comment.
            if !services.all().is_empty()
                && line.origin != Origin::User
                && let Some(legend) = services.legend(&line.to_string())
            {
                writeln!(f, "{prefix}{line} # {legend}")?;
            } else {
                writeln!(f, "{prefix}{line}")?;
            }
        }
        Ok(())
    }
}

impl Display for PlanLine {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.action.fmt(f)
    }
}
