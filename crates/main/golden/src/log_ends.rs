//! Quotes the ends of the servers' logs, for a case that did not pass.
//!
//! Lines that differ only in their numbers tell the same story. So they are shown once, for all servers that have them.

use std::path::Path;

use splitbrain_core::base::{counted, without_values};
use splitbrain_logs::is_shadow_legend;
use splitbrain_process::last_lines;
use splitbrain_record::{name_in_record, node_logs};

/// How much of the logs is shown.
struct LogLimits {
    stories: usize,
    lines: usize,
}

const BRIEF: LogLimits = LogLimits { stories: 2, lines: 2 };
const VERBOSE: LogLimits = LogLimits { stories: 8, lines: 10 };

/// The servers whose logs end alike, with the lines of the first.
struct LogStory {
    servers: Vec<String>,
    lines: Vec<String>,
}

/// Returns the last lines of each log. What a node wrote before it died is in `stderr` already.
pub(super) fn ends_of_logs(record: &Path, stderr: &str, is_verbose: bool) -> String {
    let limits = if is_verbose { VERBOSE } else { BRIEF };
    let mut stories: Vec<LogStory> = Vec::new();
    for (node, log) in node_logs(record).into_iter().filter(|(node, _)| node.is_server()) {
        let mut lines = last_lines(&log, 0);
        // `stderr` has the useful part of a sanitizer's report.
        let is_legend =
            matches!(&lines[..], [.., before, last] if is_shadow_legend(before) && last.ends_with("==ABORTING"));
        let is_quoted = lines.last().is_none_or(|last| stderr.contains(&format!("\n  | {last}\n")));
        if is_legend || is_quoted {
            continue;
        }
        if !is_verbose {
            lines.reverse();
            lines.dedup_by_key(|line| without_values(line));
            lines.reverse();
        }
        lines.drain(..lines.len().saturating_sub(limits.lines));
        let server = name_in_record(record, node);
        match stories.iter_mut().find(|story| are_alike(&story.lines, &lines, is_verbose)) {
            Some(story) => story.servers.push(server),
            None => stories.push(LogStory { servers: vec![server], lines }),
        }
    }
    let mut text = String::new();
    for LogStory { servers, lines } in stories.iter().take(limits.stories) {
        let others = if servers.len() > 1 {
            format!(" (those of {} end alike)", servers[1..].join(", "))
        } else {
            String::new()
        };
        text += &format!("the end of the log of {}{others}:\n", servers[0]);
        text.extend(lines.iter().map(|line| format!("  | {line}\n")));
    }
    let more: usize = stories.iter().skip(limits.stories).map(|story| story.servers.len()).sum();
    if more > 0 {
        text += &format!("… and the logs of {}\n", counted(more as u64, "more server"));
    }
    text
}

fn are_alike(one: &[String], other: &[String], is_exact: bool) -> bool {
    let shape = |line: &String| without_values(line);
    if is_exact { one == other } else { one.iter().map(shape).eq(other.iter().map(shape)) }
}
