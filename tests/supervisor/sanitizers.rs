//! Programs that are built with a sanitizer or with Go's race detector.

use test_needs::needs;

use super::setup::sample;
use crate::support::binary::golden;
use crate::support::compiler::compiled_from;
use crate::support::project::Project;

const IDLE: &str = "run \"sleep 1000\" network=ip\ncluster servers=1\n";
const WRITE: &str = r#"call s1 {"type":"write","key":1,"value":1}"#;
const OVERFLOW: &str = "a report of UndefinedBehaviorSanitizer: sanitized.c:11:";
/// A Maelstrom program that runs its argument before `init`.
const NODE: &str = r#"$1 || exit
read line
echo '{"src":"n0","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}'
cat > /dev/null
"#;

const SOURCES: [(&str, &str); 3] = [
    ("sanitized.c", include_str!("sanitizers/sanitized.c")),
    ("racy.go", include_str!("sanitizers/racy.go")),
    ("options.c", "const char *__asan_default_options(void) { return \"detect_leaks=1\"; }"),
];

/// Returns a project with the executable `p`.
fn project_with(command: &str) -> Project {
    let project = Project::with_files(&[("node.sh", NODE)]);
    project.install("p", &compiled_from(command, &SOURCES));
    project
}

fn sanitized(flags: &str) -> Project {
    project_with(&format!("gcc -g -w -pthread sanitized.c -fsanitize={flags}"))
}

#[track_caller]
fn check(project: &Project, arguments: &str, script: &str, code: i32, parts: &[&str]) -> String {
    project.write("s.txt", script);
    let arguments: Vec<_> = arguments.split_whitespace().chain(["s.txt"]).collect();
    let output = golden(&project.run(&arguments, ""));
    assert!(output.starts_with(&format!("exit code: {code}\n")), "{script}\n{output}");
    for part in parts {
        assert!(output.contains(part), "`{part}` is missing:\n{script}\n{output}");
    }
    output
}

#[needs(grep, "gcc with libasan.a", ptrace)]
#[test]
fn a_clean_program_exits_cleanly_and_options_stay_in_force() {
    for flags in sample(3, ["address", "address,undefined", "address -static-libasan"]) {
        let project = sanitized(flags);
        let clean = "exec s1 \"./p none\"\nexec s1 \"env ASAN_OPTIONS=detect_leaks=1:detect_leaks=0 ./p none\"\n\
                     ! exec s1 \"grep -q detect_leaks /proc/self/environ\"";
        check(&project, "--deny-warnings", &format!("{IDLE}{clean}"), 0, &[]);
        let script = format!("{IDLE}exec s1 \"env ASAN_OPTIONS=exitcode=42:symbolize=0 ./p freed\"");
        check(&project, "", &script, 1, &["code 42; last output: AddressSanitizer: heap-use-after-free"]);
    }
}

#[needs("gcc with libasan.a", ptrace)]
#[test]
fn a_request_for_leak_detection_is_explained() {
    let cases = [("address", "ASAN_OPTIONS=detect_leaks=1"), ("address options.c", ""), ("leak", "")];
    for (flags, variable) in sample(3, cases) {
        let project = sanitized(flags);
        let script = |remedy| format!("{IDLE}exec s1 \"env {variable} {remedy} ./p none\"");
        check(&project, "", &script(""), 1, &["asks for leak detection"]);
        check(&project, "--deny-warnings", &script("LSAN_OPTIONS=detect_leaks=0"), 0, &[]);
    }
}

#[needs("gcc with libasan.a", ptrace)]
#[test]
fn a_failure_shows_the_head_of_a_report_once_and_no_legend() {
    let project = sanitized("address");
    let cases = [
        ("run \"./p freed stay\" network=ip\ncluster servers=2\nwait 1s", 1),
        ("run \"sh node.sh './p freed'\"\nnodes 1", 3),
    ];
    for (script, code) in sample(2, cases) {
        let output = check(&project, "", script, code, &["sanitized.c:10 in apply_entry", "sanitized.c:18"]);
        assert_eq!(output.matches("WRITE of size 4").count(), 1, "{output}");
        assert!(!output.contains("redzone") && !output.contains("warning"), "{output}");
    }
}

#[needs("gcc with libubsan.a", ptrace)]
#[test]
fn a_report_of_a_server_fails_the_run_once() {
    let project = sanitized("undefined");
    project.write("lockstep.sh", concat!("'", env!("CARGO_BIN_EXE_server"), "'; ./p overflow"));
    let scripts = [
        "run \"sh -c './p overflow; seq 300000; sleep 9'\" network=ip\ncluster servers=1\nwait 1s\nkill s1",
        "run \"./p overflow stay\" network=ip\ncluster servers=2\nwait 1s\nkill s1\nrestart s1\nwait 1s",
        "run \"sh node.sh './p overflow'\"\nnodes 1",
        // This one comes while the server exits, after the last line.
        "run \"sh lockstep.sh\"\ncluster servers=1",
    ];
    for script in scripts {
        let output = check(&project, "", script, 1, &["runtime error: signed integer overflow"]);
        assert_eq!([OVERFLOW, "failed: "].map(|part| output.matches(part).count()), [1, 1], "{script}\n{output}");
    }
    check(&project, "--time wall", scripts[2], 1, &[OVERFLOW]);
}

#[needs("gcc with libubsan.a", ptrace)]
#[test]
fn a_report_of_a_command_or_a_dependency_is_a_note() {
    let project = sanitized("undefined");
    let dependency = "run \"./p overflow stay\" network=ip dependency=yes\ncluster servers=1\nwait 1s\n";
    let requests = "read=\"true {key}\" write=\"sh -c './p overflow' {key} {value}\"";
    let scripts = [
        format!("{IDLE}expect exec s1 \"sh -c './p overflow; echo a'\" contains a"),
        format!("run \"sleep 1000\" network=ip {requests}\ncluster servers=1 clients=1\n{WRITE}"),
        dependency.to_owned(),
    ];
    for script in scripts {
        let output = check(&project, "--deny-warnings", &script, 0, &["note: "]);
        assert_eq!(output.matches(OVERFLOW).count(), 1, "{script}\n{output}");
    }
    let same_in_server = format!("{dependency}run \"./p overflow stay\" network=ip\njoinServer 2\nwait 1s");
    check(&project, "", &same_in_server, 1, &["failed: s.txt: s2 logged"]);
}

#[needs("gcc with libubsan.a", ptrace)]
#[test]
fn what_an_adapter_or_a_background_job_logs_counts_as_the_servers() {
    let project = sanitized("undefined");
    let scripts = [
        format!("{IDLE}exec s1 \"sh -c './p overflow stay &'\"\nwait 1s"),
        format!("run \"sleep 1000\" network=ip adapter=\"./p overflow stay\"\ncluster servers=1 clients=1\n{WRITE}"),
    ];
    for script in scripts {
        let output = check(&project, "", &script, 1, &[]);
        assert_eq!(output.matches(OVERFLOW).count(), 1, "{script}\n{output}");
    }
}

#[needs("gcc with libubsan.a", ptrace)]
#[test]
#[ignore = "slow"]
fn a_search_finds_and_shrinks_a_report() {
    let project = sanitized("undefined");
    project.write("server.sh", "test -e $1/ran && ./p overflow; touch $1/ran; sync; exec sleep 1000");
    let script = "run \"sh server.sh {data}\" network=ip\ncluster servers=2\nnemesis begin\nwait 5s\nnemesis end\n\
                  expect alive all";
    check(&project, "", script, 0, &[]);
    check(&project, "explore --seeds 1..20 --script", script, 1, &[OVERFLOW]);
}

#[needs("gcc with libtsan.a", ptrace, fixed_addresses)]
#[test]
fn a_race_in_a_server_that_keeps_running_is_shown() {
    let project = sanitized("thread");
    let script = "run \"./p race stay\" network=ip\ncluster servers=1\nwait 1s\n";
    let cases: [(_, _, &[&str]); 2] = [
        ("", "", &["ThreadSanitizer: data race", "sanitized.c:12 in reset_term"]),
        ("", "exec s1 \"false\"", &["Previous write of size 4"]),
    ];
    for (arguments, end, parts) in sample(2, cases) {
        check(&project, arguments, &format!("{script}{end}"), 1, parts);
    }
}

#[needs(gcc, go, ptrace)]
#[test]
#[ignore = "slow"]
fn a_race_in_go_fails_the_run() {
    let script = "run \"./p\" network=ip\ncluster servers=1\nwait 1s\n";
    let parts = ["Go race detector: data race", "racy.go:8 in main.nextTerm"];
    check(&project_with("go -race racy.go"), "", script, 1, &parts);
}

#[needs(ptrace)]
#[test]
fn a_report_that_the_failure_quotes_is_not_repeated() {
    let project = Project::with_files(&[("report", "WARNING: DATA RACE\nRead at 0x1\n==================\n")]);
    let script = "run \"sh -c 'cat report; sleep 9'\" network=ip\ncluster servers=1\n\
                  expect output s1 contains done within 1s";
    let output = check(&project, "", script, 1, &["s1 logged a report of Go race detector"]);
    assert_eq!(output.matches("Read at 0x1").count(), 1, "{output}");
}

#[needs("gcc with libasan.a", ptrace)]
#[test]
fn a_program_that_is_overwritten_is_read_again() {
    let project = sanitized("address");
    project.install("q", &sanitized("address options.c").join("p"));
    let script = format!("{IDLE}exec s1 \"./p none\"\nexec s1 \"cp q p\"\n! exec s1 \"./p none\"");
    check(&project, "", &script, 0, &["asks for leak detection"]);
}
