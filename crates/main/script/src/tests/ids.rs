//! Tests the text of every mistake about the numbers and names of nodes, and about the links between them.

use crate::tests::{NODES, reading};

#[test]
fn malformed_id_is_rejected() {
    insta::assert_snapshot!(reading("joinServer a\njoinServer 01\npause m1\njoinClient -1 s0x"), @r#"
    error: `a` is not a node ID such as 1, s1 or c1
     --> a.txt:1:12
      |
    1 | joinServer a
      |            ^ expected a node ID such as 1, s1 or c1
      |
      = help: usage: joinServer ID
              example: joinServer 0

    error: `01` is not a node ID such as 1, s1 or c1
     --> a.txt:2:12
      |
    2 | joinServer 01
      |            ^^ expected a number without leading zeros
      |
      = help: usage: joinServer ID
              example: joinServer 0

    error: `m1` is not a node ID such as 1, s1 or c1
     --> a.txt:3:7
      |
    3 | pause m1
      |       ^^ expected a node ID such as 1, s1 or c1
      |
      = help: usage: pause NODE
              example: pause 0

    error: `-1` is not a node ID such as 1, s1 or c1
     --> a.txt:4:12
      |
    4 | joinClient -1 s0x
      |            ^^ expected a node ID such as 1, s1 or c1
      |
      = help: usage: joinClient CLIENT SERVER
              example: joinClient 2 0

    error: `s0x` is not a node ID such as 1, s1 or c1
     --> a.txt:4:15
      |
    4 | joinClient -1 s0x
      |               ^^^ expected a node ID such as 1, s1 or c1
      |
      = help: usage: joinClient CLIENT SERVER
              example: joinClient 2 0

    5 errors; nothing was started
    "#);
}

#[test]
fn unknown_id_is_rejected() {
    insta::assert_snapshot!(reading("killServer 5\njoinServer 8002\n\
        killServer 8020\nkillServer 7\nbreakConnection c4 8002"), @r#"
    error: server 5 has not joined the cluster
     --> a.txt:1:12
      |
    1 | killServer 5
      |            ^ not known here
      |
      = help: no server has joined before this line; start nodes with `cluster servers=3 clients=2`
              usage: killServer ID
              example: killServer 0

    error: server 8020 has not joined the cluster
     --> a.txt:3:12
      |
    3 | killServer 8020
      |            ^^^^ not known here
      |
      = help: did you mean 8002, which is a server?
              usage: killServer ID
              example: killServer 0

    error: server 7 has not joined the cluster
     --> a.txt:4:12
      |
    4 | killServer 7
      |            ^ not known here
      |
      = help: the only server that has joined is 8002
              usage: killServer ID
              example: killServer 0

    error: client 4 has not joined the cluster
     --> a.txt:5:17
      |
    5 | breakConnection c4 8002
      |                 ^^ not known here
      |
      = help: no client has joined before this line
              usage: breakConnection A B
              example: breakConnection 0 1

    4 errors; nothing was started
    "#);
}

#[test]
fn use_before_join_is_rejected() {
    insta::assert_snapshot!(reading(format!("{NODES}put 2 a 1\nbreakConnection 0 8\n\njoinServer 8")), @r#"
    error: node 8 has not joined the cluster
     --> a.txt:6:19
      |
    6 | breakConnection 0 8
      |                   ^ not known here
      |
      = help: the node joins later, on line 8; a node must join before it is used
    note: node 8 joins as a server here
     --> a.txt:8:1
      |
    8 | joinServer 8
      | ^^^^^^^^^^

    1 error; nothing was started
    "#);
}

#[test]
fn node_of_wrong_kind_is_rejected() {
    insta::assert_snapshot!(reading(format!("{NODES}printStore 2\nput 1 a 1")), @r#"
    error: `printStore` expects a server here, but node 2 is a client
     --> a.txt:5:12
      |
    5 | printStore 2
      |            ^ a client
      |
      = help: the servers that have joined are 0, 1
              usage: printStore ID
              example: printStore 0
    note: node 2 joined as a client here
     --> a.txt:3:1
      |
    3 | joinClient 2 0
      | ^^^^^^^^^^

    error: `put` expects a client here, but node 1 is a server
     --> a.txt:6:5
      |
    6 | put 1 a 1
      |     ^ a server
      |
      = help: the clients that have joined are 2, 3
              usage: put CLIENT KEY VALUE
              example: put 2 a 1
    note: node 1 joined as a server here
     --> a.txt:2:1
      |
    2 | joinServer 1
      | ^^^^^^^^^^

    2 errors; nothing was started
    "#);
}

#[test]
fn name_of_wrong_kind_is_rejected() {
    insta::assert_snapshot!(reading(format!("{NODES}killServer c1\njoinServer c7\nkillServer 7\nkillServer c7")), @r#"
    error: there is no client `c1`: ID 1 belongs to a server
     --> a.txt:5:12
      |
    5 | killServer c1
      |            ^^ write this server as 1 or s1
      |
      = help: usage: killServer ID
              example: killServer 0
    note: node 1 joined as a server here
     --> a.txt:2:1
      |
    2 | joinServer 1
      | ^^^^^^^^^^

    error: `c7` names a client, but `joinServer` adds a server
     --> a.txt:6:12
      |
    6 | joinServer c7
      |            ^^ expected 7 or s7
      |
      = help: usage: joinServer ID
              example: joinServer 0

    2 errors; nothing was started
    "#);
}

#[test]
fn server_and_client_cannot_share_a_bare_number() {
    insta::assert_snapshot!(reading("joinServer 0\njoinServer 1\njoinClient 1 0\nput 1 a 1\nkillServer 1"), @r#"
    error: node 1 is already a server and cannot join as a client
     --> a.txt:3:12
      |
    3 | joinClient 1 0
      |            ^ not available for a client
      |
      = help: choose another number, or write c1 to number servers and clients separately
              usage: joinClient CLIENT SERVER
              example: joinClient 2 0
    note: node 1 joined as a server here
     --> a.txt:2:1
      |
    2 | joinServer 1
      | ^^^^^^^^^^

    1 error; nothing was started
    "#);
}

#[test]
fn link_between_clients_is_rejected() {
    insta::assert_snapshot!(reading(format!("{NODES}breakConnection 2 c3")), @r#"
    error: there is no link between c2 and c3: both are clients
     --> a.txt:5:17
      |
    5 | breakConnection 2 c3
      |                 ^^^^ two clients
      |
      = help: at least one end of a link must be a server
              usage: breakConnection A B
              example: breakConnection 0 1

    1 error; nothing was started
    "#);
}

#[test]
fn link_to_self_is_rejected() {
    insta::assert_snapshot!(reading(format!("{NODES}failLink(0, s0)")), @r#"
    error: there is no link from s0 to itself
     --> a.txt:5:13
      |
    5 | failLink(0, s0)
      |             ^^ the same node again
      |
      = help: a link connects two servers, or a client and a server
              usage: breakConnection A B
              example: breakConnection 0 1

    1 error; nothing was started
    "#);
}
