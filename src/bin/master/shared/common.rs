//! Functions that several subcommands share: they read scripts, report errors, print, and start nodes.

use std::fs;
use std::io::{self, BufRead, BufReader, IsTerminal as _, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::CommandFactory as _;
use rustix::fs::{FileType, Stat, fstat};
use splitbrain_commands::TABLE;
use splitbrain_console::colour::standard_error;
use splitbrain_console::{enable_run_progress, fitted};
use splitbrain_core::base::input_text::without_mark;
use splitbrain_core::base::{ShellCommand, SystemError, ToolError, Verdict, limits};
use splitbrain_core::gap::{Gap, verdict_with};
use splitbrain_golden::{Mode, SCRIPTS};
use splitbrain_orchestrator::{InMemory, Interruption, Spawner, Waits};
use splitbrain_os::platform::platform;
use splitbrain_os::temporary::TemporaryDirectory;
use splitbrain_process::listen_for_signals;
use splitbrain_process::{Processes, Removal};
use splitbrain_record::TRACE;
use splitbrain_script::{Assignment, DivertedInclude, Notation, Source, diverted_includes, nearest};

use crate::arguments::{MasterArguments, WallLimits, WarningOptions};
use crate::shared::repeat::{can_be_read_again, standard_input_path};

/// Returns whether a missing path or `-` stands for standard input.
pub fn is_standard_input(path: Option<&Path>) -> bool {
    path.is_none_or(|path| path == Path::new("-"))
}

/// Returns the name of a script in messages. After `< FILE` that is the file.
pub fn name_of(path: Option<&Path>) -> String {
    let path = if is_standard_input(path) { standard_input_path() } else { path.map(Path::to_owned) };
    path.map_or_else(|| "standard input".to_owned(), |path| path.display().to_string())
}

/// The part of a script that is read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// The whole script.
    Whole,
    /// From a pipe, only the lines up to `exit`: a program may write these, keep the pipe open, and wait for the
    /// output.
    UpToExit,
}

/// Reads a script. Returns it with its original bytes. `notation` is the one that the user has chosen.
pub fn read_source(
    path: Option<&Path>,
    notation: Option<Notation>,
    extent: Extent,
    assignments: &[Assignment],
) -> Result<(Source, Vec<u8>), ToolError> {
    let name = name_of(path);
    let extent = if can_be_read_again(path) { Extent::Whole } else { extent };
    let waits = Waits::default();
    if !can_be_read_again(path) {
        announce(&waits)?;
    }
    let _wait = waits.begin(|| format!("the end of the script from {name} (no time limit)"));
    let result = match path.filter(|path| !is_standard_input(Some(path))) {
        Some(path) if !path.exists() => return Err(missing_script_error(&name)),
        Some(path) if path.is_dir() => return Err(directory_error(path)),
        Some(path) => fs::File::open(path).and_then(|file| read_script(&mut BufReader::new(file), notation, extent)),
        None => read_script(&mut io::stdin().lock(), notation, extent),
    };
    let bytes = result.map_err(SystemError::while_trying(|| format!("read the script {name}")))?;
    let mut source = Source::from_bytes(name, bytes.clone())?;
    if is_standard_input(path) {
        source = source.on_standard_input();
    }
    source.notation = notation.unwrap_or(source.notation);
    source.assignments = assignments.to_vec();
    note_diverted_includes(&source);
    Ok((source, bytes))
}

/// Says where `master < FILE` includes another file than `master FILE`.
fn note_diverted_includes(source: &Source) {
    for DivertedInclude { line, read, by_name } in diverted_includes(&TABLE, source) {
        let name = &source.name;
        let read = read.display();
        let by_name = by_name.display();
        tell(format_args!(
            "note: {name}:{line}: on standard input, this line includes {read} from the working directory; without \
             `<`, it would include {by_name}"
        ));
    }
}

/// Reads a script, or its lines up to the one that ends a script in lines. In YAML such a line has no meaning.
fn read_script(input: &mut dyn BufRead, mut notation: Option<Notation>, extent: Extent) -> io::Result<Vec<u8>> {
    // One byte over the limit is enough to know that it is exceeded.
    let mut input = input.take(limits::SCRIPT_BYTES as u64 + 1);
    let mut bytes = Vec::new();
    if extent == Extent::Whole {
        input.read_to_end(&mut bytes)?;
        return Ok(bytes);
    }
    loop {
        let begin = bytes.len();
        if input.read_until(b'\n', &mut bytes)? == 0 {
            return Ok(bytes);
        }
        let is_exit = str::from_utf8(&bytes[begin..]).is_ok_and(|line| TABLE.ends_script(line.trim_end()));
        if !is_exit {
            continue;
        }
        let detected = notation.get_or_insert_with(|| Notation::of(&String::from_utf8_lossy(&bytes)));
        if *detected == Notation::Lines {
            return Ok(bytes);
        }
    }
}

/// Returns the error that a script does not exist, with the subcommand that the user may have meant.
fn missing_script_error(name: &str) -> ToolError {
    let command = MasterArguments::command();
    let meant = nearest(name, command.get_subcommands().filter(|one| !one.is_hide_set()).map(clap::Command::get_name));
    let meant = meant.map_or_else(String::new, |meant| format!("; did you mean `master {meant}`?"));
    ToolError::usage(format!("script `{name}` does not exist{meant}"))
}

/// Returns the error that a directory was named in place of a script, with the subcommand that takes this directory.
fn directory_error(path: &Path) -> ToolError {
    let advice = if path.join(TRACE).exists() {
        format!("it is a recorded run; view it with `{}`", ShellCommand::new("master show").path(path))
    } else {
        format!("name a script in it, or run all its scripts with `{}`", test_command(path))
    };
    ToolError::usage(format!("`{}` is a directory, not a script; {advice}", path.display()))
}

/// Returns the command that runs all scripts in a directory. `master test` takes paths only below its scripts directory.
fn test_command(directory: &Path) -> ShellCommand {
    let test = ShellCommand::new("master test");
    match (directory.canonicalize(), Path::new(SCRIPTS).canonicalize()) {
        (Ok(resolved), Ok(scripts)) if resolved.starts_with(&scripts) => test.path(directory),
        (Ok(resolved), Ok(scripts)) if scripts.starts_with(&resolved) => test,
        _ => test.option("--scripts", directory),
    }
}

/// Returns the final verdict, and says so if only --deny-warnings makes it a failure.
pub fn conclude<'g>(verdict: Verdict, gaps: impl IntoIterator<Item = &'g Gap>, options: WarningOptions) -> Verdict {
    let concluded = verdict_with(verdict, gaps, options.policy());
    if concluded == Verdict::Failed && verdict == Verdict::Passed {
        tell("failed: there are warnings, and --deny-warnings is set");
    }
    concluded
}

/// Returns the line of a script that makes servers run this command.
pub fn run_statement(command: &str) -> String {
    format!("run \"{}\"", command.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Prints a line on standard error. A closed standard error is ignored.
pub fn tell(text: impl std::fmt::Display) {
    let _ = writeln!(standard_error(), "{text}");
}

/// Prints an error, and returns its verdict.
pub fn report_error(error: ToolError) -> Verdict {
    match error {
        ToolError::Invalid(text) => {
            tell(text);
            Verdict::Mistake
        }
        ToolError::Environment(error) => explain(error),
    }
}

/// Prints a failure of the environment, and returns its verdict.
#[expect(clippy::needless_pass_by_value, reason = "it is given to `unwrap_or_else`")]
pub fn explain(failure: SystemError) -> Verdict {
    if !failure.is_closed_output() {
        tell(format_args!("error: {failure}"));
    }
    Verdict::Environment
}

/// Listens for signals, and tells the user of long waits and of the progress of one run at a time.
pub fn listen() -> Result<Interruption, SystemError> {
    let interruption = listen_for_signals()?;
    show_progress(interruption.waits())?;
    Ok(interruption)
}

/// Tells the user of long waits, and of the progress of the run.
pub fn show_progress(waits: &Waits) -> Result<(), SystemError> {
    enable_run_progress(waits);
    announce(waits)
}

/// Tells the user of long waits, if standard error is a terminal. A file must not depend on the speed of the machine.
pub fn announce(waits: &Waits) -> Result<(), SystemError> {
    if io::stderr().is_terminal() { waits.announce(|line| tell(line)) } else { Ok(()) }
}

/// Breaks a report between words, if standard output is a terminal.
pub fn prose(text: &str) -> String {
    fitted(text, &io::stdout())
}

/// Prints the result of a subcommand, as [`print_for_reader`] does.
pub fn print(text: impl AsRef<[u8]>) -> Result<Verdict, ToolError> {
    print_for_reader(text).map(|()| Verdict::Passed)
}

/// Prints a string on standard output. A reader such as `head` may close the output early, which is not an error.
pub fn print_for_reader(text: impl AsRef<[u8]>) -> Result<(), ToolError> {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_ref()).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(SystemError::while_trying(|| "write to standard output".to_owned())(error).into())
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Returns whether golden files are written (`--accept`) or compared.
pub fn mode(accept: bool) -> Result<Mode, ToolError> {
    if accept { Mode::accept().map_err(ToolError::usage) } else { Ok(Mode::Compare) }
}

/// Opens the trace of a run, or a recording. Skips the byte order mark that some editors write.
pub fn open_trace(path: &Path) -> Result<BufReader<fs::File>, SystemError> {
    let opened = fs::File::open(path);
    let opened = opened.map_err(SystemError::while_trying(|| format!("read the trace {}", path.display())))?;
    let mut file = BufReader::new(opened);
    // A read error is left for the caller's first read to report.
    let mark = file.fill_buf().map_or(0, |head| head.len() - without_mark(head).len());
    file.consume(mark);
    Ok(file)
}

/// Removes a directory when the returned value is dropped, or when the master ends in any other way.
pub fn remove_at_exit(directory: &Path, interruption: &Interruption) -> Removal {
    Removal::at_exit(interruption, directory, platform().own_program())
}

/// Creates a temporary directory that is [removed at exit](remove_at_exit).
pub fn scratch_directory(interruption: &Interruption) -> Result<(TemporaryDirectory, Removal), SystemError> {
    let directory =
        TemporaryDirectory::new().map_err(SystemError::while_trying(|| "create a temporary directory".to_owned()))?;
    let removal = remove_at_exit(directory.path(), interruption);
    Ok((directory, removal))
}

/// Returns what starts nodes: in the master's memory, or as processes. Only the latter binds this thread to a CPU.
pub fn spawner(in_process: bool, processes: impl FnOnce() -> Processes) -> Box<dyn Spawner> {
    if in_process { Box::new(InMemory) } else { Box::new(processes()) }
}

/// Returns what starts nodes as processes of this program. They keep their files in the directory `nodes`.
pub fn processes(nodes: PathBuf, limits: &WallLimits, interruption: &Interruption) -> Processes {
    let step_limit = Duration::from_secs(limits.step);
    Processes::on_this_processor(platform().own_program(), nodes, step_limit, interruption.clone())
}

/// Returns whether standard output is redirected to this regular file.
pub fn is_standard_output(file: &Stat) -> bool {
    FileType::from_raw_mode(file.st_mode) == FileType::RegularFile
        && fstat(io::stdout()).is_ok_and(|output| (file.st_dev, file.st_ino) == (output.st_dev, output.st_ino))
}

/// Returns whether standard output and standard error go to the same file or pipe, as after `2>&1`.
pub fn are_outputs_merged() -> bool {
    let (Ok(output), Ok(errors)) = (fstat(io::stdout()), fstat(io::stderr())) else { return false };
    // Pipes have no identity on some systems.
    output.st_ino != 0 && (output.st_dev, output.st_ino) == (errors.st_dev, errors.st_ino)
}
