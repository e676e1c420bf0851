//! Tests that the error for the syntax of another tool shows the line that was meant.

use crate::support::in_memory::output_in_memory;

fn assert_advice(start: &str, cases: &[(&str, &str)]) {
    for (guess, advice) in cases {
        let output = output_in_memory(&format!("{start}{guess}\n"));
        assert!(output.contains(advice) && output.contains("\n1 error;"), "{guess}\n{output}");
    }
}

#[test]
fn foreign_syntax_in_lines_gets_a_suggestion() {
    assert_advice("", &[("cluster servers 3 election=1s", "`cluster servers=3 timeout=1s`")]);
    assert_advice(
        "cluster servers=3 clients=1 protocol=raft\n",
        &[
            ("expect converged", "`verify converged`"),
            ("delay all 50ms jitter=10ms", "`delay * * 50ms jitter=10ms`"),
            ("drop s2 s3 30% # lossy", "`loss s2 s3 30%`"),
            ("sleep 2", "`sleep 2s`"),
            ("wait until leader == s1", "`expect leader == s1 within 10s`"),
            ("wait until it works", "`expect leader count == 1 within 10s`"),
            ("expect put c1 a 1 fails", "`! put c1 a 1`"),
            ("put c1 a 1 &", "`async a = put c1 a 1`"),
            ("wait", "`await NAME`"),
            ("assert store s1 a = 1", "`expect store s1 a == 1`"),
            ("partition {s1,s2} {s3} for 3s", "`partition s1 s2 | s3`, then `wait 3s`, then `heal`"),
            ("put c1 a {'x': 1}", "`c1: put a {'x': 1}`"),
            ("check linearizable", "`verify linearizable`"),
            ("expect not linearizable", "`! verify linearizable`"),
            ("expect not verify sessions", "`! verify sessions`"),
            ("verify not linearizable", "`! verify linearizable`"),
            ("expect linearizable fails", "`! verify linearizable`"),
            ("expect ballot s1 >= 2", "`expect term s1 >= 2`"),
            ("expect leader term > 1 within 5s", "`expect term leader > 1 within 5s`"),
            ("expect term >= 2", "`expect term all >= 2`"),
            ("expect term s1>=2", "`expect term s1 >= 2`"),
            ("expect leader s1 for 5s", "`expect leader == s1 for 5s`"),
            ("expect s1 stays leader during 5s", "`expect leader == s1 for 5s`"),
            ("expect never alive s1 for 5s", "`expect not alive s1 for 5s`"),
            ("expect messages count < 9", "`expect messages < 9`"),
            ("expect sent type=append from s1 > 0", "`expect messages append s1 -> * > 0`"),
            ("expect s1 sends append to s2 within 1s", "`expect messages append s1 -> s2 >= 1 within 1s`"),
            ("expect no messages s1 s2 for 1s", "`expect messages s1 s2 == 0 for 1s`"),
            ("async a = get c1 a\nexpect messages < 9 for 1s since a", "`expect messages < 9 since a for 1s`"),
            ("expect messages append s1 s2", "expected `== N` after `s1 s2`"),
            ("expect messages s1 == 0", "`s1 -> *`"),
            ("partition s1 -> s2", "`cut s1 -> s2`"),
            ("skew s1 +10s", "`clock s1 jump +10s`"),
            ("wipe s3", "`disk s3 wipe`"),
            ("incr c1 x", "`cas c1 x 1 2`"),
            ("time put c1 x 1", "`master -v SCRIPT`"),
            ("stats", "`verify messages`"),
            ("status", "`printRole all`"),
            ("echo hi", "write a comment"),
            ("let old = s1\njoinServer old", "`restart old`"),
            ("let t = term leader\nexpect term leader == t", "`expect term leader == 1`"),
            ("let t = term leader\nexpect term leader == $t", "`expect term leader == 1`"),
            ("expect s1 is follower within 5s", "`expect role s1 == follower within 5s`"),
            ("expect s1 stays leader", "`expect leader == s1 for 10s`"),
            ("expect log s1 == log leader", "to compare only their committed blocks, write `expect chains equal`"),
            ("expect put c1 x 2 within 1s", "`expect answered w within 1s`"),
            ("printStats", "`verify messages`"),
            ("crash c1", "`isolate c1`"),
            ("async b = get c1 x\n! expect answered b within 5s", "`expect not answered b for 5s`"),
            ("parallel", "put c2 x 2\n"),
            ("unpause s1", "`resume s1`"),
            ("latency 50ms", "`delay * * 50ms`"),
            ("expect no leader for 1s", "`expect leader count == 0 for 1s`"),
            ("when follower sends append_ok: crash follower", "`let chosen = follower`"),
            ("when leader dies: restart leader", "`let old = leader`"),
            ("delete c1 a", "cannot be deleted"),
            ("expect blockchain s1 length 3", "`expect chain s1 length == 3`"),
            ("old = leader\ncrash old", "`let old = leader`"),
            ("let old leader\ncrash old", "`let old = leader`"),
            ("params t = 1s\nwait $t", "`param t = 1s`"),
            ("vars t = 1s\nwait $t", "`param t = 1s`"),
            ("crash s1 when sends append to followers", "does not name a single server"),
        ],
    );
}

#[test]
fn foreign_syntax_in_yaml_gets_a_suggestion() {
    assert_advice(
        "cluster: {servers: 3, clients: 1}\n",
        &[
            ("description: a test", "`# description: ...`"),
            ("servers: 3", "`cluster: {servers: 3, clients: 1}`"),
            ("network: {delay: 5ms}", "`- delay: \"* * 50ms\"`"),
            ("steps: [get: {client: c1, key: a, expect: 1}]", "`- expect: get c1 KEY == VALUE`"),
            ("steps: [expect: {store: s1}]", "`- expect: store s1 KEY == VALUE`"),
            ("steps: [isolate: {nodes: s1, duration: 3s}]", "`- wait: 3s`"),
            ("steps: [let: {old: leader}, crash: old]", "`- let: old = leader`"),
            ("steps: [let old = s1, old: print kv]", "`- let: old = s1`"),
            ("vars: {t: 1s}\nsteps: [wait: $t]", "write `param`"),
            ("steps:\n- run: \"a b\" network=ip", "`- run: {command: a b, network: ip}`"),
            ("steps: [expect: {term: s1}]", "`- expect: term s1 >= 2`"),
            ("steps: [expect: {that: alive s1, during: 1s}]", "did you mean `for`?"),
            ("steps: [expect: not linearizable]", "`- fails: verify linearizable`"),
            ("steps: [wait: 500]", "`- wait: 500ms`"),
            ("steps: [parallel: [heal]]", "`- par:`"),
            ("steps: [check: linearizable]", "`- verify: linearizable`"),
        ],
    );
}
