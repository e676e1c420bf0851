//! Short constructors of actions for tests, and the test of `undo`.

use splitbrain_core::fault::{ClockFault, DiskFault};

use super::*;

pub fn servers(numbers: &[u32]) -> SelectedNodes {
    SelectedNodes::Only(numbers.iter().copied().map(NodeName::server).collect())
}

pub fn on(action: fn(SelectedNodes) -> ServerAction, server: u32) -> Action {
    action(servers(&[server])).into()
}

pub fn between(action: fn(SelectedLinks) -> LinkAction, one: u32, other: u32) -> Action {
    action(SelectedLinks::both_ways(servers(&[one]), servers(&[other]))).into()
}

pub fn wait_ms(time: u64) -> Action {
    Action::Wait(Span::milliseconds(time))
}

#[test]
fn a_lasting_fault_has_an_action_that_heals_it() {
    let s1 = NodeName::server(1);
    let time = Span::milliseconds(5);
    let votes = SelectedMessages { kind: Some("vote".into()), links: SelectedLinks::one_way(s1, SelectedNodes::All) };
    for (fault, line) in [
        (between(LinkAction::Cut, 1, 2), "mend s1 s2"),
        (LinkAction::Drop(votes.clone()).into(), "deliver vote s1 -> *"),
        (LinkAction::Hold(votes.clone()).into(), "release vote s1 -> *"),
        (LinkAction::Loss { percent: 30 }.into(), "loss * * 0%"),
        (LinkAction::Duplicate { percent: 30, lag: Some(time) }.into(), "duplicate * * 0%"),
        (LinkAction::Delay { nodes: s1.into(), delay: time, jitter: None }.into(), "delay s1 * 1ms"),
        (LinkAction::Delay { nodes: SelectedNodes::All, delay: time, jitter: Some(time) }.into(), "delay * * 1ms"),
        (on(ServerAction::Pause, 1), "resume s1"),
        (ServerAction::Clock(s1, ClockFault::Rate { rate: "0.1".parse().unwrap() }).into(), "clock s1 rate 1"),
        (ServerAction::Disk(SelectedNodes::All, DiskFault::Full).into(), "disk all heal"),
    ] {
        let heal = fault.undo().unwrap();
        assert_eq!((heal.to_string().as_str(), heal.undo()), (line, None), "{fault}");
    }
    let jump = ServerAction::Clock(s1, ClockFault::Jump { offset: "-5s".parse().unwrap() });
    assert_eq!(jump.undo().unwrap().to_string(), "clock s1 jump +5s");
    let wipe = ServerAction::Disk(s1.into(), DiskFault::Wipe);
    for action in [LinkAction::DropNext(votes).into(), wipe.into(), on(ServerAction::Kill, 1), wait_ms(1)] {
        assert_eq!(action.undo(), None, "{action}");
    }
}
