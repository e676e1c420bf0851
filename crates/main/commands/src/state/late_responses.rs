//! Notices that `expect outputs equal` has passed on the beginnings of responses whose rests differ.
//!
//! The check itself does not wait longer, because that would move all later times in the transcripts of correct programs.

use splitbrain_core::base::{NodeName, Time, limits};
use splitbrain_core::finding::{Code, Finding};

use crate::state::Experiment;
use crate::state::console_checks::{ComparedOutput, ComparedOutputs};
use splitbrain_orchestrator::RunError;

impl Experiment {
    /// Starts to follow the responses that the current command has found equal.
    pub fn watch_outputs(&mut self, names: &[NodeName]) -> Result<(), RunError> {
        self.recheck_outputs()?;
        let mut servers = Vec::new();
        for &server in names {
            let Some(output) = self.system.cluster_mut().console_output(server)? else { return Ok(()) };
            // Without a typed line there is no response to follow.
            if !output.has_had_input() {
                return Ok(());
            }
            let end = output.all().end;
            servers.push(ComparedOutput { server, checked_end: end, end, response: output.response() });
        }
        let was_early = names.iter().any(|server| self.system.cluster().is_handling_line(*server));
        self.consoles.compared_outputs =
            Some(ComparedOutputs { line: self.current_line(), at: self.system.cluster().now(), servers, was_early });
        Ok(())
    }

    /// Returns how long to wait for the responses, if a program is still at work on one.
    pub fn deadline_of_compared_outputs(&self) -> Option<Time> {
        let compared = self.consoles.compared_outputs.as_ref()?;
        let is_responding = compared.servers.iter().any(|output| self.system.cluster().is_handling_line(output.server));
        if is_responding { Some(compared.at + limits::CONSOLE_READ) } else { None }
    }

    /// Takes in the output of the last event, unless it comes too late to be part of a response.
    pub fn follow_compared_outputs(&mut self) -> Result<(), RunError> {
        let Some(&ComparedOutputs { at, was_early, .. }) = self.consoles.compared_outputs.as_ref() else {
            return Ok(());
        };
        let limit = if was_early { limits::CONSOLE_READ } else { limits::CONSOLE_RESPONSE };
        if self.system.cluster().now() > at + limit {
            return self.recheck_outputs();
        }
        self.read_compared_outputs()?;
        if was_early && self.deadline_of_compared_outputs().is_none() {
            self.recheck_outputs()?;
        }
        Ok(())
    }

    /// Stops following the responses, and reports a gap if they differ now or are unfinished.
    pub fn recheck_outputs(&mut self) -> Result<(), RunError> {
        let is_unfinished = self.deadline_of_compared_outputs().is_some();
        let Some(ComparedOutputs { line, servers, was_early, .. }) = self.consoles.compared_outputs.take() else {
            return Ok(());
        };
        // What only some idle servers print later is more likely a log line than the rest of a response.
        let is_continued = was_early || servers.iter().all(|output| output.end > output.checked_end);
        let responses = servers.iter().map(|output| output.response.as_str());
        let longest = responses.max_by_key(|response| response.len()).unwrap_or_default();
        let agrees = |output: &ComparedOutput| {
            if is_unfinished { longest.starts_with(&output.response) } else { output.response == longest }
        };
        let what = if is_continued && !servers.iter().all(agrees) {
            "the servers printed different lines right after `expect outputs equal`"
        } else if is_unfinished {
            "a server had not finished its response at `expect outputs equal`"
        } else {
            return Ok(());
        };
        let gap = Finding::new(Code::OutputsUnsettled, format!("{what}; put a `wait` before the check"));
        self.report(gap.at(line))
    }

    fn read_compared_outputs(&mut self) -> Result<(), RunError> {
        let Some(outputs) = &mut self.consoles.compared_outputs else { return Ok(()) };
        for compared in &mut outputs.servers {
            if let Some(output) = self.system.cluster_mut().console_output(compared.server)?
                && output.all().end != compared.end
            {
                compared.end = output.all().end;
                compared.response = output.response();
            }
        }
        Ok(())
    }
}
