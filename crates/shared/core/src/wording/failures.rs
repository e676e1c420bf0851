//! The failures that commands report.

use super::separated;
use crate::base::{NodeName, Span, Time, listed};

findings! {
    /// A failure of a command, other than a violation that `verify` or a workload finds.
    CommandFailure {
        // `hint` is empty, or an indented line.
        NotConverged(limit: Span, why: Disagreement, hint: &'static str) => []
            ("`stabilize` did not converge within {limit}: {why}{hint}"),
        BrokenChain(server: NodeName, flaw: String) => [server]
            ("the blockchain of {} is broken: {flaw}", server.in_words()),
        DumpFailed(server: NodeName, part: String, reason: String) => [server, part]
            ("{server} could not show its {part}: {reason}"),
        NoBlockchain(servers: Vec<NodeName>) => [separated(servers, ",")]
            ("`parts=hashes` requires a blockchain, but there is none on {}", listed(servers)),
        WritesNotReported(server: NodeName) => [server] (
                "cannot simulate the disk of {server}: its program neither reports its writes nor runs under the \
                 supervisor in virtual time; use `kill {server}` to terminate it"
            ),
        OnlyForSupervised(server: NodeName, what: String) => [server]
            ("{what} needs a program under the supervisor, but {server} implements the node protocol"),
        OutputsNotKnown(server: NodeName) => [server] (
                "{server} runs under the supervisor, so its crash can be scheduled only by disk calls; use `crash \
                 {server} after N calls`, or `when {server} sends TYPE to B: crash {server}`"
            ),
        FlipWithoutFile(server: NodeName) => [server]
            ("`flip` needs a file for {server}; add `in \"FILE\"`, with a path in the data directory"),

        // Programs.
        InitUnanswered(limit: Span, nodes: Vec<NodeName>) => [separated(nodes, ",")]
            ("no response to `init` from {} within {limit}", separated(nodes, " ")),
        NotReady(server: NodeName, problem: String, log: Vec<String>) => [server]
            ("{server} is not ready: {problem}{}", log_in_words(log)),
        UnexpectedExit(server: NodeName, how: String, log: Vec<String>) => [server]
            ("{server} exited unexpectedly: {how}{}", log_in_words(log)),
        CrashLoop(server: NodeName, exits: u32, how: String, log: Vec<String>) => [server]
            ("{server} is in a crash loop, with {exits} exits in a row and no fault: {how}{}", log_in_words(log)),
        Unhealthy(command: String, node: NodeName, limit: Span, last_output: String) => [node, command]
            ("the health check `{command}` on {node} did not pass within {limit}{last_output}"),
        SetupFailed(command: String, node: NodeName, limit: Span, last_output: String) => [node, command]
            ("the `setup` command `{command}` on {node} did not succeed within {limit}{last_output}"),
        StartUnanswered(node: NodeName, line: String, pattern: String, last_output: String) => [node, line] (
                "{node} printed no match for `{pattern}` after `{line}`; correct `ok` in `console start`, or give it more \
                 time with `within`{last_output}"
            ),
        // `evidence` is indented lines.
        CheckupFailed(part: &'static str, evidence: String) => [part]
            ("`{part}` does not work, although there was no fault{evidence}"),
        ExitAfterInput(node: NodeName, how: String, log: Vec<String>) => [node] (
                "{node} exited after this line: {how}{}\n  if that is intended, add `expect exit {node}` after the line",
                log_in_words(log)
            ),
        // `evidence` is empty, or indented lines.
        AssertionFailed(node: NodeName, kind: &'static str, message: String, at: Time, evidence: String) => [node, message]
            ("assertion `{message}` ({kind}) failed on {node} at {at} s{evidence}"),
        NoConsole(node: NodeName) => [node] (
                "cannot type at {node}: that needs a program with `network=`, in virtual time; a client needs \
                 `client=\"COMMAND\"` on the `run` line"
            ),
        ProgramCrashed(node: NodeName, signal: &'static str, log: Vec<String>) => [node, signal]
            ("a process of {node} crashed with {signal}{}", log_in_words(log)),
        StopTimedOut(server: NodeName, limit: Span, signal: String) => [server]
            ("{server} did not exit within {limit} of {signal}, and was killed"),
        ExecAtDead(node: NodeName) => [node] ("cannot run a command on {}: it is dead", node.in_words()),
        ExecFailed(command: String, node: NodeName, code: i32, last_output: String) => [node, command, code]
            ("`{command}` on {node} exited with code {code}{last_output}"),
        ExecTimedOut(command: String, node: NodeName, limit: Span, last_output: String) => [node, command]
            ("`{command}` on {node} did not finish within {limit}{last_output}"),
        ExecNodeDied(command: String, node: NodeName) => [node, command]
            ("`{command}` on {node} was terminated because {node} died"),
        InvalidOrder(why: String) => [] ("the test sent an invalid order: {}", why.trim_start_matches("error: ")),
        TestPaused(node: NodeName) => [node] (
                "the test cannot continue, because its node {node} is paused; run it on a client, or send `pause`, \
                 `wait` and `resume` in one request"
            ),

        // Workloads.
        NoServers => [] ("there are no servers to send requests to"),
        NoClientNodes => [] ("`at=clients` needs a running client node; add `clients=N` to the `cluster` line"),
        RequestsInRealTime => [] (
                "requests to TCP servers require virtual time, but this run uses real time; remove `outside` and \
                 `--time wall`"
            ),
        NoRunningWorkload => [] ("no workload is running; put this line after `workload` and before `require`"),
        NotInWorkload(server: NodeName) => [server] ("the workload sends no requests to {server}; name other servers"),
        NoWorkload => [] ("there are no metrics because no workload has run"),
        UnknownMetric(workload: &'static str, metric: String, known: Vec<String>) => [metric]
            ("{workload} has no metric `{metric}`; its metrics are {}", listed(known)),

        // Expectations. `label` is the script's own message.
        Unexpected(label: Option<String>, expected: String, found: String) => [expected]
            ("`expect {expected}` failed{}: found {found}", enclosed(" (\"", label.as_deref(), "\")")),
        UnmetRequirement(required: String, metric: String) => [required]
            ("`require {required}` failed: the measured value is {metric}"),
        DidNotSucceed(command: String) => [command] ("expected `{command}` to succeed"),
        DidNotFail(command: String, output: Vec<String>) => [command]
            ("expected `{command}` to fail, but it succeeded{}", output_in_words(output)),
    }
}

messages! {
    /// Why connected servers have not reached the same state.
    Disagreement {
        NoMajority => ("no group of connected servers forms a majority"),
        NoMajorityWithLearner(learner: NodeName) => (
                "no group of connected servers forms a majority; {learner} does not count, because it lost its disk \
                 and is a learner"
            ),
        NoMajorityWithLearners(learners: Vec<NodeName>) => (
                "no group of connected servers forms a majority; {} do not count, because they lost their disks and \
                 are learners",
                listed(learners)
            ),
        InFlight => ("messages between servers are still in flight"),
        Uncommitted(servers: Vec<NodeName>) => ("operations are still uncommitted on {}", listed(servers)),
        Digests(components: Vec<DigestGroups>) => ("{}", joined(components)),
        Dumps(components: Vec<DigestGroups>, differences: Vec<String>) =>
            ("{}\n  {}", joined(components), differences.join("\n  ")),
        DumpFailed(server: NodeName, reason: String) => ("{server} {reason}"),
    }
}

/// The servers of one connected component, grouped by digest. Each group says whether it has one.
type DigestGroups = Vec<(Vec<NodeName>, bool)>;

impl Disagreement {
    /// Returns whether connected servers report different states.
    #[must_use]
    pub fn has_different_states(&self) -> bool {
        matches!(self, Self::Digests(components) | Self::Dumps(components, _) if components.iter().any(|groups| groups.len() > 1))
    }
}

/// Returns `s1, s2 differ from s3`.
fn joined(components: &[DigestGroups]) -> String {
    let group = |(names, has_digest): &(Vec<NodeName>, bool)| {
        if *has_digest { listed(names) } else { listed(names) + " without a digest" }
    };
    let component = |groups: &DigestGroups| {
        let [first, others @ ..] = &groups[..] else { return String::new() };
        if others.is_empty() {
            return group(first);
        }
        let verb = if first.0.len() == 1 { "differs" } else { "differ" };
        format!("{} {verb} from {}", group(first), others.iter().map(group).collect::<Vec<_>>().join(" and from "))
    };
    components.iter().map(component).collect::<Vec<_>>().join("; ")
}

/// Returns `text` between `before` and `after`, or an empty string if there is no text.
fn enclosed(before: &str, text: Option<&str>, after: &str) -> String {
    text.map_or_else(String::new, |text| format!("{before}{text}{after}"))
}

/// Returns the `output` of [`CommandFailure::DidNotFail`] with a label.
fn output_in_words(output: &[String]) -> String {
    match output {
        [] => String::new(),
        [line] if line == "success" => String::new(),
        [line] => format!(" with the output `{line}`"),
        _ => format!(" with this output:\n  {}", output.join("\n  ")),
    }
}

/// What precedes each line of a program's output in a message.
pub const LOG_PREFIX: &str = "  | ";

/// Returns the last lines of a node's log, as they follow a message that they explain.
#[must_use]
pub fn log_in_words(lines: &[String]) -> String {
    let heading = if lines.is_empty() {
        "the node wrote nothing to standard error"
    } else {
        "the last lines that the node logged:"
    };
    lines.iter().fold(format!("\n  {heading}"), |text, line| text + "\n" + LOG_PREFIX + line)
}
