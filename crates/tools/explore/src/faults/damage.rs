//! Damage to the files of a stopped server: a flipped bit, or a lost end.

use splitbrain_core::base::NodeName;
use splitbrain_core::fault::DiskFault;

use crate::action::ServerAction;
use crate::faults::definition::{Effect, EpisodeForm, Fault};
use crate::faults::kinds::DAMAGE;
use crate::faults::shape::always;
use crate::faults::stage::{Halt, Stage};

pub static FAULTS: &[Fault] = &[DAMAGED_FILE];

/// The end of a log, in which a recovery may take damage for a torn write.
const TAIL_BYTES: u64 = 128;

const DAMAGED_FILE: Fault = Fault {
    kind: Some(&DAMAGE),
    rapid: None,
    episode: Some(EpisodeForm { weight: 24, applies_to: always, effect: Effect::Maintains, inject: episode_damage }),
};

/// Only one server of a run is damaged, so that the others have all data. It may then have to lead.
fn episode_damage(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    stage.heal_all()?;
    stage.trigger = None;
    let cluster = stage.run.cluster();
    let target = stage.shape.servers.iter().copied().find(|it| cluster.has_damaged_disk(*it)).unwrap_or(target);
    let is_whole = stage.shape.servers.iter().all(|server| cluster.is_running(*server));
    if !is_whole || !stage.needs_restart.is_empty() || stage.run.runner.has_pending_actions() {
        return Ok(());
    }
    if stage.compacts && stage.rng.one_in(2) {
        // Then there is a snapshot to damage.
        stage.await_compaction()?;
    }
    let others = stage.others(target);
    // Clients see what a server has stored only if it leads, which it must in a quorum with outdated servers.
    let must_lead = others.len() >= 2 && !stage.rng.one_in(3);
    let outdated = if must_lead { &others[..others.len() / 2] } else { &[] };
    stage.kill(outdated)?;
    if stage.await_write()? {
        stage.burst_writes(8)?;
    }
    stage.drain()?;
    let ended = if must_lead || stage.rng.one_in(2) { stage.shape.servers.clone() } else { vec![target] };
    stage.kill(&ended)?;
    if !stage.run.cluster().runs_program(target) {
        damage_file(stage, target)?;
    }
    if must_lead {
        stage.restart([outdated, &[target]].concat())?;
        stage.await_write()?;
    }
    stage.heal_all()?;
    // Only the final reads ask for all old keys. A change of the leader, or further damage, may hide their loss.
    if stage.time_left().is_none() { Err(Halt::WindowOver) } else { Ok(()) }
}

fn damage_file(stage: &mut Stage<'_>, server: NodeName) -> Result<(), Halt> {
    let mut files = stage.run.cluster().data_files(server).map_err(|error| Halt::Run(error.into()))?;
    files.retain(|(_, length)| *length > 0);
    if files.is_empty() {
        return Ok(());
    }
    // Large files hold the data, and small ones the terms and the indices.
    let is_by_size = stage.rng.one_in(2);
    let weights: Vec<_> = files.iter().map(|file| (if is_by_size { file.1 } else { 1 }, file)).collect();
    let (path, length) = stage.rng.weighted(&weights);
    let range = if stage.rng.one_in(3) { TAIL_BYTES.min(*length) } else { *length };
    let offset = length - 1 - stage.rng.below(range);
    let fault = if stage.rng.one_in(3) { DiskFault::Truncate { length: offset } } else { DiskFault::Flip { offset } };
    // A script would take these characters for a parameter, or for the end of the text.
    let is_special = |character: char| !character.is_ascii_graphic() || "\"\\${}".contains(character);
    stage.inject(ServerAction::Damage(server, fault, path.replace(is_special, "*").into()))
}
