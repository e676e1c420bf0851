//! `delay` and `rate`: how long messages take, and how much a link carries.

use splitbrain_core::base::Span;
use splitbrain_core::fault::{Delay, DeliveryOrder, Distribution, LinkFault};
use splitbrain_core::wording::UnchangedLink;
use splitbrain_script::{Choice, Choices, CommandInfo, Duration, LinkSelector, MessageSelector, Rate, arguments};
use splitbrain_system::Settings;

use crate::command::{Command, Statement};
use crate::commands::messages::set_fault;
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

arguments! {
    /// `delay [next [N]] [TYPE] A [->] B DELAY [jitter JITTER [dist DISTRIBUTION] [order ORDER]] [lookahead=off]`
    pub struct SetDelay {
        messages: MessageSelector,
        delay: Duration,
        jitter: Option<Duration> => behind("jitter"),
        distribution: Option<DistributionChoice> => behind_with("dist", "jitter"),
        order: Option<DeliveryOrderChoice> => behind_with("order", "jitter"),
        lookahead: Option<NoLookahead> => key_and_name("lookahead", "LOOKAHEAD"),
    }
}

/// The option `lookahead=off`: a delay counts for timeouts only from its own line on.
#[derive(Clone, Copy, Debug)]
pub struct NoLookahead;

impl Choices for NoLookahead {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("off", Self)]
    }
}

/// The words for a [`Distribution`].
pub struct DistributionChoice;

impl Choices for DistributionChoice {
    type Chosen = Distribution;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        vec![
            Choice::word("uniform", Distribution::Uniform),
            Choice::word("normal", Distribution::Normal),
            Choice::word("exponential", Distribution::Exponential),
        ]
    }
}

/// The words for a [`DeliveryOrder`].
pub struct DeliveryOrderChoice;

impl Choices for DeliveryOrderChoice {
    type Chosen = DeliveryOrder;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        vec![Choice::word("sent", DeliveryOrder::AsSent), Choice::word("any", DeliveryOrder::ByDelay)]
    }
}

impl SetDelay {
    /// Lets timeouts allow for this delay.
    fn note_delay(&self, settings: &mut Settings) {
        settings.largest_link_delay = settings.largest_link_delay.max(self.link_delay().longest());
    }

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
            summary: "Set the latency of links (1ms by default).",
            details: "Specify the links as in the `cut` command. To affect only some messages, give a message TYPE or \
                      `next N`, as in the `drop` command. With `jitter`, each message's delay varies at random. If the \
                      resulting delay is negative, it is treated as 0. With `dist uniform` (the default), the delay is \
                      between DELAY - JITTER and DELAY + JITTER. With `dist normal`, the delay has mean DELAY and \
                      standard deviation JITTER, and stays within six standard deviations of the mean. With `dist \
                      exponential`, an exponentially distributed time is added to DELAY. The added time has mean \
                      JITTER and is at most 16 times JITTER. By default, messages on a link arrive in the order sent. \
                      With `order any`, a message with a shorter delay can overtake earlier messages. The command does \
                      not affect messages that are already in flight.\n\n\
                      Timeouts allow for the delay from the start of the script, unless `cluster` has a `timeout`. The \
                      prompt cannot look ahead, so it saves the line with `lookahead=off`: then only later commands, and \
                      nodes that start later, allow for it.",
            example: "delay s1 s2 50ms jitter 10ms dist normal",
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
        self.note_delay(experiment.settings_mut());
        set_fault(experiment, statement, &self.messages, UnchangedLink::Same, LinkFault::Delay(self.link_delay()))
    }

    fn prepare(&self, settings: &mut Settings) {
        if self.lookahead.is_none() && settings.timeout.is_none() {
            self.note_delay(settings);
        }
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
            summary: "Limit the bandwidth of links, in bits per second; `off` removes the limit.",
            details: "Specify the links as in the `cut` command. Each direction of a link transmits one message at a \
                      time. The transmission time depends on the size of the message's JSON body. A message arrives \
                      after its transmission time plus the link's delay. With `network=ip`, the size is that of the \
                      IP packet, and TCP data arrives in segments of at most 1,500 bytes with their headers.",
            example: "rate s1 -> s2 64kbit",
            scripts: &["network/a-rate-lets-messages-leave-one-after-the-other"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let all = MessageSelector { next: None, kind: None, links: self.links.clone() };
        set_fault(experiment, statement, &all, UnchangedLink::WithoutRate, LinkFault::Rate(self.rate))
    }
}
