//! `delay` and `rate`: how long messages take, and how much a link carries.

use crate::base::Span;
use crate::cluster::RunError;
use crate::experiment::command::{Command, Statement};
use crate::experiment::commands::links::change_links;
use crate::experiment::commands::messages::set_fault;
use crate::experiment::state::{Experiment, Settings};
use crate::fault::{Delay, DeliveryOrder, Distribution, FaultRule, LinkFault, MessageFilter};
use crate::script::{Choice, Choices, CommandInfo, Duration, LinkSelector, MessageSelector, Rate, arguments};
use crate::wording::UnchangedLink;

arguments! {
    /// `delay [next [N]] [TYPE] A [->] B DELAY [jitter JITTER [dist DISTRIBUTION] [order ORDER]]`
    pub struct SetDelay {
        messages: MessageSelector,
        delay: Duration,
        jitter: Option<Duration> => behind("jitter"),
        distribution: Option<Distribution> => behind_with("dist", "jitter"),
        order: Option<DeliveryOrder> => behind_with("order", "jitter"),
    }
}

impl Choices for Distribution {
    fn choices() -> Vec<Choice<Self>> {
        vec![
            Choice::word("uniform", Self::Uniform),
            Choice::word("normal", Self::Normal),
            Choice::word("exponential", Self::Exponential),
        ]
    }
}

impl Choices for DeliveryOrder {
    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("sent", Self::AsSent), Choice::word("any", Self::ByDelay)]
    }
}

impl SetDelay {
    fn link_delay(&self) -> Delay {
        Delay {
            base: self.delay,
            jitter: self.jitter.unwrap_or(Span(0)),
            distribution: self.distribution.unwrap_or_default(),
            order: self.order.unwrap_or_default(),
        }
    }
}

impl Command for SetDelay {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "delay",
            summary: "Sets the latency of links; without it, 1ms.",
            details: "Messages are named as with `drop`. With jitter, each message draws its delay, never less than \
                      nothing: uniform, and if nothing is said, evenly from DELAY - JITTER to DELAY + JITTER; normal, \
                      as a bell around DELAY with JITTER as its standard deviation, at most six of them away; \
                      exponential, DELAY and something with the mean JITTER, at most 16 times that. Messages of one \
                      link arrive in the order in which they were sent; with `order any` one that takes less time \
                      overtakes others. What is in flight already is not delayed further.",
            example: "delay 0 1 50ms jitter 10ms dist normal",
            scripts: &[
                "network/delay-slows-every-message-of-a-link",
                "network/jitter-is-drawn-and-keeps-the-order",
                "network/delays-are-drawn-as-a-bell-or-with-a-tail",
                "network/messages-with-delays-of-their-own-overtake-each-other",
            ],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        set_fault(experiment, (statement, &self.messages), UnchangedLink::Same, LinkFault::Delay(self.link_delay()))
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.largest_link_delay = settings.largest_link_delay.max(self.link_delay().longest());
    }
}

arguments! {
    /// `rate A [->] B RATE`
    pub struct SetRate { links: LinkSelector, rate: Rate }
}

impl Command for SetRate {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "rate",
            summary: "Links carry so many bits a second from now on: messages leave one after the other; `off` ends \
                      it.",
            details: "Links are named as with `cut`. A message takes the time of its body as JSON text, behind those \
                      before it, and then its delay.",
            example: "rate 0 -> 1 64kbit",
            scripts: &["network/a-rate-lets-messages-leave-one-after-the-other"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let id = experiment.fault_id(statement);
        let rule = FaultRule { fault: LinkFault::Rate(self.rate), filter: MessageFilter::everything() };
        change_links(experiment, (statement, &self.links), UnchangedLink::WithoutRate, |cluster, links| {
            cluster.set_link_fault(links, id, &rule)
        })
    }
}
