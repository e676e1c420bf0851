//! Checks every schedule of a small scope: a few servers, a few operations, at most a few faults, and every order of
//! messages.
//!
//! # The schedules of a scope
//! The cluster starts, and under consensus `s1` becomes the leader. Then time stands still and all links are held, so
//! that nothing happens except these transitions, in any order:
//!
//! - An operation begins at any server: a put or a get of one key, by a new client or by an idle one. The first is a
//!   put.
//! - The oldest message of a link arrives.
//! - A fault. A link between servers loses the messages on it. A server crashes and restarts, between two steps or
//!   within one, after a message that leaves before the sync. The next timer of a server or a client fires. Under
//!   consensus a server is nominated.
//!
//! One kind of schedule is left out, and the result says so. A nomination or a timeout of a server is called an
//! election here. Schedules that have an election and a further fault have one operation less than the scope, though at
//! least one: an election multiplies the states as an operation does.
//!
//! Whenever no message is under way, the schedule may end: time passes again, each client gets the key, and `verify
//! all` judges the run. A request arrives as soon as its operation begins, and an answer as soon as it is sent. That
//! makes each operation as short as it can be, and a history that is possible with short operations is possible with
//! longer ones. A request that a client repeats may arrive at any time.
//!
//! # The reduction
//! One schedule is executed and counted for each state in which a schedule may end. Two things spare the others
//! (`walk.rs`), and neither loses such a state:
//!
//! - Orders that lead to the same state have the same future, so only the first is continued.
//! - Steps of different nodes commute. When no operation and no fault is left, only the deliveries to one server are
//!   tried next, if they are a persistent set in Godefroid's sense: a search of what the other nodes can do without
//!   that server shows that no other message can reach it first. This skips states on the way, so it is off if there
//!   are invariants.
//!
//! Machines cannot be cloned. So the search runs on a model (`model.rs`), which learns what a node does with an input
//! in a state by executing a script up to there (`script.rs`), once. Two states of a server are the same if its disk,
//! its timers and the `Debug` text of its machine are. Without that text, and for clients, they are the same if the
//! node has had the same inputs: the reduction is then to one schedule for each Mazurkiewicz trace. States are compared
//! by hashes of 128 bits.
//!
//! # Deliberately missing
//! Messages that overtake each other on a link, or arrive twice. Faults of disks. Timers that fire without counting as
//! faults, and with them a server that stays down or cut off for long. Other seeds, `reads=index`, `cas`, and a second
//! key. Other orders of messages after the end, when time passes again. Symmetry of servers: names break ties, so
//! servers are not interchangeable.

mod model;
mod script;
mod walk;

use std::fmt::{self, Display, Formatter};
use std::ops::RangeInclusive;
use std::str::FromStr;

use serde::Serialize;
use splitbrain_core::base::{Verdict, counted, grouped};
use splitbrain_core::finding::{Code, Finding, VerdictPolicy, decide};

use crate::failing_schedule::FailingSchedule;

pub use script::{ScopeSubject, StateView};
pub use walk::{ScopeSearch, search_scope};

/// The bounds of a search that leaves out no schedule. As a text it is `servers=3,operations=2,faults=2`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Scope {
    /// The number of servers, from 1 to 5.
    pub servers: u8,
    /// The most operations of clients, from 1 to 4.
    pub operations: u8,
    /// The most faults, from 0 to 4.
    pub faults: u8,
}

/// The limits of a scope. Each further server, operation or fault multiplies the states by ten to a thousand.
const MAX_SERVERS: u8 = 5;
const MAX_OPERATIONS: u8 = 4;
const MAX_FAULTS: u8 = 4;

impl Default for Scope {
    fn default() -> Self {
        Self { servers: 3, operations: 2, faults: 2 }
    }
}

impl Scope {
    /// Returns the bounds, each with its name and its limits.
    fn bounds(&mut self) -> [(&'static str, &mut u8, RangeInclusive<u8>); 3] {
        [
            ("servers", &mut self.servers, 1..=MAX_SERVERS),
            ("operations", &mut self.operations, 1..=MAX_OPERATIONS),
            ("faults", &mut self.faults, 0..=MAX_FAULTS),
        ]
    }

    /// Returns an error that names the limits of a bound which is outside them.
    fn check(mut self) -> Result<(), String> {
        let outside = self.bounds().into_iter().find(|(_, bound, limits)| !limits.contains(bound));
        outside.map_or(Ok(()), |(name, _, limits)| Err(limits_in_words(name, &limits)))
    }
}

fn limits_in_words(name: &str, limits: &RangeInclusive<u8>) -> String {
    format!("the number of {name} in a scope must be between {} and {}", limits.start(), limits.end())
}

/// Parses bounds with commas between them. A bound that is left out has its default.
impl FromStr for Scope {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (mut scope, mut named) = (Self::default(), Vec::new());
        for part in text.split(',') {
            let unknown = || format!("invalid bound `{part}`; expected a scope such as {}", Self::default());
            let (name, number) = part.split_once('=').ok_or_else(unknown)?;
            let (_, bound, limits) =
                scope.bounds().into_iter().find(|(known, ..)| *known == name).ok_or_else(unknown)?;
            *bound = number.parse().map_err(|_| limits_in_words(name, &limits))?;
            if named.contains(&name) {
                return Err(format!("`{name}` is given twice"));
            }
            named.push(name);
        }
        scope.check().map(|()| scope)
    }
}

impl Display for Scope {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        write!(formatter, "servers={},operations={},faults={}", self.servers, self.operations, self.faults)
    }
}

/// The result of the search of a scope. Displayed, it is the failing schedule if there is one, and a summary.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "this outcome may be a failure, which is not reported anywhere else"]
pub struct ScopeOutcome {
    /// The scope that was to be searched.
    pub scope: Scope,
    /// How far the search has got.
    pub progress: ScopeProgress,
    /// Why the search has ended.
    pub end: ScopeEnd,
}

/// How far the search of a scope has got.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ScopeProgress {
    /// The number of schedules that hold. No two of them end in the same state.
    pub schedules: u64,
    /// The number of states that were visited.
    pub states: u64,
    /// The last scope of which all schedules hold. Smaller scopes are searched first.
    pub complete: Option<Scope>,
    /// Whether schedules with an election and a further fault had one operation less than the scope.
    pub is_narrowed: bool,
}

/// The reason why the search of a scope has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScopeEnd {
    /// All schedules hold.
    Holds,
    /// This schedule fails, and none with fewer faults does. Its script is shrunk.
    Fails(FailingSchedule),
    /// Schedules were left out, one could not be decided, or none had anything to judge. The text says which.
    Incomplete(String),
}

impl ScopeOutcome {
    /// Returns the verdict of the search.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        let finding = match &self.end {
            ScopeEnd::Holds => None,
            ScopeEnd::Fails(found) => Some(Finding::new(Code::FailedSchedule, &found.flaw.text)),
            ScopeEnd::Incomplete(reason) => Some(Finding::new(Code::IncompleteSweep, reason)),
        };
        decide(&finding, None, VerdictPolicy::default())
    }

    /// Returns the number of schedules, if all of them hold.
    ///
    /// # Panics
    /// If a schedule fails, or if schedules were left out. The message has the reason, or the script and the
    /// path of its [page](crate::Drawing::save_page).
    #[track_caller]
    pub fn assert_holds(&self) -> u64 {
        match &self.end {
            ScopeEnd::Holds => self.progress.schedules,
            ScopeEnd::Fails(found) => panic!("{self}{}", found.drawing().leave_page()),
            ScopeEnd::Incomplete(_) => panic!("{self}"),
        }
    }

    /// Returns the scope and what is known of it, in lines.
    #[must_use]
    pub fn summary(&self) -> String {
        let ScopeProgress { schedules, states, complete, is_narrowed } = self.progress;
        let held = format!("{} schedule{} passed", grouped(schedules), if schedules == 1 { "" } else { "s" });
        let complete = complete.map(|scope| format!("searched exhaustively up to {scope}\n")).unwrap_or_default();
        let end = match &self.end {
            ScopeEnd::Holds if schedules == 1 => "the only schedule in this scope passed".to_owned(),
            ScopeEnd::Holds => format!("all {} schedules in this scope passed", grouped(schedules)),
            ScopeEnd::Fails(_) => format!("{complete}{held}, then one failed"),
            ScopeEnd::Incomplete(reason) if self.progress.complete == Some(self.scope) => {
                format!("undecided: {reason}")
            }
            ScopeEnd::Incomplete(reason) => {
                format!("{complete}undecided: {held}, and the rest were not run: {reason}")
            }
        };
        let states = if states < 1_000 { counted(states, "state") } else { format!("{} states", grouped(states)) };
        let note = if is_narrowed {
            "; schedules with both an election and another fault have one operation fewer"
        } else {
            ""
        };
        format!("scope {}: {states}{note}\n{end}\n", self.scope)
    }
}

impl Display for ScopeOutcome {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        if let ScopeEnd::Fails(FailingSchedule { flaw, script, .. }) = &self.end {
            writeln!(formatter, "{}\n\n{script}", flaw.text)?;
        }
        formatter.write_str(&self.summary())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bound_that_is_left_out_has_its_default() {
        assert_eq!("faults=0,servers=5".parse(), Ok(Scope { servers: 5, operations: 2, faults: 0 }));
        assert_eq!(Scope::default().to_string().parse(), Ok(Scope::default()));
    }

    #[test]
    fn thousands_are_grouped() {
        assert_eq!([0, 999, 1_000, 48_211, 1_002_003].map(grouped), ["0", "999", "1,000", "48,211", "1,002,003"]);
    }
}
