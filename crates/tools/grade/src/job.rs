//! One job of `master grade`, in a process of its own: a test of the sandbox, a build, or a run.
//!
//! The process reads scripts and golden files, and is outside of all sandboxes. It prints a [`RunResult`] or a
//! [`JobError`] as JSON.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::rc::Rc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use splitbrain_commands::{
    OnFinding, OutputForm, PlainOutput, ResultsOutput, RunOptions, Script, ScriptFailure, ScriptOutcome,
    SnapshotOutput, Verbosity, networked_program, run_script, snapshot_names,
};
use splitbrain_container::{
    ExceededLimit, GuardConfig, Guarded, NOBODY, Orphans, ResourceLimits, SandboxReport, encode_config,
    enter_own_mounts, follow_parent, is_refusal, node_command, refusal, send_configs,
};
use splitbrain_core::base::{NodeName, SystemError, Verdict, beginning};
use splitbrain_core::finding::{Code, Finding, VerdictPolicy, decide};
use splitbrain_core::trace::{
    Death, Event, EventHeader, Interest, Memory, NodeEvent, Observer, Sink, TakenSnapshots, TraceLines,
};
use splitbrain_diagram::{Diagram, View, page, read_diagram, visible};
use splitbrain_golden::{Basis, ComparedFiles, GoldenComparison, GoldenDifference, GoldenOutput, RunTexts, TRANSCRIPT};
use splitbrain_logs::exception_in_file;
use splitbrain_os::children::end_in_words;
use splitbrain_os::temporary::{TemporaryDirectory, full_file_system};
use splitbrain_process::listen_for_signals;
use splitbrain_process::{Processes, TimeMode, fix_environment, keep_to_processor};

use crate::assignment::{GradedScript, parse};
use crate::boxes::{BoxRules, Boxes, COPY, SandboxKind, sandbox_command};
use crate::files::{FileList, ListError};
use crate::marks::{PAGE_FILE, RunGrade, RunResult, SCRIPT_FILE};
use crate::reason::{ProgramEnds, reason};

/// The limits of a build. Compilers need more than servers.
const BUILD_LIMITS: ResourceLimits = ResourceLimits {
    processor_seconds: 300,
    memory_bytes: 2 << 30,
    processes: 512,
    output_bytes: 8 << 20,
    disk_bytes: 1 << 30,
    wall_seconds: Some(900),
};
/// How much wall time a step may take, as a multiple of the limit of processor time. Only a program that accepts
/// lockstep and then sleeps reaches this limit, or a machine that is more than so many times overloaded.
const STEP_FACTOR: u64 = 10;
/// So many messages may be what has used up the CPU time, even if they came too slowly to be a storm. Fewer are not
/// named, because their number at the limit depends on the machine.
const MANY_MESSAGES: u64 = 1_000;
/// The name of the sandbox of a build.
const BUILD: &str = "build";
/// The most gaps that are kept of one run.
const MAX_GAPS: usize = 10;
/// The most failures that are named of one run, besides its first.
const MAX_OTHER_REASONS: usize = 20;
/// The most characters of a reason.
const REASON_CHARACTERS: usize = 300;
/// The most bytes that are kept of the beginning of a log, and of what a run has printed.
const KEPT_BYTES: u64 = 256 << 10;
/// The longest trace of which a page is drawn, in bytes.
const DRAWN_BYTES: u64 = 64 << 20;

/// The files of a run that has failed, besides a log for each node.
pub(super) const EVIDENCE: [&str; 3] = [SCRIPT_FILE, "output.txt", PAGE_FILE];

/// What a process of `master grade` has to do.
#[derive(Serialize, Deserialize)]
pub(super) struct Job {
    /// The process with which this one ends.
    pub parent: i32,
    /// A number that differs between jobs that run at one time.
    pub worker: usize,
    pub rules: BoxRules,
    /// The directory of which each sandbox gets a copy.
    pub submission: PathBuf,
    /// An empty directory, which is removed after the job.
    pub scratch: PathBuf,
    pub task: Task,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Task {
    /// Runs a command of the shell in a sandbox. If it succeeds, the sandbox's copy is saved as `built`; if not, its
    /// output as `log`.
    Build { command: String, built: PathBuf, log: PathBuf },
    /// Runs a script. If it fails, its files are saved in `evidence`, below the directory `results`.
    Run { script: GradedScript, seed: u64, uses_shims: bool, is_built: bool, results: PathBuf, evidence: PathBuf },
}

/// A failure of the host that has kept a job from grading.
#[derive(Serialize, Deserialize)]
pub(super) struct JobError {
    pub reason: String,
    /// Whether the kernel has refused the sandbox, which more privileges would fix.
    pub is_refusal: bool,
}

impl From<SystemError> for JobError {
    fn from(error: SystemError) -> Self {
        let is_refusal = is_refusal(&error.source);
        // A refusal says what was attempted.
        Self { reason: if is_refusal { error.source.to_string() } else { error.to_string() }, is_refusal }
    }
}

/// Does the job in a file, and returns its result as JSON; `None` if a signal has interrupted it. This process must have
/// a single thread.
#[must_use]
pub fn do_job(file: &Path) -> Option<String> {
    let job = fs::read(file).and_then(|text| Ok(serde_json::from_slice::<Job>(&text)?));
    let grade = match job.map_err(SystemError::while_trying(|| "read a job".to_owned())).and_then(|job| job.grade()) {
        Ok(grade) => Ok(grade?),
        Err(error) => Err(JobError::from(error)),
    };
    Some(serde_json::json!(grade).to_string())
}

impl Job {
    /// Returns where the submission in `built` is built, if its runs need to know that.
    fn fixed_build_folder(&self, built: &Path) -> Option<PathBuf> {
        (self.rules.kind == SandboxKind::Landlock).then(|| built.with_extension("scratch"))
    }

    fn grade(&self) -> Result<Option<RunResult>, SystemError> {
        follow_parent(self.parent)
            .map_err(SystemError::while_trying(|| "arrange to exit together with `master grade`".to_owned()))?;
        if self.rules.kind == SandboxKind::Namespaces {
            enter_own_mounts().map_err(SystemError::while_trying(|| "create a sandbox".to_owned()))?;
        }
        // The nodes of a run work one at a time, and are fastest on one processor. A build gets no more than a run.
        keep_to_processor(self.worker);
        let _orphans = Orphans::adopt()?;
        let submission = match FileList::of(&self.submission, &self.rules.hidden) {
            Ok(submission) => submission,
            Err(error) => return Ok(Some(grade_of_listing(&error).into())),
        };
        let (mut rules, folder) = (self.rules.clone(), self.scratch.join("nodes"));
        match &self.task {
            Task::Build { command, built, log } => {
                rules.limits = BUILD_LIMITS;
                let fixed = self.fixed_build_folder(built).map(TemporaryDirectory::adopt);
                let folder = fixed.as_ref().map_or(folder, |fixed| fixed.path().to_owned());
                let grade = build(&Boxes::new(rules, submission, folder, self.worker), command, built, log);
                grade
                    .map(|grade| Some(grade.into()))
                    .map_err(SystemError::while_trying(|| "build the submission".to_owned()))
            }
            Task::Run { script, seed, uses_shims, is_built, results, evidence } => {
                let mut boxes = Boxes::new(rules, submission, folder, self.worker);
                if *is_built {
                    boxes.built_in =
                        self.fixed_build_folder(&self.submission).map(|folder| folder.join(BUILD).join(COPY));
                }
                let boxes = Rc::new(boxes);
                // Marks in real time would depend on the load of the machine.
                let time = if *uses_shims { TimeMode::OnlyShims } else { TimeMode::Virtual };
                let Some(run) = GradedRun::execute(script, *seed, time, boxes, &self.scratch)? else {
                    return Ok(None);
                };
                let mut result = run.result()?;
                if let RunGrade::Failed { evidence: saved, reason, .. } = &mut result.grade {
                    let attempt = || format!("write to {}", evidence.display());
                    run.save(&results.join(evidence), reason).map_err(SystemError::while_trying(attempt))?;
                    *saved = Some(evidence.clone());
                }
                Ok(Some(result))
            }
        }
    }
}

pub(super) fn grade_of_listing(error: &ListError) -> RunGrade {
    match error {
        ListError::TooLarge => failed(&error.to_string()),
        ListError::Unreadable { .. } => RunGrade::NotGraded { reason: error.to_string() },
    }
}

fn failed(reason: &str) -> RunGrade {
    failed_also(reason, [])
}

/// Returns the grade of a run that has failed for several reasons.
fn failed_also(reason: &str, others: impl IntoIterator<Item = String>) -> RunGrade {
    failed_because(reason, &[], others)
}

/// Returns the same, with the lines that explain the first reason.
fn failed_because(reason: &str, explanation: &[String], others: impl IntoIterator<Item = String>) -> RunGrade {
    let shown = |reason: &str| visible(&beginning(reason, REASON_CHARACTERS));
    let explanation = explanation.iter().map(|line| shown(line)).collect();
    let other_reasons = others.into_iter().take(MAX_OTHER_REASONS).map(|other| shown(&other)).collect();
    RunGrade::Failed { reason: shown(reason), explanation, other_reasons, evidence: None }
}

/// Says how a golden file differs, without its path, which is the teacher's.
fn reason_of_difference(difference: &GoldenDifference) -> Result<String, SystemError> {
    let name = difference.path.file_stem().unwrap_or_default().display();
    let is_output = difference.path.ends_with(TRANSCRIPT);
    let subject = if is_output { "the output".to_owned() } else { format!("the snapshot `{name}`") };
    match difference.what.code() {
        Some(Code::GoldenFileDiffers) => {
            Ok(format!("{subject} differs from its golden file at {}", difference.in_one_line()))
        }
        Some(Code::GoldenFileUnused) => Ok(format!("the run never took {subject}, which has a golden file")),
        // The golden file is at fault, and not the submission.
        _ => Err(SystemError {
            attempt: format!("compare with {}", difference.path.display()),
            source: io::Error::other(difference.in_one_line()),
        }),
    }
}

/// Returns the grade for what a sandbox reports. `subject` is who has gone over a limit.
fn grade_of_report(report: SandboxReport, subject: &str, limits: &ResourceLimits) -> RunGrade {
    match report {
        SandboxReport::Refused(reason) | SandboxReport::Failed(reason) => RunGrade::NotGraded { reason },
        // A busy machine reaches a limit of real time too.
        SandboxReport::Exceeded(limit @ ExceededLimit::WallTime) => RunGrade::NotGraded {
            reason: format!("{subject} {}; it hangs, or the machine is busy", limits.in_words(limit)),
        },
        SandboxReport::Exceeded(limit) => {
            failed(&format!("{subject} {}, which exceeds the limit", limits.in_words(limit)))
        }
    }
}

fn build(boxes: &Boxes, command: &str, built: &Path, saved_log: &Path) -> io::Result<RunGrade> {
    let sandbox = boxes.sandbox(BUILD, None)?;
    let folder = boxes.folder.join(BUILD);
    let log = File::options().create(true).append(true).open(folder.join("log"))?;
    // The guard ends all processes of the build even if this job is killed. In a group of its own, it is not killed too.
    let job = std::process::id();
    let mut shell = node_command("/proc/self/exe", job);
    fix_environment(&mut shell);
    shell.args(["guard", "--"]).process_group(0);
    shell.args(sandbox_command(&sandbox)?).args(["sh", "-c", command]);
    let mut guard = shell.stdin(Stdio::piped()).stdout(log.try_clone()?).stderr(log).spawn()?;
    let config = GuardConfig::new(Guarded::Build);
    send_configs(&mut guard, &encode_config(&config));
    let (end, log) = (guard.wait()?, beginning_of(&folder.join("log")));
    if !end.success()
        && let Some(full) = full_file_system(&boxes.folder)
    {
        return Err(full);
    }
    let grade = match boxes.first_violation() {
        Some(SandboxReport::Refused(reason)) => return Err(refusal(reason)),
        Some(report) => grade_of_report(report, "the build", &BUILD_LIMITS),
        None if !end.success() => {
            failed(&failed_build(end, &log.replace(&format!("{}/", folder.join(COPY).display()), "")))
        }
        None => match FileList::of(&folder.join(COPY), &[]) {
            Ok(files) => return files.copy_to(built, NOBODY).map(|()| RunGrade::Passed),
            // The build itself may have made its files unreadable.
            Err(error) => failed(&format!("after the build: {error}")),
        },
    };
    saved_log.parent().into_iter().try_for_each(fs::create_dir_all)?;
    fs::write(saved_log, log).map(|()| grade)
}

/// Returns why a build has failed: its first line about an error, or else its last line.
fn failed_build(end: ExitStatus, log: &str) -> String {
    let is_error =
        |line: &&str| ["error:", "error[", "undefined"].iter().any(|sign| line.to_lowercase().contains(sign));
    // The last line of `make` only says that a command has failed.
    let says_something = |line: &&str| !line.trim().is_empty() && !line.contains("] Error ");
    let line = log.lines().find(is_error).or_else(|| log.lines().rfind(says_something));
    format!("the build {}{}", end_in_words(end), line.map(|line| format!(": {}", line.trim())).unwrap_or_default())
}

/// Returns the beginning of a file as text; nothing if there is no such file.
fn beginning_of(path: &Path) -> String {
    let mut bytes = Vec::new();
    // An error is ignored: a node that was never started has no log.
    let _ = File::open(path).and_then(|file| file.take(KEPT_BYTES).read_to_end(&mut bytes));
    let rest = if bytes.len() as u64 == KEPT_BYTES { "\n(truncated)\n" } else { "" };
    String::from_utf8_lossy(&bytes).into_owned() + rest
}

/// A run that is over.
struct GradedRun<'j> {
    script: &'j GradedScript,
    parsed: Script,
    boxes: Rc<Boxes>,
    outcome: ScriptOutcome,
    /// The transcript, with warnings and findings, and what commands have printed.
    transcript: Memory,
    printed: Memory,
    results: Memory,
    errors: Memory,
    snapshots: TakenSnapshots,
    monitor: NodeMonitor,
    trace: PathBuf,
}

impl<'j> GradedRun<'j> {
    /// Runs a script. Returns `None` if a signal has interrupted the run.
    fn execute(
        script: &'j GradedScript,
        seed: u64,
        time: TimeMode,
        boxes: Rc<Boxes>,
        scratch: &Path,
    ) -> Result<Option<Self>, SystemError> {
        let parsed = parse(&format!("{}.txt", script.name), &script.text).expect("the script was parsed before");
        let (interruption, limits) = (listen_for_signals()?, boxes.rules.limits);
        let step_limit = Duration::from_secs(STEP_FACTOR * limits.processor_seconds);
        let nodes = Processes::on_this_processor(
            "/proc/self/exe".into(),
            boxes.folder.clone(),
            step_limit,
            interruption.clone(),
        );
        let [transcript, printed, results, errors] = [(); 4].map(|()| Memory::default());
        let options = RunOptions {
            seed: Some(seed),
            protocol: None,
            form: OutputForm::Transcript,
            snapshots: SnapshotOutput::Separate,
            on_finding: OnFinding::SkipRest,
            verbosity: Verbosity::Full,
            has_golden_files: script.is_compared,
            spawner: Box::new(nodes.with_time(time).confined_by(Rc::clone(&boxes) as _)),
            interruption: interruption.clone(),
            out: Sink::new("memory", transcript.clone()),
            err: Sink::new("memory", errors.clone()),
        };
        let trace = scratch.join("trace.jsonl");
        let file = File::create(&trace).map_err(SystemError::while_trying(|| "write the trace".to_owned()))?;
        let snapshots = TakenSnapshots::default();
        let monitor = NodeMonitor { max_bytes: limits.output_bytes, ..NodeMonitor::default() };
        let observers: Vec<Box<dyn Observer>> = vec![
            Box::new(TraceLines::new(Sink::new("the trace", BufWriter::new(file)))?),
            Box::new(PlainOutput::for_script(
                Sink::new("memory", printed.clone()),
                SnapshotOutput::Separate,
                &parsed.statements,
            )),
            Box::new(ResultsOutput::new(Sink::new("memory", results.clone()), &parsed.statements)),
            Box::new(snapshots.clone()),
            Box::new(monitor.clone()),
        ];
        let outcome = run_script(&parsed, options, observers);
        let run =
            Self { script, parsed, boxes, outcome, transcript, printed, results, errors, snapshots, monitor, trace };
        Ok(if interruption.happened() { None } else { Some(run) })
    }

    fn result(&self) -> Result<RunResult, SystemError> {
        let services = self.outcome.tested_services.clone();
        let without_points =
            |grade, gaps| RunResult { grade, services: services.clone(), gaps, basis: Basis::default() };
        // Even a failure may be due to the host, because a shim gives other random numbers than the supervisor.
        if let Some(gap) = self.outcome.gaps.iter().find(|gap| gap.code == Code::Unsupervised) {
            return Ok(RunGrade::NotGraded { reason: gap.message.clone() }.into());
        }
        if let Some(grade) = self.exceeded_limit() {
            return Ok(without_points(grade, self.gaps_with(None)));
        }
        // The golden files of a run that did not pass depend on what went wrong.
        if self.outcome.verdict != Verdict::Passed {
            return Ok(without_points(self.grade_of_failure()?, self.gaps_with(None)));
        }
        if let Some(service) = services.first() {
            let reason = format!(
                "the program uses the built-in service {service}, which implements what the script tests; only a line \
                 `services {service}` in the script allows that"
            );
            return Ok(without_points(failed(&reason), self.gaps_with(None)));
        }
        let GoldenComparison { differences, compared_files, .. } = self.compare()?;
        let basis = Basis { checks: self.outcome.checks.clone(), golden_files: compared_files };
        let gap = basis.gap().filter(|_| differences.is_empty());
        let mismatches: Vec<_> = differences.iter().filter_map(GoldenDifference::finding).collect();
        let findings = self.outcome.findings().chain(&mismatches).chain(&gap);
        let verdict = decide(findings, self.outcome.stop, VerdictPolicy::default());
        let gaps = self.gaps_with(gap.as_ref());
        if verdict == Verdict::Passed {
            return Ok(RunResult { grade: RunGrade::Passed, services, gaps, basis });
        }
        let reasons: Vec<_> = differences.iter().map(reason_of_difference).collect::<Result<_, _>>()?;
        let mut reasons = reasons.into_iter().chain(gap.map(|gap| format!("no verdict: {gap}")));
        let first = reasons.next().expect("the run itself has passed");
        Ok(without_points(failed_also(&first, reasons), gaps))
    }

    fn compare(&self) -> Result<GoldenComparison, SystemError> {
        let Some(golden) = &self.script.golden else { return Ok(GoldenComparison::default()) };
        let statements = &self.parsed.statements;
        let texts = RunTexts {
            transcript: Some(self.transcript.text()),
            printed: Some(self.printed.text()),
            results: Some(self.results.text()),
        };
        GoldenOutput::of_snapshots(&self.snapshots.texts())
            .with_transcript(golden, &texts, networked_program(statements).is_some(), None)?
            .compare(golden, ComparedFiles::Snapshots(&snapshot_names(statements)))
    }

    /// Returns the grade of a run that the sandbox has ended or refused.
    fn exceeded_limit(&self) -> Option<RunGrade> {
        let sent_too_much = self.monitor.is_over().then_some(SandboxReport::Exceeded(ExceededLimit::Output));
        // Which of several servers is the first to be found over a limit depends on the machine, so only the limit of
        // CPU time names one: its loop is what the student has to find.
        let report = self.boxes.first_violation().into_iter().chain(sent_too_much).min()?;
        let grade = match report {
            SandboxReport::Exceeded(ExceededLimit::ProcessorTime) => failed(&self.reason_of_cpu_limit()),
            report => grade_of_report(report, &self.after_storm(self.any_node()), &self.boxes.rules.limits),
        };
        let RunGrade::Failed { reason, .. } = &grade else { return Some(grade) };
        // Commands fail when the sandbox ends a server, but that makes no read stale.
        let is_wrong_read = |failure: &&ScriptFailure| {
            matches!(failure.finding.code, Code::Linearizable | Code::Ordered | Code::Sequential | Code::Sessions)
        };
        let wrong_reads = self.outcome.failures.iter().filter(is_wrong_read);
        Some(failed_also(reason, wrong_reads.map(|failure| failure.finding.message.clone())))
    }

    /// Returns the grade of a run that did not pass by its own findings.
    fn grade_of_failure(&self) -> Result<RunGrade, SystemError> {
        if matches!(self.outcome.stop, Some(Verdict::Environment | Verdict::Interrupted | Verdict::Mistake)) {
            let reason = self.outcome.stopped.as_deref().and_then(|reason| reason.lines().next());
            return Ok(RunGrade::NotGraded { reason: self.without_paths(reason.unwrap_or_default()) });
        }
        // The node has stayed below its limit of CPU time, so it has had less than a tenth of a CPU.
        if let Some(node) = self.outcome.slow_node {
            let reason = format!("{node} hangs, or the machine is busy; grade again with fewer --jobs, and --resume");
            return Ok(RunGrade::NotGraded { reason });
        }
        let exception =
            |(name, folder): (String, PathBuf)| Some((name.parse().ok()?, exception_in_file(&folder.join("log"))?));
        let exceptions = self.boxes.folders().into_iter().filter_map(exception).collect();
        let exited_client = self.monitor.exited_clients.borrow().first().copied();
        let ends = ProgramEnds { exceptions, exited_client };
        let diagram = self.diagram()?;
        let reason = self.without_paths(&reason(&self.outcome, &diagram, &ends));
        let reason = if self.outcome.stopped.is_some() { self.after_storm(&reason) } else { reason };
        let others = diagram.findings.iter().skip(1).map(|finding| self.without_paths(&finding.headline(&diagram)));
        // The reason of a run that was stopped is not its first failure.
        let is_of_line = diagram.findings.first().is_some_and(|finding| finding.line.is_some());
        let first = if is_of_line { self.outcome.failures.first() } else { None };
        let lines = first.into_iter().flat_map(|failure| failure.details.losses.iter().chain(&failure.explanation));
        let explanation: Vec<_> = lines.map(|line| self.without_paths(line)).collect();
        Ok(failed_because(&reason, &explanation, others))
    }

    /// Returns the worst gaps, unless the run has failed. They have no lines, because the teacher's file may be YAML.
    fn gaps_with(&self, of_basis: Option<&Finding>) -> Vec<Finding> {
        if self.outcome.verdict > Verdict::Undecided {
            return Vec::new();
        }
        let mut gaps: Vec<_> = self.outcome.gaps.iter().chain(of_basis).collect();
        gaps.sort_by_key(|gap| !gap.is_undecided());
        let shown = |gap: &Finding| {
            let mut shown = Finding::new(gap.code, visible(&self.without_paths(&gap.message)));
            shown.severity = gap.severity;
            shown
        };
        gaps.into_iter().take(MAX_GAPS).map(shown).collect()
    }

    /// Says which node has used up its CPU time, after the messages that may have led to it, and what would help.
    fn reason_of_cpu_limit(&self) -> String {
        let ScriptOutcome { storm, server_messages, busy_waits, .. } = &self.outcome;
        let node = self.boxes.node_over_cpu_limit();
        let subject = node.map_or_else(|| self.any_node().to_owned(), |node| node.to_string());
        let used = self.boxes.rules.limits.in_words(ExceededLimit::ProcessorTime);
        let reason = match node.and_then(|node| busy_waits.get(&node)) {
            Some(location) => {
                format!(
                    "{subject} {used} (--cpu-limit); it last waited without blocking {location}; a sleep there saves CPU time"
                )
            }
            None => format!("{subject} {used} (--cpu-limit)"),
        };
        if storm.is_none() && *server_messages >= MANY_MESSAGES {
            return format!("servers sent {server_messages} messages; then {reason}");
        }
        self.after_storm(&reason)
    }

    fn any_node(&self) -> &'static str {
        let has_clients =
            self.boxes.folders().iter().any(|(name, _)| name.parse().is_ok_and(|node: NodeName| !node.is_server()));
        if has_clients { "a server or client" } else { "a server" }
    }

    /// Puts a storm of messages before what has ended the run. Which limit a storm reaches first tells the student nothing.
    fn after_storm(&self, end: &str) -> String {
        self.outcome.storm.as_ref().map_or_else(|| end.to_owned(), |storm| format!("{storm}; then {end}"))
    }

    fn diagram(&self) -> Result<Diagram, SystemError> {
        let read =
            File::open(&self.trace).and_then(|file| read_diagram(BufReader::new(file)).map_err(io::Error::other));
        read.map_err(SystemError::while_trying(|| "read the trace".to_owned()))
    }

    /// Returns the beginning of the standard error of each program, by the name of its node.
    fn logs(&self) -> Vec<(String, String)> {
        let log_of = |(name, folder): (String, PathBuf)| (name, self.without_paths(&beginning_of(&folder.join("log"))));
        self.boxes.folders().into_iter().map(log_of).filter(|(_, log)| !log.is_empty()).collect()
    }

    /// Returns a string without the temporary directory of this run, which a program without a sandbox has in its
    /// paths.
    fn without_paths(&self, text: &str) -> String {
        text.replace(&format!("{}/", self.boxes.folder.display()), "")
    }

    /// Saves what the student needs to find the bug.
    fn save(&self, folder: &Path, reason: &str) -> io::Result<()> {
        fs::create_dir_all(folder)?;
        let [script, output, drawing] = EVIDENCE.map(|name| folder.join(name));
        fs::write(script, &self.script.text)?;
        let printed = beginning(&(self.printed.text() + &self.errors.text()), KEPT_BYTES as usize);
        fs::write(output, self.without_paths(&printed))?;
        self.logs().into_iter().try_for_each(|(name, log)| fs::write(folder.join(name).with_extension("log"), log))?;
        let is_drawn = self.trace.metadata()?.len() <= DRAWN_BYTES;
        let mut diagram = if is_drawn { self.diagram().map_err(io::Error::other)? } else { Diagram::default() };
        diagram.missing = diagram.missing.or((!is_drawn).then(|| "the run is too long to render".to_owned()));
        // A server that the sandbox has ended seems to have died by itself, and the trace does not have the limit.
        if self.boxes.first_violation().is_some() || self.monitor.is_over() {
            diagram.findings.clear();
        }
        diagram.failed_test = Some(reason.to_owned());
        fs::write(drawing, page(&diagram, &self.script.name, &View::whole()))
    }
}

/// Notes which clients have exited, and ends the run when a node has sent too many bytes. Clones share their state.
#[derive(Clone, Default)]
struct NodeMonitor {
    max_bytes: u64,
    sent: Rc<RefCell<BTreeMap<NodeName, u64>>>,
    exited_clients: Rc<RefCell<BTreeSet<NodeName>>>,
}

impl NodeMonitor {
    fn is_over(&self) -> bool {
        self.sent.borrow().values().any(|bytes| *bytes > self.max_bytes)
    }
}

impl Observer for NodeMonitor {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let Event::Node(node, event) = event else { return Ok(()) };
        match event {
            NodeEvent::Died { death: Death::Ended, .. } if !node.is_server() => {
                self.exited_clients.borrow_mut().insert(*node);
            }
            NodeEvent::Started { .. } => _ = self.exited_clients.borrow_mut().remove(node),
            NodeEvent::Step { outputs, .. } => {
                let mut sent = self.sent.borrow_mut();
                let bytes = sent.entry(*node).or_default();
                *bytes += outputs.len() as u64;
                if *bytes > self.max_bytes {
                    let source = io::Error::other("the output limit was exceeded");
                    return Err(SystemError { attempt: format!("read the output of {node}"), source });
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Lines]
    }
}
