//! Parameters that are names: of operations, of servers and of snapshots.

use splitbrain_core::base::{NodeKind, limits};

use crate::arguments::kind::{ReadValue, parameter_kinds};
use crate::arguments::reader::ArgumentReader;
use crate::diagnostic::Diagnostic;
use crate::excerpt::in_backquotes;
use crate::names::NameUse;
use crate::nearest::nearest;
use crate::reference::{EXCEPT, NamedServers, Role, Target, join_targets, looks_like_a_name};
use crate::words::Word;

parameter_kinds! {
    /// A new name for an operation, followed by `=`.
    NewOperation: String, Name => |reader, _, word| reader.new_operation(word);
    /// The name of an operation that an earlier line began, and that no line has waited for yet.
    BegunOperation: String, Word => |reader, _, word| reader.begun_operation(word);
    /// A new name for a snapshot, and for its file: letters, digits, `-`, `_` and `.`.
    NewSnapshot: String, Word => |reader, _, word| reader.new_snapshot(word);
    /// A name for servers, followed by `=`. It may replace an earlier definition, so that a loop can contain one.
    NewServerName: String, Name => |reader, _, word| reader.new_server_name(word);
    /// The servers for which the [`NewServerName`] before them will stand.
    ServersToName: Vec<Target>, Nodes => |reader, _, word| {
        let targets = reader.listed_targets(Some(NodeKind::Server), word)?;
        if let Some(named) = &mut reader.parsed.new_names.servers {
            named.is_single = matches!(&targets[..], [only] if only.is_single());
        }
        let text = join_targets(&targets, ",");
        Some((targets, text))
    };
}

/// The words that have another meaning where servers can stand.
const KEYWORDS: [&str; 6] = ["next", "equal", "within", "every", "for", EXCEPT];

/// The name that no snapshot may have, since the transcript has it among the golden files of a script.
const TRANSCRIPT: &str = "transcript";

/// Returns whether a word cannot become a name for servers.
pub(super) fn is_reserved(word: &str) -> bool {
    Role::of(word).is_some() || KEYWORDS.contains(&word)
}

impl ArgumentReader<'_> {
    fn new_operation(&mut self, word: &Word<'_>) -> ReadValue<String> {
        let name = self.name_before_equals("operation", word)?;
        self.new_name(NameUse::Begins, &name)
    }

    fn new_server_name(&mut self, word: &Word<'_>) -> ReadValue<String> {
        let name = self.name_before_equals("server", word)?;
        if !looks_like_a_name(name.text) {
            return self.refuse(&name, "looks like a node ID", "choose another name, such as `old`");
        }
        if self.known.services.named(name.text.trim_end_matches(|c: char| c.is_ascii_digit())).is_some() {
            return self.refuse(&name, "belongs to a service", "choose another name, such as `old`");
        }
        if is_reserved(name.text) {
            return self.refuse(&name, "is a reserved word", "choose another name, such as `old`");
        }
        self.parsed.new_names.servers = Some(NamedServers { name: name.text.to_owned(), is_single: true });
        Some((name.text.to_owned(), name.text.to_owned()))
    }

    /// Parses `NAME =`. `what` is the kind of thing that gets the name.
    fn name_before_equals<'l>(&mut self, what: &str, word: &Word<'l>) -> Option<Word<'l>> {
        let name = self.cut_at('=', word)?;
        let is_name = name.text.starts_with(|c: char| c.is_ascii_alphabetic())
            && name.text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-');
        if !is_name {
            let expected = "expected a letter, then letters, digits, _ or -";
            if name.text.is_empty() {
                return self.refuse_as(&name, &format!("the {what} name is missing before `=`"), expected);
            }
            return self.refuse(&name, &format!("is not a valid {what} name"), expected);
        }
        Some(name)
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
            let label = format!("at most {} characters", limits::SNAPSHOT_NAME_BYTES);
            return self.refuse(word, "is too long for a snapshot name", label);
        }
        if word.text.eq_ignore_ascii_case(TRANSCRIPT) {
            return self.refuse(word, "is reserved and cannot be used as a snapshot name", "choose another name");
        }
        self.new_name(NameUse::Snapshot, word)
    }

    /// Records a name that the line defines, and reports it if an earlier line defined it in the same way.
    fn new_name(&mut self, name_use: NameUse, name: &Word<'_>) -> ReadValue<String> {
        // Golden files whose names differ only in case would be one file on macOS and Windows.
        let key = if name_use == NameUse::Snapshot { name.text.to_ascii_lowercase() } else { name.text.to_owned() };
        let is_free = name_use == NameUse::Begins && self.known.first_use(NameUse::Awaits, &key).is_some();
        if let Some(first) = self.known.first_use(name_use, &key)
            && !is_free
        {
            let things = if name_use == NameUse::Snapshot { "snapshots" } else { "operations" };
            self.report(name.range.clone(), |_, place| {
                let error = Diagnostic::new(format!("two {things} are named {}", in_backquotes(name.text)), place)
                    .label("used again here")
                    .also(first, "the name is first used here");
                let help = "snapshot names become file names, so each must be unique, ignoring letter case";
                let reuse = "choose another name, or `await` the first operation before this line";
                error.help(if name_use == NameUse::Snapshot { help } else { reuse })
            });
        }
        self.parsed.new_names.others.push((name_use, key));
        Some((name.text.to_owned(), name.text.to_owned()))
    }

    /// Returns whether an operation with this name was begun. If not, that is reported.
    pub(super) fn has_begun(&mut self, word: &Word<'_>) -> bool {
        let has_begun = self.known.first_use(NameUse::Begins, word.text).is_some();
        if !has_begun {
            self.report(word.range.clone(), |reader, place| {
                let help = match nearest(word.text, reader.known.operations()) {
                    Some(near) => format!("did you mean `{near}`?"),
                    None => "start an operation with `async NAME = put CLIENT KEY VALUE`".to_owned(),
                };
                Diagnostic::new(format!("no operation named {} has been started", in_backquotes(word.text)), place)
                    .label("not known here")
                    .help(help)
            });
        }
        has_begun
    }
}
