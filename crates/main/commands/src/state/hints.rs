//! Tells the user about bugs in a program that no check names, such as an exception in a thread.
//!
//! Each hint is reported once: below the next finding, or else as a gap. That is not an event, so
//! the transcript and the trace of a run that passes do not depend on hints.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{NodeName, counted, listed, without_values};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wire::printed::on_one_line;
use splitbrain_core::wire::program_disk::DiskLoss;
use splitbrain_core::wire::supervisor::{PausedThread, SpinLoop};

use splitbrain_orchestrator::{CrashLosses, SimulatedCluster};

/// The most different exceptions that are reported in a run.
const MAX_EXCEPTIONS: usize = 3;
/// The most failures for which hints are searched. Each search reads the logs of all servers.
const MAX_SCANS: usize = 10;
/// The most groups of servers whose losses are described.
const MAX_LOSS_HINTS: usize = 3;
/// The most stalls that are described below a finding.
const MAX_STALLS: usize = 5;
/// The pauses of a thread may explain a finding if they are this share of the run's time, in percent.
const MIN_PAUSED_PERCENT: u64 = 20;

/// A hint about a bug in a program.
struct Hint {
    text: String,
    /// The hint in brief, if it says why requests seem to have no answers.
    cause: Option<String>,
}

/// Returns the hint for a node that has found a certificate not valid at its date.
pub fn certificate_hint(cluster: &SimulatedCluster, node: NodeName) -> String {
    format!(
        "{node} reported a certificate that is not valid yet or has expired; the nodes' date starts at {}, so begin \
         the script with `date YYYY-MM-DD`, naming a day after the certificate was made and before it expires",
        cluster.start_date()
    )
}

/// What the crashes of some servers have lost in the same files.
struct LossGroup {
    /// The files that were read afterwards, or else all. Numbers are left out, because they often name the server.
    files: BTreeSet<String>,
    /// What the first server has lost.
    text: String,
    servers: Vec<NodeName>,
    /// The servers that have lost other amounts.
    similar: Vec<NodeName>,
}

impl LossGroup {
    fn of(server: NodeName, known: &CrashLosses) -> Self {
        let mut losses = known.losses.clone();
        let is_read = |loss: &DiskLoss| known.read_files.contains(&loss.file);
        let mut remark = String::new();
        if losses.iter().any(is_read) {
            let unread: BTreeSet<_> = losses.iter().filter(|loss| !is_read(loss)).map(|loss| &loss.file).collect();
            remark += ", in files that were read afterwards";
            if !unread.is_empty() {
                remark += &format!("; it also lost changes to {}", counted(unread.len() as u64, "other file"));
            }
            losses.retain(is_read);
        }
        Self {
            files: losses.iter().map(|loss| without_values(&loss.file)).collect(),
            text: format!("{}, for lack of `fsync`{remark}", DiskLoss::summary(&losses)),
            servers: vec![server],
            similar: Vec::new(),
        }
    }

    fn lines(&self) -> Vec<String> {
        let mut lines = vec![format!("the crash of {} lost {}", listed(&self.servers), self.text)];
        if !self.similar.is_empty() {
            lines.push(format!("the crash of {} lost changes to such files too", listed(&self.similar)));
        }
        lines
    }
}

fn after_comma(text: Option<&str>) -> String {
    text.map(|text| format!(", {text}")).unwrap_or_default()
}

/// The hints that were reported.
#[derive(Default)]
pub struct Hints {
    scans: usize,
    reported_exceptions: BTreeSet<String>,
    reported_loops: BTreeSet<SpinLoop>,
    reported_pauses: BTreeSet<NodeName>,
    /// For each server, how many of its crashes with losses were reported.
    reported_losses: BTreeMap<NodeName, u64>,
    reported_lies: BTreeSet<NodeName>,
    has_reported_answer: bool,
    has_reported_date: bool,
    has_reported_silence: bool,
    has_reported_stalls: bool,
    has_reported_storm: bool,
}

impl Hints {
    /// Returns whether a hint has named this exception.
    pub fn has_reported_exception(&self, exception: &str) -> bool {
        self.reported_exceptions.contains(exception)
    }

    /// Returns the new hints as further lines of a finding, and why requests seem to have no answers if a hint says so.
    /// `certificate_error` is the node whose last command has rejected a certificate for its dates, if there is one.
    pub fn for_finding(
        &mut self,
        cluster: &SimulatedCluster,
        certificate_error: Option<NodeName>,
    ) -> (String, Option<String>) {
        self.scans += 1;
        if self.scans > MAX_SCANS {
            return (String::new(), None);
        }
        let mut hints = self.take_bug_hints(cluster);
        hints.extend(self.take_parked_loops(cluster));
        hints.extend(self.take_paused_threads(cluster));
        hints.extend(self.take_stalls(cluster).into_iter().map(|text| Hint { text, cause: None }));
        if let Some(text) = self.take_silence(cluster) {
            hints.push(Hint { cause: Some(text.clone()), text });
        }
        if let Some(text) = self.take_date(cluster, certificate_error) {
            hints.push(Hint { text, cause: None });
        }
        let lines = hints.iter().map(|hint| format!("\n  {}", hint.text)).collect();
        (lines, hints.into_iter().find_map(|hint| hint.cause))
    }

    /// Returns the hints that no finding has shown, as warnings.
    pub fn take_rest(&mut self, cluster: &SimulatedCluster) -> Vec<Finding> {
        let mut gaps = self.take_urgent(cluster);
        let hints = cluster.services().describe(|| self.take_bug_hints(cluster));
        gaps.extend(hints.into_iter().map(|hint| Finding::new(Code::ProgramHint, hint.text)));
        gaps
    }

    /// Returns what new crashes have lost. The loss of a server that has not run since can explain nothing.
    pub fn take_losses(&mut self, cluster: &SimulatedCluster) -> Vec<String> {
        let mut groups: Vec<LossGroup> = Vec::new();
        let mut first_with_lost_setup = None;
        for (server, known) in cluster.conduct().crash_losses.iter().filter(|(_, known)| known.has_restarted) {
            if self.reported_losses.insert(*server, known.crashes) == Some(known.crashes) {
                continue;
            }
            let installed = cluster.installation_calls(*server).unwrap_or(0);
            if known.losses.iter().flat_map(|loss| &loss.calls).any(|call| *call <= installed) {
                first_with_lost_setup.get_or_insert(*server);
            }
            let group = LossGroup::of(*server, known);
            match groups.iter_mut().find(|other| other.files == group.files) {
                Some(other) if other.text == group.text => other.servers.push(*server),
                Some(other) => other.similar.push(*server),
                None => groups.push(group),
            }
        }
        let mut hints: Vec<_> = groups.iter().take(MAX_LOSS_HINTS).flat_map(LossGroup::lines).collect();
        hints.extend(self.take_lies(cluster));
        hints.extend(first_with_lost_setup.map(|server| {
            format!(
                "{server} wrote some of that before it was first ready; if that is its installation, put \
                 `disk {server} sync` after its start"
            )
        }));
        hints
    }

    /// Returns the new servers whose losses are the fault of their disks.
    fn take_lies(&mut self, cluster: &SimulatedCluster) -> Option<String> {
        let mut servers: Vec<_> = cluster.conduct().restarted_after_lies().collect();
        servers.retain(|server| !self.reported_lies.contains(server));
        if servers.is_empty() {
            return None;
        }
        self.reported_lies.extend(&servers);
        Some(format!("the crash of {} lost data after `disk lie` had skipped syncs", listed(&servers)))
    }

    /// Returns the last stalls, which may explain a race.
    fn take_stalls(&mut self, cluster: &SimulatedCluster) -> Vec<String> {
        if self.has_reported_stalls {
            return Vec::new();
        }
        let scripted = &cluster.stalls().scripted;
        let random = cluster.stalls().random_count;
        let last = scripted[scripted.len().saturating_sub(MAX_STALLS)..].iter();
        let mut hints: Vec<_> = last.map(|(at, stall)| format!("at {at}, {} {stall}", stall.command.node)).collect();
        if random > 0 {
            let stalls = counted(random, "random stall");
            hints.push(format!("this run had {stalls}; `master explore` finds those that matter"));
        }
        self.has_reported_stalls = !hints.is_empty();
        hints
    }

    /// Returns new warnings about a storm of messages, and about loops that were preempted in real time. They cannot wait,
    /// because the run may never reach its end.
    pub fn take_urgent(&mut self, cluster: &SimulatedCluster) -> Vec<Finding> {
        let mut gaps = Vec::new();
        if let Some(storm) = &cluster.conduct().storm
            && !self.has_reported_storm
        {
            self.has_reported_storm = true;
            gaps.push(Finding::new(Code::MessageStorm, cluster.services().describe(|| storm.with_hint())));
        }
        for (found, node) in &cluster.conduct().spin_loops {
            // The attempt before had no preemption, so the user has not seen this warning.
            if let SpinLoop::Preempted(location) = found
                && !cluster.is_repeating()
                && self.reported_loops.insert(found.clone())
            {
                let mut hint = cluster.services().render(format_args!(
                    "this run may not repeat: {node} was preempted in real time, in a loop that never blocks{}; make \
                     the loop block or sleep",
                    after_comma(location.as_deref())
                ));
                if let Some(obstacle) = cluster.rerun_obstacle() {
                    hint = format!("{hint}; the run cannot start again to count the rounds, because {obstacle}");
                }
                gaps.push(Finding::new(Code::MayNotRepeat, hint));
            }
        }
        gaps
    }

    /// Returns new hints about logged exceptions, and about a response that matches no request.
    fn take_bug_hints(&mut self, cluster: &SimulatedCluster) -> Vec<Hint> {
        let mut hints = Vec::new();
        for (server, exception) in cluster.conduct().exceptions() {
            if self.reported_exceptions.len() < MAX_EXCEPTIONS && self.reported_exceptions.insert(exception.to_string())
            {
                hints.push(Hint { text: format!("{server} logged an exception: {exception}"), cause: None });
            }
        }
        if !self.has_reported_answer
            && let Some((text, body)) = cluster.conduct().unmatched_answer()
        {
            self.has_reported_answer = true;
            hints.push(Hint { text: format!("{text}: {body}"), cause: Some(text.clone()) });
        }
        hints
    }

    /// Returns hints about the loops in which threads have been parked. Such a loop is correct if it ends.
    fn take_parked_loops(&mut self, cluster: &SimulatedCluster) -> Vec<Hint> {
        let mut hints = Vec::new();
        for (found, node) in &cluster.conduct().spin_loops {
            if let SpinLoop::Parked(location) = found
                && self.reported_loops.insert(found.clone())
            {
                let text = format!("{node} has waited in a loop that never blocks{}", after_comma(location.as_deref()));
                hints.push(Hint { cause: Some(text.clone()), text });
            }
        }
        hints
    }

    /// Returns hints about the threads whose imposed pauses are a large part of the run. They may have been working.
    fn take_paused_threads(&mut self, cluster: &SimulatedCluster) -> Vec<Hint> {
        let mut hints = Vec::new();
        for (node, PausedThread { name, location, paused }) in &cluster.conduct().paused_threads {
            let is_large_part = paused.0 >= cluster.now().0 / 100 * MIN_PAUSED_PERCENT;
            if is_large_part && self.reported_pauses.insert(*node) {
                let tenths = paused.0 / 100_000;
                let seconds = format!("{}.{}", tenths / 10, tenths % 10);
                let text = format!(
                    "splitbrain has paused {node} {name} for at least {seconds} s in a loop that never blocks, {location}; \
                     if it is working, let it sleep now and then"
                );
                hints.push(Hint { text: on_one_line(&text).into_owned(), cause: None });
            }
        }
        hints
    }

    /// Returns a hint about the date, if a command or a log says that a certificate is not valid at it.
    fn take_date(&mut self, cluster: &SimulatedCluster, of_command: Option<NodeName>) -> Option<String> {
        if self.has_reported_date {
            return None;
        }
        let node = match of_command {
            // Only a supervised program sees the simulated date.
            Some(node) if cluster.capabilities(node).supervisor => node,
            _ => cluster.node_with_certificate_error()?,
        };
        self.has_reported_date = true;
        Some(certificate_hint(cluster, node))
    }

    /// Returns a hint about servers that owe an answer and have sent nothing at all, unless an exception or a loop
    /// explains that.
    fn take_silence(&mut self, cluster: &SimulatedCluster) -> Option<String> {
        if self.has_reported_silence || !self.reported_exceptions.is_empty() || !self.reported_loops.is_empty() {
            return None;
        }
        let unready = cluster.unready_nodes();
        // A node in lockstep has written `done` after each input, so it does flush.
        let may_buffer = |(server, was_asked): &(NodeName, bool)| {
            cluster.runs_foreign_program(*server) && (*was_asked || unready.contains(server))
        };
        let silent = cluster.conduct().silent_servers().filter(may_buffer);
        let silent: Vec<_> = silent.map(|(server, _)| server.to_string()).collect();
        if silent.is_empty() {
            return None;
        }
        self.has_reported_silence = true;
        Some(format!("received no message from {}; is standard output flushed after each line?", silent.join(" ")))
    }
}
