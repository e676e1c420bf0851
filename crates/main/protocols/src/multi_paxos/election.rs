//! Ballot leader election: rounds of heartbeats find a leader that a majority can reach.
//!
//! In each round a server sends heartbeats to all others, and takes the ballots from their answers. A server that hears
//! no majority (itself included) is not a *candidate* until it raises its ballot, and its answers say so. The greatest
//! ballot among the candidates leads. If all of them are below the leader's ballot, the leader is lost: a server that
//! hears a majority raises its own ballot above the leader's, and is a candidate with it in the next round. So a server
//! that a majority can reach takes over from one that it cannot reach, even where no two servers are connected to the
//! same others.
//!
//! A restarted server is not a candidate either: because of the ballot of its earlier incarnation, the others would
//! take it for the leader that it no longer is.
//!
//! Source: Ng, Haridi, Carbone 2023, "Omni-Paxos: Breaking the Barriers of Partial Connectivity", section 5.2 and
//! figure 4.
//!
//! Deliberately missing: timers, and what a leader does.

use std::collections::BTreeMap;

use splitbrain_core::base::NodeName;

use crate::multi_paxos::ballot::Ballot;

/// What a server reports about itself in a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// The server's own ballot.
    pub ballot: Ballot,
    /// Whether the server has heard a majority in each round since it raised this ballot.
    pub is_candidate: bool,
}

/// The election as one server sees it.
///
/// Invariants:
/// 1. The leader's ballot never decreases, except at a learner.
/// 2. The own ballot never decreases, also across restarts, once it is above the first.
#[derive(Debug)]
pub struct Election {
    own: Candidate,
    /// The greatest ballot number that this server has used, in any incarnation.
    used: u64,
    majority: usize,
    round: u64,
    leader: Option<Ballot>,
    /// The answers to this round's heartbeats.
    heard: BTreeMap<NodeName, Candidate>,
    /// The last round in which this server was nominated.
    nominated_in: Option<u64>,
}

/// The result of a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElectionResult {
    /// The leader is the same, or still unknown.
    Unchanged,
    /// This ballot leads from now on.
    Leads(Ballot),
    /// The leader is lost. This server has raised its own ballot, which has to be on the disk before others learn of
    /// it.
    Raised(Ballot),
}

impl Election {
    /// Creates the election of a server in its first incarnation, in a cluster of `servers` servers.
    pub fn new(name: NodeName, servers: usize) -> Self {
        Self {
            own: Candidate { ballot: Ballot::first(name), is_candidate: true },
            used: 0,
            majority: servers / 2 + 1,
            round: 0,
            leader: None,
            heard: BTreeMap::new(),
            nominated_in: None,
        }
    }

    /// Prepares the election of a later incarnation. `used` is the greatest number among the ballots that the server
    /// raised in earlier ones, and `promised` the ballot that it promised last.
    pub fn recover(&mut self, used: u64, promised: Option<Ballot>) {
        self.own.is_candidate = false;
        self.used = used;
        self.leader = promised;
    }

    /// Returns what this server reports about itself.
    pub fn own(&self) -> Candidate {
        self.own
    }

    /// Returns the ballot that leads, as far as this server knows.
    pub fn leader(&self) -> Option<Ballot> {
        self.leader
    }

    /// Returns the number of the current round.
    pub fn round(&self) -> u64 {
        self.round
    }

    /// Notes another server's answer to a heartbeat. Answers of earlier rounds do not count.
    pub fn note_answer(&mut self, from: NodeName, round: u64, candidate: Candidate) {
        if round == self.round {
            // Keep the greater ballot: an answer can arrive after a later message of its sender.
            let heard = self.heard.entry(from).or_insert(candidate);
            if candidate.ballot > heard.ballot {
                *heard = candidate;
            }
        }
    }

    /// Notes that a server leads, or prepares to lead, with a ballot. In this round the server therefore counts as a
    /// candidate with it. In later rounds only its answers count: a server that can send but not receive repeats its
    /// `prepare`, and must not remain the leader.
    pub fn note_leader(&mut self, ballot: Ballot) {
        if self.leader < Some(ballot) {
            self.leader = Some(ballot);
            self.note_candidate(ballot);
        }
    }

    /// Counts the server that has prepared `ballot` as a candidate in this round.
    pub fn note_candidate(&mut self, ballot: Ballot) {
        if ballot.server != self.own.ballot.server {
            self.note_answer(ballot.server, self.round, Candidate { ballot, is_candidate: true });
        }
    }

    /// Notes that this server is nominated. It stays a candidate even if this round brings no majority: the round's
    /// heartbeats were sent earlier, maybe before the others had started or a link was healed.
    pub fn note_nomination(&mut self) {
        self.nominated_in = Some(self.round);
    }

    /// Raises this server's ballot above all that it knows, and returns the new one.
    pub fn raise(&mut self) -> Ballot {
        // A ballot of this server must not be used twice, even if nobody has led with it.
        let leader_number = self.leader.map_or(0, |leader| leader.number);
        let server = self.own.ballot.server;
        let greatest = Ballot { number: leader_number.max(self.used), server };
        let ballot = greatest.next(server);
        self.own = Candidate { ballot, is_candidate: true };
        self.used = ballot.number;
        ballot
    }

    /// Follows the leader that the others name. Only a learner does this, because it takes no part in elections.
    pub fn follow(&mut self, leader: Ballot) {
        self.leader = Some(leader);
    }

    /// Begins the next round without an election.
    pub fn skip_round(&mut self) {
        self.round += 1;
        self.heard.clear();
    }

    /// Ends the round with an election, and begins the next one.
    pub fn end_round(&mut self) -> ElectionResult {
        let is_nominated = self.nominated_in == Some(self.round);
        self.round += 1;
        let heard = std::mem::take(&mut self.heard);
        if heard.len() + 1 < self.majority {
            // The others must not elect a server that does not hear a majority.
            if !is_nominated {
                self.own.is_candidate = false;
            }
            return ElectionResult::Unchanged;
        }
        let candidates = heard.values().chain([&self.own]).filter(|candidate| candidate.is_candidate);
        let greatest = candidates.map(|candidate| candidate.ballot).max();
        match greatest {
            Some(greatest) if self.leader.is_none_or(|leader| greatest > leader) => {
                self.leader = Some(greatest);
                ElectionResult::Leads(greatest)
            }
            Some(greatest) if Some(greatest) == self.leader => ElectionResult::Unchanged,
            // All candidates are below the leader's ballot: the leader is lost.
            Some(_) | None => ElectionResult::Raised(self.raise()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn s(number: u32) -> NodeName {
        NodeName::server(number)
    }

    /// Runs `count` rounds of elections. `hears` tells whether the server with the first number hears the second.
    fn rounds(elections: &mut [Election], count: usize, hears: impl Fn(u32, u32) -> bool) -> Vec<ElectionResult> {
        let mut verdicts = Vec::new();
        for _ in 0..count {
            let own: Vec<_> = elections.iter().map(Election::own).collect();
            for election in elections.iter_mut() {
                let me = election.own().ballot.server;
                for candidate in own.iter().filter(|other| hears(me.number, other.ballot.server.number)) {
                    if candidate.ballot.server != me {
                        election.note_answer(candidate.ballot.server, election.round(), *candidate);
                    }
                }
                verdicts.push(election.end_round());
            }
        }
        verdicts
    }

    fn five() -> Vec<Election> {
        (1..=5).map(|number| Election::new(s(number), 5)).collect()
    }

    fn leaders(elections: &[Election]) -> Vec<u32> {
        elections.iter().map(|election| election.leader().map_or(0, |ballot| ballot.server.number)).collect()
    }

    #[test]
    fn greatest_quorum_connected_ballot_becomes_stable_leader() {
        let mut elections = five();
        rounds(&mut elections, 1, |_, _| true);
        assert_eq!(leaders(&elections), [5; 5]);
        let later = rounds(&mut elections, 20, |_, _| true);
        assert!(later.iter().all(|verdict| *verdict == ElectionResult::Unchanged));
    }

    #[test]
    fn server_without_quorum_neither_raises_ballot_nor_leads() {
        let mut elections = five();
        let verdicts = rounds(&mut elections, 20, |_, _| false);
        assert!(verdicts.iter().all(|verdict| *verdict == ElectionResult::Unchanged));
        assert_eq!(leaders(&elections), [0; 5]);
        assert!(elections.iter().all(|election| !election.own().is_candidate));
    }

    /// Omni-Paxos, section 2, figure 1a: server 5 has led, and then all links are cut except those of server 1.
    #[test]
    fn server_reachable_by_all_leads_after_quorum_loss() {
        let mut elections = five();
        rounds(&mut elections, 1, |_, _| true);
        let verdicts = rounds(&mut elections, 20, |me, other| me == 1 || other == 1);
        assert_eq!(leaders(&elections)[0], 1);
        let raised = verdicts.iter().filter(|verdict| matches!(verdict, ElectionResult::Raised(_))).count();
        assert!(raised <= 2, "the ballot is raised {raised} times");
    }

    /// Figure 1c: server 3 has led, and then the link between servers 1 and 3 is cut. Server 2 hears both.
    #[test]
    fn leader_changes_are_bounded_in_chain_topology() {
        let mut elections: Vec<_> = (1..=3).map(|number| Election::new(s(number), 3)).collect();
        rounds(&mut elections, 1, |_, _| true);
        assert_eq!(leaders(&elections), [3; 3]);
        let verdicts = rounds(&mut elections, 20, |me, other| me == 2 || other == 2);
        let raised = verdicts.iter().filter(|verdict| matches!(verdict, ElectionResult::Raised(_))).count();
        assert!(raised <= 2, "the ballot is raised {raised} times");
        assert_eq!(leaders(&elections)[1], leaders(&elections)[0]);
    }

    #[test]
    fn restarted_server_is_not_candidate_and_never_reuses_ballot() {
        let mut election = Election::new(s(1), 3);
        election.recover(4, Some(Ballot { number: 3, server: s(2) }));
        assert!(!election.own().is_candidate);
        assert_eq!(election.raise(), Ballot { number: 5, server: s(1) });
        assert_eq!(election.raise(), Ballot { number: 6, server: s(1) });
    }

    /// Otherwise every other server would take the leader for lost in the round in which it was nominated.
    #[test]
    fn prepare_counts_as_heartbeat_response_in_its_round() {
        let mut election = Election::new(s(1), 3);
        let early = Candidate { ballot: Ballot::first(s(3)), is_candidate: true };
        election.note_answer(s(3), 0, early);
        election.note_answer(s(2), 0, Candidate { ballot: Ballot::first(s(2)), is_candidate: true });
        election.note_leader(Ballot { number: 7, server: s(3) });
        election.note_answer(s(3), 0, early);
        assert_eq!(election.end_round(), ElectionResult::Unchanged);
        assert_eq!(election.leader(), Some(Ballot { number: 7, server: s(3) }));
    }
}
