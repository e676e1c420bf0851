//! Tests what a search of a script accepts as evidence: its run without faults, its load, and its own faults.

use serde_json::{Value, json};
use test_needs::needs;
use test_series::{one_of, runs_all_cases};

use crate::support::binary::golden;
use crate::support::project::Project;
use crate::support::sampling::staggered;

const HOSTS: &str = "run \"sleep infinity\" network=ip\ncluster servers=2 clients=1\n";
const SERVERS: &str = "run \"sleep infinity\" network=ip\ncluster servers=2\n";
const ONE_HOST: &str = "run \"sleep infinity\" network=ip\ncluster servers=1\n";
const STORE: &str = "cluster servers=1 clients=1\n";
const CHECK: &str = "expect alive s1\n";
const IDLE: &str = "hit an idle system";
const NOT_READ: &str = "nothing read its data back";

/// Returns the exit code and the report of a search.
fn search(project: &Project, options: &str) -> (i32, Value) {
    let output = project.run_line(&format!("explore --script s.txt --jobs 1 --format json {options}"));
    let report = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", golden(&output)));
    (output.status.code().unwrap(), report)
}

/// Asserts that a search passes, with a warning that has these words, or with none.
#[track_caller]
fn assert_warning(script: &str, faults: &str, words: Option<&str>) {
    assert_warning_up_to(3, script, faults, words);
}

#[track_caller]
fn assert_warning_up_to(last_seed: usize, script: &str, faults: &str, words: Option<&str>) {
    let (code, report) = search(&Project::with_script(script), &format!("--seeds 1..{last_seed} --faults {faults}"));
    let gaps = &report["gaps"];
    let is_right = words.map_or(gaps.is_null(), |words| gaps.to_string().contains(words));
    assert!(code == 0 && is_right, "{script}exit code {code}: {gaps}");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn a_script_that_fails_without_faults_is_not_searched() {
    for load in [
        "async a = exec c1 \"false\"\nwait 1s",
        "exec c1 \"false\"\nwait 1s",
        // It fails after the search has healed the network.
        "async a = exec c1 \"sh -c 'sleep 2; false'\"\nwait 1s",
    ] {
        let project = Project::with_script(&format!("{HOSTS}nemesis begin\n{load}\nnemesis end\n{CHECK}"));
        let (code, report) = search(&project, "--seeds 5..6");
        assert_eq!((code, &report["broken_without_faults"], &report["schedules"]), (1, &json!(true), &json!(0)));
        let saved = report["found"][0]["saved"].as_str().unwrap();
        assert_eq!(project.run_line(saved).status.code(), Some(1), "{report}");
    }
}

#[test]
#[ignore = "slow"]
fn shards_of_a_broken_script_merge_to_the_result_of_one_machine() {
    for (lines, code, words) in [
        ("nemesis for 1s\nexpect not alive s1\n", 1, "fails without any fault, so nothing was searched"),
        ("nemesis for 1s\nverify linearizable\n", 5, "no evidence even without faults"),
        (
            "cut c1 s1\nnemesis begin\nput c1 x 1\nnemesis end\nexpect alive s1\n",
            5,
            "never succeeded, even without faults",
        ),
    ] {
        let project = Project::with_script(&format!("{STORE}{lines}"));
        for shard in 1..=2 {
            let (_, report) = search(&project, &format!("--seeds 4..9 --shard {shard}/2"));
            project.write(format!("{shard}.json"), report.to_string());
        }
        let merged = project.run_line("explore merge .");
        assert_eq!(merged.stdout, project.run_line("explore --script s.txt --seeds 4..9").stdout, "{lines}");
        let output = golden(&merged).replace('\n', " ");
        assert!(merged.status.code() == Some(code) && output.contains(words), "{output}");
    }
}

#[test]
fn the_run_without_faults_heals_the_network_as_a_schedule_does() {
    let script = "cluster servers=2 clients=1\ncut s1 s2\nput c1 x 1\nnemesis for 1s\nstabilize\nexpect stores equal\n";
    assert_eq!(search(&Project::with_script(script), "--seeds 1..3").0, 0);
}

#[needs(ptrace)]
#[test]
fn only_an_earlier_fault_excuses_load_and_then_with_a_note() {
    let fails_after = |seconds: u32| format!("async a = exec c1 \"sh -c 'sleep {seconds}; false'\"\nwait 2s\n");
    let cases = [
        (fails_after(1) + "kill s1", 1),
        (fails_after(3) + "kill s1", 0),
        (fails_after(3) + "heal\nnetwork reset\nmend s1 s2\nresume s1", 1),
    ];
    for (lines, code) in staggered(cases, 3, 1) {
        let project = Project::with_script(&format!("{HOSTS}nemesis begin\n{lines}\nnemesis end\nawait a\n"));
        let output = golden(&project.run_line("s.txt"));
        assert!(output.starts_with(&format!("exit code: {code}\n")), "{lines}\n{output}");
        assert_eq!(output.contains("load has failed after a fault"), code == 0, "{lines}\n{output}");
    }
}

#[needs(ptrace)]
#[test]
fn a_crash_at_a_call_excuses_no_command_that_had_failed_before() {
    let lines = "async a = exec c1 \"false\"\nwait 1s\nexec s1 \"mkdir {data}/a\"\nawait a\ncrash s1 at call 1\n";
    let output = golden(&Project::with_script(&format!("{HOSTS}{lines}")).run_line("s.txt"));
    assert!(output.starts_with("exit code: 1\n") && output.contains("`false` on c1"), "{output}");
}

#[needs(bash, ptrace)]
#[test]
#[ignore = "slow"]
fn commands_that_miss_the_faults_are_a_warning() {
    let sleep = |seconds: u32| format!("exec c1 \"sleep {seconds}\"");
    let silent = "exec c1 \"sh -c 'sleep 4; echo done'\"";
    let send =
        |count: u32| format!("exec c1 \"bash -c 'for i in $(seq {count}); do echo > /dev/udp/s1/9; sleep 0.4; done'\"");
    for (lines, words) in [
        (format!("async a = {}\nwait 2s\nnemesis for 3s\nawait a", sleep(1)), Some("over before the first fault")),
        ("async a = exec c1 \"sleep 0.1\"\nnemesis for 3s\nawait a".to_owned(), Some(IDLE)),
        (format!("nemesis for 3s\nasync a = {}\nawait a", sleep(1)), Some("began only after the faults")),
        (format!("nemesis begin\nmust {}\nwait 3s\nnemesis end", sleep(4)), Some("while a line blocks")),
        (format!("nemesis begin\n{}\nwait 3s\nnemesis end", send(1)), Some(IDLE)),
        (format!("async a = {}\nasync b = {}\nnemesis for 3s\nawait a\nawait b", send(1), sleep(4)), Some(IDLE)),
        ("nemesis begin\nasync a = exec s1 \"sleep 4\"\nwait 3s\nnemesis end".to_owned(), Some(IDLE)),
        (format!("async a = {}\nwait 1s\nnemesis for 3s\nawait a", send(8)), None),
        (format!("async a = {silent}\nnemesis for 3s\nawait a"), None),
        (format!("async a = {}\nasync b = {silent}\nnemesis for 3s\nawait a\nawait b", send(1)), Some(IDLE)),
        (format!("async a = {}\nawait a\nnemesis for 3s", sleep(1)), Some(NOT_READ)),
        (format!("{}\nnemesis for 3s\nexec c1 \"true\"", sleep(1)), Some(NOT_READ)),
        (format!("{}\nnemesis for 3s\n{}", sleep(1), send(1)), None),
    ] {
        assert_warning(&format!("{HOSTS}{lines}\n{CHECK}"), "all", words);
    }
}

#[needs(ptrace)]
#[test]
fn load_that_was_over_tests_only_recovery_and_only_if_it_is_read_back() {
    let load = "async a = exec s1 \"sh -c 'mkdir {data}/a; sync'\"\nawait a\n";
    let only_recovery = "0 during faults, so only recovery was tested";
    let cases = [("exec s1 \"test -d {data}/a\"\n", 0, only_recovery), (CHECK, 1, NOT_READ)];
    for (check, code, words) in staggered(cases, 2, 0) {
        let project = Project::with_script(&format!("{ONE_HOST}{load}nemesis for 1s\n{check}"));
        let output = golden(&project.run_line("explore --script s.txt --seeds 1 --faults power --deny-warnings"));
        assert!(output.starts_with(&format!("exit code: {code}\n")) && output.contains(words), "{output}");
        assert_eq!(output.contains("only recovery"), code == 0, "{output}");
    }
}

#[test]
#[ignore = "slow"]
fn requests_that_miss_the_faults_are_a_warning_unless_the_search_tests_recovery() {
    for (lines, faults, words) in [
        ("async a = put c1 x 1\nwait 1s\nnemesis for 3s\nawait a", "all", Some("over before the first fault")),
        ("put c1 x 1\nnemesis for 3s", "all", Some("met no request")),
        ("workload lin-kv rate=20 time=1s\nwait 2s\nnemesis for 3s", "all", Some("met no request")),
        ("nemesis for 3s\nworkload lin-kv rate=20 time=1s", "all", Some("met no request")),
        // The first fault may keep the only server away until the workload ends, so some writes come before it.
        ("put c1 x 1\nworkload lin-kv rate=20 time=3s\nwait 1s\nnemesis for 10s", "all", Some(IDLE)),
        ("put c1 x 1\nnemesis for 3s", "power", Some(NOT_READ)),
        ("put c1 x 1\nnemesis for 3s\nget c1 x", "power", None),
    ] {
        assert_warning(&format!("cluster servers=1 clients=1 protocol=raft\n{lines}\n{CHECK}"), faults, words);
    }
}

#[needs(ptrace)]
#[test]
fn a_command_that_has_ended_before_the_faults_is_no_check_of_them() {
    for ending in staggered(["", "nemesis for 1s\nawait a\n"], 2, 1) {
        let project = Project::with_script(&format!("{ONE_HOST}async a = exec s1 \"true\"\nwait 1s\n{ending}"));
        let (code, report) = search(&project, "--seeds 1");
        assert_eq!((code, &report["undecided"]), (5, &json!("nothing_judged")), "{report}");
    }
}

#[needs(ptrace)]
#[test]
fn excused_failures_are_counted_and_load_that_always_fails_is_a_warning() {
    let lines = "nemesis begin\nasync a = exec s1,s2 \"sleep 5\"\nwait 5s\nnemesis end\nawait a\n";
    let script = format!("{SERVERS}exec s1 \"mkdir {{data}}/a\"\n{lines}{CHECK}");
    let (code, report) = search(&Project::with_script(&script), "--seeds 1 --faults power");
    let load = json!({"operations": 3, "during_faults": 2, "failed": 2, "no_traffic_seen": true});
    assert_eq!(report["tried"]["evidence"]["load"], load);
    assert!(code == 0 && report["gaps"][1]["kind"] == "no-evidence", "{report}");
}

#[test]
fn the_faults_of_the_script_are_no_effect_of_the_search() {
    let own_faults = ["", "delay * * 5ms", "kill s1\nrestart s1", "pause s1\nresume s1", "clock s1 jump +1s"];
    for own in staggered(own_faults, 5, 2) {
        let script = format!("{STORE}put c1 x 1\n{own}\nget c1 x\nnemesis for 1s\n{CHECK}");
        let (code, report) =
            search(&Project::with_script(&script), &format!("--seeds 1..{} --faults network", 3 / one_of(3)));
        let gaps = report["gaps"].as_array().unwrap();
        assert!(code == 0 && gaps.iter().any(|gap| gap["code"] == "no-fault-effect"), "{report}");
    }
}

#[test]
#[ignore = "slow"]
fn pass_reports_its_evidence_and_older_reports_still_merge() {
    let lines = "cluster servers=3 clients=1 protocol=raft\nnemesis begin\nput c1 x 1\nwait 3s\nnemesis end\n";
    let project = Project::with_script(&format!("{lines}{CHECK}"));
    let output = golden(&project.run_line("explore --script s.txt --seeds 1..2 --faults network"));
    assert!(output.contains("\nevidence: 2 seeds, 2 checks held; load: 2 operations, "), "{output}");
    for shard in 1..=2 {
        let (_, mut report) = search(&project, &format!("--seeds 1..2 --faults network --shard {shard}/2"));
        report["tried"].as_object_mut().unwrap().remove("evidence").unwrap();
        project.write(format!("{shard}.json"), report.to_string());
    }
    let merged = golden(&project.run_line("explore merge ."));
    assert!(merged.starts_with("exit code: 0\n") && !merged.contains("evidence:"), "{merged}");
}

#[test]
fn only_an_expectation_about_data_reads_it_back() {
    let cases = [
        ("messages >= 1", Some(NOT_READ)),
        ("term all >= 1", Some(NOT_READ)),
        ("leader count == 1 within 5s", Some(NOT_READ)),
        ("get c1 a == 1", None),
    ];
    for (claim, words) in cases.into_iter().step_by(one_of(3)) {
        let script = format!("cluster servers=1 clients=1 protocol=raft\nput c1 a 1\nnemesis for 3s\nexpect {claim}\n");
        assert_warning_up_to(3 / one_of(3), &script, "power", words);
    }
}

#[needs(ptrace)]
#[test]
fn the_timer_of_a_server_is_no_work_of_a_command_that_sleeps() {
    let hosts = SERVERS.replace("sleep infinity", "sh -c 'while :; do sleep 1; done'");
    let lines = "nemesis begin\nasync a = exec s2 \"sleep 5\"\nwait 4s\nnemesis end\n";
    assert_warning(&format!("{hosts}{lines}{CHECK}"), "all", Some(IDLE));
}

#[needs(bash, ptrace)]
#[test]
fn the_evidence_says_without_a_warning_that_the_load_had_no_traffic() {
    let seeds = if runs_all_cases() { "1..3" } else { "2" };
    let search = format!("explore --script s.txt --seeds {seeds} --jobs 1 --deny-warnings");
    let loads = [("sleep 4", true), ("for i in 1 2 3 4; do echo > /dev/udp/s1/9; sleep 1; done", false)];
    for (load, is_silent) in staggered(loads, 2, 1) {
        let lines = format!("async a = exec c1 \"bash -c '{load}'\"\nnemesis for 3s\nawait a\n");
        let project = Project::with_script(&format!("{HOSTS}{lines}{CHECK}"));
        let output = golden(&project.run_line(&search));
        assert!(output.starts_with("exit code: 0\n"), "{output}");
        assert_eq!(output.contains("during faults; no traffic of the load was seen\n"), is_silent, "{output}");
    }
}
