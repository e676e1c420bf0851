//! The failures that commands report. Never change a `frozen` text: after `!` it goes into the transcript of a run that
//! passes, and the identifier of a failure is derived from it.

use crate::base::{NodeName, Span, Time, listed};

two_texts! {
    /// A failure of a command, other than a violation that `verify` or a workload finds.
    CommandFailure {
        NotConverged(limit: Span, why: Disagreement) =>
            frozen("stabilize did not converge within {limit}: {}", why.frozen())
            message("`stabilize` did not converge within {limit}: {why}"),
        NotConvergedWithoutDigest(limit: Span, why: Disagreement) =>
            frozen(
                "stabilize did not converge within {limit}: {}\n  a server tells what it holds by a `digest` in \
                 `Machine::take_changes`, also when it starts (docs/library.md)",
                why.frozen()
            )
            message(
                "`stabilize` did not converge within {limit}: {why}\n  a server must report a `digest` of its state in \
                 `Machine::take_changes`, including at startup"
            ),
        BrokenChain(server: NodeName, flaw: String) =>
            frozen("the blockchain of {} is broken: {flaw}", server.in_words()),
        DumpFailed(server: NodeName, part: String, reason: String) =>
            frozen("{server} could not show its {part}")
            message("{server} could not show its {part}: {reason}"),
        NoBlockchain(servers: Vec<NodeName>) =>
            frozen("`parts=hashes` needs a blockchain, and there is none on {}", listed(servers))
            message("`parts=hashes` requires a blockchain, but there is none on {}", listed(servers)),
        WritesNotReported(server: NodeName) =>
            frozen(
                "the program of {server} does not report what it writes, so nothing is known of its disk; \
                 `kill {}` ends it",
                server.id()
            )
            message(
                "cannot simulate the disk of {server}: its program neither reports its writes nor runs under the \
                 supervisor in virtual time; use `kill {server}` to terminate it"
            ),
        OnlyForSupervised(server: NodeName, what: String) =>
            frozen("{what} needs a program under the supervisor, but {server} implements the node protocol"),
        OutputsNotKnown(server: NodeName) =>
            frozen("{server} runs under the supervisor, so its crash can be scheduled only by disk calls")
            message(
                "{server} runs under the supervisor, so its crash can be scheduled only by disk calls; use `crash \
                 {server} after N calls`, or `when {server} sends TYPE to B: crash {server}`"
            ),
        FlipWithoutFile(server: NodeName) =>
            frozen("`flip` needs a file for {server}")
            message("`flip` needs a file for {server}; add `in \"FILE\"`, with a path in the data directory"),

        // Programs.
        InitUnanswered(limit: Span, nodes: Vec<NodeName>) =>
            frozen("no answer to `init` within {limit} from {}", separated(nodes, " "))
            message("no response to `init` from {} within {limit}", separated(nodes, " ")),
        // `problem` says the same as the frozen `missing` and `advice`.
        NotReady(server: NodeName, missing: String, advice: String, problem: String, log: Vec<String>) =>
            frozen("{server} {missing}; {advice}{}", frozen_log(log))
            message("{server} is not ready: {problem}{}", log_in_words(log)),
        UnexpectedExit(server: NodeName, how: String, log: Vec<String>) =>
            frozen("{server} ended by itself: {how}{}", frozen_log(log))
            message("{server} exited unexpectedly: {how}{}", log_in_words(log)),
        CrashLoop(server: NodeName, exits: u32, how: String, log: Vec<String>) =>
            frozen("{server} is in a crash loop: {how}")
            message("{server} is in a crash loop, with {exits} exits in a row and no fault: {how}{}", log_in_words(log)),
        Unhealthy(command: String, node: NodeName, limit: Span, last_output: String) =>
            frozen("the health check `{command}` on {node} did not pass within {limit}")
            message("the health check `{command}` on {node} did not pass within {limit}{last_output}"),
        ExitAfterInput(node: NodeName, how: String, log: Vec<String>) =>
            frozen("{node} exited after a typed line: {how}{}", frozen_log(log))
            message(
                "{node} exited after this line: {how}{}\n  if that is intended, add `expect exit {node}` after the line",
                log_in_words(log)
            ),
        // `evidence` is empty, or indented lines.
        AssertionFailed(node: NodeName, kind: &'static str, message: String, at: Time, evidence: String) =>
            frozen("assertion `{message}` failed; {kind}, on {node}")
            message("assertion `{message}` ({kind}) failed on {node} at {at} s{evidence}"),
        NoConsole(node: NodeName) =>
            frozen("{node} has no console")
            message(
                "cannot type at {node}: that needs a program with `network=`, in virtual time; a client needs \
                 `client=\"COMMAND\"` on the `run` line"
            ),
        CrashDuringShutdown(node: NodeName, signal: &'static str, log: Vec<String>) =>
            frozen("{node} crashed during its shutdown: {signal}")
            message("{node} crashed with {signal} while it shut down{}", log_in_words(log)),
        StopTimedOut(server: NodeName, limit: Span, signal: String) =>
            frozen("{server} did not end within {limit} of {signal}, and was killed")
            message("{server} did not exit within {limit} of {signal}, and was killed"),
        ExecAtDead(node: NodeName) =>
            frozen("{} is dead: nothing runs there", node.in_words())
            message("cannot run a command on {}: it is dead", node.in_words()),
        ExecFailed(command: String, node: NodeName, code: i32, last_output: String) =>
            frozen("`{command}` at {node} ended with the exit code {code}")
            message("`{command}` on {node} exited with code {code}{last_output}"),
        ExecTimedOut(command: String, node: NodeName, limit: Span, last_output: String) =>
            frozen("`{command}` at {node} did not end within {limit}")
            message("`{command}` on {node} did not finish within {limit}{last_output}"),
        ExecNodeDied(command: String, node: NodeName) =>
            frozen("`{command}` at {node} ended when {node} died")
            message("`{command}` on {node} was terminated because {node} died"),
        InvalidOrder(why: String) =>
            frozen("the test sent an invalid order")
            message("the test sent an invalid order: {}", why.trim_start_matches("error: ")),
        TestPaused(node: NodeName) =>
            frozen("the test cannot continue, because its node {node} is paused")
            message(
                "the test cannot continue, because its node {node} is paused; run it on a client, or send `pause`, \
                 `wait` and `resume` in one request"
            ),

        // Workloads.
        NoServers =>
            frozen("there are no servers to ask")
            message("there are no servers to send requests to"),
        NoClientNodes =>
            frozen("no client node is running")
            message("`at=clients` needs a running client node; add `clients=N` to the `cluster` line"),
        RequestsInRealTime =>
            frozen(
                "requests reach servers that talk TCP in virtual time only, and this run goes by the wall clock; \
                 leave out `outside` and `--time wall`"
            )
            message(
                "requests to TCP servers require virtual time, but this run uses real time; remove `outside` and \
                 `--time wall`"
            ),
        NoRunningWorkload =>
            frozen("no workload is running; put this line after `workload` and before `require`"),
        NotInWorkload(server: NodeName) =>
            frozen("the workload sends no requests to {server}; name other servers"),
        NoWorkload =>
            frozen("no workload has run that could have a figure")
            message("there are no metrics because no workload has run"),
        UnknownMetric(workload: &'static str, metric: String, known: Vec<String>) =>
            frozen("{workload} has no figure `{metric}`; it has {}", listed(known))
            message("{workload} has no metric `{metric}`; its metrics are {}", listed(known)),

        // Expectations. `label` is the script's own message.
        Unexpected(label: Option<String>, expected: String, found: String) =>
            frozen("{}expected {expected}; found {found}", enclosed("", label.as_deref(), ": "))
            message("`expect {expected}` failed{}: found {found}", enclosed(" (\"", label.as_deref(), "\")")),
        UnmetRequirement(required: String, metric: String) =>
            frozen("expected {required}; found {metric}")
            message("`require {required}` failed: the measured value is {metric}"),
        DidNotSucceed(command: String) => frozen("expected `{command}` to succeed"),
        DidNotFail(command: String, output: Vec<String>) =>
            frozen("expected `{command}` to fail; it succeeded{}", frozen_output(output))
            message("expected `{command}` to fail, but it succeeded{}", output_in_words(output)),
    }
}

two_texts! {
    /// Why connected servers have not reached the same state.
    Disagreement {
        NoMajority =>
            frozen("no servers that are connected are a majority")
            message("no group of connected servers forms a majority"),
        NoMajorityWithLearner(learner: NodeName) =>
            frozen(
                "no servers that are connected are a majority; {learner} is a learner since it lost its disk, and \
                 does not count"
            )
            message(
                "no group of connected servers forms a majority; {learner} does not count, because it lost its disk \
                 and is a learner"
            ),
        NoMajorityWithLearners(learners: Vec<NodeName>) =>
            frozen(
                "no servers that are connected are a majority; {} are learners since they lost their disks, and do \
                 not count",
                listed(learners)
            )
            message(
                "no group of connected servers forms a majority; {} do not count, because they lost their disks and \
                 are learners",
                listed(learners)
            ),
        InFlight =>
            frozen("what was under way between servers has not arrived")
            message("messages between servers are still in flight"),
        Uncommitted(servers: Vec<NodeName>) =>
            frozen("something waits to be decided at {}", listed(servers))
            message("operations are still uncommitted on {}", listed(servers)),
        Digests(components: Vec<DigestGroups>) =>
            frozen("{}", joined(components)),
        Dumps(components: Vec<DigestGroups>, differences: Vec<String>) =>
            frozen("{}", joined(components))
            message("{}\n  {}", joined(components), differences.join("\n  ")),
        DumpFailed(server: NodeName, reason: String) =>
            frozen("{server} could not show its state")
            message("{server} {reason}"),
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

/// Returns `s1 = s2 differs from s3`. Frozen texts depend on this form.
fn joined(components: &[DigestGroups]) -> String {
    let group = |(names, has_digest): &(Vec<NodeName>, bool)| {
        if *has_digest { separated(names, " = ") } else { listed(names) + " without a digest" }
    };
    let component = |groups: &DigestGroups| groups.iter().map(group).collect::<Vec<_>>().join(" differs from ");
    components.iter().map(component).collect::<Vec<_>>().join("; ")
}

fn separated(nodes: &[NodeName], separator: &str) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(separator)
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
        _ => format!(" with this output{}", frozen_output(output)),
    }
}

fn frozen_output(output: &[String]) -> String {
    match output {
        [] => String::new(),
        [line] => format!(": {line}"),
        _ => format!(":\n  {}", output.join("\n  ")),
    }
}

/// Returns the last lines of a node's log, as they follow a message that they explain.
#[must_use]
pub fn log_in_words(lines: &[String]) -> String {
    log_below(lines, "the last lines that the node logged:", "the node wrote nothing to standard error")
}

/// Returns the frozen form of [`log_in_words`].
fn frozen_log(lines: &[String]) -> String {
    log_below(lines, "the last lines of its log:", "its log is empty")
}

fn log_below(lines: &[String], heading: &str, if_empty: &str) -> String {
    let first = format!("\n  {}", if lines.is_empty() { if_empty } else { heading });
    lines.iter().fold(first, |text, line| text + "\n  | " + line)
}

/// Returns the identifier of a failure with this frozen text: its first words. If the first line ends with a colon, the
/// first words of the second line follow. Digits are left out, because they change while a script is shrunk.
///
/// Users keep identifiers in file names and JSON reports, so this rule never changes.
#[must_use]
pub fn identifier_of(frozen: &str) -> String {
    let mut lines = frozen.lines();
    let first = lines.next().unwrap_or_default();
    let words = first.split([':', ';']).next().unwrap_or(first);
    let problem = if first.ends_with(':') { lines.next().and_then(|line| line.split(':').next()) } else { None };
    let words = std::iter::once(words).chain(problem.map(str::trim)).collect::<Vec<_>>().join(": ");
    words.chars().filter(|c| !c.is_ascii_digit()).collect()
}
