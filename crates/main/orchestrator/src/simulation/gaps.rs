//! Hands over what a cluster has found that the run could not test.

use splitbrain_core::base::NodeName;
use splitbrain_core::finding::Finding;

use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Adds a gap that the script has yet to report.
    pub fn defer_gap(&mut self, gap: Finding) {
        self.unreported_gaps.push(gap);
    }

    /// Takes the gaps that were found since the last call.
    pub fn take_gaps(&mut self) -> Vec<Finding> {
        std::mem::take(&mut self.unreported_gaps)
    }

    /// Passes a gap that is not an event to all observers.
    pub fn publish_gap(&mut self, gap: &Finding) {
        self.trace.note_gap(gap);
    }

    /// Returns a gap for each feature that nodes had to do without on this host.
    #[must_use]
    pub fn host_fallbacks(&self) -> Vec<Finding> {
        self.spawner.fallbacks()
    }

    /// Returns the gaps about files that have survived a wipe. Programs can cause them until they exit.
    #[must_use]
    pub fn gaps_after_wipes(&self) -> Vec<Finding> {
        self.nodes.keys().filter_map(|name| Some(self.at_last_wipe(name, self.spawner.gap_after_wipe(name)?))).collect()
    }

    /// Returns the notes that may explain a failure by what nodes could not do with the user's files.
    #[must_use]
    pub fn file_hints(&self) -> Vec<Finding> {
        self.spawner.file_hints()
    }

    /// Looks for the reports of sanitizers in the output of a command at a node.
    pub fn scan_for_sanitizer_reports(&mut self, node: NodeName, output: &str) {
        self.conduct.sanitizers.scan_command(node, output);
    }

    /// Returns the text of a failure with the sanitizer reports that explain it. These need no finding afterwards.
    pub fn explain_by_sanitizers(&mut self, failure: &str) -> String {
        self.conduct.sanitizers.explain(failure)
    }

    /// Takes a finding for each report of a sanitizer that no failure has shown.
    pub fn take_sanitizer_reports(&mut self) -> Vec<Finding> {
        self.conduct.sanitizers.take_findings()
    }
}
