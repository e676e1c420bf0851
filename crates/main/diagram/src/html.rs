//! The frame that all pages share: the head, the colours, and the escaping of text.
//!
//! A page is one file. Its content security policy lets the browser load nothing else.

use crate::words::visible;

/// The colours in light, dark and print, and the rules for text.
const BASE_STYLE: &str = include_str!("page/base.css");

/// The text among the first bytes of every page. Only a file that has it is replaced by another page.
pub const PAGE_MARK: &str = "<meta name=\"generator\" content=\"splitbrain\">";

/// Returns a whole page. `title` is text; `style` is CSS, and `body` is HTML.
#[must_use]
pub fn document(title: &str, style: &str, body: &str) -> String {
    let title = escaped(title);
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n{PAGE_MARK}\n\
         <meta charset=\"utf-8\">\n<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta name=\"color-scheme\" content=\"light dark\">\n\
         <meta http-equiv=\"Content-Security-Policy\" \
         content=\"default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'\">\n\
         <title>{title}</title>\n<style>\n{BASE_STYLE}\n{style}</style>\n</head>\n<body>\n{body}</body>\n</html>\n"
    )
}

/// Returns one line of text as the content of an element or of a quoted attribute, in HTML or SVG. Control characters,
/// line breaks among them, and direction marks become visible escapes.
#[must_use]
pub fn escaped(text: &str) -> String {
    visible(text).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
