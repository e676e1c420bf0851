//! Tests of a single Multi-Paxos server.

mod histories;

use splitbrain_core::base::{Incarnation, NodeName, Span, Time};
use splitbrain_core::ledger::Proof;
use splitbrain_core::machine::{Input, Machine as _, Output, Outputs, Setup};
use splitbrain_core::wire::Request;
use splitbrain_core::wire::control::{Control, ProtocolOptions, Timeouts};
use splitbrain_core::wire::request::Write;

use crate::multi_paxos::messages::{Accepted, AcceptedExtent, PaxosMessage, Promise};
use crate::multi_paxos::server::PaxosServer;

/// Starts one of three servers with these records.
fn server(records: &[Vec<u8>]) -> PaxosServer {
    let setup = Setup {
        name: NodeName::server(1),
        servers: (1..=3).map(NodeName::server).collect(),
        seed: 1,
        incarnation: Incarnation(u32::from(!records.is_empty())),
        timeouts: Timeouts { retry: Span::milliseconds(300), election: Span::milliseconds(300) },
        protocol_options: ProtocolOptions::default(),
    };
    let mut server = PaxosServer::new(&setup, Proof::Hashes);
    take(&mut server, [Input::Start { records }]);
    server
}

/// Gives a server inputs in one batch, and returns the records that it persists.
fn take<'i>(server: &mut PaxosServer, inputs: impl IntoIterator<Item = Input<'i, PaxosMessage>>) -> Vec<Vec<u8>> {
    let mut outputs = Outputs::default();
    for input in inputs {
        server.step(Time(0), input, &mut outputs).expect("a right input");
    }
    server.flush(&mut outputs);
    let record = |output| match output {
        Output::Persist(record) => Some(record),
        _ => None,
    };
    outputs.drain().filter_map(record).collect()
}

/// In real time, one batch may contain a request and the message that makes the leader raise its ballot.
#[test]
fn proposals_are_persisted_before_leader_raises_ballot() {
    let (client, second) = (NodeName::client(1), NodeName::server(2));
    let put = |msg_id| Request::Write(Write { msg_id, session: 0, key: "a".into(), value: "1".into(), clock: 0 });
    let promise = |server: &PaxosServer| {
        let ballot = server.acceptor.promised.expect("its own ballot");
        let extent = AcceptedExtent { accepted: None, length: 0, decided: 0, has_copied: false };
        PaxosMessage::Promise(Promise { ballot, extent })
    };
    let mut server = server(&[]);
    let mut records = take(&mut server, [Input::Control(&Control::Nominate)]);
    let promised = promise(&server);
    records.extend(take(&mut server, [Input::Peer { from: second, message: &promised }]));

    let ballot = server.acceptor.promised.expect("its own ballot");
    let more_than_it_sent = PaxosMessage::Accepted(Accepted { ballot, length: 9 });
    let batch =
        [Input::Request { from: client, request: &put(1) }, Input::Peer { from: second, message: &more_than_it_sent }];
    records.extend(take(&mut server, batch));
    assert!(server.acceptor.promised > Some(ballot), "it begins anew");
    let promised = promise(&server);
    records.extend(take(&mut server, [Input::Peer { from: second, message: &promised }]));
    records.extend(take(&mut server, [Input::Request { from: client, request: &put(2) }]));
    assert_eq!(self::server(&records).acceptor.log.accepted(), 2);
}
