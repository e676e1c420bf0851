//! Tests the effect of each fault on messages, and that no draw depends on another.

use splitbrain_core::base::{Span, Time};
use splitbrain_core::fault::{Chance, Delay, DeliveryOrder, Distribution};
use splitbrain_core::machine::Payload;
use splitbrain_core::trace::{LossReason, MessageEvent};

use super::*;
use crate::{Arrival, ArrivalResult, HoldBypass, SendKind, SendResult, SentMessage, Transit};

const A: NodeName = NodeName::server(1);
const B: NodeName = NodeName::server(2);
const C: NodeName = NodeName::server(3);
const AB: LinkEnds = (A, B);
const BA: LinkEnds = (B, A);
const LINE: usize = 7;

const HALF: LinkFault = LinkFault::Loss(Chance { millionths: 500_000 });
const DROP: LinkFault = LinkFault::Filter(FilterAction::Drop);
const HOLD: LinkFault = LinkFault::Filter(FilterAction::Hold);
const DELIVER: LinkFault = LinkFault::Filter(FilterAction::Deliver);

/// A proxy with short functions that put faults in force and send messages.
#[derive(Default)]
struct Bench {
    proxy: Proxy,
}

fn all() -> MessageFilter {
    MessageFilter::everything()
}

fn of(kind: &str) -> MessageFilter {
    MessageFilter { kind: Some(kind.to_owned()), next: None }
}

fn next(next: u64, kind: &str) -> MessageFilter {
    MessageFilter { kind: Some(kind.to_owned()), next: Some(next) }
}

fn certain(fault: fn(Chance) -> LinkFault) -> LinkFault {
    fault(Chance { millionths: 1_000_000 })
}

fn duplicate(chance: Chance) -> LinkFault {
    LinkFault::Duplicate { chance, lag: Span(0) }
}

fn delay(base: u64, jitter: u64) -> LinkFault {
    let (base, jitter) = (Span::milliseconds(base), Span::milliseconds(jitter));
    LinkFault::Delay(Delay { base, jitter, distribution: Distribution::Uniform, order: DeliveryOrder::AsSent })
}

impl Bench {
    fn order(&mut self, name: &'static str, text: &str) -> FaultId {
        self.proxy.registry.register(1, LINE, name, text)
    }

    fn put_as(&mut self, text: &str, ends: LinkEnds, filter: MessageFilter, fault: LinkFault) -> bool {
        let order = self.order(name_of(fault), text);
        self.proxy.set_fault(ends, order, &FaultRule { fault, filter })
    }

    fn put(&mut self, ends: LinkEnds, filter: MessageFilter, fault: LinkFault) -> bool {
        self.put_as(&format!("{fault:?} {filter:?}"), ends, filter, fault)
    }

    fn deliver(&mut self, ends: LinkEnds, filter: &MessageFilter, held: u64) {
        let order = self.order("deliver", "deliver");
        self.proxy.deliver(&[(ends, held)], order, filter);
    }

    fn cut(&mut self, ends: LinkEnds) -> bool {
        let order = self.order("cut", "cut");
        self.proxy.cut(ends, order, CutLayer::Pair, 0)
    }

    fn send_as(&mut self, send_kind: SendKind, (from, to): LinkEnds, now: u64, kind: &str) -> SendResult {
        let payload = Payload::text(kind, "{}");
        self.proxy.send(&SentMessage { now: Time(now), from, to, payload: &payload, packet_length: None, send_kind })
    }

    fn send(&mut self, ends: LinkEnds, now: u64, kind: &str) -> SendResult {
        self.send_as(SendKind::Sent, ends, now, kind)
    }

    fn transit(&mut self, ends: LinkEnds, now: u64, kind: &str) -> Transit {
        match self.send(ends, now, kind) {
            SendResult::Passes(transit) => transit,
            verdict @ (SendResult::Lost(_) | SendResult::Held) => panic!("{verdict:?}"),
        }
    }

    fn arrival(&mut self, ends: LinkEnds, now: u64, kind: &str) -> u64 {
        self.transit(ends, now, kind).arrival.at.0
    }

    /// Sends a message of each type, and returns a letter for each: `.` if it passes, `!` if it is let through, `h` if
    /// it is held, `c`, `d` or `l` if it is lost by a cut, a filter or a loss.
    fn fates(&mut self, kinds: &[&str]) -> String {
        kinds.iter().map(|kind| character(self.send(AB, 0, kind))).collect()
    }

    fn idle(&mut self) -> Vec<String> {
        self.proxy.registry.take_unused().into_iter().map(|idle| idle.finding().signature()).collect()
    }
}

fn name_of(fault: LinkFault) -> &'static str {
    match fault {
        LinkFault::Cut(_) => "cut",
        LinkFault::Filter(FilterAction::Drop) => "drop",
        LinkFault::Filter(FilterAction::Hold) => "hold",
        LinkFault::Filter(FilterAction::Deliver) => "deliver",
        LinkFault::Loss(_) => "loss",
        LinkFault::Duplicate { .. } => "duplicate",
        LinkFault::Reorder(_) => "reorder",
        LinkFault::Delay(_) => "delay",
        LinkFault::Rate(_) => "rate",
    }
}

fn character(verdict: SendResult) -> char {
    match verdict {
        SendResult::Passes(Transit { let_through: true, .. }) => '!',
        SendResult::Passes(_) => '.',
        SendResult::Held => 'h',
        SendResult::Lost(LossReason::Cut) => 'c',
        SendResult::Lost(LossReason::Drop) => 'd',
        SendResult::Lost(LossReason::Loss) => 'l',
        SendResult::Lost(LossReason::Dead | LossReason::Reset) => {
            unreachable!("the proxy knows neither nodes nor connections")
        }
    }
}

#[test]
fn default_delay_is_one_millisecond() {
    let mut bench = Bench::default();
    let usual = Arrival { at: Time(1_005), event: None };
    assert_eq!(bench.transit(AB, 5, "write").arrival, usual);
    bench.put(AB, all(), delay(50, 0));
    assert_eq!(bench.transit(AB, 5, "write").arrival.event, Some(MessageEvent::Delayed { by: Span(50_000) }));
    assert_eq!(bench.transit(BA, 5, "write").arrival, usual);
    assert_eq!(bench.transit((A, C), 5, "write").arrival, usual);
}

#[test]
fn delay_keeps_spacing_of_messages() {
    let mut bench = Bench::default();
    bench.put(AB, all(), delay(50, 0));
    let arrivals: Vec<_> = (0..5).map(|number| bench.arrival(AB, number * 10, "write")).collect();
    assert_eq!(arrivals, [50_000, 50_010, 50_020, 50_030, 50_040]);
}

#[test]
fn messages_stay_in_order_until_the_link_is_cut() {
    let mut bench = Bench::default();
    bench.put(AB, all(), delay(50, 0));
    assert_eq!(bench.arrival(AB, 0, "write"), 50_000);
    bench.put(AB, all(), delay(2, 0));
    assert_eq!(bench.arrival(AB, 1_000, "write"), 50_000);
    bench.cut(AB);
    bench.proxy.mend(AB);
    assert_eq!(bench.arrival(AB, 1_000, "write"), 3_000);
}

#[test]
fn cut_loses_messages_in_flight_even_if_restored() {
    let mut bench = Bench::default();
    let before = bench.transit(AB, 0, "write").epoch;
    assert_eq!(bench.proxy.epoch(AB), before);
    assert!(bench.cut(AB) && !bench.cut(AB), "it was cut already");
    assert_eq!(bench.send(AB, 0, "write"), SendResult::Lost(LossReason::Cut));
    assert!(matches!(bench.send(BA, 0, "write"), SendResult::Passes(_)));
    assert!(bench.proxy.mend(AB) && !bench.proxy.mend(AB), "it was open already");
    assert_ne!(bench.proxy.epoch(AB), before);
    let after = bench.transit(AB, 0, "write").epoch;
    assert_eq!(bench.proxy.epoch(AB), after);
}

#[test]
fn restoring_links_of_node_keeps_other_cuts_and_partition() {
    let mut bench = Bench::default();
    for ends in [AB, BA, (B, C)] {
        bench.cut(ends);
    }
    let order = bench.order("partition", "partition");
    bench.proxy.begin_partition(order, |_| false);
    assert!(bench.proxy.cut(BA, order, CutLayer::Partition, 0), "it was open in this layer");
    bench.proxy.mend_links_of(A);
    assert!(!bench.proxy.is_cut_one_way(AB) && bench.proxy.is_cut_one_way(BA) && bench.proxy.is_cut_one_way((B, C)));
    assert!(bench.proxy.mend(BA) && !bench.proxy.is_cut_one_way(BA), "a link is restored in both layers");
}

#[test]
fn partition_lasts_until_heal_and_cuts_new_nodes() {
    let mut bench = Bench::default();
    let first = bench.order("partition", "partition 1 | 2");
    bench.proxy.begin_partition(first, |_| false);
    assert_eq!(bench.proxy.partition, Some(first));
    let second = bench.order("partition", "partition 1 2 | 3");
    bench.proxy.begin_partition(second, |_| false);
    assert_eq!(bench.proxy.partition, Some(second));
    assert_eq!(bench.idle(), ["no-message partition"]);
    assert!(bench.proxy.cut(AB, second, CutLayer::Partition, 0));
    assert_eq!(bench.fates(&["write"]), "c");
    bench.proxy.heal();
    assert_eq!((bench.proxy.partition, bench.idle(), bench.fates(&["write"])), (None, vec![], ".".to_owned()));
}

#[test]
fn faults_apply_in_order_of_precedence() {
    let mut bench = Bench::default();
    bench.put(AB, all(), certain(duplicate));
    assert!(bench.transit(AB, 0, "write").copy.is_some());
    bench.put(AB, all(), certain(LinkFault::Loss));
    assert_eq!(bench.fates(&["write"]), "l");
    assert!(bench.put(AB, all(), HOLD) && !bench.put(AB, all(), HOLD), "it is held already");
    assert_eq!(bench.fates(&["write"]), "h");
    bench.put(AB, of("write"), DROP);
    assert_eq!(bench.fates(&["write", "read"]), "dh");
    bench.cut(AB);
    assert_eq!(bench.fates(&["write"]), "c");
    bench.proxy.heal();
    assert_eq!(bench.fates(&["write"]), ".");
}

#[test]
fn only_newest_filter_decides_and_counts_down() {
    let mut bench = Bench::default();
    bench.put(AB, of("write"), HOLD);
    bench.put(AB, next(2, "write"), DROP);
    assert_eq!(bench.fates(&["read", "write", "write", "write"]), ".ddh");
    bench.put(AB, next(3, "write"), DROP);
    bench.put(AB, next(1, "write"), HOLD);
    assert_eq!(bench.fates(&["write", "write", "write", "write", "write"]), "hdddh");
    // A filter without an end replaces the earlier one for the same type.
    bench.put(AB, of("write"), DROP);
    assert_eq!(bench.fates(&["write"]), "d");
    assert!(!bench.proxy.release(AB, Some("write")), "its place is taken");
    assert_eq!(bench.idle(), [""; 0]);
}

#[test]
fn selective_fault_overrides_fault_of_whole_link() {
    let mut bench = Bench::default();
    bench.put(AB, of("write"), certain(LinkFault::Loss));
    bench.put(AB, all(), HALF);
    assert_eq!(bench.fates(&["write"; 20]), "l".repeat(20), "also if that is newer");
    bench.put(AB, next(1, "read"), delay(20, 0));
    bench.put(AB, all(), delay(5, 0));
    bench.put(AB, all(), LinkFault::Loss(Chance { millionths: 0 }));
    assert_eq!(bench.arrival(AB, 0, "read"), 20_000);
    bench.cut(AB);
    bench.proxy.mend(AB);
    assert_eq!(bench.arrival(AB, 0, "read"), 5_000);
}

#[test]
fn zero_probability_clears_faults_of_same_type_or_all() {
    for fault in [LinkFault::Loss, duplicate, LinkFault::Reorder] {
        let mut bench = Bench::default();
        let nothing = fault(Chance { millionths: 0 });
        bench.put(AB, all(), certain(fault));
        bench.put(AB, of("write"), certain(fault));
        bench.put(AB, next(5, "read"), certain(fault));
        assert!(bench.put(AB, of("write"), nothing) && !bench.put(AB, of("write"), nothing));
        assert!(bench.put(AB, all(), nothing) && !bench.put(AB, all(), nothing));
        assert_eq!(bench.proxy.status().map(|(_, standing)| standing.len()).sum::<usize>(), 0);
        assert_eq!(bench.idle().len(), 3);
    }
    let mut bench = Bench::default();
    bench.put(AB, all(), certain(LinkFault::Loss));
    bench.put(AB, next(2, "write"), LinkFault::Loss(Chance { millionths: 0 }));
    assert_eq!((bench.fates(&["write", "write", "write"]).as_str(), bench.idle()), ("..l", vec![]), "two are spared");
    let mut bench = Bench::default();
    assert!(bench.put(AB, all(), LinkFault::Rate(5)) && bench.put(AB, all(), LinkFault::Rate(0)));
    assert!(!bench.put(AB, all(), LinkFault::Rate(0)));
}

#[test]
fn deliver_bypasses_all_faults_but_cuts() {
    let mut bench = Bench::default();
    bench.put(AB, of("write"), DROP);
    bench.put(AB, all(), HOLD);
    bench.put(AB, all(), certain(LinkFault::Loss));
    bench.deliver(AB, &next(2, "write"), 0);
    bench.deliver(AB, &next(1, "read"), 0);
    assert_eq!(bench.fates(&["write", "read", "write", "write", "read"]), "!!!dh");
    bench.deliver(AB, &next(3, "write"), 2);
    assert_eq!(bench.fates(&["write", "write"]), "!d", "two of the three were held");
    bench.deliver(AB, &of("write"), 0);
    bench.cut(AB);
    assert_eq!(bench.fates(&["write"]), "c");
    bench.proxy.mend(AB);
    assert_eq!(bench.fates(&["write", "write"]), "!!");
    bench.proxy.heal();
    bench.deliver(AB, &all(), 0);
    assert_eq!(bench.fates(&["write"]), ".", "nothing would have stopped it");
}

#[test]
fn released_message_bypasses_holds_and_delivered_one_also_loss() {
    let mut bench = Bench::default();
    bench.put(AB, all(), HOLD);
    assert_eq!(character(bench.send_as(SendKind::Released, AB, 0, "write")), '.');
    bench.put(AB, of("write"), DROP);
    assert_eq!(character(bench.send_as(SendKind::Released, AB, 0, "write")), 'd');
    assert_eq!(character(bench.send_as(SendKind::Delivered, AB, 0, "write")), '.');
    bench.put(AB, all(), certain(LinkFault::Loss));
    assert_eq!(character(bench.send_as(SendKind::Delivered, AB, 0, "write")), '!');
}

#[test]
fn hold_stops_arriving_message_unless_delivered() {
    let mut bench = Bench::default();
    let arrive = |bench: &mut Bench, kind, hold_bypass| {
        let would_hold = bench.proxy.would_hold(AB, kind, hold_bypass);
        let decision = bench.proxy.arrive(AB, kind, hold_bypass);
        assert_eq!(would_hold, decision == ArrivalResult::Waits);
        decision
    };
    assert_eq!(arrive(&mut bench, "write", HoldBypass::None), ArrivalResult::Passes);
    bench.put(AB, next(5, "write"), HOLD);
    assert_eq!(
        arrive(&mut bench, "write", HoldBypass::None),
        ArrivalResult::Passes,
        "the next five are those that are sent"
    );
    bench.put(AB, of("write"), HOLD);
    assert_eq!(arrive(&mut bench, "write", HoldBypass::None), ArrivalResult::Waits);
    assert_eq!(arrive(&mut bench, "read", HoldBypass::None), ArrivalResult::Passes);
    assert_eq!(arrive(&mut bench, "write", HoldBypass::Unreported), ArrivalResult::LetThrough);
    assert_eq!(arrive(&mut bench, "write", HoldBypass::Reported), ArrivalResult::Passes);
    bench.put(AB, all(), HOLD);
    assert_eq!(arrive(&mut bench, "read", HoldBypass::None), ArrivalResult::Waits);
    bench.deliver(AB, &of("read"), 0);
    assert_eq!(arrive(&mut bench, "read", HoldBypass::None), ArrivalResult::LetThrough);
    assert_eq!(arrive(&mut bench, "write", HoldBypass::None), ArrivalResult::Waits);
}

#[test]
fn release_clears_holds_of_one_type_or_all() {
    let mut bench = Bench::default();
    for filter in [of("write"), next(9, "write"), of("read"), all()] {
        bench.put(AB, filter, HOLD);
    }
    assert!(bench.proxy.release(AB, Some("write")) && !bench.proxy.release(AB, Some("write")));
    assert!(bench.proxy.is_held(AB));
    assert!(bench.proxy.release(AB, None) && !bench.proxy.release(AB, None));
    assert_eq!(bench.fates(&["write", "read"]), "..");
}

#[test]
fn duplicate_keeps_order_and_has_own_delay() {
    let mut bench = Bench::default();
    bench.put(AB, all(), certain(duplicate));
    bench.put_as("delay", AB, all(), delay(50, 40));
    let Transit { arrival, copy, .. } = bench.transit(AB, 0, "write");
    let copy = copy.expect("it is certain");
    assert!(copy.at >= arrival.at);
    let draws = |duplicated: bool| {
        let mut bench = Bench::default();
        if duplicated {
            bench.put(AB, all(), certain(duplicate));
        }
        bench.put_as("delay", AB, all(), delay(50, 40));
        (0..20).map(|number| bench.arrival(AB, number * 1_000_000, "write")).collect::<Vec<_>>()
    };
    assert_eq!(draws(false), draws(true), "the copies' draws shift no other");
    let mut copies = (1..=50).map(|number| {
        let Transit { arrival, copy, .. } = bench.transit(AB, number * 1_000_000, "write");
        copy.expect("it is certain").at - arrival.at
    });
    assert!(copies.any(|later| later > Span(0)), "a copy has its own delay");
}

#[test]
fn reordered_message_overtakes_without_moving_others() {
    let mut bench = Bench::default();
    bench.put(AB, all(), delay(50, 0));
    bench.put(AB, next(1, "read"), certain(LinkFault::Reorder));
    assert_eq!(bench.arrival(AB, 0, "write"), 50_000);
    assert_eq!(bench.transit(AB, 10, "read").arrival, Arrival { at: Time(10), event: Some(MessageEvent::Reordered) });
    assert_eq!(bench.arrival(AB, 20, "write"), 50_020);
    bench.put(AB, next(1, "read"), certain(LinkFault::Reorder));
    bench.put(AB, all(), delay(2, 0));
    assert_eq!(bench.arrival(AB, 30, "read"), 30);
    assert_eq!(bench.arrival(AB, 40, "write"), 50_020, "those that were not chosen stay in their order");
    let mut bench = Bench::default();
    bench.put(AB, all(), delay(0, 0));
    bench.put(AB, all(), certain(LinkFault::Reorder));
    assert_eq!(
        bench.transit(AB, 5, "write").arrival.event,
        Some(MessageEvent::Delayed { by: Span(0) }),
        "there is nothing to overtake"
    );
}

#[test]
fn rate_serializes_messages_before_delay() {
    let mut bench = Bench::default();
    // Two bytes take two milliseconds.
    bench.put(AB, all(), LinkFault::Rate(8_000));
    assert_eq!((bench.arrival(AB, 0, "write"), bench.arrival(AB, 0, "write")), (3_000, 5_000));
    bench.put(AB, all(), delay(50, 0));
    let Arrival { at, event } = bench.transit(AB, 1_000, "write").arrival;
    assert_eq!((at, event), (Time(56_000), Some(MessageEvent::Delayed { by: Span(55_000) })));
    assert_eq!(bench.arrival(BA, 0, "write"), 1_000, "the other direction has no rate");
    bench.put(AB, all(), LinkFault::Rate(0));
    bench.put(AB, all(), certain(duplicate));
    bench.put(AB, all(), LinkFault::Rate(16_000));
    let Transit { arrival, copy, .. } = bench.transit(AB, 100_000, "write");
    assert_eq!((arrival.at, copy.map(|copy| copy.at)), (Time(151_000), Some(Time(152_000))));
}

#[test]
fn each_fault_counts_its_effects() {
    for (fault, kinds) in [
        (DROP, "write"),
        (HOLD, "write"),
        (DELIVER, "write"),
        (certain(LinkFault::Loss), "write"),
        (certain(duplicate), "write"),
        (certain(LinkFault::Reorder), "write"),
        (delay(5, 0), "write"),
        (LinkFault::Rate(1_000_000), "write"),
    ] {
        let mut bench = Bench::default();
        bench.put(AB, all(), fault);
        bench.put(BA, all(), fault);
        let name = name_of(fault);
        let text = format!("no-message {name}");
        let idle = |bench: &Bench| {
            bench.proxy.registry.unused_so_far().into_iter().map(|idle| idle.finding().signature()).collect::<Vec<_>>()
        };
        assert_eq!(idle(&bench), [text.clone(), text], "{name}");
        bench.send(AB, 0, kinds);
        assert_eq!(idle(&bench).len(), 1, "{name}");
        bench.proxy.heal();
        bench.proxy.reset_pace();
        assert_eq!((idle(&bench).len(), bench.idle().len()), (0, 1), "{name}");
    }
}

#[test]
fn fault_that_spares_all_messages_is_reported() {
    let mut bench = Bench::default();
    bench.put(AB, of("write"), LinkFault::Loss(Chance { millionths: 1 }));
    bench.fates(&["write", "read", "write", "write"]);
    bench.put(AB, of("accept"), DROP);
    bench.proxy.heal();
    assert_eq!(bench.idle(), ["type-never-sent drop accept", "messages-spared loss",]);
}

#[test]
fn only_a_prevented_transfer_is_an_effect_of_a_cut() {
    for (purpose, unused) in [(ProbePurpose::Transfer, 0), (ProbePurpose::Comparison, 2)] {
        let mut bench = Bench::default();
        bench.cut(AB);
        bench.put(BA, all(), HOLD);
        assert!(!bench.proxy.probe(A, B, purpose) && bench.proxy.probe(A, C, purpose));
        bench.proxy.heal();
        assert_eq!(bench.idle().len(), unused);
    }
}

/// Returns a bench with all faults that draw, on two links.
fn eventful() -> Bench {
    let mut bench = Bench::default();
    for ends in [AB, BA] {
        for fault in [LinkFault::Loss, duplicate, LinkFault::Reorder] {
            bench.put(ends, all(), fault(Chance { millionths: 300_000 }));
        }
        bench.put(ends, all(), delay(50, 40));
    }
    bench
}

/// Sends the n-th write on a link, and returns the result. Writes are so far apart that none waits for another.
fn fate(bench: &mut Bench, ends: LinkEnds, number: u64) -> String {
    let now = number * 1_000_000;
    match bench.send(ends, now, "write") {
        SendResult::Passes(Transit { arrival, copy, .. }) => format!("{arrival:?} {copy:?}"),
        verdict @ (SendResult::Lost(_) | SendResult::Held) => format!("{verdict:?}"),
    }
}

fn fates(bench: &mut Bench, mut beside: impl FnMut(&mut Bench, u64)) -> Vec<String> {
    (1..200)
        .map(|number| {
            beside(bench, number);
            fate(bench, AB, number)
        })
        .collect()
}

#[test]
fn extra_message_changes_no_draw_of_other_link_or_type() {
    let alone = fates(&mut eventful(), |_, _| {});
    let other_link = fates(&mut eventful(), |bench, number| {
        fate(bench, BA, number);
    });
    let other_type = fates(&mut eventful(), |bench, number| {
        // Half a second apart from the writes, so that none waits for it.
        bench.send(AB, number * 1_000_000 - 500_000, "read");
    });
    assert_eq!(alone, other_link);
    assert_eq!(alone, other_type);
    assert_ne!(alone, fates(&mut eventful(), |bench, number| drop(fate(bench, AB, number))));
}

#[test]
fn extra_fault_changes_no_draw_of_other_faults() {
    let delays = |losses: u64| {
        let mut bench = Bench::default();
        bench.put(AB, all(), delay(50, 40));
        bench.put(AB, all(), LinkFault::Loss(Chance { millionths: losses }));
        bench.put(AB, next(1, "write"), certain(LinkFault::Reorder));
        fates(&mut bench, |_, _| {})
    };
    let (all, some) = (delays(0), delays(300_000));
    let lost = format!("{:?}", SendResult::Lost(LossReason::Loss));
    assert!((40..80).contains(&some.iter().filter(|fate| **fate == lost).count()));
    // The first write that is not lost is reordered, which may be another one in the second run.
    let differ = all.iter().zip(&some).filter(|(all, some)| **some != lost && all != some).count();
    assert!(differ <= 1, "{differ}");
}

#[test]
fn repeated_command_gets_new_draws() {
    let mut bench = Bench::default();
    bench.put(AB, all(), HALF);
    let first = bench.fates(&["write"; 40]);
    bench.put(AB, all(), HALF);
    assert_ne!(first, bench.fates(&["write"; 40]));
}

#[test]
fn frequency_matches_probability() {
    let lost = |millionths| {
        let mut bench = Bench::default();
        bench.put(AB, all(), LinkFault::Loss(Chance { millionths }));
        bench.fates(&["write"; 1_000]).matches('l').count()
    };
    assert!((250..350).contains(&lost(300_000)));
    assert_eq!((lost(0), lost(1_000_000)), (0, 1_000));
}
