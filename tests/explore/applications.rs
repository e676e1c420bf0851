//! Tests searches of applications: the sweep of calls, dependencies, restart policies, and the identity of failures.

use serde_json::Value;
use splitbrain_commands::InterceptFault;
use test_needs::needs;
use test_series::one_of;

use crate::support::binary::golden;
use crate::support::project::Project;

pub const SHOP: &str = include_str!("shop.txt");
const COUNTS_STARTS: &str = "run \"sh -c 'echo >> {data}/starts; exec sleep infinity'\" network=ip\ncluster servers=1\n\
                             nemesis for 5s\nwait 1s\nexec s1 \"sh check {data}\"\n";
pub const EXPLORE: &str = "explore --script s.txt --out found";

pub fn shop(script: &str) -> Project {
    let project = Project::with_program("shop", "cc tests/explore/shop.c");
    project.write("s.txt", script);
    project
}

#[track_caller]
pub fn master(project: &Project, arguments: &str, code: i32) -> String {
    let output = project.run_line(arguments);
    assert_eq!(output.status.code(), Some(code), "{arguments}: {}", golden(&output));
    golden(&output)
}

#[track_caller]
pub fn assert_says(report: &str, words: &str) {
    assert!(Vec::from_iter(report.split_whitespace()).join(" ").contains(words), "no `{words}` in {report}");
}

pub fn field<'r>(report: &'r str, label: &str) -> &'r str {
    report.lines().find_map(|line| line.strip_prefix(label)).expect(report)
}

#[needs(cc, ptrace)]
#[test]
fn a_finding_names_its_call_and_its_script_passes_after_the_fix() {
    let cases = [
        ("new-key", "lose-reply", "fails if the reply to `POST /charges/*` from api to ledger is lost"),
        ("no-retry", "lose-request", "fails if the request `POST /charges/*` from api to ledger is lost"),
        ("no-timeout", "hang", "(TCP to ledger1:8000) since"),
        ("replies-early", "kill-callee", "fails if api is killed right after it has replied to `POST /orders/*`"),
        ("impatient", "slow-request", "fails if the request `POST /charges/*` from api to ledger arrives 1s late"),
        ("gives-up", "outage", "fails if ledger is down for 3600s"),
        ("trusts-lookup", "lose-request", "is lost, and the request `GET /charges/*` from api to ledger is lost"),
    ];
    for (bug, fault, words) in cases.into_iter().step_by(one_of(7)) {
        let project = shop(SHOP);
        let report = master(&project, &format!("{EXPLORE} --set bug={bug} --calls {fault}"), 1);
        assert_says(&report, words);
        let saved = field(&report, "saved: ");
        master(&project, saved, 1);
        // Only `trusts-lookup` makes the lookup, so its second fault misses the fixed program, which `may` allows.
        master(&project, &format!("{saved} --set bug=none"), 0);
    }
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn a_pass_lists_the_calls_and_the_faults_that_each_has_survived() {
    let report = master(&shop(SHOP), &format!("{EXPLORE} --calls --deny-warnings -v"), 0);
    insta::assert_snapshot!(report.split("\nmessages ").next().unwrap());
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn shards_add_up_to_the_whole_sweep_with_its_recovery_calls_and_accepted_failures() {
    let project = shop(SHOP);
    let sweep = format!("{EXPLORE} --set bug=trusts-lookup --calls lose-reply,lose-request");
    let report = master(&project, &format!("{sweep} --findings 9"), 1);
    let ids = report.lines().filter_map(|line| line.strip_prefix("id: "));
    let options: Vec<_> = ids.map(|id| format!("--accept {id}=known")).collect();
    let sweep = format!("{sweep} {}", options.join(" "));
    let report = master(&project, &format!("{sweep} -v"), 0);
    assert_says(&report, "schedules: known");
    assert_says(&report, "failed, but accepted: lose-");
    let json = |arguments: &str| project.run_line(&format!("{arguments} --format json")).stdout;
    for shard in 1..=2 {
        project.write(format!("results/{shard}.json"), json(&format!("{sweep} --shard {shard}/2")));
    }
    let [whole, merged] =
        [&sweep, "explore merge results"].map(|it| serde_json::from_slice::<Value>(&json(it)).unwrap());
    assert_eq!(whole, merged);
}

#[needs(cc, ptrace)]
#[test]
fn a_sweep_without_a_period_calls_or_checks_does_not_pass() {
    let without = |words: &[&str]| {
        SHOP.split_inclusive('\n').filter(|line| !words.iter().any(|it| line.starts_with(it))).collect()
    };
    let cases: [(String, _, _); 5] = [
        (SHOP.replace("nemesis end", "probe\nnemesis end"), 2, "allows no `probe`"),
        (without(&["nemesis"]), 2, "--calls requires one fault period"),
        (without(&["expect"]).replace("./shop order 1 2", "sleep 1"), 5, "no TCP call"),
        (without(&["expect", "healthcheck"]), 5, "nothing was checked"),
        (SHOP.replace("./shop order 1 2", "false"), 1, "fails without any fault"),
    ];
    for (script, code, words) in cases {
        assert_says(&master(&shop(&script), &format!("{EXPLORE} --calls kill-caller"), code), words);
    }
}

#[needs(cc, ptrace)]
#[test]
fn a_sweep_warns_of_calls_that_it_has_not_tested() {
    let background = SHOP.replace("1 2", "1").replace("1, 2", "1").replace("end\n", "end\nwait 1s\n");
    for (script, options, words) in [
        (SHOP, "--calls kill-caller", "1 call of the fault period had no schedule"),
        (
            &background,
            "--calls lose-request --set bug=replies-early",
            "`api -> ledger: POST /charges/*` comes only after",
        ),
    ] {
        let report = master(&shop(script), &format!("{EXPLORE} {options} --deny-warnings"), 1);
        assert_says(&report, words);
        assert_says(&report, "no failure found");
        assert_says(&report, "outside the fault period warning:");
    }
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn an_id_lists_the_numbers_that_it_accepts_and_an_exact_id_accepts_no_others() {
    let check = "starts=$(wc -l < $1/starts); echo started $starts times; [ $starts = 1 ]";
    let project = Project::with_files(&[("s.txt", COUNTS_STARTS), ("check", check)]);
    let search = format!("{EXPLORE} --faults stops --shrink-limit 0");
    let found = master(&project, &format!("{search} --seeds 1..20"), 1);
    let id = field(&found, "id: ");
    let seed = field(&found, "seed ").split(':').next().unwrap();

    let all = golden(&project.run_line(&format!("{search} --seeds 1..20 --accept {id}=known -v")));
    for words in ["started 2 times", "started 3 times", "covers messages with different numbers", "found: 0"] {
        assert_says(&all, words);
    }
    let exact_id = &field(&all, "  exact ID ")[..8];
    let only_known = master(&project, &format!("{search} --seeds {seed} --accept {exact_id}=known"), 5);
    assert_says(&only_known, "every schedule ended at an accepted failure");
    master(&project, &format!("{search} --seeds 1..20 --accept {exact_id}=known"), 1);
}

#[test]
fn a_failure_is_accepted_only_once() {
    let arguments = format!("{EXPLORE} --accept 1a2b3c4d=one --accept 1A2B3C4D=other");
    assert_says(&master(&Project::with_script(SHOP), &arguments, 2), "1a2b3c4d twice");
}

#[needs(cc, ptrace)]
#[test]
fn a_failure_after_the_last_line_names_an_earlier_one() {
    let (setup, _) = SHOP.split_once("nemesis begin").unwrap();
    let hang = format!("{setup}intercept api ledger \"POST ...\" hang\n! exec c1 \"./shop order 1\" within 1s\n");
    assert_says(&master(&shop(&hang), "s.txt --set bug=no-timeout", 1), "failed: s.txt:6");
    let crash_loop = "run \"sh -c 'sleep 1; exit 1'\" network=ip restart=always\ncluster servers=1\nwait 2s\n";
    assert_says(&master(&Project::with_script(crash_loop), "s.txt", 1), "failed: s.txt:3");
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn only_a_dependency_keeps_its_data() {
    let script = SHOP.replace("nemesis begin\n", "").replace("nemesis end", "nemesis for 20s");
    let search = format!("{EXPLORE} --faults survivable --seeds 1..8 --shrink-limit 0");
    master(&shop(&script), &search, 0);
    assert_says(&master(&shop(&script.replace("=yes", "=no")), &search, 1), " ledger1");
    let sweep = format!("{EXPLORE} --calls crash-callee");
    master(&shop(SHOP), &sweep, 0);
    assert_says(&master(&shop(&SHOP.replace("=yes", "=no")), &sweep, 1), "ledger loses power");
}

#[needs(cc, ptrace)]
#[test]
fn a_restart_policy_outlasts_an_outage() {
    let script = SHOP.replace("begin\n", "begin\nintercept api ledger \"POST /charges/*\" outage for 5min\n");
    assert_says(&master(&shop(&script), "s.txt --set bug=exits --fail-fast", 1), "api1 exited unexpectedly");
    master(&shop(&script.replace("$bug\"", "$bug\" restart=on-failure")), "s.txt --set bug=exits --deny-warnings", 0);
}

#[needs(ptrace)]
#[test]
fn a_restart_policy_hides_no_crash_and_no_crash_loop() {
    for (policy, program, code, words) in [
        ("always", "exit 1", 1, "crash loop"),
        ("always", "exit 0", 1, "crash loop"),
        ("always", "sleep 40", 0, ""),
        ("always", "kill -SEGV $$", 1, "crashed with SIGSEGV"),
        ("on-failure", "sleep 40; exit 1", 1, "crash loop"),
        ("on-failure", "exit 0", 1, "exited unexpectedly"),
        ("on-failure", "mkdir {data}/a && exit 1; sleep 999", 0, "failed without a fault"),
    ] {
        let script = format!("run \"sh -c '{program}'\" network=ip restart={policy}\ncluster servers=2\nwait 41s\n");
        assert_says(&master(&Project::with_script(&script), "s.txt", code), words);
    }
}

#[needs(cc, ptrace)]
#[test]
fn show_names_calls_and_debug_opens_the_node_that_hangs() {
    let script =
        SHOP.replace("begin\n", "begin\nintercept api ledger \"POST /charges/*\" hang\n").replace("300s", "1s");
    let project = shop(&script.replace("= none", "= no-timeout"));
    assert_says(&golden(&project.run_line("show s.txt")), "[POST /charges/*]");
    assert_says(&master(&project, "s.txt", 1), "the health check `./shop health` on c1 did not pass");
    assert_says(&master(&project, "debug s.txt --core core", 0), "on api1 has been idle");
    assert_says(&master(&shop(&script.replace("/charges", "/typo")), "s.txt", 5), "no such call");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn shrinking_keeps_the_complaint_and_findings_differ_in_it() {
    let check = "case $(wc -l < $1/starts) in 1) exit ;; 2) echo mild ;; *) echo grave ;; esac; echo failed; exit 1";
    let project = Project::with_files(&[("s.txt", COUNTS_STARTS), ("check", check)]);
    let report = master(&project, &format!("{EXPLORE} --faults stops --seeds 1..40 --findings 2"), 1);
    assert!(report.contains("| mild") && report.contains("| grave"), "{report}");
}

/// Each row shows when the programs start, and what the caller and the callee see of a single call.
#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn each_fault_has_its_effect() {
    let mut table = String::new();
    for InterceptFault { word, .. } in InterceptFault::ALL {
        let project = shop(&format!(
            "run \"./shop ledger {{data}}\" port=8000\ncluster service=ledger servers=1\n\
             run \"./shop once\" network=ip\ncluster service=api servers=1\n\
             nemesis begin\nintercept api ledger \"POST ...\" {word}\nwait 2s\nnemesis end\nlog all\n"
        ));
        let output = master(&project, "s.txt", 0);
        table += &format!("{word}\n");
        table.extend(output.lines().filter(|line| line.contains("1: ")).map(|line| format!("  {line}\n")));
    }
    insta::assert_snapshot!(table);
}
