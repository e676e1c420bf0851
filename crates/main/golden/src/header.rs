//! Parses the first lines of a golden file, which state what part of a run it contains, and whether it has wildcards.
//!
//! These lines are `# printed lines only`, `# results only` or `# expectations only`, and `# with holes`, in any order. A
//! golden file without them is a transcript that is compared byte for byte.

use std::borrow::Cow;

use splitbrain_script::nearest;

/// The line that allows wildcards and comments in a golden file.
pub(super) const WILDCARDS_HEADER: &str = "# with holes";

/// The part of a run that the golden file of a script contains. Snapshots have golden files of their own, which do not
/// depend on this.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum GoldenKind {
    /// Everything that happens, as `master -v` prints it.
    #[default]
    Transcript,
    /// What `master` prints without `-v`. A program that sends other messages passes, too.
    Printed,
    /// The results of operations and what commands print, without times, logs or the output of checks.
    Results,
    /// Nothing. Only the expectations in the script decide.
    Expectations,
}

impl GoldenKind {
    /// All kinds.
    pub const ALL: [Self; 4] = [Self::Transcript, Self::Printed, Self::Results, Self::Expectations];

    /// Returns the name of the kind on the command line and in JSON reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Transcript => "transcript",
            Self::Printed => "printed",
            Self::Results => "results",
            Self::Expectations => "expectations",
        }
    }

    /// Returns the header line that declares this kind. A transcript has none.
    fn mark(self) -> &'static str {
        match self {
            Self::Transcript => "",
            Self::Printed => "# printed lines only",
            Self::Results => "# results only",
            Self::Expectations => "# expectations only",
        }
    }

    /// Returns the text of a new golden file of this kind, with its header.
    pub(super) fn golden(self, text: &str) -> String {
        Header { kind: self, has_wildcards: false, text: self.mark() }.before(text).into_owned()
    }
}

/// The parsed first lines of a golden file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header<'a> {
    pub(super) kind: GoldenKind,
    pub(super) has_wildcards: bool,
    /// The header lines themselves.
    pub(super) text: &'a str,
}

impl<'a> Header<'a> {
    /// Parses the header of a golden file. Trailing spaces of its lines are ignored.
    pub(super) fn of(golden: &'a str) -> Self {
        let mut kind = GoldenKind::Transcript;
        let mut has_wildcards = false;
        let mut length = 0;
        for line in golden.split_inclusive('\n') {
            let named =
                GoldenKind::ALL.into_iter().find(|kind| !line.trim().is_empty() && kind.mark() == line.trim_end());
            match named {
                // A second line with a kind ends the header, as every other line does.
                Some(named) if kind == GoldenKind::Transcript => kind = named,
                None if !has_wildcards && line.trim_end() == WILDCARDS_HEADER => has_wildcards = true,
                Some(_) | None => break,
            }
            length += line.len();
        }
        Self { kind, has_wildcards, text: &golden[..length] }
    }

    /// Returns the first line after the header if it looks like a misspelled header line: its number, and the correct
    /// line.
    pub(super) fn misspelling(&self, golden: &str) -> Option<(usize, &'static str)> {
        let line = golden[self.text.len()..].lines().next()?.trim();
        if !line.starts_with('#') {
            return None;
        }
        let marks = GoldenKind::ALL.into_iter().map(GoldenKind::mark).filter(|mark| !mark.is_empty());
        let meant = nearest(line, marks.chain([WILDCARDS_HEADER]))?;
        Some((self.text.lines().count() + 1, meant))
    }

    /// Returns a string with this header before it.
    pub(super) fn before<'t>(&self, text: &'t str) -> Cow<'t, str> {
        match self.text {
            "" => text.into(),
            lines if lines.ends_with('\n') => format!("{lines}{text}").into(),
            line => format!("{line}\n{text}").into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn header_declares_kind_and_wildcards() {
        use GoldenKind::{Expectations, Printed, Transcript};
        for (golden, kind, has_wildcards, length) in [
            ("", Transcript, false, 0),
            ("\n# with holes\n", Transcript, false, 0),
            ("# with holes \nx:*\n", Transcript, true, 14),
            ("# printed lines only\nx:1\n", Printed, false, 21),
            ("# printed lines only\n# with holes\nx:*\n", Printed, true, 34),
            ("# with holes\n# printed lines only\n# with holes\n", Printed, true, 34),
            ("# expectations only", Expectations, false, 19),
            ("x:1\n# printed lines only\n", Transcript, false, 0),
        ] {
            assert_eq!(Header::of(golden), Header { kind, has_wildcards, text: &golden[..length] }, "{golden:?}");
        }
        for (golden, misspelling) in [
            ("# Printed lines only\n", Some((1, "# printed lines only"))),
            ("# printed line only\nx:1\n", Some((1, "# printed lines only"))),
            ("# with hole\n", Some((1, WILDCARDS_HEADER))),
            ("#expectation only", Some((1, "# expectations only"))),
            ("# printed lines only\n# holes\nx:*\n", None),
            ("# printed lines only\n# with holes:\nx:*\n", Some((2, WILDCARDS_HEADER))),
            ("# with holes\n# The server draws it.\n", None),
            ("", None),
        ] {
            assert_eq!(Header::of(golden).misspelling(golden), misspelling, "{golden:?}");
        }
        assert_eq!(Printed.golden("x:1\n"), "# printed lines only\nx:1\n");
        assert_eq!(Transcript.golden("x:1\n"), "x:1\n");
    }
}
