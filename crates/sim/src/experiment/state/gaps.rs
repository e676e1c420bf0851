//! Reports what a run could not test.

use splitbrain_core::base::Verdict;
use splitbrain_core::gap::{Gap, Impact};

use crate::cluster::RunError;
use crate::experiment::state::Experiment;

impl Experiment {
    /// Reports a gap, by default at the current command.
    pub fn report_gap(&mut self, gap: Gap) -> Result<(), RunError> {
        let Gap { impact, line, message, .. } = gap;
        if impact != Impact::Warning {
            self.raise_verdict(Verdict::Undecided);
        }
        self.hints.warn_at(line.unwrap_or(self.current_line()), &message)
    }

    /// Reports the gaps that the cluster has found since the last call.
    pub fn report_cluster_gaps(&mut self) -> Result<(), RunError> {
        for gap in std::mem::take(&mut self.cluster.unreported_gaps) {
            self.report_gap(gap)?;
        }
        Ok(())
    }
}
