//! Checks that a script can test crash points, and rewrites it for one point.

use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_core::wire::program_disk::{CrashOutcome, KeptChanges};
use splitbrain_explore::without_seed;
use splitbrain_script::Source;
use splitbrain_sim::experiment::{Script, Statement, check, joined_servers, own_program, parse_checked, seed_of};

/// Why crash points cannot be tested.
#[derive(Debug, thiserror::Error)]
pub enum SweepError {
    /// The script or the options are unsuitable.
    #[error("{0}")]
    Unsuitable(String),
    /// A file or process of this machine has failed.
    #[error(transparent)]
    Environment(#[from] SystemError),
}

/// A script with a plain `crash` line, a restart and a check. Unlike a parsed script, threads can share it.
#[derive(Debug)]
pub struct CrashScript {
    pub(super) name: String,
    /// The commands in canonical form, without the seed.
    pub(super) lines: Vec<NumberedLine>,
    /// The indexes of the lines that crash servers immediately.
    pub(super) crashes: Vec<usize>,
    /// The index of the last line that can restart a server.
    last_restart: Option<usize>,
    /// The index of the last line that checks something. A workload is checked at the end, if not before.
    last_check: Option<usize>,
    /// The script's own seed.
    pub(super) seed: u64,
}

/// A command, and the number of the line in the user's script that it comes from.
#[derive(Clone, Debug)]
pub(super) struct NumberedLine {
    pub number: usize,
    pub text: String,
}

/// How a plain `crash` line becomes a crash at a call.
#[derive(Debug)]
pub(super) struct CrashRewrite {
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
    pub fn new(script: &Script) -> Result<Self, SweepError> {
        let name = script.source_name.clone();
        if own_program(&script.statements).is_none() {
            return Err(SweepError::Unsuitable(format!(
                "{name} has no `run` line, and only supervised programs make disk calls; use `master explore` to \
                 crash the built-in servers"
            )));
        }
        let statements: Vec<_> = script.statements.iter().filter(|one| one.command.name != "seed").collect();
        let crashes: Vec<_> = (0..statements.len()).filter(|index| is_plain_crash(statements[*index])).collect();
        let last = |is_meant: fn(&Statement) -> bool| statements.iter().rposition(|one| one.and_nested().any(is_meant));
        let is_unjudged = last(|one| one.action.begins_workload()) > last(|one| one.command.name == "require");
        let prepared = Self {
            name,
            lines: statements
                .iter()
                .map(|one| NumberedLine { number: one.place.line, text: without_seed(one) })
                .collect(),
            last_restart: last(|one| ["restart", "joinServer"].contains(&one.command.name)),
            last_check: if is_unjudged { Some(statements.len()) } else { last(can_fail) },
            crashes,
            seed: seed_of(&script.statements),
        };
        let server = joined_servers(&script.statements).first().copied().unwrap_or(NodeName::server(1));
        let Some(first) = prepared.crashes.first() else {
            return Err(SweepError::Unsuitable(format!(
                "{} has no plain `crash` line (one without `at`, `after` or `when`); after the load, add lines such \
                 as:\n  crash {server}\n  restart {server}\n  {}",
                prepared.name,
                example_check(server)
            )));
        };
        prepared.check_ending(*first, server)?;
        Ok(prepared)
    }

    /// Returns an error unless a restart and a check follow the `crash` line with this index.
    pub(super) fn check_ending(&self, index: usize, server: NodeName) -> Result<(), SweepError> {
        if self.last_restart < Some(index) {
            return Err(self.missing_restart(index, server));
        }
        if self.last_check < Some(index) {
            return Err(SweepError::Unsuitable(format!(
                "{}: nothing is checked after `{}`, so lost data would go unnoticed; after the restart, add an \
                 `expect`, or an `exec` that fails if data is missing:\n  {}",
                self.place(index),
                self.lines[index].text,
                example_check(server)
            )));
        }
        Ok(())
    }

    pub(super) fn missing_restart(&self, index: usize, server: NodeName) -> SweepError {
        SweepError::Unsuitable(format!(
            "{}: the server is not restarted after `{}`; before the checks, add:\n  restart {server}",
            self.place(index),
            self.lines[index].text
        ))
    }

    /// Returns the file and the line number for the line with this index.
    pub(super) fn place(&self, index: usize) -> String {
        format!("{}:{}", self.name, self.lines[index].number)
    }

    /// Returns the script with this seed.
    pub(super) fn unchanged(&self, seed: u64) -> Vec<NumberedLine> {
        std::iter::once(seed_line(seed)).chain(self.lines.iter().cloned()).collect()
    }

    /// Returns the script with this seed in which the server crashes before `call`.
    pub(super) fn at_call(
        &self,
        seed: u64,
        rewrite: &CrashRewrite,
        call: u64,
        outcome: CrashOutcome,
    ) -> Vec<NumberedLine> {
        let CrashRewrite { index, server, others, is_torn, since } = rewrite;
        // A crash keeps nothing by default, but a line such as `disk all torn` stays in the script.
        let is_default = outcome == CrashOutcome::Keeps(KeptChanges::Nothing) && !is_torn;
        let suffix = if is_default { String::new() } else { format!(" {}", outcome.word()) };
        let mut crashes = vec![format!("crash {server} at call {call}{suffix}")];
        if !others.is_empty() {
            crashes.push(format!("crash {}", others.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")));
        }
        let number = self.lines[*index].number;
        // The crash may come before a `disk S torn`, which would then wait for a later crash.
        let is_replaced = |line: &NumberedLine| {
            let target = line.text.strip_prefix("disk ").and_then(|rest| rest.strip_suffix(" torn"));
            target.is_some_and(|target| target == server.to_string() || format!("s{target}") == server.to_string())
        };
        std::iter::once(seed_line(seed))
            .chain(self.lines[..*since].iter().cloned())
            .chain(self.lines[*since..*index].iter().filter(|line| !is_replaced(line)).cloned())
            .chain(crashes.into_iter().map(|text| NumberedLine { number, text }))
            .chain(self.lines[index + 1..].iter().cloned())
            .collect()
    }

    /// Parses rewritten lines. They keep their numbers, so that messages refer to the user's script.
    pub(super) fn parse(&self, lines: &[NumberedLine]) -> Result<Script, SweepError> {
        let mut source = Source::empty(self.name.clone());
        lines.iter().for_each(|line| source.push_line(&line.text));
        let mut script = parse_checked(&source, |statements| check(statements, None))
            .map_err(|errors| SweepError::Unsuitable(format!("the `crash` line cannot be rewritten:\n{errors}")))?;
        for (statement, line) in script.statements.iter_mut().zip(lines) {
            let mut next = Some(statement);
            while let Some(statement) = next {
                statement.place.line = line.number;
                next = statement.nested.as_deref_mut();
            }
        }
        Ok(script)
    }
}

fn seed_line(seed: u64) -> NumberedLine {
    NumberedLine { number: 1, text: format!("seed {seed}") }
}

fn is_plain_crash(statement: &Statement) -> bool {
    statement.command.name == "crash" && statement.arguments[1..].iter().all(Option::is_none)
}

/// Returns whether a command can fail a run. Snapshots cannot: they differ from point to point, and are not compared.
fn can_fail(statement: &Statement) -> bool {
    let command = statement.command;
    (command.is_check || command.must_succeed || command.name == "exec") && statement.action.snapshot_name().is_none()
}

fn example_check(server: NodeName) -> String {
    format!("exec {server} \"python3 check.py {{data}}\"")
}
