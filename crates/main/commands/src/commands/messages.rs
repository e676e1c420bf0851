//! Faults for messages on links: `drop`, `hold`, `release`, `deliver`, `loss`, `duplicate` and `reorder`.

use splitbrain_core::fault::{Chance, FaultRule, FilterAction, LinkFault, MessageFilter};
use splitbrain_core::wording::UnchangedLink;
use splitbrain_script::{AllMessages, CommandInfo, Duration, LinkEnd, MessageSelector, Percent, arguments};

use crate::command::{Command, CommandFacts, ScriptedFault, Statement};
use crate::commands::links::change_links;
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

/// Sets a fault for the messages that a command names, or clears it. Warns if their links were already in the state
/// `unchanged`.
pub(super) fn set_fault(
    experiment: &mut Experiment,
    statement: &Statement,
    messages: &MessageSelector,
    unchanged: UnchangedLink,
    fault: LinkFault,
) -> Result<(), RunError> {
    let MessageSelector { next, kind, links } = messages;
    let filter = MessageFilter { kind: kind.clone(), next: *next };
    let id = experiment.fault_id(statement);
    let rule = FaultRule { fault, filter };
    change_links(experiment, statement, links, unchanged, &|cluster, links| cluster.set_link_fault(links, id, &rule))
}

/// Sets a fault for a random part of the messages that a command names. `what` is the name of the fault in the note.
fn set_random_fault(
    experiment: &mut Experiment,
    statement: &Statement,
    messages: &MessageSelector,
    what: &str,
    fault: LinkFault,
) -> Result<(), RunError> {
    let kind = messages.kind.as_ref().map_or_else(String::new, |kind| format!(" for {kind}"));
    set_fault(experiment, statement, messages, UnchangedLink::WithoutFault(what.to_owned(), kind), fault)
}

arguments! {
    /// `drop [next [N]] [TYPE] A [->] B`
    pub struct Drop { messages: MessageSelector }
}

impl Command for Drop {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "drop",
            summary: "Drop future messages on links: all messages, messages of one type, or the next N messages.",
            details: "Specify the links as in the `cut` command. With TYPE, such as `write`, only messages of that \
                      type are dropped. `next N` counts the messages in each direction of a link separately. `next` \
                      without a number means `next 1`. Messages already in flight are not dropped. If several `drop`, \
                      `hold` or `deliver` commands match the same message, only the newest one applies. The exception \
                      is a `hold` without TYPE or `next`, which always has the lowest priority. A fault that is \
                      limited by TYPE or `next` is called a filter. If several `loss` filters match the same message, \
                      only the newest one applies. A `loss` without TYPE or `next` applies only to messages that match \
                      no `loss` filter. `duplicate`, `reorder` and `delay` each follow the same rules as `loss`. \
                      `heal` cancels a `drop`, even if fewer than N messages have been dropped.",
            example: "drop next 2 write s1 -> s2",
            scripts: &["network/drop-loses-the-next-few-of-a-type"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        set_fault(experiment, statement, &self.messages, UnchangedLink::Same, LinkFault::Filter(FilterAction::Drop))
    }
}

arguments! {
    /// `hold [next [N]] [TYPE] A [->] B`
    pub struct Hold { messages: MessageSelector }
}

impl Command for Hold {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "hold",
            summary: "Hold messages on links, including those in flight, until `release`.",
            details: "Specify the links as in the `cut` command. To affect only some messages, give a message TYPE or \
                      `next N`, as in the `drop` command. With `next N`, only the next N messages to be sent are held; \
                      messages already in flight are not held. Cutting a link drops its held messages.",
            example: "hold s1 -> s2",
            scripts: &["network/what-is-held-is-released-in-order"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        set_fault(experiment, statement, &self.messages, UnchangedLink::Held, LinkFault::Filter(FilterAction::Hold))
    }
}

arguments! {
    /// `release [TYPE] A [->] B`
    pub struct Release { messages: AllMessages }
}

impl Command for Release {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "release",
            summary: "Deliver held messages in order, and stop holding new ones.",
            details: "Specify the links as in the `cut` command. Messages that were already in flight when the hold \
                      began arrive immediately. Messages sent during the hold start to cross the link at the release, \
                      and arrive after the link's delay. With TYPE, only messages of that type are released. If the \
                      `hold` command named no TYPE, you cannot release a single type: such a `release` only prints a \
                      note.",
            example: "release s1 s2",
            scripts: &["network/what-is-held-is-released-in-order"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let MessageSelector { kind, links, .. } = &self.messages;
        // While a whole link is held, one type cannot be released by itself.
        let unchanged = match kind {
            Some(_) => UnchangedLink::NotHeldByType,
            None => UnchangedLink::NotHeld,
        };
        change_links(experiment, statement, links, unchanged, &|cluster, links| {
            let release = |&ends| cluster.release(ends, kind.as_deref()).map(usize::from);
            links.iter().map(release).sum()
        })
    }
}

arguments! {
    /// `deliver [next [N]] [TYPE] A [->] B`
    pub struct Deliver { messages: MessageSelector }
}

impl Command for Deliver {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "deliver",
            summary: "Let messages pass despite `hold`, `drop` and `loss`. This also applies to messages that are \
                      already held.",
            details: "Specify the links as in the `cut` command. To affect only some messages, give a message TYPE or \
                      `next N`, as in the `drop` command. With `next N`, only N messages pass: first the messages that \
                      are already held, in order, and then newly sent messages. `deliver` does not let messages cross \
                      a cut link. Without `next`, the effect lasts until `heal`.",
            example: "deliver next 1 write s1 -> s2",
            scripts: &["network/deliver-lets-messages-pass-a-hold"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        set_fault(experiment, statement, &self.messages, UnchangedLink::Same, LinkFault::Filter(FilterAction::Deliver))
    }
}

arguments! {
    /// `loss [next [N]] [TYPE] A [->] B PERCENT`
    pub struct SetLoss { messages: MessageSelector, percent: Percent }
}

impl Command for SetLoss {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "loss",
            summary: "Drop a percentage of the messages on links at random; 0% turns this off.",
            details: "Specify the links as in the `cut` command. To affect only some messages, give a message TYPE or \
                      `next N`, as in the `drop` command. Random choices are independent per link: an extra message on \
                      one link does not change which messages another link loses. If you combine 0% with TYPE, the \
                      command clears the loss rate that was set for that message type. If you combine 0% with `next \
                      N`, the next N messages are exempt from loss.",
            example: "loss s1 s2 5%",
            scripts: &["network/a-link-loses-all-or-nothing-or-a-part"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let fault = LinkFault::Loss(Chance { millionths: self.percent });
        set_random_fault(experiment, statement, &self.messages, "loss", fault)
    }
}

arguments! {
    /// `duplicate [next [N]] [TYPE] A [->] B PERCENT [after TIME]`
    pub struct Duplicate { messages: MessageSelector, percent: Percent, time: Option<Duration> => behind("after") }
}

impl Command for Duplicate {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "duplicate",
            summary: "Duplicate a percentage of the messages on links at random; 0% turns this off.",
            details: "Specify the links as in the `cut` command. To affect only some messages, give a message TYPE or \
                      `next N`, as in the `drop` command. The copy is sent right after the original and gets its own \
                      delay. With `after`, the copy arrives TIME later than the original, so messages that were sent \
                      in the meantime can arrive before the copy.",
            example: "duplicate s1 -> s2 10%",
            scripts: &["network/duplicates-arrive-twice", "network/a-late-duplicate-arrives-behind-later-messages"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let fault =
            LinkFault::Duplicate { chance: Chance { millionths: self.percent }, lag: self.time.unwrap_or_default() };
        set_random_fault(experiment, statement, &self.messages, "duplicates", fault)
    }

    fn facts(&self) -> CommandFacts<'_> {
        let MessageSelector { next, kind, links } = &self.messages;
        let is_for_all = next.is_none() && kind.is_none() && links.from == LinkEnd::All;
        CommandFacts { fault: is_for_all.then_some(ScriptedFault::DuplicateEverything), ..CommandFacts::default() }
    }
}

arguments! {
    /// `reorder [next [N]] [TYPE] A [->] B PERCENT`
    pub struct Reorder { messages: MessageSelector, percent: Percent }
}

impl Command for Reorder {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "reorder",
            summary: "Reorder a percentage of the messages on links at random; 0% turns this off.",
            details: "Specify the links as in the `cut` command. To affect only some messages, give a message TYPE or \
                      `next N`, as in the `drop` command. A reordered message skips the link's delay and overtakes the \
                      messages in flight. All other messages keep their order.",
            example: "reorder s1 s2 25%",
            scripts: &["network/reorder-lets-messages-overtake"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let fault = LinkFault::Reorder(Chance { millionths: self.percent });
        set_random_fault(experiment, statement, &self.messages, "reordering", fault)
    }
}
