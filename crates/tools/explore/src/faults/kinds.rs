//! The kinds of faults. The values of `--faults`, its help, its errors and the notices about untried kinds are derived
//! from here.
//!
//! By default a search has each kind that a correct system must survive, and that its servers support. A kind that the
//! user names is required instead: the search is invalid if the servers do not support it.

use std::fmt::{self, Display, Formatter};

use crate::faults::shape::{ClusterShape, has_peers};

/// A kind of faults for programs: one value of `--faults`.
#[derive(Debug)]
pub struct FaultKind {
    /// The value.
    pub name: &'static str,
    /// The sentence in the help, without its subject.
    help: &'static str,
    /// The other kinds whose faults it also injects, as a power loss also kills a server.
    implies: &'static [&'static Self],
    traits: &'static [KindTrait],
}

/// What a search must know about all faults of a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum KindTrait {
    /// A correct system may fail under it, so a search has it only on request.
    OptIn,
    /// Only episodes have it, and they need the supervisor.
    NeedsEpisodes,
    /// The servers need simulated disks.
    NeedsDisks,
    NeedsSockets,
    HitsNetwork,
    /// The script or its system file must say something.
    Needs(Declaration),
}

/// What a system file says of a system, if a kind of faults depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Declaration {
    OwnAddresses,
    ChangingAddresses,
    MemberChange,
    Upgrade,
    OtherAction,
}

impl Declaration {
    /// Returns what the servers lack for it, as the object of "requires".
    fn unmet_need(self, cluster: &ClusterShape) -> Option<&'static str> {
        let operations = &cluster.operations;
        let (is_met, need) = match self {
            Self::OwnAddresses => (operations.has_own_addresses, "servers with `network=ip`"),
            Self::ChangingAddresses => (operations.has_changing_addresses, "servers with `addresses=changing`"),
            Self::MemberChange => {
                (operations.can_add || operations.can_remove, "a system with `add` or `remove`, and only one `run`")
            }
            Self::Upgrade => (operations.can_upgrade, "a system with `upgrade`, and only one `run`"),
            Self::OtherAction => (!operations.actions.is_empty(), "a system with an `action` line"),
        };
        (!is_met).then_some(need)
    }
}

/// All kinds, the milder ones first.
pub(crate) static KINDS: &[&FaultKind] = &[
    &NETWORK, &RESETS, &PACKETS, &CLOCKS, &NAMES, &PROCESSES, &STOPS, &ADDRESSES, &ACTIONS, &UPGRADES, &MEMBERS,
    &POWER, &SYNCS, &DISKS, &THREADS, &DRIFT, &DAMAGE, &DATA_LOSS,
];

pub static NETWORK: FaultKind = FaultKind {
    name: "network",
    help: "cuts links, and makes them slow or lossy",
    implies: &[],
    traits: &[KindTrait::HitsNetwork],
};
pub static RESETS: FaultKind = FaultKind {
    name: "resets",
    help: "resets TCP connections",
    implies: &[],
    traits: &[KindTrait::NeedsSockets, KindTrait::HitsNetwork],
};
pub static PACKETS: FaultKind = FaultKind {
    name: "packets",
    help: "holds, reorders, duplicates and splits packets",
    implies: &[],
    traits: &[KindTrait::NeedsEpisodes, KindTrait::HitsNetwork],
};
pub static CLOCKS: FaultKind = FaultKind {
    name: "clocks",
    help: "sets the date forward and back",
    implies: &[],
    traits: &[KindTrait::NeedsEpisodes],
};
pub static NAMES: FaultKind = FaultKind {
    name: "names",
    help: "lets the lookups of names fail or take time",
    implies: &[],
    traits: &[KindTrait::Needs(Declaration::OwnAddresses), KindTrait::NeedsSockets, KindTrait::NeedsEpisodes],
};

pub static PROCESSES: FaultKind =
    FaultKind { name: "processes", help: "pauses, kills and restarts servers", implies: &[], traits: &[] };
pub static STOPS: FaultKind = FaultKind {
    name: "stops",
    help: "shuts servers down with a signal",
    implies: &[&PROCESSES],
    traits: &[KindTrait::NeedsSockets, KindTrait::NeedsEpisodes],
};
pub static ADDRESSES: FaultKind = FaultKind {
    name: "addresses",
    help: "restarts a server with a new address",
    implies: &[&PROCESSES],
    traits: &[KindTrait::Needs(Declaration::ChangingAddresses), KindTrait::NeedsSockets, KindTrait::NeedsEpisodes],
};

pub static ACTIONS: FaultKind = FaultKind {
    name: "actions",
    help: "performs the declared actions, such as a compaction",
    implies: &[],
    traits: &[KindTrait::Needs(Declaration::OtherAction), KindTrait::NeedsSockets, KindTrait::NeedsEpisodes],
};

pub static UPGRADES: FaultKind = FaultKind {
    name: "upgrades",
    help: "upgrades the servers one by one",
    implies: &[],
    traits: &[KindTrait::Needs(Declaration::Upgrade), KindTrait::NeedsSockets, KindTrait::NeedsEpisodes],
};

pub static MEMBERS: FaultKind = FaultKind {
    name: "members",
    help: "adds and removes servers",
    implies: &[],
    traits: &[KindTrait::Needs(Declaration::MemberChange), KindTrait::NeedsSockets, KindTrait::NeedsEpisodes],
};

pub static POWER: FaultKind = FaultKind {
    name: "power",
    help: "crashes one or all servers as in a power failure, so that unsynced writes are lost, and slows down disks",
    implies: &[&PROCESSES],
    traits: &[KindTrait::NeedsDisks],
};
/// Only a reboot makes the page cache agree with the disk after a failed sync, so this kind has power losses too.
pub static SYNCS: FaultKind = FaultKind {
    name: "syncs",
    help: "lets syncs fail for a moment and leaves the server running, to find errors that it ignores",
    implies: &[&PROCESSES, &POWER],
    traits: &[KindTrait::NeedsEpisodes, KindTrait::NeedsDisks],
};
pub static DISKS: FaultKind = FaultKind {
    name: "disks",
    help: "lets disks fill up, fail and stall",
    implies: &[&PROCESSES, &POWER, &SYNCS],
    traits: &[KindTrait::NeedsEpisodes, KindTrait::NeedsDisks],
};
/// The supervisor injects these, so no `Fault` has this kind.
pub static THREADS: FaultKind = FaultKind {
    name: "threads",
    help: "holds single threads to find races, with breakpoints that can disturb a correct program",
    implies: &[],
    traits: &[KindTrait::OptIn],
};
pub static DRIFT: FaultKind = FaultKind {
    name: "drift",
    help: "changes the speed of clocks, which breaks correct leases",
    implies: &[],
    traits: &[KindTrait::OptIn, KindTrait::NeedsEpisodes],
};
pub static DAMAGE: FaultKind = FaultKind {
    name: "damage",
    help: "flips a bit in a file of one server, or truncates it, which plain Raft does not survive",
    implies: &[&PROCESSES],
    traits: &[KindTrait::OptIn, KindTrait::NeedsEpisodes, KindTrait::NeedsDisks],
};

pub static DATA_LOSS: FaultKind = FaultKind {
    name: "data-loss",
    help: "wipes one disk or lets it lie about syncs, so a correct system may lose data",
    implies: &[&PROCESSES, &POWER],
    traits: &[KindTrait::OptIn, KindTrait::NeedsEpisodes, KindTrait::NeedsDisks],
};

impl PartialEq for FaultKind {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl FaultKind {
    fn has(&self, wanted: KindTrait) -> bool {
        self.traits.contains(&wanted)
    }

    /// Returns whether the faults of the other kind are among its own.
    pub(crate) fn covers(&self, other: &Self) -> bool {
        self == other || self.implies.contains(&other)
    }

    /// Returns what the servers lack for it, as the object of "requires".
    fn unmet_need(&self, cluster: &ClusterShape) -> Option<&'static str> {
        if self.has(KindTrait::NeedsSockets) && !cluster.has_packets {
            return Some("servers that use TCP (--gateway with --run, or `network=ip` on the script's `run` line)");
        }
        if self.has(KindTrait::NeedsEpisodes) && !cluster.support.is_supervised {
            return Some("servers that run under the supervisor, in virtual time");
        }
        if self.has(KindTrait::NeedsDisks) && !cluster.support.can_lose_power {
            return Some("servers in virtual time that are supervised or report their writes");
        }
        self.traits
            .iter()
            .find_map(|it| if let KindTrait::Needs(needed) = it { needed.unmet_need(cluster) } else { None })
    }

    /// Returns why a search leaves it out, unless the user has named it.
    fn obstacle(&self, cluster: &ClusterShape) -> Option<String> {
        let is_idle = self.has(KindTrait::NeedsDisks) && cluster.support.has_idle_disks;
        let need = self.unmet_need(cluster).or(is_idle.then_some("servers that write to {data}"))?;
        Some(format!("only for {need}"))
    }
}

/// A value of `--faults`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum FaultChoice {
    /// Each kind that a correct system must survive, as far as the servers support it.
    All,
    /// One kind.
    Kind(&'static FaultKind),
}

impl FaultChoice {
    /// The names of [`Self::All`]. The first is the default of `--faults`.
    pub const NAMES_OF_ALL: [&str; 2] = ["all", "survivable"];

    /// Returns the choice with a name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        if Self::NAMES_OF_ALL.contains(&name) {
            return Some(Self::All);
        }
        KINDS.iter().copied().find(|kind| kind.name == name).map(Self::Kind)
    }

    /// Returns the values of `--faults`, the default first.
    pub fn names() -> impl Iterator<Item = &'static str> {
        Self::NAMES_OF_ALL.into_iter().chain(KINDS.iter().map(|kind| kind.name))
    }

    /// Returns the sentences that explain the values.
    #[must_use]
    pub fn help() -> String {
        let explain = |is_opt_in: bool| {
            let kinds = KINDS.iter().filter(|kind| kind.has(KindTrait::OptIn) == is_opt_in);
            kinds.map(|kind| format!("`{}` {}.", kind.name, kind.help)).collect::<Vec<_>>().join(" ")
        };
        format!(
            "`all`, also named `survivable`, selects the kinds that a correct system must survive, as far as the \
             servers support them: {} It does not select these: {}",
            explain(false),
            explain(true)
        )
    }
}

/// The kinds of faults of a search. Displayed, it is the shortest value of `--faults` that selects them.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultKinds {
    /// In the order of [`KINDS`].
    selected: Vec<&'static FaultKind>,
    /// Those of them that the user has named.
    required: Vec<&'static FaultKind>,
}

impl FaultKinds {
    /// Returns the kinds that these values of `--faults` select.
    #[must_use]
    pub fn chosen(choices: &[FaultChoice]) -> Self {
        let is_named = |kind: &&'static FaultKind| choices.contains(&FaultChoice::Kind(kind));
        let has_all = choices.contains(&FaultChoice::All);
        let is_selected = |kind: &&'static FaultKind| is_named(kind) || has_all && !kind.has(KindTrait::OptIn);
        Self {
            selected: KINDS.iter().copied().filter(is_selected).collect(),
            required: KINDS.iter().copied().filter(is_named).collect(),
        }
    }

    /// Returns exactly these kinds.
    pub(crate) fn of(kinds: &[&'static FaultKind]) -> Self {
        Self::chosen(&Vec::from_iter(kinds.iter().copied().map(FaultChoice::Kind)))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &'static FaultKind> {
        self.selected.iter().copied()
    }

    pub(crate) fn contains(&self, kind: &FaultKind) -> bool {
        self.selected.contains(&kind)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.selected.is_empty()
    }

    fn any_has(&self, wanted: KindTrait) -> bool {
        self.iter().any(|kind| kind.has(wanted))
    }

    /// Returns the kinds that never inject a fault of this one.
    pub(crate) fn without(&self, excluded: &FaultKind) -> Self {
        Self::of(&Vec::from_iter(self.iter().filter(|kind| !kind.covers(excluded))))
    }

    /// Returns the kinds that are not harsher than this one.
    pub(crate) fn up_to(&self, harshest: &FaultKind) -> Self {
        let milder = KINDS.split_inclusive(|kind| *kind == harshest).next().unwrap_or_default();
        Self::of(&Vec::from_iter(self.iter().filter(|kind| milder.contains(kind))))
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

    /// Returns whether the user has named a kind that needs simulated disks.
    pub(crate) fn requires_disks(&self) -> bool {
        self.required.iter().any(|kind| kind.has(KindTrait::NeedsDisks))
    }

    /// Returns whether the user has named a kind that needs the supervisor, or simulated disks.
    pub(crate) fn requires_simulation(&self) -> bool {
        self.requires_disks() || self.required.iter().any(|kind| kind.has(KindTrait::NeedsEpisodes))
    }

    /// Stalls begin with the first line of a script, unlike the faults of the nemesis.
    pub(crate) fn has_only_stalls(&self) -> bool {
        self.selected == [&THREADS]
    }

    /// Returns why the servers cannot have a kind that the user has named.
    pub(crate) fn unmet_need(&self, cluster: &ClusterShape) -> Option<String> {
        let describe =
            |kind: &&FaultKind| Some(format!("`--faults {}` requires {}", kind.name, kind.unmet_need(cluster)?));
        self.required.iter().find_map(describe)
    }

    /// Returns the kinds that the user has named, and those of the others that the servers support.
    #[cfg(feature = "processes")]
    pub(crate) fn supported_by(&self, cluster: &ClusterShape) -> Self {
        let mut kinds = self.clone();
        kinds.selected.retain(|kind| self.required.contains(kind) || kind.obstacle(cluster).is_none());
        kinds
    }

    /// Returns why no schedule has had a fault of a kind.
    #[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only searches of programs report it"))]
    pub(crate) fn why_untried(&self, kind: &FaultKind, cluster: &ClusterShape) -> String {
        if self.contains(kind) && kind.has(KindTrait::HitsNetwork) && !has_peers(cluster) {
            return "there is only one server, and they do not reach the clients of a workload".to_owned();
        }
        if self.contains(kind) {
            return "no schedule had one".to_owned();
        }
        if kind.has(KindTrait::OptIn) {
            return "they can break a correct system, so --faults must name them".to_owned();
        }
        kind.obstacle(cluster).unwrap_or_else(|| "--faults leaves them out".to_owned())
    }
}

impl Default for FaultKinds {
    fn default() -> Self {
        Self::chosen(&[FaultChoice::All])
    }
}

impl Display for FaultKinds {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let all = (self.selected != self.required).then_some(FaultChoice::NAMES_OF_ALL[0]);
        let names: Vec<_> = all.into_iter().chain(self.required.iter().map(|kind| kind.name)).collect();
        f.write_str(&names.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kinds(value: &str) -> FaultKinds {
        FaultKinds::chosen(&Vec::from_iter(value.split(',').map(|name| FaultChoice::named(name).unwrap())))
    }

    #[test]
    fn a_selection_has_one_spelling() {
        assert_eq!(kinds("power,network,power").to_string(), "network,power");
        assert_eq!(kinds("drift,survivable").to_string(), "all,drift");
        assert_eq!(kinds("survivable"), FaultKinds::default());
    }

    #[test]
    fn leaving_out_a_kind_leaves_out_those_that_imply_it() {
        assert_eq!(
            kinds("all").without(&PROCESSES).to_string(),
            "network,resets,packets,clocks,names,actions,upgrades,members"
        );
        assert_eq!(kinds("network,power,syncs,disks").without(&SYNCS).to_string(), "network,power");
    }

    #[test]
    #[cfg(feature = "processes")]
    fn only_a_named_kind_must_be_supported() {
        let unsupervised = ClusterShape::default();
        assert_eq!(kinds("all").supported_by(&unsupervised).selected, [&NETWORK, &PROCESSES]);
        assert_eq!(kinds("all").unmet_need(&unsupervised), None);
        assert!(kinds("all,clocks").unmet_need(&unsupervised).unwrap().starts_with("`--faults clocks` requires"));
    }
}
