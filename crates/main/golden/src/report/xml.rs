//! Writes an XML document from a tree of elements. Any text gives a well-formed document.
//!
//! Deliberately missing: namespaces, and elements that mix text with children.

use std::fmt::{self, Display, Formatter};

/// The number of spaces by which each level is indented.
const INDENT: usize = 4;

/// An element. `Display` writes the document that has it as its root.
pub(super) struct Element {
    name: &'static str,
    attributes: Vec<(&'static str, String)>,
    content: Content,
}

enum Content {
    Children(Vec<Element>),
    Text(String),
}

impl Element {
    /// Creates an element with these children, which may be none.
    pub fn new(name: &'static str, children: impl IntoIterator<Item = Self>) -> Self {
        Self { name, attributes: Vec::new(), content: Content::Children(children.into_iter().collect()) }
    }

    /// Creates an element that contains text.
    pub fn text(name: &'static str, text: &str) -> Self {
        Self { name, attributes: Vec::new(), content: Content::Text(escape(text)) }
    }

    /// Appends an attribute.
    pub fn attribute(mut self, name: &'static str, value: impl Display) -> Self {
        self.attributes.push((name, escape(&value.to_string())));
        self
    }

    fn write(&self, out: &mut Formatter<'_>, depth: usize) -> fmt::Result {
        let name = self.name;
        let margin = " ".repeat(depth * INDENT);
        write!(out, "{margin}<{name}")?;
        for (name, value) in &self.attributes {
            write!(out, " {name}=\"{value}\"")?;
        }
        match &self.content {
            Content::Text(text) => writeln!(out, ">{text}</{name}>"),
            Content::Children(children) if children.is_empty() => writeln!(out, "/>"),
            Content::Children(children) => {
                writeln!(out, ">")?;
                for child in children {
                    child.write(out, depth + 1)?;
                }
                writeln!(out, "{margin}</{name}>")
            }
        }
    }
}

impl Display for Element {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        writeln!(out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>")?;
        self.write(out, 0)
    }
}

/// Escapes markup, and removes terminal escape sequences and all C0 and C1 controls except the line feed. XML forbids
/// most of those, even as references.
fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in strip_ansi_escapes::strip_str(text).chars() {
        match character {
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '&' => escaped.push_str("&amp;"),
            '\'' => escaped.push_str("&apos;"),
            '"' => escaped.push_str("&quot;"),
            // XML forbids these two noncharacters as well.
            '\u{fffe}' | '\u{ffff}' => escaped.extend(character.escape_unicode()),
            _ => escaped.push(character),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn children_are_indented_and_text_is_not() {
        let children = [Element::new("b", []).attribute("n", 1), Element::text("c", "x\ny\n"), Element::text("d", "")];
        assert_eq!(
            Element::new("a", [Element::new("list", children)]).to_string(),
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<a>\n    <list>\n        <b n=\"1\"/>\n        <c>x\ny\n</c>\n        \
             <d></d>\n    </list>\n</a>\n"
        );
    }

    #[test]
    fn hostile_text_stays_text() {
        for (text, escaped) in [
            ("]]><b a='1' b=\"2\">&amp;", "]]&gt;&lt;b a=&apos;1&apos; b=&quot;2&quot;&gt;&amp;amp;"),
            ("\x1b[1;31mred\x1b[0m \x1b]0;title\x07é", "red é"),
            ("a\0\t\r\n\u{85}b\x7f", "a\nb\x7f"),
            ("\u{fffe}\u{ffff}", "\\u{fffe}\\u{ffff}"),
            ("unfinished\x1b[", "unfinished"),
        ] {
            assert_eq!(escape(text), escaped);
        }
    }

    proptest! {
        #[test]
        fn escaped_text_has_only_characters_that_xml_allows(text in "[\\x00-\\xa0\\x1b\\u{fffd}-\\u{10000}]{0,40}") {
            let is_allowed = |character| matches!(character, '\n' | ' '..='\u{fffd}' | '\u{10000}'..);
            prop_assert!(escape(&text).chars().all(|character| is_allowed(character) && !"<>'\"".contains(character)));
        }
    }
}
