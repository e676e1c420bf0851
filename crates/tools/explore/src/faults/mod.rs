//! The faults of both generators, each defined once.
//!
//! A [`Fault`] is in the file of its topic, followed by the functions that inject it. Its rapid form acts on a
//! [testbed], and its form for episodes on a [stage]. The generators only decide when to draw a fault, and when to heal
//! it.
//!
//! To add a fault:
//! 1. In `kinds.rs`, add a `FaultKind`, and list it in `KINDS`. It is the new value of `--faults`.
//! 2. In the file of its topic, such as `processes.rs`, add a [`Fault`], and list it in `FAULTS`. For each generator, give
//!    it a weight and a function that calls `inject`.
//! 3. If searches have not used its script commands before, add their variants in `action/server.rs` or
//!    `action/network.rs`. Write their arguments in `Display`. The compiler names the other places, all in that file.
//!    Name the kind of each in `attribution.rs`.
//! 4. If the fault lasts, define its heal in the same file. For a server, add an `Impairment`, list it in `ALL`, and name
//!    it in `facts`. For a link, return the heal from `undo`.
//! 5. Describe the value in `docs/bugs/exploring.md`, and regenerate the manual, as `CONTRIBUTING.md` describes.
//!
//! To inject faults in a fixed order, write a scenario in `episodes/scenarios.rs`.

#[cfg(feature = "processes")]
pub mod attribution;
pub mod definition;
pub mod kinds;
pub mod shape;

// The faults, by topic.
pub mod clocks;
mod damage;
pub mod disks;
pub mod leaders;
mod messages;
mod names;
pub mod network;
mod operator;
pub mod power;
mod processes;

// What rapid faults act on.
mod aim;
pub mod testbed;

// What the faults of episodes act on.
pub mod activity;
pub mod load;
pub mod restarts;
pub mod stage;

use crate::faults::definition::{EpisodeForm, Fault, RapidInjector};
use crate::faults::kinds::FaultKinds;
use crate::faults::shape::ClusterShape;

fn all_faults() -> impl Iterator<Item = &'static Fault> {
    let topics = [
        messages::FAULTS,
        network::FAULTS,
        processes::FAULTS,
        clocks::FAULTS,
        disks::FAULTS,
        leaders::FAULTS,
        power::FAULTS,
        names::FAULTS,
        operator::FAULTS,
        damage::FAULTS,
    ];
    topics.into_iter().flatten()
}

/// Returns the rapid faults for a cluster, with their weights. `kinds` selects those of a program.
pub fn rapid_faults(cluster: &ClusterShape, kinds: &FaultKinds) -> Vec<(u64, RapidInjector)> {
    let mut forms = Vec::new();
    for fault in all_faults() {
        let Some(form) = &fault.rapid else { continue };
        let is_selected = match cluster.machines {
            None => fault.is_selected_by(kinds),
            Some(switches) => form.switches.iter().any(|switch| switches.draws(*switch)),
        };
        if is_selected && (form.applies_to)(cluster) {
            forms.push((form.weight, form.inject));
        }
    }
    forms
}

/// Returns the faults of these kinds that episodes can inject into a cluster.
pub fn episode_faults(cluster: &ClusterShape, kinds: &FaultKinds) -> Vec<&'static EpisodeForm> {
    let mut forms = Vec::new();
    for fault in all_faults() {
        let Some(form) = &fault.episode else { continue };
        if fault.is_selected_by(kinds) && (form.applies_to)(cluster) {
            forms.push(form);
        }
    }
    forms
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_fault_can_be_selected() {
        for (index, fault) in all_faults().enumerate() {
            assert!(fault.rapid.is_some() || fault.episode.is_some(), "fault {index}");
            if let Some(kind) = fault.kind {
                assert!(kinds::KINDS.contains(&kind), "fault {index}");
            } else {
                assert!(fault.episode.is_none(), "fault {index}");
                assert!(!fault.rapid.as_ref().unwrap().switches.is_empty(), "fault {index}");
            }
        }
    }
}
