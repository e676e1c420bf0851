//! Faults of names: lookups that fail or take time, and servers that return with a new address.

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::fault::LookupFault;
use splitbrain_orchestrator::START_TIME;

use crate::action::{SelectedLinks, SelectedNodes, ServerAction};
use crate::faults::definition::{Effect, EpisodeForm, Fault};
use crate::faults::kinds::{ADDRESSES, NAMES};
use crate::faults::restarts::end_randomly;
use crate::faults::shape::has_links;
use crate::faults::stage::{Halt, Stage};

pub static FAULTS: &[Fault] = &[FAULTY_LOOKUPS, NEW_ADDRESS];

/// Resolvers repeat a question after 5 s, and give up after twice that.
const SLOWEST_LOOKUP: Span = Span::seconds(12);

/// The lookups of a server fail or take time, while it has to connect to the others again.
const FAULTY_LOOKUPS: Fault = Fault {
    kind: Some(&NAMES),
    rapid: None,
    episode: Some(EpisodeForm { weight: 2, applies_to: has_links, effect: Effect::Disturbs, inject: episode_lookups }),
};

/// A correct server may exit if it cannot resolve its peers when it starts, so this fault meets no start.
fn episode_lookups(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    stage.heal_all()?;
    stage.trigger = None;
    stage.idle(START_TIME)?;
    let fault = if stage.rng.one_in(2) {
        LookupFault::Fail
    } else {
        LookupFault::Slow(stage.draw_time(stage.scale.min(START_TIME), SLOWEST_LOOKUP))
    };
    let servers = if stage.rng.one_in(3) { SelectedNodes::All } else { target.into() };
    stage.inject(ServerAction::Lookups(servers, fault))?;
    stage.reset_connections(&SelectedLinks::both_ways(target, stage.others(target)))?;
    stage.send_rounds(2)?;
    let time = stage.draw_time(stage.scale, stage.scale.times(4));
    stage.idle(time)?;
    stage.heal_all()
}

/// A server returns under its name, but with another address.
const NEW_ADDRESS: Fault = Fault {
    kind: Some(&ADDRESSES),
    rapid: None,
    episode: Some(EpisodeForm { weight: 6, applies_to: has_links, effect: Effect::Maintains, inject: episode_move }),
};

fn episode_move(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    stage.heal_all()?;
    let may_move = stage.run.cluster().spec_of(target).is_some_and(|spec| spec.has_changing_addresses);
    if !may_move || !stage.run.cluster().is_running(target) || stage.needs_restart.contains(&target) {
        return Ok(());
    }
    end_randomly(stage, vec![target])?;
    if stage.run.cluster().runs_program(target) {
        stage.kill(&[target])?;
    }
    stage.send_rounds(1)?;
    if stage.rng.one_in(2) {
        stage.await_write()?;
    }
    if stage.run.cluster().runs_program(target) { Ok(()) } else { stage.inject(ServerAction::Move(target)) }
}
