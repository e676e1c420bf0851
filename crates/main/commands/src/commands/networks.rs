//! Commands for the whole network: `heal`, `network reset` and `printNetwork`.

use std::collections::BTreeMap;

use splitbrain_core::base::{Span, limits};
use splitbrain_core::fault::{
    Chance, CutLayer, Delay, DeliveryOrder, Distribution, FaultRule, FilterAction, LinkFault, MessageFilter,
};
use splitbrain_script::{Choice, Choices, CommandInfo, Percent, Rate, arguments};

use crate::command::{Command, Statement};
use crate::state::Experiment;
use splitbrain_orchestrator::{LinkState, RunError};

arguments! {
    /// `heal`
    pub struct Heal {}
}

impl Command for Heal {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "heal",
            summary: "Clear all network faults except delays and rate limits.",
            details: "The command undoes `cut`, `partition`, `drop`, `hold`, `deliver`, `loss`, `duplicate` and \
                      `reorder`. This includes faults that apply only to one message type or to the next N messages. \
                      Held messages are released. The command does not change which servers each client uses. It \
                      succeeds even if there are no faults to clear.",
            example: "heal",
            scripts: &["network/a-partition-has-groups-and-heal-joins-them"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        experiment.cluster_mut().heal()
    }
}

arguments! {
    /// `network reset`
    pub struct ChangeNetwork { action: NetworkAction }
}

/// The action of the command `network`.
#[derive(Clone, Copy, Debug)]
pub enum NetworkAction {
    /// Clears every fault of links, including delays and rates.
    Reset,
}

impl Choices for NetworkAction {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("reset", Self::Reset)]
    }
}

impl Command for ChangeNetwork {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "network",
            summary: "`network reset`: clear all network faults, including delays and rate limits.",
            details: "Messages already in flight keep their arrival times.",
            example: "network reset",
            scripts: &["network/network-reset-lifts-delays-too"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        let NetworkAction::Reset = self.action;
        experiment.cluster_mut().heal()?;
        experiment.cluster_mut().reset_pace();
        Ok(())
    }
}

arguments! {
    /// `printNetwork`
    pub struct PrintNetwork {}
}

impl Command for PrintNetwork {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "printNetwork",
            summary: "Print each link's faults and its in-flight and held messages.",
            details: "The output has one line for each link direction that has faults or messages. One more line \
                      summarizes all other links. The label `apart` marks a link that was cut by `partition`, and the \
                      label `cut` marks a link that was cut by another command. For a fault that is limited by `next \
                      N`, the line shows how many more messages the fault will affect.",
            example: "printNetwork",
            scripts: &["network/printNetwork-shows-every-fault"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        let links = experiment.cluster().link_states();
        for ((from, to), state) in &links {
            experiment.print(&experiment.render(format_args!("{from} -> {to}: {}", describe_link(state))))?;
        }
        let others = if links.is_empty() { "all links" } else { "all others" };
        experiment.print(&format!("{others}: open, {}", limits::DEFAULT_DELAY))
    }
}

/// Returns the faults of a link, as `printNetwork` shows them.
pub fn describe_faults(state: &LinkState) -> String {
    state.faults.iter().map(describe_rule).collect::<Vec<_>>().join(", ")
}

/// Returns the faults and the messages of a link, as `printNetwork` shows them.
fn describe_link(state: &LinkState) -> String {
    let LinkState { faults: _, in_flight, held } = state;
    let counted = |what: &str, counts: &BTreeMap<String, u64>| {
        if counts.is_empty() {
            String::new()
        } else {
            let counts: Vec<_> = counts.iter().map(|(kind, count)| format!("{count} {kind}")).collect();
            format!("{} {what}", counts.join(", "))
        }
    };
    let parts = [describe_faults(state), counted("in flight", in_flight), counted("held", held)];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("; ")
}

/// Returns a fault in the words of scripts.
fn describe_rule(FaultRule { fault, filter }: &FaultRule) -> String {
    match fault {
        LinkFault::Cut(CutLayer::Pair) => "cut".to_owned(),
        LinkFault::Cut(CutLayer::Partition) => "apart".to_owned(),
        LinkFault::Filter(FilterAction::Hold) if *filter == MessageFilter::everything() => "held".to_owned(),
        fault => {
            let MessageFilter { kind, next } = filter;
            let next = next.map(|next| format!(" next {next}")).unwrap_or_default();
            let kind = kind.as_ref().map(|kind| format!(" {kind}")).unwrap_or_default();
            format!("{}{next}{kind}{}", fault.name(), setting_of(*fault))
        }
    }
}

/// Returns the last argument of the command that sets a fault, with a space before it.
fn setting_of(fault: LinkFault) -> String {
    let percent = |Chance { millionths }: Chance| format!(" {}", Percent::text(millionths));
    match fault {
        LinkFault::Cut(_) | LinkFault::Filter(_) => String::new(),
        LinkFault::Loss(chance) | LinkFault::Reorder(chance) | LinkFault::Duplicate { chance, lag: Span(0) } => {
            percent(chance)
        }
        LinkFault::Duplicate { chance, lag } => format!("{} after {lag}", percent(chance)),
        LinkFault::Rate(bits_per_second) => format!(" {}", Rate::text(bits_per_second)),
        LinkFault::Delay(Delay { base, jitter: Span(0), .. }) => format!(" {base}"),
        LinkFault::Delay(Delay { base, jitter, distribution, order }) => {
            let distribution = match distribution {
                Distribution::Uniform => "",
                Distribution::Normal => " dist normal",
                Distribution::Exponential => " dist exponential",
            };
            let order = if order == DeliveryOrder::ByDelay { " order any" } else { "" };
            format!(" {base} jitter {jitter}{distribution}{order}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_state_is_printed_in_script_syntax() {
        let next = |next, kind: &str| MessageFilter { kind: Some(kind.to_owned()), next: Some(next) };
        let delay = |jitter, distribution, order| {
            let (base, jitter) = (Span::milliseconds(50), Span::milliseconds(jitter));
            LinkFault::Delay(Delay { base, jitter, distribution, order })
        };
        let all = MessageFilter::everything;
        let state = LinkState {
            faults: vec![
                FaultRule { fault: LinkFault::Cut(CutLayer::Pair), filter: all() },
                FaultRule { fault: LinkFault::Cut(CutLayer::Partition), filter: all() },
                FaultRule { fault: LinkFault::Filter(FilterAction::Drop), filter: next(2, "write") },
                FaultRule { fault: LinkFault::Filter(FilterAction::Hold), filter: all() },
                FaultRule { fault: LinkFault::Loss(Chance { millionths: 50_000 }), filter: next(1, "read") },
                FaultRule { fault: LinkFault::Rate(1_000_000), filter: all() },
                FaultRule { fault: delay(10, Distribution::Normal, DeliveryOrder::ByDelay), filter: all() },
                FaultRule { fault: delay(0, Distribution::Uniform, DeliveryOrder::AsSent), filter: all() },
            ],
            in_flight: BTreeMap::from([("read".to_owned(), 1), ("write".to_owned(), 2)]),
            held: BTreeMap::from([("write".to_owned(), 3)]),
        };
        assert_eq!(
            describe_link(&state),
            "cut, apart, drop next 2 write, held, loss next 1 read 5%, rate 1mbit, \
             delay 50ms jitter 10ms dist normal order any, delay 50ms; 1 read, 2 write in flight; 3 write held"
        );
    }
}
