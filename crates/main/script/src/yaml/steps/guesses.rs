//! Shows what to write in place of YAML that other tools accept.

use crate::notation::SECTIONS;

/// Returns what an unknown key was probably meant to do, in a mapping that has the `known` keys.
pub(super) fn advice_for_key(key: &str, known: &[&str]) -> Option<String> {
    let is_top_level = known == SECTIONS;
    let is_expectation = known.contains(&"that");
    let advice = match key {
        "name" | "title" | "description" if is_top_level => {
            return Some(format!("a script is named after its file; write a comment: `# {key}: ...`"));
        }
        "servers" | "clients" if is_top_level => "write `cluster: {servers: 3, clients: 1}`",
        "expect" | "expected" | "equals" if known.contains(&"key") => "write `- expect: get c1 KEY == VALUE`",
        "get" if is_expectation => "write `- expect: get c1 KEY == VALUE`",
        "store" if is_expectation => "write `- expect: store s1 KEY == VALUE`",
        "chain" | "blockchain" if is_expectation => "write `- expect: chain s1 length == 3`",
        "leader" if is_expectation => "write `- expect: leader == s1`",
        "term" | "ballot" if is_expectation => "write `- expect: term s1 >= 2`",
        "messages" | "since" if is_expectation => "write `- expect: messages append s1 -> s2 >= 1`",
        "duration" | "during" if is_expectation => "did you mean `for`?",
        "duration" if known.contains(&"time") => "did you mean `time`?",
        "duration" | "for" if !is_top_level && !is_expectation && !known.contains(&"for") => {
            "a fault lasts until a later step ends it: write `- wait: 3s`, and then `- heal`, `- restart: s1` or the like"
        }
        _ if known == ["name", "servers"] => "write `- let: old = leader`",
        _ => return None,
    };
    Some(advice.to_owned())
}

/// Returns the help for a value of this key that is no list of steps.
pub(super) fn advice_for_list(key: &str) -> &'static str {
    match key {
        "network" => "each step begins with `- `, as in `- delay: \"* * 50ms\"` or `- loss: \"* * 10%\"`",
        _ => "each step begins with `- `, as in `- heal`",
    }
}
