//! Tests at the end of the run that dumps on a console end where the checks have taken them to end.
//!
//! Without the pattern `ok`, a dump ends once the program is idle and silent. Another thread may print more of it later.
//! Waiting that out each time would slow down every check. So each such dump is requested once more when no line can
//! notice the wait, as a stage of the transcript, and then gets its whole time limit.

use splitbrain_core::base::NodeName;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_orchestrator::{PartSource, RunError, SystemPart};

use super::replies::Reply;
use super::sampling::{count_entries, sample, source_of};
use crate::execution::wait;
use crate::inspection::{Inspected, quoted};
use crate::state::Experiment;

/// The run is undecided if a console that the script has asked for a dump without `ok` prints entries after its end.
pub fn check_ends_of_dumps(experiment: &mut Experiment) -> Result<(), RunError> {
    for (part, line) in std::mem::take(&mut experiment.dumps.without_end) {
        experiment.begin_stage("test where the dumps on the consoles end")?;
        let Some((server, text)) = find_late_entries(experiment, part)? else { continue };
        let message = format!(
            "{server} prints entries after its response to `{}` seems to have ended, so a check may have seen only a \
             part of it; give that `console` line a pattern for the last line of the response, with `ok=`",
            quoted(&text)
        );
        experiment.report(Finding::new(Code::TruncatedState, message).at(line))?;
    }
    Ok(())
}

/// Returns a server with late entries, and the text that was typed there.
fn find_late_entries(experiment: &mut Experiment, part: SystemPart) -> Result<Option<(NodeName, String)>, RunError> {
    experiment.cluster.reset_pace();
    let limit = experiment.settings.operation_limit();
    // The rest of an earlier dump, or the log of an unfinished operation, must not count for this dump.
    wait(experiment, limit)?;
    let servers = experiment.replicas();
    let mut offsets = Vec::new();
    for &server in &servers {
        offsets.extend(experiment.cluster.console_output(server)?.map(|output| (server, output.all().end)));
    }
    let replies = sample(experiment, &servers, part)?;
    let incarnations: Vec<_> = offsets.iter().map(|(server, _)| experiment.cluster.incarnation(*server)).collect();
    wait(experiment, limit)?;
    for ((server, offset), incarnation) in offsets.into_iter().zip(incarnations) {
        let Some(Inspected::Shown(Reply::Entries(entries))) = replies.get(&server) else { continue };
        let Some(PartSource::Console(line)) = source_of(experiment, server, part) else { continue };
        let line = line.filled(|text| experiment.cluster.fill_in(text, server));
        if line.ok.is_some() || experiment.cluster.incarnation(server) != incarnation {
            continue;
        }
        let output = experiment.cluster.console_output(server)?.expect("it has shown a dump");
        if count_entries(&output.lines_since(offset), &line) > entries.len() {
            return Ok(Some((server, line.text)));
        }
    }
    Ok(None)
}
