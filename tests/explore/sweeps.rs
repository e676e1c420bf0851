//! Tests that the report of a sweep is true, and its rounds, IDs and order.

use test_needs::needs;

use super::applications::{EXPLORE, SHOP, assert_says, field, master, shop};
use crate::support::binary::golden;
use crate::support::project::Project;

const REDIS: &str = "run \"redis-server --protected-mode no --dir {data} --appendonly yes --hz 1\" port=6379 dependency=yes\n\
                     cluster service=db servers=1 clients=1\n";

/// Returns the shop with one order in each round.
fn shop_in_rounds() -> String {
    let script = SHOP.replace("order 1 2", "order {nemesis.round}");
    let script =
        script.replace("\nexec c1", "\nasync load = exec c1").replace("nemesis end", "await load\nnemesis end");
    let check = "exec ledger \"sh -c 'cd {data}; test -e {nemesis.round} && test $(ls | wc -l) = {nemesis.round}'\"";
    script.replace("expect exec ledger \"ls -m {data}\" == \"1, 2\"", check)
}

fn list_of_calls(report: &str) -> &str {
    let list = &report[report.find("\napi -> ").expect(report)..];
    list.split("\nmessages ").next().unwrap()
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn rounds_give_the_results_of_single_runs_with_fewer_starts() {
    let sweep = format!("{EXPLORE} --calls lose-reply,hang,kill-callee --deny-warnings -v");
    let alone = master(&shop(&shop_in_rounds().replace("{nemesis.round}", "1")), &sweep, 0);
    let in_rounds = master(&shop(&shop_in_rounds()), &sweep, 0);
    assert_eq!(list_of_calls(&in_rounds), list_of_calls(&alone));
    assert_says(&alone, "no failure found in 7 schedules");
    assert_says(&in_rounds, "2 schedules with 7 rounds");
}

#[needs(cc, ptrace)]
#[test]
fn rounds_need_their_number_in_the_command_of_each_check() {
    let load = SHOP.replace("order 1 2", "order {nemesis.round}").replace("\"1, 2\"", "1");
    let with_one_sound_check = format!("{load}exec c1 \"test {{nemesis.round}} -gt 0\"\n");
    for script in [load, with_one_sound_check] {
        let report = master(&shop(&script), &format!("{EXPLORE} --calls lose-reply"), 0);
        assert_says(&report, "into the command of each check");
        assert!(!report.contains(" rounds"), "{report}");
    }
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn a_failing_round_is_saved_alone() {
    let project = shop(&shop_in_rounds());
    let report = master(&project, &format!("{EXPLORE} --set bug=no-timeout --calls lose-reply,hang"), 1);
    assert_says(&report, "fails if the reply to `POST /charges/*` from api to ledger never comes");
    assert_eq!(report.matches("\nnemesis begin").count(), 1, "{report}");
    let saved = field(&report, "saved: ");
    master(&project, saved, 1);
    master(&project, &format!("{saved} --set bug=none"), 0);
}

#[needs("redis-server", ptrace)]
#[test]
#[ignore = "slow"]
fn a_failure_that_needs_two_rounds_keeps_both() {
    // Each error leaks one of two connections.
    let load = "until redis-cli -h db set order-$1 1; do echo >> /tmp/leaked; sleep 1; done";
    let script = format!(
        "{REDIS}nemesis begin\nexec c1 \"sh load.sh {{nemesis.round}}\"\nnemesis end\n\
         exec c1 \"sh -c 'touch /tmp/leaked; test $(wc -l < /tmp/leaked) -lt 2' {{nemesis.round}}\"\n"
    );
    let project = Project::with_files(&[("s.txt", &*script), ("load.sh", load)]);
    let report = master(&project, &format!("{EXPLORE} --calls lose-reply,lose-request,slow-request"), 1);
    assert_eq!(report.matches("\nnemesis begin").count(), 2, "{report}");
    master(&project, field(&report, "saved: "), 1);
    let accepted =
        format!("{EXPLORE} --calls lose-reply,lose-request,slow-request -v --accept {}=known", field(&report, "id: "));
    assert_says(
        &master(&project, &accepted, 0),
        "survived: slow-request failed, but accepted: lose-reply lose-request",
    );
}

/// Returns a project whose rounds run a shell script, and then these checks.
fn redis_in_rounds(load: &str, checks: &str) -> Project {
    let script = format!("{REDIS}nemesis begin\nexec c1 \"sh load.sh {{nemesis.round}}\"\nnemesis end\n{checks}\n");
    Project::with_files(&[("s.txt", &*script), ("load.sh", load)])
}

#[needs("redis-server", ptrace)]
#[test]
#[ignore = "slow"]
fn a_request_that_only_the_first_round_makes_gets_its_faults() {
    let load = "[ $1 = 1 ] && redis-cli -h db set item-0 1\nuntil redis-cli -h db set item-$1 1; do sleep 1; done";
    let project = redis_in_rounds(load, "expect exec c1 \"redis-cli -h db exists item-0 item-{nemesis.round}\" == 2");
    let report = master(&project, &format!("{EXPLORE} --calls lose-reply,lose-request"), 1);
    assert_says(&report, "the request `SET item-*` from c1 to db is lost");
}

#[needs("redis-server", ptrace)]
#[test]
#[ignore = "slow"]
fn an_accepted_failure_hides_no_damage_from_an_earlier_round() {
    // An error at `a` damages the next round. An error at `b` is the known bug.
    let load = "until redis-cli -h db set a-$1 1; do touch /tmp/bad-$(($1 + 1)); sleep 1; done\n\
                redis-cli -h db set b-$1 1; true";
    let known = "expect exec c1 \"redis-cli -h db exists b-{nemesis.round}\" == 1";
    let sweep = format!("{EXPLORE} --calls lose-request");
    let first = master(&redis_in_rounds(load, known), &sweep, 1);
    let project = redis_in_rounds(load, &format!("exec c1 \"test ! -e /tmp/bad-{{nemesis.round}}\"\n{known}"));
    let report = master(&project, &format!("{sweep} --accept {}=known", field(&first, "id: ")), 1);
    assert_says(&report, "the test fails if the request `SET a-*` from c1 to db is lost");
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn a_script_that_cannot_repeat_its_round_is_told_so() {
    let script = SHOP.replace("order 1 2", "order 1 2 {nemesis.round}0").replace("\"1, 2\"", "\"1, 10, 2\"");
    let script = script.replace("ls -m", "env ROUND={nemesis.round} ls -m");
    assert_says(&master(&shop(&script), &format!("{EXPLORE} --calls"), 1), "fails in its second round");
    let script = format!("{}\nexec c1 \"test {{nemesis.round}} -lt 3\"\n", shop_in_rounds().trim_end());
    assert_says(
        &master(&shop(&script), &format!("{EXPLORE} --calls lose-reply,hang"), 1),
        "round 3 even without faults",
    );
    let script = SHOP.replace("\"1, 2\"", "\"{nemesis.round}\"");
    assert_says(&master(&shop(&script), "s.txt", 2), "is replaced only in the command of `exec`");
}

#[needs("redis-server", ptrace)]
#[test]
#[ignore = "slow"]
fn an_id_accepts_a_failure_at_one_call_and_the_id_of_the_symptom_at_all() {
    let script = format!(
        "{REDIS}nemesis begin\nexec c1 \"sh -c 'redis-cli -h db set stock 1; redis-cli -h db set invoice 1'\"\n\
         nemesis end\nexec c1 \"sh -c 'test $(redis-cli -h db exists stock invoice) = 2'\"\n"
    );
    let project = Project::with_script(&script);
    let sweep = format!("{EXPLORE} --calls lose-request,lose-reply");
    let first = master(&project, &sweep, 1);
    assert_says(&first, "the fault hit this call from c1: set stock 1");
    let one = format!("--accept {}=known", field(&first, "id: "));
    let second = master(&project, &format!("{sweep} {one}"), 1);
    assert_says(&second, "the request `SET invoice` from c1 to db is lost");
    master(&project, &format!("{sweep} {one} --accept {}=known", field(&second, "id: ")), 0);
    let in_rounds = script.replace("stock", "stock-{nemesis.round}").replace("invoice", "invoice-{nemesis.round}");
    assert_says(&master(&Project::with_script(&in_rounds), &format!("{sweep} --findings 9"), 1), "found: 2");
    let at_any_call = field(&first, "  at any call, this failure has the ID ");
    master(&project, &format!("{sweep} --accept {at_any_call}=known"), 0);
}

#[needs("redis-server", ptrace)]
#[test]
#[ignore = "slow"]
fn a_late_recovery_is_listed_and_a_finding_shows_the_callers_error() {
    let worker =
        "sleep 1; redis-cli -h db set job 1 || { echo no job; sleep 60; redis-cli -h db incr refunds; }; sleep 999";
    let setup = format!(
        "{REDIS}run \"sh worker.sh\" network=ip\ncluster service=worker servers=1\nnemesis for 5s\nwait 2min\n"
    );
    let sweep_with = |check: &str, code| {
        let project = Project::with_files(&[("s.txt", &*format!("{setup}{check}\n")), ("worker.sh", worker)]);
        master(&project, &format!("{EXPLORE} --calls lose-request --deny-warnings -v"), code)
    };
    let report = sweep_with("exec c1 \"redis-cli -h db ping\"", 1);
    assert_says(&report, "worker -> db: INCR refunds not tested");
    assert_says(&report, "`worker -> db: INCR refunds` follows a fault");
    assert_says(&sweep_with("expect exec c1 \"redis-cli -h db get job\" == 1", 1), "| no job");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn each_request_of_an_unknown_protocol_is_tried() {
    let sweep_of = |requests: &str, code| {
        let script = format!(
            "run \"python3 -S counter.py\" port=7000 dependency=yes\ncluster service=db servers=1 clients=1\n\
             nemesis begin\nexec c1 \"python3 -S counter.py {requests}\"\nnemesis end\n\
             expect exec c1 \"python3 -S counter.py r\" <= 1\n"
        );
        let project = Project::with_files(&[("s.txt", &*script), ("counter.py", include_str!("counter.py"))]);
        master(&project, &format!("{EXPLORE} --calls lose-reply --deny-warnings -v"), code)
    };
    assert_says(&sweep_of(&"r".repeat(16), 0), "request 12+ on port 7000 survived: lose-reply 5 of 5 requests tried");
    assert_says(&sweep_of(&format!("{}ar", "r".repeat(14)), 1), "(occurrence 4)");
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn outages_run_last() {
    let project = shop(SHOP);
    let sweep = format!("{EXPLORE} --set bug=exits --calls restart-callee,outage");
    // The screening has a restart for each callee, and then an outage. The API exits at both faults of the ledger.
    assert_says(&master(&project, &sweep, 1), "seed 2: the test fails if ledger is restarted");
    assert_says(&master(&project, &format!("{sweep} --seeds 4"), 1), "seed 4: the test fails if ledger is down");
    let json = |arguments: &str| project.run_line(&format!("{arguments} --format json")).stdout;
    for shard in 1..=2 {
        project.write(format!("results/{shard}.json"), json(&format!("{sweep} --shard {shard}/2")));
    }
    let digest = |arguments: &str| field(&golden(&project.run_line(&format!("{arguments} -v"))), "digest: ").to_owned();
    assert_eq!(digest("explore merge results"), digest(&sweep));
}

#[needs(curl, python3, ptrace)]
#[test]
fn the_caller_sees_the_http_faults_as_a_load_balancer_would_cause_them() {
    for (fault, seen, executed) in
        [("http-503", "0 503 59", false), ("http-504", "0 504 55", true), ("truncate-reply", "18 200 ", true)]
    {
        let script = format!(
            "run \"python3 -m http.server 80\" port=80\ncluster servers=1 clients=1\nintercept c1 s1 \"GET /s.txt\" {fault}\n\
             exec c1 \"sh -c 'curl -so /dev/null -w %{{exitcode}}\\\\ %{{http_code}}\\\\ %{{size_download}} s1/s.txt; true'\"\n\
             wait 1s\nlog s1\n"
        );
        let output = master(&Project::with_script(&script), "s.txt", 0);
        assert_says(&output, seen);
        assert_eq!(output.contains("GET /s.txt"), executed, "{output}");
    }
}

/// The callee's own data show what it has executed.
#[needs(python3, "redis-server", ptrace)]
#[test]
#[ignore = "slow"]
fn a_fault_at_the_reply_follows_the_whole_transaction_at_any_size_and_delay() {
    let at_reply = ["lose-reply", "hang", "truncate-reply", "delay-reply for 9s"].map(|fault| (fault, 1));
    for (fault, executed) in at_reply.into_iter().chain([("lose-request", 0)]) {
        for (commands, bytes, delay) in [(1, 10, 1), (1, 20_000, 1), (1, 300_000, 7), (3_000, 13, 2), (40, 5_000, 30)] {
            let script = format!(
                "{REDIS}delay c1 db {delay}ms\nintercept c1 db \"MULTI...\" {fault}\n\
                 exec c1 \"python3 -S transaction.py {commands} {bytes}\"\n\
                 expect exec db \"redis-cli exists billed\" == {executed}\n"
            );
            let client = include_str!("transaction.py");
            master(&Project::with_files(&[("s.txt", &*script), ("transaction.py", client)]), "s.txt", 0);
        }
    }
}
