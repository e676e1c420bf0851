//! The options of `master crashes`.

use std::num::NonZeroUsize;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use clap::builder::BoolishValueParser;
use clap::{ArgAction, Args};
use splitbrain_core::base::{Shard, Span, grouped, whole_number, whole_units};
use splitbrain_explore::MAX_CRASH_SEEDS;

use crate::arguments::explore::FOUND;
use crate::arguments::shared::{ParameterOptions, SearchOutput, WarningOptions, first_and_last};

#[derive(Args)]
#[command(after_help = "Examples:
  master crashes store.txt                        test every crash point
  master crashes store.txt --seeds 1..20          tear each crash in 20 ways
  master crashes etcd.txt --node s2 --calls 100..200

A disk call is a write, sync, rename or other change in a server's data
directory. See `master help manual crash-points` for an example.

Exit codes:
  0    every crash point passed
  1    at least one crash point failed
  2    invalid script or options, or the script fails before its crash
  4    system error
  5    undecided: the server made no disk calls, a check could not decide, or
       --wall-limit was reached
  130  interrupted")]
pub struct CrashesArguments {
    /// Script with a load, a line such as `crash s1`, a restart and checks. `-` reads standard input.
    pub script: PathBuf,
    #[command(flatten)]
    pub parameters: ParameterOptions,
    /// Server whose crash points to test, if the script crashes several.
    #[arg(long, value_name = "SERVER")]
    pub node: Option<String>,
    /// Whether one more crash at each point lets the seed choose which unsynced changes survive, as `disk S torn` does.
    /// Three outcomes are always tested: all are lost, all are kept, and names are kept without data.
    #[arg(long, action = ArgAction::Set, value_name = "yes|no", num_args = 0..=1, require_equals = true, default_value = "yes",
          default_missing_value = "yes", hide_possible_values = true, value_parser = BoolishValueParser::new())]
    pub torn: bool,
    /// Inclusive range of seeds, or a single seed. All crash points are tested with each seed [default: the script's
    /// seed].
    #[arg(long, value_name = "FIRST..LAST", value_parser = seeds)]
    pub seeds: Option<RangeInclusive<u64>>,
    /// Crash only before the disk calls with these numbers, which count from 1 [default: all].
    #[arg(long, value_name = "FIRST..LAST", value_parser = calls)]
    pub calls: Option<RangeInclusive<u64>>,
    /// Number of crash points to test in parallel [default: number of CPUs].
    #[arg(long, short, value_name = "N", allow_negative_numbers = true, value_parser = whole_number::<NonZeroUsize>(1..=u64::MAX))]
    pub jobs: Option<NonZeroUsize>,
    /// Split the crash points into N shards and test only shard number I, so that several machines can share the work.
    #[arg(long, value_name = "I/N")]
    pub shard: Option<Shard>,
    /// Directory in which to save one script for each group of failing crash points.
    #[arg(long, value_name = "DIR", default_value = FOUND)]
    pub out: PathBuf,
    #[command(flatten)]
    pub output: SearchOutput,
    /// Maximum real time, in seconds, for shrinking one failure [default: 120].
    #[arg(long, value_name = "SECONDS", allow_negative_numbers = true, value_parser = whole_units(Span::seconds(1), 0..=u64::MAX))]
    pub shrink_limit: Option<u64>,
    /// Stop after this many seconds of real time, and report the failures found so far.
    #[arg(long, value_name = "SECONDS", allow_negative_numbers = true, value_parser = whole_units(Span::seconds(1), 1..=u64::MAX))]
    pub wall_limit: Option<u64>,
    #[command(flatten)]
    pub warnings: WarningOptions,
}

fn seeds(text: &str) -> Result<RangeInclusive<u64>, String> {
    let (first, last) = first_and_last(text)?;
    if last - first >= MAX_CRASH_SEEDS {
        return Err(format!("the range may have at most {} seeds", grouped(MAX_CRASH_SEEDS)));
    }
    Ok(first..=last)
}

fn calls(text: &str) -> Result<RangeInclusive<u64>, String> {
    let (first, last) = text.split_once("..").unwrap_or((text, text));
    match (first.parse(), last.parse()) {
        (Ok(first @ 1..), Ok(last)) if first <= last => Ok(first..=last),
        _ => {
            Err("expected an ascending range such as 1..200 or a single call such as 17; calls count from 1".to_owned())
        }
    }
}
