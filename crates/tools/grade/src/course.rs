//! Grades all submissions: hands their builds and runs to processes, several at a time, and collects the marks.
//!
//! Marks come out in the order of the submissions, whichever job ends first.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::{env, fs};

use splitbrain_container::{SYSTEM_FOLDERS, node_command};
use splitbrain_core::base::{SystemError, ToolError, shell_word};
use splitbrain_core::run_directory::remove_tree;
use splitbrain_golden::Basis;
use splitbrain_orchestrator::Interruption;
use splitbrain_os::children::{ChildProcesses, ShutdownStage, end_in_words};
use splitbrain_os::diagnostic_log;
use splitbrain_os::features::HostFeature;
use splitbrain_os::temporary::{TemporaryDirectory, full_file_system};
use splitbrain_os::workers::{self, Worker};
use splitbrain_process::Removal;
use xxhash_rust::xxh3::xxh3_128;

use crate::assignment::{GradedScript, usage_error};
use crate::boxes::{BoxRules, SandboxKind, refused_sandbox};
use crate::files::{FileList, only_folder_in};
use crate::job::{Job, JobError, Task, grade_of_listing};
use crate::marks::{Gradebook, RunGrade, RunResult, ScriptMarks, SubmissionMarks};
use crate::other_user::{check_shared_folders, create_temporary, temporary_parent};
use crate::reports::{course_files, submission_files};
use crate::results::{BUILD_LOG, ResultFolder, SAVED};

/// Rises when the rules of verdicts change, so that `--resume` keeps no grade that was given under others.
const RULES_VERSION: u32 = 3;

/// What is graded, and how.
pub struct Course {
    /// The directories of the submissions. Each is named by its last part.
    pub submissions: Vec<PathBuf>,
    /// The scripts.
    pub scripts: Vec<GradedScript>,
    /// The seeds with which each script is run.
    pub seeds: Vec<u64>,
    /// The command of the shell that builds a submission.
    pub build: Option<String>,
    /// Whether programs get virtual time from shims, instead of the supervisor.
    pub uses_shims: bool,
    /// The sandboxes. Submissions, results and temporary files are hidden besides the directories that these name.
    pub rules: BoxRules,
    /// The directory of results.
    pub results: PathBuf,
    /// Whether earlier results that still hold are kept. Otherwise the directory must have none.
    pub resume: bool,
    /// How many jobs run at one time.
    pub jobs: NonZeroUsize,
}

/// What has happened while a course is graded.
#[derive(Clone, Copy)]
pub enum GradingEvent<'a> {
    /// A run has its grade.
    Run {
        /// Whether the grade was saved before, and took no time.
        is_resumed: bool,
    },
    /// A submission has all of its marks, and its reports are written.
    Submission(&'a SubmissionMarks),
    /// The reports of the course are written, without these submissions that were graded earlier.
    LeftOut(&'a [String]),
}

/// A submission while it is graded.
struct Submission {
    name: String,
    folder: PathBuf,
    /// The hash of its files, or the grade of all its runs if they cannot be read.
    hash: OnceLock<Result<u128, RunGrade>>,
    /// The directory that nodes get a copy of, or the grade of all runs if the build has failed.
    built: OnceLock<Result<PathBuf, RunGrade>>,
}

/// Grades a course, and writes its reports. Returns `None` if a signal has interrupted that.
///
/// # Errors
/// The course has an error, the machine has no sandboxes, or the results cannot be written.
pub fn grade(
    course: &Course,
    interruption: &Interruption,
    listener: &mut dyn FnMut(GradingEvent<'_>),
) -> Result<Option<Gradebook>, ToolError> {
    let submissions = name_submissions(course)?;
    check_shared_folders(&course.rules)?;
    let temporary = create_temporary(&temporary_parent(&course.rules), &course.rules)
        .and_then(|folder| Ok((folder.path().canonicalize()?, folder)));
    let (temporary, _folder) =
        temporary.map_err(SystemError::while_trying(|| "create a temporary directory".to_owned()))?;
    let _removal = Removal::at_exit(interruption, &temporary, "/proc/self/exe".into());
    let mut starter = JobStarter { rules: course.rules.clone(), temporary, processes: ChildProcesses::default() };
    let processes = starter.processes.clone();
    interruption.on_signal(move |_| processes.shut_down(ShutdownStage::Terminating));
    starter.test_box(course)?;
    let results = ResultFolder::open(&course.results, course.resume)?;
    let hidden = submissions.iter().map(|submission| submission.folder.clone());
    starter.rules.hidden.extend(hidden.chain([results.path.clone(), starter.temporary.clone()]));
    let inputs = course.scripts.iter().map(|script| inputs_hash(course, script)).collect();
    let grading = Grading { course, submissions, inputs, starter, results, interruption };
    let book = grading.grade_all(listener)?;
    if interruption.happened() {
        return Ok(None);
    }
    grading.results.write("", course_files(&book))?;
    let is_left_out = |name: &String| book.submissions.iter().all(|marks| marks.name != *name);
    let left_out: Vec<_> = grading.results.saved_submissions().into_iter().filter(is_left_out).collect();
    if !left_out.is_empty() {
        listener(GradingEvent::LeftOut(&left_out));
    }
    Ok(Some(book))
}

fn name_submissions(course: &Course) -> Result<Vec<Submission>, ToolError> {
    let reports = course_files(&Gradebook::default());
    let mut names: BTreeSet<_> = reports.iter().map(|(name, _)| *name).chain([SAVED]).map(str::to_owned).collect();
    // `--out class/grades class/*` names the results too, from the second time on.
    let results = course.results.canonicalize().ok();
    let given = course.submissions.iter().filter(|given| results.is_none() || given.canonicalize().ok() != results);
    let named = given.map(|given| {
        let Some(folder) = given.canonicalize().ok().filter(|folder| folder.is_dir()) else {
            let hint = if given.exists() {
                "unpack each archive into its own directory"
            } else {
                "each submission must be a directory"
            };
            return usage_error(format!("`{}` is not a directory; {hint}", given.display()));
        };
        let name = given.file_name().or(folder.file_name()).unwrap_or_default().display().to_string();
        let path = given.display();
        if name.is_empty() || folder.to_str().is_none() {
            return usage_error(format!("the submission directory `{path}` must have a name and a valid UTF-8 path"));
        }
        if !names.insert(name.clone()) {
            let is_reserved = name == SAVED || reports.iter().any(|(report, _)| *report == name);
            let other = if is_reserved { "a file of the results" } else { "another submission" };
            return usage_error(format!("{other} is already named `{name}`; rename the directory `{path}`"));
        }
        let folder = only_folder_in(&folder).filter(|inner| !is_named_by(course, inner)).unwrap_or(folder);
        Ok(Submission { name, folder, hash: OnceLock::new(), built: OnceLock::new() })
    });
    named.collect()
}

/// Returns whether a script or the build has the name of this directory, and so expects the program within it.
fn is_named_by(course: &Course, folder: &Path) -> bool {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let commands = course.scripts.iter().map(|script| &script.text).chain(&course.build);
    let is_part_of_name = |c: char| c.is_alphanumeric() || "-_".contains(c);
    commands.flat_map(|text| text.split(|c| !is_part_of_name(c))).any(|word| word == name)
}

/// Returns a hash of all that decides the grade of a script's run, besides the submission and the seed.
fn inputs_hash(course: &Course, script: &GradedScript) -> u128 {
    let golden =
        script.golden.as_ref().map(|golden| FileList::of(golden, &[]).ok().and_then(|files| files.hash().ok()));
    let BoxRules { kind, limits, shared, hidden: _ } = &course.rules;
    // Points are no part of it: a change of them needs no run.
    let commands: Vec<_> = script.text.lines().filter(|line| !line.starts_with('#')).collect();
    let version = (env!("CARGO_PKG_VERSION"), RULES_VERSION);
    let inputs = (version, commands, golden, &course.build, course.uses_shims, kind, limits, shared);
    xxh3_128(format!("{inputs:?}").as_bytes())
}

/// A course while it is graded.
struct Grading<'c> {
    course: &'c Course,
    submissions: Vec<Submission>,
    /// The [`inputs_hash`] of each script.
    inputs: Vec<u128>,
    starter: JobStarter,
    results: ResultFolder,
    interruption: &'c Interruption,
}

/// A run: the indexes of its submission and its script, and its seed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RunId {
    submission: usize,
    script: usize,
    seed: u64,
}

/// A grade, and whether it was saved before.
type ResumedGrade = (RunResult, bool);

impl Grading<'_> {
    fn grade_all(&self, listener: &mut dyn FnMut(GradingEvent<'_>)) -> Result<Gradebook, SystemError> {
        let runs_per_submission = self.course.scripts.len() * self.course.seeds.len();
        let work = |worker: &Worker<'_, RunId, _>| {
            while !self.interruption.happened()
                && let Some((_, &run)) = worker.take()
            {
                worker.send((run, self.grade_run(run, worker.index)));
            }
        };
        workers::run(&self.runs(), self.course.jobs, work, |graded| {
            let (mut book, mut grades) = (Gradebook::default(), vec![BTreeMap::new(); self.submissions.len()]);
            for (run, result) in graded {
                let Some((grade, is_resumed)) = result? else { continue };
                grades[run.submission].insert(run, grade);
                listener(GradingEvent::Run { is_resumed });
                while let Some(next) = grades.get(book.submissions.len())
                    && next.len() == runs_per_submission
                {
                    let marks = self.finish_submission(book.submissions.len(), next)?;
                    listener(GradingEvent::Submission(&marks));
                    book.submissions.push(marks);
                }
            }
            Ok(book)
        })
    }

    /// Returns all runs, in the order in which they begin.
    fn runs(&self) -> Vec<RunId> {
        let mut runs = Vec::new();
        for submission in 0..self.submissions.len() {
            for script in 0..self.course.scripts.len() {
                runs.extend(self.course.seeds.iter().map(|seed| RunId { submission, script, seed: *seed }));
            }
        }
        runs
    }

    /// Returns the marks of a submission that has all of its grades, and writes its reports.
    fn finish_submission(
        &self,
        index: usize,
        grades: &BTreeMap<RunId, RunResult>,
    ) -> Result<SubmissionMarks, SystemError> {
        let scripts = self.course.scripts.iter().enumerate().map(|(position, script)| {
            let result = |seed: u64| &grades[&RunId { submission: index, script: position, seed }];
            let seeds = || self.course.seeds.iter().copied();
            let mut basis = Basis::default();
            for seed in seeds() {
                basis.add(&result(seed).basis);
            }
            ScriptMarks {
                name: script.name.clone(),
                points: script.points,
                uses_shims: self.course.uses_shims,
                runs: seeds().map(|seed| (seed, result(seed).grade.clone())).collect(),
                services: seeds().flat_map(|seed| result(seed).services.clone()).collect(),
                gaps: seeds().flat_map(|seed| result(seed).gaps.clone()).collect(),
                basis,
            }
        });
        let marks = SubmissionMarks { name: self.submissions[index].name.clone(), scripts: scripts.collect() };
        // An error is ignored: there may have been no build, and the whole temporary directory is removed in the end.
        let _ = remove_tree(&self.built_folder(index));
        let current = grades.keys().map(|run| Path::new(&marks.name).join(self.evidence_of(*run))).collect();
        self.results.forget_all_but(&marks.name, &current);
        self.results.write(&marks.name, submission_files(&marks))?;
        Ok(marks)
    }

    /// Returns the grade of a run; `None` if a signal has interrupted the run.
    fn grade_run(&self, run: RunId, worker: usize) -> Result<Option<ResumedGrade>, SystemError> {
        let RunId { submission: index, script, seed } = run;
        let (scripts, submission) = (&self.course.scripts, &self.submissions[index]);
        let hash = match submission.hash.get_or_init(|| self.hash_of(submission)) {
            Ok(hash) => format!("{hash:032x}{:032x}", self.inputs[script]),
            Err(grade) => return Ok(Some((grade.clone().into(), false))),
        };
        let evidence = self.evidence_of(run);
        let run = Path::new(&submission.name).join(&evidence);
        if let Some(grade) = self.results.saved_grade(&run, &hash) {
            return Ok(Some((grade, true)));
        }
        self.results.forget(&run);
        let grade = match submission.built.get_or_init(|| self.build(index, worker)) {
            Ok(folder) => {
                let results = self.results.path.join(&submission.name);
                let is_built = self.course.build.is_some();
                let uses_shims = self.course.uses_shims;
                let task = Task::Run { script: scripts[script].clone(), seed, uses_shims, is_built, results, evidence };
                self.starter.run(folder, task, worker)
            }
            Err(grade) => grade.clone().into(),
        };
        // A job that the signal has ended may seem to have failed.
        if self.interruption.happened() {
            return Ok(None);
        }
        self.results.save_grade(&run, &hash, &grade)?;
        Ok(Some((grade, false)))
    }

    /// Returns the directory for the evidence of a run, below that of its submission.
    fn evidence_of(&self, run: RunId) -> PathBuf {
        Path::new(&self.course.scripts[run.script].name).join(format!("seed-{}", run.seed))
    }

    fn hash_of(&self, submission: &Submission) -> Result<u128, RunGrade> {
        let files = FileList::of(&submission.folder, &self.starter.rules.hidden);
        let ages = |files: &FileList| if self.course.build.is_some() { files.hash_of_ages() } else { 0 };
        files.and_then(|files| Ok(files.hash()? ^ ages(&files))).map_err(|error| grade_of_listing(&error))
    }

    fn build(&self, index: usize, worker: usize) -> Result<PathBuf, RunGrade> {
        let Submission { name, folder, .. } = &self.submissions[index];
        let (built, log) = (self.built_folder(index), self.results.path.join(name).join(BUILD_LOG));
        // An error is ignored: only an earlier build that failed has left a log.
        let _ = fs::remove_file(&log);
        let Some(command) = self.course.build.clone() else { return Ok(folder.clone()) };
        match self.starter.run(folder, Task::Build { command, built: built.clone(), log }, worker).grade {
            RunGrade::Passed => Ok(built),
            other => Err(other),
        }
    }

    fn built_folder(&self, index: usize) -> PathBuf {
        self.starter.temporary.join(format!("built-{index}"))
    }
}

/// Starts the processes of jobs.
struct JobStarter {
    rules: BoxRules,
    temporary: PathBuf,
    processes: ChildProcesses,
}

impl JobStarter {
    /// Does a job on a submission, and waits for its grade.
    fn run(&self, submission: &Path, task: Task, worker: usize) -> RunResult {
        self.try_run(submission, task, worker)
            .unwrap_or_else(|error| RunGrade::NotGraded { reason: error.reason }.into())
    }

    fn try_run(&self, submission: &Path, task: Task, worker: usize) -> Result<RunResult, JobError> {
        let scratch = self.new_folder()?;
        let parent = i32::try_from(std::process::id()).expect("a process id");
        let (rules, submission, file) = (self.rules.clone(), submission.to_owned(), scratch.path().join("job.json"));
        // Two courses that are graded at one time begin with different CPU cores.
        let worker = worker + std::process::id() as usize;
        let job = Job { parent, worker, rules, submission, scratch: scratch.path().to_owned(), task };
        let written = serde_json::to_vec(&job).map_err(Into::into).and_then(|text| fs::write(&file, text));
        written.map_err(SystemError::while_trying(|| "write to the temporary directory".to_owned()))?;
        // The job follows its parent by itself, so that it can end its sandboxes first.
        let mut command = node_command("/proc/self/exe", 0);
        command.arg("grade").arg(file).current_dir(scratch.path());
        diagnostic_log::pass_to(&mut command);
        let (end, output, _) = self.processes.run_to_end(command, "a job")?;
        serde_json::from_str(&output.text())
            .unwrap_or_else(|_| Ok(RunGrade::NotGraded { reason: format!("the run {}", end_in_words(end)) }.into()))
    }

    fn new_folder(&self) -> Result<TemporaryDirectory, SystemError> {
        create_temporary(&self.temporary, &self.rules)
            .map_err(SystemError::while_trying(|| "create a temporary directory".to_owned()))
    }

    /// Checks that this machine has sandboxes, and that these have the programs which the scripts and the build name.
    fn test_box(&self, course: &Course) -> Result<(), ToolError> {
        let failure_of = |command: String| {
            let (empty, results) = (self.new_folder()?, self.new_folder()?);
            let task = Task::Build { command, built: results.path().join("built"), log: results.path().join("log") };
            match self.try_run(empty.path(), task, 0).map(|result| result.grade) {
                Ok(RunGrade::Passed) => Ok(None),
                Ok(RunGrade::Failed { reason, .. }) => Ok(Some(reason)),
                Ok(RunGrade::NotGraded { reason }) => Err(explain(JobError { reason, is_refusal: false })),
                Err(error) => Err(explain(error)),
            }
        };
        if let Some(reason) = failure_of("true".to_owned())? {
            return Err(explain(JobError { reason, is_refusal: false }).into());
        }
        let is_name = |word: &&str| word.chars().all(|c| c.is_alphanumeric() || "+-._/".contains(c));
        let builder = course.build.as_ref().and_then(|build| build.split_whitespace().next()).filter(is_name);
        let programs = course.scripts.iter().flat_map(|script| &script.programs).map(String::as_str);
        let programs: BTreeSet<_> = programs.chain(builder).collect();
        let executes_own_files =
            course.build.is_some() || programs.iter().any(|it| it.contains('/') && !it.starts_with('/'));
        if executes_own_files
            && self.rules.kind != SandboxKind::Namespaces
            && let Some(why) = HostFeature::ExecutableTmp.explanation(Path::new("/proc/self/exe"))
        {
            return Err(
                SystemError { attempt: "run submissions".to_owned(), source: std::io::Error::other(why) }.into()
            );
        }
        // Any other program is a file of the submission.
        for program in programs.into_iter().filter(|program| program.starts_with('/') || !program.contains('/')) {
            if failure_of(format!("command -v {}", shell_word(program)))?.is_some() {
                return usage_error(missing_program(program));
            }
        }
        Ok(())
    }
}

/// Returns the error for a test of the sandbox that the host has kept from running.
fn explain(JobError { reason, is_refusal }: JobError) -> SystemError {
    let temporary = env::temp_dir();
    if !is_refusal && let Some(source) = full_file_system(&temporary) {
        return SystemError {
            attempt: format!("write to the temporary directory {} (TMPDIR)", temporary.display()),
            source,
        };
    }
    if is_refusal {
        return refused_sandbox(&reason);
    }
    SystemError { attempt: "run a test command".to_owned(), source: std::io::Error::other(reason) }
}

/// Explains that no sandbox has a program.
fn missing_program(program: &str) -> String {
    let folders = env::var_os("PATH").map(|path| env::split_paths(&path).collect::<Vec<_>>()).unwrap_or_default();
    let mut candidates = folders.iter().map(|folder| folder.join(program));
    match candidates.find_map(|found| found.canonicalize().ok().map(|file| (found, file))) {
        Some((found, file)) => {
            let (system, options) = (SYSTEM_FOLDERS.join(", "), share_options(&found, &file));
            format!(
                "`{program}` is at {}, but the sandbox contains only {system}; add its directory with {options}",
                found.display()
            )
        }
        None => format!("`{program}` is not installed; if it is a file in the submission, write ./{program}"),
    }
}

/// Returns the options that put a program into the sandbox. `found` is its path on PATH, which may be a link to `file`.
fn share_options(found: &Path, file: &Path) -> String {
    let is_outside = |folder: &&Path| !SYSTEM_FOLDERS.iter().any(|system| folder.starts_with(system));
    let installation = file.ancestors().nth(2).or(Some(file)).filter(is_outside);
    let links = found.parent().filter(is_outside);
    let links = links.filter(|links| installation.is_none_or(|installation| !links.starts_with(installation)));
    let folders = links.into_iter().chain(installation);
    let options: Vec<_> = folders.map(|folder| format!("--share {}", shell_word(folder))).collect();
    if options.is_empty() { "--share".to_owned() } else { options.join(" ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_of_links_is_shared_too() {
        let options = |found: &str, file: &str| share_options(Path::new(found), Path::new(file));
        assert_eq!(options("/opt/go/bin/go", "/opt/go/bin/go"), "--share /opt/go");
        assert_eq!(options("/usr/bin/go", "/opt/go/bin/go"), "--share /opt/go");
        assert_eq!(options("/opt/links/go", "/usr/bin/go"), "--share /opt/links");
        assert_eq!(options("/opt/links/go", "/opt/go/bin/go"), "--share /opt/links --share /opt/go");
    }
}
