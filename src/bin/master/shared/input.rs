//! Reads scripts and traces from files or standard input, and explains a path that is no script.

use std::fs;
use std::io::{self, BufRead as _, BufReader, Read as _};
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};

use clap::CommandFactory as _;
use rustix::io::ioctl_fionread;
use splitbrain_commands::TABLE;
use splitbrain_core::base::input_text::decode;
use splitbrain_core::base::{ShellCommand, SystemError, ToolError, limits};
use splitbrain_golden::{BUILT_IN, PROJECT_SYSTEM, SCRIPTS, SystemFile, nearest_project_system};
use splitbrain_orchestrator::Waits;
use splitbrain_record::{SCRIPT, TRACE};
use splitbrain_script::{Continuation, DivertedInclude, Notation, Source, diverted_includes, nearest};

use crate::arguments::{MasterArguments, ParameterOptions};
use crate::shared::output::tell;
use crate::shared::repeat::{can_be_read_again, standard_input_path};
use crate::shared::waiting::announce;

/// The part of a script that is read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// The whole script.
    Whole,
    /// From a pipe, the lines up to `exit` and what has arrived with them: a program may write these, keep the pipe
    /// open, and wait for the output.
    UpToExit,
}

/// What has been read of a script.
struct ScriptInput {
    bytes: Vec<u8>,
    /// What had already arrived on a pipe after `exit`. The parser warns of checks in it. It depends on timing, so it
    /// is not saved with the run.
    after_exit: String,
}

/// Reads a script. Returns it with its original bytes. `notation` is the one that the user has chosen.
pub fn read_source(
    path: Option<&Path>,
    notation: Option<Notation>,
    extent: Extent,
    parameters: &ParameterOptions,
) -> Result<(Source, Vec<u8>), ToolError> {
    let name = name_of(path);
    let extent = if can_be_read_again(path) { Extent::Whole } else { extent };
    let waits = Waits::default();
    if !can_be_read_again(path) {
        announce(&waits)?;
    }
    let _wait = waits.begin(|| format!("the end of the script from {name} (no time limit)"));
    let file = match path.filter(|path| !is_standard_input(Some(path))) {
        Some(path) if !path.exists() => return Err(missing_script_error(&name)),
        Some(path) if path.is_dir() => return Err(directory_error(path)),
        Some(path) => fs::File::open(path),
        None => io::stdin().as_fd().try_clone_to_owned().map(fs::File::from),
    };
    let result = file.and_then(|file| read_script(file, notation, extent));
    let ScriptInput { bytes, after_exit } =
        result.map_err(SystemError::while_trying(|| format!("read the script {name}")))?;
    let mut source = Source::from_bytes(name, [&bytes, after_exit.as_bytes()].concat())?;
    if is_standard_input(path) {
        source = source.on_standard_input();
    }
    source.notation = notation.unwrap_or(source.notation);
    source.assignments.clone_from(&parameters.set);
    source.system = system_of(&source, path, parameters)?;
    note_diverted_includes(&source);
    Ok((source, bytes))
}

/// Returns the system file on which a script runs, and says so if no option has named it.
pub fn system_of(
    script: &Source,
    path: Option<&Path>,
    parameters: &ParameterOptions,
) -> Result<Option<PathBuf>, ToolError> {
    if parameters.system.is_some() {
        return Ok(SystemFile::chosen_by(parameters.system.as_deref())?.map(|system| system.path));
    }
    let Some(nearest) = nearest_project_system() else { return Ok(None) };
    let default = SystemFile::find_default(&nearest)?;
    // The script in a run directory has the lines of its system, if it had one.
    let is_saved = path.is_some_and(|path| path.ends_with(SCRIPT) && path.with_file_name(TRACE).exists());
    if is_saved || !default.applies_to(script) {
        return Ok(None);
    }
    // Its commands start in the working directory, so they would not find their files.
    let Some(system) = SystemFile::chosen_by(None)? else {
        return Err(ToolError::usage(format!(
            "{} describes this project's system; run `master` in that directory, or add `--system {BUILT_IN}`",
            nearest.display()
        )));
    };
    note_default_system();
    Ok(Some(system.path))
}

/// Says that the project's system is tested.
pub fn note_default_system() {
    tell(format_args!(
        "note: testing the system of {PROJECT_SYSTEM}; `--system {BUILT_IN}` chooses the built-in servers"
    ));
}

/// Returns whether a missing path or `-` stands for standard input.
pub fn is_standard_input(path: Option<&Path>) -> bool {
    path.is_none_or(|path| path == Path::new("-"))
}

/// Returns the name of a script in messages. After `< FILE` that is the file.
pub fn name_of(path: Option<&Path>) -> String {
    let path = if is_standard_input(path) { standard_input_path() } else { path.map(Path::to_owned) };
    path.map_or_else(|| "standard input".to_owned(), |path| path.display().to_string())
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
fn read_script(file: fs::File, mut notation: Option<Notation>, extent: Extent) -> io::Result<ScriptInput> {
    // One byte over the limit is enough to know that it is exceeded.
    let mut input = BufReader::new(file).take(limits::SCRIPT_BYTES as u64 + 1);
    let mut bytes = Vec::new();
    if extent == Extent::Whole {
        input.read_to_end(&mut bytes)?;
        return Ok(ScriptInput { bytes, after_exit: String::new() });
    }
    let mut continuation = Continuation::default();
    loop {
        let begin = bytes.len();
        if input.read_until(b'\n', &mut bytes)? == 0 {
            return Ok(ScriptInput { bytes, after_exit: String::new() });
        }
        let line = str::from_utf8(&bytes[begin..]).unwrap_or_default().trim_end();
        // In a continued command, `exit` or `done` may be a word for a shell.
        let is_exit = !continuation.is_open() && TABLE.ends_script(line);
        continuation.note_line(line);
        if !is_exit {
            continue;
        }
        let detected =
            notation.get_or_insert_with(|| decode(&bytes).map_or(Notation::Lines, |text| Notation::of(&text)));
        if *detected == Notation::Lines {
            let room = limits::SCRIPT_BYTES.saturating_sub(bytes.len());
            let after_exit = read_available_text(input.into_inner(), room)?;
            return Ok(ScriptInput { bytes, after_exit });
        }
    }
}

/// Reads what has already arrived, without waiting. Stops at binary data, which would make the script invalid.
fn read_available_text(input: BufReader<fs::File>, max_bytes: usize) -> io::Result<String> {
    // Some devices cannot tell how much they have.
    let available = input.buffer().len() as u64 + ioctl_fionread(input.get_ref()).unwrap_or(0);
    let mut bytes = Vec::new();
    input.take(available.min(max_bytes as u64)).read_to_end(&mut bytes)?;
    let text = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    Ok(text.chars().take_while(|it| !it.is_ascii_control() || it.is_ascii_whitespace()).collect())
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

/// Opens the trace of a run, or a recording. Skips the byte order mark that some editors write.
pub fn open_trace(path: &Path) -> Result<BufReader<fs::File>, SystemError> {
    // A trace may be larger than memory, so it is not decoded as a whole.
    const MARK: &[u8] = "\u{feff}".as_bytes();
    let opened = fs::File::open(path);
    let opened = opened.map_err(SystemError::while_trying(|| format!("read the trace {}", path.display())))?;
    let mut file = BufReader::new(opened);
    // A read error is left for the caller's first read to report.
    if file.fill_buf().is_ok_and(|head| head.starts_with(MARK)) {
        file.consume(MARK.len());
    }
    Ok(file)
}
