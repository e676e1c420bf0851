//! Decides for each message whether it is lost, held, delayed or duplicated on its link.
//!
//! [`Proxy::send`] decides when a message is sent, in this order. A cut loses the message. Then the newest `drop`,
//! `hold` or `deliver` that applies decides whether it passes. Then it may be lost at random. Then duplication,
//! reordering, the rate and the delay decide when it arrives, and whether twice. [`Proxy::arrive`] decides again when
//! the message reaches the end of the link, where a `hold` that was set meanwhile stops it. A cut that was set
//! meanwhile shows in the link's epoch.

use splitbrain_core::base::{Draw, NodeName, Span, Time, limits};
use splitbrain_core::fault::{CERTAIN, DeliveryOrder, FaultRule, FilterAction, LinkFault, time_to_send};
use splitbrain_core::machine::Payload;
use splitbrain_core::trace::{LossReason, MessageEvent};

use crate::faults::{ActiveFault, Precedence, filter_action};
use crate::link::{FaultKind, Link, LinkEnds};
use crate::proxy::Proxy;
use crate::registry::{FaultId, FaultRegistry};

/// A message that is sent, or that was held and is sent on.
#[derive(Clone, Copy, Debug)]
pub struct SentMessage<'a> {
    /// The current time.
    pub now: Time,
    /// The sender of the message.
    pub from: NodeName,
    /// The recipient of the message.
    pub to: NodeName,
    /// The body of the message.
    pub payload: &'a Payload,
    /// The length of the IP packet, if the message is one.
    pub packet_length: Option<usize>,
    /// The reason why the message is sent now.
    pub send_kind: SendKind,
}

impl SentMessage<'_> {
    /// Returns the delay on a link without faults. Packets in real time have none, because sending takes time itself.
    fn default_delay(&self) -> Span {
        if matches!(self.payload, Payload::Packet(_)) { Span(0) } else { limits::DEFAULT_DELAY }
    }
}

/// The reason why a message is sent now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendKind {
    /// A node sends the message.
    Sent,
    /// The message was held, and its hold is cleared. All faults except holds apply as if it were sent now.
    Released,
    /// The message was held, and `deliver` sends it on. Only a cut stops it.
    Delivered,
}

/// The decision about a message when it is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendResult {
    /// The message arrives, unless its link is cut before.
    Passes(Transit),
    /// The message is lost.
    Lost(LossReason),
    /// The message waits until it is released.
    Held,
}

/// A message in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transit {
    /// The epoch of the link when the message was sent. If the link has another epoch at the arrival, the message is
    /// lost.
    pub epoch: u32,
    /// The arrival of the message.
    pub arrival: Arrival,
    /// The arrival of the duplicate, if there is one.
    pub copy: Option<Arrival>,
    /// Whether holds at the end of the link stop it.
    pub hold_bypass: HoldBypass,
    /// Whether the message would have been lost or held without `deliver`, so that the trace must mention it.
    pub let_through: bool,
}

/// The arrival of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// The time of the arrival.
    pub at: Time,
    /// The event for the trace if the script delayed the message or let it overtake others. `None` on a link without
    /// such a fault.
    pub event: Option<MessageEvent>,
}

/// Whether a message passes holds, because of `deliver`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldBypass {
    /// Holds stop it.
    None,
    /// `deliver` chose this message, but no hold has tried to stop it yet. If one does, the trace must say so.
    Unreported,
    /// No hold stops it, and the trace says so already.
    Reported,
}

/// The decision about a message at the end of its link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArrivalResult {
    /// The node receives the message.
    Passes,
    /// The node receives the message, though a hold would have stopped it without `deliver`.
    LetThrough,
    /// The message waits until it is released.
    Waits,
}

/// Messages.
impl Proxy {
    /// Decides about a message that is sent.
    #[inline]
    pub fn send(&mut self, message: &SentMessage<'_>) -> SendResult {
        self.links.get_or_default((message.from, message.to)).send(message, &mut self.registry)
    }

    /// Decides about a message of the type `kind` that has reached the end of its link.
    #[inline]
    pub fn arrive(&mut self, ends: LinkEnds, kind: &str, hold_bypass: HoldBypass) -> ArrivalResult {
        match self.links.get_mut(ends) {
            Some(link) => link.arrive(kind, hold_bypass, &mut self.registry),
            None => ArrivalResult::Passes,
        }
    }

    /// Returns whether such a message would be held at the end of its link if no fault changes until then.
    #[must_use]
    pub fn would_hold(&self, ends: LinkEnds, kind: &str, hold_bypass: HoldBypass) -> bool {
        let filter = self.links.get(ends).and_then(|link| link.newest_filter(kind, applies_at_arrival));
        hold_bypass == HoldBypass::None && matches!(filter, Some((_, FilterAction::Hold)))
    }
}

/// The decision of the filters that a message may pass.
struct Admission {
    hold_bypass: HoldBypass,
    let_through: bool,
}

/// Messages.
impl Link {
    /// Decides about a message when it is sent.
    pub fn send(&mut self, message: &SentMessage<'_>, registry: &mut FaultRegistry) -> SendResult {
        if self.is_cut() {
            self.count_cut_effect(1, registry);
            return SendResult::Lost(LossReason::Cut);
        }
        let result = match self.filter(message.payload.kind(), message.send_kind, registry) {
            Ok(admission) => self.transmit(message, admission, registry),
            Err(stopped) => stopped,
        };
        self.clear_used_up(message.payload.kind(), registry);
        result
    }

    /// Applies the filters: `drop`, `hold` and `deliver`. Returns the decision as an error if they stop the message.
    fn filter(
        &mut self,
        kind: &str,
        send_kind: SendKind,
        registry: &mut FaultRegistry,
    ) -> Result<Admission, SendResult> {
        if send_kind == SendKind::Delivered {
            return Ok(Admission { hold_bypass: HoldBypass::Reported, let_through: false });
        }
        // All filters except holds apply to a released message, as if it were sent now. If holds did too,
        // `release write` could hand a message over to another `hold next`.
        let stops = |action| match action {
            FilterAction::Drop => true,
            FilterAction::Hold => send_kind == SendKind::Sent,
            FilterAction::Deliver => false,
        };
        let decides = |action| stops(action) || action == FilterAction::Deliver;
        let Some((filter, action)) = self.newest_filter(kind, |action, _| decides(action)) else {
            return Ok(Admission { hold_bypass: HoldBypass::None, let_through: false });
        };
        // Only matters if `deliver` decides: whether an older filter would have stopped the message.
        let let_through = self.newest_filter(kind, |action, _| stops(action)).is_some();
        self.count_decision(filter, true, registry);
        match action {
            FilterAction::Drop => Err(SendResult::Lost(LossReason::Drop)),
            FilterAction::Hold => Err(SendResult::Held),
            FilterAction::Deliver => Ok(Admission { hold_bypass: HoldBypass::Unreported, let_through }),
        }
    }

    /// Decides whether a message that the filters let pass is lost at random, and when it arrives.
    fn transmit(
        &mut self,
        message: &SentMessage<'_>,
        Admission { mut hold_bypass, mut let_through }: Admission,
        registry: &mut FaultRegistry,
    ) -> SendResult {
        if self.faults.is_empty() {
            // The usual case, without any draws.
            let arrival = self.arrival(message, None, registry);
            return SendResult::Passes(Transit { epoch: self.epoch, arrival, copy: None, hold_bypass, let_through });
        }
        // All faults draw before one of them decides. So `loss` changes no later draw of `delay`, and a script from
        // which a fault is removed still fails in the same way.
        let message_type = message.payload.kind();
        let loss = self.draw(FaultKind::Loss, message_type);
        let duplicate = self.draw(FaultKind::Duplicate, message_type);
        let reorder = self.draw(FaultKind::Reorder, message_type);
        let delay = self.draw(FaultKind::Delay, message_type);
        match loss {
            // `deliver` saves the message from being lost at random. The trace mentions that only if the draw would
            // have lost it.
            Some(loss) if hold_bypass != HoldBypass::None => let_through |= loss.is_chosen(),
            Some(loss) if self.choose(loss, registry) => return SendResult::Lost(LossReason::Loss),
            Some(_) | None => {}
        }
        let duplicate = duplicate.filter(|duplicate| self.choose(*duplicate, registry));
        let drawn_delay = delay.map(DrawnFault::delay);
        // If messages take no time on this link, there is none in flight to overtake.
        let span = drawn_delay.map_or(message.default_delay(), |(span, _)| span);
        let takes_time = self.rate().is_some() || span != Span(0) || self.last_arrival > message.now;
        let overtakes = match reorder {
            Some(reorder) if takes_time => self.choose(reorder, registry),
            Some(_) | None => false,
        };
        let arrival = if overtakes {
            Arrival { at: message.now, event: Some(MessageEvent::Reordered) }
        } else {
            self.arrival(message, drawn_delay, registry)
        };
        let copy = duplicate.map(|duplicate| self.arrival_of_copy(message, arrival.at, duplicate, delay, registry));
        // The delay has no effect on a message that overtakes others, but still has one on its duplicate.
        if (!overtakes || duplicate.is_some())
            && let Some(delay) = delay
        {
            self.count_decision(delay.deciding, true, registry);
        }
        // The trace mentions `deliver` already, so a hold at the end of the link must not add a second event.
        if let_through {
            hold_bypass = HoldBypass::Reported;
        }
        SendResult::Passes(Transit { epoch: self.epoch, arrival, copy, hold_bypass, let_through })
    }

    /// Returns when the duplicate of a message arrives: a fixed lag after the original, or else after its own delay.
    fn arrival_of_copy(
        &mut self,
        message: &SentMessage<'_>,
        original_arrival: Time,
        duplicate: DrawnFault<'_>,
        delay: Option<DrawnFault<'_>>,
        registry: &mut FaultRegistry,
    ) -> Arrival {
        if let LinkFault::Duplicate { lag, .. } = duplicate.deciding.fault
            && lag > Span(0)
        {
            let at = original_arrival + lag;
            return Arrival { at, event: Some(MessageEvent::Delayed { by: at - message.now }) };
        }
        // Deriving this draw from that of the original changes no draw of later messages.
        let own_delay = delay.map(|delay| DrawnFault { draw: delay.draw.named("copy"), ..delay });
        self.arrival(message, own_delay.map(DrawnFault::delay), registry)
    }

    /// Returns when a message arrives that is sent now: never before a message that was sent earlier, unless its delay
    /// is one by which messages overtake each other.
    fn arrival(
        &mut self,
        message: &SentMessage<'_>,
        delay: Option<(Span, DeliveryOrder)>,
        registry: &mut FaultRegistry,
    ) -> Arrival {
        let now = message.now;
        let rate = self.rate();
        let departure = match rate {
            Some((bits_per_second, id)) => {
                registry.count_effect(id, 1);
                // Only the body counts. The envelope belongs to the node protocol and not to the protocol under test,
                // and its length changes with the number of digits of the step.
                let length = match message.packet_length {
                    Some(length) => length as u64,
                    None => message.payload.length(),
                };
                self.busy_until = now.max(self.busy_until) + time_to_send(length, bits_per_second);
                self.busy_until
            }
            None => now,
        };
        let (span, order) = delay.unwrap_or((message.default_delay(), DeliveryOrder::AsSent));
        let at = match order {
            DeliveryOrder::AsSent => self.last_arrival.max(departure + span),
            DeliveryOrder::ByDelay => departure + span,
        };
        self.last_arrival = self.last_arrival.max(at);
        let is_set_by_script = delay.is_some() || rate.is_some();
        let event = if is_set_by_script { Some(MessageEvent::Delayed { by: at - now }) } else { None };
        Arrival { at, event }
    }

    /// Decides about a message that has reached the end of the link. Only filters without an end apply here, since
    /// [`MessageFilter::next`](splitbrain_core::fault::MessageFilter::next) counts messages when they are sent.
    pub fn arrive(&mut self, kind: &str, hold_bypass: HoldBypass, registry: &mut FaultRegistry) -> ArrivalResult {
        let Some((filter, action)) = self.newest_filter(kind, applies_at_arrival) else { return ArrivalResult::Passes };
        match hold_bypass {
            HoldBypass::Unreported if action == FilterAction::Hold => ArrivalResult::LetThrough,
            HoldBypass::Unreported | HoldBypass::Reported => ArrivalResult::Passes,
            HoldBypass::None => {
                // A newer `deliver` may decide instead of a hold; the trace mentions it only if there is a hold.
                let holds = |action, rule: &FaultRule| action == FilterAction::Hold && applies_at_arrival(action, rule);
                let is_held = self.newest_filter(kind, holds).is_some();
                self.count_decision(filter, true, registry);
                match action {
                    FilterAction::Hold => ArrivalResult::Waits,
                    FilterAction::Drop | FilterAction::Deliver if is_held => ArrivalResult::LetThrough,
                    FilterAction::Drop | FilterAction::Deliver => ArrivalResult::Passes,
                }
            }
        }
    }
}

/// Returns whether a filter applies at the end of the link. `drop` only applies to messages when they are sent.
fn applies_at_arrival(action: FilterAction, rule: &FaultRule) -> bool {
    action != FilterAction::Drop && rule.filter.next.is_none()
}

/// The fault that decides about a message of this type.
#[derive(Clone, Copy)]
struct DecidingFault<'m> {
    id: FaultId,
    fault: LinkFault,
    precedence: Precedence,
    message_type: &'m str,
}

impl<'m> DecidingFault<'m> {
    fn of(fault: &ActiveFault, message_type: &'m str) -> Self {
        Self { id: fault.id, fault: fault.rule.fault, precedence: fault.precedence, message_type }
    }
}

/// The fault that decides about a message, with its draw for that message.
#[derive(Clone, Copy)]
struct DrawnFault<'m> {
    deciding: DecidingFault<'m>,
    draw: Draw,
}

impl DrawnFault<'_> {
    /// Returns whether the draw falls within the probability of the fault.
    fn is_chosen(self) -> bool {
        self.draw.below(CERTAIN) < self.deciding.fault.chance()
    }

    fn delay(self) -> (Span, DeliveryOrder) {
        match self.deciding.fault {
            LinkFault::Delay(delay) => (delay.draw(self.draw), delay.order),
            other => unreachable!("{other:?} is no delay"),
        }
    }
}

/// Finding the fault that decides.
impl Link {
    /// Returns the newest filter for messages of this type among those that `which` selects, with its action.
    fn newest_filter<'m>(
        &self,
        message_type: &'m str,
        which: impl Fn(FilterAction, &FaultRule) -> bool,
    ) -> Option<(DecidingFault<'m>, FilterAction)> {
        let is_selected = |rule: &FaultRule| filter_action(rule).is_some_and(|action| which(action, rule));
        let filter = self.faults.get(&FaultKind::Filter)?.deciding(message_type, is_selected)?;
        Some((DecidingFault::of(filter, message_type), filter_action(&filter.rule)?))
    }

    /// Draws for a message, and returns the fault of this kind that decides.
    fn draw<'m>(&mut self, kind: FaultKind, message_type: &'m str) -> Option<DrawnFault<'m>> {
        let (fault, draw) = self.faults.get_mut(&kind)?.draw(message_type)?;
        Some(DrawnFault { deciding: DecidingFault::of(fault, message_type), draw })
    }

    /// Returns whether the fault chooses the message, and counts that as a decision of the fault.
    fn choose(&mut self, drawn: DrawnFault<'_>, registry: &mut FaultRegistry) -> bool {
        let is_chosen = drawn.is_chosen();
        // A probability of 0 exempts messages from an older fault: each message that it does not choose is an effect.
        let has_effect = is_chosen || drawn.deciding.fault.is_nothing();
        self.count_decision(drawn.deciding, has_effect, registry);
        is_chosen
    }

    /// Counts a decision of a fault about a message, for the warning about faults without effect and for the end of a
    /// fault for the next few messages.
    fn count_decision(&mut self, deciding: DecidingFault<'_>, has_effect: bool, registry: &mut FaultRegistry) {
        registry.count_message(deciding.id, has_effect);
        let faults = self.faults.get_mut(&FaultKind::of(deciding.fault)).expect("the fault is in force");
        // The fault stays in force until all others have decided about the message.
        self.has_used_up |= faults.count_down(deciding.message_type, deciding.precedence);
    }
}
