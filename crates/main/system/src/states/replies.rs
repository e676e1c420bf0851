//! Parses what a server with sockets has shown of its state.

use std::collections::BTreeSet;

use serde_json::Value as Json;
use splitbrain_core::base::user_json;
use splitbrain_core::store::Value;
use splitbrain_core::wire::ServerRole;
use splitbrain_orchestrator::ShownBlock;

use crate::inspection::quoted;

/// What a server has replied to a question about its state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Reply {
    /// The output of a command.
    Output(String),
    /// The matches of a pattern, with a field for each group.
    Entries(Vec<Vec<String>>),
    /// The `inspect_ok` of a gateway or an adapter.
    Body(Json),
}

/// What a server says about its role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SampledRole {
    /// Its role.
    pub role: ServerRole,
    /// Its term, if it says one.
    pub term: Option<u64>,
}

impl Reply {
    pub fn into_store(self) -> Result<Vec<(Value, Value)>, String> {
        let store: Vec<_> = match self {
            Self::Output(output) => match user_json::parse(&output) {
                Ok(Json::Object(fields)) => {
                    fields.into_iter().map(|(key, value)| (value_of(&key.into()), value_of(&value))).collect()
                }
                Ok(_) | Err(_) => entry_lines(&output).map(entry_in).collect(),
            },
            Self::Entries(entries) => entries.iter().map(|fields| key_and_value(fields)).collect(),
            Self::Body(body) => list_in(&body, "store")?.iter().map(pair_of).collect::<Result<_, _>>()?,
        };
        let mut keys = BTreeSet::new();
        match store.iter().map(|(key, _)| key.to_string()).find(|key| !keys.insert(key.clone())) {
            Some(key) => {
                Err(format!("it shows the key `{}` twice; in a line, put a tab between key and value", quoted(&key)))
            }
            None => Ok(store),
        }
    }

    pub fn into_chain(self) -> Result<Vec<ShownBlock>, String> {
        let texts: Vec<_> = match self {
            Self::Output(output) => entry_lines(&output).map(|line| line.trim().to_owned()).collect(),
            Self::Entries(entries) => entries.iter().map(|fields| fields.join(" ").trim().to_owned()).collect(),
            Self::Body(body) => {
                list_in(&body, "chain")?.iter().map(|block| user_json::as_text(block).into_owned()).collect()
            }
        };
        Ok(texts.into_iter().map(ShownBlock::Text).collect())
    }

    pub fn into_role(self) -> Result<SampledRole, String> {
        match self {
            Self::Output(_) => unreachable!("the exit code of a command tells the role"),
            Self::Entries(matches) => {
                let role = if matches.is_empty() { ServerRole::Follower } else { ServerRole::Leader };
                Ok(SampledRole { role, term: None })
            }
            Self::Body(body) => match serde_json::from_value(body["role"].clone()) {
                Ok(role) => Ok(SampledRole { role, term: body["term"].as_u64() }),
                Err(_) => Err(r#"its `inspect_ok` lacks a `role` such as "leader" or "follower""#.to_owned()),
            },
        }
    }
}

/// Blank lines are no entries.
fn entry_lines(output: &str) -> impl Iterator<Item = &str> {
    output.lines().filter(|line| !line.trim().is_empty())
}

fn entry_in(line: &str) -> (Value, Value) {
    let (key, value) = split_line(line);
    (Value::text(key), Value::text(value))
}

fn key_and_value(fields: &[String]) -> (Value, Value) {
    match fields {
        [] => (Value::text(""), Value::text("")),
        [line] => entry_in(line),
        [key, values @ ..] => (Value::text(key), Value::text(&values.join(" "))),
    }
}

/// Splits a line at its first tab. Without a tab, the key ends at the first colon, equals sign or space.
fn split_line(line: &str) -> (&str, &str) {
    if let Some(pair) = line.split_once('\t') {
        return pair;
    }
    let line = line.trim();
    let (key, rest) = line.split_at(line.find([':', '=', ' ']).unwrap_or(line.len()));
    let rest = rest.trim_start();
    (key, rest.strip_prefix([':', '=']).unwrap_or(rest).trim_start())
}

fn list_in<'b>(body: &'b Json, field: &str) -> Result<&'b [Json], String> {
    if body["more"] == true {
        return Err("its `inspect_ok` has `more`, but an adapter must send all entries at once".to_owned());
    }
    body[field].as_array().map(Vec::as_slice).ok_or_else(|| format!("its `inspect_ok` lacks the list `{field}`"))
}

fn pair_of(entry: &Json) -> Result<(Value, Value), String> {
    match entry.as_array().map(Vec::as_slice) {
        Some([key, value]) => Ok((value_of(key), value_of(value))),
        _ => {
            Err(format!("its `store` has the entry {}, which is not [KEY, VALUE]", quoted(&user_json::to_text(entry))))
        }
    }
}

fn value_of(json: &Json) -> Value {
    Value::text(&user_json::as_text(json))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_line_is_a_key_and_its_value() {
        for line in ["a 1 2", "a:1 2", "a: 1 2", "a=1 2", " a = 1 2 ", "a\t1 2"] {
            assert_eq!(split_line(line), ("a", "1 2"), "{line}");
        }
        assert_eq!(split_line("a: b\t c"), ("a: b", " c"));
        assert_eq!(split_line("a==1"), ("a", "=1"));
        assert_eq!(split_line("a"), ("a", ""));
    }

    #[test]
    fn a_json_object_is_a_store() {
        let store = Reply::Output("{\"a:b\": \"1 2\",\n \"c\": 3}\n".to_owned()).into_store();
        assert_eq!(store, Ok(vec![("a:b".into(), "1 2".into()), ("c".into(), "3".into())]));
    }

    #[test]
    fn a_malformed_response_is_not_an_empty_store() {
        let bodies = [json!({}), json!({"store": {}}), json!({"store": [["a"]]}), json!({"store": [], "more": true})];
        for body in bodies {
            assert!(Reply::Body(body.clone()).into_store().is_err(), "{body}");
        }
        assert_eq!(Reply::Body(json!({"store": [["a", 1]]})).into_store(), Ok(vec![("a".into(), "1".into())]));
    }
}
