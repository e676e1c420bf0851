//! Draws the faults of episodes, so that a few runs cover all of them.

use splitbrain_core::base::NodeName;

use crate::faults::definition::{Effect, EpisodeForm};
use crate::faults::episode_faults;
use crate::faults::stage::{Halt, Stage};

/// The faults of one window.
pub struct FaultDeck(Vec<WeightedFault>);

struct WeightedFault {
    weight: u64,
    form: &'static EpisodeForm,
}

impl FaultDeck {
    /// Returns the faults that a search may draw, if there are any. Seeds favor different ones.
    pub fn new(stage: &mut Stage<'_>) -> Option<Self> {
        let mut faults = Vec::new();
        for form in episode_faults(&stage.shape, &stage.kinds) {
            let weight = form.weight * stage.rng.one_of(&[16, 32, 64]);
            faults.push(WeightedFault { weight, form });
        }
        if faults.is_empty() { None } else { Some(Self(faults)) }
    }

    /// Injects a fault with a wanted effect, or any fault if the search has none.
    pub fn strike(
        &mut self,
        stage: &mut Stage<'_>,
        target: NodeName,
        is_wanted: fn(Effect) -> bool,
    ) -> Result<(), Halt> {
        let has_wanted = self.0.iter().any(|fault| is_wanted(fault.form.effect));
        let mut candidates = Vec::new();
        for (index, fault) in self.0.iter().enumerate() {
            if !has_wanted || is_wanted(fault.form.effect) {
                candidates.push((fault.weight, index));
            }
        }
        let index = stage.rng.weighted(&candidates);
        let fault = &mut self.0[index];
        // Runs are expensive, so faults that were not used yet get their turn sooner.
        fault.weight = fault.weight.div_ceil(2);
        (fault.form.inject)(stage, target)
    }
}
