//! `disk`: gives a server's disk a fault, clears its faults, or syncs it.

use splitbrain_core::base::NodeName;
use splitbrain_core::fault::{DiskAccess, DiskFault};
use splitbrain_core::wire::program_disk::FilePattern;
use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_script::{
    Choice, Choices, CommandInfo, Diagnostic, Duration, Number, Servers, SourceSpan, Target, Text, arguments,
};
use splitbrain_system::Settings;

use crate::command::{Command, CommandFacts, ScriptedFault, Statement};
use crate::commands::delays::NoLookahead;
use crate::roles::{Eligible, resolve_targets};
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, SimulatedCluster};

arguments! {
    /// `disk SERVERS FAULT [in "FILE"] [calls=CALLS] [lookahead=off]`
    pub struct Disk {
        servers: Servers,
        fault: DiskAction,
        file: Option<Text> => behind("in"),
        calls: Option<DiskAccessChoice> => key_and_name("calls", "CALLS"),
        lookahead: Option<NoLookahead> => key_and_name("lookahead", "LOOKAHEAD"),
    }
}

/// The words for a [`DiskAccess`].
pub struct DiskAccessChoice;

impl Choices for DiskAccessChoice {
    type Chosen = DiskAccess;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        vec![
            Choice::word("writes", DiskAccess::Writes),
            Choice::word("syncs", DiskAccess::Syncs),
            Choice::word("reads", DiskAccess::Reads),
        ]
    }
}

/// What `disk` does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskAction {
    Fault(DiskFault),
    Sync,
}

impl Choices for DiskAction {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![
            Choice::word("lie", Self::Fault(DiskFault::Lie)),
            Choice::word("torn", Self::Fault(DiskFault::Torn)),
            Choice::with::<Number>("flip", "OFFSET", |offset| Self::Fault(DiskFault::Flip { offset })),
            Choice::with::<Number>("truncate", "LENGTH", |length| Self::Fault(DiskFault::Truncate { length })),
            Choice::word("full", Self::Fault(DiskFault::Full)),
            Choice::with::<Duration>("slow", "TIME", |by| Self::Fault(DiskFault::Slow { by })),
            Choice::with::<DiskAccessChoice>("fail", "CALLS", |access| Self::Fault(DiskFault::Fail(access))),
            Choice::word("wipe", Self::Fault(DiskFault::Wipe)),
            Choice::word("heal", Self::Fault(DiskFault::Heal)),
            Choice::word("sync", Self::Sync),
        ]
    }
}

impl Command for Disk {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "disk",
            summary: "Inject a fault into a server's disk, clear its disk faults, or sync it.",
            details: "For the effects on built-in and node-protocol servers, see `master help manual faults`. For \
                      those on programs under the supervisor, see `master help manual disks`. Only the latter support \
                      `truncate`, `fail`, `sync`, `calls=` and `in`, which selects files by a path in the data \
                      directory.\n\n\
                      Timeouts allow for a `slow` disk from the start of the script. With `lookahead=off`, only later \
                      commands, and nodes that start later, allow for it.",
            glossary: vec![
                ("lie", "syncs report success, but save nothing"),
                ("torn", "the next crash keeps a part of the unsynced data"),
                ("flip", "flip one bit of the byte at OFFSET"),
                ("truncate", "a file of a dead server keeps only LENGTH bytes"),
                ("full", "the disk has no space"),
                ("slow", "each sync takes TIME, or each call that `calls=` names"),
                ("fail", "writes, syncs or reads return EIO"),
                ("wipe", "erase the disk of a dead server"),
                ("heal", "clear the faults, which otherwise outlast a restart"),
                ("sync", "make all that was written durable, such as an installation"),
            ],
            example: "disk s1 slow 50ms",
            scripts: &[
                "disk/a-lie-loses-what-was-acknowledged",
                "disk/a-torn-append-is-cut-off",
                "disk/a-flip-before-the-last-frame-is-refused",
                "disk/a-full-disk-ends-a-server",
                "disk/a-slow-disk-delays-answers-and-not-what-is-sent-early",
                "disk/a-wiped-server-begins-with-nothing",
                "consensus/a-server-that-lost-its-disk-only-learns",
                "disk/heal-lifts-every-fault-that-lasts",
            ],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        self.note_delay(experiment.settings_mut());
        let Some(fault) = self.injected() else { return self.sync(experiment, statement) };
        let needs_dead_server = matches!(fault, DiskFault::Wipe | DiskFault::Truncate { .. });
        let eligible: Eligible =
            if needs_dead_server { |cluster, server| !cluster.runs_program(server) } else { |_, _| true };
        for server in resolve_targets(experiment, statement, &self.servers, eligible)? {
            if needs_dead_server && experiment.cluster().runs_program(server) {
                experiment.refuse(&RunWarning::StillAlive(server))?;
            } else if let Some(failure) = self.obstacle(experiment.cluster(), server) {
                experiment.report_failure(&failure)?;
            } else {
                let is_optional = experiment.is_optional();
                let cluster = experiment.cluster_mut();
                let line = statement.place.line;
                let mut unused = match &self.file {
                    Some(file) => cluster.set_file_fault(server, fault, &FilePattern(file.clone()), line)?,
                    None => cluster.set_disk_fault(server, fault, line)?,
                };
                if fault == DiskFault::Wipe && is_optional {
                    cluster.make_wipe_optional(server);
                }
                // The others are earlier faults, which this one has replaced.
                for unused in unused.iter_mut().filter(|unused| unused.line == line) {
                    unused.is_optional = is_optional;
                }
                experiment.warn_of_unused(unused)?;
            }
        }
        experiment.update_workload_servers();
        Ok(())
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.wants_disks |= self.injected() != Some(DiskFault::Wipe);
        settings.has_wipe_command |= self.injected() == Some(DiskFault::Wipe);
        settings.may_fail_reads |=
            self.injected() == Some(DiskFault::Fail(DiskAccess::Reads)) || self.calls == Some(DiskAccess::Reads);
        if self.lookahead.is_none() && settings.timeout.is_none() {
            self.note_delay(settings);
        }
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        let is_slow = matches!(self.fault, DiskAction::Fault(DiskFault::Slow { .. }));
        if !is_slow && (self.lookahead.is_some() || self.calls.is_some()) {
            let option = if self.calls.is_some() { "calls" } else { "lookahead" };
            return Some(
                Diagnostic::new(format!("`{option}` applies only to the fault `slow`"), place).help("remove it"),
            );
        }
        if self.file.is_none() && matches!(self.injected(), Some(DiskFault::Truncate { .. })) {
            let help = "add `in \"FILE\"`, with a path in the data directory";
            return Some(Diagnostic::new("`truncate` needs a file", place).help(help));
        }
        let file = self.file.as_ref()?;
        if !matches!(self.injected(), Some(DiskFault::Flip { .. } | DiskFault::Truncate { .. } | DiskFault::Fail(_))) {
            let text = "`in` applies only to the faults `flip`, `truncate` and `fail`";
            return Some(Diagnostic::new(text, place).label("this fault affects the whole disk"));
        }
        let is_outside = file.is_empty()
            || file.starts_with('/')
            || file.contains("{data}")
            || file.split('/').any(|name| name == "..");
        if !is_outside {
            return None;
        }
        Some(
            Diagnostic::new("`in` needs a path relative to the data directory", place)
                .label("in this command")
                .help("write a path such as \"wal/*.log\", without `{data}`, `..` or a leading `/`"),
        )
    }

    fn facts(&self) -> CommandFacts<'_> {
        let fault = match (&self.servers[..], self.injected()) {
            ([Target::Node(server)], Some(DiskFault::Torn)) => Some(ScriptedFault::TornDisk(server.name)),
            _ => None,
        };
        CommandFacts { fault, is_harmless: self.fault == DiskAction::Sync, ..CommandFacts::default() }
    }
}

impl Disk {
    fn injected(&self) -> Option<DiskFault> {
        match (self.fault, self.calls) {
            (DiskAction::Fault(DiskFault::Slow { by }), Some(access)) if access != DiskAccess::Syncs => {
                Some(DiskFault::SlowCalls { access, by })
            }
            (DiskAction::Fault(fault), _) => Some(fault),
            (DiskAction::Sync, _) => None,
        }
    }

    fn sync(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        for server in resolve_targets(experiment, statement, &self.servers, |_, _| true)? {
            match self.obstacle(experiment.cluster(), server) {
                Some(failure) => experiment.report_failure(&failure)?,
                None => experiment.cluster_mut().sync_disk(server)?,
            }
        }
        Ok(())
    }

    /// Lets timeouts allow for a slow disk.
    fn note_delay(&self, settings: &mut Settings) {
        if let DiskAction::Fault(DiskFault::Slow { by }) = self.fault {
            settings.largest_disk_delay = settings.largest_disk_delay.max(by);
        }
    }

    /// Returns why a server's disk cannot have this fault.
    fn obstacle(&self, cluster: &SimulatedCluster, server: NodeName) -> Option<CommandFailure> {
        match (self.injected(), cluster.has_program_disk(server)) {
            (Some(DiskFault::Wipe), _) => None,
            _ if !cluster.can_lose_power(server) => Some(CommandFailure::WritesNotReported(server)),
            (None, false) => Some(CommandFailure::OnlyForSupervised(server, "`sync`".to_owned())),
            (Some(DiskFault::Fail(_)), false) => Some(CommandFailure::OnlyForSupervised(server, "`fail`".to_owned())),
            (Some(DiskFault::Truncate { .. }), false) => {
                Some(CommandFailure::OnlyForSupervised(server, "`truncate`".to_owned()))
            }
            (Some(DiskFault::SlowCalls { .. }), false) => {
                Some(CommandFailure::OnlyForSupervised(server, "`calls`".to_owned()))
            }
            (Some(DiskFault::Flip { .. }), true) if self.file.is_none() => {
                Some(CommandFailure::FlipWithoutFile(server))
            }
            _ => None,
        }
    }
}
