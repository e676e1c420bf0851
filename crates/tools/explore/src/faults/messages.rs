//! Faults that hit messages of one type. They do not apply to packets, which have no types.

use splitbrain_core::base::Span;

use crate::action::LinkAction;
use crate::faults::aim::aim;
use crate::faults::definition::{Fault, RapidForm};
use crate::faults::kinds::NETWORK;
use crate::faults::shape::has_typed_messages;
use crate::faults::testbed::Testbed;
use crate::run::live::RunEnd;
use crate::switches::ScheduleFault::{Delays, Duplicates, Losses};

pub static FAULTS: &[Fault] = &[DROP, HOLD, DUPLICATE];

/// The next message of a type is lost, or all of them.
const DROP: Fault = Fault {
    kind: Some(&NETWORK),
    rapid: Some(RapidForm { weight: 8, applies_to: has_typed_messages, switches: &[Losses], inject: rapid_drop }),
    episode: None,
};

fn rapid_drop(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let messages = aim(testbed).into();
    let fault = if testbed.rng.one_in(2) { LinkAction::DropNext(messages) } else { LinkAction::Drop(messages) };
    testbed.inject(fault)
}

/// The next message of a type arrives late, or all of them.
const HOLD: Fault = Fault {
    kind: Some(&NETWORK),
    rapid: Some(RapidForm { weight: 12, applies_to: has_typed_messages, switches: &[Delays], inject: rapid_hold }),
    episode: None,
};

/// A single message that is held stays so until the nemesis releases it, at another moment.
fn rapid_hold(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let messages = aim(testbed).into();
    let fault = if testbed.rng.one_in(2) { LinkAction::HoldNext(messages) } else { LinkAction::Hold(messages) };
    testbed.inject(fault)
}

/// A message arrives twice.
const DUPLICATE: Fault = Fault {
    kind: Some(&NETWORK),
    rapid: Some(RapidForm {
        weight: 6,
        applies_to: has_typed_messages,
        switches: &[Duplicates],
        inject: rapid_duplicate,
    }),
    episode: None,
};

/// The copy arrives within the round of its message, some rounds later, or after timeouts.
fn rapid_duplicate(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let aim = aim(testbed);
    let timeout = testbed.timeout;
    let longest_ms = testbed.rng.one_of(&[4, 30, 3 * timeout.0 / 1_000]);
    let lag = Span::milliseconds(1 + testbed.rng.below(longest_ms));
    testbed.perform(LinkAction::DuplicateNext { messages: aim.into(), lag: Some(lag) })
}
