//! Quotes the ends of the servers' logs, for a case that did not pass.
//!
//! Lines that differ only in their numbers say the same. So they are shown once, for all servers that have them.

use std::path::Path;

use splitbrain_core::base::{counted, without_values};
use splitbrain_core::wording::LOG_PREFIX;
use splitbrain_logs::{is_shadow_legend, last_error};
use splitbrain_process::last_lines;
use splitbrain_record::{name_in_record, node_logs};

/// How much of the logs is shown.
struct LogLimits {
    groups: usize,
    lines: usize,
}

const BRIEF: LogLimits = LogLimits { groups: 3, lines: 2 };
const VERBOSE: LogLimits = LogLimits { groups: 8, lines: 10 };

/// A failure has quoted a log if it has this many of its last lines.
const COMPARED_LINES: usize = 5;

/// The servers whose logs end alike, with the lines of the first.
struct LogGroup {
    servers: Vec<String>,
    lines: Vec<String>,
}

/// Returns the last lines of each log. What a node wrote before it died is in `stderr` already.
pub(super) fn ends_of_logs(record: &Path, stderr: &str, is_verbose: bool) -> String {
    let limits = if is_verbose { VERBOSE } else { BRIEF };
    let mut groups: Vec<LogGroup> = Vec::new();
    for (node, log) in node_logs(record).into_iter().filter(|(node, _)| node.is_server()) {
        let mut lines = last_lines(&log, 0);
        // `stderr` has the useful part of a sanitizer's report.
        let is_legend =
            matches!(&lines[..], [.., before, last] if is_shadow_legend(before) && last.ends_with("==ABORTING"));
        let end = &lines[lines.len().saturating_sub(COMPARED_LINES)..];
        if is_legend || end.is_empty() || stderr.contains(&end.join(&format!("\n{LOG_PREFIX}"))) {
            continue;
        }
        if !is_verbose {
            lines = most_telling(lines);
        }
        lines.drain(..lines.len().saturating_sub(limits.lines));
        let server = name_in_record(record, node);
        match groups.iter_mut().find(|group| are_alike(&group.lines, &lines, is_verbose)) {
            Some(group) => group.servers.push(server),
            None => groups.push(LogGroup { servers: vec![server], lines }),
        }
    }
    let mut text = String::new();
    for LogGroup { servers, lines } in groups.iter().take(limits.groups) {
        let others = if servers.len() > 1 {
            format!(" (those of {} end alike)", servers[1..].join(", "))
        } else {
            String::new()
        };
        text += &format!("the end of the log of {}{others}:\n", servers[0]);
        text.extend(lines.iter().map(|line| format!("{LOG_PREFIX}{line}\n")));
    }
    let more: usize = groups.iter().skip(limits.groups).map(|group| group.servers.len()).sum();
    if more > 0 {
        text += &format!("… and the logs of {}\n", counted(more as u64, "more server"));
    }
    text
}

/// Returns the last error of a log and its last line, or else its lines without repetitions.
fn most_telling(mut lines: Vec<String>) -> Vec<String> {
    lines.reverse();
    lines.dedup_by_key(|line| without_values(line));
    lines.reverse();
    let error = last_error(&Vec::from_iter(lines.iter().map(|line| line.trim())));
    if let Some(error) = error.filter(|error| error.start + 2 < lines.len()) {
        lines.drain(error.start + 1..lines.len() - 1);
    }
    lines
}

fn are_alike(one: &[String], other: &[String], is_exact: bool) -> bool {
    let shape = |line: &String| without_values(line);
    if is_exact { one == other } else { one.iter().map(shape).eq(other.iter().map(shape)) }
}
