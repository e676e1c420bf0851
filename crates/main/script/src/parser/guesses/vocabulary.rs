//! Maps the words of courses, shells and Jepsen to our commands, and names a substitute for what has no command.

use splitbrain_core::base::NodeName;

use crate::names::names_nodes;

/// Other words for a command, and the lines that they may mean. `@` stands for the arguments.
const VERBS: &[(&[&str], &[&str])] = &[
    (&["set", "write"], &["put @", "put c1 @"]),
    (&["read"], &["get @", "get c1 @"]),
    (&["recover", "revive", "restartServer"], &["restart @"]),
    (&["shutdown", "fail", "terminate"], &["kill @"]),
    (&["removeServer"], &["remove @"]),
    (&["addServer", "join"], &["joinServer @"]),
    (&["client", "addClient"], &["joinClient @", "joinClient @ s1"]),
    (&["freeze", "suspend", "hang"], &["pause @"]),
    (&["unfreeze", "unpause", "thaw", "wake"], &["resume @"]),
    (&["disconnect", "block", "unplug"], &["isolate @", "cut @"]),
    (&["unblock", "uncut", "rejoin", "unisolate"], &["connect @", "mend @"]),
    (&["unpartition", "repair"], &["heal"]),
    (&["split", "netsplit"], &["partition @"]),
    (&["partition-halves", "partition-random-halves"], &["partition halves"]),
    (&["partition-random-node"], &["partition one"]),
    (&["partition-majorities-ring"], &["partition majorities-ring"]),
    (&["latency", "lag", "slow"], &["delay @"]),
    (&["wipe", "erase"], &["disk @ wipe"]),
    (&["corrupt", "bitflip"], &["disk @ flip 0"]),
    (&["elect", "campaign", "promote", "timeout"], &["nominate @"]),
    (&["stepdown"], &["nominate follower"]),
    (&["advance", "tick"], &["wait @"]),
    (&["settle", "sync", "converge", "quiesce"], &["stabilize @"]),
    (&["show", "dump", "inspect"], &["printStore @"]),
    (&["status", "state"], &["printRole @", "printRole all"]),
    (&["leader", "getLeader"], &["printLeader @"]),
    (&["checker"], &["verify @"]),
    (&["eventually"], &["expect @ within 10s"]),
    (&["always", "invariant"], &["expect @ for 10s"]),
    (&["never"], &["expect not @ for 10s"]),
    (&["on"], &["when @"]),
];

/// Unknown commands, each with the beginning of a sentence and the example that ends it.
const SUBSTITUTES: &[(&[&str], &str, &str)] = &[
    (
        &["append", "incr", "increment", "decr"],
        "clients have only `put`, `get` and `cas`; to change a value atomically, write",
        "cas c1 x 1 2",
    ),
    (
        &["txn", "transaction", "begin", "commit"],
        "clients have no transactions; to change one key atomically, write",
        "cas c1 x 1 2",
    ),
    (
        &["time", "measure"],
        "remove this word, and run `master -v SCRIPT` to see times; to limit the time of a read, write",
        "expect get c1 x == 1 within 50ms",
    ),
    (
        &["stats", "metrics", "printStats", "printMetrics"],
        "to print the number of messages so far, write",
        "verify messages",
    ),
    (
        &["echo", "say", "printf", "history", "trace"],
        "`master -v SCRIPT` prints each command with its result; to label a step, write a comment, or capture the state with",
        "snapshot after-crash",
    ),
    (
        &["printMessages", "printTrace", "printHistory"],
        "`master show SCRIPT` draws all messages; to print those in flight, write",
        "printNetwork",
    ),
    (&["scan", "keys", "list", "show", "dump"], "to print all keys of a server, write", "printStore s1"),
    (&["skew", "drift", "bump", "strobe"], "to change a clock, write a line such as", "clock s1 jump +5s"),
    (&["latency", "lag", "slow"], "to slow down messages, write a line such as", "delay s1 * 50ms"),
    (&["flaky", "lossy"], "to lose messages at random, write a line such as", "loss * * 10%"),
    (&["reboot", "bounce"], "`crash` the server first, and then write a line such as", "restart s1"),
    (&["advance", "tick"], "to let time pass, write", "wait 1s"),
    (&["after"], "lines run in order; to delay a command, put before it a line such as", "wait 2s"),
    (
        &["if", "while", "until"],
        "scripts do not branch; to wait for a condition, write a line such as",
        "expect leader count == 1 within 10s",
    ),
    (&["generator", "generate", "bench"], "to send random requests, write", "workload lin-kv"),
    (&["servers", "clients"], "to start nodes, write", "cluster servers=3 clients=1"),
];

/// Returns the lines that these words may mean. Those that are not valid are never shown.
pub(super) fn rephrased(words: &[&str]) -> Vec<String> {
    let [name, arguments @ ..] = words else { return Vec::new() };
    let forms = VERBS.iter().filter(|(names, _)| names.contains(name)).flat_map(|(_, forms)| *forms);
    let mut lines: Vec<_> = forms.map(|form| form.replace('@', &arguments.join(" ")).trim_end().to_owned()).collect();
    if let Some(line) = command(words) {
        lines.push(line);
    }
    if *name == "expect" {
        let end = arguments.iter().position(|word| ["within", "for"].contains(word)).unwrap_or(arguments.len());
        let (guess, time) = arguments.split_at(end);
        if let Some(meant) = condition(guess) {
            lines.push([&["expect", meant.as_str()], time].concat().join(" "));
        }
    }
    lines
}

fn command(words: &[&str]) -> Option<String> {
    let replaced = |guesses: &[&str], meant| {
        let line: Vec<_> = words.iter().map(|word| if guesses.contains(word) { meant } else { *word }).collect();
        (line != words).then(|| line.join(" "))
    };
    Some(match words {
        ["partition", from, "->", to] => format!("cut {from} -> {to}"),
        ["partition", "random"] | ["nemesis", "partition"] => "partition halves".to_owned(),
        ["partition", ..] => replaced(&["from", "/", "vs", "||"], "|")?,
        ["heal", "all" | "network" | "partition"] => "heal".to_owned(),
        ["heal" | "reconnect", server] if server.starts_with('s') => format!("connect {server}"),
        ["heal", one, other] => format!("mend {one} {other}"),
        ["skew" | "bump" | "clock", nodes, offset] if offset.starts_with(['+', '-']) => {
            format!("clock {nodes} jump {offset}")
        }
        ["skew" | "bump", nodes, offset] => format!("clock {nodes} jump +{offset}"),
        ["drift", nodes, factor] => format!("clock {nodes} rate {factor}"),
        [name @ ("delay" | "loss" | "duplicate"), amount] => format!("{name} * * {amount}"),
        [name @ ("delay" | "loss" | "duplicate"), node, amount] => format!("{name} {node} * {amount}"),
        ["run", time] | ["run", "for", time] => format!("wait {time}"),
        ["wait" | "sleep", number, "second" | "seconds" | "sec"] => format!("wait {number}s"),
        ["wait" | "await", "leader" | "election"] => "expect leader count == 1 within 10s".to_owned(),
        ["kill", "-9", servers] => format!("kill {servers}"),
        [name @ ("kill" | "crash" | "restart"), "server" | "node", number] => format!("{name} s{number}"),
        ["kill" | "crash" | "pause" | "isolate", _] => replaced(&["primary", "master"], "leader")?,
        ["get", client, key, "==", value] => format!("expect get {client} {key} == {value}"),
        ["cas", client, key, from, "->", to] => format!("cas {client} {key} {from} {to}"),
        ["!", "expect", condition @ .., "within", time] => format!("expect not {} for {time}", condition.join(" ")),
        ["when", ..] => replaced(&["crashes:", "fails:", "exits:"], "dies:")?,
        _ => return None,
    })
}

fn condition(words: &[&str]) -> Option<String> {
    Some(match words {
        [servers, "alive" | "up"] | [servers, "is", "alive" | "up"] => format!("alive {servers}"),
        ["dead" | "down", servers] | [servers, "dead" | "down"] | [servers, "is", "dead" | "down"] => {
            format!("not alive {servers}")
        }
        ["no", "leader"] => "leader count == 0".to_owned(),
        ["one" | "single", "leader"] | ["leader", "exists" | "elected"] => "leader count == 1".to_owned(),
        ["chain", one, "==", "chain", other] => format!("chains equal {one},{other}"),
        ["store", one, "==", "store", other] => format!("stores equal {one},{other}"),
        [servers, "is", role @ ("follower" | "candidate" | "learner")] => format!("role {servers} == {role}"),
        ["get", client, key, "is" | "equals", value] => format!("get {client} {key} == {value}"),
        ["get", key, "==", value] if !names_nodes(key) => format!("get c1 {key} == {value}"),
        // A longer word may be a misspelled condition.
        [key, "==", value] if key.len() == 1 => format!("get c1 {key} == {value}"),
        _ => return None,
    })
}

/// Returns the beginning of a sentence and an example, for something that scripts do in another way.
pub(super) fn example_for(words: &[&str]) -> Option<(&'static str, &'static str)> {
    match words {
        ["let", _, "=", "term" | "ballot", _, ..] => Some((
            "`let` names only servers; remove it, and compare the term with a number, as in",
            "expect term leader == 1",
        )),
        ["let", _, "=", "get", _, ..] => {
            Some(("`let` names only servers; remove it, and compare the value directly, as in", "expect get c1 x == 1"))
        }
        ["put" | "cas", .., "within", _] | ["expect" | "must", "put" | "cas", .., "within", _] => Some((
            "to limit the time of a write, start it with `async w = put …`, and then write",
            "expect answered w within 1s",
        )),
        ["expect", "logs", "equal" | "match", ..] | ["expect", "log", _, "==", "log", ..] => Some((
            "logs cannot be compared with each other; to compare only their committed blocks, write",
            "expect chains equal",
        )),
        ["expect", "log", _, "length", ..] => {
            Some(("to count only the committed blocks of a log, write a line such as", "expect chain s1 length == 3"))
        }
        ["crash", client] if client.parse::<NodeName>().is_ok_and(|node| !node.is_server()) => {
            Some(("clients do not crash; to cut one off from all servers, write a line such as", "isolate c1"))
        }
        ["crash" | "kill", _, "after" | "in", time] if time.ends_with('s') => example_for(&["after"]),
        [name, ..] => {
            let (_, purpose, example) = SUBSTITUTES.iter().find(|(names, ..)| names.contains(name))?;
            Some((purpose, example))
        }
        [] => None,
    }
}
