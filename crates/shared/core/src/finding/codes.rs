//! The table of all codes of findings, with the class of each.
//!
//! Golden files and the IDs of failures contain the names, so a name stays as long as its meaning does. The manual's list
//! of findings is made from this table, with the comments as its descriptions.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{FindingClass, GapKind};

/// What decides whether a run has a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FindingSource {
    /// The script and the steps of the nodes. The finding is an event, and appears in transcripts.
    Script,
    /// Also the host, a log, or the options of a tool. The finding is in no transcript and no trace hash.
    Host,
}

/// The row of a code.
#[derive(Clone, Copy, Debug)]
pub struct CodeInfo {
    /// The name in transcripts and reports.
    pub name: &'static str,
    /// What has happened, in one sentence.
    pub description: &'static str,
    /// What that means for the verdict.
    pub class: FindingClass,
    /// The group of the code in JSON reports.
    pub kind: GapKind,
    /// Whether the finding may depend on the host.
    pub source: FindingSource,
}

macro_rules! codes {
    ($($class:ident, $kind:ident, $source:ident { $(#[doc = $doc:literal] $variant:ident = $name:literal,)* })*) => {
        /// What a finding is about.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Code {
            /// A finding that another release has saved.
            #[default]
            Unknown,
            $($(#[doc = $doc] $variant,)*)*
        }

        impl Code {
            /// All codes that this release reports, in the order of the table.
            pub const ALL: &[Self] = &[$($(Self::$variant,)*)*];

            /// Returns the row of the code.
            #[doc(hidden)]
            #[must_use]
            pub const fn info(self) -> &'static CodeInfo {
                match self {
                    Self::Unknown => &UNKNOWN,
                    $($(Self::$variant => const {
                        &CodeInfo {
                            name: $name,
                            description: $doc.trim_ascii_start(),
                            class: FindingClass::$class,
                            kind: GapKind::$kind,
                            source: FindingSource::$source,
                        }
                    },)*)*
                }
            }
        }
    };
}

const UNKNOWN: CodeInfo = CodeInfo {
    name: "unknown",
    description: "A finding that another release has saved.",
    class: FindingClass::Note,
    kind: GapKind::Other,
    source: FindingSource::Host,
};

impl Code {
    /// Returns the name in transcripts and reports, such as `already-paused`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.info().name
    }

    /// Returns whether this failure shows only that servers do not serve.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_lack_of_service(self) -> bool {
        let is_of_start = matches!(self, Self::NotReady | Self::InitUnanswered | Self::StartUnanswered);
        let is_of_service = matches!(
            self,
            Self::NoService
                | Self::ActionFailed
                | Self::Unhealthy
                | Self::Available
                | Self::Progress
                | Self::DumpFailed
                | Self::NoFinalResponse
                | Self::NoServerAvailable
                | Self::RequestsRejected
                | Self::RequestsUnanswered
                | Self::StoppedResponding
        );
        let is_of_command =
            matches!(self, Self::UnmetRequirement | Self::DidNotSucceed | Self::ExecAtDead | Self::ExecTimedOut);
        is_of_start || is_of_service || is_of_command
    }

    /// Returns whether this failure may show wrong data as well as servers that do not serve.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_ambiguous(self) -> bool {
        matches!(self, Self::Unexpected | Self::ExecFailed | Self::NotConverged)
    }

    /// Returns the code with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.name() == name)
    }
}

impl Serialize for Code {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for Code {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self::named(&String::deserialize(deserializer)?).unwrap_or_default())
    }
}

codes! {
    Failure, Other, Script {
        /// No order of the operations explains their responses and respects real time.
        Linearizable = "linearizable",
        /// No order of the writes respects real time, and explains what they and stale reads have found.
        Ordered = "ordered",
        /// No order of the operations explains their responses and keeps each client's own order.
        Sequential = "sequential",
        /// A client has lost one of the session guarantees.
        Sessions = "sessions",
        /// Two servers were leader in one term.
        Leaders = "leaders",
        /// The counts of sent, delivered and lost messages do not add up.
        Messages = "messages",
        /// An acknowledged write is lost.
        Durable = "durable",
        /// A blockchain is broken, or two have forked.
        Chains = "chains",
        /// A healthy majority has not served a client.
        Available = "available",
        /// Connected servers keep different states.
        Converged = "converged",
        /// A client could not write and read after all faults were cleared.
        Progress = "progress",
        /// The check of a workload has failed in a way that has no code of its own.
        InvalidWorkload = "invalid-workload",
        /// The final reads of a workload lack an acknowledged write.
        LostWrite = "lost-write",
        /// The final reads of a workload show another value than was written.
        WrongValue = "wrong-value",
        /// A server has echoed something other than what it was sent.
        WrongEcho = "wrong-echo",
        /// A counter ends with a value that the additions cannot give.
        WrongSum = "wrong-sum",
        /// An ID was generated twice.
        DuplicateId = "duplicate-id",
        /// A final read lacks an element that was added.
        LostElement = "lost-element",
        /// A read has an element that nobody has added.
        UnexpectedElement = "unexpected-element",
        /// No order of a workload's operations on one key explains their responses.
        KeyNotLinearizable = "key-not-linearizable",
        /// No poll has returned any of the acknowledged messages.
        NothingPolled = "nothing-polled",
        /// An offset of a log has two messages.
        ConflictingMessages = "conflicting-messages",
        /// A message has two offsets in its log.
        DuplicateMessage = "duplicate-message",
        /// Polls have read past a message that none of them has returned.
        SkippedOffset = "skipped-offset",
        /// The final polls lack a message.
        LostOffset = "lost-offset",
        /// A poll has returned an earlier offset than it should.
        PollGoesBack = "poll-goes-back",
        /// A poll has left out a message.
        PollSkips = "poll-skips",
        /// A client's message has got an earlier offset than its previous one.
        SendGoesBack = "send-goes-back",
        /// A poll has returned a message that was rejected.
        RejectedMessagePolled = "rejected-message-polled",
        /// Transactions show an anomaly that their isolation level forbids.
        TransactionAnomaly = "transaction-anomaly",
        /// No server was available for the requests of a workload.
        NoServerAvailable = "no-server-available",
        /// No request of one kind has succeeded, and some were rejected.
        RequestsRejected = "requests-rejected",
        /// No request of one kind has got a response.
        RequestsUnanswered = "requests-unanswered",
        /// No server has responded to a final read.
        NoFinalResponse = "no-final-response",
        /// A server has stopped responding to a workload, and no fault explains it.
        StoppedResponding = "stopped-responding",
        /// A response does not fit its request.
        WrongResponse = "wrong-response",
        /// The servers have not served a workload in time.
        NoService = "no-service",
        /// An action, such as `add` or `remove`, has not succeeded in time although no fault was active.
        ActionFailed = "action-failed",
        /// The driver of a client has exited.
        DriverExited = "driver-exited",
        /// `stabilize` has reached its time limit.
        NotConverged = "not-converged",
        /// A blockchain that a command has read is broken.
        BrokenChain = "broken-chain",
        /// A server could not show its state.
        DumpFailed = "dump-failed",
        /// A snapshot asks for hashes of servers without a blockchain.
        NoBlockchain = "no-blockchain",
        /// The disk of a server cannot be simulated.
        WritesNotReported = "writes-not-reported",
        /// A disk fault needs a program under the supervisor.
        OnlyForSupervised = "only-for-supervised",
        /// A crash after some outputs needs the node protocol.
        OutputsNotKnown = "outputs-not-known",
        /// `flip` names no file.
        FlipWithoutFile = "flip-without-file",
        /// A server has not responded to `init` in time.
        InitUnanswered = "init-unanswered",
        /// A program has not become ready in time.
        NotReady = "not-ready",
        /// A program has exited although the script did not end it.
        UnexpectedExit = "unexpected-exit",
        /// A program with a restart policy keeps exiting without a fault.
        CrashLoop = "crash-loop",
        /// A health check has not passed in time.
        Unhealthy = "unhealthy",
        /// The command that forms the cluster has not succeeded in time.
        SetupFailed = "setup-failed",
        /// A program has not responded to a `console start` line.
        StartUnanswered = "start-unanswered",
        /// A part of a system does not work without faults.
        CheckupFailed = "checkup-failed",
        /// A program has exited after a typed line.
        ExitAfterInput = "exit-after-input",
        /// An assertion in a program has failed.
        AssertionFailed = "assertion-failed",
        /// A node has no console to type at.
        NoConsole = "no-console",
        /// A process of a server has died of its own crash signal.
        ProgramCrashed = "program-crashed",
        /// A program has not exited in time after `stop`.
        StopTimedOut = "stop-timed-out",
        /// A command was to run on a dead node.
        ExecAtDead = "exec-at-dead",
        /// A command has exited with a code other than 0.
        ExecFailed = "exec-failed",
        /// A command has not finished in time.
        ExecTimedOut = "exec-timed-out",
        /// The node of a command has died.
        ExecNodeDied = "exec-node-died",
        /// A test under `drive` has sent an invalid order.
        InvalidOrder = "invalid-order",
        /// A test under `drive` has paused its own node.
        TestPaused = "test-paused",
        /// A workload has no servers.
        NoServers = "no-servers",
        /// A workload has no client nodes.
        NoClientNodes = "no-client-nodes",
        /// Requests to servers with sockets need virtual time.
        RequestsInRealTime = "requests-in-real-time",
        /// A command needs a running workload.
        NoRunningWorkload = "no-running-workload",
        /// The workload sends no requests to a server that a command names.
        NotInWorkload = "not-in-workload",
        /// `require` follows no workload.
        NoWorkload = "no-workload",
        /// `require` names a metric that the workload lacks.
        UnknownMetric = "unknown-metric",
        /// An `expect` does not hold.
        Unexpected = "unexpected",
        /// A `require` does not hold.
        UnmetRequirement = "unmet-requirement",
        /// The command after `must` has failed.
        DidNotSucceed = "did-not-succeed",
        /// The command after `!` has succeeded.
        DidNotFail = "did-not-fail",
    }

    Failure, Sanitizer, Host {
        /// A sanitizer or a race detector has reported a bug in a server.
        SanitizerReport = "sanitizer-report",
    }

    Failure, Other, Host {
        /// An invariant of `Cluster::with_invariant` does not hold.
        BrokenInvariant = "broken-invariant",
        /// In a search, a server in memory has panicked.
        Panic = "panic",
        /// In a search, a node has died although the script did not end it, or has violated the node protocol.
        NodeFault = "node-fault",
        /// In a search, a run has reached a limit instead of its end.
        LimitReached = "limit-reached",
        /// A schedule of a search, or a crash point, has failed.
        FailedSchedule = "failed-schedule",
        /// The output differs from its golden file.
        GoldenFileDiffers = "golden-file-differs",
        /// Output that must be compared has no golden file.
        GoldenFileMissing = "golden-file-missing",
        /// No run produces the output that a golden file holds.
        GoldenFileUnused = "golden-file-unused",
        /// A golden file is malformed, checks nothing, or cannot hold the output.
        GoldenFileInvalid = "golden-file-invalid",
        /// A run with `--snapshots` has taken no snapshot.
        NoSnapshot = "no-snapshot",
        /// Two runs of a script differ in what its golden files compare.
        NotDeterministic = "not-deterministic",
        /// A history that `master check` reads violates its consistency model.
        InvalidHistory = "invalid-history",
    }

    Undecided, NoEvidence, Script {
        /// A check had nothing to examine.
        NoEvidence = "no-evidence",
        /// `verify all` does not know what the servers promise.
        AgreementUnknown = "agreement-unknown",
        /// `verify all` has examined nothing that the script did with the servers.
        ChecksSkipped = "checks-skipped",
        /// A check of responses has seen no read succeed.
        NoSuccessfulRead = "no-successful-read",
        /// A snapshot has captured nothing.
        EmptySnapshot = "empty-snapshot",
        /// A name from `let` stands for no server.
        EmptyName = "empty-name",
        /// A command after `!` fails only because of the punctuation of a word.
        MisquotedWord = "misquoted-word",
        /// A command has failed only because its program could not be started.
        ProgramNotFound = "program-not-found",
        /// A workload cannot send its requests to a server.
        WorkloadCannotReach = "workload-cannot-reach",
        /// A workload has sent no request that could show a bug.
        IdleWorkload = "idle-workload",
        /// A test under `drive` has never used a server.
        ServersUnused = "servers-unused",
    }

    Undecided, NoEvidence, Host {
        /// `go test` has printed a cached result.
        CachedTest = "cached-test",
        /// All checks of a test were skipped, and it has no golden file.
        NothingChecked = "nothing-checked",
        /// All tests are skipped.
        NothingTested = "nothing-tested",
        /// A test seems to have lost its transcript, or `--snapshots` names a directory without any.
        TranscriptNotFound = "transcript-not-found",
        /// `master check` could not read an event of a history.
        UnreadableEvent = "unreadable-event",
        /// The trace that `master replay` reads lacks some or all steps.
        IncompleteReplay = "incomplete-replay",
        /// A schedule had no check during or after its faults.
        NothingToCheck = "nothing-to-check",
        /// The load of a search fails even without faults.
        LoadNeverSucceeds = "load-never-succeeds",
        /// A sweep has found no call between nodes.
        NoCalls = "no-calls",
        /// `crashes` has tested no point at which data could be lost.
        NoCrashPoints = "no-crash-points",
        /// A search has run no schedule to its end.
        NoSchedule = "no-schedule",
        /// Every schedule of a search has ended at an accepted failure.
        AllAccepted = "all-accepted",
    }

    Undecided, Inconclusive, Script {
        /// The run cannot tell whether an action has taken effect.
        ActionInDoubt = "action-in-doubt",
        /// Responses violate the servers' promise, unless a command or a typed line has changed their key.
        UnexplainedChange = "unexplained-change",
        /// A check could neither confirm nor rule out a violation.
        Inconclusive = "inconclusive",
        /// `verify all` could not read the written keys.
        WritesNotReadBack = "writes-not-read-back",
        /// A server was still printing at `expect outputs equal`.
        OutputsUnsettled = "outputs-unsettled",
        /// A console has printed more responses than it had operations.
        SurplusResponse = "surplus-response",
        /// A program with a restart policy keeps exiting under a fault.
        KeepsExiting = "keeps-exiting",
    }

    Undecided, Inconclusive, Host {
        /// A sweep or a scope has not tried all of its faults.
        IncompleteSweep = "incomplete-sweep",
        /// A call at which a sweep or `crashes` was to inject a fault has not come again.
        NotRepeated = "not-repeated",
        /// A search could not check the liveness that was asked for.
        LivenessNotChecked = "liveness-not-checked",
    }

    Undecided, NoEffect, Script {
        /// `timeout=` does not reach these servers.
        TimeoutNotApplied = "timeout-not-applied",
        /// `intercept` cannot work with these nodes.
        InterceptImpossible = "intercept-impossible",
        /// The call that `intercept` waits for has not come.
        CallNeverCame = "call-never-came",
    }

    Undecided, NoEffect, Host {
        /// Stalls do not hold the processes of a command that write to one file.
        WritersNotHeld = "writers-not-held",
        /// A fault that `master maelstrom test --nemesis` names has occurred in no test.
        NemesisIdle = "nemesis-idle",
    }

    Undecided, StaleStall, Host {
        /// A `stall` has held no thread, or one in other code than it was written for.
        StallMissed = "stall-missed",
    }

    Undecided, TruncatedOutput, Script {
        /// The state that a server has shown is cut off.
        TruncatedState = "truncated-state",
    }

    Undecided, HostFallback, Host {
        /// A program has run without the supervisor, and `--time` has not asked for that.
        Unsupervised = "unsupervised",
    }

    Undecided, UnreadableAssertion, Host {
        /// A program has reported an assertion that cannot be read.
        AssertionUnreadable = "assertion-unreadable",
    }

    Distortion, DiskModelLimit, Host {
        /// A crash has kept unsynced data, because the simulated disk has reached a limit.
        DiskModelLimit = "disk-model-limit",
    }

    Distortion, DataOutsideDisk, Host {
        /// A server has recovered unsynced data from a file outside its data directory.
        DataOutsideDisk = "data-outside-disk",
    }

    Miss, NoEffect, Script {
        /// A command is meant for a member of the cluster, but its server has been removed, or has not been added yet.
        NotAMember = "not-a-member",
        /// `add` names a server that is a member, or still runs.
        AlreadyAMember = "already-a-member",
        /// `truncate` has found no file that is longer than the given length.
        NoLongerFile = "no-longer-file",
        /// A command names a dead node.
        Dead = "dead",
        /// `wipe` names a running server.
        StillAlive = "still-alive",
        /// `pause` names a dead server.
        PauseOfDead = "pause-of-dead",
        /// `stop` names a paused server.
        StopOfPaused = "stop-of-paused",
        /// `stop` names a server without TCP or UDP.
        StopWithoutNetwork = "stop-without-network",
        /// `exec` names a node without TCP or UDP.
        ExecWithoutNetwork = "exec-without-network",
        /// A line was to be typed at a paused node.
        InputForPaused = "input-for-paused",
        /// A line was to be typed at a program that has exited.
        InputForExited = "input-for-exited",
        /// A program has not read a typed line in time.
        InputUnread = "input-unread",
        /// `clock` names a node that runs in real time.
        ClockInRealTime = "clock-in-real-time",
        /// `date` does not reach a server.
        DateIgnored = "date-ignored",
        /// `disk=` does not reach a server.
        DiskModelIgnored = "disk-model-ignored",
        /// The disk call at which a server should crash had passed.
        CallPassed = "call-passed",
        /// A server has not made the disk call at which it should crash.
        CallNotReached = "call-not-reached",
        /// `nominate` names a dead server.
        NomineeDead = "nominee-dead",
        /// `nominate` names a learner.
        NomineeIsLearner = "nominee-is-learner",
        /// A role needs a leader, and there is none.
        RoleWithoutLeader = "role-without-leader",
        /// A role has waited for the first election, which did not end in time.
        NoFirstElection = "no-first-election",
        /// A role matches no server.
        EmptyRole = "empty-role",
        /// A role matches too few servers.
        IncompleteRole = "incomplete-role",
        /// `joinClient` names a client that a workload or `call` uses.
        ClientIdInUse = "client-id-in-use",
        /// A command selects no link.
        NoSuchLink = "no-such-link",
        /// `partition` has no servers to divide.
        PartitionWithoutServers = "partition-without-servers",
        /// `partition` puts all nodes on one side.
        PartitionCutsNothing = "partition-cuts-nothing",
        /// No message of the type that a fault names was sent while it was in force.
        TypeNeverSent = "type-never-sent",
        /// `flip` has found no file with a byte at its offset.
        NoFileWithByte = "no-file-with-byte",
        /// The offset of `flip` is past the end of the log.
        NoSuchByte = "no-such-byte",
        /// `verify` has cancelled a scheduled crash.
        CrashCancelled = "crash-cancelled",
        /// A later `crash` has replaced a scheduled one.
        CrashReplaced = "crash-replaced",
        /// A server has not reached the output at which it should crash.
        TooFewOutputs = "too-few-outputs",
        /// A server has not reached the disk call at which it should crash.
        TooFewCalls = "too-few-calls",
        /// A server has not sent the message at which it should crash.
        NotSent = "not-sent",
        /// The event that a `when` waits for has not occurred.
        NeverTrue = "never-true",
        /// A command does not apply to this kind of node, or at this point.
        CommandIgnored = "command-ignored",
        /// No server has started with the program of a `run` line.
        ProgramNeverStarted = "program-never-started",
    }

    Miss, NoEffect, Host {
        /// A server has kept the disk model of an earlier `run` line.
        DiskModelKept = "disk-model-kept",
    }

    Miss, NoEvidence, Script {
        /// The servers have refused a write before any fault, and have acknowledged none.
        NoWriteAccepted = "no-write-accepted",
        /// An operation has timed out, or a write has an unknown result, before any fault.
        FailedWithoutFault = "failed-without-fault",
        /// A server has not responded to the request with which a workload begins.
        NoResponse = "no-response",
        /// A server does not report the state that a command prints.
        StateNotShown = "state-not-shown",
        /// A server does not report the role that a command prints.
        RoleNotReported = "role-not-reported",
        /// `snapshot` comes before any server.
        SnapshotWithoutServers = "snapshot-without-servers",
        /// `await` names an operation that has not started.
        NotStarted = "not-started",
        /// `stabilize` has found no running server.
        NothingToStabilize = "nothing-to-stabilize",
        /// A comparison of servers has found only one running.
        ComparedOneServer = "compared-one-server",
        /// `expect outputs equal` follows an `exec` whose outputs differ, and does not compare those.
        ComparedOtherOutput = "compared-other-output",
        /// `expect outputs equal` has compared only what servers print at their start.
        ComparedStartupOutput = "compared-startup-output",
        /// A check for missing output has met a program that may buffer all its output.
        SilentProgram = "silent-program",
        /// `expect not answered` with `within` checks only one instant.
        InstantNotAnswered = "instant-not-answered",
        /// The command after `!` has failed only because its node is dead.
        ExecDidNotRun = "exec-did-not-run",
    }

    Miss, Inconclusive, Script {
        /// The state that servers show has nothing of the acknowledged writes.
        DumpLacksWrites = "dump-lacks-writes",
    }

    Miss, NoEvidence, Host {
        /// The run has ended before a server responded to `init`.
        NoInitResponse = "no-init-response",
    }

    Miss, UnreadableAssertion, Host {
        /// A program has assertions, and runs in a way in which they are not read.
        AssertionsNotRead = "assertions-not-read",
    }

    Miss, DataOutsideDisk, Host {
        /// A wiped server has read, or still has, data of its own outside its data directory.
        FilesSurviveWipe = "files-survive-wipe",
    }

    Miss, HostFallback, Host {
        /// The host cannot show whether a wiped server reads files outside its data directory.
        WipeUnwatched = "wipe-unwatched",
    }

    LostOutput, TruncatedOutput, Host {
        /// A program has printed more than transcripts keep.
        TruncatedOutput = "truncated-output",
    }

    Warning, NoEffect, Script {
        /// `nemesis begin` comes inside a fault period.
        FaultPeriodOpen = "fault-period-open",
        /// `nemesis end` comes outside a fault period.
        NoFaultPeriod = "no-fault-period",
        /// `joinClient` names a dead server.
        JoinOfDead = "join-of-dead",
        /// An option has no meaning here.
        OptionIgnored = "option-ignored",
        /// A fault does not apply to the links of a built-in service.
        ServiceExempt = "service-exempt",
    }

    Warning, NoEffect, Host {
        /// No fault of a search has had an effect.
        NoFaultEffect = "no-fault-effect",
        /// No server of a search has changed anything in its data directory.
        IdleDisks = "idle-disks",
        /// The load of a search has left its faults too little time.
        ShortFaultPeriod = "short-fault-period",
        /// A sweep has left some calls out.
        CallsNotSwept = "calls-not-swept",
        /// An option of `master test` has selected nothing.
        UnusedSelection = "unused-selection",
    }

    Warning, NoEvidence, Script {
        /// No `await` prints the result of an `async` operation.
        ResultNotAwaited = "result-not-awaited",
        /// No `await` prints the output of an `async` command.
        OutputNotAwaited = "output-not-awaited",
    }

    Warning, NoEvidence, Host {
        /// A check of a search needs a server that has refused to start after a disk error.
        CheckAfterRefusal = "check-after-refusal",
        /// The script has no commands.
        EmptyScript = "empty-script",
        /// The load of a search does not run during its faults.
        LoadMissesFaults = "load-misses-faults",
        /// The faults of a search have made a line of its load fail in every schedule.
        LoadAlwaysFails = "load-always-fails",
        /// The load of a search was over before its faults, and no check reads data.
        LoadNotReadBack = "load-not-read-back",
        /// In at most half of the schedules of a search, a check had nothing to examine.
        UncheckedSchedules = "unchecked-schedules",
        /// The checks of `crashes` do not depend on the data that the server has recovered.
        RecoveryNotChecked = "recovery-not-checked",
        /// A test has neither a check nor a golden file with output.
        NoCheck = "no-check",
        /// The directory of `--snapshots` has a golden file that the script does not name.
        ForeignGoldenFile = "foreign-golden-file",
        /// An ignore file excludes a complete test.
        IgnoredTest = "ignored-test",
        /// A program has exited with an error code after its stop signal.
        ShutdownExitCode = "shutdown-exit-code",
        /// The main process of an image does not pass the stop signal on.
        NoStopHandler = "no-stop-handler",
    }

    Warning, MisleadingRole, Script {
        /// A random role stands for other servers than on an earlier line, or overlaps another.
        MisleadingRole = "misleading-role",
    }

    Warning, HostFallback, Script {
        /// A program does not support lockstep, so the run continues in real time.
        SwitchToRealTime = "switch-to-real-time",
    }

    Warning, HostFallback, Host {
        /// The host lacks a feature, so the run may not repeat.
        HostFallback = "host-fallback",
        /// Real time has influenced the run.
        MayNotRepeat = "may-not-repeat",
    }

    Warning, DataOutsideDisk, Host {
        /// After a crash, a server has read data that it had synced outside its data directory.
        FileOutsideDisk = "file-outside-disk",
    }

    Warning, Sanitizer, Host {
        /// A sanitizer cannot do a part of its work in virtual time.
        SanitizerLimit = "sanitizer-limit",
    }

    Warning, UnreadableAssertion, Host {
        /// A program has reported more different assertions than are kept.
        TooManyAssertions = "too-many-assertions",
    }

    Warning, Other, Script {
        /// In `checkup`, no write succeeds while one server is paused or dead.
        NoFailover = "no-failover",
        /// An option of `run` is inside the quotes of its command.
        MisplacedOption = "misplaced-option",
        /// A crash has lost data that a server wrote and never reported to `disk`.
        WriteLost = "write-lost",
        /// A server has returned an element twice.
        RepeatedElements = "repeated-elements",
        /// Ctrl-C has interrupted a command at the prompt.
        Cancelled = "cancelled",
    }

    Warning, Other, Host {
        /// A word or a line of the script is probably not meant as it is written.
        DoubtfulWord = "doubtful-word",
        /// A program has logged an exception, or behaves in a way that suggests a bug.
        ProgramHint = "program-hint",
        /// Servers have sent very many messages in a short time.
        MessageStorm = "message-storm",
        /// A program with a restart policy has exited with an error without a fault.
        RestartedAfterFailure = "restarted-after-failure",
        /// A history that `master check` reads is irregular, and was read as the message says.
        IrregularHistory = "irregular-history",
        /// The ID of an accepted failure covers several messages.
        BroadAcceptance = "broad-acceptance",
        /// A test that is marked as a known failure has passed.
        KnownFailurePassed = "known-failure-passed",
        /// A comment looks like one for `master test`, but has no effect.
        IgnoredMark = "ignored-mark",
        /// A search has left out its own check of liveness, which nobody had asked for.
        LivenessSkipped = "liveness-skipped",
        /// A search has guessed the leader, because `role` never named one.
        LeaderGuessed = "leader-guessed",
    }

    Note, NoEffect, Script {
        /// `restart` has left a removed server down.
        RemovedStaysDown = "removed-stays-down",
        /// A node has looked up no name during a fault of its lookups.
        NoLookup = "no-lookup",
        /// A slow disk has delayed no read, or no write.
        NoCallDelayed = "no-call-delayed",
        /// A command would end a server that is dead.
        AlreadyDead = "already-dead",
        /// A command would start a server that is running.
        AlreadyRunning = "already-running",
        /// `pause` names a paused server.
        AlreadyPaused = "already-paused",
        /// `resume` names a server that is not paused.
        NotPaused = "not-paused",
        /// `stop` names a program that has exited.
        AlreadyExited = "already-exited",
        /// A command would cancel a crash, and none is scheduled.
        NoPendingCrash = "no-pending-crash",
        /// All servers of a role are already as the command would leave them.
        RoleAlreadyDone = "role-already-done",
        /// A client is already connected to that server.
        AlreadyJoined = "already-joined",
        /// A client has no server to leave.
        NothingToLeave = "nothing-to-leave",
        /// A connection to break does not exist.
        NotConnected = "not-connected",
        /// A connection to create exists.
        AlreadyConnected = "already-connected",
        /// A link is already as the command would leave it.
        LinkUnchanged = "link-unchanged",
        /// All selected links are already as the command would leave them.
        LinksUnchanged = "links-unchanged",
        /// The nodes to isolate have no open link.
        AlreadyIsolated = "already-isolated",
        /// `reset` has found no open TCP connection.
        NothingToReset = "nothing-to-reset",
        /// No message was sent over the links of a fault.
        NoMessage = "no-message",
        /// A fault that affects messages at random has affected none.
        MessagesSpared = "messages-spared",
        /// Nothing has used a faulty clock.
        ClockUnread = "clock-unread",
        /// A clock already had this setting.
        ClockUnchanged = "clock-unchanged",
        /// A disk that skips syncs has got none.
        NoSyncSkipped = "no-sync-skipped",
        /// A slow disk has got no sync.
        NoSyncDelayed = "no-sync-delayed",
        /// A disk fault that acts at a crash has seen none.
        NoPowerFailure = "no-power-failure",
        /// A crash has found nothing unsynced to tear.
        AllSynced = "all-synced",
        /// A full disk has not made its server exit.
        NoExitOnFullDisk = "no-exit-on-full-disk",
        /// A failing disk has got no call.
        NoCallFailed = "no-call-failed",
        /// A disk to heal has no fault.
        NoDiskFault = "no-disk-fault",
        /// A disk to wipe was empty.
        EmptyDisk = "empty-disk",
        /// A crashed server had written nothing to its data directory.
        NoDiskCalls = "no-disk-calls",
        /// A paused node has had no input.
        IdleWhilePaused = "idle-while-paused",
    }

    Note, NoEvidence, Script {
        /// A paused server cannot print its state.
        StateOfPaused = "state-of-paused",
        /// A dead server cannot print its state.
        StateOfDead = "state-of-dead",
        /// A dead server has no role.
        RoleOfDead = "role-of-dead",
        /// All servers have shown an empty state, and nothing was written.
        EmptyDumps = "empty-dumps",
        /// The command of a snapshot has printed nothing.
        SilentSnapshot = "silent-snapshot",
        /// A command that only makes load has failed after a fault.
        LoadFailed = "load-failed",
    }

    Note, Sanitizer, Host {
        /// A sanitizer or a race detector has reported a bug in a command, a client or a dependency.
        ExcusedReport = "excused-report",
    }

    Note, Inconclusive, Script {
        /// A fault explains why a server missed the last requests of a workload.
        ExcusedSilence = "excused-silence",
    }

    Note, UnreadableAssertion, Host {
        /// A program has opened the file of assertions, and written nothing.
        NoAssertionWritten = "no-assertion-written",
    }

    Note, Other, Script {
        /// A fault keeps an action from succeeding, so it is repeated while the script continues.
        ActionPending = "action-pending",
        /// A probe has replaced an adapter at a server, whose request had timed out.
        AdapterReplaced = "adapter-replaced",
        /// A write has certainly not been applied.
        WriteFailed = "write-failed",
        /// A write may or may not have been applied.
        WriteUncertain = "write-uncertain",
        /// A read has failed.
        ReadFailed = "read-failed",
        /// The servers behind a gateway have no compare-and-set.
        CasLeftOut = "cas-left-out",
        /// The servers need more time to start or to fail over than the script allows.
        SlowFailover = "slow-failover",
        /// A program has exited because of a disk fault.
        DiskExit = "disk-exit",
        /// A server joins during a partition, and is isolated.
        JoinsPartition = "joins-partition",
        /// A service starts during a partition, and is isolated.
        ServiceJoinsPartition = "service-joins-partition",
        /// `partition` isolates the servers that it does not name.
        InNoGroup = "in-no-group",
        /// Nothing can be committed until more members have joined.
        MajorityJoinsLater = "majority-joins-later",
        /// A client's first server is dead.
        FirstChoiceDead = "first-choice-dead",
        /// A command changes only the link of a dead server.
        ConnectionOfDead = "connection-of-dead",
        /// A command changes only the links of a dead server.
        LinksOfDead = "links-of-dead",
    }

    Note, Other, Host {
        /// A process has crashed because of a disk fault, or belongs to a client or a dependency.
        ExcusedCrash = "excused-crash",
        /// In a run that has not passed, a node has tried to change a file of the host that is neither its own nor shared.
        WriteOutsideNode = "write-outside-node",
        /// In a run that has not passed, a node has looked for a file that only another node has.
        FileOfOtherNode = "file-of-other-node",
        /// The run has started again for a spin loop, so anything that it does outside its nodes has happened twice.
        StartedAgain = "started-again",
        /// Operations have got no response. Under `--strict` the run is undecided.
        Unanswered = "unanswered",
    }
}
