//! The results of a run.

use std::collections::BTreeMap;
use std::fmt;

use splitbrain_core::base::Verdict;
use splitbrain_core::finding::{Finding, VerdictPolicy, decide};
use splitbrain_diagram::{Drawing, DrawingSource};

/// The results of a run. Displayed, it is the transcript followed by all snapshots, so one golden covers everything.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "this outcome may be a failure, which is not reported anywhere else"]
pub struct Outcome {
    /// The verdict of the run.
    pub verdict: Verdict,
    /// The output of the commands, with snapshots: the standard output of `master`.
    pub printed: String,
    /// Every command with its time, its answer and its effects, as `master --transcript` prints it, but without
    /// snapshots.
    pub transcript: String,
    /// The text of each `snapshot NAME`, by name.
    pub snapshots: BTreeMap<String, String>,
    /// Warnings, failures, and the reason if the run stopped: the standard error of `master`.
    pub reported: String,
    /// What the run could not test, and its other warnings.
    pub gaps: Vec<Finding>,
    pub(super) source: DrawingSource,
}

impl Outcome {
    /// Turns a pass with warnings into a failure, as `master --deny-warnings` does.
    pub fn deny_warnings(self) -> Self {
        Self {
            verdict: decide(
                &self.gaps,
                Some(self.verdict),
                VerdictPolicy { denies_warnings: true, ..VerdictPolicy::default() },
            ),
            ..self
        }
    }

    /// Returns if the run passed.
    ///
    /// # Panics
    /// If the run did not pass. The message has its reports, its transcript, and the path of its
    /// [page](Drawing::save_page).
    #[track_caller]
    pub fn assert_passed(&self) {
        let Self { verdict, reported, transcript, .. } = self;
        let page = match verdict {
            Verdict::Passed => return,
            // Nothing was started.
            Verdict::Mistake => String::new(),
            _ => self.drawing().leave_page(),
        };
        panic!("the run did not pass ({verdict:?}):\n{reported}\n{transcript}{page}");
    }

    /// Executes the run again, on the same servers, and draws it.
    #[must_use]
    pub fn drawing(&self) -> Drawing {
        self.source.draw()
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.transcript)?;
        for (name, text) in &self.snapshots {
            write!(formatter, "\nsnapshot {name}\n{text}")?;
        }
        Ok(())
    }
}
