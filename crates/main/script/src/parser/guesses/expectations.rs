//! Rephrases guesses at terms, counts of messages, lasting conditions and expected violations.

use crate::arguments::is_operator;

/// Returns the lines that these words may mean. Those that are not valid are never shown.
pub(super) fn rephrased(words: &[&str]) -> Vec<String> {
    let mut lines = Vec::from_iter(expected_violation(words));
    let (command, condition) = match words {
        ["expect", "not", condition @ ..] => ("expect not", condition),
        ["expect", condition @ ..] => ("expect", condition),
        _ => return lines,
    };
    let conditions = [leader_or_term(condition), messages(condition), lasting(condition), with_spaces(condition)];
    lines.extend(conditions.into_iter().flatten().map(|condition| format!("{command} {condition}")));
    lines
}

fn expected_violation(words: &[&str]) -> Option<String> {
    let property = match words {
        // These two begin conditions as well.
        ["expect", "not", "chains" | "messages"] => return None,
        ["expect", "not" | "!", "verify", property]
        | ["expect" | "verify", "not" | "!", property]
        | ["not", "verify", property]
        | ["verify", property, "fails" | "violated"]
        | ["!", property] => property,
        ["verify", word] => word.strip_prefix('!')?,
        _ => return None,
    };
    Some(format!("! verify {property}"))
}

fn leader_or_term(condition: &[&str]) -> Option<String> {
    let (start, rest) = match condition {
        ["ballot", rest @ ..] => ("term".to_owned(), rest),
        ["term", operator, rest @ ..] if is_operator(operator) => (format!("term all {operator}"), rest),
        ["term", "of", rest @ ..] => ("term".to_owned(), rest),
        ["term", servers, number, rest @ ..] if !is_operator(number) => (format!("term {servers} == {number}"), rest),
        [servers, "term" | "ballot", rest @ ..] => (format!("term {servers}"), rest),
        // A single instant would say less than these words do.
        ["leader", "stays" | "remains", server, rest @ ..] | [server, "stays", "leader", rest @ ..]
            if !rest.contains(&"for") =>
        {
            return Some(joined(&format!("leader == {server}"), rest) + " for 10s");
        }
        ["leader", "is" | "stays" | "remains", server, rest @ ..] | [server, "is" | "stays", "leader", rest @ ..] => {
            (format!("leader == {server}"), rest)
        }
        ["leader", server, rest @ ..] if !is_operator(server) => (format!("leader == {server}"), rest),
        _ => return None,
    };
    Some(joined(&start, rest))
}

fn messages(condition: &[&str]) -> Option<String> {
    match condition {
        ["message" | "msgs" | "sent" | "count", rest @ ..] => {
            Some(joined("messages", rest.strip_prefix(&["messages"]).unwrap_or(rest)))
        }
        [sender, "sends", kind, "to", recipient, rest @ ..] => {
            Some(joined(&format!("messages {kind} {sender} -> {recipient} >= 1"), rest))
        }
        ["no", "messages", rest @ ..] => {
            let end = rest.iter().position(|word| ["for", "since"].contains(word)).unwrap_or(rest.len());
            Some(joined(&format!("{} == 0", joined("messages", &rest[..end])), &rest[end..]))
        }
        ["messages", rest @ ..] => {
            let operator = rest.iter().position(|word| is_operator(word))?;
            let (filters, comparison) = rest.split_at(operator);
            Some(joined(&message_filters(filters)?, comparison))
        }
        _ => None,
    }
}

/// Rephrases filters such as `count append from s1` or `type=append to=s2`. Returns `None` if none has such a word.
fn message_filters(filters: &[&str]) -> Option<String> {
    let mut words = filters.iter().flat_map(|word| word.split('='));
    let mut others = Vec::new();
    let mut sender = None;
    let mut recipient = None;
    while let Some(word) = words.next() {
        match word {
            "from" => sender = Some(words.next()?),
            "to" => recipient = Some(words.next()?),
            "count" | "type" | "sent" => {}
            _ => others.push(word),
        }
    }
    if sender.is_some() || recipient.is_some() {
        others.extend([sender.unwrap_or("*"), "->", recipient.unwrap_or("*")]);
    }
    if others == filters {
        return None;
    }
    Some(joined("messages", &others))
}

fn lasting(condition: &[&str]) -> Option<String> {
    match condition {
        ["for", time, rest @ ..] | [rest @ .., "during" | "throughout", time] | ["always", rest @ .., "for", time] => {
            Some(format!("{} for {time}", rest.join(" ")))
        }
        [rest @ .., keyword @ ("for" | "within"), time, "since", name] => {
            Some(format!("{} since {name} {keyword} {time}", rest.join(" ")))
        }
        ["never", rest @ .., "for", time] => Some(format!("not {} for {time}", rest.join(" "))),
        _ => None,
    }
}

/// Puts spaces around the first operator that touches its operands, as in `s1>=2`.
fn with_spaces(condition: &[&str]) -> Option<String> {
    condition.iter().enumerate().find_map(|(index, word)| {
        if is_operator(word) || word.contains("->") {
            return None;
        }
        let operator = ["<=", ">=", "<", ">"].into_iter().find(|operator| word.contains(operator))?;
        let (left, right) = word.split_once(operator)?;
        let mut words = [&condition[..index], &[left, operator, right], &condition[index + 1..]].concat();
        words.retain(|word| !word.is_empty());
        Some(words.join(" "))
    })
}

fn joined(start: &str, rest: &[&str]) -> String {
    [&[start], rest].concat().join(" ")
}
