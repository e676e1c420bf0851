//! Grades all submissions: hands their builds and runs to processes, several at a time, and collects the marks.
//!
//! Marks come out in the order of the submissions, whichever job ends first.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{OnceLock, mpsc};
use std::{env, fs, thread};

use tempfile::TempDir;
use xxhash_rust::xxh3::xxh3_128;

use crate::base::{SystemError, shell_word};
use crate::cluster::Interruption;
use crate::golden::{ChildProcesses, end_in_words};
use crate::grade::assignment::{GradeError, GradedScript, mistake};
use crate::grade::boxes::BoxRules;
use crate::grade::files::FileList;
use crate::grade::job::{Job, Task, grade_of_listing};
use crate::grade::marks::{Gradebook, RunGrade, ScriptMarks, SubmissionMarks};
use crate::grade::reports::{course_files, submission_files};
use crate::grade::results::{BUILD_LOG, EarlierResults, ResultFolder, SAVED};
use crate::node::SYSTEM_FOLDERS;

/// What is graded, and how.
#[derive(Clone, Debug)]
pub struct Course {
    /// The folders of the submissions. Each is named by its last part.
    pub submissions: Vec<PathBuf>,
    /// The scripts.
    pub scripts: Vec<GradedScript>,
    /// The seeds with which each script is run.
    pub seeds: Vec<u64>,
    /// The command of the shell that builds a submission.
    pub build: Option<String>,
    /// The boxes. Submissions, results and temporary files are hidden besides the folders that these name.
    pub rules: BoxRules,
    /// The folder of results.
    pub results: PathBuf,
    /// What to do if that has results already.
    pub earlier: EarlierResults,
    /// How many jobs run at one time.
    pub jobs: NonZeroUsize,
}

/// What has happened while a course is graded.
#[derive(Clone, Copy, Debug)]
pub enum GradingEvent<'a> {
    /// A run has its grade.
    Run {
        /// Whether the grade was saved before, and took no time.
        is_resumed: bool,
    },
    /// A submission has all of its marks, and its reports are written.
    Submission(&'a SubmissionMarks),
}

/// A submission while it is graded.
struct Submission {
    name: String,
    folder: PathBuf,
    /// The hash of its files, or the grade of all its runs if they cannot be read.
    hash: OnceLock<Result<u128, RunGrade>>,
    /// The folder that nodes get a copy of, or the grade of all runs if the build has failed.
    built: OnceLock<Result<PathBuf, RunGrade>>,
}

/// Grades a course, and writes its reports. Returns `None` if a signal has interrupted that.
///
/// # Errors
/// The course has a mistake, the machine has no boxes, or the results cannot be written.
pub fn grade(
    course: &Course,
    interruption: &Interruption,
    listener: &mut dyn FnMut(GradingEvent<'_>),
) -> Result<Option<Gradebook>, GradeError> {
    let submissions = name_submissions(&course.submissions)?;
    let temporary = tempfile::tempdir().and_then(|folder| Ok((folder.path().canonicalize()?, folder)));
    let (temporary, _folder) = temporary.map_err(SystemError::while_trying(|| "make a temporary folder".to_owned()))?;
    let _removal = interruption.remove_at_exit(&temporary, "/proc/self/exe".into());
    let mut starter = JobStarter { rules: course.rules.clone(), temporary, processes: ChildProcesses::default() };
    let processes = starter.processes.clone();
    interruption.on_signal(move |_| processes.terminate());
    starter.test_box(&course.scripts)?;
    let results = ResultFolder::open(&course.results, course.earlier)?;
    let hidden = submissions.iter().map(|submission| submission.folder.clone());
    starter.rules.hidden.extend(hidden.chain([results.path.clone(), starter.temporary.clone()]));
    let conditions = course.scripts.iter().map(|script| conditions_of(course, script)).collect();
    let grading = Grading { course, submissions, conditions, starter, results, interruption };
    let book = grading.grade_all(listener)?;
    if interruption.happened() {
        return Ok(None);
    }
    grading.results.write("", course_files(&book))?;
    Ok(Some(book))
}

fn name_submissions(folders: &[PathBuf]) -> Result<Vec<Submission>, GradeError> {
    let reports = course_files(&Gradebook::default());
    let mut names: BTreeSet<_> = reports.iter().map(|(name, _)| *name).chain([SAVED]).map(str::to_owned).collect();
    let named = folders.iter().map(|given| {
        let Some(folder) = given.canonicalize().ok().filter(|folder| folder.is_dir()) else {
            let hint =
                if given.exists() { "unpack each archive into a folder of its own" } else { "each submission is one" };
            return mistake(format_args!("{} is no folder; {hint}", given.display()));
        };
        let name = given.file_name().or(folder.file_name()).unwrap_or_default().display().to_string();
        if name.is_empty() || folder.to_str().is_none() || !names.insert(name.clone()) {
            return mistake(format_args!(
                "{}: the name `{name}` is taken, or no text; rename the folder",
                given.display()
            ));
        }
        Ok(Submission { name, folder, hash: OnceLock::new(), built: OnceLock::new() })
    });
    named.collect()
}

/// Returns a hash of all that decides the grade of a script's run, besides the submission and the seed.
fn conditions_of(course: &Course, script: &GradedScript) -> u128 {
    let golden =
        script.golden.as_ref().map(|golden| FileList::of(golden, &[]).ok().and_then(|files| files.hash().ok()));
    let BoxRules { is_on, limits, shared, hidden: _ } = &course.rules;
    // Points are no part of it: a change of them needs no run.
    let commands: Vec<_> = script.text.lines().filter(|line| !line.starts_with('#')).collect();
    let conditions = (env!("CARGO_PKG_VERSION"), commands, golden, &course.build, is_on, limits, shared);
    xxh3_128(format!("{conditions:?}").as_bytes())
}

/// A course while it is graded.
struct Grading<'c> {
    course: &'c Course,
    submissions: Vec<Submission>,
    /// The [conditions](conditions_of) of each script.
    conditions: Vec<u128>,
    starter: JobStarter,
    results: ResultFolder,
    interruption: &'c Interruption,
}

/// A grade, and whether it was saved before.
type ResumedGrade = (RunGrade, bool);

impl Grading<'_> {
    fn grade_all(&self, listener: &mut dyn FnMut(GradingEvent<'_>)) -> Result<Gradebook, SystemError> {
        // Runs are numbered by submission, then by script, then by seed.
        let of_submission = self.course.scripts.len() * self.course.seeds.len();
        let (next, count) = (AtomicUsize::new(0), of_submission * self.submissions.len());
        let (sender, graded) = mpsc::channel();
        thread::scope(|scope| {
            for worker in 0..self.course.jobs.get().min(count) {
                let (sender, next) = (sender.clone(), &next);
                scope.spawn(move || {
                    let numbers = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
                    let numbers = numbers.take_while(|number| *number < count && !self.interruption.happened());
                    // A worker ends when nobody takes its grades any more.
                    numbers
                        .into_iter()
                        .try_for_each(|number| sender.send((number, self.grade_run(number, worker))).ok())
                });
            }
            drop(sender);
            let (mut book, mut grades) = (Gradebook::default(), BTreeMap::new());
            for (number, result) in graded {
                let Some((grade, is_resumed)) = result? else { continue };
                grades.insert(number, grade);
                listener(GradingEvent::Run { is_resumed });
                while grades.range(..(book.submissions.len() + 1) * of_submission).count() == of_submission {
                    let marks = self.conclude(book.submissions.len(), &mut grades)?;
                    listener(GradingEvent::Submission(&marks));
                    book.submissions.push(marks);
                }
            }
            Ok(book)
        })
    }

    /// Takes the first grades, which are those of a submission, and writes its reports.
    fn conclude(&self, index: usize, grades: &mut BTreeMap<usize, RunGrade>) -> Result<SubmissionMarks, SystemError> {
        let scripts = self.course.scripts.iter().map(|script| {
            let runs = self.course.seeds.iter().filter_map(|seed| Some((*seed, grades.pop_first()?.1)));
            ScriptMarks { name: script.name.clone(), points: script.points, runs: runs.collect() }
        });
        let marks = SubmissionMarks { name: self.submissions[index].name.clone(), scripts: scripts.collect() };
        // An error is ignored: there may have been no build, and the whole temporary folder is removed in the end.
        let _ = fs::remove_dir_all(self.built_folder(index));
        self.results.write(&marks.name, submission_files(&marks))?;
        Ok(marks)
    }

    /// Returns the grade of the run with this number; `None` if a signal has interrupted it.
    fn grade_run(&self, number: usize, worker: usize) -> Result<Option<ResumedGrade>, SystemError> {
        let Course { scripts, seeds, .. } = self.course;
        let (index, script) = (number / seeds.len() / scripts.len(), number / seeds.len() % scripts.len());
        let (submission, seed) = (&self.submissions[index], seeds[number % seeds.len()]);
        let hash = match submission.hash.get_or_init(|| self.hash_of(submission)) {
            Ok(hash) => format!("{hash:032x}{:032x}", self.conditions[script]),
            Err(grade) => return Ok(Some((grade.clone(), false))),
        };
        let evidence = Path::new(&scripts[script].name).join(format!("seed-{seed}"));
        let run = Path::new(&submission.name).join(&evidence);
        if let Some(grade) = self.results.saved_grade(&run, &hash) {
            return Ok(Some((grade, true)));
        }
        self.results.forget(&run);
        let grade = match submission.built.get_or_init(|| self.build(index, worker)) {
            Ok(folder) => {
                let results = self.results.path.join(&submission.name);
                self.starter.run(folder, Task::Run { script: scripts[script].clone(), seed, results, evidence }, worker)
            }
            Err(grade) => grade.clone(),
        };
        // A job that the signal has ended may seem to have failed.
        if self.interruption.happened() {
            return Ok(None);
        }
        self.results.save_grade(&run, &hash, &grade)?;
        Ok(Some((grade, false)))
    }

    fn hash_of(&self, submission: &Submission) -> Result<u128, RunGrade> {
        let files = FileList::of(&submission.folder, &self.starter.rules.hidden);
        files.and_then(|files| Ok(files.hash()?)).map_err(|error| grade_of_listing(&error))
    }

    fn build(&self, index: usize, worker: usize) -> Result<PathBuf, RunGrade> {
        let Submission { name, folder, .. } = &self.submissions[index];
        let (built, log) = (self.built_folder(index), self.results.path.join(name).join(BUILD_LOG));
        // An error is ignored: only an earlier build that failed has left a log.
        let _ = fs::remove_file(&log);
        let Some(command) = self.course.build.clone() else { return Ok(folder.clone()) };
        match self.starter.run(folder, Task::Build { command, built: built.clone(), log }, worker) {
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
    fn run(&self, submission: &Path, task: Task, worker: usize) -> RunGrade {
        let graded = || -> Result<RunGrade, SystemError> {
            let scratch = self.new_folder()?;
            let parent = i32::try_from(std::process::id()).expect("a process id");
            let (rules, submission, file) =
                (self.rules.clone(), submission.to_owned(), scratch.path().join("job.json"));
            // Two courses that are graded at one time begin with different processors.
            let worker = worker + std::process::id() as usize;
            let job = Job { parent, worker, rules, submission, scratch: scratch.path().to_owned(), task };
            let written = serde_json::to_vec(&job).map_err(Into::into).and_then(|text| fs::write(&file, text));
            written.map_err(SystemError::while_trying(|| "write into the temporary folder".to_owned()))?;
            let mut command = Command::new("/proc/self/exe");
            command.args(["node", "--parent", "0", "grade"]).arg(file).current_dir(scratch.path());
            let (end, output) = self.processes.output_of(command, "a job")?;
            Ok(serde_json::from_str(&output)
                .unwrap_or_else(|_| RunGrade::NotGraded { reason: format!("the run {}", end_in_words(end)) }))
        };
        graded().unwrap_or_else(|error| RunGrade::NotGraded { reason: error.to_string() })
    }

    fn new_folder(&self) -> Result<TempDir, SystemError> {
        tempfile::tempdir_in(&self.temporary)
            .map_err(SystemError::while_trying(|| "make a temporary folder".to_owned()))
    }

    /// Checks that this machine has boxes, and that these have the programs which the scripts name.
    fn test_box(&self, scripts: &[GradedScript]) -> Result<(), GradeError> {
        let succeeds = |command: String| {
            let (empty, results) = (self.new_folder()?, self.new_folder()?);
            let task = Task::Build { command, built: results.path().join("built"), log: results.path().join("log") };
            match self.run(empty.path(), task, 0) {
                RunGrade::NotGraded { reason } if self.rules.is_on => Err(SystemError {
                    attempt: "make a box for submissions".to_owned(),
                    source: std::io::Error::other(format!(
                        "{}\n  {WITHOUT_BOXES}",
                        reason.trim_start_matches("could not make a box: ")
                    )),
                }),
                grade => Ok(grade == RunGrade::Passed),
            }
        };
        succeeds("true".to_owned())?;
        let programs: BTreeSet<_> = scripts.iter().flat_map(|script| &script.programs).collect();
        // Any other program is a file of the submission.
        for program in programs.into_iter().filter(|program| program.starts_with('/') || !program.contains('/')) {
            if !succeeds(format!("command -v {}", shell_word(Path::new(program))))? {
                return mistake(missing_program(program));
            }
        }
        Ok(())
    }
}

const WITHOUT_BOXES: &str = "A box needs namespaces for users, mounts, processes and the network, which a container gets with \
     --privileged. With --box off submissions run without one, and can do all that you can.";

/// Explains that no box has a program.
fn missing_program(program: &str) -> String {
    let folders = env::var_os("PATH").map(|path| env::split_paths(&path).collect::<Vec<_>>()).unwrap_or_default();
    match folders.iter().map(|folder| folder.join(program)).find_map(|file| file.canonicalize().ok()) {
        Some(file) => {
            let folder = shell_word(file.ancestors().nth(2).unwrap_or(&file));
            let system = SYSTEM_FOLDERS.join(", ");
            format!(
                "`{program}` is {}, and a box has only {system}; add its folder, as in --share {folder}",
                file.display()
            )
        }
        None => format!(
            "the scripts run `{program}`, which is not installed; a file of the submission is written ./{program}"
        ),
    }
}
