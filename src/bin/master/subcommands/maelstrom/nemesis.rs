//! Writes the faults of `master maelstrom test --nemesis` as lines of a script.
//!
//! As in Jepsen's combined nemesis, partitions have one schedule, and kills and pauses share another. Each action
//! begins a fault or ends it, in turn. All faults end with the time for requests, so that the final reads reach all nodes.

use std::collections::BTreeSet;

use splitbrain_core::base::{Draw, NodeName, Rng};

use crate::arguments::{MaelstromArguments, NemesisFault};

/// A command with its time in milliseconds.
type Action = (u64, String);

/// Returns the lines of the faults, and the chosen faults that do not occur in them.
pub fn nemesis(arguments: &MaelstromArguments, seed: u64, servers: &[NodeName]) -> (String, Vec<NemesisFault>) {
    let chosen: BTreeSet<_> = arguments.nemesis.iter().copied().collect();
    let interval = arguments.nemesis_interval;
    let limit = arguments.time_limit * 1000;
    let schedule = |name| Schedule { rng: Rng::new(Draw::of(seed).named(name)), now: 0, interval, limit };
    let mut actions = Vec::new();
    let mut missing = chosen.clone();
    if chosen.contains(&NemesisFault::Partition) && servers.len() > 1 {
        actions = schedule("nemesis").partitions(servers);
        if !actions.is_empty() {
            missing.remove(&NemesisFault::Partition);
        }
    }
    let of_processes: Vec<_> = chosen.into_iter().filter(|fault| *fault != NemesisFault::Partition).collect();
    if !of_processes.is_empty() {
        let processes = schedule("process nemesis").process_faults(&of_processes, servers);
        missing.retain(|fault| !processes.begun.contains(fault));
        actions.extend(processes.actions);
    }
    (script_lines(actions), missing.into_iter().collect())
}

/// Returns the commands in the order of their times, with a `wait` between them where time passes.
fn script_lines(mut actions: Vec<Action>) -> String {
    actions.sort_by_key(|(at, _)| *at);
    let mut lines = String::new();
    let mut now = 0;
    for (at, command) in actions {
        if at > now {
            lines += &format!("wait {}ms\n", at - now);
        }
        lines += &format!("{command}\n");
        now = at;
    }
    lines
}

/// Random times, `interval` milliseconds apart on average, before `limit`. There is at least one.
struct Schedule {
    rng: Rng,
    now: u64,
    interval: u64,
    limit: u64,
}

impl Schedule {
    fn next_time(&mut self) -> Option<u64> {
        let is_first = self.now == 0;
        self.now += 1 + self.rng.below(2 * self.interval);
        // A test without its fault would be undecided.
        if is_first && self.now >= self.limit {
            self.now = 1 + self.rng.below(self.limit - 1);
        }
        if self.now < self.limit { Some(self.now) } else { None }
    }

    fn partitions(mut self, servers: &[NodeName]) -> Vec<Action> {
        let mut actions = Vec::new();
        while let Some(at) = self.next_time() {
            actions.push((at, self.partition(servers)));
            actions.push((self.next_time().unwrap_or(self.limit), "heal".to_owned()));
        }
        actions
    }

    /// Chooses a partition: one server alone, two halves, or overlapping majorities.
    fn partition(&mut self, servers: &[NodeName]) -> String {
        let mut order = self.shuffled(servers);
        let smaller = match self.rng.below(3) {
            0 => 1,
            1 => order.len() / 2,
            _ if order.len() > 2 => return "partition majorities-ring".to_owned(),
            _ => 1,
        };
        let (some, others) = order.split_at_mut(smaller.max(1));
        some.sort_unstable();
        others.sort_unstable();
        format!("partition {} | {}", names(&*some, " "), names(&*others, " "))
    }

    fn process_faults(mut self, faults: &[NemesisFault], servers: &[NodeName]) -> Processes {
        let mut processes = Processes::default();
        while let Some(at) = self.next_time() {
            let fault = faults[self.rng.index(faults.len())];
            if !processes.end(fault, at) {
                processes.begin(fault, at, self.targets(servers));
            }
        }
        for fault in faults {
            processes.end(*fault, self.limit);
        }
        processes
    }

    /// Chooses the servers of a fault, at least one: any number, one, less than a third, a minority, a majority, or all.
    fn targets(&mut self, servers: &[NodeName]) -> BTreeSet<NodeName> {
        let all = servers.len();
        let counts = [1 + self.rng.index(all), 1, (all - 1) / 3, all / 2, all / 2 + 1, all];
        let count = counts[self.rng.index(counts.len())];
        self.shuffled(servers).into_iter().take(count.max(1)).collect()
    }

    fn shuffled(&mut self, servers: &[NodeName]) -> Vec<NodeName> {
        let mut order = servers.to_vec();
        // A Fisher-Yates shuffle: every order is equally likely.
        for index in (1..order.len()).rev() {
            order.swap(index, self.rng.index(index + 1));
        }
        order
    }
}

/// The kills and pauses so far. No server is both dead and paused.
#[derive(Default)]
struct Processes {
    dead: BTreeSet<NodeName>,
    paused: BTreeSet<NodeName>,
    begun: BTreeSet<NemesisFault>,
    actions: Vec<Action>,
}

impl Processes {
    /// Kills or pauses those of the targets that are alive.
    fn begin(&mut self, fault: NemesisFault, at: u64, targets: BTreeSet<NodeName>) {
        let alive: BTreeSet<_> = targets.into_iter().filter(|server| !self.dead.contains(server)).collect();
        if alive.is_empty() {
            return;
        }
        self.begun.insert(fault);
        self.actions.push((at, format!("{} {}", fault.name(), names(&alive, ","))));
        if fault == NemesisFault::Kill {
            self.paused.retain(|server| !alive.contains(server));
            self.dead = alive;
        } else {
            self.paused = alive;
        }
    }

    /// Restarts or resumes all servers that have this fault. Returns whether there were any.
    fn end(&mut self, fault: NemesisFault, at: u64) -> bool {
        let (command, servers) =
            if fault == NemesisFault::Kill { ("restart", &mut self.dead) } else { ("resume", &mut self.paused) };
        let servers = std::mem::take(servers);
        if servers.is_empty() {
            return false;
        }
        self.actions.push((at, format!("{command} {}", names(&servers, ","))));
        true
    }
}

fn names<'n>(servers: impl IntoIterator<Item = &'n NodeName>, separator: &str) -> String {
    servers.into_iter().map(ToString::to_string).collect::<Vec<_>>().join(separator)
}
