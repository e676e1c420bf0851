//! What explains a case that did not pass, besides its output: the record of the run, its page, and the end of the
//! servers' logs.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};

use splitbrain_core::base::ShellCommand;
use splitbrain_orchestrator::Interruption;
use splitbrain_record::{KeptRecords, show_command, stacks_command};

use crate::divergence::Divergence;

/// How many runs get a page: the first ones in the order of the cases.
pub(super) const MAX_PAGES: usize = 20;
/// The size of all pages of runs together, in bytes.
pub(super) const MAX_PAGE_BYTES: usize = 20_000_000;

/// What explains a case that did not pass.
#[derive(Clone, Default)]
pub struct RunEvidence {
    /// The command that shows the very run, if its record was kept.
    pub show: Option<String>,
    /// The command that prints the stacks in that record, if it has any.
    pub(super) stacks: Option<String>,
    /// The last lines that servers wrote to their logs. Servers of splitbrain write none.
    pub logs: String,
    /// The page of the run, if a report needs one.
    pub page: Option<RunPage>,
    /// The virtual time in seconds at which the transcript first differs, if the run passed otherwise.
    pub moment: Option<String>,
    /// The types of messages that may be new, if the transcript differs only in that it counts more messages.
    pub new_types: Option<BTreeSet<String>>,
    /// Where a repeated run first differs from the first run. A case that passed may have this too.
    pub(super) divergence: Option<Divergence>,
    /// The records of these two runs, if they were kept.
    pub(super) records: Option<[PathBuf; 2]>,
}

impl RunEvidence {
    /// Keeps the record of a run.
    pub(super) fn keep(&mut self, record: &Path, kept: &KeptRecords, interruption: &Interruption) {
        match kept.make_room_for(record).and_then(|()| kept.take(record, interruption)) {
            Ok(record) => {
                self.show = Some(show_command(&record));
                self.stacks = stacks_command(&record);
            }
            Err(error) => self.logs.push_str(&format!("warning: {error}\n")),
        }
    }

    /// Keeps the records of two runs that differ. `shown` is the one that the outcome is about.
    pub(super) fn keep_both(
        &mut self,
        records: [&Path; 2],
        shown: &Path,
        kept: &KeptRecords,
        interruption: &Interruption,
    ) {
        match kept.take_both(records, interruption) {
            Ok(both) => {
                let [first, repeated] = &both;
                let kept_record = if shown == records[0] { first } else { repeated };
                self.show = Some(show_command(kept_record));
                self.records = Some(both);
            }
            // There may still be room for one.
            Err(_) => self.keep(shown, kept, interruption),
        }
    }

    /// Returns the commands that show the kept records, each with its label.
    pub(super) fn show_commands(&self) -> Vec<LabelledCommand> {
        let mut commands = Vec::new();
        if let Some(show) = &self.show {
            commands.push((CommandLabel::Show, show.clone()));
        }
        if let Some(stacks) = &self.stacks {
            commands.push((CommandLabel::Stacks, stacks.clone()));
        }
        if let Some([first, repeated]) = &self.records {
            commands
                .push((CommandLabel::Compare, ShellCommand::new("master show").path(first).path(repeated).to_string()));
        }
        commands
    }
}

/// A command line with its label.
pub(super) type LabelledCommand = (CommandLabel, String);

/// What a command in a report is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CommandLabel {
    Accept,
    Repeat,
    Debug,
    Show,
    Stacks,
    Compare,
    Help,
}

impl fmt::Display for CommandLabel {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Accept => "accept",
            Self::Repeat => "repeat",
            Self::Debug => "debug",
            Self::Show => "show",
            Self::Stacks => "stacks",
            Self::Compare => "compare",
            Self::Help => "help",
        })
    }
}

/// The page of a run, or the reason why there is none.
pub type RunPage = Result<String, MissingPage>;

/// The reason why a run with a record has no page.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MissingPage {
    /// Too many earlier cases did not pass.
    #[error("only the first {MAX_PAGES} runs get an HTML report")]
    TooMany,
    /// The page does not fit beside those of earlier cases.
    #[error("the HTML reports would exceed their total limit of {} MB", MAX_PAGE_BYTES / 1_000_000)]
    TooLarge,
    /// `master show` failed.
    #[error("`master show` {0}")]
    NotDrawn(String),
}
