//! Compares the runs of one script under several protocols.
//!
//! Equal runs give equal bytes. `docs/writing/stores.md` explains each metric.
//!
//! Deliberately missing: running the script, and a judgement which protocol is better.

mod object;
mod table;

use splitbrain_core::base::Verdict;
use splitbrain_core::finding::Finding;
use splitbrain_protocols::{Consistency, PROTOCOLS, Protocol};
use splitbrain_script::Diagnostic;

use crate::check::{listed_protocols, own_program};
use crate::command::Statement;
use crate::statistics::Figures;

/// The results of one script under several protocols.
#[derive(Clone, Debug, Default)]
pub struct Comparison {
    /// The result of each protocol, in the order in which they are shown.
    pub results: Vec<ProtocolResult>,
}

/// The result of a script under one protocol.
#[derive(Clone, Debug)]
pub struct ProtocolResult {
    /// What the servers ran.
    pub system: ComparedSystem,
    /// How the run ended.
    pub verdict: Verdict,
    /// What the run could not test.
    pub gaps: Vec<Finding>,
    /// The statistics of the run. If it stopped early, they cover the time until then.
    pub figures: Figures,
}

impl ProtocolResult {
    /// Returns whether the servers are known to elect a leader, and to report each change of it.
    fn has_leaders(&self) -> bool {
        matches!(self.system, ComparedSystem::BuiltIn(protocol) if protocol.consistency == Consistency::Consensus)
    }
}

/// What the servers of one run of a comparison run.
#[derive(Clone, Debug)]
pub enum ComparedSystem {
    /// A built-in protocol.
    BuiltIn(&'static Protocol),
    /// The program of the system file with this path.
    File(String),
}

impl ComparedSystem {
    /// Returns the name of its column.
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Self::BuiltIn(protocol) => protocol.name,
            Self::File(path) => path,
        }
    }

    /// Returns whether it is known to have this type of messages.
    fn has_message_type(&self, kind: &str) -> bool {
        matches!(self, Self::BuiltIn(protocol) if protocol.all_message_types().any(|known| known == kind))
    }
}

impl Comparison {
    /// Returns the comparison for people: a header with the protocols, and a line for each metric.
    #[must_use]
    pub fn table(&self) -> String {
        table::render(&self.results)
    }

    /// Returns the comparison for programs: a JSON object on one line, without a line break.
    #[must_use]
    pub fn object(&self) -> String {
        object::render(&self.results)
    }

    /// Returns the worst verdict of all runs.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        self.results.iter().map(|result| result.verdict).max().unwrap_or_default()
    }
}

/// Returns the protocols to compare if the user names none. These are the protocols that the script lists, if there are
/// several. Otherwise they are all protocols, or all with consensus if the script is for one of those.
#[must_use]
pub fn protocols_to_compare(statements: &[Statement]) -> Vec<&'static Protocol> {
    let listed = listed_protocols(statements);
    let own = match listed.as_slice() {
        [] => &PROTOCOLS[0],
        [own] => own,
        [_, _, ..] => return listed,
    };
    let is_one = |protocol: &&Protocol| match own.consistency {
        Consistency::Consensus => protocol.consistency == Consistency::Consensus,
        Consistency::Eventual => true,
    };
    PROTOCOLS.iter().filter(is_one).collect()
}

/// Returns the error for comparing a script whose servers run a user's own program, because there is no protocol to
/// choose.
#[must_use]
pub fn check_comparable(statements: &[Statement]) -> Option<Diagnostic> {
    own_program(statements).map(|run| {
        Diagnostic::new("cannot compare the built-in protocols: this script runs its own server program", run.place)
            .label("this command replaces the built-in servers")
            .help("move this line into a file, and name that with --system; or use `master run` to run the script once")
    })
}

#[cfg(test)]
mod tests {
    use splitbrain_script as script;
    use splitbrain_script::Source;

    use super::*;
    use crate::TABLE;

    #[test]
    fn a_script_is_compared_under_the_protocols_that_it_lists() {
        let names = |text: &str| {
            let source = Source::from_bytes("a.txt", text.as_bytes().to_vec()).unwrap();
            let script = script::parse(&TABLE, &source).unwrap();
            protocols_to_compare(&script.statements).iter().map(|protocol| protocol.name).collect::<Vec<_>>()
        };
        assert_eq!(names("protocol multi-paxos gossip\n"), ["multi-paxos", "gossip"]);
        assert_eq!(names("joinServer 0\n"), Protocol::names());
        let consensus = PROTOCOLS.iter().filter(|protocol| protocol.consistency == Consistency::Consensus);
        assert_eq!(names("protocol multi-paxos\n"), consensus.map(|protocol| protocol.name).collect::<Vec<_>>());
    }
}
