//! Checks that a script can test crash points, and edits its plan for one point.

use splitbrain_commands::{Script, ScriptedFault, Statement, check, joined_nodes, own_program, parse_checked, seed_of};
use splitbrain_core::base::NodeName;
use splitbrain_core::fault::DiskFault;
use splitbrain_core::wire::program_disk::{CrashOutcome, KeptChanges};
use splitbrain_script::{Source, SourceSpan};

use crate::action::{CrashTrigger, SelectedNodes, ServerAction};
use crate::error::SearchError;
use crate::plan::{Plan, PlanLine, is_check};

/// A script with a plain `crash` line, a restart and a check.
#[derive(Debug)]
pub struct CrashScript {
    pub(crate) name: String,
    pub(crate) plan: Plan,
    /// The indexes of the lines that crash servers immediately.
    pub(crate) crashes: Vec<usize>,
    /// The index of the last line that can restart a server.
    last_restart: Option<usize>,
    /// The index of the last line that checks something. A workload is checked at the end, if not before.
    last_check: Option<usize>,
    /// The script's own seed.
    pub(crate) seed: u64,
}

/// How a plain `crash` line becomes a crash at a call.
#[derive(Debug)]
pub(crate) struct CrashRewrite {
    /// The index of the line.
    pub index: usize,
    pub server: NodeName,
    /// The other servers that the line crashes.
    pub others: Vec<NodeName>,
    pub is_torn: bool,
    /// The index after the line of the server's previous crash, or 0.
    pub since: usize,
}

impl CrashScript {
    /// Prepares a script.
    ///
    /// # Errors
    /// It runs no program, or lacks the crash, the restart or the check.
    pub fn new(script: &Script) -> Result<Self, SearchError> {
        let name = script.source_name.clone();
        if own_program(&script.statements).is_none() {
            return Err(SearchError::Invalid(format!(
                "{name} has no `run` line, and only supervised programs make disk calls; use `master explore` to \
                 crash the built-in servers"
            )));
        }
        let plan = Plan::compile(script);
        let lines = &plan.lines;
        let last = |is_meant: fn(&Statement) -> bool| {
            lines.iter().rposition(|line| line.statement().is_some_and(|it| it.and_nested().any(is_meant)))
        };
        let has_open_workload =
            last(|one| one.action.facts().workload_time.is_some()) > last(|one| one.command.name == "require");
        let prepared = Self {
            name,
            crashes: (0..lines.len()).filter(|index| injects(&lines[*index], ScriptedFault::CrashNow)).collect(),
            last_restart: last(|one| ["restart", "joinServer"].contains(&one.command.name)),
            last_check: if has_open_workload { Some(lines.len()) } else { last(|one| is_check(one, false)) },
            seed: seed_of(&script.statements),
            plan,
        };
        let server = joined_nodes(&script.statements).into_iter().find(|node| node.is_server());
        let server = server.unwrap_or(NodeName::server(1));
        let Some(first) = prepared.crashes.first() else {
            return Err(SearchError::Invalid(format!(
                "{} has no plain `crash` line (one without `at`, `after` or `when`); after the load, add lines such \
                 as:\n  crash {server}\n  restart {server}\n  {}",
                prepared.name,
                example_check(server)
            )));
        };
        prepared.check_ending(*first, server)?;
        Ok(prepared)
    }

    /// Returns whether a `run` line says how a server shows that it is ready.
    pub(crate) fn has_readiness_condition(&self) -> bool {
        let mut specs = self.plan.lines.iter().filter_map(|line| line.statement()?.action.node_spec());
        specs.any(|spec| spec.port.is_some() || spec.ready.is_some())
    }

    /// Returns an error unless a restart and a check follow the `crash` line with this index.
    pub(crate) fn check_ending(&self, index: usize, server: NodeName) -> Result<(), SearchError> {
        if self.last_restart < Some(index) {
            return Err(self.missing_restart(index, server));
        }
        if self.last_check < Some(index) {
            return Err(SearchError::Invalid(format!(
                "{}: nothing is checked after `{}`, so lost data would go unnoticed; after the restart, add an \
                 `expect`, or an `exec` that fails if data is missing:\n  {}",
                self.place(index),
                self.plan.lines[index],
                example_check(server)
            )));
        }
        Ok(())
    }

    pub(crate) fn missing_restart(&self, index: usize, server: NodeName) -> SearchError {
        SearchError::Invalid(format!(
            "{}: the server is not restarted after `{}`; before the checks, add:\n  restart {server}",
            self.place(index),
            self.plan.lines[index]
        ))
    }

    /// Returns the file and the line number for the line with this index.
    pub(crate) fn place(&self, index: usize) -> String {
        format!("{}:{}", self.name, self.line_number(index))
    }

    /// Returns the number in the user's script of the line with this index. The seed counts as the first line.
    pub(crate) fn line_number(&self, index: usize) -> usize {
        self.plan.lines[index].statement().map_or(1, |statement| statement.place.line)
    }

    /// Returns the plan with this seed in which the server crashes before `call`.
    pub(crate) fn at_call(&self, seed: u64, rewrite: &CrashRewrite, call: u64, outcome: CrashOutcome) -> Plan {
        let CrashRewrite { index, server, ref others, is_torn, since } = *rewrite;
        // A crash keeps nothing by default, but a line such as `disk all torn` stays in the script.
        let is_default = outcome == CrashOutcome::Keeps(KeptChanges::Nothing) && !is_torn;
        let trigger = CrashTrigger::AtCall(call, if is_default { None } else { Some(outcome) });
        let mut edited = self.plan.with_seed(seed);
        let mut lines = edited.lines[since..index].to_vec();
        // The crash may come before a `disk S torn`, which would then wait for a later crash.
        lines.retain(|line| !injects(line, ScriptedFault::TornDisk(server)));
        lines.push(PlanLine::fault(ServerAction::CrashAt(server, trigger)));
        if !others.is_empty() {
            lines.push(PlanLine::fault(ServerAction::Crash(SelectedNodes::Only(others.clone()))));
        }
        edited.lines.splice(since..=index, lines);
        edited
    }

    /// Returns how many lines [`Self::at_call`] keeps from the line with the index `first` up to the `crash` line.
    pub(crate) fn lines_until_crash(&self, rewrite: &CrashRewrite, first: usize) -> usize {
        let lines = self.plan.lines[..rewrite.index].iter().skip(first.max(rewrite.since));
        lines.filter(|line| !injects(line, ScriptedFault::TornDisk(rewrite.server))).count()
    }

    /// Returns the plan with this seed in which the `crash` line also erases all data of the server.
    pub(crate) fn with_data_erased(&self, seed: u64, rewrite: &CrashRewrite) -> Plan {
        let mut edited = self.plan.with_seed(seed);
        let wipe = ServerAction::Disk(SelectedNodes::Only(vec![rewrite.server]), DiskFault::Wipe);
        edited.lines.insert(rewrite.index + 1, PlanLine::fault(wipe));
        edited
    }

    /// Returns the script of an edited plan. Messages must refer to the user's script, so its lines keep their numbers,
    /// and new ones get that of the line with the index `replaced`.
    pub(crate) fn executable(&self, plan: &Plan, replaced: usize) -> Result<Script, SearchError> {
        let mut source = Source::empty(self.name.clone());
        for (prefix, line) in plan.prefixed_lines() {
            source.push_line(&format!("{prefix}{line}"));
        }
        let mut script = parse_checked(&source, |statements| check(statements, None))
            .map_err(|errors| SearchError::Invalid(format!("the `crash` line cannot be rewritten:\n{errors}")))?;
        for (statement, line) in script.statements.iter_mut().zip(&plan.lines).skip(1) {
            let number = line.statement().map_or(self.line_number(replaced), |original| original.place.line);
            statement.change_places(&|place| SourceSpan { line: number, ..place });
            if let Some(original) = line.statement().or(self.plan.lines[replaced].statement()) {
                statement.copy_origin(original);
            }
        }
        Ok(script)
    }
}

fn injects(line: &PlanLine, fault: ScriptedFault) -> bool {
    line.statement().is_some_and(|statement| statement.action.facts().fault == Some(fault))
}

fn example_check(server: NodeName) -> String {
    format!("exec {server} \"python3 check.py {{data}}\"")
}
