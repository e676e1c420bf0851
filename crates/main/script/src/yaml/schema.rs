//! Generates a JSON Schema for scripts in YAML from the command table.
//!
//! The schema checks the structure, the names of commands and their keys. Deliberately missing: the words within a
//! string or list of arguments, which only the parser can check. A schema cannot look up the names that a script
//! defines. So with `let`, a service or `include`, any key passes as `- NAME: LINE`, unless it is a typo of a command.

use serde_json::{Map, Value, json};

use crate::command::{CommandInfo, Phase};
use crate::directives::{DIRECTIVES, INCLUDE, PARAM, REPEAT, REPEAT_KEYS};
use crate::may::{MAY, MAY_INFO};
use crate::notation::{HEADER, REPEATED_IN_HEADER, SECTIONS};
use crate::parameter::{Parameter, Syntax};
use crate::reference::Role;
use crate::table::Table;
use crate::usage::{NESTED_KEY, key_in_yaml, name_in_yaml};
use crate::yaml::steps::{AT, AT_KEYS, link_keys};

/// Scripts read every scalar as a string, but validators see the types of YAML.
const SCALAR: [&str; 3] = ["string", "number", "boolean"];
const WORDS: [&str; 4] = ["string", "number", "boolean", "array"];
const NAME_PATTERN: &str = "^[A-Za-z][A-Za-z0-9_]*$";
/// The suffix of the definitions for scripts that name servers.
const WITH_NAMES: &str = "-with-names";
/// Shorter commands resemble too many names.
const MIN_MISTYPED_BYTES: usize = 3;

/// Returns the schema, in draft 7, which editors support best.
#[must_use]
pub fn schema<A>(table: &Table<A>) -> Value {
    let [cluster, network, steps] = SECTIONS;
    let [_, _, body] = REPEAT_KEYS;
    let has = |key: &str, value: Value| json!({"type": "object", "required": [key], "properties": {key: value}});
    let naming_steps = || reference("naming-steps");
    let option = containing("service=");
    let service = json!({"anyOf": [has("service", json!({})), option, {"type": "array", "contains": option}]});
    let nested = json!({"anyOf": [reference("naming-step"), naming_steps(), containing("^let |service=")]});
    let naming = [
        has("let", json!({})),
        has(INCLUDE, json!({})),
        has(cluster, service),
        has(Phase::BLOCK, naming_steps()),
        has(REPEAT, has(body, naming_steps())),
        has(MAY, has(NESTED_KEY, nested.clone())),
        has(MAY, nested),
    ];
    let mut definitions = json!({
        "naming-step": {"anyOf": naming},
        "naming-steps": {"type": "array", "contains": reference("naming-step")},
    });
    define_steps(table, "", &mut definitions);
    define_steps(table, WITH_NAMES, &mut definitions);
    let command = |name: &str| reference(&format!("command/properties/{name}"));
    let mut properties =
        json!({PARAM: command(PARAM), cluster: command(cluster), network: step_list(""), steps: step_list(WITH_NAMES)});
    for name in HEADER.into_iter().filter(|name| table.find(name).is_some()) {
        let list = json!({"type": "array", "items": command(name)});
        properties[name] =
            if REPEATED_IN_HEADER.contains(&name) { json!({"anyOf": [list, command(name)]}) } else { command(name) };
    }
    json!({
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "splitbrain script",
        "type": "object",
        "properties": properties,
        "additionalProperties": false,
        "if": {"not": has(steps, naming_steps())},
        "then": {"properties": {steps: step_list("")}},
        "definitions": definitions,
    })
}

/// Adds the definitions `step` and `command`, with this suffix.
fn define_steps<A>(table: &Table<A>, suffix: &str, definitions: &mut Value) {
    let mut commands = Map::new();
    let mut bare = Vec::new();
    let all = table.commands().chain(&*DIRECTIVES).chain([&*MAY_INFO]);
    for command in all.filter(|command| command.phase != Phase::BlockEnd) {
        for name in command.names().map(name_in_yaml) {
            if command.phase != Phase::Block && command.parameters.iter().all(|parameter| parameter.is_optional) {
                bare.push(name);
            }
            let mut schema = arguments(command, suffix);
            schema["description"] = format!("{}\n\n{}", command.summary, command.usage()).into();
            commands.insert(name.to_owned(), schema);
        }
    }
    let keys = AT_KEYS.iter().map(|key| ((*key).to_owned(), json!({"type": SCALAR}))).collect();
    commands.insert(AT.to_owned(), mapping(Value::Object(keys), &AT_KEYS));
    let node = format!("([snc]?[0-9]+|{})", Role::EVERY.map(Role::word).join("|"));
    let consoles = format!("^{node}(,{node})*$|[$]");
    let command = format!("command{suffix}");
    let other_keys = if suffix == WITH_NAMES { json!({"type": SCALAR}) } else { json!(false) };
    definitions[format!("step{suffix}")] = json!({"anyOf": [reference(&command), {"enum": bare}, containing("[$]")]});
    definitions[&command] = json!({
        "type": "object",
        "minProperties": 1,
        "maxProperties": 1,
        "properties": commands,
        "patternProperties": {consoles: {"type": SCALAR}},
        "additionalProperties": other_keys,
    });
    if suffix == WITH_NAMES {
        let names: Vec<_> = commands.keys().collect();
        // `may1` and `map` are valid names for servers.
        let mistyped = names.iter().filter(|name| name.len() >= MIN_MISTYPED_BYTES && name.as_str() != MAY);
        let typos: Vec<_> = mistyped.map(|name| typos(name)).collect();
        let typo = containing(&format!("^({})$", typos.join("|")));
        definitions[&command]["propertyNames"] = json!({"anyOf": [{"enum": names}, {"not": typo}]});
    }
}

/// Returns a pattern for the words that are one edit away from a name. They keep its first letter: typos rarely change
/// it, and `old` is no typo of `hold`.
fn typos(name: &str) -> String {
    let (first, rest) = name.split_at(1);
    let mut edits = vec![format!("{rest}.")];
    for at in 0..rest.len() {
        let before = &rest[..at];
        let letter = &rest[at..=at];
        let after = &rest[at + 1..];
        // This matches an inserted, a replaced and a missing character. The next pattern matches two swapped ones.
        edits.push(format!("{before}.?{letter}?{after}"));
        if let Some((next, after)) = after.split_at_checked(1) {
            edits.push(format!("{before}{next}{letter}{after}"));
        }
    }
    format!("[{first}{}]({})", first.to_uppercase(), edits.join("|"))
}

/// Returns the schema of the value after a command's name.
fn arguments(command: &CommandInfo, suffix: &str) -> Value {
    let [times, counter, body] = REPEAT_KEYS;
    match command.name {
        Phase::BLOCK => step_list(suffix),
        INCLUDE => json!({"type": SCALAR}),
        PARAM => json!({
            "type": "object",
            "propertyNames": {"pattern": NAME_PATTERN},
            "additionalProperties": {"type": WORDS, "items": {"type": SCALAR}, "minItems": 1},
        }),
        REPEAT => {
            let count = json!({"type": ["integer", "string"], "minimum": 1});
            mapping(json!({times: count, counter: containing(NAME_PATTERN), body: step_list(suffix)}), &[times, body])
        }
        _ => {
            let links = link_keys(command).iter().map(|key| ((*key).to_owned(), json!({"type": WORDS})));
            let own = command.parameters.iter().map(|parameter| (key_in_yaml(parameter), argument(parameter, suffix)));
            let unnamed = match command.parameters.as_slice() {
                [] => json!({"type": "array", "maxItems": 0}),
                // Servers may be named `may`, and then get any line.
                [only] if command.name == MAY && suffix == WITH_NAMES => {
                    json!({"anyOf": [argument(only, suffix), {"type": WORDS}]})
                }
                [only] if only.syntax == Syntax::Command => {
                    json!({"anyOf": [argument(only, suffix), {"type": "array"}]})
                }
                _ => json!({"type": WORDS}),
            };
            json!({"anyOf": [mapping(Value::Object(links.chain(own).collect()), &[]), unnamed]})
        }
    }
}

fn argument(parameter: &Parameter, suffix: &str) -> Value {
    let choices: Vec<_> = parameter.choices.iter().filter_map(|choice| choice.split(' ').next()).collect();
    match parameter.syntax {
        // A nested command may be a whole line.
        Syntax::Command => json!({"anyOf": [reference(&format!("step{suffix}")), containing(" ")]}),
        Syntax::Text | Syntax::Datum => json!({"type": SCALAR}),
        // Editors offer examples as completions. An enumeration would refuse the spellings that help does not list.
        _ if !choices.is_empty() => json!({"type": WORDS, "examples": choices}),
        _ => json!({"type": WORDS}),
    }
}

fn mapping(properties: Value, required: &[&str]) -> Value {
    let mut schema = json!({"type": "object", "required": required, "additionalProperties": false});
    schema["properties"] = properties;
    schema
}

fn reference(definition: &str) -> Value {
    json!({"$ref": format!("#/definitions/{definition}")})
}

fn step_list(suffix: &str) -> Value {
    json!({"type": "array", "items": reference(&format!("step{suffix}"))})
}

fn containing(pattern: &str) -> Value {
    json!({"type": "string", "pattern": pattern})
}
