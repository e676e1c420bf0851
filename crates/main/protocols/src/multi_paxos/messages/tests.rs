//! Tests both encodings of Multi-Paxos messages: a snapshot pins their JSON, and invalid bytes are refused.

use splitbrain_core::base::{Incarnation, NodeName};
use splitbrain_core::ledger::{Chain, RequestId};
use splitbrain_core::store::{Operation, Value};

use super::*;
use crate::messages::forms::{assert_both_forms, assert_taken_or_refused, garbage};
use crate::replicated::messages::ReadAttempt;

const BALLOT: Ballot = Ballot { number: 3, server: NodeName::server(1) };
const REQUEST: RequestId = RequestId { client: NodeName::client(5), session: u64::MAX, sequence: 3 };
const ATTEMPT: ReadAttempt = ReadAttempt { incarnation: Incarnation(1), number: 4 };

/// The first two blocks of the test vectors in `ledger/chain.rs`.
fn blocks() -> Vec<Rc<Block>> {
    let mut chain = Chain::default();
    chain.mine(Operation::Put { key: "a".into(), value: "1".into() }, REQUEST);
    chain.mine(Operation::Get { key: "a".into() }, REQUEST);
    chain.blocks_after(0).to_vec()
}

fn samples() -> Vec<PaxosMessage> {
    let extent = AcceptedExtent { accepted: Some(BALLOT), length: 9, decided: 7, has_copied: true };
    let operation =
        Operation::Cas { key: Value::Integer(i64::MIN), from: "é".into(), to: Value::from_literal("()").unwrap() };
    let answer = |leader| PaxosHeartbeatOk {
        round: 300,
        ballot: BALLOT,
        is_candidate: true,
        is_voter: false,
        leader,
        decided: 7,
    };
    let accept = |blocks, base, more| Accept { ballot: BALLOT, skip: 7, blocks, base, more };
    vec![
        PaxosMessage::Heartbeat(PaxosHeartbeat { round: 300 }),
        PaxosMessage::HeartbeatOk(answer(None)),
        PaxosMessage::HeartbeatOk(answer(Some(BALLOT))),
        PaxosMessage::Prepare(Prepare { ballot: BALLOT }),
        PaxosMessage::Promise(Promise { ballot: BALLOT, extent }),
        PaxosMessage::Pull(PaxosPull { ballot: None, skip: 7 }),
        PaxosMessage::Blocks(Rc::new(Blocks { ballot: None, skip: 0, blocks: blocks(), more: true })),
        PaxosMessage::Accept(Rc::new(accept(Vec::new(), Some(2), false))),
        PaxosMessage::Accept(Rc::new(accept(blocks(), None, true))),
        PaxosMessage::Accepted(Accepted { ballot: BALLOT, length: 9 }),
        PaxosMessage::Decide(Decide { ballot: BALLOT, length: 9 }),
        PaxosMessage::Forward(Rc::new(Forward { request: REQUEST, operation })),
        PaxosMessage::ReadIndex(ReadIndex { attempt: ATTEMPT }),
        PaxosMessage::ReadIndexOk(ReadIndexOk { attempt: ATTEMPT, length: 9 }),
        PaxosMessage::Confirm(Confirm { ballot: BALLOT, sequence: 8 }),
        PaxosMessage::ConfirmOk(ConfirmOk { ballot: BALLOT, sequence: 8 }),
    ]
}

#[test]
fn every_message_round_trips_in_json_and_binary() {
    insta::assert_snapshot!(assert_both_forms(&samples()), @r#"
    {"type":"heartbeat","round":300}
    {"type":"heartbeat_ok","round":300,"ballot":{"number":3,"server":"s1"},"is_candidate":true,"counts":false,"leader":null,"decided":7}
    {"type":"heartbeat_ok","round":300,"ballot":{"number":3,"server":"s1"},"is_candidate":true,"counts":false,"leader":{"number":3,"server":"s1"},"decided":7}
    {"type":"prepare","ballot":{"number":3,"server":"s1"}}
    {"type":"promise","ballot":{"number":3,"server":"s1"},"extent":{"accepted":{"number":3,"server":"s1"},"length":9,"decided":7,"has_copied":true}}
    {"type":"pull","ballot":null,"skip":7}
    {"type":"blocks","ballot":null,"skip":0,"blocks":[{"operation":{"f":"put","key":"a","value":"1"},"request":{"client":"c5","session":18446744073709551615,"sequence":3},"nonce":1,"previous":null,"hash":"0b54378838c72c2121b6b129276a7a5b22798e3de208cc4e46da2b3e618556ed"},{"operation":{"f":"get","key":"a"},"request":{"client":"c5","session":18446744073709551615,"sequence":3},"nonce":0,"previous":"0b54378838c72c2121b6b129276a7a5b22798e3de208cc4e46da2b3e618556ed","hash":"cde46c0b2755f1c637c293771be34e3d29441645b9ba1e11db2214f653b53b84"}],"more":true}
    {"type":"accept","ballot":{"number":3,"server":"s1"},"skip":7,"blocks":[],"base":2,"more":false}
    {"type":"accept","ballot":{"number":3,"server":"s1"},"skip":7,"blocks":[{"operation":{"f":"put","key":"a","value":"1"},"request":{"client":"c5","session":18446744073709551615,"sequence":3},"nonce":1,"previous":null,"hash":"0b54378838c72c2121b6b129276a7a5b22798e3de208cc4e46da2b3e618556ed"},{"operation":{"f":"get","key":"a"},"request":{"client":"c5","session":18446744073709551615,"sequence":3},"nonce":0,"previous":"0b54378838c72c2121b6b129276a7a5b22798e3de208cc4e46da2b3e618556ed","hash":"cde46c0b2755f1c637c293771be34e3d29441645b9ba1e11db2214f653b53b84"}],"base":null,"more":true}
    {"type":"accepted","ballot":{"number":3,"server":"s1"},"length":9}
    {"type":"decide","ballot":{"number":3,"server":"s1"},"length":9}
    {"type":"forward","request":{"client":"c5","session":18446744073709551615,"sequence":3},"operation":{"f":"cas","key":{"literal":"-9223372036854775808"},"from":"é","to":{"literal":"()"}}}
    {"type":"read_index","attempt":{"incarnation":1,"number":4}}
    {"type":"read_index_ok","attempt":{"incarnation":1,"number":4},"length":9}
    {"type":"confirm","ballot":{"number":3,"server":"s1"},"sequence":8}
    {"type":"confirm_ok","ballot":{"number":3,"server":"s1"},"sequence":8}
    "#);
}

proptest::proptest! {
    #[test]
    fn garbage_is_refused(bytes in garbage(&samples())) {
        assert_taken_or_refused::<PaxosMessage>(&bytes);
    }
}

/// A server that adopted a greater ballot could not raise its own above it.
#[test]
fn ballot_above_maximum_is_rejected() {
    use splitbrain_core::base::limits;
    use splitbrain_core::machine::Message as _;
    for (number, is_one) in [(limits::GREATEST_TERM, true), (limits::GREATEST_TERM + 1, false), (u64::MAX, false)] {
        let prepare = PaxosMessage::Prepare(Prepare { ballot: Ballot { number, ..BALLOT } });
        let mut bytes = Vec::new();
        prepare.encode_binary(&mut bytes);
        assert_eq!(PaxosMessage::decode_binary(&bytes).is_ok(), is_one, "{number}");
    }
}
