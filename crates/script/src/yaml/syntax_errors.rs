//! Explains the syntax errors of the YAML parser to authors of scripts.

use granit_parser::ErrorKind;
use splitbrain_core::base::limits;

use crate::diagnostic::Diagnostic;
use crate::reference::SourceSpan;

/// Returns the mistake for an error at this place of a line. `bracket` is the innermost open bracket.
pub(super) fn explain(kind: &ErrorKind, (line, place): (&str, SourceSpan), bracket: Option<SourceSpan>) -> Diagnostic {
    let (message, label, help) = in_words(kind);
    // The parser points to the word after a tab; the tab itself is the mistake.
    let tab = line[..place.start].find('\t').filter(|_| label == TAB);
    let place = tab.map_or(place, |at| SourceSpan { start: at, end: at + 1, ..place });
    // `-heal` is read as a text, which causes errors in other places: the missing blank explains them.
    let is_glued_dash =
        line.trim_start().strip_prefix('-').is_some_and(|behind| behind.starts_with(char::is_alphabetic));
    let mistake = Diagnostic::new(message, place).label(label);
    let mistake = match bracket {
        Some(bracket) if help == ENDS && !is_glued_dash => mistake.also(bracket, "opened here"),
        _ => mistake,
    };
    match help {
        _ if is_glued_dash => mistake.help("add a space after the `-` of a list item"),
        "" => mistake,
        help => mistake.help(help),
    }
}

/// The label of a tab, by which `explain` recognizes errors about tabs.
const TAB: &str = "a tab";

const LISTS: &str = "write a list as [a, b], or put each item on its own line that starts with `- `";
const MAPPINGS: &str = "write a mapping as {key: value}, or as one `key: value` line per key";
const ENDS: &str = "an earlier bracket is not closed, or a string that contains brackets or commas is not quoted";
const QUOTED: &str =
    "quote a string if it contains `: ` or ` #`, or if it starts with one of : # [ ] { } , & * ! | > ' \" % @ `";
const INDENTED: &str = "indent items of the same level to the same column, using spaces";

const MISPLACED: &str = "indent items of the same level to the same column, using spaces; also check for an unclosed \
    bracket or quote earlier in the file";

/// Returns the message, the label beside the caret, and the correction.
fn in_words(kind: &ErrorKind) -> (String, &'static str, &'static str) {
    use ErrorKind as Kind;
    let said = |text: &str| text.to_owned();
    match kind {
        Kind::TabNotAllowed
        | Kind::TabInBlockIndentation
        | Kind::TabAtBlockScalarStart
        | Kind::TabInIndentation
        | Kind::TabInPlainScalar => (said("found a tab where YAML allows only spaces"), TAB, INDENTED),
        Kind::RecursionLimitExceeded => (
            format!("the YAML is nested deeper than {} levels", limits::YAML_DEPTH),
            "exceeds the nesting limit",
            "reduce the nesting of lists and mappings",
        ),
        Kind::DirectiveDisallowed => (
            said("YAML directives are not allowed in a script"),
            "remove this line",
            "YAML treats a line that starts with `%` as a directive",
        ),
        Kind::UnexpectedEofFlowSequence | Kind::ExpectedFlowSequenceSeparator => {
            (said("a comma or ] is missing"), "expected here", ENDS)
        }
        Kind::UnexpectedEofFlowMapping
        | Kind::UnexpectedEofImplicitFlowMapping
        | Kind::ExpectedFlowMappingSeparator => (said("a comma or } is missing"), "expected here", ENDS),
        Kind::UnclosedFlowCollection { open } => (format!("`{open}` is not closed"), "opened here", LISTS),
        Kind::MismatchedFlowCollectionEnd { open, close } => {
            (format!("mismatched brackets: `{close}` cannot close `{open}`"), "wrong closing bracket", LISTS)
        }
        Kind::MisplacedFlowCollectionEnd => (said("unmatched closing bracket"), "remove this bracket", LISTS),
        Kind::UnclosedQuotedScalar => (said("a quote is not closed"), "the string starts here", QUOTED),
        Kind::UnknownQuotedScalarEscape
        | Kind::InvalidQuotedScalarHexEscape
        | Kind::InvalidLowSurrogateHexEscape
        | Kind::InvalidLowSurrogate
        | Kind::MissingLowSurrogate
        | Kind::UnpairedLowSurrogate
        | Kind::InvalidUnicodeEscape => (
            said("unknown escape sequence"),
            "in this string",
            "in double quotes, write \\\\ for a backslash; in single quotes, a backslash is an ordinary character",
        ),
        Kind::InvalidTrailingSingleQuotedScalar | Kind::InvalidTrailingDoubleQuotedScalar => {
            (said("unexpected text after a quoted string"), "remove this, or quote the whole value", QUOTED)
        }
        Kind::InvalidIndentation
        | Kind::ExpectedBlockMappingKey
        | Kind::ExpectedBlockSequenceEntry
        | Kind::UnexpectedEofBlockSequence
        | Kind::UnexpectedEofBlockMapping
        | Kind::InvalidQuotedScalarIndent
        | Kind::InvalidFlowScalarIndent
        | Kind::InvalidBlockScalarIndent
        | Kind::UnexpectedEndOfPlainScalar => {
            (said("invalid YAML indentation or nesting"), "unexpected indentation", MISPLACED)
        }
        Kind::SimpleKeyExpected | Kind::InvalidSimpleKey => {
            (said("a `:` is missing"), "`key: value` is expected here", MAPPINGS)
        }
        Kind::MappingValueNotAllowed
        | Kind::InvalidColonPlacement
        | Kind::MappingKeyNotAllowed
        | Kind::InvalidMappingValueWhitespace
        | Kind::FlowMappingValueAdjacentCollection => {
            (said("unexpected `:` in YAML"), "not allowed here", "if the `:` is part of a value, quote the whole value")
        }
        Kind::BlockEntryInFlowCollection
        | Kind::BlockSequenceEntryNotAllowed
        | Kind::InvalidBlockEntryWhitespace
        | Kind::PlainScalarStartsWithDashFlowIndicator => {
            (said("unexpected `- `; a list item cannot start here"), "start a new line here, or quote the value", LISTS)
        }
        Kind::UnexpectedCharacter { character } => {
            (format!("unexpected character {character:?}"), "not expected here", QUOTED)
        }
        Kind::CommentInterceptedScalar | Kind::CommentNotSeparated => {
            (said("a comment is not allowed here"), "add a space before #, or quote the string", QUOTED)
        }
        Kind::ExpectedDocumentStart => {
            (said("unexpected content after the YAML document"), "not expected here", INDENTED)
        }
        // The other kinds are rare in scripts, and the message of the YAML parser is sufficient.
        other => (format!("invalid YAML: {other}"), "parsing stopped here", ""),
    }
}
