//! Draws the messages that a rapid fault aims at. No fault knows a protocol: message types come from the run.

use std::sync::Arc;

use splitbrain_core::base::NodeName;

use crate::action::{SelectedLinks, SelectedMessages, SelectedNodes};
use crate::faults::testbed::Testbed;
use crate::run::traffic::{MessageHeader, TypeIndex};

/// Messages that will probably be sent soon. `None` stands for any.
pub struct Aim {
    pub kind: Option<Arc<str>>,
    pub from: Option<NodeName>,
    pub to: Option<NodeName>,
}

impl From<Aim> for SelectedMessages {
    fn from(Aim { kind, from, to }: Aim) -> Self {
        Self { kind, links: SelectedLinks::one_way(one_or_all(from), one_or_all(to)) }
    }
}

pub fn one_or_all(node: Option<NodeName>) -> SelectedNodes {
    node.map_or(SelectedNodes::All, SelectedNodes::from)
}

/// Draws the messages that a fault aims at.
pub fn aim(testbed: &mut Testbed<'_>) -> Aim {
    type Way = fn(&mut Testbed<'_>) -> Aim;
    let ways: [(u64, Way); 4] = [(4, reaction), (3, like_focus), (3, any_type), (2, answers)];
    let way = testbed.rng.weighted(&ways);
    way(testbed)
}

/// Aims at what the recipient of the focus will probably send in its step.
fn reaction(testbed: &mut Testbed<'_>) -> Aim {
    let Some(focus) = testbed.focus.filter(|focus| focus.to.is_server()) else { return any_type(testbed) };
    let reaction = testbed.rng.any_of(&testbed.traffic.reactions(focus.kind));
    let is_answer = reaction.is_none_or(|reaction| reaction.is_answer);
    let to = if is_answer { focus.from } else { testbed.other_server(focus.to) };
    around_link(testbed, reaction.map(|reaction| reaction.kind), focus.to, to)
}

fn like_focus(testbed: &mut Testbed<'_>) -> Aim {
    let Some(MessageHeader { from, to, kind }) = testbed.focus else { return any_type(testbed) };
    around_link(testbed, Some(kind), from, to)
}

/// Aims at any type that the run has seen, however rare its messages are.
fn any_type(testbed: &mut Testbed<'_>) -> Aim {
    let from = testbed.draw_target_server();
    let types = testbed.traffic.types();
    let kind = if types > 0 { Some(testbed.rng.index(types)) } else { None };
    let to = testbed.other_server(from);
    around_link(testbed, kind, from, to)
}

/// Aims at a type on a link, on all links of its sender, or on all links of its recipient.
fn around_link(testbed: &mut Testbed<'_>, kind: Option<TypeIndex>, from: NodeName, to: NodeName) -> Aim {
    let (from, to) =
        testbed.rng.weighted(&[(2, (Some(from), Some(to))), (2, (Some(from), None)), (1, (None, Some(to)))]);
    Aim { kind: kind.and_then(|kind| testbed.type_name(kind)), from, to }
}

/// Aims at a type that has been an answer, to a server that will probably ask for one.
fn answers(testbed: &mut Testbed<'_>) -> Aim {
    let kinds: Vec<_> =
        (0..testbed.traffic.types()).filter(|kind| !testbed.traffic.questions(*kind).is_empty()).collect();
    let kind = testbed.rng.any_of(&kinds);
    let to = testbed.draw_target_server();
    let other = testbed.other_server(to);
    let from = if testbed.rng.one_in(2) { Some(other) } else { None };
    Aim { kind: kind.and_then(|kind| testbed.type_name(kind)), from, to: Some(to) }
}
