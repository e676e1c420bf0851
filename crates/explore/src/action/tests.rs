//! Checks that parsing inverts `Display`, and that `undo` heals.

use std::sync::Arc;

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use splitbrain_core::base::{ClockRate, Offset};
use splitbrain_core::fault::{ClockFault, DiskFault};
use splitbrain_protocols::PROTOCOLS;

use super::*;
use crate::run::script_of_seed;

fn span() -> impl Strategy<Value = Span> {
    (0..2_000_u64, select(&[1, 1_000, 1_000_000][..])).prop_map(|(count, unit)| Span(count * unit))
}

fn node() -> impl Strategy<Value = NodeName> {
    let kinds: Vec<fn(u32) -> NodeName> = vec![NodeName::server, NodeName::client, NodeName::node];
    (select(kinds), 0..12_u32).prop_map(|(name, number)| name(number))
}

fn nodes() -> impl Strategy<Value = SelectedNodes> {
    option::of(vec(node(), 1..4)).prop_map(|nodes| nodes.map_or(SelectedNodes::Any, SelectedNodes::Only))
}

fn servers() -> impl Strategy<Value = SelectedServers> {
    option::of(vec(node(), 1..4)).prop_map(|nodes| nodes.map_or(SelectedServers::All, SelectedServers::Only))
}

/// Programs choose their message types freely, so some look like other words of a line. The nemesis excludes `next`.
fn kind() -> impl Strategy<Value = Arc<str>> {
    select(&["vote", "append_ok", "a.b-c", "s1", "v1", "all", "after", "before", "to", "off"][..]).prop_map(Arc::from)
}

fn links() -> impl Strategy<Value = SelectedLinks> {
    (nodes(), nodes(), any::<bool>()).prop_map(|(from, to, is_one_way)| SelectedLinks { from, to, is_one_way })
}

fn messages() -> impl Strategy<Value = SelectedMessages> {
    (option::of(kind()), links()).prop_map(|(kind, links)| SelectedMessages { kind, links })
}

fn setup_action() -> impl Strategy<Value = SetupAction> {
    let protocol = option::of(select(PROTOCOLS.iter().map(|protocol| protocol.name).collect::<Vec<_>>()));
    let cluster = (1..20_u32, option::of(1..20_u32), protocol, any::<[bool; 2]>()).prop_map(
        |(servers, clients, protocol, [reads_by_index, lacks_prevotes])| ClusterSetup {
            servers,
            clients,
            protocol,
            reads_by_index,
            lacks_prevotes,
        },
    );
    let workload = ("[a-z-]{1,9}", 1..99_u32, span(), option::of(1..99_u32))
        .prop_map(|(name, rate, time, clients)| WorkloadSetup { name, rate, time, clients });
    prop_oneof![
        any::<u64>().prop_map(SetupAction::Seed),
        cluster.prop_map(SetupAction::Cluster),
        any::<u32>().prop_map(SetupAction::Nodes),
        workload.prop_map(SetupAction::Workload),
    ]
}

fn operation() -> impl Strategy<Value = KeyOperation> {
    let request = prop_oneof![
        Just(KeyRequest::Get),
        any::<u64>().prop_map(KeyRequest::Put),
        any::<[u64; 2]>().prop_map(|[from, to]| KeyRequest::Cas { from, to }),
    ];
    (node(), proptest::char::range('a', 'z'), request).prop_map(|(client, key, request)| KeyOperation {
        client,
        key,
        request,
    })
}

fn client_action() -> impl Strategy<Value = ClientAction> {
    prop_oneof![
        operation().prop_map(ClientAction::Call),
        (any::<u64>(), operation()).prop_map(|(number, operation)| ClientAction::Async { number, operation }),
        (node(), node()).prop_map(|(client, server)| ClientAction::Join { client, server }),
        (node(), node()).prop_map(|(client, server)| ClientAction::Connect { client, server }),
    ]
}

fn link_action() -> impl Strategy<Value = LinkAction> {
    use LinkAction::*;
    let of_messages: Vec<fn(SelectedMessages) -> LinkAction> = vec![Drop, Deliver, Hold, Release, DropNext, HoldNext];
    prop_oneof![
        1 => links().prop_map(Cut),
        1 => links().prop_map(Mend),
        6 => (select(of_messages), messages()).prop_map(|(action, messages)| action(messages)),
        1 => (1..9_usize, messages()).prop_map(|(count, messages)| DeliverNext { count, messages }),
        1 => (messages(), option::of(span())).prop_map(|(messages, lag)| DuplicateNext { messages, lag }),
        1 => (0..=100_u8).prop_map(|percent| Loss { percent }),
        1 => (0..=100_u8, option::of(span())).prop_map(|(percent, lag)| Duplicate { percent, lag }),
        1 => (nodes(), span(), option::of(span())).prop_map(|(nodes, delay, jitter)| Delay { nodes, delay, jitter }),
        1 => (nodes(), nodes()).prop_map(|(one, other)| ResetConnections(SelectedLinks::both_ways(one, other))),
        1 => Just(Reset),
    ]
}

fn server_action() -> impl Strategy<Value = ServerAction> {
    use ServerAction::*;
    let of_servers: Vec<fn(SelectedServers) -> ServerAction> =
        vec![Crash, CancelCrash, Kill, Restart, RestartWithoutWait, Pause, Resume];
    let trigger = prop_oneof![
        (1..5_u64).prop_map(CrashTrigger::AfterOutputs),
        Just(CrashTrigger::AfterFirstOutput),
        (0..5_u64).prop_map(CrashTrigger::AfterCalls),
        (kind(), nodes(), any::<bool>()).prop_map(|(kind, to, is_before)| CrashTrigger::Sends { kind, to, is_before }),
    ];
    let clock = prop_oneof![
        span().prop_map(|span| ClockFault::Jump { offset: Offset::Ahead(span) }),
        span().prop_map(|span| ClockFault::Jump { offset: Offset::Back(span) }),
        (ClockRate::SLOWEST.0..=ClockRate::FASTEST.0).prop_map(|rate| ClockFault::Rate { rate: ClockRate(rate) }),
    ];
    let disk = prop_oneof![
        select(&[DiskFault::Torn, DiskFault::Full, DiskFault::Wipe, DiskFault::Heal][..]),
        span().prop_map(|by| DiskFault::Slow { by }),
    ];
    prop_oneof![
        4 => (select(of_servers), servers()).prop_map(|(action, servers)| action(servers)),
        2 => (node(), trigger).prop_map(|(server, trigger)| CrashAt(server, trigger)),
        1 => node().prop_map(Nominate),
        2 => (node(), clock).prop_map(|(node, fault)| Clock(node, fault)),
        2 => (servers(), disk).prop_map(|(servers, fault)| Disk(servers, fault)),
    ]
}

fn action() -> impl Strategy<Value = Action> {
    let checks = ScheduleCheck::ALL.iter().copied().map(CheckAction::Verify);
    let checks: Vec<_> = checks.chain([CheckAction::VerifyAll, CheckAction::Stabilize]).collect();
    prop_oneof![
        2 => setup_action().prop_map(Action::Setup),
        1 => span().prop_map(Action::Wait),
        2 => client_action().prop_map(Action::Client),
        6 => link_action().prop_map(Action::Link),
        5 => server_action().prop_map(Action::Server),
        1 => select(checks).prop_map(Action::Check),
    ]
}

proptest! {
    #[test]
    fn parsing_inverts_display(actions in vec(action(), 0..20)) {
        prop_assert_eq!(Action::parse_script(&script_of(&actions)), actions);
    }

    #[test]
    fn the_command_is_the_first_word(action in action()) {
        let line = action.to_string();
        prop_assert_eq!(line.split(' ').next(), Some(action.command()));
    }

    #[test]
    fn a_line_with_other_words_keeps_its_text(action in action(), index in 0..9_usize, word in "[a-z0-9=*%+,.]{0,4}") {
        let mut words: Vec<_> = action.to_string().split(' ').map(str::to_owned).collect();
        words.insert(index.min(words.len()), word);
        let line = words.join(" ");
        prop_assert_eq!(Action::parse(&line).to_string(), line);
    }
}

/// The compiler cannot tell that the parser lacks a new action. The shrinker would treat its lines as opaque.
#[test]
fn every_line_of_a_random_schedule_is_parsed() {
    for protocol in PROTOCOLS {
        for seed in 1..=20 {
            for action in Action::parse_script(&script_of_seed(protocol, seed)) {
                assert!(!matches!(action, Action::Opaque(_)), "{}, seed {seed}: {action}", protocol.name);
            }
        }
    }
}

#[test]
fn other_spellings_and_commands_are_opaque() {
    for line in ["", "wait 1000ms", "cluster servers=3 seed=2", "put c1 x 1", "crash leader", "printStore s1", "# a"] {
        assert_eq!(Action::parse(line), Action::Opaque(line.to_owned()));
    }
}

#[test]
fn a_lasting_fault_has_an_action_that_heals_it() {
    let undo = |line: &str| Action::parse(line).undo().map(|undo| undo.to_string());
    for (fault, heal) in [
        ("cut s1 s2,s3", "mend s1 s2,s3"),
        ("drop vote s1 -> *", "deliver vote s1 -> *"),
        ("hold * -> s2", "release * -> s2"),
        ("loss * * 30%", "loss * * 0%"),
        ("duplicate * * 30% after 3ms", "duplicate * * 0%"),
        ("delay s1 * 20ms", "delay s1 * 1ms"),
        ("delay * * 5ms jitter 4ms order any", "delay * * 1ms"),
        ("pause s1", "resume s1"),
        ("clock s1 rate 0.1", "clock s1 rate 1"),
        ("disk s1 full", "disk s1 heal"),
    ] {
        assert_eq!((undo(fault).as_deref(), undo(heal)), (Some(heal), None), "{fault}");
    }
    assert_eq!(undo("clock s1 jump -5s").as_deref(), Some("clock s1 jump +5s"));
    assert_eq!(["drop next 1 s1 -> s2", "disk s1 wipe", "kill s1", "wait 1s"].map(undo), [None, None, None, None]);
}
