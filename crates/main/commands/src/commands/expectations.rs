//! `expect`: its syntax, its help, and the errors in its arguments. `evaluation.rs` executes it.
//!
//! A claim is checked only when all events of an instant have run, so that the next command finds the same state. With
//! `within`, time passes until the claim holds. Without it, time passes only until a `get` is answered. With
//! `for`, the claim must then go on holding.

mod console_claims;
mod evaluation;
mod exec_claims;
mod get_claims;
mod lasting;
mod message_counts;
mod state_claims;

use splitbrain_core::base::Span;
use splitbrain_script::{
    Claim, ClaimSense, CommandInfo, Diagnostic, Duration, Expectation, Phase, PrintedPart, Role, SourceSpan, Target,
    Text, arguments,
};
use splitbrain_system::Settings;

use crate::command::{Command, CommandFacts, LeaderUse, NodeNeeds, Statement, SystemNeed};
use crate::commands::expectations::state_claims::{is_about_each, part_of};
use crate::placeholders::{check_placeholder_spelling, refuse_round_placeholder};
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

/// The forms of a condition, each with its meaning.
pub const CONDITIONS: [(&str, &str); 19] = [
    ("get C KEY == VALUE", "a get by client C returns VALUE, or an error such as ERR_KEY"),
    ("store SERVERS KEY == VALUE", "each server's own store has VALUE; a missing key has ERR_KEY"),
    ("store SERVERS == \"TEXT\"", "`printStore` prints TEXT for each server; likewise `chain`, `log` and `queue`"),
    ("stores equal [SERVERS]", "all running servers, or these, have the same store"),
    ("chains equal [SERVERS]", "they have the same blockchain"),
    ("chain SERVERS length == N", "each server has committed N blocks"),
    ("chain A prefix-of B", "the blockchain of B begins with that of A"),
    ("leader == S", "S is the leader; S may be a name from `let`"),
    ("role SERVERS == ROLE", "each server reports that it is a leader, follower, candidate or learner"),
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
        "each program has printed TEXT since the last line typed at it; see `master help manual course-projects`",
    ),
    ("outputs equal [SERVERS]", "all running servers, or these, have printed the same since then"),
    ("exit NODES", "the programs have exited"),
];

/// The shortest pause between two attempts. Without one, time might never reach the deadline.
const MIN_INTERVAL: Span = Span::milliseconds(1);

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
        if is_lasting { None } else { self.time }
    }

    /// Returns whether the condition must hold for a time.
    pub fn is_lasting(&self) -> bool {
        self.duration.is_some()
    }

    /// Returns whether a count of messages must hold for a time.
    pub fn limits_messages(&self) -> bool {
        self.duration.is_some() && matches!(self.that.claim, Claim::Messages(_))
    }

    /// Returns the error in `every INTERVAL`.
    fn interval_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        let interval = self.interval?;
        let time = self.time?;
        if !matches!(self.that.claim, Claim::Get { .. } | Claim::Exec { .. }) {
            let error = Diagnostic::new("`every` applies only to `expect get` and `expect exec`", place);
            return Some(error.label("this condition is watched all the time").help("remove `every` and its interval"));
        }
        if interval < MIN_INTERVAL || interval >= time {
            let error = Diagnostic::new(format!("cannot retry every {interval} within {time}"), place);
            return Some(error.help(format!("the interval must be at least {MIN_INTERVAL}, and less than {time}")));
        }
        None
    }

    /// Refuses `majority` and `minority` in a claim about each server. `alive majority` reads as "some majority is
    /// alive", but would pass or fail at random.
    fn random_side_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        let is_side = |role: &Role| matches!(role, Role::Majority | Role::Minority);
        let side = match &self.that.claim {
            Claim::Messages(messages) => messages.ends().flat_map(Target::roles).find(is_side),
            claim if is_about_each(claim) => claim.targets().iter().flat_map(Target::roles).find(is_side),
            _ => None,
        };
        let role = side?.word();
        let error = Diagnostic::new(format!("`{role}` would choose new servers at random for this check"), place);
        Some(error.help(format!("write `let side = {role}` before the fault, and use `side` or `all except side`")))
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
                      Whatever a command can print can also be compared with `contains TEXT` or `matches REGEX`, and \
                      whatever is a number with `<`, `<=`, `>` and `>=`. Only `==` and `!=` compare an error such as \
                      ERR_KEY; with another operator it fails the check. CONDITION is one of:",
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
        let outcome = evaluation::evaluate(experiment, statement, self)?;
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
        if let Some(error) = self.interval_error(place) {
            return Some(error);
        }
        if let Some(duration) = self.duration
            && let Some(error) = lasting::argument_error(&self.that, self.time, duration, place)
        {
            return Some(error);
        }
        if is_always_true(&self.that) {
            return Some(
                Diagnostic::new("this comparison is true for every number", place)
                    .help("write one that can fail, such as `>= 1`"),
            );
        }
        if let Some(error) = self.random_side_error(place) {
            return Some(error);
        }
        match &self.that.claim {
            Claim::Exec { command: (_, words), wanted, .. } => check_placeholder_spelling(words, place)
                .or_else(|| refuse_round_placeholder(&wanted.to_string(), place)),
            Claim::Messages(messages) => {
                message_counts::argument_error(messages, self.that.sense, self.time, self.duration, place)
            }
            _ => None,
        }
    }

    fn facts(&self) -> CommandFacts<'_> {
        let needs = match self.that.claim {
            Claim::Exec { .. } | Claim::Output(..) | Claim::OutputsEqual(_) | Claim::Exit(_) => NodeNeeds::NETWORK,
            _ => NodeNeeds::NONE,
        };
        let leader_use = match &self.that.claim {
            Claim::Term(..) | Claim::LeaderTerm(_) | Claim::Printed(PrintedPart::Term, ..) => Some(LeaderUse::Term),
            claim if !claim.is_about_leaders() => None,
            _ if self.duration.is_some() => Some(LeaderUse::LastingExpectation),
            _ => Some(LeaderUse::Expectation),
        };
        let system_need = match &self.that.claim {
            Claim::Printed(PrintedPart::Log | PrintedPart::Queue, ..) => {
                SystemNeed::NodeProtocol("do not show what is uncommitted")
            }
            claim => part_of(claim).map_or(SystemNeed::Nothing, SystemNeed::Part),
        };
        CommandFacts {
            needs,
            may_write_keys: matches!(self.that.claim, Claim::Exec { .. }),
            system_need,
            claim: Some(&self.that.claim),
            may_precede_expected_exit: true,
            leader_use,
            ..CommandFacts::default()
        }
    }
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
