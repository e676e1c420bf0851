//! Explains the syntax errors of the YAML parser to authors of scripts.

use granit_parser::ErrorKind;
use splitbrain_core::base::limits;

use crate::diagnostic::Diagnostic;
use crate::parser::NUL_HELP;
use crate::reference::SourceSpan;
use crate::usage::flow_scalar;

/// Returns the diagnostic for an error at this place of a line. `bracket` is the innermost open bracket.
pub(super) fn explain(kind: &ErrorKind, line: &str, place: SourceSpan, bracket: Option<SourceSpan>) -> Diagnostic {
    // `-heal` is read as a string, which causes errors in other places: the missing space explains them.
    if line.trim_start().strip_prefix('-').is_some_and(|rest| rest.starts_with(char::is_alphabetic)) {
        return describe(kind, line, place, None).help("add a space after the `-` of a list item");
    }
    describe(kind, line, place, bracket)
}

const LISTS: &str = "write a list as [a, b], or put each item on its own line that starts with `- `";
const MAPPINGS: &str = "write a mapping as {key: value}, or as one `key: value` line per key";
const ENDS: &str = "an earlier bracket is not closed, or a string that contains brackets or commas is not quoted";
const QUOTED: &str =
    "quote a string if it contains `: ` or ` #`, or if it starts with one of : # [ ] { } , & * ! | > ' \" % @ `";
const INDENTED: &str = "indent items of the same level to the same column, using spaces";

const MISPLACED: &str = "indent items of the same level to the same column, using spaces; also check for an unclosed \
    bracket or quote earlier in the file";

fn describe(kind: &ErrorKind, line: &str, place: SourceSpan, bracket: Option<SourceSpan>) -> Diagnostic {
    use ErrorKind as Kind;
    let error = |message: &str, label: &str, help: &str| Diagnostic::new(message, place).label(label).help(help);
    let also = bracket.map(|bracket| (bracket, "opened here".to_owned()));
    let unclosed = |message| Diagnostic { also, ..error(message, "expected here", ENDS) };
    match kind {
        Kind::TabNotAllowed
        | Kind::TabInBlockIndentation
        | Kind::TabAtBlockScalarStart
        | Kind::TabInIndentation
        | Kind::TabInPlainScalar => {
            // The parser points to the word after the tab.
            let tab = line[..place.start].find('\t');
            let place = tab.map_or(place, |at| SourceSpan { start: at, end: at + 1, ..place });
            Diagnostic { place, ..error("found a tab where YAML allows only spaces", "a tab", INDENTED) }
        }
        Kind::RecursionLimitExceeded => error(
            &format!("the YAML is nested deeper than {} levels", limits::YAML_DEPTH),
            "exceeds the nesting limit",
            "reduce the nesting of lists and mappings",
        ),
        Kind::DirectiveDisallowed => error(
            "YAML directives are not allowed in a script",
            "remove this line",
            "YAML treats a line that starts with `%` as a directive",
        ),
        Kind::UnexpectedEofFlowSequence | Kind::ExpectedFlowSequenceSeparator => unclosed("a comma or ] is missing"),
        Kind::UnexpectedEofFlowMapping
        | Kind::UnexpectedEofImplicitFlowMapping
        | Kind::ExpectedFlowMappingSeparator => unclosed("a comma or } is missing"),
        Kind::UnclosedFlowCollection { open } => error(&format!("`{open}` is not closed"), "opened here", LISTS),
        Kind::MismatchedFlowCollectionEnd { open, close } => {
            error(&format!("mismatched brackets: `{close}` cannot close `{open}`"), "wrong closing bracket", LISTS)
        }
        Kind::MisplacedFlowCollectionEnd => error("unmatched closing bracket", "remove this bracket", LISTS),
        Kind::UnclosedQuotedScalar => error("a quote is not closed", "the string starts here", QUOTED),
        Kind::UnknownQuotedScalarEscape
        | Kind::InvalidQuotedScalarHexEscape
        | Kind::InvalidLowSurrogateHexEscape
        | Kind::InvalidLowSurrogate
        | Kind::MissingLowSurrogate
        | Kind::UnpairedLowSurrogate
        | Kind::InvalidUnicodeEscape => error(
            "unknown escape sequence",
            "in this string",
            "in double quotes, write \\\\ for a backslash; in single quotes, a backslash is an ordinary character",
        ),
        Kind::InvalidTrailingSingleQuotedScalar | Kind::InvalidTrailingDoubleQuotedScalar => {
            let message = "unexpected text after a quoted string";
            match run_as_mapping(line) {
                Some(step) => error(message, "in YAML, options are keys", &format!("write `{step}`")),
                None => error(message, "remove this, or quote the whole value", QUOTED),
            }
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
            error("invalid YAML indentation or nesting", "unexpected indentation", MISPLACED)
        }
        Kind::SimpleKeyExpected | Kind::InvalidSimpleKey => {
            error("a `:` is missing", "`key: value` is expected here", MAPPINGS)
        }
        Kind::MappingValueNotAllowed
        | Kind::InvalidColonPlacement
        | Kind::MappingKeyNotAllowed
        | Kind::InvalidMappingValueWhitespace
        | Kind::FlowMappingValueAdjacentCollection => {
            error("unexpected `:` in YAML", "not allowed here", "if the `:` is part of a value, quote the whole value")
        }
        Kind::BlockEntryInFlowCollection
        | Kind::BlockSequenceEntryNotAllowed
        | Kind::InvalidBlockEntryWhitespace
        | Kind::PlainScalarStartsWithDashFlowIndicator => {
            error("unexpected `- `; a list item cannot start here", "start a new line here, or quote the value", LISTS)
        }
        Kind::UnexpectedCharacter { character: '\0' } => {
            error("the line contains a NUL byte (U+0000)", "U+0000", NUL_HELP)
        }
        Kind::UnexpectedCharacter { character } => {
            error(&format!("unexpected character {character:?}"), "not expected here", QUOTED)
        }
        Kind::CommentInterceptedScalar | Kind::CommentNotSeparated => {
            error("a comment is not allowed here", "add a space before #, or quote the string", QUOTED)
        }
        Kind::ExpectedDocumentStart => {
            error("unexpected content after the YAML document", "not expected here", INDENTED)
        }
        // The other kinds are rare in scripts, and the message of the YAML parser is sufficient.
        other => Diagnostic::new(format!("invalid YAML: {other}"), place).label("parsing stopped here"),
    }
}

/// Returns the step that `- run: "COMMAND" KEY=VALUE` means. Quoting it all would pass the options to the program.
fn run_as_mapping(line: &str) -> Option<String> {
    let words = shlex::split(line.trim_start().strip_prefix("- run:")?)?;
    let (command, options) = words.split_first()?;
    let mut pairs = vec![format!("command: {}", flow_scalar(command))];
    for option in options {
        let (key, value) = option.split_once('=')?;
        pairs.push(format!("{key}: {}", flow_scalar(value)));
    }
    Some(format!("- run: {{{}}}", pairs.join(", ")))
}
