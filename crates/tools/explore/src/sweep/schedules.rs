//! Lists the schedules of a sweep, so that those come first that find most for their cost.
//!
//! The calls of the run without faults are grouped by calling service, called service and name. The groups are ordered by
//! their likely purpose: writes, reads, and then session calls such as `PING`.
//!
//! 1. *Screening* schedules have one kind of fault at several calls, except session calls and power losses. The faults
//!    with SIGTERM instead run alone, once for each callee.
//!    `pause-caller` and `kill-caller` also run alone at each *handover*: a call after
//!    which the caller writes to another service.
//! 2. The *recovery calls* are screened. These are the new calls of a schedule that passed stage 1, and the polls that only
//!    return data there. The faults that led to them are repeated.
//! 3. Each fault runs alone at each call. `restart-callee-twice` and `outage` run once for each pair of services.
//! 4. `lose-reply` and `lose-request` hit the recovery calls of each schedule that passed stage 1.
//! 5. Each fault runs alone at each recovery call, except `restart-callee-twice` and `outage`.
//! 6. The `lose-` and `kill-` faults of stage 3 run again, at the first request of each group.
//! 7. Where a name is only a position, each fault without SIGTERM runs alone at each request.
//!
//! A fault hits the first request of its group. In stage 3, the `lose-` and `kill-` faults hit the last one, so that no
//! later request repairs the damage. In a screening schedule, each `slow-request` hits a later request than the one before,
//! so that the delays do not add up. Requests whose replies have data are preferred to empty polls.

use std::collections::BTreeSet;

use splitbrain_commands::InterceptFault;
use splitbrain_proxy::CallPurpose;

use crate::action::intercept::InterceptAction;
use crate::sweep::catalog::{CallGroup, Occurrence};

/// More faults in one run would mostly hide each other, and outlast the load.
const MAX_COMBINED: usize = 10;
/// How many requests of a call are tried in stage 7.
pub const MAX_TRIED_REQUESTS: usize = 50;
/// These hit all connections of their callee, whichever call triggers them.
const STOPS: [&InterceptFault; 3] =
    [&InterceptFault::RESTART_CALLEE, &InterceptFault::RESTART_CALLEE_TWICE, &InterceptFault::OUTAGE];
const LOSSES: [&InterceptFault; 2] = [&InterceptFault::LOSE_REPLY, &InterceptFault::LOSE_REQUEST];
/// These are over at once, so they are also worth trying at the end of the load.
const BRIEF: [&InterceptFault; 4] = [
    &InterceptFault::LOSE_REPLY,
    &InterceptFault::LOSE_REQUEST,
    &InterceptFault::KILL_CALLER,
    &InterceptFault::KILL_CALLEE,
];
/// At a handover, these leave an operation half done, or let others overtake it.
const INTERRUPTIONS: [(Rank, &InterceptFault); 2] =
    [(Rank::HandoverPauses, &InterceptFault::PAUSE_CALLER), (Rank::HandoverKills, &InterceptFault::KILL_CALLER)];
/// Most of what these find in the screening, `hang`, `restart-callee-twice` and the handovers have found already.
const SCREENED_LAST: [&InterceptFault; 3] =
    [&InterceptFault::PAUSE_CALLER, &InterceptFault::DELAY_REPLY, &InterceptFault::RESTART_CALLEE];

/// The order of the screening. A pass has one schedule of each fault.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    FirstPass,
    HandoverPauses,
    LaterPasses { pass: usize },
    HandoverKills,
    LastFaults { pass: usize },
}

/// What makes a round run later than the others.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RoundCost {
    Usual,
    /// It costs as much as dozens of other faults.
    Outage,
    /// It needs simulated disks, and a kill at the same call finds most of what it finds.
    PowerLoss,
}

/// The faults of one fault period. If the script has no rounds, this is a whole schedule.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SweepRound {
    /// The faults that make the calls of a recovery happen.
    pub causes: Vec<InterceptAction>,
    /// The faults under test.
    pub faults: Vec<InterceptAction>,
}

impl SweepRound {
    /// Returns its faults in the order of their lines.
    pub fn all_faults(&self) -> Vec<InterceptAction> {
        [&self.causes[..], &self.faults].concat()
    }

    /// Returns the cost of its most costly fault.
    pub fn cost(&self) -> RoundCost {
        let cost_of = |action: &InterceptAction| match action.fault {
            fault if fault.is_power_loss() => RoundCost::PowerLoss,
            fault if *fault == InterceptFault::OUTAGE => RoundCost::Outage,
            _ => RoundCost::Usual,
        };
        self.causes.iter().chain(&self.faults).map(cost_of).max().unwrap_or(RoundCost::Usual)
    }

    fn lines(&self) -> Vec<String> {
        self.causes.iter().chain(&self.faults).map(ToString::to_string).collect()
    }
}

/// Some calls, and the faults without which they do not happen.
pub struct SweepStage<'s> {
    /// In the order in which they were triggered.
    pub causes: &'s [InterceptAction],
    pub groups: Vec<CallGroup>,
    pub faults: &'s [&'static InterceptFault],
}

impl SweepStage<'_> {
    /// Returns the schedules with many faults of one kind, those that stop each callee, and those at handovers.
    pub fn screening(&self) -> Vec<SweepRound> {
        let mut ranked = Vec::new();
        for &fault in self.faults.iter().filter(|fault| !fault.is_power_loss()) {
            let schedules = if STOPS.contains(&fault) { self.once_per_callee(fault) } else { self.combined(fault) };
            for (pass, schedule) in schedules.into_iter().enumerate() {
                let rank = match pass {
                    _ if SCREENED_LAST.contains(&fault) => Rank::LastFaults { pass },
                    0 => Rank::FirstPass,
                    _ => Rank::LaterPasses { pass },
                };
                ranked.push((rank, schedule));
            }
        }
        for (rank, fault) in INTERRUPTIONS {
            ranked.extend(self.at_handovers(fault).into_iter().map(|schedule| (rank, schedule)));
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        let mut schedules: Vec<_> = ranked.into_iter().map(|(_, schedule)| schedule).collect();
        let mut known = BTreeSet::new();
        schedules.retain(|schedule| known.insert(schedule.lines()));
        schedules
    }

    /// Returns one schedule for each handover. A second fault would also stop the replica that could take over.
    fn at_handovers(&self, fault: &'static InterceptFault) -> Vec<SweepRound> {
        if !self.faults.contains(&fault) || !self.causes.is_empty() {
            return Vec::new();
        }
        let handovers = self.groups.iter().filter(|group| group.is_handover);
        handovers.filter_map(|group| self.schedule(&[group], fault, Occurrence::First)).collect()
    }

    /// Returns all other schedules. A call of a recovery gets every fault after the first causes that lead to it. After
    /// other causes it may do something else, so it is lost there too.
    pub fn after_screening(&self, recoveries: &[SweepStage<'_>]) -> Vec<SweepRound> {
        let mut known_groups = Vec::new();
        let mut firsts = Vec::new();
        for stage in recoveries {
            let groups: Vec<_> = stage.groups.iter().filter(|group| group.adds_to(&known_groups)).cloned().collect();
            known_groups.extend_from_slice(&groups);
            firsts.push(SweepStage { groups, ..*stage });
        }
        let mut schedules: Vec<_> = firsts.iter().flat_map(SweepStage::screening).collect();
        schedules.extend(self.singles(Occurrence::Last));
        for fault in self.faults.iter().filter(|fault| LOSSES.contains(fault)) {
            schedules.extend(recoveries.iter().flat_map(|stage| stage.combined(fault)));
        }
        schedules.extend(firsts.iter().chain([self]).flat_map(|stage| stage.singles(Occurrence::First)));
        schedules.extend(self.at_each_request());
        let mut known: BTreeSet<_> = self.screening().iter().map(SweepRound::lines).collect();
        schedules.retain(|schedule| known.insert(schedule.lines()));
        schedules
    }

    fn at_each_request(&self) -> Vec<SweepRound> {
        let mut schedules = Vec::new();
        for &fault in self.faults.iter().filter(|fault| !STOPS.contains(fault)) {
            for group in self.groups.iter().filter(|group| group.is_position) {
                let at = |nth| self.schedule(&[group], fault, Occurrence::Nth(nth));
                schedules.extend((1..=MAX_TRIED_REQUESTS).map_while(at));
            }
        }
        schedules
    }

    fn combined(&self, fault: &'static InterceptFault) -> Vec<SweepRound> {
        let applies = |group: &&CallGroup| {
            group.purpose != CallPurpose::Session && group.intercept(fault, Occurrence::First, 0).is_some()
        };
        let groups: Vec<_> = self.groups.iter().filter(applies).collect();
        // Several short delays of one operation would add up to a timeout.
        let occurrence = if *fault == InterceptFault::SLOW_REQUEST { Occurrence::Spread } else { Occurrence::First };
        groups.chunks(MAX_COMBINED).filter_map(|groups| self.schedule(groups, fault, occurrence)).collect()
    }

    fn once_per_callee(&self, fault: &'static InterceptFault) -> Vec<SweepRound> {
        let mut callees = BTreeSet::new();
        let mut schedules: Vec<_> =
            self.groups.iter().filter_map(|group| self.schedule(&[group], fault, Occurrence::First)).collect();
        schedules.retain(|schedule| self.causes.is_empty() && callees.insert(schedule.faults[0].call.callee.clone()));
        schedules
    }

    /// Returns a schedule for each fault at each call. The two longest faults come once for each pair of services.
    fn singles(&self, of_brief_faults: Occurrence) -> Vec<SweepRound> {
        let mut schedules = Vec::new();
        let mut tried = BTreeSet::new();
        for groups in self.groups.chunk_by(|one, next| one.purpose == next.purpose) {
            for &fault in self.faults {
                let is_longest = STOPS[1..].contains(&fault);
                let occurrence = if BRIEF.contains(&fault) { of_brief_faults } else { Occurrence::First };
                for group in groups {
                    let Some(schedule) = self.schedule(&[group], fault, occurrence) else { continue };
                    if !is_longest
                        || self.causes.is_empty() && tried.insert((fault.word, &group.key.caller, &group.key.callee))
                    {
                        schedules.push(schedule);
                    }
                }
            }
        }
        schedules
    }

    fn schedule(
        &self,
        groups: &[&CallGroup],
        fault: &'static InterceptFault,
        occurrence: Occurrence,
    ) -> Option<SweepRound> {
        let faults: Vec<_> =
            groups.iter().enumerate().filter_map(|(index, group)| group.intercept(fault, occurrence, index)).collect();
        let needed = groups.iter().map(|group| group.earlier_faults).max()?;
        (!faults.is_empty()).then(|| SweepRound { causes: self.causes[..needed].to_vec(), faults })
    }
}
