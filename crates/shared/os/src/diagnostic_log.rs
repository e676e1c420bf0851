//! The diagnostic log that `SPLITBRAIN_LOG` turns on.
//!
//! The command that the user has started opens the log. Its helpers inherit the fd, which also works in a sandbox, and
//! keeps the log out of their standard error: that is a node's log, or part of a report. Each line is one `write`.

use std::env;
use std::ffi::OsString;
use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Write as _};
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::process::Command;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use log::{LevelFilter, Log, Metadata, Record};
use nix::sys::signal::{SigSet, SigmaskHow, Signal};
use splitbrain_core::base::{NodeName, Time, log_target};

use crate::platform::platform;

const FILTER: &str = "SPLITBRAIN_LOG";
const FILE: &str = "SPLITBRAIN_LOG_FILE";
/// For a helper: the fd of the log, the tid of the thread that has started the helper, and the filter.
pub const INHERITED: &str = "SPLITBRAIN_LOG_INHERITED";
/// The environment variables of the log, which no program may inherit.
pub const VARIABLES: [&str; 3] = [FILTER, FILE, INHERITED];

static LOGGER: OnceLock<Logger> = OnceLock::new();
static NODE_TIME_US: AtomicU64 = AtomicU64::new(0);

struct Logger {
    file: File,
    filter: String,
    levels: Levels,
    /// In a supervisor: its node, and the master's thread, which tells concurrent runs apart.
    supervised: Option<(NodeName, i32)>,
}

/// The level of each module in [`log_target::ALL`].
type Levels = [(&'static str, LevelFilter); log_target::ALL.len()];

/// Starts the log of a master, if the environment asks for one.
///
/// # Errors
/// The filter is invalid, or the file cannot be opened.
pub fn start() -> io::Result<()> {
    if env::var_os(INHERITED).is_some() {
        return inherit(None);
    }
    let Some(filter) = non_empty_variable(FILTER) else { return Ok(()) };
    let filter = filter.to_string_lossy().into_owned();
    let levels = parse_filter(&filter)?;
    let file = match non_empty_variable(FILE) {
        Some(path) => File::options()
            .create(true)
            .append(true)
            .open(&path)
            .map_err(|error| io::Error::other(format!("{FILE}: could not open `{}`: {error}", path.display())))?,
        None => io::stderr().as_fd().try_clone_to_owned()?.into(),
    };
    install(Logger { file, filter, levels, supervised: None });
    Ok(())
}

fn non_empty_variable(name: &str) -> Option<OsString> {
    env::var_os(name).filter(|value| !value.is_empty())
}

/// Returns whether there is a log, and it goes to a terminal.
pub fn is_on_terminal() -> bool {
    LOGGER.get().is_some_and(|logger| io::IsTerminal::is_terminal(&logger.file))
}

/// Lets a helper [`inherit`] the log, if there is one.
pub fn pass_to(helper: &mut Command) {
    if let Some(Logger { file, filter, .. }) = LOGGER.get() {
        helper.env(INHERITED, format!("{} {} {filter}", file.as_raw_fd(), platform().thread_id()));
        splitbrain_sys::pass_fd(helper, file.as_fd());
    }
}

/// Continues the log that was passed to this process, if any. A supervisor names its `node`.
///
/// # Errors
/// The environment names a log that was not passed.
pub fn inherit(node: Option<NodeName>) -> io::Result<()> {
    let Ok(text) = env::var(INHERITED) else { return Ok(()) };
    let Some((fd, thread, filter)) = parse_inherited(&text) else {
        return Err(io::Error::other(format!("{INHERITED} is for internal use only")));
    };
    install(Logger {
        file: splitbrain_sys::adopt_fd(fd)?.into(),
        filter: filter.to_owned(),
        levels: parse_filter(filter)?,
        supervised: node.map(|node| (node, thread)),
    });
    Ok(())
}

/// Splits the value of [`INHERITED`] into the fd, the tid and the filter.
fn parse_inherited(text: &str) -> Option<(i32, i32, &str)> {
    let (fd, rest) = text.split_once(' ')?;
    let (thread, filter) = rest.split_once(' ')?;
    Some((fd.parse().ok()?, thread.parse().ok()?, filter))
}

/// Sets the virtual time in a supervisor's lines.
#[inline]
pub fn set_node_time(now: Time) {
    NODE_TIME_US.store(now.0, Ordering::Relaxed);
}

fn install(logger: Logger) {
    let most_verbose = logger.levels.iter().map(|(_, level)| *level).max();
    log::set_max_level(most_verbose.unwrap_or(LevelFilter::Off));
    log::set_logger(LOGGER.get_or_init(|| logger)).expect("a process starts its log once");
}

/// Parses a list of `LEVEL` and `MODULE=LEVEL`. For each module, the most specific entry counts.
fn parse_filter(filter: &str) -> io::Result<Levels> {
    let invalid = |what, word, known: &str| io::Error::other(format!("{FILTER}: unknown {what} `{word}`; use {known}"));
    let mut entries: Vec<_> =
        filter.split(',').map(str::trim).map(|entry| entry.split_once('=').unwrap_or(("", entry))).collect();
    // A longer name is more specific. It is applied later, and so overrides the shorter ones.
    entries.sort_by_key(|(module, _)| module.len());
    let mut levels = log_target::ALL.map(|target| (target, LevelFilter::Off));
    for (module, level) in entries {
        let Ok(level) = level.parse() else {
            return Err(invalid("level", level, "off, error, warn, info, debug or trace, alone or after `MODULE=`"));
        };
        let selects = |target: &str| module.is_empty() || target == module || target.split("::").next() == Some(module);
        if !log_target::ALL.into_iter().any(selects) {
            return Err(invalid("module", module, &format!("{}, or the part before `::`", log_target::ALL.join(", "))));
        }
        for (_, selected) in levels.iter_mut().filter(|(target, _)| selects(target)) {
            *selected = level;
        }
    }
    Ok(levels)
}

impl Log for Logger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        self.levels.iter().any(|(target, level)| *target == metadata.target() && metadata.level() <= *level)
    }

    fn log(&self, record: &Record<'_>) {
        if !self.enabled(record.metadata()) {
            return;
        }
        let mut line = format!("{:5} {} ", record.level(), record.target());
        // Errors are ignored, because the log must not change the outcome of a run.
        let _ = match self.supervised {
            Some((node, thread)) => {
                let now = Time(NODE_TIME_US.load(Ordering::Relaxed));
                writeln!(line, "[{thread}] {node} t={now} {}", record.args())
            }
            None => writeln!(line, "[{}] {}", platform().thread_id(), record.args()),
        };
        // Under `stty tostop`, SIGTTOU would stop a child that writes from its own process group.
        let mask = SigSet::from(Signal::SIGTTOU).thread_swap_mask(SigmaskHow::SIG_BLOCK);
        let _ = (&self.file).write_all(line.as_bytes());
        if let Ok(mask) = mask {
            let _ = mask.thread_set_mask();
        }
    }

    fn flush(&self) {}
}

#[cfg(test)]
mod tests {
    use LevelFilter::{Debug, Info, Off, Trace};

    use super::*;

    #[test]
    fn the_most_specific_entry_counts() {
        let levels = |filter| parse_filter(filter).unwrap().map(|(_, level)| level);
        assert_eq!(levels("process=debug"), [Off, Off, Debug, Debug, Off, Off]);
        assert_eq!(levels("supervisor::time=off, supervisor=trace,INFO"), [Info, Info, Info, Info, Trace, Off]);
    }
}
