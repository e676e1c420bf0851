//! Parses a YAML document into nodes with their places, and refuses the features of YAML that scripts do not use.
//!
//! What is guaranteed:
//! 1. Time and memory grow linearly with the length of the text. Anchors and aliases are refused and never resolved, so
//!    that they cannot multiply the size of the document.
//! 2. Collections nest at most [`limits::YAML_DEPTH`] deep.
//! 3. The keys of a mapping are texts, and no two of them are equal.
//!
//! Deliberately missing: the meaning of the nodes, and the types of YAML. A scalar is the text that the document has;
//! only `null` is recognized. serde is not used, since it drops tags: `! put c1 x 1` would be executed as `put c1 x 1`.

use std::collections::BTreeMap;
use std::ops::Range;

use granit_parser::{Event, Marker, Parser, ScalarStyle, Span, StrInput, StructureStyle};
use splitbrain_core::base::limits;

use crate::diagnostic::{Diagnostic, Diagnostics};
use crate::excerpt::{boundary_before, in_backquotes};
use crate::reference::SourceSpan;
use crate::remarks::LineRemarks;
use crate::source_line::part_of;
use crate::usage::is_null;
use crate::yaml::syntax_errors::explain;

/// A node with its place. If the node extends over several lines, the place is its part of the first line.
pub(super) struct Node {
    pub(super) place: SourceSpan,
    pub(super) content: Content,
}

impl Node {
    /// Returns the elements of a list, or else the node alone.
    pub(super) fn as_list(&self) -> &[Self] {
        if let Content::List(nodes) = &self.content { nodes } else { std::slice::from_ref(self) }
    }
}

/// The content of a node.
pub(super) enum Content {
    /// An absent value, `null` or `~`.
    Null,
    /// A scalar.
    Text(Text),
    /// A sequence.
    List(Vec<Node>),
    /// A mapping, in the order of the document. `is_whole` is false if one of its keys was refused.
    Map { entries: Vec<Entry>, is_whole: bool },
    /// A node that scripts do not use, which was reported.
    Refused,
}

/// A key of a mapping with its value.
pub(super) struct Entry {
    pub(super) key: Text,
    pub(super) value: Node,
}

/// A scalar.
pub(super) struct Text {
    /// The value of the scalar, without quotes and with escapes resolved.
    pub(super) text: String,
    /// The place of the value. It excludes the quotes if the document has the value byte for byte.
    pub(super) place: SourceSpan,
}

impl Text {
    /// Returns the place of these bytes of the value, or of the whole scalar if the document has the value in another
    /// form.
    pub(super) fn part(&self, range: Range<usize>) -> SourceSpan {
        part_of(self.place, &self.text, range)
    }
}

impl Content {
    /// Returns the name of the content in errors.
    pub(super) fn called(&self) -> &'static str {
        match self {
            Self::Null => "no value",
            Self::Text(_) => "a string",
            Self::List(_) => "a list",
            Self::Map { .. } => "a mapping",
            Self::Refused => "an alias",
        }
    }
}

/// Parses a text as YAML, and adds its errors to the diagnostics. Parsing ends at the first syntax error.
/// Returns the root node, unless the text is empty or cannot be parsed, and the comments.
pub(super) fn read(text: &str, diagnostics: &mut Diagnostics) -> (Option<Node>, LineRemarks) {
    let mut reader = Reader {
        parser: parser_of(text),
        lines: Lines::of(text),
        diagnostics,
        comments: LineRemarks::new(),
        brackets: Vec::new(),
        had_anchor: false,
        had_alias: false,
    };
    // The reader has added the reason for an error to the diagnostics.
    let root = reader.document().unwrap_or_default();
    (root, reader.comments)
}

/// A scalar as the text of a document has it.
pub(crate) struct WrittenScalar {
    /// Its bytes, with quotes. A block scalar has neither its header, nor the spaces and blank lines around its text.
    pub bytes: Range<usize>,
    pub is_block: bool,
}

/// Returns the scalars of a text in order, or `None` if the text is no YAML.
pub(crate) fn written_scalars(text: &str) -> Option<Vec<WrittenScalar>> {
    let mut parser = parser_of(text);
    let mut scalars = Vec::new();
    while let Some(event) = parser.next_event() {
        let (Event::Scalar(value, style, ..), span) = event.ok()? else { continue };
        let is_quoted = matches!(style, ScalarStyle::SingleQuoted | ScalarStyle::DoubleQuoted);
        if is_quoted || !value.trim_ascii().is_empty() {
            let start = span.start.byte_offset()?;
            let written = text.get(start..span.end.byte_offset()?)?;
            let is_block = matches!(style, ScalarStyle::Literal | ScalarStyle::Folded);
            scalars.push(WrittenScalar { bytes: start..start + written.trim_ascii_end().len(), is_block });
        }
    }
    Some(scalars)
}

fn parser_of(text: &str) -> Parser<'_, StrInput<'_>> {
    let options = granit_parser::options! {
        disallow_directives: true,
        emit_unresolved_aliases: true,
        emit_anchor_events: true,
        max_buffered_comment_events: limits::YAML_BYTES,
        flow_nesting_limit: limits::YAML_DEPTH,
        block_nesting_limit: limits::YAML_DEPTH,
    };
    Parser::new_from_str_with_options(text, options)
}

const _: () = assert!(limits::YAML_DEPTH < 256, "the parser counts no deeper");

/// Builds nodes from the events of the YAML parser.
struct Reader<'r, 't> {
    parser: Parser<'t, StrInput<'t>>,
    lines: Lines<'t>,
    diagnostics: &'r mut Diagnostics,
    comments: LineRemarks,
    /// The places of the open brackets, from the outermost to the innermost.
    brackets: Vec<SourceSpan>,
    /// Whether an anchor was reported.
    had_anchor: bool,
    /// Whether an alias was reported.
    had_alias: bool,
}

/// The error that the rest of the text cannot be parsed. The reason is in the diagnostics.
struct Unreadable;

impl<'t> Reader<'_, 't> {
    fn document(&mut self) -> Result<Option<Node>, Unreadable> {
        let mut root = None;
        while let Some((event, span)) = self.next_event()? {
            if let Event::DocumentStart(..) = event {
                if root.is_some() {
                    let label = "a second document begins here; move it to its own file";
                    self.refuse(self.lines.place(&span), "a script must be a single YAML document", label);
                    break;
                }
                root = self.node()?;
            }
        }
        Ok(root)
    }

    /// Returns the next event for a node or a document. Comments and anchors before it are recorded.
    fn next_event(&mut self) -> Result<Option<(Event<'t>, Span)>, Unreadable> {
        while let Some(event) = self.parser.next_event() {
            let (event, span) = event.map_err(|error| {
                let place = self.lines.place(&Span::empty(*error.marker()));
                let line = self.lines.line(place.line);
                let bracket = self.brackets.last().copied();
                let mut error = explain(error.kind(), line, place, bracket);
                if line.contains("${") {
                    error = error.more_help("inside `[…]` and `{…}`, write `$name`, or quote the string: \"${name}\"");
                }
                self.diagnostics.add(|| error);
                Unreadable
            })?;
            match event {
                Event::Comment(text, _) => {
                    self.comments.push((self.lines.place(&span).line, Some(text.trim_end().into())));
                }
                // Only the first anchor is reported: removing them is one correction.
                Event::Anchor(_, name) => {
                    if !self.had_anchor {
                        self.had_anchor = true;
                        let what = format!(
                            "the YAML anchor {} is not allowed in a script",
                            in_backquotes(&format!("&{name}"))
                        );
                        let label = "remove the anchor, and replace each alias with the full value";
                        self.refuse(self.lines.place(&span), &what, label);
                    }
                }
                event => return Ok(Some((event, span))),
            }
        }
        Ok(None)
    }

    /// Returns the next node of a collection, or `None` at its end.
    fn node(&mut self) -> Result<Option<Node>, Unreadable> {
        let Some((event, span)) = self.next_event()? else { return Ok(None) };
        let place = self.lines.place(&span);
        if event.tag().is_some() && self.refuse_tag(&event, &span) {
            return Ok(Some(Node { place, content: Content::Refused }));
        }
        let content = match event {
            Event::Scalar(text, ScalarStyle::Plain, _, None) if is_null(&text) => Content::Null,
            Event::Scalar(text, style, ..) => Content::Text(self.lines.text(text.into_owned(), style, place)),
            Event::SequenceStart(style, ..) | Event::MappingStart(style, ..) => {
                let is_list = matches!(event, Event::SequenceStart(..));
                let has_bracket = style == StructureStyle::Flow;
                if has_bracket {
                    self.brackets.push(place);
                }
                let content = if is_list { self.list()? } else { self.mapping()? };
                if has_bracket {
                    self.brackets.pop();
                }
                content
            }
            Event::Alias(_) | Event::UnresolvedAlias(_) => {
                if !self.had_alias {
                    self.had_alias = true;
                    self.refuse(place, "YAML aliases are not allowed in a script", "write the full value instead");
                }
                Content::Refused
            }
            // The end of a collection or of the document.
            _ => return Ok(None),
        };
        Ok(Some(Node { place, content }))
    }

    fn list(&mut self) -> Result<Content, Unreadable> {
        let mut nodes = Vec::new();
        while let Some(node) = self.node()? {
            nodes.push(node);
        }
        Ok(Content::List(nodes))
    }

    fn mapping(&mut self) -> Result<Content, Unreadable> {
        let mut entries = Vec::new();
        let mut is_whole = true;
        let mut seen = BTreeMap::new();
        while let Some(node) = self.node()? {
            let key = self.key(node, &mut seen);
            // The value is read even if the key was refused, so that the next node is a key again.
            let value = self.node()?;
            match (key, value) {
                (Some(key), Some(value)) => entries.push(Entry { key, value }),
                _ => is_whole = false,
            }
        }
        Ok(Content::Map { entries, is_whole })
    }

    /// Returns the key that a node represents, if it is valid and not one of those `seen` in its mapping.
    fn key(&mut self, node: Node, seen: &mut BTreeMap<String, SourceSpan>) -> Option<Text> {
        let place = node.place;
        let key = match node.content {
            Content::Text(key) if key.text != "<<" => key,
            Content::Text(_) => {
                let what = "the YAML merge key `<<` is not allowed in a script";
                self.refuse(place, what, "write the merged keys explicitly");
                return None;
            }
            Content::Refused => return None,
            other => {
                let what = format!("expected a string as the key, found {}", other.called());
                self.refuse(place, &what, "a key must be a command name or a parameter name");
                return None;
            }
        };
        let Some(first) = seen.get(&key.text).copied() else {
            seen.insert(key.text.clone(), place);
            return Some(key);
        };
        self.diagnostics.add(|| {
            Diagnostic::new(format!("duplicate key {}", in_backquotes(&key.text)), place)
                .label("repeated here")
                .help(match key.text.as_str() {
                    "steps" | "network" => "merge the two lists into one",
                    _ => "remove one of the two keys; to run a command twice, write two list items",
                })
                .also(first, "first defined here")
        });
        None
    }

    /// Reports the tag of a node. Returns whether the node must be refused with it.
    fn refuse_tag(&mut self, event: &Event<'_>, span: &Span) -> bool {
        let place = self.lines.place(span.tag_span().as_ref().unwrap_or(span));
        let tag = &self.lines.line(place.line)[place.range()];
        match event {
            // `!` is a command in lines. Ignoring the tag would turn a step that must fail into one that must succeed.
            Event::Scalar(text, ..) if !tag.starts_with("!!") => {
                self.diagnostics.add(|| {
                    let step = format!("{} {text}", tag.trim_start_matches('!'));
                    Diagnostic::new(
                        format!("{} starts a YAML tag, which is not allowed in a script", in_backquotes(tag)),
                        place,
                    )
                    .label("in YAML, use `fails` for a command that must fail")
                    .help(format!("write `- fails: {}`", step.trim_start_matches([':', ' '])))
                });
                true
            }
            _ => {
                self.refuse(
                    place,
                    &format!("the YAML tag {} is not allowed in a script", in_backquotes(tag)),
                    "remove it",
                );
                false
            }
        }
    }

    fn refuse(&mut self, place: SourceSpan, what: &str, label: &str) {
        self.diagnostics.add(|| Diagnostic::new(what, place).label(label));
    }
}

/// The lines of a text, which convert the positions of the YAML parser to places.
struct Lines<'t> {
    text: &'t str,
    /// The byte at which each line begins.
    starts: Vec<usize>,
    /// The byte after the last character that is no space.
    end: usize,
}

impl<'t> Lines<'t> {
    fn of(text: &'t str) -> Self {
        let starts = std::iter::once(0).chain(memchr::memchr_iter(b'\n', text.as_bytes()).map(|at| at + 1)).collect();
        Self { text, starts, end: text.trim_end().len() }
    }

    /// Returns the line with this number, which counts from 1, without its line end.
    fn line(&self, number: usize) -> &'t str {
        let end = self.starts.get(number).map_or(self.text.len(), |next| next - 1);
        let line = &self.text[self.starts[number - 1]..end];
        line.strip_suffix('\r').unwrap_or(line)
    }

    /// Returns the place of a span, up to the end of its first line.
    fn place(&self, span: &Span) -> SourceSpan {
        // The parser reports missing text at the end of the document after the last line end, where no line could be
        // shown.
        let byte = |marker: Marker| boundary_before(self.text, marker.byte_offset().unwrap_or(self.end).min(self.end));
        let number = self.starts.partition_point(|&begin| begin <= byte(span.start));
        let begin = self.starts[number - 1];
        let line = self.line(number);
        let start = (byte(span.start) - begin).min(line.len());
        let end = byte(span.end).saturating_sub(begin).clamp(start, line.len());
        SourceSpan { line: number, start, end: start + line[start..end].trim_end().len() }
    }

    /// Returns the scalar with the value `text`. Its place is that between its quotes, if the document has the value
    /// there byte for byte.
    fn text(&self, text: String, style: ScalarStyle, place: SourceSpan) -> Text {
        let is_quoted = matches!(style, ScalarStyle::SingleQuoted | ScalarStyle::DoubleQuoted);
        let start = if is_quoted { place.start + 1 } else { place.start };
        let inner = SourceSpan { start, end: start + text.len(), ..place };
        let is_verbatim = self.line(place.line).get(inner.range()) == Some(&text);
        Text { text, place: if is_verbatim { inner } else { place } }
    }
}
