//! A script restricts the built-in services, and `master grade` gives no points for forwarding to them, and names a message storm.

use test_needs::needs;
use test_series::one_of;

use super::{assert_says, master, project_with};
use crate::support::messages::message;

const WORKLOAD: &str = "nodes 1\nworkload lin-kv rate=10 time=1s\n";
const PROXY: &str = "run \"python3 idle.py lin-kv\"\n";
const GRADE: &str = "grade --box off --scripts hw --out out eve";

#[needs(python3, ptrace)]
#[test]
fn only_the_services_that_a_script_allows_can_be_used() {
    const FORBIDDEN: &str = "n0 sent a message to the service lin-kv, which the script does not allow";
    let cases = [
        ("services seq-kv lin-kv\n", 0, "lin-kv: valid"),
        ("services none\nservices all\n", 0, "lin-kv: valid"),
        ("services none\n", 3, FORBIDDEN),
        ("services seq-kv\n", 3, FORBIDDEN),
        ("services none lin-kv\n", 2, "cannot be combined"),
        ("services lin-vk\n", 2, &message("suggestion", &["`lin-kv`"])),
    ];
    for (services, code, part) in cases.into_iter().step_by(one_of(4)) {
        assert_says(&master(&project_with(&format!("{PROXY}{services}{WORKLOAD}")), "s.txt"), code, part);
    }
    let directory = project_with("");
    directory.write(
        "s.yaml",
        "steps:\n- run: python3 idle.py lin-kv\n- services: [seq-kv, lin-tso]\n- nodes: 1\n- workload: lin-kv\n",
    );
    assert_says(&master(&directory, "s.yaml"), 3, FORBIDDEN);
}

#[needs(python3, ptrace)]
#[test]
fn forwarding_to_a_service_earns_points_only_if_the_script_allows_it() {
    let directory = project_with("");
    directory.write("eve/idle.py", directory.read("idle.py"));
    directory.write("hw/1-allowed.txt", format!("{PROXY}services lin-kv\n{WORKLOAD}"));
    directory.write("hw/2-raft.txt", format!("{PROXY}{WORKLOAD}"));
    directory.write("hw/3-late.txt", format!("{PROXY}nodes 1\njoinClient c1 n0\nmust put c1 x 1\nservices lin-kv\n"));
    for arguments in [GRADE.to_owned(), format!("{GRADE} --resume")] {
        assert_says(&master(&directory, &arguments), 0, "2-raft 0/1: the program uses the built-in service lin-kv");
        assert_eq!(directory.read("out/eve/report.txt").matches("`services lin-kv`").count(), 2);
        let grades: serde_json::Value = serde_json::from_str(&directory.read("out/grades.json")).unwrap();
        let field = |name| [0, 1, 2].map(|script| grades["submissions"][0]["scripts"][script][name].to_string());
        assert_eq!(field("points"), ["1", "0", "0"]);
        assert_eq!(field("services"), ["null", "[\"lin-kv\"]", "[\"lin-kv\"]"]);
    }
}

#[needs(python3, ptrace)]
#[test]
fn a_service_is_named_if_the_requests_come_from_verify() {
    let directory = project_with("");
    directory.write("eve/idle.py", directory.read("idle.py"));
    directory.write("hw/probe.txt", format!("{PROXY}nodes 1\njoinClient c1 n0\nverify progress\n"));
    assert_says(&master(&directory, GRADE), 0, "probe 0/1: the program uses the built-in service lin-kv");
}

#[needs(python3, ptrace)]
#[test]
fn a_storm_is_named_before_the_limit_that_ends_it() {
    let directory = project_with("");
    directory.write("eve/storm.py", include_str!("../programs/storm.py"));
    directory.write("hw/echo.txt", "run \"python3 storm.py\"\nnodes 2\nworkload echo\n");
    let output = master(&directory, &format!("{GRADE} --output-limit 1"));
    assert_says(&output, 0, "echo 0/1: message storm: n");
    assert_says(&output, 0, "; then a server ");
}

#[needs(ptrace)]
#[test]
fn a_golden_file_of_an_earlier_release_excuses_no_failure() {
    const SCRIPT: &str = r#"run "sh a.sh {data}" network=ip
cluster servers=1
role "test -e {data}/leads"
crash leader
expect alive s1
"#;
    const TRANSCRIPT: &str = r#"0.000000 run "sh a.sh {data}" network=ip
0.000000 cluster servers=1
0.000000 role "test -e {data}/leads"
0.000000 crash leader
         ! `leader` names no server: nobody leads now; `wait 1s` or an operation first lets one be elected
0.000000 expect alive s1
0.000000 end: 0 messages, 0 lost, 0 in flight
"#;
    for golden in [TRANSCRIPT, "# printed lines only\n"].into_iter().step_by(one_of(2)) {
        let directory = project_with("");
        directory.write("eve/a.sh", "sleep 0.2; touch $1/leads; sleep 99\n");
        directory.write("hw/a.txt", SCRIPT);
        directory.write("golden/a/transcript.txt", golden);
        let output = master(&directory, &format!("{GRADE} --snapshots golden"));
        assert_says(&output, 0, "0 of 1 run passed");
    }
}
