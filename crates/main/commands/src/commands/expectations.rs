//! `expect`, `!` and `must`: claims that must hold, and commands that must fail or succeed.
//!
//! A claim is checked only when all events of an instant have run, so that the next command finds the same state. With
//! `within`, time passes until the claim holds. Without it, time passes only until a `get` is answered. With
//! `for`, the claim must then go on holding.

mod lasting;
mod message_counts;

use splitbrain_core::base::{NodeName, Span, Time, limits};
use splitbrain_core::gap::{Gap, GapKind};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::{Exhibit, Problem};
use splitbrain_core::wire::assertion::without_sdk_banner;
use splitbrain_core::wire::{Completion, ErrorCode};
use splitbrain_core::wording::CommandFailure;
use splitbrain_script::{
    Claim, ClaimSense, CommandInfo, Diagnostic, Duration, Expectation, Nested, Phase, Role, SourceSpan, Target, Text,
    WantedOutput, arguments, without_punctuation,
};

use crate::claims::{CheckResult, check_claim, claim_holds, servers_of, visible_state};
use crate::command::{Command, CommandFacts, LeaderUse, NodeNeeds, Statement};
use crate::commands::consoles::{check_equal_outputs, check_exit, check_output};
use crate::commands::operations::{await_answer, await_answer_until, misquoted_word, submit, value_in_words};
use crate::commands::programs::{SHORTEN_OUTPUT, detect_leader, run_at};
use crate::commands::verification::Verify;
use crate::execution::{advance_or_idle, execute, handle_node_exits, report_held_exits, settle, wait};
use crate::inspection::{first_lines, quoted};
use crate::placeholders::misspelt;
use crate::roles::{Eligible, resolve_roles, resolve_targets};
use crate::state::{
    CheckOutcome, CheckViolation, CommandEnd, CommandOrder, EndedCommand, ExpectedFailure, Experiment, Settings,
    UndecidedCause,
};
use splitbrain_orchestrator::{ErrorStream, RunError, SimulatedCluster};

/// The forms of a condition, each with its meaning.
pub const CONDITIONS: [(&str, &str); 17] = [
    ("get C KEY == VALUE", "a get by client C returns VALUE, or an error such as ERR_KEY"),
    ("store SERVERS KEY == VALUE", "each server's own store has VALUE; a missing key has ERR_KEY"),
    ("stores equal [SERVERS]", "all live servers, or these, have the same store"),
    ("chains equal [SERVERS]", "they have the same blockchain"),
    ("chain SERVERS length == N", "each server has committed N blocks"),
    ("chain A prefix-of B", "the blockchain of B begins with that of A"),
    ("leader == S", "S is the leader; S may be a name from `let`"),
    ("leader count == N", "N servers claim to be leader"),
    ("term SERVERS == N", "each server is in term N (Raft), or has promised ballot N (Multi-Paxos, from 0)"),
    ("term leader == N", "there is a leader, and that is its term or ballot; the leader may change meanwhile"),
    (
        "messages [TYPE] [A [->] B] == N [since NAME]",
        "N such messages were sent, including lost ones; the count begins when the `async` operation NAME began, or \
         else at this check if it has `within` or `for`, or else at the start of the run",
    ),
    ("alive SERVERS", "each server is alive"),
    ("answered NAME", "the `async` operation NAME has a response, which may be an error"),
    ("exec NODES \"COMMAND\" == TEXT", "the command's standard output is TEXT on each node"),
    (
        "output NODES == TEXT",
        "each program has printed TEXT since the last line typed at it; see `master help manual consoles`",
    ),
    ("outputs equal [SERVERS]", "all running servers, or these, have printed the same since then"),
    ("exit NODES", "the programs have exited"),
];

/// The shortest pause between two attempts. Without one, time might never reach the deadline.
const MIN_INTERVAL: Span = Span::milliseconds(1);

const ALWAYS_TRUE: &str = "this comparison is true for every number";
const COMPARE_OTHERWISE: &str = "write one that can fail, such as `>= 1`";

arguments! {
    /// `expect [not] CONDITION [within TIME [every INTERVAL]] [for DURATION] ["MESSAGE"]`
    pub struct Expect {
        that: Expectation,
        time: Option<Duration> => behind("within"),
        interval: Option<Duration> => behind_with("every", "within"),
        duration: Option<Duration> => behind("for"),
        message: Option<Text> => at_end(),
    }
}

impl Expect {
    /// Returns the time within which the condition must become true.
    pub fn time_limit(&self) -> Option<Span> {
        // For these, `within` means `for`.
        let is_lasting =
            self.that.sense == ClaimSense::HoldsNot && matches!(self.that.claim, Claim::Output(..) | Claim::Exit(_));
        self.time.filter(|_| !is_lasting)
    }

    /// Returns whether a count of messages must hold for a time.
    pub fn limits_messages(&self) -> bool {
        self.duration.is_some() && matches!(self.that.claim, Claim::Messages(_))
    }
}

impl Command for Expect {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "expect",
            phase: Phase::TakesTime,
            summary: "Assert a condition; fail the run (exit code 1) if it does not hold.",
            details: "The command prints nothing on success. On failure, the actual value and your optional MESSAGE are \
                      written to standard error and to the transcript (the run's event log). The script then continues, \
                      unless --fail-fast is given.\n\n\
                      By default, the condition must hold immediately. With `within TIME`, it must become true before \
                      TIME has passed. A `get` or `exec` is then retried after each INTERVAL (100ms by default), and a \
                      `get` one last time just before the deadline. Roles are resolved once, at the start. As in other \
                      commands they skip dead servers, so add `expect alive all` if none may be dead. A check of no \
                      server fails, and so does one of the store or chain of a paused server, or of a dead one that \
                      you name.\n\n\
                      With `for DURATION`, the condition must also hold after every event during that time, which \
                      begins once `within` has seen it hold. `for` does not apply to `get`, `exec` and `outputs equal`, \
                      and needs `not` with `answered`, `output` and `exit`.\n\n\
                      `not` negates the condition, node by node if it says \"each\"; `not output` and `not exit` must hold for the \
                      whole TIME. `!=` in place of `==` does the same, except that `leader != S` also requires a leader. \
                      Numbers can also be compared with `<`, `<=`, `>` and `>=`. In place of `== TEXT`, you can write \
                      `contains TEXT` or `matches REGEX`. CONDITION is one of:",
            glossary: CONDITIONS.into(),
            example: "expect stores equal within 5s \"replicas converge\"",
            scripts: &[
                "expectations/what-holds-leaves-only-its-line",
                "expectations/within-waits-no-longer-than-it-must",
                "expectations/a-new-leader-has-a-greater-term",
                "expectations/messages-are-counted-by-type-and-link",
                "expectations/a-condition-holds-for-a-time",
            ],
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let outcome = expect(experiment, statement, self)?;
        experiment.conclude("expect", outcome)
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.compares_outputs |= matches!(self.that.claim, Claim::OutputsEqual(_));
        if let Claim::Messages(messages) = &self.that.claim {
            settings.counts_messages = true;
            settings.counts_since_operations |= messages.since.is_some();
        }
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        if let Some((interval, time)) = self.interval.zip(self.time) {
            if !matches!(self.that.claim, Claim::Get { .. } | Claim::Exec { .. }) {
                let error = Diagnostic::new("`every` applies only to `expect get` and `expect exec`", place);
                return Some(
                    error.label("this condition is watched all the time").help("remove `every` and its interval"),
                );
            }
            if interval < MIN_INTERVAL || interval >= time {
                let error = Diagnostic::new(format!("cannot retry every {interval} within {time}"), place);
                return Some(error.help(format!("the interval must be at least {MIN_INTERVAL}, and less than {time}")));
            }
        }
        if let Some(duration) = self.duration
            && let Some(error) = lasting::argument_error(&self.that, self.time, duration, place)
        {
            return Some(error);
        }
        // Released scripts may compare the other numbers in this way, so those get a warning.
        if is_always_true(&self.that) && matches!(self.that.claim, Claim::Messages(_) | Claim::Term(..)) {
            return Some(Diagnostic::new(ALWAYS_TRUE, place).help(COMPARE_OTHERWISE));
        }
        // `alive majority` reads as "some majority is alive", but would pass or fail by chance.
        let is_side = |role: &Role| matches!(role, Role::Majority | Role::Minority);
        let side = match &self.that.claim {
            Claim::Messages(messages) => messages.ends().flat_map(Target::roles).find(is_side),
            claim if is_about_each(claim) => claim.targets().iter().flat_map(Target::roles).find(is_side),
            _ => None,
        };
        if let Some(role) = side {
            let role = role.word();
            let error = Diagnostic::new(format!("`{role}` would choose new servers at random for this check"), place);
            return Some(
                error.help(format!("write `let side = {role}` before the fault, and use `side` or `all except side`")),
            );
        }
        match &self.that.claim {
            Claim::Exec { command: (_, words), .. } => misspelt(words, place),
            Claim::Messages(messages) => {
                message_counts::argument_error(messages, self.that.sense, self.time, self.duration, place)
            }
            _ => None,
        }
    }

    fn facts(&self) -> CommandFacts<'_> {
        let needs = match self.that.claim {
            Claim::Get { .. }
            | Claim::StoresEqual(_)
            | Claim::ChainsEqual(_)
            | Claim::Prefix(_)
            | Claim::Store { .. }
            | Claim::ChainLength(..) => NodeNeeds::NODE_PROTOCOL,
            Claim::Messages(_)
            | Claim::Term(..)
            | Claim::LeaderTerm(_)
            | Claim::LeaderCount(_)
            | Claim::Leader(_)
            | Claim::OtherLeader(_)
            | Claim::Alive(_)
            | Claim::Answered(_) => NodeNeeds::NONE,
            Claim::Exec { .. } | Claim::Output(..) | Claim::OutputsEqual(_) | Claim::Exit(_) => NodeNeeds::NETWORK,
        };
        let leader_use = match &self.that.claim {
            Claim::Term(..) | Claim::LeaderTerm(_) => Some(LeaderUse::Term),
            claim if !claim.is_about_leaders() => None,
            _ if self.duration.is_some() => Some(LeaderUse::LastingExpectation),
            _ => Some(LeaderUse::Expectation),
        };
        CommandFacts {
            needs,
            claim: Some(&self.that.claim),
            may_precede_expected_exit: true,
            leader_use,
            ..CommandFacts::default()
        }
    }
}

arguments! {
    /// `! COMMAND`
    pub struct MustFail {}
}

impl Command for MustFail {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "!",
            phase: Phase::TakesTime,
            summary: "Run a command that is expected to fail; fail the run (exit code 1) if it succeeds.",
            details: "A command fails if it returns an error such as ERR_KEY, times out, or cannot be applied. For \
                      example, you cannot kill a dead server or cut a link that is already cut. A command that names \
                      several servers fails unless it can be applied to all of them. `stabilize` fails if the servers \
                      do not converge. When the command fails as expected, its output and its warning are suppressed. \
                      The result appears only in the transcript (the run's event log).\n\n\
                      `! verify CHECK` passes only if the check finds a violation, and `! verify all` if one of its \
                      checks does. If there is nothing to check, or a fault could explain the violation, the run is \
                      undecided (exit code 5).",
            example: "! put c1 x 1",
            scripts: &["expectations/a-command-must-fail-each-in-its-way", "verify/gossip-is-not-linearizable"],
            nested: Some(Nested::Fallible),
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let command = statement.nested();
        if let Some(verify) = command.action.downcast::<Verify>() {
            return verify.expect_violation(experiment, command);
        }
        // It has failed if it was refused, if a client got an `ERR_` or no answer, or if it led to a finding. Its later
        // effects, and those of other commands, do not count.
        experiment.reports.expected_failure =
            Some(ExpectedFailure { phase: command.command.phase, ..Default::default() });
        let result = execute(experiment, command).and_then(|()| handle_node_exits(experiment));
        // Taken even after an error, because later commands need not fail.
        let expected = experiment.reports.expected_failure.take().expect("set above");
        result?;
        let outcome = if expected.has_failed {
            CheckOutcome::held_for(1, "failed command")
        } else {
            describe_success(command, expected).into()
        };
        experiment.conclude("!", outcome)
    }
}

arguments! {
    /// `must COMMAND`
    pub struct MustSucceed {}
}

impl Command for MustSucceed {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "must",
            phase: Phase::TakesTime,
            summary: "Run a command that is expected to succeed; fail the run (exit code 1) if it fails.",
            details: "As with `!`, a command fails if it returns an error such as ERR_KEY, times out, or cannot be \
                      applied. The command's output is printed as usual.",
            example: "must put c1 x 1",
            scripts: &["expectations/a-command-must-succeed"],
            nested: Some(Nested::Fallible),
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let command = statement.nested();
        // Forgets the failures of earlier commands.
        experiment.reports.has_failed = false;
        let earlier_results = experiment.reports.checks.results();
        execute(experiment, command)?;
        handle_node_exits(experiment)?;
        if std::mem::take(&mut experiment.reports.has_failed) {
            return experiment.conclude("must", CommandFailure::DidNotSucceed(quoted(&command.canonical())).into());
        }
        // A command such as `exec` is a check itself, and must not count twice.
        if experiment.reports.checks.results() > earlier_results {
            return Ok(());
        }
        experiment.conclude("must", CheckOutcome::held_for(1, "successful command"))
    }
}

/// Checks a claim now, or repeatedly until the time `within` is over, and then during the time after `for`.
fn expect(experiment: &mut Experiment, statement: &Statement, command: &Expect) -> Result<CheckOutcome, RunError> {
    let Expect { that: expectation, time: within, interval, duration, .. } = command;
    let Expectation { sense, claim, .. } = expectation;
    if let Some(name) = empty_name(experiment, claim) {
        return Ok(CheckOutcome::no_evidence(format!("`expect` checks nothing, because `{name}` names no server")));
    }
    let interval = interval.unwrap_or(limits::EXPECTED_GET_AGAIN);
    let wanted = *sense == ClaimSense::Holds;
    if is_always_true(expectation) {
        experiment.report_gap(Gap::warning(GapKind::NoEvidence, format!("{ALWAYS_TRUE}; {COMPARE_OTHERWISE}")))?;
    }
    let began = experiment.election_wait.began.unwrap_or(experiment.cluster.now());
    let deadline = within.map(|within| began + within);
    let mut paused = None;
    let examined_nodes;
    let result = match claim {
        Claim::Get { client, key, value } => {
            examined_nodes = 1;
            await_value(experiment, client.name, key, value, wanted, deadline, interval)?
        }
        Claim::Exec { nodes, command: (_, words), wanted: output } => {
            let nodes = resolve_targets(experiment, statement, nodes, SimulatedCluster::is_alive)?;
            paused = first_paused(experiment, &nodes);
            examined_nodes = nodes.len();
            await_outputs(experiment, &nodes, words, output, wanted, deadline, interval)?
        }
        Claim::Output(nodes, output) => {
            // A dead server prints nothing more, but what it has printed still counts against it.
            let is_eligible: Eligible = if wanted { SimulatedCluster::runs_program } else { |_, _| true };
            let nodes = resolve_targets(experiment, statement, nodes, is_eligible)?;
            paused = first_paused(experiment, &nodes);
            examined_nodes = nodes.len();
            let begin = experiment.cluster.now();
            // A forbidden output is watched until the deadline in any case.
            let end = duration.map(|duration| begin + duration).or(deadline);
            let result = check_output(experiment, &nodes, output, *sense, end)?;
            if duration.is_some() { lasting::with_time(result, begin, experiment.cluster.now()) } else { result }
        }
        Claim::OutputsEqual(targets) => {
            let mut servers = resolve_targets(experiment, statement, targets, SimulatedCluster::runs_program)?;
            if targets.is_empty() {
                servers = experiment.servers();
                servers.retain(|server| experiment.cluster.runs_program(*server));
            }
            examined_nodes = servers.len();
            check_equal_outputs(experiment, &servers, *sense, deadline)?
        }
        Claim::Exit(nodes) => {
            let nodes = resolve_targets(experiment, statement, nodes, |_, _| true)?;
            examined_nodes = nodes.len();
            match duration {
                Some(duration) => lasting::watch_programs(experiment, &nodes, *duration)?,
                None => check_exit(experiment, &nodes, *sense, deadline)?,
            }
        }
        Claim::Messages(messages) => {
            examined_nodes = experiment.servers.len();
            message_counts::check_messages(experiment, statement, messages, wanted, deadline, *duration)?
        }
        claim => {
            let servers = servers_of_claim(experiment, statement, claim)?;
            let Some(result) = check_state(experiment, claim, servers.as_deref(), wanted, deadline, *duration)? else {
                // The script expects that this operation has no answer, so the end of the run does not report it.
                if let (Claim::Answered(name), ClaimSense::HoldsNot) = (claim, sense) {
                    experiment.operations.expected_unanswered.insert(name.clone());
                }
                return describe_held_claim(experiment, claim, servers.as_deref());
            };
            examined_nodes = servers.as_ref().map_or(experiment.servers.len(), Vec::len);
            if !matches!(claim, Claim::Alive(_)) {
                paused = first_paused(experiment, servers.as_deref().unwrap_or_default());
            }
            result
        }
    };
    if result.holds == Some(wanted) {
        return Ok(CheckOutcome::held_for(examined_nodes, "node"));
    }
    describe_failure(experiment, command, result, paused)
}

/// Returns the outcome of a claim that does not have the wanted value. `paused` is a paused node that it names.
fn describe_failure(
    experiment: &mut Experiment,
    Expect { that: expectation, time: within, duration, message, .. }: &Expect,
    result: CheckResult,
    paused: Option<NodeName>,
) -> Result<CheckOutcome, RunError> {
    // An exit is the more likely cause, so it comes first.
    report_held_exits(experiment)?;
    if let Some(kind) = result.gap
        && !experiment.cluster.has_crashed_early()
    {
        let message = format!("`expect {}` found {}", quoted(&expectation.to_string()), result.found);
        return Ok(CheckOutcome::Undecided(UndecidedCause::new(kind, message)));
    }
    let within = within.map_or_else(String::new, |within| format!(" within {within}"));
    let duration = duration.map_or_else(String::new, |duration| format!(" for {duration}"));
    let state: String = result.state.iter().map(|line| format!("\n  {line}")).collect();
    let found = result.found;
    if experiment.cluster.has_crashed_early() {
        let expected = experiment.render(format_args!("{expectation}{within}{duration}"));
        return Ok(CommandFailure::Unexpected(message.clone(), expected, found).into());
    }
    let expected = format!("{expectation}{within}{duration}");
    let failure = CommandFailure::Unexpected(message.clone(), expected.clone(), found.clone());
    let exhibit = Some(Exhibit::Expectation { expected, found, message: message.clone() });
    let has_elections = expectation.claim.is_about_leaders() && experiment.settings.leader_command.is_none();
    let hint = match paused {
        _ if has_elections => experiment.settings.timeout_hint().unwrap_or_default(),
        Some(node) => experiment
            .render(format_args!("\n  a paused node cannot respond; `resume {node}` first, or check only the others")),
        None => String::new(),
    };
    let problem = Problem::from(format!("{failure}{state}{hint}")).identified_as(failure.frozen() + &state);
    Ok(CheckOutcome::Violated(CheckViolation::Problem(Box::new(Problem { exhibit, ..problem }))))
}

/// Returns the result of a claim about state that has the wanted value. `named` are the servers that it names.
fn describe_held_claim(
    experiment: &mut Experiment,
    claim: &Claim,
    named: Option<&[NodeName]>,
) -> Result<CheckOutcome, RunError> {
    if matches!(claim, Claim::Answered(_)) {
        return Ok(CheckOutcome::held_for(1, "operation"));
    }
    if claim.is_about_leaders() {
        return Ok(CheckOutcome::held_for(experiment.servers.len(), "server"));
    }
    let servers = servers_of(experiment, named);
    if let [only] = servers[..]
        && matches!(claim, Claim::StoresEqual(_) | Claim::ChainsEqual(_))
    {
        let reason = format!("`expect` compared {only} with no other server");
        // A script may be meant for clusters of any size.
        if experiment.servers.len() > 1 {
            experiment
                .report_gap(Gap::warning(GapKind::NoEvidence, format!("{reason}; it needs two running servers")))?;
        }
        return Ok(CheckOutcome::NotApplicable(reason));
    }
    Ok(CheckOutcome::held_for(servers.len(), "server"))
}

/// Returns whether an expectation only compares a number, and every number passes.
fn is_always_true(Expectation { sense, claim, .. }: &Expectation) -> bool {
    let comparison = match claim {
        Claim::Messages(messages) => &messages.wanted,
        Claim::Term(_, wanted) | Claim::ChainLength(_, wanted) | Claim::LeaderCount(wanted) => wanted,
        _ => return false,
    };
    comparison.is_always(*sense == ClaimSense::Holds)
}

fn first_paused(experiment: &Experiment, nodes: &[NodeName]) -> Option<NodeName> {
    nodes.iter().copied().find(|node| experiment.cluster.is_paused(*node))
}

/// Returns the finding that a command did not fail, with its output.
fn describe_success(command: &Statement, ExpectedFailure { shown, lines, .. }: ExpectedFailure) -> CommandFailure {
    let shown: Vec<_> = shown.iter().map(|line| quoted(line)).collect();
    CommandFailure::DidNotFail(quoted(&command.canonical()), first_lines(shown, lines, "line"))
}

/// Returns a name in the claim for which `let` has found no server. The servers are not to blame for that.
fn empty_name<'c>(experiment: &Experiment, claim: &'c Claim) -> Option<&'c str> {
    let targets = match claim {
        Claim::Exec { nodes, .. } | Claim::Output(nodes, _) | Claim::OutputsEqual(nodes) | Claim::Exit(nodes) => nodes,
        _ => claim.targets(),
    };
    targets.iter().find_map(|target| match target {
        Target::Named(named) if experiment.server_names.get(&named.name).is_none_or(Vec::is_empty) => {
            Some(&*named.name)
        }
        _ => None,
    })
}

/// Returns whether a claim must hold for each of its servers on its own.
fn is_about_each(claim: &Claim) -> bool {
    matches!(claim, Claim::Alive(_) | Claim::Store { .. } | Claim::ChainLength(..) | Claim::Term(..))
}

/// Returns the servers that a claim names. Returns `None` if it names none.
fn servers_of_claim(
    experiment: &mut Experiment,
    statement: &Statement,
    claim: &Claim,
) -> Result<Option<Vec<NodeName>>, RunError> {
    let targets = claim.targets();
    if targets.is_empty() {
        return Ok(None);
    }
    // Among the live servers, `alive all` could never fail.
    let is_eligible: Eligible = if matches!(claim, Claim::Alive(_)) { |_, _| true } else { SimulatedCluster::is_alive };
    let roles = resolve_roles(experiment, statement, is_eligible)?;
    // Without a leader, `leader,s2` must not pass on s2 alone.
    if is_about_each(claim) && targets.iter().any(|target| roles.nodes_of(target).is_empty()) {
        return Ok(Some(Vec::new()));
    }
    let mut servers: Vec<_> = targets.iter().flat_map(|target| roles.nodes_of(target)).collect();
    if !matches!(claim, Claim::Prefix(_)) {
        servers.sort_unstable();
        servers.dedup();
    }
    Ok(Some(servers))
}

/// Checks a claim about state, which must have the wanted value by `deadline`, and then for `duration`. Returns the
/// result that refutes this, if there is one.
fn check_state(
    experiment: &mut Experiment,
    claim: &Claim,
    servers: Option<&[NodeName]>,
    wanted: bool,
    deadline: Option<Time>,
    duration: Option<Span>,
) -> Result<Option<CheckResult>, RunError> {
    if await_claim(experiment, claim, servers, wanted, deadline)? {
        return duration
            .map_or(Ok(None), |duration| lasting::watch_claim(experiment, claim, servers, wanted, duration));
    }
    // `await_claim` knows only that the claim failed. The finding needs the state that decided this.
    let mut result = check_claim(experiment, claim, servers)?;
    if duration.is_some() && deadline.is_none() && result.gap.is_none() {
        result.found += "; the condition must hold from the start, unless `within TIME` waits for it";
    }
    Ok(Some(result))
}

/// Lets time pass until a claim holds, or, if `wanted` is false, until it does not hold; at most until `deadline`.
/// Returns whether the claim had the wanted result before `deadline`.
fn await_claim(
    experiment: &mut Experiment,
    claim: &Claim,
    servers: Option<&[NodeName]>,
    wanted: bool,
    deadline: Option<Time>,
) -> Result<bool, RunError> {
    let mut before = visible_state(experiment);
    let mut holds = claim_holds(experiment, claim, servers)?;
    let deadline = deadline.unwrap_or(experiment.cluster.now());
    // Servers that use TCP or UDP do not report who leads. The master must run the command of `role` again and again.
    while claim.is_about_leaders()
        && experiment.settings.leader_command.is_some()
        && holds != Some(wanted)
        && experiment.cluster.now() < deadline
    {
        wait(experiment, limits::EXPECTED_GET_AGAIN)?;
        detect_leader(experiment)?;
        holds = claim_holds(experiment, claim, servers)?;
    }
    while holds != Some(wanted) && experiment.cluster.now() < deadline {
        advance_or_idle(experiment, deadline)?;
        settle(experiment)?;
        let now = visible_state(experiment);
        // The claim is checked again only if its result may have changed. Answers to operations are not part of the
        // visible state, nor need a block be that leaves the store as it is.
        if now.is_none() || now != before || matches!(claim, Claim::Answered(_) | Claim::ChainLength(..)) {
            before = now;
            holds = claim_holds(experiment, claim, servers)?;
        }
    }
    Ok(holds == Some(wanted))
}

/// Runs a command at one node after the other, until it has the wanted output at each of them, at most until `deadline`.
/// Returns the result of the first node where it has another one.
fn await_outputs(
    experiment: &mut Experiment,
    nodes: &[NodeName],
    words: &[String],
    output: &WantedOutput,
    wanted: bool,
    deadline: Option<Time>,
    interval: Span,
) -> Result<CheckResult, RunError> {
    let mut last = CheckResult::unknown("no node on which to run the command");
    let mut undecided = None;
    for &node in nodes {
        last = await_output(experiment, node, words, output, wanted, deadline, interval)?;
        // A later node may still refute the claim.
        if last.gap.is_some() {
            undecided = Some(last.clone());
        } else if last.holds != Some(wanted) {
            if nodes.len() > 1 {
                last.found = experiment.render(format_args!("{} on {node}", last.found));
            }
            return Ok(last);
        }
    }
    Ok(undecided.unwrap_or(last))
}

/// Runs a command at a node, and runs it again after a wrong output, until `deadline`.
fn await_output(
    experiment: &mut Experiment,
    node: NodeName,
    words: &[String],
    output: &WantedOutput,
    wanted: bool,
    deadline: Option<Time>,
    interval: Span,
) -> Result<CheckResult, RunError> {
    let mut wrong = None;
    loop {
        let start = experiment.cluster.now();
        let left = deadline.map(|deadline| deadline.max(start) - start);
        let limit = left.unwrap_or(limits::COMMAND);
        let order = CommandOrder { words, errors: ErrorStream::Apart, limit };
        let Some(mut command) = run_at(experiment, node, order)? else {
            return Ok(CheckResult::unknown("that the command cannot run"));
        };
        // The deadline has ended this attempt, so its output is incomplete. The result is that of the attempt before.
        if matches!(command.end, CommandEnd::TimedOut(_))
            && let Some(wrong) = wrong
        {
            return Ok(wrong);
        }
        command.output = without_sdk_banner(&command.output);
        // The output of a command that failed, or did not end, proves neither the claim nor its negation.
        let result = match command.end {
            CommandEnd::Exited(0) => check_command_output(&command, output),
            _ => CheckResult::unknown(output_in_words(&command)),
        };
        // A long interval must not skip the last attempt, shortly before the deadline.
        let took = experiment.cluster.now() - start;
        let spare = Span(limit.0.saturating_sub(2 * took.0 + limits::EXPECTED_GET_AGAIN.0));
        let interval = interval.min(spare.max(limits::EXPECTED_GET_AGAIN));
        let again = experiment.cluster.now() + interval;
        if result.holds == Some(wanted) || deadline.is_none_or(|deadline| again >= deadline) {
            return Ok(result);
        }
        wrong = Some(result);
        wait(experiment, interval)?;
        settle(experiment)?;
    }
}

/// Checks the output of a command that has succeeded.
fn check_command_output(command: &EndedCommand, wanted: &WantedOutput) -> CheckResult {
    let output = &command.output;
    let fits = if command.is_truncated { wanted.fits_beginning(output) } else { Some(wanted.fits(output)) };
    match (fits, wanted) {
        (Some(true), WantedOutput::Ambiguous { word, literal, .. }) if !literal.fits(output) => {
            CheckResult::depending_on_quotes(word)
        }
        (Some(fits), _) => CheckResult::new(fits, output_in_words(command)),
        (None, _) => {
            let found = format!("more than 1 MiB of output, of which checks see only the beginning; {SHORTEN_OUTPUT}");
            CheckResult::undecided(GapKind::TruncatedOutput, found)
        }
    }
}

/// Returns what a command has printed, and how it has ended unless that is with the exit code 0. Its standard error is only
/// told where that explains something: a failure, or that it has printed nothing else.
fn output_in_words(command: &EndedCommand) -> String {
    let (output, errors) = (command.output.trim_end(), command.errors.trim_end());
    let shown = if output.is_empty() { "no output".to_owned() } else { format!("the output \"{}\"", quoted(output)) };
    let errors = if errors.is_empty() { String::new() } else { format!(" (standard error: \"{}\")", quoted(errors)) };
    match command.end {
        CommandEnd::Exited(0) if output.is_empty() => format!("{shown}{errors}"),
        CommandEnd::Exited(0) => shown,
        CommandEnd::Exited(code) => format!("that the command exited with code {code}, with {shown}{errors}"),
        CommandEnd::TimedOut(_) => format!("that the command timed out, with {shown}{errors}"),
        CommandEnd::NodeDied => format!("that the node died during the command, with {shown}{errors}"),
    }
}

/// Returns whether the end of a get shows that `value`, which it differs from, is not the answer. A timeout or an error
/// such as "temporarily unavailable" says nothing about the key, so it must not satisfy `expect not`.
fn rules_out(completion: &Completion, value: &str) -> bool {
    let Completion::Error(error) = completion else { return true };
    // With `ERR_DEP` a server rightly withholds a stale value.
    let is_about_key = [ErrorCode::KEY_DOES_NOT_EXIST, ErrorCode::DEPENDENCIES_NOT_SATISFIED].contains(&error.code);
    let claims_silence = [ErrorCode::TIMEOUT, ErrorCode::NO_SERVER].iter().any(|code| code.err_name() == value);
    is_about_key || claims_silence && completion.is_answered()
}

/// Lets a client ask for a key, and ask again after a wrong answer. The last attempt starts so late that its answer
/// arrives at the deadline if it takes as long as the one before.
fn await_value(
    experiment: &mut Experiment,
    client: NodeName,
    key: &str,
    value: &str,
    wanted: bool,
    deadline: Option<Time>,
    interval: Span,
) -> Result<CheckResult, RunError> {
    let mut wrong = None;
    loop {
        let asked = experiment.cluster.now();
        let ticket = submit(experiment, client, Operation::Get { key: Value::text(key) })?;
        let completion = match deadline {
            None => Some(await_answer(experiment, ticket)?),
            Some(deadline) => await_answer_until(experiment, ticket, deadline)?,
        };
        let Some(completion) = completion else {
            return Ok(wrong.unwrap_or_else(|| CheckResult::unknown("that no server responded within the time limit")));
        };
        let found = value_in_words(&completion);
        let shown = match &completion {
            Completion::Ok(ok) if ok.value.is_some() => format!("the value `{}`", quoted(&found)),
            Completion::Ok(_) | Completion::Error(_) => format!("the error {found}"),
        };
        let mut result = if found == value || rules_out(&completion, value) {
            CheckResult::new(found == value, shown)
        } else {
            CheckResult::unknown(shown)
        };
        if result.holds == Some(wanted) {
            if misquoted_word(experiment, &Operation::Get { key: Value::text(key) }).is_some() {
                result = CheckResult::depending_on_quotes(key);
            } else if !wanted && found == without_punctuation(value) {
                result = CheckResult::depending_on_quotes(value);
            }
        }
        if result.holds == Some(wanted) {
            return Ok(result);
        }
        let Some(deadline) = deadline else { return Ok(result) };
        let now = experiment.cluster.now();
        // The next attempt may take as long as this one, so it must begin that much before `deadline`.
        let latest = asked + (deadline - now);
        let again = latest.min(now + interval);
        if again <= now {
            return Ok(result);
        }
        wrong = Some(result);
        wait(experiment, again - now)?;
        settle(experiment)?;
    }
}
