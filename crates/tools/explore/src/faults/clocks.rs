//! Faults of clocks: jumps and wrong rates.

use splitbrain_core::base::{ClockRate, NodeName, Offset, Span};
use splitbrain_core::fault::ClockFault;

use crate::action::ServerAction;
use crate::faults::definition::{Effect, EpisodeForm, Fault, RapidForm};
use crate::faults::kinds::{CLOCKS, DRIFT, NETWORK};
use crate::faults::network::episode_partition;
use crate::faults::shape::{always, has_links};
use crate::faults::stage::{Halt, Stage};
use crate::faults::testbed::Testbed;
use crate::run::live::RunEnd;
use crate::switches::ScheduleFault::Clocks;

pub static FAULTS: &[Fault] = &[WRONG_CLOCK, CLOCK_JUMP, CLOCK_DRIFT];

const SLOW_CLOCK: ClockFault = ClockFault::Rate { rate: ClockRate(ClockRate::TRUE.0 / 10) };
pub const FAST_CLOCK: ClockFault = ClockFault::Rate { rate: ClockRate(ClockRate::TRUE.0 * 4) };
/// The farthest jump of a date.
const MAX_JUMP: Span = Span::seconds(3_600);

/// The clock of a state machine jumps, or runs at a wrong rate.
const WRONG_CLOCK: Fault = Fault {
    kind: None,
    rapid: Some(RapidForm { weight: 3, applies_to: always, switches: &[Clocks], inject: rapid_wrong_clock }),
    episode: None,
};

fn rapid_wrong_clock(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    let ahead = ClockFault::Jump { offset: Offset::Ahead(Span::seconds(1)) };
    let back = ClockFault::Jump { offset: Offset::Back(Span::seconds(5)) };
    let fault = testbed.rng.one_of(&[ahead, ahead, back, SLOW_CLOCK, SLOW_CLOCK, SLOW_CLOCK, FAST_CLOCK]);
    let action = ServerAction::Clock(server, fault);
    match fault {
        ClockFault::Jump { offset: Offset::Ahead(_) } => testbed.perform(action),
        ClockFault::Jump { offset: Offset::Back(_) } if testbed.cluster().has_shifted_timers(server) => Ok(()),
        ClockFault::Jump { offset: Offset::Back(_) } | ClockFault::Rate { .. } => testbed.inject(action),
    }
}

/// A program's date jumps.
const CLOCK_JUMP: Fault = Fault {
    kind: Some(&CLOCKS),
    rapid: None,
    episode: Some(EpisodeForm { weight: 7, applies_to: always, effect: Effect::Disturbs, inject: episode_clock_jump }),
};

/// A wrong date matters most to a server that has to rely on its clock, because it hears from nobody.
fn episode_clock_jump(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let distance = draw_jump(stage);
    let offset = if stage.rng.one_in(2) { Offset::Ahead(distance) } else { Offset::Back(distance) };
    stage.inject(ServerAction::Clock(target, ClockFault::Jump { offset }))?;
    maybe_isolate(stage, target)
}

/// A program's clock runs at a wrong rate.
const CLOCK_DRIFT: Fault = Fault {
    kind: Some(&DRIFT),
    rapid: None,
    episode: Some(EpisodeForm { weight: 5, applies_to: always, effect: Effect::Disturbs, inject: episode_clock_drift }),
};

fn episode_clock_drift(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let rate = ClockRate(ClockRate::TRUE.0 / 10 * stage.rng.one_of(&[1, 5, 20, 100]));
    stage.inject(ServerAction::Clock(target, ClockFault::Rate { rate }))?;
    maybe_isolate(stage, target)
}

/// Sets the date of a server back and that of the others ahead, so that they disagree about its lease.
pub fn skew_clocks(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let distance = draw_jump(stage);
    for server in stage.shape.servers.clone() {
        let offset = if server == target { Offset::Back(distance) } else { Offset::Ahead(distance) };
        stage.inject(ServerAction::Clock(server, ClockFault::Jump { offset }))?;
    }
    Ok(())
}

/// Only a jump beyond the limit for the recovery shows a timer that waits for the date.
fn draw_jump(stage: &mut Stage<'_>) -> Span {
    if stage.rng.one_in(2) { MAX_JUMP } else { stage.draw_time(stage.scale, MAX_JUMP).min(MAX_JUMP) }
}

fn maybe_isolate(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    if stage.kinds.contains(&NETWORK) && has_links(&stage.shape) && stage.rng.one_in(2) {
        let any = stage.rng.one_of(&stage.shape.servers);
        let isolated = stage.rng.one_of(&[target, any]);
        episode_partition(stage, isolated)?;
    }
    Ok(())
}
