//! Compares one golden file with the output of a run.

use std::path::Path;
use std::{fs, io};

use splitbrain_core::base::NodeName;
use splitbrain_core::base::input_text::{UnreadableText, decode};

use crate::case::TRANSCRIPT;
use crate::difference::TextDiff;
use crate::header::{GoldenKind, Header};
use crate::outcome::{DifferenceKind, GoldenFault};
use crate::time_shift::folded_rows;
use crate::wildcards;

/// The beginnings of the conflict markers of version control. The marker in the middle is a whole line.
const CONFLICT_MARKERS: [&str; 2] = ["<<<<<<< ", ">>>>>>> "];
const CONFLICT_MIDDLE: &str = "=======";

/// Reads a golden file. Returns `None` if it does not exist.
///
/// # Errors
/// If the file exists and cannot be read.
pub(super) fn read(path: &Path) -> io::Result<Option<Vec<u8>>> {
    // Opening a named pipe blocks until somebody writes to it.
    let read = || if fs::metadata(path)?.is_file() { fs::read(path) } else { Err(io::Error::other("not a file")) };
    match read() {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Returns what part of a run a golden file contains.
pub(super) fn kind_of(golden: &[u8]) -> GoldenKind {
    text_of(golden).map(|(text, _)| Header::of(&text).kind).unwrap_or_default()
}

/// Returns whether a golden file has wildcards, in which runs may differ.
pub(super) fn has_wildcards(golden: &[u8]) -> bool {
    text_of(golden).is_ok_and(|(text, _)| Header::of(&text).has_wildcards)
}

/// Compares a golden file with `found`, the part of a run's output that the header of the file asks for. Returns `None`
/// if they match.
pub(super) fn compare(golden: Option<&[u8]>, found: &str) -> Option<DifferenceKind> {
    let Some(golden) = golden else { return Some(DifferenceKind::Missing { lines: found.lines().count() }) };
    // Equal bytes match without further checks: output may contain what looks like a conflict marker.
    if golden == found.as_bytes() {
        return None;
    }
    let (text, has_crlf) = match text_of(golden) {
        Ok(read) => read,
        Err(fault) => return Some(DifferenceKind::Fault(fault)),
    };
    let header = Header::of(&text);
    let difference = if header.has_wildcards {
        wildcards::compare(&text, found)
    } else {
        Ok(TextDiff::between(&text, &header.before(found)))
    };

    match difference {
        Err(fault) => Some(DifferenceKind::Fault(fault.into())),
        // A wrong header would explain the whole diff, so it is reported in its place.
        Ok(Some(diff)) => match header.fault(&text) {
            Some(fault) => Some(DifferenceKind::Fault(fault)),
            None => Some(DifferenceKind::Differs(diff)),
        },
        Ok(None) if has_crlf => Some(DifferenceKind::Fault(GoldenFault::LineEnds)),
        Ok(None) => None,
    }
}

/// Compares as [`compare`] does. If the golden file is a whole transcript, its diff folds lines that only moved in time.
pub(super) fn compare_transcript(golden: Option<&[u8]>, found: &str) -> Option<DifferenceKind> {
    let mut difference = compare(golden, found)?;
    if let DifferenceKind::Differs(diff) = &mut difference
        && let Some(Ok((text, _))) = golden.map(text_of)
        && Header::of(&text).kind == GoldenKind::Transcript
    {
        diff.folded = folded_rows(&text, found);
    }
    Some(difference)
}

/// Returns the new content of an accepted golden file. Lines with wildcards stay if they match.
///
/// # Errors
/// If only the user can correct or move the file: it is malformed and may have comments or wildcards, or it is no
/// golden file.
pub(super) fn accepted(name: &str, golden: Option<&[u8]>, found: &str) -> Result<String, GoldenFault> {
    let Some(golden) = golden else { return Ok(found.to_owned()) };
    check_is_golden(name, golden)?;
    let text = match text_of(golden) {
        Ok((text, _)) => text,
        // The file may contain comments and wildcards, which replacing it would delete.
        Err(fault) if fault.must_be_edited() => return Err(fault),
        Err(_) => return Ok(found.to_owned()),
    };
    let header = Header::of(&text);
    match header.fault(&text) {
        Some(fault) => Err(fault),
        None if header.has_wildcards => Ok(wildcards::accepted(&text, found)?),
        None => Ok(header.before(found).into_owned()),
    }
}

impl Header<'_> {
    /// Returns what is wrong with the header of a golden file that does not match, if anything is.
    fn fault(&self, golden: &str) -> Option<GoldenFault> {
        if let Some((line, meant)) = self.misspelling(golden) {
            return Some(GoldenFault::MisspelledHeader { line, meant });
        }
        let begins_with_comment = self.text.is_empty() && golden.starts_with('#');
        if begins_with_comment { Some(GoldenFault::Comment) } else { None }
    }
}

/// Fails if a file in the place of a golden file is not one, so that it may be neither replaced nor removed. A
/// transcript is recognized by its name. A snapshot has a name from the script, so it is recognized by a line that
/// begins with the name of a server.
pub(super) fn check_is_golden(name: &str, file: &[u8]) -> Result<(), GoldenFault> {
    let text = String::from_utf8_lossy(file);
    let is_golden = name == TRANSCRIPT || text.trim().is_empty() || text.starts_with('#') || shows_servers(&text);
    if is_golden { Ok(()) } else { Err(GoldenFault::Foreign) }
}

/// Returns whether a string has a line that begins with the name of a server, as in a snapshot.
pub(super) fn shows_servers(text: &str) -> bool {
    text.lines().any(|line| {
        let first = line.split([',', ':']).next().and_then(|name| name.parse::<NodeName>().ok());
        first.is_some_and(NodeName::is_server)
    })
}

/// Returns a golden file as text with LF line ends, and whether all its lines ended with CRLF.
fn text_of(golden: &[u8]) -> Result<(String, bool), GoldenFault> {
    // A conflict may begin before the header, so every line counts.
    let has_comments = |text: &str| text.split(['\n', '\r']).any(|line| line.starts_with('#'));
    let text = decode(golden).map_err(|UnreadableText { fault, line, text, .. }| GoldenFault::Unreadable {
        fault,
        line,
        has_comments: has_comments(&text),
    })?;
    if let Some(line) = text.lines().position(is_conflict_marker) {
        return Err(GoldenFault::ConflictMarkers { line: line + 1, has_comments: has_comments(&text) });
    }
    let has_crlf = !text.is_empty() && text.split_inclusive('\n').all(|line| line.ends_with("\r\n"));
    let text = if has_crlf { text.replace("\r\n", "\n") } else { text.into_owned() };
    Ok((text, has_crlf))
}

fn is_conflict_marker(line: &str) -> bool {
    line == CONFLICT_MIDDLE || CONFLICT_MARKERS.iter().any(|marker| line.starts_with(marker))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fault(golden: &[u8], found: &str) -> String {
        match compare(Some(golden), found) {
            None => "same".to_owned(),
            Some(DifferenceKind::Missing { .. }) => "absent".to_owned(),
            Some(DifferenceKind::Differs(_)) => "differs".to_owned(),
            Some(other) => other.sentence(),
        }
    }

    #[test]
    fn malformed_golden_file_is_diagnosed() {
        assert_eq!(fault(b"a\n", "a\n"), "same");
        assert_eq!(fault(b"a\n", "b\n"), "differs");
        assert_eq!(
            fault(b"a\n<<<<<<< ours\nb\n=======\nc\n>>>>>>> theirs\n", "a\n"),
            "golden file has conflict markers at line 2; resolve them, or rerun with --accept"
        );
        assert_eq!(
            fault(b"a\nb\xff\n", "a\n"),
            "line 2 of the golden file is not valid UTF-8; fix the file, or rerun with --accept"
        );
        assert_eq!(
            fault(b"# with holes\r*\r", "a\n"),
            "line 1 of the golden file ends with a carriage return (CR) alone; fix the file manually, because \
             --accept would discard its wildcards and `#` lines"
        );
        assert!(fault(b"a\r\nb\r\n", "a\nb\n").starts_with("golden file differs only by its CRLF"));
        assert_eq!(fault(b"a\r\nb\n", "a\nb\n"), "differs");
        assert_eq!(fault(b"======= \n", "a\n"), "differs");
        assert!(fault(b"# with holes\r\n*\r\n", "a\n").starts_with("golden file differs only by its CRLF"));
        assert_eq!(fault(b"=======\n", "=======\n"), "same");
    }

    #[test]
    fn accept_preserves_wildcards() {
        let accept = |golden: &[u8], found| accepted(TRANSCRIPT, Some(golden), found);
        assert_eq!(accepted(TRANSCRIPT, None, "a\n"), Ok("a\n".to_owned()));
        assert_eq!(accept(b"\xff<<<<<<< \n", "a\n"), Ok("a\n".to_owned()));
        assert_eq!(accept(b"# with holes\r\n*\r\n", "a\n"), Ok("# with holes\n*\n".to_owned()));
        assert!(matches!(
            accept(b"# with holes\n<<<<<<< a\n", "a\n"),
            Err(GoldenFault::ConflictMarkers { line: 2, .. })
        ));
        assert!(matches!(accept(b"# with holes\n# end\n", "a\n"), Err(GoldenFault::Wildcards(_))));
        for golden in ["\u{feff}# with holes\n*\n", "# with holes \t\n*\n"] {
            assert_eq!(compare(Some(golden.as_bytes()), "a\n"), None, "{golden}");
            assert!(accept(golden.as_bytes(), "b\n").is_ok_and(|text| text.ends_with("\n*\n")), "{golden}");
        }
        assert_eq!(accept(b"# The first one\n*\n", "a\n"), Err(GoldenFault::Comment));
    }

    #[test]
    fn misspelled_header_is_reported_and_not_overwritten() {
        for (golden, line, meant) in [
            ("# With holes\n*\n", 1, "# with holes"),
            ("# printed line only\nx:1\n", 1, "# printed lines only"),
            ("# printed lines only\n# with hole\nx:*\n", 2, "# with holes"),
        ] {
            let misspelling = GoldenFault::MisspelledHeader { line, meant };
            assert_eq!(
                compare(Some(golden.as_bytes()), "x:1\n"),
                Some(DifferenceKind::Fault(misspelling.clone())),
                "{golden}"
            );
            assert_eq!(accepted(TRANSCRIPT, Some(golden.as_bytes()), "x:1\n"), Err(misspelling), "{golden}");
        }
        assert!(fault(b"# The first one\na\n", "a\n").starts_with("golden file begins with a comment"));
    }

    #[test]
    fn accept_preserves_the_printed_lines_header() {
        let golden = "# printed lines only\nx:1\n";
        let with_wildcards = "# printed lines only\n# with holes\nx:*\ny:1\n";
        assert_eq!(kind_of(golden.as_bytes()), GoldenKind::Printed);
        assert_eq!(compare(Some(golden.as_bytes()), "x:1\n"), None);
        assert_eq!(fault(golden.as_bytes(), "x:2\n"), "differs");
        assert_eq!(compare(Some(with_wildcards.as_bytes()), "x:7\ny:1\n"), None);
        let accept = |golden: &str, found| accepted(TRANSCRIPT, Some(golden.as_bytes()), found).unwrap();
        assert_eq!(accept(golden, "x:2\n"), "# printed lines only\nx:2\n");
        assert_eq!(accept(with_wildcards, "x:7\ny:2\n"), "# printed lines only\n# with holes\nx:*\ny:2\n");
    }

    #[test]
    fn accept_does_not_overwrite_unrelated_files() {
        assert_eq!(accepted("a.txt", Some(b"buy milk\n"), "s1: dead\n"), Err(GoldenFault::Foreign));
        for golden in ["", "s0, s1: chain of 2 blocks\n  1 put a 1\n", "<<<<<<< a\ns1: dead\n", "s2: dead\r\n"] {
            assert_eq!(
                accepted("a.txt", Some(golden.as_bytes()), "s1: dead\n").as_deref(),
                Ok("s1: dead\n"),
                "{golden}"
            );
        }
    }
}
