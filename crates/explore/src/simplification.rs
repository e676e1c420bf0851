//! Proposes simpler forms of the lines of a script. The [shrinker](crate::shrink) tries them.
//!
//! Proposals remove text or reduce a number, so that shortening ends. There are two exceptions: [`with_leader`] adds
//! lines, and `verify all` is expanded once.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::Span;

/// The numbers that are tried in place of greater ones, the simplest first.
const SIMPLE: [u64; 4] = [1, 2, 3, 10];
/// The times that are tried in place of longer ones, in milliseconds.
const SIMPLE_TIMES: [u64; 6] = [1, 2, 10, 100, 500, 1_000];
/// Words that a command has only if they matter.
const OPTIONS: [&str; 3] = ["reads=index", "prevote=off", "before"];
/// The commands that decide when messages arrive.
const PACING: [&str; 4] = ["delay", "hold", "deliver", "release"];
/// How many faults of a program's schedule are tried alone.
const MOST_SINGLE_FAULTS: usize = 8;

/// Returns what may take the place of a line, the simplest first.
pub fn simpler_lines(line: &str) -> Vec<Vec<String>> {
    let words: Vec<_> = line.split(' ').collect();
    let mut lines: Vec<String> = match words[..] {
        // An operation that is awaited, and one without a condition.
        ["async", name, "=", "cas", client, key, _, to] => {
            vec![words[3..].join(" "), format!("async {name} = put {client} {key} {to}")]
        }
        ["async", _, "=", ..] => vec![words[3..].join(" ")],
        ["cas", client, key, _, to] => vec![format!("put {client} {key} {to}")],
        ["crash", server, "when" | "after", ..] => vec![format!("crash {server}")],
        ["duplicate", .., "after", _] => vec![words[..words.len() - 2].join(" ")],
        _ => Vec::new(),
    };
    for (at, word) in words.iter().enumerate() {
        let with = |new: Option<String>| {
            let mut words = words.clone();
            words.splice(at..=at, new.as_deref());
            words.join(" ")
        };
        let is_optional = OPTIONS.contains(word) || words[0] == "workload" && word.starts_with("clients=");
        lines.extend(is_optional.then(|| with(None)));
        lines.extend(simpler_words(word).into_iter().map(Some).map(with));
    }
    // `verify all` also lifts faults and lets time pass. A script that needs no more than that should say so.
    let unjudged = ["network reset", "restart all", "wait 1s"].map(str::to_owned).to_vec();
    lines.into_iter().map(|line| vec![line]).chain((line == "verify all").then_some(unjudged)).collect()
}

/// Returns smaller numbers, as in `300ms` and `servers=5`, and fewer nodes, as in `s1,s2`.
fn simpler_words(word: &str) -> Vec<String> {
    if let Ok(time) = word.parse::<Span>() {
        let times = SIMPLE_TIMES.into_iter().map(Span::milliseconds);
        return times.take_while(|simple| *simple < time).map(|simple| simple.to_string()).collect();
    }
    if let Some((key, number)) = word.split_once('=').and_then(|(key, number)| Some((key, number.parse::<u64>().ok()?)))
    {
        return SIMPLE
            .into_iter()
            .take_while(|simple| *simple < number)
            .map(|simple| format!("{key}={simple}"))
            .collect();
    }
    let nodes: Vec<_> = word.split(',').collect();
    let without =
        |left_out: &&str| nodes.iter().filter(|node| *node != left_out).copied().collect::<Vec<_>>().join(",");
    nodes.iter().filter(|_| nodes.len() > 1).map(without).collect()
}

/// Returns the lines that make each server lead. There are none if the first line starts no cluster.
fn nominations(lines: &[String]) -> Vec<[String; 2]> {
    let number = |line: &String| line.strip_prefix("cluster servers=")?.split(' ').next()?.parse::<u32>().ok();
    let servers = 1..=lines.first().and_then(number).unwrap_or_default();
    servers.map(|server| [format!("nominate s{server}"), "wait 10ms".to_owned()]).collect()
}

/// Returns the scripts in which a nomination takes the place of more than two of the first commands, the shortest first.
pub fn without_beginning(lines: &[String]) -> Vec<Vec<String>> {
    let nominations = nominations(lines);
    let with_rest = |rest: usize| nominations.iter().map(move |new| [&lines[..1], new, &lines[rest..]].concat());
    (4..lines.len()).rev().flat_map(with_rest).collect()
}

/// Returns the scripts without all lines of one command, or without all that set the pace of messages. Such lines often
/// need each other, and a wait may have to take their place.
pub fn without_commands(lines: &[String], kept: usize) -> Vec<Vec<String>> {
    let (head, rest) = lines.split_at(kept);
    let commands: BTreeSet<_> = rest.iter().map(|line| command_of(line)).collect();
    let groups = std::iter::once(PACING.to_vec()).chain(commands.into_iter().map(|command| vec![command]));
    let without = |group: Vec<&str>| {
        let others = rest.iter().filter(|line| !group.contains(&command_of(line)));
        let shorter: Vec<_> = head.iter().chain(others).cloned().collect();
        let mut with_wait = shorter.clone();
        with_wait.insert(shorter.len().saturating_sub(1).max(kept), "wait 10ms".to_owned());
        [shorter, with_wait]
    };
    groups.flat_map(without).filter(|shorter| shorter.len() < lines.len()).collect()
}

/// Returns schedules of one fault each for a program, made of the last faults of a longer one. Many mistakes need no
/// more, and such a script runs in a fraction of the time.
pub fn single_faults(faults: &[String]) -> Vec<Vec<String>> {
    const LIFTINGS: [&str; 6] = ["wait", "restart", "resume", "mend", "release", "deliver"];
    let mut seen = BTreeSet::new();
    let last = faults.iter().rev().filter(|line| !LIFTINGS.contains(&command_of(line)) && seen.insert(*line));
    let alone = |fault: &String| {
        let lasts = (command_of(fault) != "kill").then_some("wait 2s");
        ["wait 1s", fault].into_iter().chain(lasts).map(str::to_owned).collect::<Vec<_>>()
    };
    last.take(MOST_SINGLE_FAULTS).map(alone).filter(|single| single.len() < faults.len()).collect()
}

/// Returns the time of a `wait`.
pub fn time_of(line: &str) -> Option<Span> {
    line.strip_prefix("wait ")?.parse().ok()
}

/// Returns the first word of a line.
pub fn command_of(line: &str) -> &str {
    line.split(' ').next().unwrap_or_default()
}

/// Returns the scripts with one more nomination, which may make them fail with any seed.
pub fn with_leader(lines: &[String]) -> impl Iterator<Item = Vec<String>> {
    let nominations = nominations(lines);
    let places = [1, 2].into_iter().flat_map(|length| (1..lines.len()).map(move |at| (length, at)));
    places.flat_map(move |(length, at)| {
        nominations.iter().map(|new| [&lines[..at], &new[..length], &lines[at..]].concat()).collect::<Vec<_>>()
    })
}

/// Numbers operations and values, `o7` and `v7`, from 1 in the order in which they occur.
pub fn numbered_anew(lines: &[String]) -> Vec<String> {
    let mut numbers: BTreeMap<char, Vec<&str>> = BTreeMap::new();
    let mut renumbered = Vec::new();
    for line in lines {
        let words = line.split(' ').map(|word| match word.strip_prefix(['o', 'v']).map(str::parse::<u64>) {
            Some(Ok(_)) => {
                let letter = if word.starts_with('o') { 'o' } else { 'v' };
                let known = numbers.entry(letter).or_default();
                let index = known.iter().position(|known| *known == word).unwrap_or(known.len());
                known.extend((index == known.len()).then_some(word));
                format!("{letter}{}", index + 1)
            }
            _ => word.to_owned(),
        });
        renumbered.push(words.collect::<Vec<_>>().join(" "));
    }
    renumbered
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_numbers_and_nodes_are_taken_away() {
        let simpler = |line: &str| simpler_lines(line).concat();
        assert_eq!(simpler("cluster servers=2 prevote=off"), ["cluster servers=1 prevote=off", "cluster servers=2"]);
        assert_eq!(simpler("cut s1 -> s2,s3"), ["cut s1 -> s3", "cut s1 -> s2"]);
        assert_eq!(simpler("wait 4ms"), ["wait 1ms", "wait 2ms"]);
        assert_eq!(simpler("workload lin-kv rate=1 time=16s"), [""; 0], "the time follows the faults");
    }

    #[test]
    fn operations_and_values_are_numbered_from_one() {
        let lines = ["async o7 = put c1 x v7", "cas c2 x v7 v12", "async o13 = get c1 x"].map(str::to_owned);
        assert_eq!(numbered_anew(&lines), ["async o1 = put c1 x v1", "cas c2 x v1 v2", "async o2 = get c1 x"]);
    }
}
