//! Parses and writes scripts in YAML, which have the same commands as scripts in lines.
//!
//! ```text
//! cluster: {servers: 3, clients: 1, protocol: multi-paxos}
//! network:                        # executed first
//!   - delay: [s1, s2, 50ms]
//! steps:
//!   - put: [c1, color, blue]      # the arguments in order
//!   - put: {client: c1, key: color, value: blue}
//!   - cut: s1 -> s3               # or as in a line
//!   - heal
//! ```
//!
//! Each step is converted to a line, and the line is parsed like any other. So both notations have the same commands
//! and the same errors, which are shown at their places in the document.
//!
//! What is guaranteed:
//! 1. A document gives the same statements as the same commands in lines, with places in the document.
//! 2. Features of YAML that scripts do not use are refused: anchors and aliases, merge keys, tags, directives, several
//!    documents, `null`.
//! 3. Time and memory grow linearly with the length of the document, which is at most [`limits::YAML_BYTES`].

mod document;
mod print;
mod schema;
mod steps;
mod syntax_errors;

use std::collections::BTreeSet;

use splitbrain_core::base::limits;

use crate::diagnostic::{Diagnostic, Diagnostics};
use crate::reference::SourceSpan;
use crate::remarks::LineRemarks;
use crate::source_line::MappedLine;
use crate::table::Table;

pub(super) use document::{WrittenScalar, written_scalars};
pub(super) use print::{list, optional_step, print, step};
pub use schema::schema;

/// Converts a script in YAML to lines, one for each step. Also returns its comments and blank lines, by line.
/// `server_names` are the names for servers that the text itself does not show.
pub(super) fn read<A>(
    table: &Table<A>,
    text: &str,
    server_names: &BTreeSet<String>,
    diagnostics: &mut Diagnostics,
) -> (Vec<MappedLine>, LineRemarks) {
    if text.len() > limits::YAML_BYTES {
        diagnostics.add(|| too_long(text));
        return (Vec::new(), LineRemarks::new());
    }
    let (root, mut remarks) = document::read(text, diagnostics);
    let steps = match root {
        Some(root) => steps::in_lines(table, &root, server_names, diagnostics),
        None => Vec::new(),
    };
    // Spaces at the end of the text are removed first, since they are no blank line.
    let lines = (1..).zip(text.trim_end_matches([' ', '\t']).lines());
    let blank = lines.filter(|(_, line)| line.trim().is_empty()).map(|(number, _)| (number, None));
    remarks.extend(blank);
    remarks.sort_by_key(|(number, _)| *number);
    (steps, remarks)
}

/// Returns the error of a document that is longer than the limit.
fn too_long(text: &str) -> Diagnostic {
    let line = memchr::memchr_iter(b'\n', &text.as_bytes()[..limits::YAML_BYTES]).count() + 1;
    let message = format!("the script is longer than {} bytes, the limit for YAML", limits::YAML_BYTES);
    Diagnostic::new(message, SourceSpan { line, start: 0, end: 0 }).label("the limit is reached on this line").help(
        format!(
            "the script has {} bytes; split it, or use the line format (not YAML), which allows {} bytes",
            text.len(),
            limits::SCRIPT_BYTES
        ),
    )
}
