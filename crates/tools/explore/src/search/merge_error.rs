//! The reasons why the reports of shards cannot be merged. Each message says what to do.

use splitbrain_core::base::Shard;

/// Why reports do not add up to one search. `file` and `other` are the names of their files.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum ShardMergeError {
    #[error("{file} {reason}")]
    File { file: String, reason: ShardFileError },
    #[error("no shard reports found; save the output of `master explore --shard 1/N --format json` in a .json file")]
    NoReports,
    #[error("{}", missing_shards(.search, .shards))]
    Missing { search: String, shards: Vec<Shard> },
    #[error("{file} and {other} are both shard {shard}; remove one of them")]
    Duplicate { file: String, other: String, shard: Shard },
    #[error(
        "{file} and {other} are from different searches; use one directory per search\n  {file}: {search}\n  \
         {other}: {other_search}"
    )]
    OtherSearch { file: String, other: String, search: String, other_search: String },
    #[error(
        "{file} is from master {release}, but {other} is from master {other_release}, which generates different \
         schedules from the same seeds; run all shards with the same release"
    )]
    OtherRelease { file: String, other: String, release: String, other_release: String },
    #[error(
        "{file} and {other} are from different versions of the script; run all shards with the same script and release"
    )]
    OtherScript { file: String, other: String },
    #[error("{file} is shard {shard}, but {other} is shard {other_shard}; the number of shards must be the same")]
    OtherShardCount { file: String, other: String, shard: Shard, other_shard: Shard },
}

/// Why a file is not the report of a shard. Each message follows the name of the file.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum ShardFileError {
    #[error("is empty: its shard is still running or was killed; wait for it, or rerun it")]
    Empty,
    #[error("is not a report from `master explore --format json`: {0}; rerun its shard, or remove the file")]
    Unreadable(String),
    #[error(
        "has format version {found}, but this master reads version {expected}; run all shards with the same release"
    )]
    Version { found: u64, expected: u64 },
    #[error("is corrupt: its digest does not match its contents; copy it again, or rerun its shard")]
    Corrupt,
    #[error("is the report of a whole search, not of a shard, and needs no merging; remove it")]
    WholeSearch,
}

/// How many missing shards a message names at most.
const MAX_NAMED: usize = 10;

/// Describes which shards are missing, of which there is at least one, and how to run the first of them.
fn missing_shards(search: &str, shards: &[Shard]) -> String {
    let names: Vec<_> = shards.iter().take(MAX_NAMED).map(Shard::to_string).collect();
    let more = if shards.len() > MAX_NAMED { format!(" and {} more", shards.len() - MAX_NAMED) } else { String::new() };
    let (noun, is) = if shards.len() == 1 { ("shard", "is") } else { ("shards", "are") };
    let name = &names[0];
    let file = shards[0].index();
    format!(
        "{noun} {}{more} {is} missing; run this command and save its output in the same directory, for example as \
         {file}.json:\n  {search} --shard {name} --format json",
        names.join(", ")
    )
}
