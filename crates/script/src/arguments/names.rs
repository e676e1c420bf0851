//! Parameters that are names: of operations and of snapshots.

use splitbrain_core::base::limits;

use crate::arguments::kind::{ReadValue, parameter_kinds};
use crate::arguments::reader::ArgumentReader;
use crate::diagnostic::Diagnostic;
use crate::excerpt::in_backquotes;
use crate::names::NameUse;
use crate::nearest::nearest;
use crate::words::Word;

parameter_kinds! {
    /// A new name for an operation, followed by `=`.
    NewOperation: String, Name => |reader, _, word| reader.new_operation(word);
    /// The name of an operation that an earlier line began, and that no line has waited for yet.
    BegunOperation: String, Word => |reader, _, word| reader.begun_operation(word);
    /// A new name for a snapshot, and for its file: letters, digits, `-`, `_` and `.`.
    NewSnapshot: String, Word => |reader, _, word| reader.new_snapshot(word);
}

/// The name that no snapshot may have, since the transcript has it among the golden files of a script.
const TRANSCRIPT: &str = "transcript";

impl ArgumentReader<'_> {
    fn new_operation(&mut self, word: &Word<'_>) -> ReadValue<String> {
        let name = self.cut_at('=', word)?;
        let is_name = name.text.starts_with(|c: char| c.is_ascii_alphabetic())
            && name.text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-');
        if !is_name {
            let expected = "expected a letter, then letters, digits, _ or -";
            if name.text.is_empty() {
                return self.refuse_as(&name, "the operation name is missing before `=`", expected);
            }
            return self.refuse(&name, "is not a valid operation name", expected);
        }
        self.new_name(NameUse::Begins, &name)
    }

    fn begun_operation(&mut self, word: &Word<'_>) -> ReadValue<String> {
        if self.has_begun(word)
            && let Some(first) = self.known.first_use(NameUse::Awaits, word.text)
        {
            let place = self.line.place(word.range.clone());
            self.diagnostics.add(|| {
                Diagnostic::new(format!("operation {} was already awaited", in_backquotes(word.text)), place)
                    .label("repeated here")
                    .help("an operation has one response, so it can be awaited only once")
                    .also(first, "first awaited here")
            });
        }
        self.parsed.new_names.others.push((NameUse::Awaits, word.text.to_owned()));
        Some((word.text.to_owned(), word.text.to_owned()))
    }

    fn new_snapshot(&mut self, word: &Word<'_>) -> ReadValue<String> {
        let is_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        // A file whose name begins with a dot is hidden, and is never taken for a golden file.
        if !word.text.bytes().all(is_name) || word.text.starts_with('.') {
            let expected = "expected ASCII letters, digits, `-`, `_` and `.`, with no `.` at the start";
            return self.refuse(word, "is not a valid snapshot name", expected);
        }
        if word.text.len() > limits::SNAPSHOT_NAME_BYTES {
            let most = format!("at most {} characters", limits::SNAPSHOT_NAME_BYTES);
            return self.refuse(word, "is too long for a snapshot name", most);
        }
        if word.text.eq_ignore_ascii_case(TRANSCRIPT) {
            return self.refuse(word, "is reserved and cannot be used as a snapshot name", "choose another name");
        }
        self.new_name(NameUse::Snapshot, word)
    }

    /// Records a name that the line defines, and reports it if an earlier line defined it in the same way.
    fn new_name(&mut self, way: NameUse, name: &Word<'_>) -> ReadValue<String> {
        // Golden files whose names differ only in case would be one file on macOS and Windows.
        let key = if way == NameUse::Snapshot { name.text.to_ascii_lowercase() } else { name.text.to_owned() };
        if let Some(first) = self.known.first_use(way, &key) {
            let things = if way == NameUse::Snapshot { "snapshots" } else { "operations" };
            self.report(name.range.clone(), |_, place| {
                let error = Diagnostic::new(format!("two {things} are named {}", in_backquotes(name.text)), place)
                    .label("used again here")
                    .also(first, "the name is first used here");
                let help = "snapshot names become file names, so each must be unique, ignoring letter case";
                if way == NameUse::Snapshot { error.help(help) } else { error }
            });
        }
        self.parsed.new_names.others.push((way, key));
        Some((name.text.to_owned(), name.text.to_owned()))
    }

    /// Returns whether an operation with this name was begun. If not, that is reported.
    pub(super) fn has_begun(&mut self, word: &Word<'_>) -> bool {
        let has_begun = self.known.first_use(NameUse::Begins, word.text).is_some();
        if !has_begun {
            self.report(word.range.clone(), |reader, place| {
                let near = nearest(word.text, reader.known.operations());
                let help = near.map_or_else(
                    || "start an operation with `async NAME = put CLIENT KEY VALUE`".to_owned(),
                    |near| format!("did you mean `{near}`?"),
                );
                Diagnostic::new(format!("no operation named {} has been started", in_backquotes(word.text)), place)
                    .label("not known here")
                    .help(help)
            });
        }
        has_begun
    }
}
