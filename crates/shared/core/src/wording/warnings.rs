//! The warnings of a run. Never change a `frozen` text: the golden files of users contain it.

use crate::base::{NodeName, Span, Time, listed};
use crate::gap::GapKind;

two_texts! {
    /// A warning of a run. A command that is not executed gives one too.
    RunWarning {
        // Fault periods.
        FaultPeriodOpen => frozen("a fault period is already open; close it with `nemesis end`"),
        NoFaultPeriod => frozen("no fault period is open; open one with `nemesis begin`"),

        // Servers.
        Dead(node: NodeName) => frozen("{} is dead", node.in_words()),
        AlreadyDead(server: NodeName) => frozen("{} is already dead", server.in_words()),
        AlreadyRunning(server: NodeName) =>
            frozen("{} is already there", server.in_words())
            message("{} is already running", server.in_words()),
        StillAlive(server: NodeName) => frozen("{} is alive; `kill` or `crash` it first", server.in_words()),
        JoinsPartition(server: NodeName) =>
            frozen("{server} joins during a partition, and is alone")
            message("{server} joins during a partition, so it is isolated"),
        ServiceJoinsPartition(service: String) =>
            frozen("{service} starts during a partition, so its servers are cut off from all other servers"),
        NoPendingCrash(server: NodeName) => frozen("no crash of {} is pending", server.in_words()),
        PauseOfDead(server: NodeName) => frozen("{} is dead: it cannot be paused", server.in_words()),
        AlreadyPaused(server: NodeName) => frozen("{} is already paused", server.in_words()),
        NotPaused(server: NodeName) =>
            frozen("{} is not paused", server.in_words())
            message("cannot resume {}: it is not paused", server.in_words()),
        AlreadyExited(server: NodeName) =>
            frozen("{} has already ended", server.in_words())
            message("{} has already exited", server.in_words()),
        StopOfPaused(server: NodeName) =>
            frozen("{} is paused, and cannot end; `resume` it first", server.in_words())
            message("{} is paused and cannot exit; `resume` it first", server.in_words()),
        StopWithoutNetwork(server: NodeName) =>
            frozen("{} has no network of its own: `kill` ends it", server.in_words())
            message("`stop` requires `network=ip`; use `kill` to terminate {}", server.in_words()),
        ExecWithoutNetwork(node: NodeName) =>
            frozen("{} has no network of its own; write `run \"…\" network=ip` before it starts", node.in_words())
            message("{} has no IP network; add `run \"…\" network=ip` before it starts", node.in_words()),
        InputUnread(node: NodeName, limit: Span) =>
            frozen("{node} did not read the line within {limit}; the line stays queued"),
        InputForPaused(node: NodeName) =>
            frozen("cannot type at {node}: it is paused")
            message("cannot type at {node}: it is paused; `resume` it first"),
        InputForExited(node: NodeName) => frozen("cannot type at {node}: its program is not running"),
        SwitchToRealTime(node: NodeName) =>
            frozen("the program of {node} does not accept `lockstep`: from here on the run goes by the wall clock")
            message("the program of {node} does not support `lockstep`; the run continues in real time"),
        ClockInRealTime(node: NodeName) =>
            frozen("`clock` did nothing: {node} runs in real time, and reads the clock of the host")
            message("`clock` had no effect: {node} runs in real time and reads the host's clock"),
        DateIgnored(server: NodeName) =>
            frozen("`date` has no effect on {server}, which does not run under the supervisor in virtual time"),
        DiskModelIgnored(server: NodeName) =>
            frozen("`disk=` has no effect on {server}, which does not run under the supervisor in virtual time"),
        NoDiskCalls(server: NodeName) =>
            frozen("{server} has changed nothing in its data directory, so `crash` can lose nothing")
            message("{server} has changed nothing in its data directory, so `crash` can lose nothing; other files survive"),
        CallPassed(server: NodeName, call: u64) =>
            frozen("call {call} of {server} had passed, so the crash came later")
            message("call {call} of {server} had passed, so the crash came later; calls are numbered across restarts"),
        CallNotReached(server: NodeName, calls: u64) =>
            frozen("{server} has made only {calls} disk calls, so it crashes here"),
        DiskExit(node: NodeName, cause: DiskExitCause) =>
            frozen("{} ended by itself, {}", node.in_words(), cause.frozen())
            message("{} exited {cause}", node.in_words()),
        WriteLost(node: NodeName, write: UnreportedWrite) =>
            frozen("{} had written {}, and never told its disk: lost", node.in_words(), write.frozen())
            message("{} lost {write}, which it wrote but never reported to `disk`", node.in_words()),

        // The state of servers.
        StateNotShown(server: NodeName, part: String) =>
            frozen("{} shows no {part}", server.in_words())
            message("{} does not report its {part}", server.in_words()),
        StateOfPaused(server: NodeName) =>
            frozen("{} is paused, and prints nothing", server.in_words())
            message("{} is paused, so its state cannot be printed", server.in_words()),
        StateOfDead(server: NodeName) =>
            frozen("{} is dead, and prints nothing", server.in_words())
            message("{} is dead, so its state cannot be printed", server.in_words()),
        EmptySnapshot => frozen("there is no server: the snapshot is empty"),

        // Consensus and roles.
        MajorityJoinsLater(count: usize, later: String) =>
            frozen("of {count} members these join only later: {later}; nothing is decided before a majority is there")
            message("nothing can be committed until a majority of the {count} members has joined; missing: {later}"),
        NomineeDead(server: NodeName) =>
            frozen("{} is dead, and leads nobody", server.in_words())
            message("{} is dead and cannot become leader", server.in_words()),
        NomineeIsLearner(server: NodeName) =>
            frozen("{} is a learner since it lost its disk, and never leads", server.in_words())
            message("{} cannot become leader: it is a learner because it lost its disk", server.in_words()),
        RoleNotReported(server: NodeName) =>
            frozen("{} tells no part that it plays", server.in_words())
            message("{} does not report a role", server.in_words()),
        RoleOfDead(server: NodeName) =>
            frozen("{} is dead, and plays no part", server.in_words())
            message("{} is dead and has no role", server.in_words()),
        RoleWithoutLeader(role: &'static str) =>
            frozen("`{role}` names no server: nobody leads now; `wait 1s` or an operation first lets one be elected")
            message("`{role}` matches no server: there is no leader"),
        NoFirstElection(role: &'static str, limit: Span) =>
            frozen("`{role}` matches no server: no leader was elected within {limit}"),
        EmptyRole(role: String) =>
            frozen("`{role}` names no server here")
            message("`{role}` matches no server that this command applies to"),
        IncompleteRole(role: &'static str, wanted: usize, found: usize) =>
            frozen("`{role}` is {wanted} servers, and only {found} can be taken here")
            message("`{role}` means {wanted} servers, but this command applies to only {found}"),
        AgreementUnknown =>
            frozen(
                "all: your servers do not say how they agree, so they are not asked for what takes consensus, such as \
                 `verify linearizable`; `run \"…\" agreement consensus` says so"
            )
            message(
                "all: skipped the checks that require consensus, such as `verify linearizable`, because your servers \
                 declare no consistency model; declare it with `run \"…\" agreement consensus`"
            ),

        // Clients and their operations.
        ClientIdInUse(client: NodeName) =>
            frozen("{} asks for a workload or `call` already; choose another number", client.in_words())
            message("{} is already used by a workload or `call`; choose another id", client.in_words()),
        AlreadyJoined(client: NodeName, server: NodeName) =>
            frozen("{} is already joined to {}", client.in_words(), server.in_words())
            message("{} is already connected to {}", client.in_words(), server.in_words()),
        JoinOfDead(client: NodeName, server: NodeName) =>
            frozen("{} is dead: {} is not joined to it", server.in_words(), client.in_words())
            message("{} is dead, so {} was not connected to it", server.in_words(), client.in_words()),
        FirstChoiceDead(client: NodeName, server: NodeName) =>
            frozen("{} is dead: {} goes on to the others when it does not answer", server.in_words(), client.in_words())
            message("{} is dead; {} will fail over to the other servers", server.in_words(), client.in_words()),
        NothingToLeave(client: NodeName) =>
            frozen("{} has no server that it could leave", client.in_words())
            message("{} is not connected to any server", client.in_words()),
        WriteFailed(command: String, reason: String) =>
            frozen("{command}: {reason}; it was not taken")
            message("`{command}` was not applied: {}", reason_in_words(reason)),
        WriteFailedWithCode(command: String, code: String) =>
            frozen("{command}: the server answered {code}; it was not taken")
            message("`{command}` was not applied: the server returned {code}"),
        // The frozen text is that of a definite error.
        WriteFailedIndefinitely(command: String, reason: String, code: String) =>
            frozen("{command}: {reason}; it was not taken")
            message("`{command}` may or may not have been applied: the error was {code} ({reason})"),
        WriteTimedOut(command: String, reason: String) =>
            frozen("{command}: {reason}; it may or may not have been taken")
            message("`{command}` may or may not have been applied: {}", reason_in_words(reason)),
        WriteTimedOutWithCode(command: String, code: String) =>
            frozen("{command}: the server answered {code}; it may or may not have been taken")
            message("`{command}` may or may not have been applied: the server returned {code}"),
        NotStarted(name: String) =>
            frozen("`{name}` has not begun: there is nothing to wait for")
            message("`{name}` has not started: there is nothing to wait for"),
        ResultNotAwaited(name: String) =>
            frozen("nobody awaited `{name}`: its answer is not printed")
            message("the `async` operation named `{name}` was never awaited, so its result is not printed"),
        OutputNotAwaited(name: String, node: NodeName) =>
            frozen("nobody awaited `{name}`: what it has printed at {node} is not shown")
            message("the `async` command named `{name}` was never awaited, so its output from {node} is not shown"),
        NoResponse(server: NodeName, request: String) =>
            frozen("{server} does not answer `{request}`")
            message("{server} did not respond to `{request}`"),
        RepeatedElements(server: NodeName, elements: String) =>
            frozen("{server} names more than once: {elements}")
            message("{server} returned duplicate elements: {elements}"),

        // Links.
        ConnectionOfDead(server: NodeName) => frozen("{} is dead: only the link is changed", server.in_words()),
        LinksOfDead(server: NodeName) =>
            frozen(
                "{} is dead, and only its links are changed; `restart {}` brings it back",
                server.in_words(),
                server.id()
            )
            message("{} is dead, so only its links are changed; `restart {server}` restarts it", server.in_words()),
        NotConnected(one: NodeName, other: NodeName) =>
            frozen("{} and {} are not connected", one.in_words(), other.in_words()),
        AlreadyConnected(one: NodeName, other: NodeName) =>
            frozen("{} and {} are already connected", one.in_words(), other.in_words()),
        NothingToReset => frozen("`reset` had no effect: there is no open TCP connection between these nodes"),
        NoSuchLink =>
            frozen("there is no such link: nothing is done")
            message("there is no such link, so the command has no effect"),
        LinkUnchanged(one: NodeName, other: NodeName, state: UnchangedLink) =>
            frozen("the link between {} and {} is {}", one.in_words(), other.in_words(), state.frozen())
            message("the link between {} and {} {state}", one.in_words(), other.in_words()),
        LinksUnchanged(state: UnchangedLink) =>
            frozen("every link that is named is {}", state.frozen())
            message("each of the selected links {state}"),
        AlreadyIsolated(nodes: Vec<NodeName>) =>
            frozen("{} has no link that is open", listed(nodes.iter().map(|node| node.in_words())))
            message("already isolated: {}", listed(nodes.iter().map(|node| node.in_words()))),
        PartitionWithoutServers =>
            frozen("there is no server: nothing is done")
            message("there are no servers to partition"),
        PartitionCutsNothing =>
            frozen("no link is cut: there is nobody to part")
            message("the partition cuts no link: all nodes are on the same side"),
        InNoGroup(servers: Vec<NodeName>) =>
            frozen(
                "{} in no group, and so alone: {}",
                if servers.len() == 1 { "a server is" } else { "servers are" },
                listed(servers)
            )
            message("servers that are in no group are isolated: {}", listed(servers)),

        // Faults and conditions without an effect.
        Unused(command: String, reason: NoEffect) =>
            frozen("`{command}` did nothing: {}", reason.frozen())
            message("`{command}` had no effect: {reason}"),
        AtNode(warning: Box<RunWarning>, node: NodeName) =>
            frozen("{} ({})", warning.frozen(), node.in_words())
            message("{}", at_node(warning, *node)),

        // The run itself.
        Cancelled(at: Time) =>
            frozen("ended by Ctrl-C at {at} s; the cluster stays")
            message("interrupted by Ctrl-C at {at} s; the cluster keeps running"),
        // A run with this warning does not pass, so no golden file has the reason, and its wording is free.
        Undecided(kind: GapKind, reason: String) => frozen("{reason}"),
    }
}

impl RunWarning {
    /// Returns whether the command did all that the script asks for, so that a pass means no less because of this.
    #[must_use]
    pub fn is_advice(&self) -> bool {
        matches!(
            self,
            Self::JoinsPartition(..)
                | Self::ServiceJoinsPartition(..)
                | Self::InNoGroup(..)
                | Self::DiskExit(..)
                | Self::MajorityJoinsLater(..)
                | Self::FirstChoiceDead(..)
                | Self::AlreadyJoined(..)
                | Self::AlreadyConnected(..)
                | Self::ConnectionOfDead(..)
                | Self::LinksOfDead(..)
        )
    }

    /// Returns what the warning says was not tested.
    #[must_use]
    pub fn gap_kind(&self) -> GapKind {
        match self {
            Self::Undecided(kind, _) => *kind,
            Self::AtNode(warning, _) => warning.gap_kind(),
            Self::SwitchToRealTime(..) => GapKind::HostFallback,
            Self::StateNotShown(..)
            | Self::StateOfPaused(..)
            | Self::StateOfDead(..)
            | Self::EmptySnapshot
            | Self::RoleNotReported(..)
            | Self::RoleOfDead(..)
            | Self::AgreementUnknown
            | Self::NotStarted(..)
            | Self::ResultNotAwaited(..)
            | Self::OutputNotAwaited(..) => GapKind::NoEvidence,
            Self::JoinsPartition(..)
            | Self::ServiceJoinsPartition(..)
            | Self::InputUnread(..)
            | Self::DiskExit(..)
            | Self::WriteLost(..)
            | Self::MajorityJoinsLater(..)
            | Self::FirstChoiceDead(..)
            | Self::WriteFailed(..)
            | Self::WriteFailedWithCode(..)
            | Self::WriteFailedIndefinitely(..)
            | Self::WriteTimedOut(..)
            | Self::WriteTimedOutWithCode(..)
            | Self::NoResponse(..)
            | Self::RepeatedElements(..)
            | Self::InNoGroup(..)
            | Self::Cancelled(..)
            | Self::ConnectionOfDead(..)
            | Self::LinksOfDead(..) => GapKind::Other,
            // The rest say that a command did not do what it asks for.
            _ => GapKind::NoEffect,
        }
    }
}

/// Returns the message for the text of an error response. The texts of the built-in clients are frozen, so they are
/// reworded here. Any other text is quoted.
fn reason_in_words(text: &str) -> String {
    let timeout = text.strip_prefix("no server has answered in time, ");
    if let Some(last) = timeout.and_then(|rest| rest.strip_suffix("; the client goes on asking")) {
        return match last.strip_prefix("the last one asked is ") {
            Some(server) => format!("no server responded in time; the client last tried {server} and keeps retrying"),
            None => "no server responded in time, and the client is no longer connected to any server".to_owned(),
        };
    }
    match text.strip_suffix(" did not answer") {
        Some(server) if server.parse::<NodeName>().is_ok() => format!("{server} did not respond"),
        _ if text == "the client has no server" => "the client is not connected to any server".to_owned(),
        _ => format!("the error was \"{text}\""),
    }
}

/// Returns the message of a warning about one node.
fn at_node(warning: &RunWarning, node: NodeName) -> String {
    if let RunWarning::Unused(command, reason) = warning {
        format!("`{command}` had no effect on {node}: {reason}")
    } else {
        format!("{warning} (on {node})")
    }
}

two_texts! {
    /// Why a fault or a `when` had no effect.
    NoEffect {
        // `kind` is empty, or a message type followed by a space.
        NoMessage(kind: String) =>
            frozen("no {kind}message came to it while it was in force")
            message("no {kind}message was sent over the selected links while the fault was active"),
        OneMessageSpared(kind: String) =>
            frozen("it did not take the one {kind}message that came to it")
            message("the fault did not affect the only {kind}message on the selected links"),
        MessagesSpared(kind: String, count: u64) =>
            frozen("it took none of the {count} {kind}messages that came to it")
            message("the fault affected none of the {count} {kind}messages on the selected links"),
        ClockUnread =>
            frozen("no step and no timer went by the clock")
            message("no step or timer used the clock"),
        ClockUnchanged =>
            frozen("the clock was so already, and does not go back beyond 0")
            message("the clock already had this setting, or cannot go below 0"),
        NoSyncSkipped =>
            frozen("no sync was left undone")
            message("no sync was skipped"),
        NoSyncDelayed =>
            frozen("no sync was slowed down")
            message("no sync was delayed"),
        NoPowerFailure =>
            frozen("the power did not fail")
            message("there was no power failure"),
        AllSynced => frozen("everything was synced when the power failed"),
        NoExitOnFullDisk =>
            frozen("the server did not end by it")
            message("the full disk did not make the server exit"),
        NoCallFailed => frozen("no call failed"),
        NoFileWithByte(pattern: String) => frozen("no file that matches `{pattern}` has a byte at that offset"),
        TooFewCalls(node: NodeName) => frozen("{} never reached that number of disk calls", node.in_words()),
        NoDiskFault =>
            frozen("the disk has no fault that it lifts")
            message("the disk has no fault to clear"),
        NoSuchByte =>
            frozen("the file `log` has no byte there")
            message("the offset is past the end of the file `log`"),
        EmptyDisk =>
            frozen("there was nothing on the disk")
            message("the disk was already empty"),
        CrashCancelled(node: NodeName) =>
            frozen("`verify` called it off ({})", node.in_words())
            message("`verify` cancelled it ({})", node.in_words()),
        CrashReplaced =>
            frozen("another order took its place before it came")
            message("a later `crash` replaced it before it was triggered"),
        TooFewOutputs(node: NodeName) =>
            frozen("{} put out fewer outputs", node.in_words())
            message("{} never reached that number of outputs", node.in_words()),
        NotSent(node: NodeName, kind: String) =>
            frozen("{} sent no {kind} to anybody", node.in_words())
            message("{} sent no {kind} message", node.in_words()),
        NotSentTo(node: NodeName, kind: String, to: NodeName) =>
            frozen("{} sent no {kind} to {to}", node.in_words())
            message("{} sent no {kind} message to {to}", node.in_words()),
        IdleWhilePaused(node: NodeName) =>
            frozen("nobody wanted anything of {}", node.in_words())
            message("{} had no input while it was paused", node.in_words()),
        NeverTrue(condition: String) =>
            frozen("`{condition}` was never true")
            message("the awaited event (`{condition}`) never occurred"),
    }
}

two_texts! {
    /// The state of a link that a command has left as it was.
    UnchangedLink {
        Cut => frozen("already cut") message("is already cut"),
        NotCut => frozen("not cut") message("is not cut"),
        Held => frozen("already held") message("is already held"),
        NotHeld => frozen("not held") message("is not held"),
        NotHeldByType =>
            frozen("not held for these messages alone; `release` without a type lets go all")
            message("has no hold for just this message type; `release` without a type releases all messages"),
        Same => frozen("as it was") message("is unchanged"),
        WithoutRate => frozen("without a rate") message("has no rate limit"),
        // `kind` is empty, or ` for ` and a message type.
        WithoutFault(fault: String, kind: String) => frozen("without {fault}{kind}") message("has no {fault}{kind}"),
    }
}

two_texts! {
    /// The disk fault that has made a node exit.
    DiskExitCause {
        Full => frozen("because its disk is full"),
        Failed => frozen("because of an I/O error"),
        Contents => frozen("because of what is on its disk") message("because of the contents of its disk"),
    }
}

two_texts! {
    /// Data that a node has written, and has not reported.
    UnreportedWrite {
        Tail(bytes: u64, file: String) => frozen("{bytes} bytes at the end of its file `{file}`"),
        File(name: String) => frozen("the file `{}`", name.escape_debug()),
    }
}
