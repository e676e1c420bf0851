//! `expect messages`: the number of messages that nodes have sent.
//!
//! A count begins at the operation after `since`. Without that, it begins at the check if the check lets time pass, and
//! otherwise at the start of the run.
//!
//! A count of a type that is not known to exist never passes, because the type may be misspelled.

use std::collections::BTreeSet;

use splitbrain_core::base::{NodeName, Span, Time, counted};
use splitbrain_core::fault::MessageFilter;
use splitbrain_core::finding::GapKind;
use splitbrain_script::{
    ClaimSense, Diagnostic, LinkEnd, LinkWays, MessageCountClaim, NumberCondition, SourceSpan, Target, nearest_choice,
};
use splitbrain_system::quoted;

use crate::claims::CheckResult;
use crate::command::Statement;
use crate::commands::expectations::lasting::{watch, without_running_server};
use crate::execution::{advance_or_idle, settle};
use crate::roles::resolve_roles;
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, SentMessages, ServerProgram};

/// Returns the error in a count whose `within` or `for` cannot change its result.
pub(super) fn argument_error(
    claim: &MessageCountClaim,
    sense: ClaimSense,
    within: Option<Span>,
    duration: Option<Span>,
    place: SourceSpan,
) -> Option<Diagnostic> {
    let holds_at_once = claim.wanted.fits(0) == (sense == ClaimSense::Holds);
    if claim.since.is_some() {
        if within.is_none() || !holds_at_once {
            return None;
        }
        let error = Diagnostic::new("this count would pass before the messages are sent", place)
            .label("`within` ends as soon as the condition holds")
            .help("to limit the messages during that time, write `for` in place of `within`");
        return Some(error);
    }
    let (message, help) = match (within, duration) {
        (Some(_), Some(_)) => (
            "a count of messages cannot have both `within` and `for`",
            "write two checks: one with `within` that waits for messages, and one with `for` that limits them",
        ),
        (Some(_), None) if holds_at_once => (
            "this count would pass at once, because it is still 0",
            "to limit the messages during that time, write `for` in place of `within`",
        ),
        (None, Some(_)) if !holds_at_once => (
            "this count would fail at once, because it is still 0",
            "to wait for the messages, write `within` in place of `for`",
        ),
        _ => return None,
    };
    Some(Diagnostic::new(message, place).label("with `within` or `for`, the count begins at this line").help(help))
}

/// Checks a count, which must have the wanted value by `deadline`, and then for `duration`.
pub(super) fn check_messages(
    experiment: &mut Experiment,
    statement: &Statement,
    claim: &MessageCountClaim,
    wanted: bool,
    deadline: Option<Time>,
    duration: Option<Span>,
) -> Result<CheckResult, RunError> {
    let mut counter = match MessageCounter::new(experiment, statement, claim)? {
        Ok(counter) => counter,
        Err(reason) => return Ok(CheckResult::undecided(GapKind::NoEvidence, reason)),
    };
    if let Some(name) = &claim.since {
        let Some(earlier) = experiment.operations().earlier_messages.get(name) else {
            return Ok(CheckResult::unknown(format!("that the operation `{name}` has not started")));
        };
        counter.begin_after(earlier, format!(" since `{name}` began"));
    } else if deadline.is_some() || duration.is_some() {
        let earlier = experiment.roles().election_wait.earlier_messages.as_ref().unwrap_or(sent_messages(experiment));
        counter.begin_after(earlier, " since this check began".to_owned());
    }
    let had_evidence = counter.has_evidence(experiment);
    while let Some(deadline) = deadline
        && counter.check(experiment).holds != Some(wanted)
        && experiment.cluster().now() < deadline
    {
        advance_or_idle(experiment, deadline)?;
        settle(experiment)?;
    }
    let mut result = counter.check(experiment);
    if let Some(duration) = duration
        && result.holds == Some(wanted)
    {
        let counter = counter.clone();
        let find = move |experiment: &mut Experiment| {
            let current = counter.check(experiment);
            Ok(if current.holds == Some(wanted) { None } else { Some(current) })
        };
        result = watch(experiment, duration, find)?.unwrap_or(result);
    }
    if result.holds == Some(wanted) && !had_evidence && !counter.has_evidence(experiment) {
        return Ok(without_running_server());
    }
    Ok(match doubt_about_type(experiment, claim) {
        None => result,
        Some(doubt) if result.holds == Some(wanted) => CheckResult::undecided(GapKind::NoEvidence, doubt),
        Some(doubt) => CheckResult { found: doubt, ..result },
    })
}

/// Counts the messages that a claim selects.
#[derive(Clone)]
struct MessageCounter {
    filter: MessageFilter,
    /// The nodes at each end of the links. `None` stands for all, including the clients of workloads.
    from: Option<BTreeSet<NodeName>>,
    to: Option<BTreeSet<NodeName>>,
    ways: LinkWays,
    wanted: NumberCondition,
    /// The number of messages before the count begins, and that point in words.
    earlier: u64,
    beginning: String,
    /// The nodes under test, and how many messages of any kind they sent before the count begins.
    senders: BTreeSet<NodeName>,
    earlier_activity: u64,
}

impl MessageCounter {
    /// Returns a counter that begins at the start of the run, or why there is nothing to count.
    fn new(
        experiment: &mut Experiment,
        statement: &Statement,
        claim: &MessageCountClaim,
    ) -> Result<Result<Self, String>, RunError> {
        if experiment.cluster().sent_messages().is_none() {
            return Ok(Err("no counts, because the script did not contain this check when the run started".to_owned()));
        }
        if experiment.system().joined_servers().is_empty() {
            return Ok(Err("no server that could send or receive a message".to_owned()));
        }
        let mut counter = Self {
            filter: MessageFilter { kind: claim.kind.clone(), next: None },
            from: None,
            to: None,
            ways: LinkWays::One,
            wanted: claim.wanted,
            earlier: 0,
            beginning: String::new(),
            senders: experiment.system().joined_servers().clone(),
            earlier_activity: 0,
        };
        let Some(links) = &claim.links else { return Ok(Ok(counter)) };
        let roles = resolve_roles(experiment, statement, |_, _| true)?;
        let nodes_of = |target: &Target| roles.nodes_of(target);
        if let Some(empty) = claim.ends().find(|target| nodes_of(target).is_empty()) {
            return Ok(Err(format!("that `{empty}` stands for no server")));
        }
        let cluster = experiment.cluster();
        let directed = links.directed(&cluster.linked_names(), nodes_of);
        if !directed.iter().any(|(from, to)| cluster.have_link(*from, *to)) {
            return Ok(Err("no link between these nodes".to_owned()));
        }
        // An idle client that only `*` includes says nothing about the servers.
        let named: BTreeSet<_> = claim.ends().flat_map(nodes_of).collect();
        let mut senders: BTreeSet<_> = directed.iter().map(|(from, _)| *from).collect();
        if !senders.is_disjoint(experiment.system().joined_servers()) {
            senders.retain(|node| experiment.system().joined_servers().contains(node) || named.contains(node));
        }
        counter.senders = senders;
        counter.ways = links.ways;
        let nodes_at = |end: &LinkEnd| match end {
            LinkEnd::All => None,
            LinkEnd::Nodes(targets) => Some(targets.iter().flat_map(nodes_of).collect()),
        };
        counter.from = nodes_at(&links.from);
        counter.to = nodes_at(&links.to);
        Ok(Ok(counter))
    }

    /// Leaves these messages out of the count. `beginning` describes that point.
    fn begin_after(&mut self, earlier: &SentMessages, beginning: String) {
        self.earlier = self.count(earlier);
        self.earlier_activity = self.activity(earlier);
        self.beginning = beginning;
    }

    /// Returns whether a sender is running, or is known to have run since the count began.
    fn has_evidence(&self, experiment: &Experiment) -> bool {
        let sent = sent_messages(experiment);
        self.senders.iter().any(|node| experiment.cluster().is_running(*node))
            || self.activity(sent) > self.earlier_activity
            || self.count(sent) > self.earlier
    }

    /// Returns how many messages of any type the nodes under test have sent.
    fn activity(&self, sent: &SentMessages) -> u64 {
        sent.count(|_| true, |(from, _)| self.senders.contains(&from))
    }

    /// Returns how many messages have the type and the link of the claim.
    fn count(&self, sent: &SentMessages) -> u64 {
        let is_sender = |node| self.from.as_ref().is_none_or(|nodes| nodes.contains(&node));
        let is_recipient = |node| self.to.as_ref().is_none_or(|nodes| nodes.contains(&node));
        let is_selected = |(from, to)| {
            let is_forward = is_sender(from) && is_recipient(to);
            is_forward || (self.ways == LinkWays::Both && is_sender(to) && is_recipient(from))
        };
        sent.count(|kind| self.filter.includes(kind), is_selected)
    }

    fn check(&self, experiment: &Experiment) -> CheckResult {
        let count = self.count(sent_messages(experiment)) - self.earlier;
        let earlier = if self.earlier == 0 { String::new() } else { format!(" ({} before)", self.earlier) };
        CheckResult::new(self.wanted.fits(count), format!("{}{}{earlier}", counted(count, "message"), self.beginning))
    }
}

fn sent_messages(experiment: &Experiment) -> &SentMessages {
    experiment.cluster().sent_messages().expect("a counter exists only if messages are counted")
}

/// Returns a description of the claim's type, if no node has sent it and the servers do not declare it.
fn doubt_about_type(experiment: &Experiment, claim: &MessageCountClaim) -> Option<String> {
    let kind = claim.kind.as_deref()?;
    if let ServerProgram::Protocol(protocol) = &experiment.settings().server_program
        && protocol.all_message_types().any(|declared| declared == kind)
    {
        return None;
    }
    let sent = sent_messages(experiment).types();
    let filter = MessageFilter { kind: claim.kind.clone(), next: None };
    if sent.iter().any(|other| filter.includes(other)) {
        return None;
    }
    let advice = match nearest_choice(kind, sent.iter().copied()) {
        Some(near) => format!("did you mean `{}`?", quoted(near)),
        None if sent.is_empty() => "no other message was sent either".to_owned(),
        None => format!("the types so far are {}", quoted(&Vec::from_iter(sent).join(", "))),
    };
    Some(format!("no `{}` message anywhere in the run, so that type may not exist; {advice}", quoted(kind)))
}
