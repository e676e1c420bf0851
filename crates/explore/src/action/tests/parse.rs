//! Lets tests write actions as lines. It knows only the spelling that `Display` produces.

use std::str::FromStr;

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::fault::{ClockFault, DiskFault};
use splitbrain_protocols::Protocol;

use crate::action::{
    Action, CheckAction, ClientAction, ClusterSetup, CrashTrigger, KeyOperation, KeyRequest, LinkAction, SelectedLinks,
    SelectedMessages, SelectedNodes, SelectedServers, ServerAction, SetupAction, WorkloadSetup,
};
use crate::switches::ScheduleCheck;

impl Action {
    /// Returns the action that is displayed as this line.
    pub fn parse(line: &str) -> Self {
        let words: Vec<_> = line.split(' ').collect();
        // The functions below ignore some words. The comparison rejects a line in which those differ.
        action(&words)
            .filter(|action| action.to_string() == line)
            .unwrap_or_else(|| panic!("`{line}` is not an action"))
    }

    /// Returns the action of each line of a script.
    pub fn parse_script(script: &str) -> Vec<Self> {
        script.lines().map(Self::parse).collect()
    }
}

fn action(words: &[&str]) -> Option<Action> {
    if let ["wait", time] = words {
        return time.parse().ok().map(Action::Wait);
    }
    setup(words)
        .map(Action::Setup)
        .or_else(|| client(words).map(Action::Client))
        .or_else(|| link(words).map(Action::Link))
        .or_else(|| server(words).map(Action::Server))
        .or_else(|| check(words).map(Action::Check))
}

fn setup(words: &[&str]) -> Option<SetupAction> {
    Some(match *words {
        ["seed", seed] => SetupAction::Seed(seed.parse().ok()?),
        ["nodes", count] => SetupAction::Nodes(count.parse().ok()?),
        ["cluster", ..] => SetupAction::Cluster(ClusterSetup {
            servers: option(words, "servers=")?,
            clients: option(words, "clients="),
            protocol: option::<String>(words, "protocol=").and_then(|name| Some(Protocol::named(&name)?.name)),
            reads_by_index: words.contains(&"reads=index"),
            lacks_prevotes: words.contains(&"prevote=off"),
        }),
        ["workload", name, ..] => SetupAction::Workload(WorkloadSetup {
            name: name.to_owned(),
            rate: option(words, "rate=")?,
            time: option(words, "time=")?,
            clients: option(words, "clients="),
        }),
        _ => return None,
    })
}

fn option<T: FromStr>(words: &[&str], prefix: &str) -> Option<T> {
    words.iter().find_map(|word| word.strip_prefix(prefix))?.parse().ok()
}

fn client(words: &[&str]) -> Option<ClientAction> {
    Some(match *words {
        ["async", name, "=", ref rest @ ..] => {
            ClientAction::Async { number: name.strip_prefix('o')?.parse().ok()?, operation: operation(rest)? }
        }
        ["joinClient", client, server] => {
            ClientAction::Join { client: client.parse().ok()?, server: server.parse().ok()? }
        }
        ["createConnection", client, server] => {
            ClientAction::Connect { client: client.parse().ok()?, server: server.parse().ok()? }
        }
        _ => ClientAction::Call(operation(words)?),
    })
}

fn operation(words: &[&str]) -> Option<KeyOperation> {
    let value = |word: &str| word.strip_prefix('v')?.parse::<u64>().ok();
    let (client, key, request) = match *words {
        ["get", client, key] => (client, key, KeyRequest::Get),
        ["put", client, key, to] => (client, key, KeyRequest::Put(value(to)?)),
        ["cas", client, key, from, to] => (client, key, KeyRequest::Cas { from: value(from)?, to: value(to)? }),
        _ => return None,
    };
    Some(KeyOperation { client: client.parse().ok()?, key: key.parse().ok()?, request })
}

fn link(words: &[&str]) -> Option<LinkAction> {
    let percent = |word: &str| word.strip_suffix('%')?.parse::<u8>().ok();
    Some(match *words {
        ["cut", ref rest @ ..] => LinkAction::Cut(links(rest)?),
        ["mend", ref rest @ ..] => LinkAction::Mend(links(rest)?),
        ["drop", "next", "1", ref rest @ ..] => LinkAction::DropNext(messages(rest)?),
        ["drop", ref rest @ ..] => LinkAction::Drop(messages(rest)?),
        ["hold", "next", "1", ref rest @ ..] => LinkAction::HoldNext(messages(rest)?),
        ["hold", ref rest @ ..] => LinkAction::Hold(messages(rest)?),
        ["deliver", "next", count, ref rest @ ..] => {
            LinkAction::DeliverNext { count: count.parse().ok()?, messages: messages(rest)? }
        }
        ["deliver", ref rest @ ..] => LinkAction::Deliver(messages(rest)?),
        ["release", ref rest @ ..] => LinkAction::Release(messages(rest)?),
        ["duplicate", "next", "1", ref rest @ .., "100%"] | ["duplicate", "next", "1", ref rest @ .., "100%", _, _] => {
            LinkAction::DuplicateNext { messages: messages(rest)?, lag: lag(words) }
        }
        ["duplicate", "*", "*", share, ..] => LinkAction::Duplicate { percent: percent(share)?, lag: lag(words) },
        ["loss", "*", "*", share] => LinkAction::Loss { percent: percent(share)? },
        ["delay", from, "*", delay, ref rest @ ..] => LinkAction::Delay {
            nodes: nodes(from)?,
            delay: delay.parse().ok()?,
            jitter: if let ["jitter", jitter, ..] = rest { jitter.parse().ok() } else { None },
        },
        ["reset", one, other] => LinkAction::ResetConnections(links(&[one, other])?),
        ["network", "reset"] => LinkAction::Reset,
        _ => return None,
    })
}

fn lag(words: &[&str]) -> Option<Span> {
    if let [.., "after", lag] = words { lag.parse().ok() } else { None }
}

fn messages(words: &[&str]) -> Option<SelectedMessages> {
    links(words).map(SelectedMessages::from).or_else(|| {
        let (kind, rest) = words.split_first()?;
        Some(SelectedMessages { kind: Some((*kind).into()), links: links(rest)? })
    })
}

fn links(words: &[&str]) -> Option<SelectedLinks> {
    match *words {
        [from, "->", to] => Some(SelectedLinks::one_way(nodes(from)?, nodes(to)?)),
        [from, to] => Some(SelectedLinks::both_ways(nodes(from)?, nodes(to)?)),
        _ => None,
    }
}

fn nodes(word: &str) -> Option<SelectedNodes> {
    if word == "*" { Some(SelectedNodes::Any) } else { node_list(word).map(SelectedNodes::Only) }
}

fn node_list(word: &str) -> Option<Vec<NodeName>> {
    word.split(',').map(|name| name.parse().ok()).collect()
}

fn server(words: &[&str]) -> Option<ServerAction> {
    let [command, target, ref rest @ ..] = *words else { return None };
    let servers =
        || if target == "all" { Some(SelectedServers::All) } else { node_list(target).map(SelectedServers::Only) };
    let node = || target.parse::<NodeName>().ok();
    Some(match (command, rest) {
        ("crash", []) => ServerAction::Crash(servers()?),
        ("crash", ["off"]) => ServerAction::CancelCrash(servers()?),
        ("crash", trigger) => ServerAction::CrashAt(node()?, crash_trigger(trigger)?),
        ("kill", []) => ServerAction::Kill(servers()?),
        ("restart", []) => ServerAction::Restart(servers()?),
        ("restart", ["wait=none"]) => ServerAction::RestartWithoutWait(servers()?),
        ("pause", []) => ServerAction::Pause(servers()?),
        ("resume", []) => ServerAction::Resume(servers()?),
        ("nominate", []) => ServerAction::Nominate(node()?),
        ("clock", ["jump", offset]) => ServerAction::Clock(node()?, ClockFault::Jump { offset: offset.parse().ok()? }),
        ("clock", ["rate", rate]) => ServerAction::Clock(node()?, ClockFault::Rate { rate: rate.parse().ok()? }),
        ("disk", fault) => ServerAction::Disk(servers()?, disk_fault(fault)?),
        _ => return None,
    })
}

fn crash_trigger(words: &[&str]) -> Option<CrashTrigger> {
    Some(match *words {
        ["after", "1", "output"] => CrashTrigger::AfterFirstOutput,
        ["after", count, "outputs"] => CrashTrigger::AfterOutputs(count.parse().ok()?),
        ["after", count, "calls"] => CrashTrigger::AfterCalls(count.parse().ok()?),
        ["when", "sends", kind, "to", to, ref rest @ ..] => {
            CrashTrigger::Sends { kind: kind.into(), to: nodes(to)?, is_before: rest == ["before"] }
        }
        _ => return None,
    })
}

fn disk_fault(words: &[&str]) -> Option<DiskFault> {
    Some(match *words {
        ["torn"] => DiskFault::Torn,
        ["full"] => DiskFault::Full,
        ["slow", by] => DiskFault::Slow { by: by.parse().ok()? },
        ["wipe"] => DiskFault::Wipe,
        ["heal"] => DiskFault::Heal,
        _ => return None,
    })
}

fn check(words: &[&str]) -> Option<CheckAction> {
    match *words {
        ["verify", "all"] => Some(CheckAction::VerifyAll),
        ["verify", name] => {
            ScheduleCheck::ALL.iter().copied().find(|check| check.name() == name).map(CheckAction::Verify)
        }
        ["stabilize"] => Some(CheckAction::Stabilize),
        _ => None,
    }
}
