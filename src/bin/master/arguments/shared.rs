//! Options and value parsers that several subcommands share.

use std::path::{Path, PathBuf};

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use splitbrain_checker::workload::{ConsistencyModel, WORKLOADS};
use splitbrain_core::base::{Span, SystemError, limits, whole_units};
use splitbrain_core::finding::VerdictPolicy;
use splitbrain_golden::BUILT_IN;
use splitbrain_orchestrator::Interruption;
use splitbrain_process::{TimeMode, WallLimit};
use splitbrain_script::Assignment;

/// Whom a report is for: people, or programs.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ReportFormat {
    Human,
    Json,
}

// How the result of a search is printed.
#[derive(Args, Clone, Copy)]
pub struct SearchOutput {
    /// Output format.
    #[arg(long, value_enum, default_value_t = ReportFormat::Human)]
    pub format: ReportFormat,
    /// Also print the statistics of the search, and why it has not tried some faults. JSON always has these.
    #[arg(long, short)]
    pub verbose: bool,
}

pub(super) fn first_and_last(text: &str) -> Result<(u64, u64), String> {
    let (first, last) = text.split_once("..").unwrap_or((text, text));
    let number = |text: &str| text.parse::<u64>().ok().filter(|seed| *seed <= limits::GREATEST_SEED);
    match number(first).zip(number(last)) {
        Some((first, last)) if first > last => {
            Err(format!("the first seed ({first}) must not be greater than the last seed ({last})"))
        }
        Some(seeds) => Ok(seeds),
        None => {
            let greatest = limits::GREATEST_SEED;
            Err(format!("expected a range such as 1..1000 or a single seed such as 17; the largest seed is {greatest}"))
        }
    }
}

pub(super) fn workloads() -> PossibleValuesParser {
    PossibleValuesParser::new(WORKLOADS.iter().map(|workload| workload.name))
}

/// Returns the value for a model. The help lists only the isolation levels.
pub(super) fn possible_model(model: &ConsistencyModel) -> PossibleValue {
    PossibleValue::new(model.name).hide(!model.is_level())
}

// The values of a script's parameters, and its system.
#[derive(Args, Clone, Default)]
pub struct ParameterOptions {
    /// Override the default of a `param` in the script. May be repeated.
    #[arg(long, value_name = "NAME=VALUE")]
    pub set: Vec<Assignment>,
    /// Run the script on the servers that this file describes, or on the `built-in` ones [default: my-store.txt, if it
    /// describes a system] (see `master help manual system-files`).
    #[arg(long, value_name = "FILE")]
    pub system: Option<PathBuf>,
}

impl ParameterOptions {
    /// Returns these options. If another one has chosen built-in servers, the project's system does not apply.
    pub fn for_built_in(&self, is_chosen: bool) -> Self {
        Self { system: system_option(self.system.as_deref(), is_chosen), set: self.set.clone() }
    }

    /// Returns the arguments of a command line with these options.
    pub fn arguments(&self) -> impl Iterator<Item = String> {
        let system = self.system.iter().flat_map(|path| ["--system".to_owned(), path.display().to_string()]);
        Assignment::options(&self.set).chain(system)
    }
}

/// Returns the value of `--system`, which is `built-in` if it is missing and another option has chosen the servers.
pub fn system_option(given: Option<&Path>, are_servers_chosen: bool) -> Option<PathBuf> {
    given.map(Path::to_owned).or_else(|| are_servers_chosen.then(|| BUILT_IN.into()))
}

// What warnings mean for the exit code.
#[derive(Args, Clone, Copy, Default)]
pub struct WarningOptions {
    /// Exit with code 1 instead of 0 if there is a warning: advice on a likely error on which no check depends (see
    /// `master help manual verdicts`).
    #[arg(long)]
    pub deny_warnings: bool,
}

impl WarningOptions {
    pub fn policy(self) -> VerdictPolicy {
        VerdictPolicy { denies_warnings: self.deny_warnings, ..VerdictPolicy::default() }
    }
}

// How long a run may take.
#[derive(Args)]
pub struct WallLimits {
    /// Maximum real time, in seconds, that a node may take to handle one input, such as a message.
    #[arg(
        long = "step-limit",
        value_name = "SECONDS",
        allow_negative_numbers = true,
        default_value_t = limits::STEP_WALL_SECONDS,
        value_parser = whole_units(Span::seconds(1), 1..=u64::MAX)
    )]
    pub step: u64,
    /// Stop a run with exit code 5 if it takes more than this many seconds of real time.
    #[arg(
        long = "wall-limit",
        value_name = "SECONDS",
        allow_negative_numbers = true,
        value_parser = whole_units(Span::seconds(1), 1..=u64::MAX)
    )]
    pub run: Option<u64>,
}

impl Default for WallLimits {
    fn default() -> Self {
        Self { step: limits::STEP_WALL_SECONDS, run: None }
    }
}

impl WallLimits {
    /// Starts the time limit of a run, if there is one.
    pub fn limit(&self, interruption: &Interruption) -> Result<Option<WallLimit>, SystemError> {
        self.run.map(|seconds| WallLimit::start(seconds, interruption)).transpose()
    }
}

/// The modes in which time passes, by their names.
const TIME_MODES: [(&str, TimeMode); 4] =
    [("auto", TimeMode::Auto), ("virtual", TimeMode::Virtual), ("shims", TimeMode::Shims), ("wall", TimeMode::Wall)];

/// The help of `--time`.
pub(super) const TIME_HELP: &str = "How your programs keep time. `auto` and `virtual` simulate time with the supervisor; a \
    run that has to do without it is undecided. `shims` accepts a module that is preloaded into Python and Node.js \
    instead, and `wall` real time (see `master help manual virtual-time`)";

/// Parses the name of a mode in which time passes.
pub(super) fn time_modes() -> impl TypedValueParser<Value = TimeMode> {
    PossibleValuesParser::new(TIME_MODES.map(|(name, _)| name))
        .map(|name| TIME_MODES.into_iter().find(|(known, _)| *known == name).expect("one of these names").1)
}

/// Returns the value of `--time` for a mode, or `None` for the default.
pub fn time_value(mode: TimeMode) -> Option<&'static str> {
    TIME_MODES.into_iter().find(|(_, known)| *known == mode && mode != TimeMode::Auto).map(|(name, _)| name)
}

/// Returns whether the environment asks for every failure in full, as a CI job may.
pub(super) fn is_always_verbose() -> bool {
    std::env::var_os("SPLITBRAIN_ALL_FAILURES").is_some_and(|value| value == "1")
}
