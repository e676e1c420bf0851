//! Faults for messages on links: `drop`, `hold`, `release`, `deliver`, `loss`, `duplicate` and `reorder`.

use crate::cluster::RunError;
use crate::experiment::command::{Command, Statement};
use crate::experiment::commands::links::change_links;
use crate::experiment::state::Experiment;
use crate::fault::{Chance, FaultRule, FilterAction, LinkFault, MessageFilter};
use crate::script::{AllMessages, CommandInfo, Duration, MessageSelector, Percent, arguments};
use crate::wording::UnchangedLink;

/// Sets a fault for the messages that a command names, or lifts it. Warns if their links were already in the state
/// `unchanged`.
pub(super) fn set_fault(
    experiment: &mut Experiment,
    (statement, messages): (&Statement, &MessageSelector),
    unchanged: UnchangedLink,
    fault: LinkFault,
) -> Result<(), RunError> {
    let MessageSelector { next, kind, links } = messages;
    let filter = MessageFilter { kind: kind.clone(), next: *next };
    let (id, rule) = (experiment.fault_id(statement), FaultRule { fault, filter });
    change_links(experiment, (statement, links), unchanged, |cluster, links| cluster.set_link_fault(links, id, &rule))
}

/// Sets a fault for a random part of the messages that a command names. `what` is the name of the fault in the warning, and is frozen.
fn set_random_fault(
    experiment: &mut Experiment,
    (statement, messages): (&Statement, &MessageSelector),
    what: &str,
    fault: LinkFault,
) -> Result<(), RunError> {
    let kind = messages.kind.as_ref().map_or_else(String::new, |kind| format!(" for {kind}"));
    set_fault(experiment, (statement, messages), UnchangedLink::WithoutFault(what.to_owned(), kind), fault)
}

arguments! {
    /// `drop [next [N]] [TYPE] A [->] B`
    pub struct Drop { messages: MessageSelector }
}

impl Command for Drop {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "drop",
            summary: "Messages on links are lost: all from now on, those of a type, or the next N.",
            details: "Links are named as with `cut`, and each direction counts for itself; `next` alone is `next 1`. \
                      Nothing in flight is lost. Of several filters that are for a message the newest decides, before \
                      the faults of the whole link: `drop`, `hold` and `deliver` are one kind of filter, losses, \
                      duplicates, reordering and delays each another. `heal` lifts what is left.",
            example: "drop next 2 write 0 -> 1",
            scripts: &["network/drop-loses-the-next-few-of-a-type"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        set_fault(experiment, (statement, &self.messages), UnchangedLink::Same, LinkFault::Filter(FilterAction::Drop))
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
            summary: "Lets messages on links wait, those in flight too, until `release`.",
            details: "Messages are named as with `drop`; the next N are those that are sent from now on, none in \
                      flight. A cut loses what is held.",
            example: "hold 0 -> 1",
            scripts: &["network/what-is-held-is-released-in-order"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        set_fault(experiment, (statement, &self.messages), UnchangedLink::Held, LinkFault::Filter(FilterAction::Hold))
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
            summary: "Lets messages that `hold` made wait go on, in their order, and holds no more of them.",
            details: "Links are named as with `cut`. What was in flight when it was held arrives at once; what was \
                      sent since takes the delay of its link, as if it were sent now. With a type only what is held \
                      of that type goes on, unless the whole link is held.",
            example: "release 0 1",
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
        change_links(experiment, (statement, links), unchanged, |cluster, links| {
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
            summary: "Messages pass where others are held, dropped or lost; those that are held go on first.",
            details: "Messages are named as with `drop`. Of the next N those that are held count first, in their \
                      order, then those that are sent. No cut lets any pass. Without `next` it holds until `heal`.",
            example: "deliver next 1 write 0 -> 1",
            scripts: &["network/deliver-lets-messages-pass-a-hold"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        set_fault(
            experiment,
            (statement, &self.messages),
            UnchangedLink::Same,
            LinkFault::Filter(FilterAction::Deliver),
        )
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
            summary: "Links lose this part of their messages from now on, drawn for each; 0% ends it.",
            details: "Messages are named as with `drop`. Draws are keyed: a message more on one link changes none on \
                      another. 0% with a type ends what is for that type, and for the next N spares them.",
            example: "loss 0 1 5%",
            scripts: &["network/a-link-loses-all-or-nothing-or-a-part"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let fault = LinkFault::Loss(Chance { millionths: self.percent });
        set_random_fault(experiment, (statement, &self.messages), "loss", fault)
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
            summary: "This part of the messages on links arrives twice from now on, drawn for each; 0% ends it.",
            details: "Messages are named as with `drop`. The copy is sent right behind the message, with a delay of \
                      its own. With `after` it arrives so much later than the message, behind those that were sent \
                      meanwhile.",
            example: "duplicate 0 -> 1 10%",
            scripts: &["network/duplicates-arrive-twice", "network/a-late-duplicate-arrives-behind-later-messages"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let fault =
            LinkFault::Duplicate { chance: Chance { millionths: self.percent }, lag: self.time.unwrap_or_default() };
        set_random_fault(experiment, (statement, &self.messages), "duplicates", fault)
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
            summary: "This share of the messages on links overtakes those under way, drawn for each; 0% ends it.",
            details: "Messages are named as with `drop`. They take no delay, and overtake what is under way; all \
                      others stay in their order.",
            example: "reorder 0 1 25%",
            scripts: &["network/reorder-lets-messages-overtake"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let fault = LinkFault::Reorder(Chance { millionths: self.percent });
        set_random_fault(experiment, (statement, &self.messages), "reordering", fault)
    }
}
