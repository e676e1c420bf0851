//! Writes the report for programs: one JSON object on a line for each case, and one for the suite.
//! `docs/reference/formats.md` describes the fields.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::PathBuf;

use serde::Serialize;
use splitbrain_core::base::SystemError;
use splitbrain_core::finding::Finding;
use splitbrain_core::trace::Sink;

use crate::basis::Basis;
use crate::divergence::Origin;
use crate::evidence::RunEvidence;
use crate::outcome::{CaseOutcome, CaseStatus, DifferenceKind, GoldenDifference};
use crate::report::Reporter;
use crate::suite::{Summary, UnfinishedCase};

/// The report for programs.
pub struct JsonReporter {
    /// The stream for the objects.
    pub out: Sink,
}

impl JsonReporter {
    fn object(&self, object: &Object<'_>) -> Result<(), SystemError> {
        self.out.line(serde_json::to_string(object).expect("texts and numbers become JSON"))?;
        // A reader of the stream gets each object as soon as its case has finished.
        self.out.flush()
    }
}

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Object<'a> {
    Script {
        script: String,
        name: &'a str,
        protocol: Option<&'static str>,
        status: &'static str,
        exit_code: Option<i32>,
        wall_us: u128,
        golden: &'static str,
        files: Vec<FileObject>,
        stderr: &'a str,
        logs: &'a str,
        unanswered: u64,
        #[serde(skip_serializing_if = "<[_]>::is_empty")]
        gaps: &'a [Finding],
        #[serde(skip_serializing_if = "Option::is_none")]
        notice: Option<&'a str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        skipped: Option<&'a str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        reason: Option<&'a str>,
        accept: Option<&'a str>,
        repeat: &'a str,
        #[serde(skip_serializing_if = "Option::is_none")]
        debug: Option<&'a str>,
        show: Option<&'a str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        divergence: Option<Box<DivergenceObject>>,
        #[serde(flatten)]
        basis: &'a Basis,
        extra_seeds: u64,
        without_transcript: bool,
    },
    Summary {
        scripts: usize,
        cases: usize,
        statuses: BTreeMap<&'static str, usize>,
        unreferenced: Vec<String>,
        left_out: Vec<String>,
        interrupted: bool,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        unfinished: Vec<UnfinishedObject<'a>>,
        wall_us: u128,
        exit_code: u8,
        #[serde(flatten)]
        basis: &'a Basis,
        cases_run: usize,
        extra_seeds: u64,
        without_transcript: usize,
        #[serde(skip_serializing_if = "Option::is_none")]
        ignored_files: Option<NonZeroUsize>,
        #[serde(skip_serializing_if = "<[_]>::is_empty")]
        gaps: &'a [Finding],
    },
}

#[derive(Serialize)]
struct UnfinishedObject<'a> {
    script: String,
    name: &'a str,
    running: bool,
}

impl<'a> UnfinishedObject<'a> {
    fn of(UnfinishedCase { case, was_running }: &'a UnfinishedCase) -> Self {
        Self { script: case.script.display().to_string(), name: &case.name, running: *was_running }
    }
}

#[derive(Serialize)]
struct DivergenceObject {
    run: u32,
    #[serde(flatten)]
    origin: Option<Origin>,
    text: String,
    records: Vec<String>,
}

impl DivergenceObject {
    fn of(evidence: &RunEvidence) -> Option<Self> {
        let divergence = evidence.divergence.as_ref()?;
        let records = evidence.records.iter().flatten().map(|record| record.display().to_string()).collect();
        Some(Self { run: divergence.run, origin: divergence.origin, text: divergence.to_string(), records })
    }
}

#[derive(Serialize)]
struct FileObject {
    path: String,
    finding: &'static str,
    text: String,
    line: Option<usize>,
    difference: Option<String>,
}

impl FileObject {
    fn of(GoldenDifference { path, what }: &GoldenDifference) -> Self {
        let finding = match what {
            DifferenceKind::Missing { .. } => "missing",
            DifferenceKind::Differs(_) => "differs",
            DifferenceKind::StaleSnapshot => "not-made",
            DifferenceKind::Fault(_) => "fault",
            DifferenceKind::Written => "written",
            DifferenceKind::Removed => "removed",
            DifferenceKind::Varies { .. } => "varies",
            DifferenceKind::Problem(_) => "trouble",
        };
        Self {
            path: path.display().to_string(),
            finding,
            text: what.sentence(),
            line: what.line(),
            difference: what.diff().map(ToString::to_string),
        }
    }
}

impl Reporter for JsonReporter {
    fn outcome(&mut self, outcome: &CaseOutcome) -> Result<(), SystemError> {
        let CaseOutcome {
            case, status, end, wall, golden, differences, stderr, evidence, notice, accept, repeat, ..
        } = outcome;
        self.object(&Object::Script {
            script: case.script.display().to_string(),
            name: &case.name,
            protocol: case.protocol.map(|protocol| protocol.name),
            status: status.name(),
            exit_code: end.and_then(|end| end.code()),
            wall_us: wall.as_micros(),
            golden: golden.name(),
            files: differences.iter().map(FileObject::of).collect(),
            stderr,
            logs: &evidence.logs,
            unanswered: outcome.unanswered().map_or(0, |unanswered| unanswered.count),
            gaps: &outcome.gaps,
            notice: notice.as_deref(),
            skipped: if outcome.status == CaseStatus::Skipped { outcome.reason.as_deref() } else { None },
            reason: if outcome.status == CaseStatus::Skipped { None } else { outcome.reason.as_deref() },
            accept: accept.as_deref(),
            repeat,
            debug: outcome.debug.as_deref(),
            show: evidence.show.as_deref(),
            divergence: DivergenceObject::of(evidence).map(Box::new),
            basis: &outcome.basis,
            extra_seeds: outcome.extra_seeds,
            without_transcript: outcome.passed_without_transcript(),
        })
    }

    fn end(&mut self, summary: &Summary) -> Result<(), SystemError> {
        let Summary { scripts, cases, counts, unreferenced, left_out, wall, is_interrupted, .. } = summary;
        let paths = |paths: &[PathBuf]| paths.iter().map(|path| path.display().to_string()).collect();
        self.object(&Object::Summary {
            scripts: *scripts,
            cases: *cases,
            statuses: counts.iter().map(|(status, count)| (status.name(), *count)).collect(),
            unreferenced: paths(unreferenced),
            left_out: paths(left_out),
            interrupted: *is_interrupted,
            unfinished: summary.unfinished.iter().map(UnfinishedObject::of).collect(),
            wall_us: wall.as_micros(),
            exit_code: summary.verdict().exit_code(),
            basis: &summary.basis,
            cases_run: summary.cases_run(),
            extra_seeds: summary.extra_seeds,
            without_transcript: summary.without_transcript,
            ignored_files: NonZeroUsize::new(summary.ignored_files),
            gaps: &summary.gaps,
        })
    }
}
