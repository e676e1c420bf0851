//! What a run has seen fails it without a `verify`, as far as nothing else explains it.

use test_needs::needs;

use crate::support::project::Project;
use crate::trust::vacuous_checks::{assert_says, master};

/// A store with a file for each key. It acknowledges and drops the keys that begin with `lost`, and has a wrong
/// value for `junk`.
const STORE: &str = r#"
case $1,$3 in
put,lost*) ;;
get,junk) echo garbage ;;
put,*) echo "$4" > "$2/$3" ;;
get,*) if [ -e "$2/$3" ]; then cat "$2/$3"; fi ;;
esac
"#;

fn run(options: &str, lines: &str) -> String {
    let script = format!(
        "run \"sleep 1000\" network=ip read=\"sh kv.sh get {{data}} {{key}}\" \
         write=\"sh kv.sh put {{data}} {{key}} {{value}}\" timeout=1s {options}\ncluster servers=1 clients=1\n{}\n",
        lines.replace("; ", "\n")
    );
    master(&Project::with_files(&[("s.txt", &script), ("kv.sh", STORE)]), "s.txt")
}

#[needs(ptrace)]
#[test]
fn a_command_hides_no_lost_write() {
    let violation = "the `linearizable` check found a violation";
    for (lines, code, words) in [
        ("exec s1 \"true\"; put c1 lost 1; get c1 lost", 1, violation),
        ("put c1 lost 1; get c1 lost; exec s1 \"true\"", 1, violation),
        ("put c1 lost 1; exec s1 \"true\"; get c1 lost", 5, "undecided: s.txt:4: "),
        ("put c1 x 1; may exec s1 \"rm {data}/x\"; get c1 x", 0, "x:ERR_KEY"),
        ("may exec s1 \"true\"; put c1 lost 1; get c1 lost", 1, violation),
    ] {
        assert_says(&run("agreement consensus", lines), code, words);
    }
}

#[needs(ptrace)]
#[test]
fn a_value_that_nobody_wrote_is_wrong_only_after_a_write() {
    assert_says(&run("agreement consensus", "get c1 junk"), 0, "junk:garbage");
    assert_says(&run("agreement consensus", "put c1 junk 1; get c1 junk"), 1, "key junk is not linearizable");
}

#[needs(ptrace)]
#[test]
fn an_expected_violation_excuses_only_the_keys_so_far() {
    let expected = "put c1 lost 1; get c1 lost; ! verify linearizable";
    assert_says(&run("agreement consensus", &format!("{expected}; get c1 lost")), 0, "");
    assert_says(&run("agreement consensus", &format!("{expected}; put c1 lost2 1; get c1 lost2")), 1, "key lost2");
}

#[needs(ptrace)]
#[test]
fn a_dump_that_changes_without_writes_is_no_evidence() {
    let lines = "put c1 x 1; put c1 x 2; expect stores equal; put c1 y 3; may verify converged";
    let store = |command: &str| format!("agreement eventual store=\"sh -c '{command}'\"");
    for useless in ["echo now=$(date +%s)", "echo x=1", "echo a >> {data}/n && echo n=$(wc -l < {data}/n)"] {
        assert_says(&run(&store(useless), lines), 5, "correct how the state is read");
    }
    assert_says(&run(&store("cat {data}/* | cksum"), lines), 0, "converged: holds");
}

#[needs(ptrace)]
#[test]
fn the_test_of_a_dump_does_not_show_in_later_lines() {
    let store = "agreement eventual store=\"sh -c 'ls {data} | wc -l'\"";
    let last_line = |lines| run(store, lines).split("stderr:").next().unwrap().lines().last().unwrap().to_owned();
    assert_eq!(last_line("put c1 x 7; verify all; printStore s1"), last_line("put c1 x 7; printStore s1"));
}

/// Every server claims to lead term 1, and refuses the key `taken`.
const USURPER: &str = r#"
import json, sys
for m in map(json.loads, sys.stdin):
    def send(dest, **body): print(json.dumps({"src": m["dest"], "dest": dest, "body": body}), flush=True)
    b = m["body"]
    if b["type"] == "init": send(m["src"], type="init_ok", in_reply_to=b["msg_id"], lockstep=1)
    elif b.get("key") == "taken": send(m["src"], type="error", code=30, in_reply_to=b["msg_id"])
    elif b["type"] == "write": send(m["src"], type="write_ok", in_reply_to=b["msg_id"])
    if "step" in m: send("clock", type="done", step=m["step"], state={"role": "leader", "term": 1})
"#;

fn run_usurpers(servers: usize, lines: &str) -> String {
    let script = format!("run \"python3 -S s.py\" agreement consensus\ncluster servers={servers} clients=1\n{lines}\n");
    master(&Project::with_files(&[("s.txt", &script), ("s.py", USURPER)]), "s.txt")
}

#[needs(python3)]
#[test]
fn two_leaders_fail_a_run_without_a_check() {
    assert_says(&run_usurpers(2, "put c1 x 1"), 1, "were each leader in term 1");
}

#[needs(python3)]
#[test]
fn a_refused_write_is_a_result_unless_all_are_refused() {
    assert_says(&run_usurpers(1, "put c1 taken 1\nput c1 x 1\nexpect alive all"), 0, "");
    assert_says(&run_usurpers(1, "put c1 taken 1\nexpect alive all"), 5, "no write has succeeded");
}
