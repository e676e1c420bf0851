//! Changes to a script that should not matter: none hides a subject's bug, or makes its correct twin wrong.

use std::ops::Range;

use regex::Regex;
use splitbrain_core::base::Rng;

use super::subcommands::Subcommand;
use super::subjects::{FAULT_PERIOD, Program, Subject};

pub struct Change {
    pub name: &'static str,
    /// How rare the change is.
    pub one_in: u64,
    pub apply: fn(&mut Script, &mut Rng),
}

/// The changes, in the order in which they are applied: those of the run come before those of the notation.
pub const CHANGES: &[Change] = &[
    Change { name: "delay", one_in: 3, apply: add_delay },
    Change { name: "harmless link fault", one_in: 8, apply: add_harmless_link_fault },
    Change { name: "drift", one_in: 4, apply: add_drift },
    Change { name: "healed fault", one_in: 3, apply: add_healed_fault },
    Change { name: "unrelated node", one_in: 3, apply: add_unrelated_node },
    Change { name: "services", one_in: 4, apply: use_services },
    Change { name: "seed", one_in: 2, apply: set_seed },
    Change { name: "repeat", one_in: 4, apply: use_repeat },
    Change { name: "param", one_in: 4, apply: use_parameter },
    Change { name: "include", one_in: 4, apply: use_include },
    Change { name: "YAML", one_in: 4, apply: |script, _| script.is_yaml = true },
];

/// The path of the included file, from the directory of the script.
pub const INCLUDED_FILE: &str = "../included.txt";

/// A script in parts, between which lines can be added. An element of a part is one line, or a whole block.
pub struct Script {
    subject: &'static Subject,
    subcommand: Subcommand,
    settings: Vec<String>,
    /// The lines up to `cluster`.
    setup: Vec<String>,
    /// The lines up to the period of faults, that period, and the lines after it.
    before: Vec<String>,
    period: Vec<String>,
    after: Vec<String>,
    pub included: Option<String>,
    pub is_yaml: bool,
}

impl Script {
    pub fn of(subject: &'static Subject, subcommand: Subcommand) -> Self {
        let lines = &subject.lines;
        let cluster = lines.iter().position(|line| line.starts_with("cluster ")).expect("a cluster");
        let period = lines.iter().position(|line| line == FAULT_PERIOD).expect("a period");
        let faults = match subcommand {
            Subcommand::Explore { .. } => FAULT_PERIOD,
            Subcommand::Crashes { .. } if !lines.iter().any(|line| line == "crash s1") => {
                "crash s1\nrestart s1\nwait 2s"
            }
            _ => "wait 2s",
        };
        Self {
            subject,
            subcommand,
            settings: Vec::new(),
            setup: lines[..=cluster].to_vec(),
            before: lines[cluster + 1..period].to_vec(),
            period: vec![faults.to_owned()],
            after: lines[period + 1..].to_vec(),
            included: None,
            is_yaml: false,
        }
    }

    pub fn text(&self) -> String {
        let parts = [&self.settings, &self.setup, &self.before, &self.period, &self.after];
        parts.into_iter().flatten().flat_map(|line| [line.as_str(), "\n"]).collect()
    }

    fn lines_mut(&mut self) -> impl Iterator<Item = &mut String> {
        [&mut self.setup, &mut self.before, &mut self.period, &mut self.after].into_iter().flatten()
    }

    /// Adds a fault that is never healed.
    fn add_lasting(&mut self, line: String, rng: &mut Rng) {
        let verify = self.after.iter().position(|line| line.starts_with("verify "));
        match (rng.below(3), verify) {
            (0, Some(index)) => self.after.insert(index, line),
            (1, _) => self.after.insert(0, line),
            _ => self.before.insert(0, line),
        }
        // A fault that hits nothing causes a warning, which would hide a false pass.
        self.after.push("wait 1s".to_owned());
    }

    /// Returns a part of the script that is not empty, and some consecutive elements of it.
    fn choose_range(&mut self, rng: &mut Rng) -> (&mut Vec<String>, Range<usize>) {
        let mut parts = vec![&mut self.setup, &mut self.before, &mut self.period, &mut self.after];
        parts.retain(|part| !part.is_empty());
        // The check is usually in the last part.
        let index = if rng.one_in(2) { parts.len() - 1 } else { rng.index(parts.len()) };
        let part = parts.swap_remove(index);
        let start = rng.index(part.len());
        let end = start + 1 + rng.index(part.len() - start);
        (part, start..end)
    }
}

fn add_delay(script: &mut Script, rng: &mut Rng) {
    let links = rng.one_of(&["* *", "* *", "s1 s2", "s1 -> s2", "s2 -> *"]);
    let delay = rng.one_of(&["2ms", "5ms", "10ms", "4ms jitter 2ms"]);
    script.add_lasting(format!("delay {links} {delay}"), rng);
}

fn add_harmless_link_fault(script: &mut Script, rng: &mut Rng) {
    let fault = rng.one_of(&["rate * * 100mbit", "rate s1 s2 10mbit", "duplicate s1 s2 100%"]);
    script.add_lasting(fault.to_owned(), rng);
}

fn add_drift(script: &mut Script, rng: &mut Rng) {
    let server = rng.one_of(&["s1", "s2"]);
    let change = rng.one_of(&["rate 1.001", "rate 1.02", "rate 0.99", "jump +20ms", "jump -1ms"]);
    // A clock cannot go back at time 0.
    script.add_lasting(format!("wait 1ms\nclock {server} {change}"), rng);
}

fn add_healed_fault(script: &mut Script, rng: &mut Rng) {
    let mut faults = vec![("kill s1", "restart s1"), ("kill s2", "restart s2")];
    // Idle gossip servers do nothing, so these faults would only cause a warning.
    if !script.setup.iter().any(|line| line.contains("protocol=gossip")) {
        faults.extend([
            ("cut s1 s2", "mend s1 s2"),
            ("isolate s2", "heal"),
            ("loss s1 s2 100%", "heal"),
            ("hold s1 s2", "release s1 s2"),
            ("delay s1 s2 50ms", "network reset"),
            ("pause s2", "resume s2"),
            ("clock s1 rate 2", "clock s1 rate 1"),
        ]);
    }
    // `master crashes` would take this crash for its own.
    if !matches!(script.subcommand, Subcommand::Crashes { .. }) {
        faults.push(("crash s2", "restart s2"));
    }
    let (fault, remedy) = rng.one_of(&faults);
    script.period.insert(0, format!("{fault}\nwait 1s\n{remedy}"));
}

/// Adds a node that has no part in the bug, and perhaps a fault of that node.
fn add_unrelated_node(script: &mut Script, rng: &mut Rng) {
    let has_two_servers = script.setup.iter().any(|line| line.contains("servers=2"));
    match script.subject.program {
        Program::Console => {
            script.setup.push("run \"sleep infinity\" network=ip\ncluster servers=1 service=idle".to_owned());
            if rng.one_in(2) {
                script.add_lasting("kill idle".to_owned(), rng);
            }
        }
        Program::Lockstep | Program::Maelstrom if has_two_servers && !rng.one_in(5) => add_third_server(script, rng),
        Program::Lockstep | Program::Maelstrom | Program::Planted { .. } => {
            script.setup.push("joinClient c9 s1".to_owned());
        }
    }
}

fn add_third_server(script: &mut Script, rng: &mut Rng) {
    for line in &mut script.setup {
        *line = line.replace("servers=2", "servers=3");
    }
    let tolerates_outage = ["verify ", "workload "].iter().any(|name| script.subject.check.starts_with(name));
    match rng.below(8) {
        0 => script.add_lasting("clock s3 rate 1.5".to_owned(), rng),
        1 => script.add_lasting("delay s1 s3 20ms".to_owned(), rng),
        2 => script.period.insert(0, "kill s3\ndisk s3 wipe\nrestart s3".to_owned()),
        3 => script.period.insert(0, "disk s3 lie\nkill s3\nrestart s3\ncrash s3\ndisk s3 heal\nrestart s3".to_owned()),
        4 if tolerates_outage => script.add_lasting("isolate s3".to_owned(), rng),
        5 if tolerates_outage => script.add_lasting("loss s3 * 100%".to_owned(), rng),
        6 if tolerates_outage => script.after.insert(0, "kill s3".to_owned()),
        _ => {}
    }
}

/// Makes the servers a named service. Programs without sockets cannot be one, and lose Maelstrom's services instead.
fn use_services(script: &mut Script, _rng: &mut Rng) {
    if script.subject.program != Program::Console {
        script.before.insert(0, "services none".to_owned());
        return;
    }
    let server = Regex::new(r"\bs([12])\b").unwrap();
    for line in script.lines_mut() {
        *line = server.replace_all(line, "db$1").into_owned();
        if line.starts_with("cluster ") {
            line.push_str(" service=db");
        }
    }
}

fn set_seed(script: &mut Script, rng: &mut Rng) {
    script.settings.push(format!("seed {}", 2 + rng.below(1000)));
}

/// Runs the check twice, or some lines once.
fn use_repeat(script: &mut Script, rng: &mut Rng) {
    let is_repeatable = |line: &&mut String| line.starts_with("verify ") || line.starts_with("expect ");
    if let Some(check) = script.after.iter_mut().find(is_repeatable)
        && rng.one_in(2)
    {
        *check = format!("repeat 2\n{check}\nend");
        return;
    }
    let (part, range) = script.choose_range(rng);
    let block = format!("repeat 1 as round\n{}\nend", part[range.clone()].join("\n"));
    part.splice(range, [block]);
}

/// Replaces one number or duration by a parameter.
fn use_parameter(script: &mut Script, rng: &mut Rng) {
    let number = Regex::new(r"(?m)([ =])([0-9]+m?s?)( |$)").unwrap();
    let mut lines: Vec<_> = script.lines_mut().filter(|line| number.is_match(line)).collect();
    let line = lines.swap_remove(rng.index(lines.len()));
    let value = number.captures(line).unwrap()[2].to_owned();
    *line = number.replace(line, "$1$$amount$3").into_owned();
    script.settings.insert(0, format!("param amount = {value}"));
}

fn use_include(script: &mut Script, rng: &mut Rng) {
    let (part, range) = script.choose_range(rng);
    let moved: Vec<_> = part.splice(range, [format!("include {INCLUDED_FILE}")]).collect();
    script.included = Some(moved.join("\n") + "\n");
}
