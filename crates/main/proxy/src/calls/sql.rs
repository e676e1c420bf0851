//! Names an SQL statement by its text without values.

use super::name::{CallName, CallPurpose};
use super::sql_literals::{StringSyntax, without_literals};

pub(super) fn name_of(statement: &[u8], syntax: StringSyntax) -> CallName {
    let text = without_literals(&String::from_utf8_lossy(statement), syntax);
    let mut text = Vec::from_iter(text.split_whitespace()).join(" ").replace(" ,", ",");
    // Lists of any length get one name.
    for (two, one) in [("-?", "?"), ("?, ?", "?"), ("?,?", "?"), ("(?), (?)", "(?)"), ("(?),(?)", "(?)")] {
        while text.contains(two) {
            text = text.replace(two, one);
        }
    }
    let text = text.trim_end_matches([';', ' ']);
    let upper = text.to_uppercase();
    let purpose = match upper.split(' ').next().unwrap_or_default() {
        "" => return CallName::new("empty query", CallPurpose::Session),
        "BEGIN" | "START" | "SET" | "SHOW" | "ROLLBACK" | "DISCARD" | "RESET" if !text.contains(';') => {
            CallPurpose::Session
        }
        "SELECT" if upper == "SELECT ?" => CallPurpose::Session,
        "SELECT" if upper.contains(" FROM ") && !upper.contains(" FOR ") => CallPurpose::Read,
        _ => CallPurpose::Write,
    };
    CallName::new(text, purpose)
}
