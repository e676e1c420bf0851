//! Parses scripts, in lines or in YAML, into statements. It leaves out what commands do (the table's function type is a
//! parameter), whether a node is alive (known only when a script runs), and all I/O except reading included files.
//!
//! A caller reads a [`Source`] and passes it to [`parse`] with a [`Table`] of commands. The interactive prompt keeps
//! one [`LineParser`] and passes lines one by one. The table alone defines the syntax of a line: its entries list the
//! parameters with their kinds, from which the checks, the usage lines and the suggestions are derived.
//!
//! Guarantees:
//! 1. No command is executed before the whole script is checked. Every error is reported with line, column, the line
//!    itself, a caret and a correction.
//! 2. A [`Statement`] holds one argument for each parameter, of the parameter's kind. Each node that it names joined on
//!    an earlier line, as a node of the kind that the command needs.
//! 3. The canonical text of a statement parses back to the same statement.
//! 4. If a line has an error, it is parsed again with ordinary spaces and quotes in place of look-alikes, and without
//!    invisible characters. In the keys and values of a correct line such characters stay, with a
//!    [warning](DoubtfulWords).
//! 5. Time and memory grow linearly with the length of the expanded script, however many errors it has.

mod arguments;
mod assignment;
mod command;
mod completion;
mod consoles;
mod continuation;
mod diagnostic;
mod directives;
mod doubtful_words;
mod excerpt;
mod expansion;
mod formatting;
mod may;
mod names;
mod nearest;
mod notation;
mod parameter;
mod parser;
mod quoting;
mod reference;
mod remarks;
mod source;
mod source_line;
mod table;
mod usage;
mod words;
mod yaml;

#[cfg(test)]
mod tests;

pub use arguments::*;
pub use assignment::Assignment;
pub use command::{CommandInfo, ConsoleForm, ConsoleShape, Nested, Phase, Topic};
pub use completion::{LineCompletion, UsedKeys};
pub use consoles::{Consoles, LineReader};
pub use continuation::Continuation;
pub use diagnostic::{Diagnostic, DiagnosticReport};
pub use directives::{DIRECTIVES, find_directive};
pub use doubtful_words::{DoubtfulWords, without_punctuation};
pub use expansion::{
    DivertedInclude, ExpandedLine, diverted_includes, expand_each, format_source, matrix, with_parameters,
};
pub use formatting::{convert, have_same_plan, keeps_plan_with, reformat};
pub use may::{MAY, MAY_INFO};
pub use nearest::{nearest, nearest_choice};
pub use notation::{Notation, SKELETON};
pub use parameter::{ArgumentPosition, Parameter, Syntax};
pub use parser::{LineParser, parse, parse_with};
pub use reference::{Exclusion, NamedServers, NodeReference, Numbering, Role, ServiceStart, SourceSpan, Target};
pub use remarks::Remarks;
pub use source::Source;
pub use table::{Entry, LineTyping, ParsedCommand, Script, Statement, Table};
pub use usage::hint_in_yaml;
pub use yaml::schema;

/// Writes a script in lines or in YAML. Parsing the result gives the same commands and the same comments.
#[must_use]
pub fn print<A>(script: &Script<A>, notation: Notation) -> String {
    match notation {
        Notation::Lines => script.canonical(),
        Notation::Yaml => yaml::print(script),
    }
}
