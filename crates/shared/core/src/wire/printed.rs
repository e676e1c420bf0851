//! Formats what consoles print, in the words of the courses: at a console of a script, and at that of a standalone
//! server or client.
//!
//! Blocks, waiting requests and entries of a log are one line each, in their `Display` form; the rest is here.
//!
//! Values are printed in their `Display` form, but [on one line](on_one_line).
//!
//! Deliberately missing: which node is asked, and where the text is printed.

use std::borrow::Cow;

use crate::base::NodeName;
use crate::store::{Operation, Value, WrittenValues};
use crate::wire::control::{Completion, InvokeOk};
use crate::wire::{ErrorBody, ErrorCode, ServerRole};

/// Returns the answer to an operation: `success`, a value, or the name of the error.
pub fn answer(operation: &Operation, completion: &Completion) -> String {
    match (operation, completion) {
        (Operation::Get { .. }, Completion::Ok(InvokeOk { value, .. })) => match value {
            Some(value) => on_one_line(&value.to_string()).into_owned(),
            None => ErrorCode::KEY_DOES_NOT_EXIST.name(),
        },
        (Operation::Put { .. } | Operation::Cas { .. }, Completion::Ok(_)) => "success".to_owned(),
        (_, Completion::Error(ErrorBody { code, .. })) => code.name(),
    }
}

/// Returns an operation as it is typed at a console: `put 'a' 1`.
pub fn typed(operation: &Operation) -> String {
    match operation {
        Operation::Put { key, value } => format!("put {} {}", key.repr(), value.repr()),
        Operation::Get { key } => format!("get {}", key.repr()),
        Operation::Cas { key, from, to } => format!("cas {} {} {}", key.repr(), from.repr(), to.repr()),
    }
}

/// Returns whether the text of an error adds something to its name.
pub fn needs_explanation(code: ErrorCode) -> bool {
    code != ErrorCode::KEY_DOES_NOT_EXIST && code != ErrorCode::PRECONDITION_FAILED
}

/// Returns an explanation of a failed operation if a key or value was written that is printed like the one in the
/// operation but has another type, such as `1` and `'1'`.
pub fn explain_look_alike(operation: &Operation, code: ErrorCode, written: &WrittenValues) -> Option<String> {
    match operation {
        Operation::Cas { key, from, .. } if code == ErrorCode::PRECONDITION_FAILED => written.explain_value(key, from),
        _ if code == ErrorCode::KEY_DOES_NOT_EXIST => written.explain_key(operation.key()),
        _ => None,
    }
}

/// Returns the lines of a store, each `key:value`, sorted by the printed key in byte order.
pub fn store<'s>(store: impl IntoIterator<Item = (&'s Value, &'s Value)>) -> Vec<String> {
    let mut lines: Vec<_> = store.into_iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
    lines.sort_unstable();
    lines.into_iter().map(|(key, value)| on_one_line(&format!("{key}:{value}")).into_owned()).collect()
}

/// Returns the line for the role of a server, its ballot or term, and the number of its waiting requests.
pub fn role(role: ServerRole, term: u64, queued: u64) -> String {
    format!("{role} term={term} waiting={queued}")
}

/// The directions in which a link is cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CutDirection {
    /// The link is cut in both directions.
    Both,
    /// Only messages from the node that is asked are lost.
    Outgoing,
    /// Only messages to the node that is asked are lost.
    Incoming,
}

/// Returns a text as one line, with control characters escaped. Texts of programs and users could otherwise move the
/// cursor or forge lines.
pub fn on_one_line(text: &str) -> Cow<'_, str> {
    if !text.contains(char::is_control) {
        return text.into();
    }
    let mut line = String::new();
    for character in text.chars() {
        if character.is_control() {
            line.extend(character.escape_debug());
        } else {
            line.push(character);
        }
    }
    line.into()
}

/// Returns the line for a cut link of `node`: `s1 s2`, or `s1 -> s2` if only one direction is cut.
pub fn cut_link(node: NodeName, other: NodeName, direction: CutDirection) -> String {
    match direction {
        CutDirection::Both => format!("{node} {other}"),
        CutDirection::Outgoing => format!("{node} -> {other}"),
        CutDirection::Incoming => format!("{other} -> {node}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn result_is_success_a_value_or_an_error_name() {
        let (get, put) = (Operation::Get { key: "k".into() }, Operation::Put { key: "k".into(), value: "v".into() });
        let ok = |value| Completion::Ok(InvokeOk { in_reply_to: 1, value, stamp: None });
        let error = |code| Completion::Error(ErrorBody { in_reply_to: 1, code, text: "because".to_owned() });
        assert_eq!(answer(&put, &ok(None)), "success");
        assert_eq!(answer(&get, &ok(Some("a b".into()))), "a b");
        assert_eq!(answer(&get, &ok(Some(Value::from_literal("{'phone':-5}").unwrap()))), "{'phone': -5}");
        assert_eq!(answer(&get, &ok(Some("a\n\u{9b}".into()))), "a\\n\\u{9b}");
        assert_eq!(answer(&get, &ok(None)), "KEY_DOES_NOT_EXIST");
        assert_eq!(answer(&get, &error(ErrorCode::TIMEOUT)), "TIMEOUT");
        assert_eq!(answer(&put, &error(ErrorCode(13))), "ERROR_13");
    }

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(on_one_line("a:é \"b\" \\n"), "a:é \"b\" \\n");
        assert_eq!(on_one_line("a:1\nb:2\u{1b}[31m"), "a:1\\nb:2\\u{1b}[31m");
    }

    #[test]
    fn a_store_is_sorted_by_the_bytes_of_its_keys_as_they_are_printed() {
        let pairs = [("b".into(), Value::Integer(1)), (Value::Integer(10), "x".into()), ("B".into(), "y z".into())];
        assert_eq!(store(pairs.iter().map(|(key, value)| (key, value))), ["10:x", "B:y z", "b:1"]);
    }

    #[test]
    fn role_and_cut_link_print_as_one_line() {
        assert_eq!(role(ServerRole::Leader, 3, 0), "leader term=3 waiting=0");
        let (one, two) = (NodeName::server(1), NodeName::server(2));
        let lines = [CutDirection::Both, CutDirection::Outgoing, CutDirection::Incoming]
            .map(|direction| cut_link(one, two, direction));
        assert_eq!(lines, ["s1 s2", "s1 -> s2", "s2 -> s1"]);
    }
}
