//! Finds the reports of sanitizers (ASan, LSan, MSan, TSan, UBSan) and of Go's race detector.
//!
//! Every run searches the whole logs of its programs, so lines are parsed only around a few fixed strings.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::Path;

use memchr::{memmem, memrchr};
use splitbrain_core::base::beginning;
use splitbrain_core::base::escape_sequences::without_escape_sequences;
use splitbrain_core::late_output::read_part;

const SANITIZER: &str = "Sanitizer: ";
const UNDEFINED_BEHAVIOR: &str = " runtime error: ";
const GO_RACE: &str = "WARNING: DATA RACE";

/// How much of a file is searched at a time.
const CHUNK_BYTES: usize = 1 << 20;
/// The most bytes of a report that are read.
const MAX_REPORT_BYTES: usize = 1 << 16;
/// The limits of a head. Stacks are cut so that the second one fits: it shows the `free`, or the other thread.
const MAX_HEAD_LINES: usize = 24;
const MAX_STACK_LINES: usize = 8;
const MAX_LINE_CHARACTERS: usize = 240;

/// A report about one bug.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SanitizerReport {
    /// The tool, the bug and its location: `ThreadSanitizer: data race raft.c:12 in reset_term`.
    pub summary: String,
    /// The first lines, with the top of each stack.
    pub head: Vec<String>,
    /// The line with which the process ends, if the bug is fatal: `==1001==ABORTING`.
    pub abort_line: Option<String>,
}

/// Returns the reports in the output of a program.
pub fn sanitizer_reports(output: &[u8]) -> impl Iterator<Item = SanitizerReport> {
    reports_before(output, output.len())
}

/// Calls `found` for each report after `offset` in a file. Returns the offset for the next search, which reads an
/// incomplete last line again. A file that cannot be read has no reports.
pub fn scan_for_sanitizer_reports(log: &Path, mut offset: u64, found: &mut dyn FnMut(SanitizerReport)) -> u64 {
    let length = log.metadata().map_or(0, |file| file.len());
    while offset < length {
        // Chunks overlap, so that a report which starts near the end of one is read in full.
        let part = offset..length.min(offset + (CHUNK_BYTES + MAX_REPORT_BYTES) as u64);
        let Ok(bytes) = File::open(log).and_then(|file| read_part(&file, part)) else { break };
        let end = match memrchr(b'\n', &bytes[..bytes.len().min(CHUNK_BYTES)]) {
            Some(last) => last + 1,
            // The chunk is all one line. Half of it is searched again, because a marker may straddle its end.
            None if bytes.len() > CHUNK_BYTES => CHUNK_BYTES / 2,
            None => break,
        };
        for report in reports_before(&bytes, end) {
            found(report);
        }
        offset += end as u64;
    }
    offset
}

/// Returns whether a line belongs to the legend with which ASan ends every report: `  Freed heap region:  fd`.
#[must_use]
pub fn is_shadow_legend(line: &str) -> bool {
    let is_byte = |word: &str| word.len() == 2 && u8::from_str_radix(word, 16).is_ok();
    let has_bytes = line.split_once(": ").is_some_and(|(_, bytes)| bytes.split_whitespace().all(is_byte));
    has_bytes || line.contains("Shadow byte legend")
}

/// Returns the reports that start before `end`.
fn reports_before(output: &[u8], end: usize) -> impl Iterator<Item = SanitizerReport> {
    let mut starts = BTreeSet::new();
    for marker in [SANITIZER, UNDEFINED_BEHAVIOR, GO_RACE] {
        for index in memmem::find_iter(&output[..end], marker) {
            // A report may follow a long line that the program has not finished.
            let earliest = index.saturating_sub(MAX_LINE_CHARACTERS);
            let line_start = match memrchr(b'\n', &output[earliest..index]) {
                Some(newline) => earliest + newline + 1,
                None => earliest,
            };
            starts.insert(line_start);
        }
    }
    starts.into_iter().filter_map(|start| {
        let end = output.len().min(start + MAX_REPORT_BYTES);
        parse(&output[start..end])
    })
}

/// Parses the report that starts in the first line, if one does.
fn parse(text: &[u8]) -> Option<SanitizerReport> {
    let mut rest = text.split(|byte| *byte == b'\n').map(strip_colors);
    let first = rest.next()?;
    let mut summary = title(&first)?;
    // UBSan prints one line and perhaps a stack, without a line that ends the report.
    let has_only_stack = first.contains(UNDEFINED_BEHAVIOR);
    let mut body = Vec::new();
    for line in rest {
        let is_separator = line.ends_with("==========");
        let starts_next_report = title(&line).is_some();
        let is_past_stack = has_only_stack && !is_in_stack(&line);
        if is_separator || starts_next_report || is_past_stack {
            break;
        }
        if let Some((_, tool_summary)) = line.split_once("SUMMARY: ") {
            tool_summary.clone_into(&mut summary);
            break;
        }
        body.push(line);
    }
    if first.ends_with(GO_RACE)
        && let Some(location) = go_location(&body)
    {
        summary += &location;
    }
    Some(SanitizerReport {
        summary: beginning(&summary, MAX_LINE_CHARACTERS),
        head: head(&first, &body),
        abort_line: abort_line(&first),
    })
}

/// Returns `==PID==ABORTING` for a report that begins with `==PID==ERROR: `.
fn abort_line(first_line: &str) -> Option<String> {
    let (before, _) = first_line.split_once("==ERROR: ")?;
    let pid = before.rsplit("==").next()?;
    Some(format!("=={pid}==ABORTING"))
}

/// Returns the tool and the bug, if this is the first line of a report.
fn title(line: &str) -> Option<String> {
    if line.ends_with(GO_RACE) {
        return Some("Go race detector: data race".to_owned());
    }
    if let Some((before, bug)) = line.split_once(UNDEFINED_BEHAVIOR) {
        let location = before.strip_suffix(':')?.rsplit(' ').next()?;
        if !is_source_location(location) {
            return None;
        }
        return Some(format!("UndefinedBehaviorSanitizer: {location}: {bug}"));
    }
    let (before, bug) = line.split_once(SANITIZER)?;
    let (level, tool) = before.rsplit_once(": ")?;
    let is_tool = ["Address", "HWAddress", "Leak", "Memory", "Thread", "UndefinedBehavior"].contains(&tool);
    let is_problem = level.ends_with("ERROR") || level.ends_with("WARNING");
    if !is_tool || !is_problem {
        return None;
    }
    Some(format!("{tool}{SANITIZER}{bug}"))
}

/// Recognizes `raft.c:11:28`. Go has runtime errors too, and logs them after a time or an address.
fn is_source_location(location: &str) -> bool {
    if location == "<unknown>" {
        return true;
    }
    let Some((rest, column)) = location.rsplit_once(':') else { return false };
    let Some((file, line)) = rest.rsplit_once(':') else { return false };
    column.parse::<u32>().is_ok() && line.parse::<u32>().is_ok() && file.ends_with(char::is_alphabetic)
}

/// Returns the first frame outside of Go's runtime, in the form of a sanitizer's summary.
fn go_location(body: &[String]) -> Option<String> {
    // A frame has two lines: `main.put()`, and `kv.go:8 +0x29`.
    for frame in body.windows(2) {
        if let Some(function) = frame[0].trim().strip_suffix("()")
            && !function.starts_with("runtime.")
        {
            let location = frame[1].trim().split(" +0x").next()?;
            return Some(format!(" {location} in {function}"));
        }
    }
    None
}

/// Returns the first lines of a report, with each stack cut to [`MAX_STACK_LINES`].
fn head(first: &str, body: &[String]) -> Vec<String> {
    let mut lines = vec![first];
    let mut depth = 0;
    for line in body.iter().filter(|line| !line.is_empty()) {
        depth = if is_in_stack(line) { depth + 1 } else { 0 };
        if depth <= MAX_STACK_LINES {
            lines.push(line);
        } else if depth == MAX_STACK_LINES + 1 {
            lines.push("    ...");
        }
    }
    lines.iter().take(MAX_HEAD_LINES).map(|line| beginning(line, MAX_LINE_CHARACTERS)).collect()
}

fn is_in_stack(line: &str) -> bool {
    let is_go_function = line.starts_with("  ") && line.ends_with("()");
    is_go_function || line.starts_with("    ")
}

/// Removes control characters, and the colors that sanitizers use on a terminal.
fn strip_colors(line: &[u8]) -> String {
    without_escape_sequences(&String::from_utf8_lossy(line)).trim_end().replace(char::is_control, " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    const RACE: &str = "WARNING: DATA RACE\nWrite at 0x1 by goroutine 7:\n  runtime.mapassign()\n      map.go:1 +0x0\n  \
                        main.put()\n      kv.go:8 +0x29\n==================\n";

    fn summaries(log: &str) -> Vec<String> {
        sanitizer_reports(log.as_bytes()).map(|report| report.summary).collect()
    }

    #[test]
    fn reports_are_found_in_color_after_a_prefix_and_without_their_end() {
        for (log, summary) in [
            (RACE, "Go race detector: data race kv.go:8 in main.put"),
            ("\x1b[1ma.c:1:2:\x1b[31m runtime error: \x1b[0mshift\r\n", "UndefinedBehaviorSanitizer: a.c:1:2: shift"),
            ("[worker] ==7==ERROR: AddressSanitizer: SEGV", "AddressSanitizer: SEGV"),
        ] {
            assert_eq!(summaries(log), [summary]);
        }
    }

    #[test]
    fn similar_lines_are_not_reports() {
        let log = "panic: runtime error: nil\nhttp: panic serving 10.0.0.1:80: runtime error: nil\n\
                   12:00:01: runtime error: nil\nWARNING: HtmlSanitizer: bad tag\nThreadSanitizer: reported 1 warnings";
        assert_eq!(summaries(log), [""; 0]);
    }

    #[test]
    fn a_report_at_the_end_of_a_chunk_is_found_once() {
        let log = tempfile::NamedTempFile::new().unwrap();
        for (filler, distance) in [("\n", 5), ("\n", 30), (".", 5)] {
            std::fs::write(&log, filler.repeat(CHUNK_BYTES - distance) + RACE).unwrap();
            let mut found = Vec::new();
            let offset = scan_for_sanitizer_reports(log.path(), 0, &mut |report| found.push(report.summary));
            scan_for_sanitizer_reports(log.path(), offset, &mut |report| found.push(report.summary));
            assert_eq!(found, summaries(RACE));
        }
    }
}
