//! Keeps counts of TCP packets out of comparisons, because any change of the simulated kernel can move them.

use std::borrow::Cow;

/// The label of the only such count in the report of a workload.
const LABEL: &str = "msgs-per-op";

/// Returns the output of a program with sockets, with the counts of its golden file in place of its own.
pub(super) fn with_golden_counts<'o>(output: &'o str, golden: &[u8]) -> Cow<'o, str> {
    if !output.contains(LABEL) {
        return Cow::Borrowed(output);
    }
    let golden = String::from_utf8_lossy(golden);
    let mut counts = golden.lines().filter_map(split_count).map(|(_, count)| count);
    let mut result = String::new();
    for line in output.split_inclusive('\n') {
        let own = split_count(line.trim_end_matches('\n'));
        match own.and_then(|(label, _)| Some((label, counts.next()?))) {
            // A wildcard need not match its own text.
            Some((label, count)) if count.parse::<f64>().is_ok() => result.extend([label, count, "\n"]),
            Some(_) | None => result.push_str(line),
        }
    }
    Cow::Owned(result)
}

/// Splits a line with the count before its last word. In a transcript, the line begins with a bar.
fn split_count(line: &str) -> Option<(&str, &str)> {
    let count = line.trim_start_matches([' ', '|']).strip_prefix(LABEL)?.strip_prefix(' ')?.trim_start();
    Some((&line[..line.len() - count.len()], count))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_counts_are_taken_from_the_golden_file() {
        let output = "  ok 2\n  msgs-per-op  1.5\n   |  msgs-per-op  7\n  msgs-per-op  8\n  msgs-per-op  9\n";
        let golden = b"  ok 3\n  msgs-per-op  2.25\n   |  msgs-per-op  {*}\n  msgs-per-op  4\n";
        let expected = "  ok 2\n  msgs-per-op  2.25\n   |  msgs-per-op  7\n  msgs-per-op  4\n  msgs-per-op  9\n";
        assert_eq!(with_golden_counts(output, golden), expected);
    }
}
