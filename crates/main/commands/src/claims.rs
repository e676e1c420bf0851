//! Checks whether a claim of `expect` holds now, and shows the state that decides it.
//!
//! A check changes nothing. It takes no time, unless it samples the store or the chain of servers with sockets.
//!
//! Deliberately missing: claims about `get` and `exec`, which take time, and counts of messages, which have a
//! starting point. The modules of `commands/expectations` check them.

mod each_server;

use splitbrain_core::base::{NodeName, counted};
use splitbrain_core::finding::{Code, Finding, GapKind};
use splitbrain_system::{
    DumpKind, Inspected, States, blocks, differing_blocks, differing_keys, first_lines, group_equal, names, quoted,
};

use splitbrain_core::store::Value;
use splitbrain_core::trace::Death;
use splitbrain_core::wire::control::Part;
use splitbrain_core::wire::{Completion, ErrorCode, ServerRole};
use splitbrain_protocols::replicated::ReportedStatus;
use splitbrain_script::{Claim, NumberCondition, PrintedPart, TextCondition, without_punctuation};

use crate::claims::each_server::check_each;
use crate::explanation::FailureSubject;
use crate::printed_state::{printed_leader, printed_lines};
use crate::state::{Experiment, NamedOperation};
use splitbrain_orchestrator::{Quoted, RunError};

/// What a claim has found if one of its roles matches nobody.
const NO_SERVER: &str = "no such server";

/// The result of checking a claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckResult {
    /// Whether the claim holds. `None` if this cannot be determined, for example because a server is dead. Then neither
    /// the claim nor its negation passes: otherwise every `expect not` would pass once all servers are dead.
    pub holds: Option<bool>,
    /// What was found, in a few words.
    pub found: String,
    /// The state that decided the result, line by line.
    pub state: Vec<String>,
    /// Set if the script or a limit, and not the servers, is why the claim cannot be determined.
    pub gap: Option<GapKind>,
    /// The operation or the value that a failure explains.
    pub subject: Option<FailureSubject>,
}

impl CheckResult {
    /// Creates a result that is certain.
    pub fn new(holds: bool, found: impl Into<String>) -> Self {
        Self { holds: Some(holds), found: found.into(), state: Vec::new(), gap: None, subject: None }
    }

    /// Creates a result that cannot be determined. `found` says why.
    pub fn unknown(found: impl Into<String>) -> Self {
        Self { holds: None, found: found.into(), state: Vec::new(), gap: None, subject: None }
    }

    /// Creates a result that makes the run undecided. `found` has the cause and the remedy.
    pub fn undecided(kind: GapKind, found: impl Into<String>) -> Self {
        Self { gap: Some(kind), ..Self::unknown(found) }
    }

    /// Creates the result of a check that would pass only because a word is taken with its quotes.
    pub fn depending_on_quotes(word: &str) -> Self {
        let bare = quoted(without_punctuation(word));
        let word = quoted(word);
        let found = format!("`{bare}`, but the check is about `{word}`, with the punctuation; write `{bare}`");
        Self::undecided(GapKind::Inconclusive, found)
    }

    /// Creates the result of a check that would pass only because a written value has the name of an error.
    pub fn depending_on_error_name(name: &str) -> Self {
        let found = format!("the error {name}, but the script has also written that as a value; write another value");
        Self::undecided(GapKind::Inconclusive, found)
    }

    /// Creates the result of a condition on a text. `found` describes that text.
    pub fn of_text(wanted: &TextCondition, text: &str, found: String) -> Self {
        match (wanted.decide(text), wanted) {
            (Some(true), TextCondition::Ambiguous { word, literal, .. }) if !literal.fits(text) => {
                Self::depending_on_quotes(word)
            }
            (Some(holds), _) => Self::new(holds, found),
            (None, _) => Self::unknown(format!("{found}, which is not a number")),
        }
    }

    /// Adds the first lines of the state that decided the result. `unit` is what a line describes.
    fn with_state(self, state: Vec<String>, unit: &str) -> Self {
        let count = state.len();
        Self { state: first_lines(state, count, unit), ..self }
    }
}

/// Checks a claim about the servers that it names. If it names none, the claim is about all servers that are alive and
/// not paused.
pub fn check_claim(
    experiment: &mut Experiment,
    claim: &Claim,
    named: Option<&[NodeName]>,
) -> Result<CheckResult, RunError> {
    let servers = named.unwrap_or_default();
    match claim {
        // `expect` checks these claims itself, because they take time.
        Claim::Get { .. } | Claim::Exec { .. } | Claim::Output(..) | Claim::OutputsEqual(_) | Claim::Exit(_) => {
            unreachable!("it takes time")
        }
        Claim::Messages(_) => unreachable!("it has a counter"),
        Claim::LeaderCount(_)
        | Claim::Leader(_)
        | Claim::OtherLeader(_)
        | Claim::LeaderTerm(_)
        | Claim::Printed(PrintedPart::Leader, ..)
            if !can_see_roles(experiment) =>
        {
            Ok(CheckResult::unknown("no server that reports its role (this requires the node protocol)"))
        }
        Claim::LeaderCount(wanted) => Ok(check_leader_count(experiment, *wanted)),
        Claim::Leader(_) => Ok(check_leader(experiment, |leader| servers.contains(&leader))),
        Claim::OtherLeader(_) => Ok(check_leader(experiment, |leader| !servers.contains(&leader))),
        Claim::Term(_, wanted) => {
            check_each(experiment, servers, |experiment, server| check_term(experiment, server, *wanted))
        }
        Claim::LeaderTerm(wanted) => Ok(check_leader_term(experiment, *wanted)),
        Claim::Alive(_) => check_each(experiment, servers, |experiment, server| Ok(check_alive(experiment, server))),
        Claim::Store { key, wanted, .. } => {
            check_each(experiment, servers, |experiment, server| check_value(experiment, server, key, wanted))
        }
        Claim::Printed(PrintedPart::Leader, _, wanted) => {
            let leader = printed_leader(experiment);
            let result = match experiment.cluster().leader() {
                Some(_) => CheckResult::of_text(wanted, &leader, format!("the leader `{leader}`")),
                None => CheckResult::unknown("no leader"),
            };
            Ok(result.with_state(reported_roles(experiment), "server"))
        }
        Claim::Printed(part, _, wanted) => {
            check_each(experiment, servers, |experiment, server| check_printed(experiment, server, *part, wanted))
        }
        Claim::ChainLength(_, wanted) => {
            check_each(experiment, servers, |experiment, server| check_length(experiment, server, *wanted))
        }
        Claim::Answered(name) => Ok(check_answered(experiment, name)),
        Claim::Prefix(_) => match *servers {
            [part, whole] if part == whole => {
                Ok(CheckResult::unknown(experiment.render(format_args!("that both sides are {part}"))))
            }
            [part, whole] => check_prefix(experiment, part, whole),
            _ => Ok(CheckResult::unknown(NO_SERVER)),
        },
        Claim::StoresEqual(_) => {
            let servers = servers_of(experiment, named);
            let stores = experiment.client().read_sorted_stores(&servers)?;
            warn_of_empty_dumps(experiment, &stores, DumpKind::Store)?;
            Ok(experiment.settings().services.describe(|| check_equal(stores, "store", differing_keys, "key")))
        }
        Claim::ChainsEqual(_) => {
            let servers = servers_of(experiment, named);
            let chains = experiment.client().read_chains(&servers)?;
            warn_of_empty_dumps(experiment, &chains, DumpKind::Chain)?;
            Ok(experiment.settings().services.describe(|| check_equal(chains, "chain", differing_blocks, "line")))
        }
    }
}

/// Warns if all dumps are equal only because they show nothing, as those of a wrong command do.
fn warn_of_empty_dumps<T>(experiment: &mut Experiment, dumps: &States<Vec<T>>, view: DumpKind) -> Result<(), RunError> {
    let is_empty = |dump: &Inspected<Vec<T>>| matches!(dump, Inspected::Shown(entries) if entries.is_empty());
    if !experiment.settings().is_sampled() || dumps.is_empty() || !dumps.iter().all(|(_, dump)| is_empty(dump)) {
        return Ok(());
    }
    // With an acknowledged write, a further one can test the dumps.
    if experiment.system().has_acknowledged_write() || experiment.system().dumps().has_had_entry(view) {
        return Ok(());
    }
    let part = view.word();
    let message = format!("every server has shown an empty {part}; write first, or correct how the {part} is read");
    let code = if experiment.system().has_other_writers() { Code::DumpLacksWrites } else { Code::EmptyDumps };
    experiment.report(Finding::new(code, message))
}

/// Returns whether a claim holds now, or `None` if this cannot be determined. Stores and chains are compared by
/// summaries if every server has one: `expect … within` checks a claim many times, and would read the whole state each
/// time.
pub fn claim_holds(
    experiment: &mut Experiment,
    claim: &Claim,
    named: Option<&[NodeName]>,
) -> Result<Option<bool>, RunError> {
    let part = match claim {
        Claim::StoresEqual(_) => Part::Store,
        Claim::ChainsEqual(_) => Part::Chain,
        _ => return Ok(check_claim(experiment, claim, named)?.holds),
    };
    let servers = servers_of(experiment, named);
    let summaries = experiment.system_mut().inspect_all(&servers, |cluster, server| cluster.summarize(server, part))?;
    let summaries: Result<Vec<_>, _> = summaries.into_iter().map(|(_, summary)| summary.shown()).collect();
    match summaries.as_deref() {
        Ok([first, others @ ..]) => Ok(Some(others.iter().all(|other| other == first))),
        // Some server has no summary, so the whole state decides.
        Ok([]) | Err(_) => Ok(check_claim(experiment, claim, named)?.holds),
    }
}

/// Returns the servers that a claim is about: those that it names, or all that can show their state now.
pub fn servers_of(experiment: &Experiment, named: Option<&[NodeName]>) -> Vec<NodeName> {
    if let Some(named) = named {
        return named.to_vec();
    }
    let mut servers = experiment.system().replicas();
    servers.retain(|server| experiment.cluster().is_running(*server) && experiment.cluster().runs_program(*server));
    servers
}

/// Returns the state of all servers that the master knows without a request. While it does not change, no claim about
/// the state of servers changes its result. Returns `None` if a server reports no digest, because its store may then
/// change unnoticed.
pub fn visible_state(experiment: &Experiment) -> Option<impl PartialEq + use<>> {
    let cluster = experiment.cluster();
    let mut states = Vec::new();
    for &server in experiment.system().joined_servers() {
        let is_alive = cluster.is_alive(server);
        let is_paused = cluster.is_paused(server);
        let digest = cluster.digest(server);
        let status = cluster.reported_status(server);
        if is_alive && !is_paused && digest.is_none() {
            return None;
        }
        states.push((server, is_alive, is_paused, digest, status));
    }
    Some(states)
}

/// Returns whether the master would know of a leader. Programs for Maelstrom have no way to report one.
fn can_see_roles(experiment: &Experiment) -> bool {
    let mut servers = experiment.system().joined_servers().iter();
    experiment.settings().polls_leader()
        || !servers.any(|server| experiment.cluster().runs_foreign_program(*server))
        || experiment
            .system()
            .joined_servers()
            .iter()
            .any(|server| experiment.cluster().reported_status(*server).role.is_some())
}

fn check_alive(experiment: &Experiment, server: NodeName) -> CheckResult {
    let is_alive = experiment.cluster().runs_program(server);
    let state = if is_alive { "alive".to_owned() } else { describe_death(experiment, server) };
    CheckResult::new(is_alive, experiment.render(format_args!("{server} is {state}")))
}

/// Checks the value of a key in a server's own store. A missing key has the value `ERR_KEY`, as for a `get`.
fn check_value(
    experiment: &mut Experiment,
    server: NodeName,
    key: &str,
    wanted: &TextCondition,
) -> Result<CheckResult, RunError> {
    let store = match experiment.client().read_store(server)?.shown() {
        Ok(store) => store,
        Err(why) => return Ok(CheckResult::unknown(experiment.render(format_args!("{server} {why}")))),
    };
    // Consoles and workloads also write keys that are not strings. A script names them as they are printed, so `1` can
    // mean two keys. The string wins.
    let value_of = |key: &str| {
        let entries = store.iter().filter(|(known, _)| known.to_string() == key);
        entries.min_by_key(|(known, _)| !matches!(known, Value::Text(_))).map(|(_, value)| value.to_string())
    };
    let value = value_of(key);
    if value.is_none() && value_of(without_punctuation(key)).is_some() {
        return Ok(CheckResult::depending_on_quotes(key));
    }
    let text = value.clone().unwrap_or_else(|| ErrorCode::KEY_DOES_NOT_EXIST.err_name());
    let found = format!("{server} has `{}`", Quoted::value(&text));
    let result = match wanted {
        TextCondition::Equal(word) if text != *word && text == without_punctuation(word) => {
            CheckResult::depending_on_quotes(word)
        }
        TextCondition::Equal(word) if text == *word && value.is_none() && has_written(experiment, key, word) => {
            CheckResult::depending_on_error_name(word)
        }
        TextCondition::Equal(word) => CheckResult::new(text == *word, found),
        // Otherwise `matches .` would pass without a value.
        _ if value.is_none() => CheckResult::unknown(found),
        _ => CheckResult::of_text(wanted, &text, found),
    };
    Ok(CheckResult { subject: Some(FailureSubject::StoredValue { key: key.to_owned(), value }), ..result })
}

/// Returns whether an operation of the script may have given a key this value.
pub fn has_written(experiment: &Experiment, key: &str, value: &str) -> bool {
    experiment.operations().written.has(&Value::text(key), &Value::text(value))
}

/// Checks what the print command of a part shows for a server.
fn check_printed(
    experiment: &mut Experiment,
    server: NodeName,
    part: PrintedPart,
    wanted: &TextCondition,
) -> Result<CheckResult, RunError> {
    if part == PrintedPart::Role && experiment.roles().unknown.contains(&server) {
        return Ok(CheckResult::unknown(experiment.render(format_args!("{server} did not say its role"))));
    }
    let lines = printed_lines(experiment, part, server)?;
    let server = experiment.render(server);
    let lines = match lines.shown() {
        Ok(lines) => lines,
        Err(why) => return Ok(CheckResult::unknown(format!("{server} {why}"))),
    };
    let text = lines.join("\n");
    let (found, state) = match part {
        PrintedPart::Role | PrintedPart::Leader => (format!("{server} is a {text}"), Vec::new()),
        PrintedPart::Term => (format!("{server} has term {text}"), Vec::new()),
        PrintedPart::ChainLength => (format!("{server} has a chain of length {text}"), Vec::new()),
        PrintedPart::Store | PrintedPart::Chain | PrintedPart::Log | PrintedPart::Queue => {
            let found = format!("the {} of {server} has {}", part.word(), counted(lines.len() as u64, "line"));
            // If a line fits on its own, only a negation can fail, and that line is why.
            let fitting: Vec<_> = lines.iter().filter(|line| wanted.decide(line) == Some(true)).collect();
            let is_explained = !fitting.is_empty() && wanted.decide(&text) == Some(true);
            let shown = if is_explained { fitting } else { lines.iter().collect() };
            (found, shown.into_iter().map(|line| state_line(line)).collect())
        }
    };
    Ok(CheckResult::of_text(wanted, &text, found).with_state(state, "line"))
}

/// Returns a line of a server's state for a failure. Quotes show white space at its end.
fn state_line(line: &str) -> String {
    if line.ends_with(char::is_whitespace) {
        format!("| {}", Quoted::value(line))
    } else {
        format!("| {}", quoted(line))
    }
}

fn check_length(
    experiment: &mut Experiment,
    server: NodeName,
    wanted: NumberCondition,
) -> Result<CheckResult, RunError> {
    Ok(match experiment.client().read_chain_length(server)?.shown() {
        Ok(length) => CheckResult::new(wanted.fits(length), format!("{server} has {}", counted(length, "block"))),
        Err(why) => CheckResult::unknown(experiment.render(format_args!("{server} {why}"))),
    })
}

fn check_leader_count(experiment: &Experiment, wanted: NumberCondition) -> CheckResult {
    let leads = |server: &&NodeName| experiment.cluster().reported_status(**server).role == Some(ServerRole::Leader);
    let found = experiment.system().joined_servers().iter().filter(leads).count() as u64;
    CheckResult::new(wanted.fits(found), counted(found, "leader")).with_state(reported_roles(experiment), "server")
}

fn check_leader(experiment: &Experiment, is_wanted: impl Fn(NodeName) -> bool) -> CheckResult {
    let leader = experiment.cluster().leader();
    let found = match leader {
        Some(leader) => experiment.render(format_args!("that the leader is {leader}")),
        None => "no leader".to_owned(),
    };
    CheckResult::new(leader.is_some_and(is_wanted), found).with_state(reported_roles(experiment), "server")
}

fn check_term(experiment: &mut Experiment, server: NodeName, wanted: NumberCondition) -> Result<CheckResult, RunError> {
    let term = experiment.system_mut().inspect(server, |cluster, server| Ok(cluster.reported_status(server).term))?;
    let server = experiment.render(server);
    if matches!(term, Inspected::NotShown) {
        return Ok(CheckResult::unknown(format!("{server} reports no term")));
    }
    Ok(match term.shown() {
        Ok(term) => CheckResult::new(wanted.fits(term), format!("{server} has term {term}")),
        Err(why) => CheckResult::unknown(format!("{server} {why}")),
    })
}

fn check_leader_term(experiment: &Experiment, wanted: NumberCondition) -> CheckResult {
    let result = match experiment.cluster().leader() {
        None => CheckResult::unknown("no leader"),
        Some(leader) => {
            let found = experiment.render(format_args!("that the leader, {leader},"));
            match experiment.cluster().reported_status(leader).term {
                Some(term) => CheckResult::new(wanted.fits(term), format!("{found} has term {term}")),
                None => CheckResult::unknown(format!("{found} reports no term")),
            }
        }
    };
    result.with_state(reported_roles(experiment), "server")
}

fn reported_roles(experiment: &Experiment) -> Vec<String> {
    let role = |&server: &NodeName| match experiment.cluster().reported_status(server) {
        _ if !experiment.cluster().is_alive(server) => format!("{server}: {}", describe_death(experiment, server)),
        // A server that is asked counts as a follower even if it does not reply.
        ReportedStatus { role: Some(role), .. }
            if experiment.settings().polls_leader() && role != ServerRole::Leader =>
        {
            format!("{server}: has not said that it leads")
        }
        ReportedStatus { role: Some(role), term: None, .. } => format!("{server}: {role}"),
        ReportedStatus { role: Some(role), term: Some(term), .. } => format!("{server}: {role}, term {term}"),
        ReportedStatus { role: None, .. } => format!("{server}: reports no role"),
    };
    let servers = experiment.system().joined_servers().iter().filter(|server| experiment.settings().has_role(**server));
    servers.map(|server| experiment.settings().services.describe(|| role(server))).collect()
}

/// Returns how and when a dead server died, in words.
pub fn describe_death(experiment: &Experiment, server: NodeName) -> String {
    let Some((death, at)) = experiment.cluster().last_death(server) else { return "dead".to_owned() };
    let how = match death {
        Death::Killed => "was killed",
        Death::Crashed | Death::CrashedAfter { .. } | Death::CrashedWaiting => "crashed",
        Death::Refused => "exited because of a disk fault",
        Death::Ended => "exited",
    };
    format!("dead (it {how} at {})", at.in_words())
}

/// Checks whether an operation that `async` started was answered. A timeout is not an answer, but an error from a
/// server is.
fn check_answered(experiment: &Experiment, name: &str) -> CheckResult {
    let result = |holds: bool, state: &str| CheckResult::new(holds, format!("that the operation `{name}` {state}"));
    let completion = match experiment.operations().named.get(name) {
        // The `async` command is nested in a `when` command whose condition has not been true yet.
        None => return result(false, "has not started"),
        Some(NamedOperation::Awaited(completion)) => completion,
        Some(NamedOperation::AwaitedAtNodes) => return result(true, "has finished"),
        Some(NamedOperation::AtNodes(commands)) => {
            let mut tickets = commands.tickets.iter();
            let have_ended = tickets.all(|(_, ticket)| experiment.system().node_commands().has_ended(*ticket));
            return result(have_ended, if have_ended { "has finished" } else { "has not finished" });
        }
        Some(NamedOperation::Pending(ticket, _)) => match experiment.system().operations().answer(*ticket) {
            None => return result(false, "has not finished"),
            Some(completion) => completion,
        },
    };
    match completion {
        Completion::Ok(_) => result(true, "has succeeded"),
        Completion::Error(error) => {
            let has_answer = ![ErrorCode::TIMEOUT, ErrorCode::NO_SERVER].contains(&error.code);
            let got = if has_answer { "an error response" } else { "no response" };
            result(has_answer, &format!("got {got} ({})", error.code.err_name()))
        }
    }
}

/// Checks whether the blockchain of one server is the beginning of another's.
fn check_prefix(experiment: &mut Experiment, of: NodeName, whole: NodeName) -> Result<CheckResult, RunError> {
    let chains = experiment.client().read_chains(&[of, whole])?;
    let chains = match all_shown(chains.into_iter().map(|(server, chain)| (vec![server], chain))) {
        Ok(chains) => chains,
        Err(unknown) => return Ok(unknown),
    };
    let one = &chains[0].1;
    let other = &chains[1].1;
    let lengths = format!("{} on {of} and {} on {whole}", blocks(one), blocks(other));
    Ok(if other.starts_with(one) {
        CheckResult::new(true, lengths)
    } else {
        let found = format!("{lengths}, and the first chain is not a prefix of the second");
        CheckResult::new(false, found).with_state(differing_blocks(&chains), "line")
    })
}

/// Checks whether a part of the state is equal at all servers. This cannot be determined if one of them does not show
/// it. `what` names the part. `describe` returns the differences, one `unit` per line.
fn check_equal<T: PartialEq>(
    parts: Vec<(NodeName, Inspected<T>)>,
    what: &str,
    describe: impl Fn(&[(Vec<NodeName>, T)]) -> Vec<String>,
    unit: &str,
) -> CheckResult {
    let shown = match all_shown(group_equal(parts)) {
        Ok(shown) => shown,
        Err(unknown) => return unknown,
    };
    match &*shown {
        [] => CheckResult::unknown("no running server to compare"),
        [(servers, _)] if servers.len() == 1 => {
            CheckResult::new(true, format!("only one server to compare ({})", names(servers)))
        }
        [(servers, _)] => CheckResult::new(true, format!("the same {what} on {}", names(servers))),
        shown => {
            let state = describe(shown);
            CheckResult::new(false, format!("{} different {what}s", shown.len())).with_state(state, unit)
        }
    }
}

/// Returns the parts of all servers. If some servers do not show theirs, returns a result that names these servers
/// instead.
fn all_shown<T>(
    parts: impl IntoIterator<Item = (Vec<NodeName>, Inspected<T>)>,
) -> Result<Vec<(Vec<NodeName>, T)>, CheckResult> {
    let mut shown = Vec::new();
    let mut absent = Vec::new();
    for (servers, part) in parts {
        match part.shown() {
            Ok(part) => shown.push((servers, part)),
            Err(why) => absent.push(format!("{} {why}", names(&servers))),
        }
    }
    if absent.is_empty() { Ok(shown) } else { Err(CheckResult::unknown(format!("that {}", absent.join(", ")))) }
}
