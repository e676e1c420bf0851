//! The gaps and notes that commands report.

use super::separated;
use crate::base::{NodeName, Span, Time, listed};

findings! {
    /// What a command has not done as the script asks, or a result that needs a word.
    RunWarning {
        // Fault periods.
        FaultPeriodOpen => [] ("a fault period is already open; close it with `nemesis end`"),
        NoFaultPeriod => [] ("no fault period is open; open one with `nemesis begin`"),

        // Servers.
        Dead(node: NodeName) => [node] ("{} is dead", node.in_words()),
        AlreadyDead(server: NodeName) => [server] ("{} is already dead", server.in_words()),
        AlreadyRunning(server: NodeName) => [server] ("{} is already running", server.in_words()),
        StillAlive(server: NodeName) => [server] ("{} is alive; `kill` or `crash` it first", server.in_words()),
        JoinsPartition(server: NodeName) => [server] ("{server} joins during a partition, so it is isolated"),
        ServiceJoinsPartition(service: String) => [service]
            ("{service} starts during a partition, so its servers are cut off from all other servers"),
        NoPendingCrash(server: NodeName) => [server] ("no crash of {} is pending", server.in_words()),
        PauseOfDead(server: NodeName) => [server] ("{} is dead: it cannot be paused", server.in_words()),
        AlreadyPaused(server: NodeName) => [server] ("{} is already paused", server.in_words()),
        NotPaused(server: NodeName) => [server] ("cannot resume {}: it is not paused", server.in_words()),
        AlreadyExited(server: NodeName) => [server] ("{} has already exited", server.in_words()),
        StopOfPaused(server: NodeName) => [server]
            ("{} is paused and cannot exit; `resume` it first", server.in_words()),
        StopWithoutNetwork(server: NodeName) => [server]
            ("`stop` requires `network=ip`; use `kill` to terminate {}", server.in_words()),
        ExecWithoutNetwork(node: NodeName) => [node]
            ("{} has no IP network; add `run \"…\" network=ip` before it starts", node.in_words()),
        InputUnread(node: NodeName, limit: Span) => [node]
            ("{node} did not read the line within {limit}; the line stays queued"),
        InputForPaused(node: NodeName) => [node] ("cannot type at {node}: it is paused; `resume` it first"),
        InputForExited(node: NodeName) => [node] ("cannot type at {node}: its program is not running"),
        SwitchToRealTime(node: NodeName) => [node]
            ("the program of {node} does not support `lockstep`; the run continues in real time"),
        ClockInRealTime(node: NodeName) => [node]
            ("`clock` had no effect: {node} runs in real time and reads the host's clock"),
        DateIgnored(server: NodeName) => [server]
            ("`date` has no effect on {server}, which does not run under the supervisor in virtual time"),
        DiskModelIgnored(server: NodeName) => [server]
            ("`disk=` has no effect on {server}, which does not run under the supervisor in virtual time"),
        NoDiskCalls(server: NodeName) => [server]
            ("{server} has changed nothing in its data directory, so `crash` can lose nothing; other files survive"),
        CallPassed(server: NodeName, call: u64) => [server, call]
            ("call {call} of {server} had passed, so the crash came later; calls are numbered across restarts"),
        CallNotReached(server: NodeName, calls: u64) => [server]
            ("{server} has made only {calls} disk calls, so it crashes here"),
        DiskExit(node: NodeName, cause: DiskExitCause) => [node] ("{} exited {cause}", node.in_words()),
        WriteLost(node: NodeName, write: UnreportedWrite) => [node]
            ("{} lost {write}, which it wrote but never reported to `disk`", node.in_words()),

        // The state of servers.
        StateNotShown(server: NodeName, part: String) => [server, part]
            ("{} does not report its {part}", server.in_words()),
        StateOfPaused(server: NodeName) => [server]
            ("{} is paused, so its state cannot be printed", server.in_words()),
        StateOfDead(server: NodeName) => [server] ("{} is dead, so its state cannot be printed", server.in_words()),
        SnapshotWithoutServers => [] ("there is no server: the snapshot is empty"),

        // Consensus and roles.
        MajorityJoinsLater(count: usize, later: String) => []
            ("nothing can be committed until a majority of the {count} members has joined; missing: {later}"),
        NomineeDead(server: NodeName) => [server] ("{} is dead and cannot become leader", server.in_words()),
        NomineeIsLearner(server: NodeName) => [server]
            ("{} cannot become leader: it is a learner because it lost its disk", server.in_words()),
        RoleNotReported(server: NodeName) => [server] ("{} does not report a role", server.in_words()),
        RoleOfDead(server: NodeName) => [server] ("{} is dead and has no role", server.in_words()),
        RoleWithoutLeader(role: &'static str) => [role] ("`{role}` matches no server: there is no leader"),
        NoFirstElection(role: &'static str, limit: Span) => [role]
            ("`{role}` matches no server: no leader was elected within {limit}"),
        RoleAlreadyDone(role: String) => [role] ("`{role}` matches no server that this command would change"),
        EmptyRole(role: String) => [role] ("`{role}` matches no server that this command applies to"),
        IncompleteRole(role: &'static str, wanted: usize, found: usize) => [role]
            ("`{role}` means {wanted} servers, but this command applies to only {found}"),
        AgreementUnknown => [] (
                "all: skipped the checks that require consensus, such as `verify linearizable`, because your servers \
                 declare no consistency model; declare it with `run \"…\" agreement consensus`"
            ),

        // Clients and their operations.
        ClientIdInUse(client: NodeName) => [client]
            ("{} is already used by a workload or `call`; choose another id", client.in_words()),
        AlreadyJoined(client: NodeName, server: NodeName) => [client, server]
            ("{} is already connected to {}", client.in_words(), server.in_words()),
        JoinOfDead(client: NodeName, server: NodeName) => [client, server]
            ("{} is dead, so {} was not connected to it", server.in_words(), client.in_words()),
        FirstChoiceDead(client: NodeName, server: NodeName) => [client, server]
            ("{} is dead; {} will fail over to the other servers", server.in_words(), client.in_words()),
        NothingToLeave(client: NodeName) => [client] ("{} is not connected to any server", client.in_words()),
        WriteFailed(command: String, reason: String) => [command] ("`{command}` was not applied: {reason}"),
        WriteUncertain(command: String, reason: String) => [command]
            ("`{command}` may or may not have been applied: {reason}"),
        NotStarted(name: String) => [name] ("`{name}` has not started: there is nothing to wait for"),
        ResultNotAwaited(name: String) => [name]
            ("the `async` operation named `{name}` was never awaited, so its result is not printed"),
        OutputNotAwaited(name: String, node: NodeName) => [name, node]
            ("the `async` command named `{name}` was never awaited, so its output from {node} is not shown"),
        NoResponse(server: NodeName, request: String) => [server, request] ("{server} did not respond to `{request}`"),
        RepeatedElements(server: NodeName, elements: String) => [server]
            ("{server} returned duplicate elements: {elements}"),

        // Links.
        ConnectionOfDead(server: NodeName) => [server] ("{} is dead: only the link is changed", server.in_words()),
        LinksOfDead(server: NodeName) => [server]
            ("{} is dead, so only its links are changed; `restart {server}` restarts it", server.in_words()),
        NotConnected(one: NodeName, other: NodeName) => [one, other]
            ("{} and {} are not connected", one.in_words(), other.in_words()),
        AlreadyConnected(one: NodeName, other: NodeName) => [one, other]
            ("{} and {} are already connected", one.in_words(), other.in_words()),
        NothingToReset => [] ("`reset` had no effect: there is no open TCP connection between these nodes"),
        NoSuchLink => [] ("there is no such link, so the command has no effect"),
        LinkUnchanged(one: NodeName, other: NodeName, state: UnchangedLink) => [one, other]
            ("the link between {} and {} {state}", one.in_words(), other.in_words()),
        LinksUnchanged(state: UnchangedLink) => [] ("each of the selected links {state}"),
        AlreadyIsolated(nodes: Vec<NodeName>) => [separated(nodes, ",")]
            ("already isolated: {}", listed(nodes.iter().map(|node| node.in_words()))),
        PartitionWithoutServers => [] ("there are no servers to partition"),
        PartitionCutsNothing => [] ("the partition cuts no link: all nodes are on the same side"),
        InNoGroup(servers: Vec<NodeName>) => [separated(servers, ",")]
            ("servers that are in no group are isolated: {}", listed(servers)),

        // The run itself.
        Cancelled(at: Time) => [] ("interrupted by Ctrl-C at {at} s; the cluster keeps running"),
    }
}

findings! {
    /// Why a fault or a `when` had no effect.
    NoEffect {
        NoMessage => [] ("no message was sent over the selected links while the fault was active"),
        TypeNeverSent(kind: String) => [kind]
            ("no {kind} message was sent over the selected links while the fault was active"),
        // `messages` counts them: `3 write messages`.
        MessagesSpared(messages: String) => [] ("the fault spared the {messages} on the selected links"),
        ClockUnread => [] ("no step or timer used the clock"),
        ClockUnchanged => [] ("the clock already had this setting, or cannot go below 0"),
        NoSyncSkipped => [] ("no sync was skipped"),
        NoSyncDelayed => [] ("no sync was delayed"),
        NoCallDelayed => [] ("no such call was delayed"),
        NoLookup => [] ("the node looked up no name"),
        NoLongerFile(pattern: String) => [pattern] ("no file that matches `{pattern}` is longer than that"),
        NoPowerFailure => [] ("there was no power failure"),
        AllSynced => [] ("everything was synced when the power failed"),
        NoExitOnFullDisk => [] ("the full disk did not make the server exit"),
        NoCallFailed => [] ("no call failed"),
        NoFileWithByte(pattern: String) => [pattern] ("no file that matches `{pattern}` has a byte at that offset"),
        TooFewCalls(node: NodeName) => [node] ("{} never reached that number of disk calls", node.in_words()),
        NoDiskFault => [] ("the disk has no fault to clear"),
        NoSuchByte => [] ("the offset is past the end of the file `log`"),
        EmptyDisk => [] ("the disk was already empty"),
        CrashCancelled(node: NodeName) => [node] ("`verify` cancelled it ({})", node.in_words()),
        CrashReplaced => [] ("a later `crash` replaced it before it was triggered"),
        TooFewOutputs(node: NodeName) => [node] ("{} never reached that number of outputs", node.in_words()),
        NotSent(node: NodeName, kind: String, to: Option<NodeName>) => [node, kind]
            ("{} sent no {kind} message{}", node.in_words(), to.map(|to| format!(" to {to}")).unwrap_or_default()),
        IdleWhilePaused(node: NodeName) => [node] ("{} had no input while it was paused", node.in_words()),
        NeverTrue(condition: String) => [] ("the awaited event (`{condition}`) never occurred"),
    }
}

messages! {
    /// The state of a link that a command has left as it was.
    UnchangedLink {
        Cut => ("is already cut"),
        NotCut => ("is not cut"),
        Held => ("is already held"),
        NotHeld => ("is not held"),
        NotHeldByType => ("has no hold for just this message type; `release` without a type releases all messages"),
        Same => ("is unchanged"),
        WithoutRate => ("has no rate limit"),
        // `kind` is empty, or ` for ` and a message type.
        WithoutFault(fault: String, kind: String) => ("has no {fault}{kind}"),
    }
}

messages! {
    /// The disk fault that has made a node exit.
    DiskExitCause {
        Full => ("because its disk is full"),
        Failed => ("because of an I/O error"),
        Contents => ("because of the contents of its disk"),
    }
}

messages! {
    /// Data that a node has written, and has not reported.
    UnreportedWrite {
        Tail(bytes: u64, file: String) => ("{bytes} bytes at the end of its file `{file}`"),
        File(name: String) => ("the file `{}`", name.escape_debug()),
    }
}
