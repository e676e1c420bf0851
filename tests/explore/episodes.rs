//! Tests searches with episodes, and the commands that they use: `load`, `probe` and `stop … timeout=kill`.

use serde_json::Value;
use test_needs::needs;
use test_series::one_of;

use crate::support::project::Project;

fn fragile_project() -> Project {
    Project::with_program("fragile", "cc tests/explore/fragile.c")
}

/// Runs `master` with a script as its last argument, and checks the exit code. Returns standard output.
#[track_caller]
fn master(project: &Project, arguments: &str, script: &str, code: i32) -> String {
    project.write("s.txt", script);
    let arguments: Vec<_> = arguments.split_whitespace().chain(["s.txt"]).collect();
    let output = project.run(&arguments, "");
    let [out, err] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert_eq!(output.status.code(), Some(code), "{arguments:?}\n{script}\n{out}{err}");
    out
}

#[track_caller]
fn explore(project: &Project, options: &str, script: &str, code: i32) -> Value {
    serde_json::from_str(&master(project, &format!("explore {options} --format json --script"), script, code)).unwrap()
}

/// Checks that a search names the cause, and that its script fails with the variant and passes without.
#[track_caller]
fn assert_found(project: &Project, options: &str, script: &str, variant: &str, cause: &str) {
    let report = explore(project, options, script, 1);
    let [text, saved] = ["text", "script"].map(|field| report["found"][0][field].as_str().unwrap());
    assert!(text.lines().next().unwrap().contains(cause), "{text}");
    assert!(saved.lines().count() < 20, "{saved}");
    master(project, "", saved, 1);
    master(project, "", &saved.replace(&format!("fragile {variant}"), "fragile sound"), 0);
}

fn store(variant: &str, servers: u32, lines: &str) -> String {
    format!("run \"./fragile {variant} {{id}} {{data}}\" gateway=redis\ncluster servers={servers}\n{lines}\n")
}

const WORKLOAD: &str = "workload register rate=10 time=2s clients=3";

#[needs(cc, ptrace)]
#[test]
fn a_probe_passes_only_if_the_named_servers_serve_in_time() {
    let project = fragile_project();
    let cases = [
        ("sound", "probe within 1s of=s2", 1),
        ("sound", "probe within 1s of=s1 each=all", 0),
        ("sound", "wait 3s\nprobe within 1s", 0),
        ("sound", "probe within 1s each=reads", 1),
        ("sound", "require ops > 0\nprobe", 1),
        ("slow", "probe within 7s", 1),
        ("sound", "load 20 of=s1\nwait 3s\nload\nrequire ok > 40", 0),
        ("slow", "probe within 9s", 0),
        ("stuck", "probe\nkill s1\nrestart s1\nprobe within 5s", 1),
        ("sound", "load 20\nwait 5s\nload\nwait 9s\nrequire ops > 80\nrequire ops < 120", 0),
        ("sound", "load 20\nwait 3s\nload\nrequire ok > 40", 1),
        ("sound", "load of=s1", 2),
        ("deaf", "probe\nstop s2 within 10ms timeout=kill\nrestart s2", 0),
        ("deaf", "probe\nstop s2 within 10ms\nrestart s2", 1),
    ];
    for (variant, lines, code) in cases.into_iter().step_by(one_of(6)) {
        master(&project, "", &store(variant, 2, &format!("{WORKLOAD}\n{lines}")), code);
    }
}

#[test]
fn a_load_of_writes_has_only_the_final_reads() {
    for (requests, has_reads) in [("all", true), ("writes", false)] {
        let project = Project::new();
        let load = format!("workload register time=1ms\nload 30 requests={requests}\nwait 1s\n");
        master(&project, "--out run", &format!("cluster servers=3 protocol=raft\nwait 1s\n{load}"), 0);
        let history = project.read("run/history.jsonl");
        let events = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let sent: Vec<_> = events.filter(|event| event["workload"]["is_last"] == false).collect();
        assert!(sent.len() > 10, "{history}");
        assert_eq!(sent.iter().any(|event| event["f"] == "read"), has_reads, "{history}");
    }
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn each_survivable_fault_is_generated() {
    let project = fragile_project();
    for (variant, servers, time, cause) in [
        ("date", 1, "10s", "the date went back"),
        ("shutdown", 1, "10s", "stale marker"),
        ("writes", 1, "10s", "the log has a hole"),
        ("reads", 2, "10s", "short read"),
        ("expiry", 2, "120s", "the peer has expired"),
    ] {
        let script = store(variant, servers, &format!("nemesis for {time}\nwait 2s\nexpect alive s1"));
        let script = script.replace("gateway=redis", "network=ip");
        assert_found(&project, "--seeds 1..60", &script, variant, cause);
    }
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn outage_is_detected_but_a_slow_start_passes() {
    let project = fragile_project();
    assert_found(&project, "--seeds 1..3", &store("stuck", 1, WORKLOAD), "stuck", "LOADING");
    let slow = store("slow", 1, "workload register rate=10 time=16s clients=3");
    let report = explore(&project, "--seeds 1..2", &slow, 0);
    assert_eq!(report["tried"]["checks"]["liveness"], 2, "{report}");
    let report = explore(&project, "--seeds 1..4 --recovery-limit 5s --shrink-limit 0", &slow, 1);
    assert_eq!(report["found"][0]["kind"], "no-service");
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn a_store_without_failover_passes_unless_a_majority_must_serve() {
    let (project, script) = (fragile_project(), store("sound", 3, WORKLOAD));
    let [one, two] =
        [1, 2].map(|jobs| explore(&project, &format!("--faults survivable --seeds 1..3 -j {jobs}"), &script, 0));
    assert_eq!(one, two);
    let report = explore(&project, "--faults stops --seeds 1..20 --majority-serves --shrink-limit 0", &script, 1);
    assert_eq!(report["found"][0]["kind"], "no-service");
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn new_log_lines_and_assertions_trigger_faults() {
    let project = fragile_project();
    for variant in ["logged", "asserted"] {
        let script = store(variant, 1, "nemesis for 60s\nexpect alive s1").replace("gateway=redis", "network=ip");
        assert_found(&project, "--faults stops --seeds 1..30", &script, variant, "stale marker");
    }
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn most_faults_hit_the_leader_that_role_names() {
    let lines = "role \"test {id} = 4\"\nnemesis for 10s\nexpect alive s1";
    let script = store("date", 5, lines).replace("gateway=redis", "network=ip");
    let project = fragile_project();
    let mut first_seed = 1;
    let mut headlines = Vec::new();
    for _ in 0..12 {
        let options = format!("--faults clocks --seeds {first_seed}..1000 --shrink-limit 0");
        let found = &explore(&project, &options, &script, 1)["found"][0];
        first_seed = found["seed"].as_u64().unwrap() + 1;
        headlines.push(found["text"].as_str().unwrap().lines().next().unwrap().to_owned());
    }
    assert!(headlines.iter().filter(|line| line.contains("s4")).count() >= 6, "{headlines:?}");
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn a_server_may_hang_after_a_full_disk_only_if_the_user_allows_it() {
    let (project, script) = (fragile_project(), store("frozen", 1, WORKLOAD));
    let found = &explore(&project, "--faults disks --seeds 1..30 --shrink-limit 0", &script, 1)["found"][0];
    assert!(found["kind"] == "no-service" && found["script"].as_str().unwrap().contains("disk s1 full"), "{found}");
    explore(&project, &format!("--faults disks --seeds {} --restart-after-full-disk", found["seed"]), &script, 0);
}

#[test]
fn options_that_cannot_work_for_a_built_in_store_are_refused() {
    assert_refused("--faults disks", "cluster servers=3\nnemesis for 1s\nverify all");
    assert_refused("--recovery-limit 1s", "cluster servers=3\nnemesis for 1s\nverify all");
    assert_refused("--recovery-limit 1s", "cluster servers=3 protocol=raft\nworkload lin-kv");
}

#[needs(ptrace)]
#[test]
fn options_that_cannot_work_for_a_program_are_refused() {
    assert_refused("--restart-after-full-disk", &store("sound", 1, WORKLOAD));
    assert_refused("--majority-serves", &store("sound", 2, WORKLOAD));
}

fn assert_refused(options: &str, script: &str) {
    master(&Project::new(), &format!("explore --seeds 1 {options} --script"), script, 2);
}
