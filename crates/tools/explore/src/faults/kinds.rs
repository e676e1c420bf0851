//! The kinds of faults. The values of `--faults`, its help, its errors and the notice about untried kinds are derived
//! from here.

use std::fmt::{self, Display, Formatter};

use splitbrain_commands::ThreadMode;

use crate::error::SearchSetupError;
use crate::faults::shape::{ClusterShape, always, has_client_hosts, has_links, has_sockets};
use crate::plan::{Plan, PlanLine};

/// A kind of faults for programs: one value of `--faults`.
#[derive(Debug)]
pub struct FaultKind {
    /// The value.
    pub name: &'static str,
    /// The kinds that the value also selects.
    includes: &'static [&'static Self],
    /// The sentence in the help, without its subject.
    help: &'static str,
    /// What a notice calls the kind if a search has not tried it.
    description: &'static str,
    /// Whether that notice is given for a cluster.
    is_suggested: fn(&ClusterShape) -> bool,
    /// Why the kind cannot be selected, as a sentence without its subject.
    obstacle: fn(&Plan, &ClusterShape) -> Option<&'static str>,
    traits: &'static [KindTrait],
}

/// What a search must know about all faults of a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum KindTrait {
    /// Selecting the kind makes episodes the main generator.
    NeedsEpisodes,
    /// The servers need simulated disks.
    NeedsDisks,
    HitsNetwork,
    EndsServers,
}

pub(super) static KINDS: &[&FaultKind] = &[
    &NETWORK,
    &PROCESSES,
    &RESETS,
    &POWER,
    &THREADS,
    &PACKETS,
    &STOPS,
    &DISKS,
    &CLOCKS,
    &SURVIVABLE,
    &DRIFT,
    &DATA_LOSS,
    &SYNCS,
];

pub static NETWORK: FaultKind = FaultKind {
    name: "network",
    includes: &[],
    help: "injects only network faults",
    description: "network faults",
    is_suggested: |cluster| has_links(cluster) || has_client_hosts(cluster),
    obstacle: |_, _| None,
    traits: &[KindTrait::HitsNetwork],
};
pub static PROCESSES: FaultKind = FaultKind {
    name: "all",
    includes: &[&NETWORK],
    help: "also pauses, kills and restarts servers",
    description: "kills and pauses",
    is_suggested: always,
    obstacle: |_, _| None,
    traits: &[KindTrait::EndsServers],
};
pub static RESETS: FaultKind = FaultKind {
    name: "resets",
    includes: &[],
    help: "resets TCP connections",
    description: "connection resets",
    is_suggested: |cluster| cluster.has_packets && (NETWORK.is_suggested)(cluster),
    obstacle: requires_sockets,
    traits: &[KindTrait::HitsNetwork],
};
pub static POWER: FaultKind = FaultKind {
    name: "power",
    includes: &[],
    help: "crashes one or all servers as in a power failure, so that unsynced writes are lost, and slows down disks",
    description: "power loss and slow disks",
    is_suggested: |cluster| cluster.can_lose_power,
    obstacle: |_, _| None,
    traits: &[KindTrait::NeedsDisks, KindTrait::EndsServers],
};
/// The supervisor injects these, so no `Fault` has this kind.
pub static THREADS: FaultKind = FaultKind {
    name: "threads",
    includes: &[],
    help: "holds single threads at locks and syscalls, to find races",
    description: "thread stalls",
    // Stalls test a program's threads and not its fault tolerance.
    is_suggested: |_| false,
    obstacle: obstacle_to_stalls,
    traits: &[],
};
pub static PACKETS: FaultKind = FaultKind {
    name: "packets",
    includes: &[],
    help: "holds, reorders, duplicates and splits packets",
    description: "late and split packets",
    is_suggested: |cluster| has_sockets(cluster) && (NETWORK.is_suggested)(cluster),
    obstacle: |_, _| None,
    traits: &[KindTrait::NeedsEpisodes, KindTrait::HitsNetwork],
};
pub static STOPS: FaultKind = FaultKind {
    name: "stops",
    includes: &[],
    help: "shuts servers down with a signal",
    description: "shutdowns",
    is_suggested: has_sockets,
    obstacle: requires_sockets,
    traits: &[KindTrait::NeedsEpisodes, KindTrait::EndsServers],
};
pub static DISKS: FaultKind = FaultKind {
    name: "disks",
    includes: &[],
    help: "lets disks fill up, fail and stall",
    description: "disk errors",
    is_suggested: has_sockets,
    obstacle: |_, _| None,
    traits: &[KindTrait::NeedsEpisodes, KindTrait::NeedsDisks, KindTrait::EndsServers],
};
pub static CLOCKS: FaultKind = FaultKind {
    name: "clocks",
    includes: &[],
    help: "sets the date forward and back",
    description: "clock jumps",
    is_suggested: has_sockets,
    obstacle: |_, _| None,
    traits: &[KindTrait::NeedsEpisodes],
};
pub static SURVIVABLE: FaultKind = FaultKind {
    name: "survivable",
    includes: &[&NETWORK, &PROCESSES, &RESETS, &POWER, &PACKETS, &STOPS, &DISKS, &CLOCKS],
    help: "selects all of these but `threads`: the faults that a correct system must survive",
    description: "survivable faults",
    is_suggested: |_| false,
    obstacle: |_, _| None,
    traits: &[],
};
pub static DRIFT: FaultKind = FaultKind {
    name: "drift",
    includes: &[],
    help: "changes the speed of clocks, which breaks correct leases",
    description: "clock drift",
    is_suggested: |_| false,
    obstacle: |_, _| None,
    traits: &[KindTrait::NeedsEpisodes],
};
pub static DATA_LOSS: FaultKind = FaultKind {
    name: "data-loss",
    includes: &[],
    help: "wipes one disk or lets it lie about syncs, so a correct system may lose data",
    description: "lost disks",
    is_suggested: |_| false,
    obstacle: |_, _| None,
    traits: &[KindTrait::NeedsEpisodes, KindTrait::NeedsDisks, KindTrait::EndsServers],
};

pub static SYNCS: FaultKind = FaultKind {
    name: "syncs",
    includes: &[],
    help: "lets syncs fail for a moment and leaves the server running, to find errors that it ignores",
    description: "brief sync errors",
    is_suggested: |_| false,
    obstacle: |_, _| None,
    traits: &[KindTrait::NeedsEpisodes, KindTrait::NeedsDisks, KindTrait::EndsServers],
};

fn requires_sockets(_: &Plan, cluster: &ClusterShape) -> Option<&'static str> {
    let text = "requires servers that use TCP; add --gateway to --run, or `network=ip` to the script's `run` command";
    if cluster.has_packets { None } else { Some(text) }
}

fn obstacle_to_stalls(plan: &Plan, _: &ClusterShape) -> Option<&'static str> {
    // Released scripts may have `threads=scripted` from their first period on.
    let later = if plan.has_periods() { &[] } else { &plan.lines[plan.first_slot().position..] };
    let lines = || plan.startup().iter().chain(later);
    if lines().any(|line| line.threads() == Some(ThreadMode::Scripted)) {
        return Some("conflicts with `threads=scripted` in the script; remove that option and the `stall` lines");
    }
    if lines().any(PlanLine::is_run) { None } else { Some("requires a program; add a `run` command to the script") }
}

impl PartialEq for FaultKind {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl FaultKind {
    /// The default of `--faults`.
    pub const DEFAULT: &Self = &PROCESSES;

    /// Returns the kind for a value of `--faults`.
    #[must_use]
    pub fn named(name: &str) -> Option<&'static Self> {
        KINDS.iter().copied().find(|kind| kind.name == name)
    }

    /// Returns the values of `--faults`, the default first.
    pub fn names() -> impl Iterator<Item = &'static str> {
        let others = KINDS.iter().copied().filter(|kind| *kind != Self::DEFAULT);
        std::iter::once(Self::DEFAULT).chain(others).map(|kind| kind.name)
    }

    /// Returns the sentences that explain the values.
    #[must_use]
    pub fn help() -> String {
        KINDS.iter().map(|kind| format!("`{}` {}.", kind.name, kind.help)).collect::<Vec<_>>().join(" ")
    }
}

/// The kinds of faults of a search. Displayed, it is the shortest value of `--faults` that selects them.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultKinds(Vec<&'static FaultKind>);

impl FaultKinds {
    /// Returns these kinds and those that they include.
    #[must_use]
    pub fn of(named: &[&'static FaultKind]) -> Self {
        let is_selected = |kind: &&FaultKind| named.iter().any(|it| it == kind || it.includes.contains(kind));
        Self(KINDS.iter().copied().filter(is_selected).collect())
    }

    pub(crate) fn contains(&self, kind: &FaultKind) -> bool {
        self.0.contains(&kind)
    }

    fn any_has(&self, wanted: KindTrait) -> bool {
        self.0.iter().any(|kind| kind.traits.contains(&wanted))
    }

    /// Returns those of the kinds that end no server.
    pub(crate) fn sparing_servers(&self) -> Self {
        let mut kinds = self.0.clone();
        kinds.retain(|kind| !kind.traits.contains(&KindTrait::EndsServers));
        Self(kinds)
    }

    /// Returns whether one of the kinds is drawn only in episodes.
    #[must_use]
    pub fn needs_episodes(&self) -> bool {
        self.any_has(KindTrait::NeedsEpisodes)
    }

    pub(crate) fn has_network_faults(&self) -> bool {
        self.any_has(KindTrait::HitsNetwork)
    }

    pub(crate) fn needs_disks(&self) -> bool {
        self.any_has(KindTrait::NeedsDisks)
    }

    /// Returns the kinds that no other one includes.
    fn named(&self) -> impl Iterator<Item = &&'static FaultKind> {
        self.0.iter().filter(|kind| !self.0.iter().any(|other| other.includes.contains(kind)))
    }

    /// Stalls begin with the first line of a script, unlike the faults of the nemesis.
    pub(crate) fn has_only_stalls(&self) -> bool {
        self.0 == [&THREADS]
    }

    /// Returns an error if a plan rules out one of the kinds.
    pub(crate) fn check(&self, plan: &Plan, cluster: &ClusterShape) -> Result<(), SearchSetupError> {
        for kind in self.named() {
            if let Some(obstacle) = (kind.obstacle)(plan, cluster) {
                return Err(SearchSetupError::UnusableKind { kind: kind.name, obstacle });
            }
        }
        Ok(())
    }

    /// Returns a notice about the other kinds that apply to a cluster, if there are any.
    pub(crate) fn untried_notice(&self, cluster: &ClusterShape) -> Option<String> {
        let mut untried = KINDS.to_vec();
        untried.retain(|kind| !self.contains(kind) && (kind.is_suggested)(cluster));
        if untried.is_empty() {
            return None;
        }
        let names = untried.iter().map(|kind| kind.description).collect::<Vec<_>>().join(", ");
        if has_sockets(cluster) {
            untried.push(&SURVIVABLE);
        }
        let all = Self::of(&[&self.0[..], &untried].concat());
        Some(format!("faults not tried: {names}; to include them, use `--faults {all}`"))
    }
}

impl Default for FaultKinds {
    fn default() -> Self {
        Self::of(&[FaultKind::DEFAULT])
    }
}

impl Display for FaultKinds {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&self.named().map(|kind| kind.name).collect::<Vec<_>>().join(","))
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::NodeName;

    use super::*;
    use crate::faults::rapid_faults;

    #[test]
    fn a_selection_has_one_spelling() {
        assert_eq!(FaultKinds::of(&[&POWER, &NETWORK, &PROCESSES, &POWER]).to_string(), "all,power");
        assert_eq!(FaultKinds::of(&[&NETWORK, &PROCESSES]), FaultKinds::default());
    }

    #[test]
    fn a_single_server_gets_no_network_faults_and_no_notice_of_them() {
        let cluster = ClusterShape { servers: vec![NodeName::server(1)], has_packets: true, ..Default::default() };
        assert!(rapid_faults(&cluster, &FaultKinds::of(&[&NETWORK])).is_empty());
        assert_eq!(FaultKinds::default().untried_notice(&cluster), None);
        let notice = FaultKinds::of(&[&POWER]).untried_notice(&cluster).unwrap();
        assert!(notice.ends_with("`--faults all,power`") && !notice.contains(NETWORK.description), "{notice}");
    }
}
