//! Attaches explanations to failures and warnings, and keeps the terminal from showing the same details twice.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_checker::consistency::SHOW_ANY_SCRIPT;
use splitbrain_core::base::{NodeName, Span, without_values};
use splitbrain_core::fault::LinkFault;
use splitbrain_core::store::Operation;
use splitbrain_core::trace::Problem;
use splitbrain_core::wire::{Completion, ErrorCode, ServerRole};
use splitbrain_logs::exception_in_file_after;
use splitbrain_orchestrator::{Quoted, SystemPart};
use splitbrain_protocols::Consistency;
use splitbrain_system::OperationTicket;

use crate::explanation::{Explainer, FailureSubject, RunJournal, ServersNeeded};
use crate::state::Experiment;

/// The most failures that are explained in a run, and the most timeouts. Each explanation reads the whole journal.
const MAX_EXPLANATIONS: usize = 200;
/// The advised election timeout is this many round trips.
const ROUND_TRIPS_PER_ELECTION: u64 = 3;

/// What a script gets without having asked for it, because gossip is the default.
const GOSSIP: &str =
    "the store is gossip: only `stabilize`, on healed links, repairs lost messages; for consensus, use `protocol=raft`";

/// The journal of a run, and what the terminal has shown of it.
#[derive(Default)]
pub struct Explanations {
    /// `None` until the first command is prepared.
    journal: Option<Rc<RefCell<RunJournal>>>,
    /// What the failure of the current command would be about.
    pub subject: Option<FailureSubject>,
    /// The shortest election timeout that a server has got at its start.
    pub election_timeout: Option<Span>,
    failures: usize,
    timeouts: usize,
    /// The index of each client's last operation, and the lengths of the servers' logs at its submission.
    log_lengths: BTreeMap<NodeName, (usize, Vec<(NodeName, u64)>)>,
    /// The details that were printed, each with the first line of the script that had them.
    printed: BTreeMap<String, usize>,
}

impl Explanations {
    /// Changes the journal, if the run has one.
    pub fn edit_journal<T>(&self, edit: impl FnOnce(&mut RunJournal) -> T) -> Option<T> {
        Some(edit(&mut self.journal.as_ref()?.borrow_mut()))
    }

    /// Returns the line that had these details before. Otherwise remembers them for `line`.
    fn earlier_line(&mut self, details: String, line: usize) -> Option<usize> {
        let earlier = self.printed.get(&details).copied();
        if earlier.is_none() && self.printed.len() < MAX_EXPLANATIONS {
            self.printed.insert(details, line);
        }
        earlier
    }

    /// Returns a failure without the details that an earlier one has shown. Logs count as equal if only their numbers
    /// differ, because each server has its own name and times.
    fn abridge_details(&mut self, line: usize, text: &str, is_log: bool) -> String {
        let Some((first, details)) = text.split_once('\n').filter(|(_, details)| details.contains('\n')) else {
            return text.to_owned();
        };
        let compared = if is_log { without_values(details) } else { details.to_owned() };
        match self.earlier_line(compared, line) {
            Some(earlier) if is_log => {
                format!("{first}\n  its log differs only in numbers from that above, at line {earlier}")
            }
            Some(earlier) => format!("{first}\n  see the details above, at line {earlier}"),
            None => text.to_owned(),
        }
    }

    /// Returns an explanation as further lines of a message. One line replaces its end, if that was shown before.
    pub(super) fn abridge(&mut self, line: usize, explanation: &[String]) -> String {
        let lines = match explanation {
            [] | [_] => explanation.to_vec(),
            [first, rest @ ..] => {
                let whole = self.earlier_line(explanation.join("\n"), line);
                // The first line of a failure's explanation has the times of its own operation.
                let end = self.earlier_line(rest.join("\n"), line);
                match (whole, end) {
                    (Some(earlier), _) => vec![format!("see the explanation above, at line {earlier}")],
                    (None, Some(earlier)) if rest.len() > 1 => {
                        vec![first.clone(), format!("the rest is as above, at line {earlier}")]
                    }
                    (None, _) => explanation.to_vec(),
                }
            }
        };
        lines.iter().map(|line| format!("\n  {line}")).collect()
    }
}

impl Experiment {
    /// Begins the journal, unless it has begun. No node may have started.
    pub fn begin_journal(&mut self) {
        if self.explanations.journal.is_some() {
            return;
        }
        let journal = Rc::default();
        self.system.cluster_mut().add_observer_for_attempt(RunJournal::observer(&journal));
        self.explanations.journal = Some(journal);
    }

    /// Notes an operation that the current command is about to submit.
    pub fn add_to_journal(&mut self, client: NodeName, operation: &Operation) {
        let line = self.current_line();
        let joined = match self.system.client_links().servers_of(client)[..] {
            [only] => Some(only),
            _ => None,
        };
        let noted = self.explanations.edit_journal(|journal| {
            journal.note_submission(client, operation.clone(), line, joined);
            journal.operations().len() - 1
        });
        // The logs of other servers are searched as a whole, for a hint.
        if let Some(index) = noted
            && self.system.settings().is_sampled()
        {
            let length_of =
                |server: &NodeName| Some((*server, self.system.cluster().log_path(*server)?.metadata().ok()?.len()));
            let lengths = self.system.joined_servers().iter().filter_map(length_of).collect();
            self.explanations.log_lengths.insert(client, (index, lengths));
        }
    }

    /// Makes an operation the subject of the current command's failure.
    pub fn set_failed_operation(&mut self, ticket: OperationTicket) {
        self.explanations.subject = Some(FailureSubject::Operation(ticket.index()));
    }

    /// Makes the latest operation of a client that subject.
    pub fn set_failed_client(&mut self, client: NodeName) {
        let latest = self.explanations.edit_journal(|journal| journal.latest_of(client)).flatten();
        self.explanations.subject = latest.map(FailureSubject::Operation);
    }

    /// Explains a failure: by its subject, or by the operation that a check has found wrong, or by the faults so far.
    /// `is_of_check` is false for the failure of a program, which its log explains.
    pub(super) fn explain_failure(
        &mut self,
        subject: Option<FailureSubject>,
        problem: Option<&Problem>,
        is_of_check: bool,
    ) -> Vec<String> {
        self.explanations.failures += 1;
        if self.explanations.failures > MAX_EXPLANATIONS {
            return Vec::new();
        }
        let now = self.system.cluster().next_event_number();
        let follows_checker = subject.is_none();
        let had_no_server = subject.as_ref().is_some_and(|subject| self.had_no_server(subject));
        let mut lines = self.explain_with(|experiment, journal| {
            let wrong = problem.and_then(|problem| journal.operation_of(*problem.wrong.last()?));
            if let Some(subject) = subject.or(wrong.map(FailureSubject::Operation)) {
                let index = if let FailureSubject::Operation(index) = subject { Some(index) } else { None };
                let explainer = Explainer { follows_checker, ..experiment.explainer(journal, index) };
                let mut lines = explainer.explain(&subject);
                lines.extend(
                    index.map(|index| experiment.describe_current_cluster(&explainer, index)).unwrap_or_default(),
                );
                return lines;
            }
            let events = || problem.into_iter().flat_map(|problem| problem.wrong.iter().chain(&problem.witnesses));
            let first = events().min().copied().unwrap_or(now);
            // Without a wrong response, what is wrong is the state that the servers have now.
            let is_of_state = problem.is_none_or(|problem| problem.wrong.is_empty());
            let last = if is_of_state { now } else { events().max().copied().unwrap_or(now) };
            let explainer = experiment.explainer(journal, None);
            let mut lines = if is_of_check { explainer.describe_all_connections() } else { Vec::new() };
            lines.extend(explainer.describe_faults(first, last));
            lines
        });
        let may_have_lost_write = self.faults.last_change.is_some() && self.system.has_acknowledged_write();
        let has_wrong_response = follows_checker && problem.is_some_and(|problem| !problem.wrong.is_empty());
        if is_of_check && self.runs_gossip() && !had_no_server && (may_have_lost_write || has_wrong_response) {
            lines.push(GOSSIP.to_owned());
        }
        lines
    }

    /// Returns whether an operation has failed because its client had no server. The state of the servers is not why.
    fn had_no_server(&self, subject: &FailureSubject) -> bool {
        let FailureSubject::Operation(index) = *subject else { return false };
        let Some(journal) = &self.explanations.journal else { return false };
        let journal = journal.borrow();
        let Some(end) = &journal.operations()[index].end else { return false };
        matches!(&end.completion, Completion::Error(error) if error.code == ErrorCode::NO_SERVER)
    }

    /// Returns whether the servers run a user's program, and none has sent a message to another server or a service.
    pub(super) fn are_programs_silent(&self) -> bool {
        self.system.settings().server_program.spec().is_some() && self.system.cluster().server_messages() == 0
    }

    fn runs_gossip(&self) -> bool {
        let is_built_in = self.system.has_built_in_servers();
        is_built_in && self.consistency() == Consistency::Eventual && !self.system.joined_servers().is_empty()
    }

    /// Returns the event in which the last acknowledged write of a key began, if a failed read has not found its value.
    pub(super) fn unseen_write(&self, subject: &FailureSubject) -> Option<u64> {
        let FailureSubject::Operation(index) = *subject else { return None };
        if self.explanations.failures >= MAX_EXPLANATIONS {
            return None;
        }
        let journal = self.explanations.journal.as_ref()?.borrow();
        self.explainer(&journal, Some(index)).unseen_write(index)
    }

    /// Returns a failure with its explanation, as the terminal shows it.
    pub(super) fn abridge_failure(&mut self, line: usize, text: &str, is_log: bool, explanation: &[String]) -> String {
        // The script alone may not name the user's servers, but the run directory has their run.
        let text = match self.system.settings().server_program.spec() {
            Some(_) => text.replace(&format!("{SHOW_ANY_SCRIPT} --why"), "to the `show` command below, add --why"),
            None => text.to_owned(),
        };
        self.explanations.abridge_details(line, &text, is_log) + &self.explanations.abridge(line, explanation)
    }

    /// Explains that an operation has timed out, for a message that says so.
    pub fn explain_timeout(&mut self, ticket: OperationTicket) -> Vec<String> {
        self.explanations.timeouts += 1;
        if self.explanations.timeouts > MAX_EXPLANATIONS {
            return Vec::new();
        }
        let index = ticket.index();
        self.explain_with(|experiment, journal| {
            let explainer = experiment.explainer(journal, Some(index));
            [explainer.explain_silence(index), experiment.describe_current_cluster(&explainer, index)].concat()
        })
    }

    fn explain_with(&self, explain: impl FnOnce(&Self, &RunJournal) -> Vec<String>) -> Vec<String> {
        let Some(journal) = &self.explanations.journal else { return Vec::new() };
        let journal = journal.borrow();
        self.system.settings().services.describe(|| explain(self, &journal))
    }

    /// Returns the explainer for the operation with this index, or for none.
    fn explainer<'j>(&self, journal: &'j RunJournal, index: Option<usize>) -> Explainer<'j> {
        let record = index.map(|index| &journal.operations()[index]);
        let spec = record.and_then(|record| self.system.cluster().spec_of(record.client));
        let needed = match self.consistency() {
            Consistency::Consensus => ServersNeeded::Quorum,
            Consistency::Eventual if spec.is_some_and(|spec| spec.agreement.is_none()) => ServersNeeded::Unknown,
            Consistency::Eventual => ServersNeeded::OwnServer,
        };
        let replicas = self.system.replicas();
        let mut members = self.system.members();
        members.retain(|member| replicas.contains(member) || !self.system.joined_servers().contains(member));
        let mut quorum = self.system.majority();
        if self.system.settings().is_sampled()
            && let Some(begun) = record.and_then(|record| record.begun)
        {
            members = self.system.replicas_at(begun.at);
            quorum = members.len() / 2 + 1;
        }
        let has_workload =
            self.workloads.caller.is_some() || self.system.evidence().is_some_and(|it| it.has_workload());
        Explainer {
            journal,
            members,
            quorum,
            now: self.system.cluster().now(),
            needed,
            follows_checker: false,
            has_stale_reads: self.system.settings().server_program.has_stale_reads(),
            has_lost_disks: self.has_lost_disks(),
            has_other_writers: self.system.has_other_writers() || has_workload,
            knows_servers: !record
                .is_some_and(|it| self.system.has_client_console(it.client, SystemPart::of(&it.operation))),
            are_programs_silent: self.are_programs_silent(),
            has_sockets: self.system.settings().is_sampled(),
        }
    }

    /// Returns what only the cluster knows about an operation that has no response. That is its state now, so an
    /// operation that has ended earlier gets nothing.
    fn describe_current_cluster(&self, explainer: &Explainer<'_>, index: usize) -> Vec<String> {
        let record = &explainer.journal.operations()[index];
        let error = match &record.end {
            None => ErrorCode::TIMEOUT,
            Some(end) => match &end.completion {
                Completion::Error(error) if end.moment.at == self.system.cluster().now() => error.code,
                Completion::Error(_) | Completion::Ok(_) => return Vec::new(),
            },
        };
        if error == ErrorCode::NO_SERVER {
            return Vec::from_iter(self.how_to_reconnect(record.client));
        }
        if explainer.lacked_servers(index) {
            return Vec::new();
        }
        let mut lines = Vec::from_iter(self.describe_exception(record.client, index));
        if error == ErrorCode::TIMEOUT && explainer.needed == ServersNeeded::Quorum {
            lines.extend(self.describe_leaders());
            lines.extend(self.describe_long_delay(explainer));
        }
        lines
    }

    /// Returns the first exception that a server with sockets has logged since an operation was submitted.
    fn describe_exception(&self, client: NodeName, index: usize) -> Option<String> {
        let (_, lengths) = self.explanations.log_lengths.get(&client).filter(|(last, _)| *last == index)?;
        lengths.iter().find_map(|&(server, length)| {
            let exception = exception_in_file_after(self.system.cluster().log_path(server)?, length)?;
            let exception = Quoted::whole(&exception).to_string();
            let is_new = !self.hints.has_reported_exception(&exception);
            is_new.then(|| format!("meanwhile, {server} logged an exception: {exception}"))
        })
    }

    /// Returns who claims to lead, if the servers report that without being asked.
    fn describe_leaders(&self) -> Option<String> {
        let role_of = |server: &NodeName| self.system.cluster().reported_status(*server).role;
        if self.system.settings().is_sampled()
            || self.system.joined_servers().iter().all(|server| role_of(server).is_none())
        {
            return None;
        }
        let leaders = self.system.joined_servers().iter().filter(|server| role_of(server) == Some(ServerRole::Leader));
        let leaders: Vec<_> = leaders.map(ToString::to_string).collect();
        let who = if leaders.is_empty() { "no server".to_owned() } else { leaders.join(" and ") };
        Some(format!("at that time, {who} claimed to be the leader"))
    }

    /// Returns the fastest round trip to a quorum, if even that takes longer than the election timeout of the servers.
    fn describe_long_delay(&self, explainer: &Explainer<'_>) -> Option<String> {
        let timeout = self.explanations.election_timeout?;
        let round_trips = self.round_trips();
        let mut running = explainer.members.clone();
        running.retain(|member| self.system.cluster().is_running(*member));
        let slowest_of_quorum = |one: NodeName| {
            let to = |other: NodeName| round_trips.get(&(one.min(other), one.max(other))).copied().unwrap_or_default();
            let mut trips: Vec<_> = running.iter().map(|other| (to(*other), one, *other)).collect();
            trips.sort();
            trips.get(explainer.quorum - 1).copied()
        };
        let (round_trip, one, other) = running.iter().copied().filter_map(slowest_of_quorum).min()?;
        (round_trip >= timeout).then(|| {
            format!(
                "a round trip between {one} and {other} takes {round_trip}, but the servers were given an election \
                 timeout of {timeout}; give `cluster` `timeout={}`",
                round_trip.times(ROUND_TRIPS_PER_ELECTION)
            )
        })
    }

    /// Returns the sum of the delays in both directions for each pair of nodes that has any. The lower node is first.
    fn round_trips(&self) -> BTreeMap<(NodeName, NodeName), Span> {
        let mut round_trips = BTreeMap::<_, Span>::new();
        for ((from, to), state) in self.system.cluster().link_states() {
            for rule in state.faults.iter().filter(|rule| rule.is_for_whole_link()) {
                if let LinkFault::Delay(delay) = rule.fault {
                    let round_trip = round_trips.entry((from.min(to), from.max(to))).or_default();
                    *round_trip = *round_trip + delay.base;
                }
            }
        }
        round_trips
    }

    /// Returns the commands that give a client a server again, if it has none.
    pub fn how_to_reconnect(&self, client: NodeName) -> Option<String> {
        if !self.system.servers_of(client).is_empty() {
            return None;
        }
        // Under gossip another server may lack what the client has written.
        let server = *self.system.client_links().last_servers.get(&client)?;
        if self.system.client_links().waiting.contains(&(client, server)) {
            return Some(format!("to reconnect it, use `restart {server}`"));
        }
        let first = if !self.system.cluster().is_alive(server) {
            format!("`restart {server}`, then ")
        } else if self.system.cluster().is_paused(server) {
            format!("`resume {server}`, then ")
        } else {
            return Some(format!("{server} is running; to reconnect {client}, use `joinClient {client} {server}`"));
        };
        Some(format!("to reconnect it, use {first}`joinClient {client} {server}`"))
    }
}
