//! Tests at the end of the run that dumps on a console end where the checks have taken them to end.
//!
//! Without the pattern `ok`, a dump ends once the program is idle and silent. Another thread may print more of it
//! later. Waiting that out each time would slow down every check. So each such dump is requested once more when no line
//! can notice the wait, as a stage of the transcript, and then gets its whole time limit.

use splitbrain_core::base::NodeName;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_orchestrator::{PartSource, RunError, SystemPart};

use super::replies::Reply;
use super::sampling::count_entries;
use crate::client::{SystemClient, Timekeeper};
use crate::inspection::{Inspected, quoted};
use splitbrain_core::trace::ScriptEvent;

impl<K: Timekeeper> SystemClient<'_, K> {
    /// Returns a finding for each part whose dump without `ok` has entries after its end.
    pub fn check_ends_of_dumps(&mut self) -> Result<Vec<Finding>, RunError> {
        let mut findings = Vec::new();
        for (part, line) in std::mem::take(&mut self.dumps.without_end) {
            self.cluster.record(ScriptEvent::Stage { text: "test where the dumps on the consoles end" })?;
            let Some((server, text)) = self.find_late_entries(part)? else { continue };
            let message = format!(
                "{server} prints entries after its response to `{}` seems to have ended, so a check may have seen \
                 only a part of it; give that `console` line a pattern for the last line of the response, with `ok=`",
                quoted(&text)
            );
            findings.push(Finding::new(Code::TruncatedState, message).at(line));
        }
        Ok(findings)
    }

    /// Returns a server with late entries, and the text that was typed there.
    fn find_late_entries(&mut self, part: SystemPart) -> Result<Option<(NodeName, String)>, RunError> {
        self.cluster.reset_pace();
        let limit = self.settings.operation_limit();
        // The rest of an earlier dump, or the log of an unfinished operation, must not count for this dump.
        self.timekeeper.wait(limit)?;
        let servers = self.replicas();
        let mut offsets = Vec::new();
        for &server in &servers {
            offsets.extend(self.cluster.console_output(server)?.map(|output| (server, output.all().end)));
        }
        let replies = self.sample(&servers, part)?;
        let incarnations: Vec<_> = offsets.iter().map(|(server, _)| self.cluster.incarnation(*server)).collect();
        self.timekeeper.wait(limit)?;
        for ((server, offset), incarnation) in offsets.into_iter().zip(incarnations) {
            let Some(Inspected::Shown(Reply::Entries(entries))) = replies.get(&server) else { continue };
            let Some(PartSource::Console(line)) = self.source_of(server, part) else { continue };
            let line = line.filled(|text| self.cluster.fill_in(text, server));
            if line.ok.is_some() || self.cluster.incarnation(server) != incarnation {
                continue;
            }
            let output = self.cluster.console_output(server)?.expect("it has shown a dump");
            if count_entries(&output.lines_since(offset), &line) > entries.len() {
                return Ok(Some((server, line.text)));
            }
        }
        Ok(None)
    }
}
