//! The faults that `intercept` injects at a call. Each is one entry of a table.

use splitbrain_core::base::Span;
use splitbrain_orchestrator::{CallParty, PacketAction};
use splitbrain_proxy::CallEvent;

/// Longer than most timeouts and leases, which are at most a minute.
const LONG: Option<Span> = Some(Span::seconds(65));
const SHORT: Option<Span> = Some(Span::seconds(1));

/// A fault at one call between two programs.
#[derive(Debug, PartialEq, Eq)]
pub struct InterceptFault {
    /// Its name in scripts and in `--calls`.
    pub word: &'static str,
    pub(crate) summary: &'static str,
    /// What follows "fails if". It has the placeholders CALLER, CALLEE, NAME and TIME.
    clause: &'static str,
    /// Whose packet triggers it.
    pub sender: CallParty,
    pub(crate) packet: PacketAction,
    pub(crate) process: Option<(CallParty, VictimFault)>,
    /// Its default duration, unless it has none.
    pub duration: Option<Span>,
}

/// What a fault does to a program, until its duration is over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VictimFault {
    Pause,
    Kill,
    Crash,
    Stop { times: u64 },
}

#[allow(missing_docs, reason = "each has a summary")]
impl InterceptFault {
    /// All faults, the milder ones first.
    pub const ALL: [&Self; 17] = [
        &Self::LOSE_REPLY,
        &Self::LOSE_REQUEST,
        &Self::KILL_CALLER,
        &Self::PAUSE_CALLER,
        &Self::SLOW_REQUEST,
        &Self::DELAY_REQUEST,
        &Self::HANG,
        &Self::DELAY_REPLY,
        &Self::KILL_CALLEE,
        &Self::RESTART_CALLEE,
        &Self::RESTART_CALLEE_TWICE,
        &Self::HTTP_503,
        &Self::HTTP_504,
        &Self::TRUNCATE_REPLY,
        &Self::OUTAGE,
        &Self::CRASH_CALLER,
        &Self::CRASH_CALLEE,
    ];

    pub const LOSE_REPLY: Self = Self {
        word: "lose-reply",
        summary: "The request is executed, but the connection is reset in place of the reply.",
        clause: "the reply to NAME from CALLER to CALLEE is lost",
        sender: CallParty::Callee,
        packet: PacketAction::Reset,
        process: None,
        duration: None,
    };

    pub const LOSE_REQUEST: Self = Self {
        word: "lose-request",
        summary: "The connection is reset in place of the request.",
        clause: "the request NAME from CALLER to CALLEE is lost",
        sender: CallParty::Caller,
        packet: PacketAction::Reset,
        process: None,
        duration: None,
    };

    pub const KILL_CALLER: Self = Self {
        word: "kill-caller",
        summary: "The caller gets SIGKILL before it reads the reply, and restarts after TIME (1s).",
        clause: "CALLER is killed before it reads the reply of CALLEE to NAME",
        sender: CallParty::Callee,
        packet: PacketAction::Pass,
        process: Some((CallParty::Caller, VictimFault::Kill)),
        duration: SHORT,
    };

    pub const PAUSE_CALLER: Self = Self {
        word: "pause-caller",
        summary: "The caller is paused for TIME (65s) before it reads the reply.",
        clause: "CALLER pauses for TIME before it reads the reply of CALLEE to NAME",
        sender: CallParty::Callee,
        packet: PacketAction::Pass,
        process: Some((CallParty::Caller, VictimFault::Pause)),
        duration: LONG,
    };

    /// After a long delay the caller retries, which often repairs what a race has broken.
    pub const SLOW_REQUEST: Self = Self {
        word: "slow-request",
        summary: "Like delay-request, but TIME is 1s by default, which is within most timeouts.",
        duration: SHORT,
        ..Self::DELAY_REQUEST
    };

    pub const DELAY_REQUEST: Self = Self {
        word: "delay-request",
        summary: "The request arrives after TIME (65s), even if the caller has given up.",
        clause: "the request NAME from CALLER to CALLEE arrives TIME late",
        sender: CallParty::Caller,
        packet: PacketAction::Hold,
        process: None,
        duration: LONG,
    };

    pub const HANG: Self = Self {
        word: "hang",
        summary: "The reply is lost without a reset, as if a host had died. The caller has TIME (65s) to notice.",
        clause: "the reply to NAME from CALLER to CALLEE never comes, and the connection stays open",
        sender: CallParty::Callee,
        packet: PacketAction::Silence,
        process: None,
        duration: LONG,
    };

    pub const DELAY_REPLY: Self = Self {
        word: "delay-reply",
        summary: "The reply arrives after TIME (65s).",
        clause: "the reply to NAME from CALLER to CALLEE arrives TIME late",
        sender: CallParty::Callee,
        packet: PacketAction::Hold,
        process: None,
        duration: LONG,
    };

    pub const KILL_CALLEE: Self = Self {
        word: "kill-callee",
        summary: "The callee gets SIGKILL right after it has replied, and restarts after TIME (1s).",
        clause: "CALLEE is killed right after it has replied to NAME from CALLER",
        sender: CallParty::Callee,
        packet: PacketAction::Pass,
        process: Some((CallParty::Callee, VictimFault::Kill)),
        duration: SHORT,
    };

    pub const RESTART_CALLEE: Self = Self {
        word: "restart-callee",
        summary: "The callee gets SIGTERM before the request arrives, and restarts after TIME (10s).",
        clause: "CALLEE is restarted when CALLER sends NAME",
        sender: CallParty::Caller,
        packet: PacketAction::Hold,
        process: Some((CallParty::Callee, VictimFault::Stop { times: 1 })),
        duration: Some(Span::seconds(10)),
    };

    pub const RESTART_CALLEE_TWICE: Self = Self {
        word: "restart-callee-twice",
        summary: "Like restart-callee, and again 20s after the restart.",
        clause: "CALLEE is restarted twice, first when CALLER sends NAME",
        sender: CallParty::Caller,
        packet: PacketAction::Hold,
        process: Some((CallParty::Callee, VictimFault::Stop { times: 2 })),
        duration: Some(Span::seconds(10)),
    };

    pub const OUTAGE: Self = Self {
        word: "outage",
        summary: "Like restart-callee, but TIME is an hour by default.",
        clause: "CALLEE is down for TIME, from when CALLER sends NAME",
        sender: CallParty::Caller,
        packet: PacketAction::Hold,
        process: Some((CallParty::Callee, VictimFault::Stop { times: 1 })),
        duration: Some(Span::seconds(3_600)),
    };

    pub const CRASH_CALLER: Self = Self {
        word: "crash-caller",
        summary: "The caller loses power right after it has sent the request, and restarts after TIME (1s).",
        clause: "CALLER loses power right after it has sent NAME to CALLEE",
        sender: CallParty::Caller,
        packet: PacketAction::Pass,
        process: Some((CallParty::Caller, VictimFault::Crash)),
        duration: SHORT,
    };

    pub const CRASH_CALLEE: Self = Self {
        word: "crash-callee",
        summary: "The callee loses power right after it has replied, and restarts after TIME (1s).",
        clause: "CALLEE loses power right after it has replied to NAME from CALLER",
        sender: CallParty::Callee,
        packet: PacketAction::Pass,
        process: Some((CallParty::Callee, VictimFault::Crash)),
        duration: SHORT,
    };

    pub const HTTP_503: Self = Self {
        word: "http-503",
        summary: "An HTTP request is not executed. The caller gets status 503 with an HTML body.",
        clause: "CALLER gets status 503 for NAME, which CALLEE has not executed",
        sender: CallParty::Caller,
        packet: PacketAction::HttpError("503 Service Unavailable"),
        process: None,
        duration: None,
    };

    pub const HTTP_504: Self = Self {
        word: "http-504",
        summary: "An HTTP request is executed, but the caller gets status 504 with an HTML body.",
        clause: "CALLER gets status 504 for NAME, which CALLEE has executed",
        sender: CallParty::Callee,
        packet: PacketAction::HttpError("504 Gateway Timeout"),
        process: None,
        duration: None,
    };

    pub const TRUNCATE_REPLY: Self = Self {
        word: "truncate-reply",
        summary: "The request is executed, but the connection is closed normally in the middle of the reply.",
        clause: "the reply to NAME from CALLER to CALLEE is truncated",
        sender: CallParty::Callee,
        packet: PacketAction::Truncate,
        process: None,
        duration: None,
    };
}

impl InterceptFault {
    /// Returns the party whose program it hits, if any.
    #[must_use]
    pub fn victim(&self) -> Option<CallParty> {
        self.process.map(|(party, _)| party)
    }

    /// Returns whether its victim cannot save what it has in memory.
    #[must_use]
    pub fn is_abrupt(&self) -> bool {
        matches!(self.process, Some((_, VictimFault::Kill | VictimFault::Crash)))
    }

    /// Returns whether it needs a simulated disk.
    #[must_use]
    pub fn is_power_loss(&self) -> bool {
        matches!(self.process, Some((_, VictimFault::Crash)))
    }

    /// Returns whether the protocol of a request or reply allows it.
    #[must_use]
    pub fn applies_to(&self, event: &CallEvent) -> bool {
        self.packet.applies_to(event)
    }

    /// Describes the fault at a call, as a clause that can follow "if".
    #[must_use]
    pub fn describe(&self, caller: &str, callee: &str, name: &str, duration: Option<Span>) -> String {
        let time = duration.or(self.duration).unwrap_or_default().to_string();
        let clause = self.clause.replace("TIME", &time).replace("CALLER", caller).replace("CALLEE", callee);
        clause.replace("NAME", &format!("`{name}`"))
    }
}
