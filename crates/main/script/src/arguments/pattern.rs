//! The regular expressions of `expect … matches` and `console`.
//!
//! Only nodes that are processes run commands. So the library without the feature `programs` keeps the text of an
//! expression, and needs no crate to match it.

/// A regular expression in which `^` and `$` match at the ends of each line.
#[derive(Clone, Debug)]
pub struct OutputPattern {
    text: String,
    #[cfg(feature = "regex")]
    compiled: regex::Regex,
}

impl PartialEq for OutputPattern {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for OutputPattern {}

impl OutputPattern {
    /// Returns the text of the expression.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

#[cfg(feature = "regex")]
impl OutputPattern {
    /// Compiles an expression.
    ///
    /// # Errors
    /// Why the text is none.
    pub fn new(text: &str) -> Result<Self, String> {
        // `crlf` lets `$` match before CRLF too, with which some programs end their lines.
        let compiled = regex::RegexBuilder::new(text).multi_line(true).crlf(true).build().map_err(|error| {
            // The error's lines before the last one repeat the expression.
            error.to_string().lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned()
        })?;
        Ok(Self { text: text.to_owned(), compiled })
    }

    /// Returns an expression that matches exactly this text.
    #[must_use]
    pub fn escape(text: &str) -> String {
        regex::escape(text)
    }

    /// Returns whether the expression matches anywhere in the output.
    #[must_use]
    pub fn is_match(&self, output: &str) -> bool {
        self.compiled.is_match(output)
    }

    /// Returns whether the expression has a capturing group.
    #[must_use]
    pub fn has_group(&self) -> bool {
        self.compiled.captures_len() > 1
    }

    /// Returns, for each match, the groups that took part in it. Without groups, that is the whole match.
    #[must_use]
    pub fn captures<'o>(&self, output: &'o str) -> Vec<Vec<&'o str>> {
        let skipped = usize::from(self.has_group());
        let groups = |found: regex::Captures<'o>| found.iter().skip(skipped).flatten().map(|it| it.as_str()).collect();
        self.compiled.captures_iter(output).map(groups).collect()
    }

    /// Returns whether there is a match that no continuation of the output can undo, as it could one that ends in `$`.
    pub(super) fn matches_before_end(&self, output: &str) -> bool {
        self.compiled.shortest_match(output).is_some_and(|end| end < output.len())
    }
}

#[cfg(not(feature = "regex"))]
#[allow(missing_docs, clippy::missing_errors_doc, clippy::must_use_candidate, reason = "the methods are those above")]
impl OutputPattern {
    pub fn new(text: &str) -> Result<Self, String> {
        Ok(Self { text: text.to_owned() })
    }

    pub fn escape(text: &str) -> String {
        text.to_owned()
    }

    /// Nodes in memory run no commands, so there is no output that could match.
    pub fn is_match(&self, _output: &str) -> bool {
        false
    }

    pub fn has_group(&self) -> bool {
        self.text.contains('(')
    }

    pub fn captures<'o>(&self, _output: &'o str) -> Vec<Vec<&'o str>> {
        Vec::new()
    }

    pub(super) fn matches_before_end(&self, output: &str) -> bool {
        self.is_match(output)
    }
}
