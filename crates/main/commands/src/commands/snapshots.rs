//! `snapshot`: writes the blockchains and stores of servers as a text that people review and compare with a golden
//! file.
//!
//! ```text
//! s1, s2: chain of 2 blocks
//!   1 put color blue (c1, request 1)
//!   2 get color (c2, request 1)
//! s1, s2: store of 1 key
//!   color: blue
//! s3: dead
//! ```
//!
//! Servers with equal state share an entry. A store has one line for each key, in byte order, so that a diff shows
//! which keys changed. Keys, values and operations are in canonical form.
//!
//! Hashes are left out by default, because one change in a chain would change all later ones. The chain is verified instead.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{NamedServices, NodeName, counted};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_system::{DumpKind, Inspected, States, StoreEntries, WholeStates, describe_block, group_equal, names};

use splitbrain_core::wire::printed;
use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_script::{
    Choice, Choices, CommandInfo, CommandLine, Diagnostic, NewSnapshot, Programs, SourceSpan, arguments,
};

use crate::command::{Command, CommandFacts, NodeNeeds, Statement, SystemNeed};
use crate::commands::dumps::dump_all;
use crate::dump_reliance::rely_on_dumps;
use crate::placeholders::check_placeholder_spelling;
use crate::roles::resolve_targets;
use crate::state::{CommandOutput, Experiment};
use splitbrain_orchestrator::{NodeSpec, RunError, ShownBlock, SystemPart};

arguments! {
    /// `snapshot NAME [of=SERVERS] [parts=PARTS] [exec="COMMAND"]`
    pub struct Snapshot {
        name: NewSnapshot,
        servers: Option<Programs> => key_and_name("of", "SERVERS"),
        parts: Option<BTreeSet<SnapshotPart>> => key_and_name("parts", "PARTS"),
        command: Option<CommandLine> => key_and_name("exec", "COMMAND"),
    }
}

impl Choices for SnapshotPart {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        Self::EVERY.map(|part| Choice::word(part.word(), part)).into()
    }
}

impl Command for Snapshot {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "snapshot",
            summary: "Capture the servers' blockchains and stores for comparison with a golden file.",
            details: "By default, the snapshot covers all servers that have joined. `of=SERVERS` limits the snapshot \
                      to the listed servers. Servers with identical state are listed together. PARTS selects what to \
                      capture, as a comma-separated list of `chain` (the blockchain), `store` (the keys and values) \
                      and `hashes`. `hashes` is like `chain`, but also shows each block's nonce, hash and previous \
                      hash. `output` is what each program with a `network` has printed since the last line that was \
                      typed at it. PARTS defaults to `chain,store`, as far as programs with a `network` \
                      show them, and to `output` for programs on terminals that show neither. By default, the snapshot is printed. With --snapshots \
                      DIR, the snapshot is compared with DIR/NAME.txt instead. If --accept is also given, the snapshot \
                      is written to that file. NAME must be unique within the script.\n\n\
                      For programs with a `network`, `exec=\"COMMAND\"` captures the standard output of a command that \
                      prints the state, in place of PARTS. It starts on all running servers at once, as with `exec`. \
                      The run fails unless it exits with code 0 within 10s. It may print up to 1 MiB.",
            example: "snapshot healed of=s1,s2 parts=store",
            scripts: &["snapshots/servers-that-hold-the-same-are-said-once"],
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let mut servers = match &self.servers {
            Some(named) => resolve_targets(experiment, statement, named, |_, _| true)?,
            None => experiment.system().servers(),
        };
        servers.sort_unstable();
        let text = if let Some(command) = &self.command {
            let mut text = SnapshotText::new(experiment);
            text.add(SnapshotPart::Output, "line", dump_all(experiment, statement, &servers, command)?, Vec::clone);
            text
        } else {
            self.capture_parts(experiment, &servers)?
        };
        let text = text.into_text();
        if text.is_empty() {
            experiment.warn(&RunWarning::SnapshotWithoutServers)?;
        }
        // Golden files are compared only after the run: what a run does must not depend on files beside it.
        experiment.output(CommandOutput::Snapshot { line: statement.place.line, name: self.name.clone(), text })
    }

    fn facts(&self) -> CommandFacts<'_> {
        let facts = CommandFacts { is_decided_later: true, snapshot_name: Some(&self.name), ..CommandFacts::default() };
        if self.command.is_none() {
            return CommandFacts { system_need: self.system_need(), selects_servers: true, ..facts };
        }
        CommandFacts { needs: NodeNeeds::NETWORK, needs_own_line: Some("exec="), takes_time: true, ..facts }
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        let command = self.command.as_ref()?;
        if self.parts.is_some() {
            return Some(Diagnostic::new("`exec=` cannot be combined with `parts=`", place).help("take two snapshots"));
        }
        check_placeholder_spelling(command, place)
    }
}

impl Snapshot {
    fn system_need(&self) -> SystemNeed {
        let Some(parts) = &self.parts else { return SystemNeed::StateOrOutput };
        let has_chain = parts.contains(&SnapshotPart::Chain) || parts.contains(&SnapshotPart::Hashes);
        match (parts.contains(&SnapshotPart::Store), has_chain) {
            (true, true) => SystemNeed::StoreAndChain,
            (true, false) => SystemNeed::Part(SystemPart::Store),
            (false, true) => SystemNeed::Part(SystemPart::Chain),
            (false, false) => SystemNeed::Nothing,
        }
    }

    /// Captures what the servers report or have printed, and reports a gap if that is nothing.
    fn capture_parts(&self, experiment: &mut Experiment, servers: &[NodeName]) -> Result<SnapshotText, RunError> {
        let parts = self.parts.clone().unwrap_or_else(|| usual_parts(experiment, servers));

        let text = snapshot_of(experiment, servers, &parts)?;
        rely_on_dumps(experiment, &text.views)?;
        let gap = if !text.views.is_empty() {
            None
        } else if parts.contains(&SnapshotPart::Output) && !servers.is_empty() {
            missing_output(experiment, servers)?
        } else {
            missing_state(experiment, servers, &text)
        };
        if let Some(gap) = gap {
            experiment.report(gap)?;
        }
        Ok(text)
    }
}

/// Returns the parts of a snapshot without the option `parts`.
fn usual_parts(experiment: &Experiment, servers: &[NodeName]) -> BTreeSet<SnapshotPart> {
    let cluster = experiment.cluster();
    let has_terminal = servers.iter().any(|server| cluster.has_terminal(*server));
    let describes_state = servers.iter().any(|server| cluster.spec_of(*server).is_some_and(NodeSpec::describes_state));
    if has_terminal && !describes_state {
        return BTreeSet::from([SnapshotPart::Output]);
    }
    let is_offered = |part| servers.iter().any(|server| experiment.system().offers(*server, part));
    match (is_offered(SystemPart::Chain), is_offered(SystemPart::Store)) {
        (true, false) => BTreeSet::from([SnapshotPart::Chain]),
        (false, true) => BTreeSet::from([SnapshotPart::Store]),
        (true, true) | (false, false) => BTreeSet::from([SnapshotPart::Chain, SnapshotPart::Store]),
    }
}

/// Returns the gap of a snapshot that has no store and no chain. That servers are dead or paused is a result, if they
/// would show their state otherwise.
fn missing_state(experiment: &Experiment, servers: &[NodeName], text: &SnapshotText) -> Option<Finding> {
    let could_show = |server: &NodeName| {
        [SystemPart::Store, SystemPart::Chain].iter().any(|it| experiment.system().offers(*server, *it))
    };
    if text.has_failed || text.absent.keys().any(could_show) && text.lines.is_empty() {
        return None;
    }
    let why = if servers.is_empty() {
        "it covers no server; take it later, or change `of=`"
    } else {
        "no server reports these parts; give `run` the option `store=\"COMMAND\"`, or use `parts=output`"
    };
    Some(Finding::new(Code::EmptySnapshot, format!("the snapshot captures nothing, because {why}")))
}

/// Returns a gap if no node has printed anything for a snapshot.
fn missing_output(experiment: &mut Experiment, nodes: &[NodeName]) -> Result<Option<Finding>, RunError> {
    let mut code = Code::EmptySnapshot;
    for &node in nodes {
        let has_responded = !experiment.cluster().is_handling_line(node);
        let Some(output) = experiment.cluster_mut().console_output(node)? else { continue };
        if !output.response().is_empty() {
            return Ok(None);
        }
        // No output can be the right response, for example if a store is empty.
        if output.has_had_input() && has_responded {
            code = Code::SilentSnapshot;
        }
    }
    let message = "the snapshot captures no output; type a command that prints the state, and `wait` for its response";
    Ok(Some(Finding::new(code, message)))
}

/// A part of a server's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SnapshotPart {
    /// The blockchain.
    Chain,
    /// The blockchain with the nonce, previous hash and hash of each block.
    Hashes,
    /// The store.
    Store,
    /// What the program has printed since the last typed line.
    Output,
}

impl SnapshotPart {
    /// All parts, in the order in which a snapshot shows them.
    const EVERY: [Self; 4] = [Self::Chain, Self::Hashes, Self::Store, Self::Output];

    /// Returns the name of the part in scripts.
    pub fn word(self) -> &'static str {
        match self {
            Self::Chain => "chain",
            Self::Hashes => "hashes",
            Self::Store => "store",
            Self::Output => "output",
        }
    }
}

/// Returns a snapshot of these parts of these servers. Reports a failure if a blockchain is broken.
///
/// # Errors
/// If a server broke the protocol, or died.
fn snapshot_of(
    experiment: &mut Experiment,
    servers: &[NodeName],
    parts: &BTreeSet<SnapshotPart>,
) -> Result<SnapshotText, RunError> {
    let mut text = SnapshotText::new(experiment);
    let chain_part = [SnapshotPart::Hashes, SnapshotPart::Chain].into_iter().find(|part| parts.contains(part));
    match (chain_part, parts.contains(&SnapshotPart::Store)) {
        (Some(part), true) => {
            let WholeStates { chains, stores } = experiment.client().read_whole_states(servers)?;
            add_chains(experiment, chains, part, &mut text)?;
            add_stores(experiment, stores, &mut text)?;
        }
        (Some(part), false) => {
            let chains = experiment.client().read_chains(servers)?;
            add_chains(experiment, chains, part, &mut text)?;
        }
        (None, true) => {
            let stores = experiment.client().read_sorted_stores(servers)?;
            add_stores(experiment, stores, &mut text)?;
        }
        (None, false) => {}
    }
    if parts.contains(&SnapshotPart::Output) {
        add_outputs(experiment, servers, &mut text)?;
    }
    Ok(text)
}

fn add_stores(
    experiment: &mut Experiment,
    stores: States<StoreEntries>,
    text: &mut SnapshotText,
) -> Result<(), RunError> {
    report_failed_dumps(experiment, &stores, SnapshotPart::Store)?;
    text.add(SnapshotPart::Store, "key", stores, describe_entries);
    Ok(())
}

fn add_outputs(experiment: &mut Experiment, servers: &[NodeName], text: &mut SnapshotText) -> Result<(), RunError> {
    let mut outputs = Vec::new();
    for &server in servers {
        outputs.push((server, output_lines(experiment, server)?));
    }
    text.add(SnapshotPart::Output, "line", outputs, Vec::clone);
    let dead = servers.iter().filter(|server| !experiment.cluster().runs_program(**server));
    text.absent.extend(dead.map(|server| (*server, "dead")));
    Ok(())
}

fn report_failed_dumps<T>(experiment: &mut Experiment, states: &States<T>, part: SnapshotPart) -> Result<(), RunError> {
    for (server, state) in states {
        if let Inspected::Failed(reason) = state {
            experiment.report_failure(&CommandFailure::DumpFailed(*server, part.word().to_owned(), reason.clone()))?;
        }
    }
    Ok(())
}

/// Adds the blockchains of servers to a snapshot, and verifies them. `part` says whether hashes are shown.
fn add_chains(
    experiment: &mut Experiment,
    chains: States<Vec<ShownBlock>>,
    part: SnapshotPart,
    text: &mut SnapshotText,
) -> Result<(), RunError> {
    report_failed_dumps(experiment, &chains, SnapshotPart::Chain)?;
    let has_hashes = part == SnapshotPart::Hashes;
    let without = chains.iter().filter(|(_, chain)| has_hashes && matches!(chain, Inspected::NotShown));
    let without: Vec<_> = without.map(|(server, _)| *server).collect();
    if !without.is_empty() {
        experiment.report_failure(&CommandFailure::NoBlockchain(without))?;
    }
    let line = if has_hashes { block_with_hashes } else { describe_block };
    let blocks = |chain: &Vec<ShownBlock>| chain.iter().enumerate().map(|(index, block)| line(index, block)).collect();
    for (servers, chain) in text.add(SnapshotPart::Chain, "block", chains, blocks) {
        // These servers all have this chain, so one finding is enough.
        experiment.verify_chain(servers[0], &chain)?;
    }
    Ok(())
}

/// Returns the lines that a node's program has printed lately. Tabs become spaces, because a snapshot would escape them.
fn output_lines(experiment: &mut Experiment, node: NodeName) -> Result<Inspected<Vec<String>>, RunError> {
    let Some(output) = experiment.cluster_mut().console_output(node)? else { return Ok(Inspected::NotShown) };
    output.note_check();
    let output = output.all();
    if output.is_truncated {
        let message = experiment.render(format_args!(
            "{node} has printed more than 1 MiB since the last typed line, which is too much for a snapshot; print less"
        ));
        experiment.report(Finding::new(Code::TruncatedState, message))?;
        return Ok(Inspected::NotShown);
    }
    Ok(Inspected::Shown(output.text.trim_end().lines().map(|line| line.trim_end().replace('\t', "    ")).collect()))
}

fn block_with_hashes(index: usize, block: &ShownBlock) -> String {
    let text = describe_block(index, block);
    let ShownBlock::Record(record) = block else { return text };
    let previous = record.previous.as_ref().map_or_else(|| "None".to_owned(), ToString::to_string);
    format!("{text} nonce={} previous={previous} hash={}", record.nonce, record.hash)
}

fn describe_entries(store: &StoreEntries) -> Vec<String> {
    store.iter().map(|(key, value)| format!("{key}: {}", value.canonical())).collect()
}

/// A snapshot that is being written.
#[derive(Debug, Default)]
struct SnapshotText {
    services: NamedServices,
    lines: Vec<String>,
    /// What servers have shown of their state, even if it was empty.
    views: Vec<DumpKind>,
    /// Whether a dump has failed, which was reported.
    has_failed: bool,
    /// Servers whose state cannot be read, with the reason.
    absent: BTreeMap<NodeName, &'static str>,
}

impl SnapshotText {
    fn new(experiment: &Experiment) -> Self {
        Self { services: experiment.settings().services.clone(), ..Self::default() }
    }

    /// Adds a part of each server's state. A line describes one `unit`, such as a key. Returns the states that could be
    /// read, each with the servers that hold it.
    fn add<T: PartialEq>(
        &mut self,
        part: SnapshotPart,
        unit: &str,
        inspected: Vec<(NodeName, Inspected<T>)>,
        in_words: impl Fn(&T) -> Vec<String>,
    ) -> Vec<(Vec<NodeName>, T)> {
        let mut shown = Vec::new();
        for (servers, held) in group_equal(inspected) {
            let names = self.services.describe(|| names(&servers));
            match held {
                Inspected::Shown(held) => {
                    let view = match part {
                        SnapshotPart::Store => Some(DumpKind::Store),
                        SnapshotPart::Chain | SnapshotPart::Hashes => Some(DumpKind::Chain),
                        SnapshotPart::Output => None,
                    };
                    self.views.extend(view.filter(|view| !self.views.contains(view)));
                    let lines = in_words(&held);
                    let what = match lines.len() {
                        0 => format!("empty {}", part.word()),
                        count => format!("{} of {}", part.word(), counted(count as u64, unit)),
                    };
                    self.lines.push(format!("{names}: {what}"));
                    for line in lines {
                        // An empty line is not indented, because editors strip trailing spaces from golden files.
                        self.lines.push(if line.is_empty() { line } else { format!("  {line}") });
                    }
                    shown.push((servers, held));
                }
                Inspected::NotShown => self.lines.push(format!("{names}: no {} is shown", part.word())),
                Inspected::Failed(_) => {
                    self.has_failed = true;
                    self.lines.push(format!("{names}: the {} could not be read", part.word()));
                }
                Inspected::Paused => self.absent.extend(servers.into_iter().map(|server| (server, "paused"))),
                Inspected::Dead => self.absent.extend(servers.into_iter().map(|server| (server, "dead"))),
            }
        }
        shown
    }

    /// Returns the whole text. Line breaks in keys and values of a user's own program are escaped, because they could
    /// forge lines.
    fn into_text(mut self) -> String {
        let absent = group_equal(self.absent.into_iter().collect());
        for (servers, why) in absent {
            self.lines.push(format!("{}: {why}", self.services.describe(|| names(&servers))));
        }
        self.lines.iter().map(|line| format!("{}\n", printed::on_one_line(line))).collect()
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::store::Value;

    use super::*;

    const fn s(number: u32) -> NodeName {
        NodeName::server(number)
    }

    #[test]
    fn equal_states_are_grouped_and_unavailable_servers_come_last() {
        let store = |value: &str| Inspected::Shown(vec![("a b".to_owned(), Value::text(value))]);
        let stores = vec![
            (s(1), Inspected::Dead),
            (s(2), store("x\u{85}y")),
            (s(3), Inspected::Paused),
            (s(4), store("1")),
            (s(5), store("x\u{85}y")),
            (s(6), Inspected::NotShown),
            (s(7), Inspected::Shown(Vec::new())),
            (s(8), Inspected::Dead),
        ];
        let mut text = SnapshotText::default();
        text.add(SnapshotPart::Store, "key", stores, describe_entries);
        let chains = vec![(s(1), Inspected::Dead), (s(2), Inspected::Shown(Vec::new()))];
        text.add(SnapshotPart::Chain, "block", chains, |blocks: &Vec<String>| blocks.clone());
        let expected = "s2, s5: store of 1 key\n  a b: \"x\\u{85}y\"\ns4: store of 1 key\n  a b: 1\n\
                        s6: no store is shown\ns7: empty store\ns2: empty chain\ns1, s8: dead\ns3: paused\n";
        assert_eq!(text.into_text(), expected);
    }
}
