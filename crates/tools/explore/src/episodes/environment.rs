//! Draws the conditions that hold during all episodes of a window.

use splitbrain_core::base::Span;
use splitbrain_core::fault::DiskFault;

use crate::action::{LinkAction, SelectedNodes, ServerAction};
use crate::faults::kinds::{NETWORK, PACKETS, POWER};
use crate::faults::shape::has_peers;
use crate::faults::stage::{Halt, MILLISECOND, Stage, two_digits};

/// Draws the speeds of links and disks for a whole window. Slow ones widen the gaps in which faults do harm.
pub fn draw_environment(stage: &mut Stage<'_>) -> Result<(), Halt> {
    let slow = Span(stage.scale.0 / 100).min(Span::milliseconds(10));
    if has_peers(&stage.shape)
        && (stage.kinds.contains(&NETWORK) || stage.kinds.contains(&PACKETS))
        && stage.rng.one_in(3)
    {
        stage.latency = stage.draw_time(MILLISECOND.times(2), slow);
        let reorders = stage.kinds.contains(&PACKETS) && stage.rng.one_in(2);
        let jitter = if reorders { Some(stage.latency) } else { None };
        stage.perform(LinkAction::Delay { nodes: SelectedNodes::All, delay: stage.latency, jitter })?;
    }
    if has_peers(&stage.shape) && stage.kinds.contains(&PACKETS) {
        if stage.shape.has_packets && stage.rng.one_in(3) {
            let megabits = stage.rng.one_of(&[2, 10, 100]);
            stage.run.count("segmented networks");
            stage.perform(LinkAction::Rate { megabits })?;
        }
        if stage.rng.one_in(10) {
            let lag = Some(stage.draw_time(MILLISECOND, stage.scale.times(2)));
            stage.perform(LinkAction::Duplicate { percent: 10, lag })?;
        }
    }
    if stage.kinds.contains(&POWER) && stage.rng.one_in(3) {
        let by = stage.draw_time(MILLISECOND.times(2), slow);
        stage.perform(ServerAction::Disk(SelectedNodes::All, DiskFault::Slow { by }))?;
        stage.latency = stage.latency.max(by);
    }
    // A short burst must still get some of its responses.
    if let Some(load) = &mut stage.load {
        load.busy_rate = load.busy_rate.min(two_digits(500_000_000 / stage.latency.0));
    }
    Ok(())
}
