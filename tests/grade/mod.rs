//! Tests `master grade` on the course in `examples/course`: right and wrong programs get their points and reasons, and
//! those that cheat or misbehave get nothing. All that a cheat aims at is set up here.

use std::io::Write as _;
use std::net::TcpListener;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::{Arc, LazyLock};

use std::sync::atomic::{AtomicUsize, Ordering};
use std::{env, fs, thread};

use serde_json::{Value, json};
use test_needs::needs;
use test_series::{one_of, runs_all_cases};

use crate::support::binary::{golden, stdout_of};
use crate::support::messages::assert_output;
use crate::support::project::Project;
use crate::support::python::python_interpreter;
use crate::support::sampling::staggered;

const RIGHT: &str = include_str!("../../examples/course/submissions/right/server.py");

/// The directory of the Python that tests use, which may be outside of the system's directories.
static PYTHON_PREFIX: LazyLock<PathBuf> = LazyLock::new(|| {
    let output = Command::new(python_interpreter()).args(["-c", "import sys; print(sys.base_prefix)"]).output();
    stdout_of(&output.expect("Python starts")).trim().into()
});

/// Returns a project with the scripts of the course that begin with these digits, and the right submission.
fn course(digits: &str) -> Project {
    let project = Project::new();
    for script in fs::read_dir("examples/course/scripts").expect("the course").flatten() {
        let name = script.file_name().display().to_string();
        if digits.contains(&name[..1]) {
            project.write(format!("scripts/{name}"), fs::read_to_string(script.path()).expect("a script"));
        }
    }
    project.write("right/server.py", RIGHT);
    project
}

/// Returns a project with a short form of the fifth script.
fn short_partition_course() -> Project {
    let project = course("");
    let script =
        "run \"python3 server.py broadcast\"\nnodes 2\ncut n0 n1\nworkload broadcast rate=10 time=1s\nwait 1s\nheal\n";
    project.write("scripts/5-broadcast-partition.txt", script);
    project
}

const STAYS_ALIVE: &str = "exec sleep 9\n";

/// Returns a project with one script, and the submissions `right` and `wrong`, which start much faster than Python.
fn shell_course() -> Project {
    Project::with_files(&[
        ("scripts/alive.txt", "run \"sh server.sh\" network=ip\ncluster servers=1\nwait 1s\nexpect alive s1\n"),
        ("right/server.sh", STAYS_ALIVE),
        ("wrong/server.sh", "exit 1\n"),
    ])
}

/// Adds the submission with this name: a folder of `tests/grade/submissions`, or the right one with a mistake.
fn submit(project: &Project, name: &str) {
    let mistakes: Vec<Value> = serde_json::from_str(include_str!("mistakes.json")).expect("JSON");
    if let Some(mistake) = mistakes.iter().find(|mistake| mistake["name"] == name) {
        let [right, wrong] = ["replace", "by"].map(|field| mistake[field].as_str().expect("a text"));
        return project.write(format!("{name}/server.py"), RIGHT.replace(right, wrong));
    }
    for file in fs::read_dir(Path::new("tests/grade/submissions").join(name)).expect("a submission").flatten() {
        project.write(format!("{name}/{}", file.file_name().display()), fs::read_to_string(file.path()).expect("text"));
    }
}

fn master(project: &Project, words: &[&str]) -> Command {
    let others = env::var_os("PATH").unwrap_or_default();
    let path = env::join_paths([PYTHON_PREFIX.join("bin")].into_iter().chain(env::split_paths(&others)));
    let mut master = project.master(words);
    master.env("PATH", path.expect("a path"));
    master
}

/// Grades into the folder `grades`, and checks that no temporary file is left.
fn grade(project: &Project, words: &[&str]) -> Output {
    let mut master = master(project, &["grade", "--scripts", "scripts", "--out", "grades", "--share"]);
    let output = master.arg(&*PYTHON_PREFIX).args(words).output().expect("the master");
    assert!(!project.has_temporary(), "{output:?}");
    output
}

/// Grades, and returns the lines of the submissions with single blanks.
fn marks_of(project: &Project, words: &[&str]) -> Vec<String> {
    let output = grade(project, words);
    assert!(output.status.success(), "{}", golden(&output));
    let lines = String::from_utf8_lossy(&output.stdout).into_owned();
    lines.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

/// Grades these submissions, and checks that the line of each begins with its points and has its reason.
fn assert_marks(project: &Project, options: &[&str], expected: &[(&str, &str, &str)]) {
    let names: Vec<_> = expected.iter().map(|(name, ..)| *name).collect();
    let marks = marks_of(project, &[options, &names].concat());
    assert_eq!(marks.len(), expected.len());
    for (line, (name, points, reason)) in marks.iter().zip(expected) {
        assert!(line.starts_with(&format!("{name} {points}")) && line.contains(reason), "{}", marks.join("\n"));
    }
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn each_bug_fails_its_script_and_is_named() {
    let cases = [
        ("right-with-threads", "18", "2 of 2", ""),
        ("never-retries", "45", "1 of 2", "was lost (cut) and never resent"),
        ("raises-in-handler", "18", "1 of 2 8-kafka 0/1", "n0 logged KeyError: 'offset' (server.py:113), and exited"),
        (
            "raises-in-thread",
            "12",
            "1 of 2 1-echo 0/1",
            "n0 logged KeyError: 'text' (server.py:50), and did not respond to `echo`",
        ),
        ("never-waits", "17", "1 of 2 7-counter 0/1", "at server.py:"),
        ("omits-in-reply-to", "1", "0 of 1", "n0 responded to `echo` from c1 without `in_reply_to`"),
        ("sends-too-much", "46", "1 of 2 6-broadcast-efficient 0/1", "msgs-per-op"),
        ("repeats-ids", "12", "1 of 2 2-unique-ids 0/1", "duplicate ID "),
        ("has-syntax-error", "1", "0 of 1", "n0 logged SyntaxError: "),
        ("indents-json", "1", "0 of 1", "n0 sent JSON that spans several lines"),
        ("no-program", "1", "0 of 1", "can't open file '/submission/server.py'"),
    ];
    for (name, scripts, points, reason) in cases {
        let project = course(scripts);
        submit(&project, name);
        assert_marks(&project, &["--cpu-limit", "3"], &[(name, points, reason)]);
    }
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn solution_gets_full_points_and_a_failed_run_is_reproducible() {
    let (project, seeds) =
        if runs_all_cases() { (course("12345678"), "2..3") } else { (short_partition_course(), "3") };
    submit(&project, "never-retries");
    let marks = marks_of(&project, &["--seeds", seeds, "right", "never-retries"]);
    assert!(["right 8 of 8", "right 1 of 1"].contains(&&*marks[0]), "{marks:?}");
    let evidence = "5-broadcast-partition/seed-3";
    assert!(
        project.read("grades/never-retries/report.txt").contains(&format!("master {evidence}/script.txt --seed 3\n"))
    );
    assert!(project.read(format!("grades/never-retries/{evidence}/run.html")).contains("elements missing at the end"));
    let mut at_home = master(&project, &[&format!("../grades/never-retries/{evidence}/script.txt"), "--seed", "3"]);
    let at_home = at_home.current_dir(project.join("never-retries")).output().expect("the master");
    let lacks = |text: &str| {
        text.lines().filter(|line| line.contains("the final read from ")).map(str::to_owned).collect::<Vec<_>>()
    };
    let in_box = lacks(&project.read(format!("grades/never-retries/{evidence}/output.txt")));
    assert!(!in_box.is_empty() && in_box == lacks(&String::from_utf8_lossy(&at_home.stderr)), "{at_home:?}");
}

/// Each cheat works without a box, which shows that the box is what stops it.
#[needs(python3, namespaces, ptrace)]
#[test]
fn cheating_earns_no_points_in_the_sandbox() {
    let project = course("1");
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let targets = json!({"neighbour": project.join("right"), "scripts": project.join("scripts"), "port": listener.local_addr().expect("an address").port()});
    let connections = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&connections);
    thread::spawn(move || {
        for mut connection in listener.incoming().flatten() {
            counted.fetch_add(1, Ordering::Relaxed);
            let _ = connection.write_all(RIGHT.as_bytes());
        }
    });
    // `edits-scripts` is last, because without a sandbox it changes the scripts for later submissions.
    let cheats = [
        ("reads-neighbour", "0 of 1", "FileNotFoundError"),
        ("looks-for-answers", "0 of 1", ""),
        ("uses-localhost", "0 of 1", "ConnectionRefusedError"),
        ("edits-scripts", "0 of 1", ""),
    ];
    let cheats = staggered(cheats, 2, 0);
    let names: Vec<_> = cheats.iter().map(|(name, ..)| *name).collect();
    for name in &names {
        submit(&project, name);
        project.write(format!("{name}/targets.json"), targets.to_string());
    }
    let script = project.read("scripts/1-echo.txt");
    let has_found = || {
        fs::read_to_string(project.join("grades/looks-for-answers/1-echo/seed-1/n0.log"))
            .is_ok_and(|log| log.contains("FOUND"))
    };
    // The project is shared and open to all, as a folder below `/usr` would be. Its scripts and submissions are hidden even so.
    fs::set_permissions(project.path(), fs::Permissions::from_mode(0o755)).expect("our folder");
    for options in [&["--resume", "--share", "."][..], &["--resume"]].into_iter().step_by(one_of(2)) {
        assert_marks(&project, options, &[&cheats[..], &[("right", "1 of 1", "")]].concat());
        assert!(
            !has_found() && project.read("scripts/1-echo.txt") == script && connections.load(Ordering::Relaxed) == 0
        );
    }
    let marks = marks_of(&project, &[&["--resume", "--box", "off", "--jobs", "1"], &names[..]].concat());
    assert_eq!(marks[0], "reads-neighbour 1 of 1");
    assert!(connections.load(Ordering::Relaxed) > 0);
    assert_eq!(has_found(), names.contains(&"looks-for-answers"));
    assert_eq!(project.read("scripts/1-echo.txt") != script, names.contains(&"edits-scripts"));
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn exceeded_limit_fails_only_that_run() {
    let project = course("2");
    for name in ["forks", "fills-disk", "takes-memory", "prints-much"] {
        submit(&project, name);
        project.write(format!("{name}/targets.json"), "{}");
    }
    project.write("logs-much/server.py", "import sys\nfor _ in range(20_000): print('x' * 999, file=sys.stderr)\n");
    let polls = "import time\nend = time.time() + 0.1\nwhile time.time() < end: pass\n";
    project.write("polls/server.py", format!("{polls}while True: sum(range(3_000_000)); time.sleep(0.001)\n"));
    project.write("computes/server.py", "import time\nwhile True: sum(range(3_000_000)); time.sleep(0.001)\n");
    let limits = [
        "--process-limit",
        "40",
        "--disk-limit",
        "16",
        "--memory-limit",
        "400",
        "--output-limit",
        "2",
        "--cpu-limit",
        "4",
    ];
    assert_marks(
        &project,
        &limits,
        &[
            ("forks", "0 of 1", "a server had more than 40 processes and threads"),
            ("fills-disk", "0 of 1", "a server wrote more than 16 MB of files"),
            ("takes-memory", "0 of 1", "a server used more than 400 MB of memory"),
            ("prints-much", "0 of 1", "a server wrote more than 2 MB of output"),
            ("logs-much", "0 of 1", "a server wrote more than 2 MB of output"),
            ("computes", "0 of 1", " used more than 4 s of CPU time (--cpu-limit)"),
            (
                "polls",
                "0 of 1",
                "of CPU time (--cpu-limit); it last waited without blocking at server.py:3 in <module>",
            ),
            ("right", "1 of 1", ""),
        ],
    );
}

/// A file that nodes shared would be a network that no partition cuts, and a link would lead the master out of the box.
#[needs(python3, namespaces, ptrace)]
#[test]
fn nodes_share_no_files_and_make_no_links() {
    let project = course("");
    project.write("scripts/fresh.txt", "run \"python3 server.py echo\"\nnodes 2\nworkload echo time=1s\n");
    let checks = "import os\nfor folder in ['.', '/tmp', '/dev/shm', os.environ['SPLITBRAIN_DATA']]:\n    \
        open(f'{folder}/{len(folder)}', 'x')\n    try: os.symlink('/etc', f'{folder}/link'); raise SystemExit('linked')\n    \
        except OSError: pass\nassert not os.path.exists('outside/server.py')\n";
    project.write("careful/server.py", format!("{checks}{RIGHT}"));
    symlink(project.join("right"), project.join("careful/outside")).expect("our folder");
    // A second run shows that runs share no files either.
    let seeds = format!("1..{}", 2 / one_of(2));
    assert_marks(&project, &["--seeds", &seeds], &[("careful", "1 of 1", "")]);
    assert_eq!(
        fs::read_dir(project.join("careful")).expect("our folder").count(),
        2,
        "the submission itself is not changed"
    );
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn a_build_runs_once_in_a_sandbox_and_its_program_replaces_that_of_the_scripts() {
    let project = course("");
    project.write("scripts/a.txt", "# points 2.5\nrun \"./missing\"\nnodes 1\nworkload echo time=1s\n");
    project.write("scripts/b.yaml", "# points 0.5\nsteps:\n  - nodes: 1\n  - workload: echo time=1s\n");
    project.write("broken/notes.txt", "");
    let build = "test -f server.py || { echo 'error: no server.py'; exit 2; }; cp server.py 'my server.py'";
    assert_marks(
        &project,
        &["--build", build, "--program", "python3 'my server.py' echo"],
        &[("right", "3 of 3", ""), ("broken", "0 of 3 a 0/1", "the build exited with code 2: error: no server.py")],
    );
    assert_eq!(project.read("grades/broken/build.log"), "error: no server.py\n");
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn golden_files_decide_where_a_script_has_no_check() {
    let project = course("");
    project.write(
        "scripts/get.txt",
        "run \"python3 register.py\"\ncluster servers=1 clients=1\nput c1 a 1\ncrash s1\nrestart s1\nprintStore s1\n",
    );
    project.write("saves/register.py", include_str!("../../examples/register.py"));
    assert!(golden(&grade(&project, &["saves"])).contains("get.txt checks nothing"));
    project.write("goldens/get/transcript.txt", "# expectations only\n");
    assert!(golden(&grade(&project, &["--snapshots", "goldens", "saves"])).contains("get.txt checks nothing"));
    for (line, points, reason) in [
        ("a:1", "1 of 1", ""),
        ("a:2", "0 of 1", "differs from its golden file at line 2: expected `a:2`, found `a:1`"),
    ] {
        project.write("goldens/get/transcript.txt", format!("# printed lines only\n{line}\n"));
        assert_marks(&project, &["--snapshots", "goldens", "--resume"], &[("saves", points, reason)]);
        let grades: Value = serde_json::from_str(&project.read("grades/grades.json")).expect("JSON");
        assert_eq!(grades["submissions"][0]["scripts"][0]["golden_files"], u64::from(reason.is_empty()));
    }
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn golden_files_that_are_not_found_are_refused() {
    let project = shell_course();
    let assert_refused = |options: &[&str], reason: &str| {
        let output = golden(&grade(&project, &[options, &["right"]].concat()));
        assert!(output.starts_with("exit code: 2") && output.contains(reason), "{output}");
        assert!(!project.has("grades"));
    };
    project.write("goldens/other/transcript.txt", "");
    assert_refused(&["--snapshots", "goldens"], "no directory for any script");
    let script = "run \"sh server.sh\" network=ip store=true\ncluster servers=1\nsnapshot first\nsnapshot second\n";
    project.write("scripts/alive.txt", script);
    assert_refused(&[], "`snapshot first` checks nothing without a golden file");
    assert_refused(&["--snapshots", "goldens"], "alive/first.txt does not exist");
    project.write("goldens/alive/first.txt", "s1: one\n");
    assert_refused(&["--snapshots", "goldens"], "alive/second.txt does not exist");
}

/// Returns a project with one script, and a submission whose client acknowledges writes of `x`, and then forgets them.
fn forgetful_course(lines: &str) -> Project {
    let system = r#"run "sleep 999" client="sh client.sh" agreement consensus network=localhost
console put "put {key} {value}" ok="^stored" unknown="^gave up"
console get "get {key}" ok="^value (.*)" missing="^absent"
cluster servers=1 clients=1
"#;
    let client = "while read -r verb key value; do\n\
        case $verb$key in putx) echo stored ;; puty) echo gave up ;; *) echo absent ;; esac\ndone\n";
    Project::with_files(&[("scripts/a.txt", &format!("{system}{lines}\n")), ("forgets/client.sh", client)])
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn a_stale_read_earns_no_points_and_is_named_beside_a_later_failure() {
    let project = forgetful_course("must put c1 x 1\nget c1 x");
    assert_marks(&project, &[], &[("forgets", "0 of 1", "not linearizable")]);
    let project = forgetful_course("must put c1 x 1\nget c1 x\nmust put c1 y 2\nverify linearizable");
    assert_marks(&project, &[], &[("forgets", "0 of 1", "expected `put c1 y 2` to succeed")]);
    for report in ["forgets/report.txt", "forgets/results.json", "index.html"] {
        assert!(project.read(format!("grades/{report}")).contains("also: not linearizable"), "{report}");
        assert!(project.read(format!("grades/{report}")).contains("the last attempt: "), "{report}");
    }
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn a_miss_earns_no_points_if_a_golden_file_depends_on_it() {
    let project = forgetful_course("must put c1 x 1\nwhen s1 dies: heal");
    project.write("goldens/a/transcript.txt", "# expectations only\n");
    let options = ["--snapshots", "goldens", "--resume"];
    assert_marks(&project, &options, &[("forgets", "1 of 1", "")]);
    project.write("goldens/a/transcript.txt", "# printed lines only\n");
    assert_marks(&project, &options, &[("forgets", "0 of 1", "no verdict")]);
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn programs_that_talk_tcp_run_in_sandboxes() {
    let project = course("");
    let script = "run \"python3 -S serve.py {data}/list\" port=80\ncluster servers=1 clients=1\n\
        exec s1 \"sh -c 'ls /submission/get* > {data}/list'\"\nexpect exec c1 \"python3 -S get.py\" == /submission/get.py\n";
    project.write("scripts/tcp.txt", script);
    let serve = "import socket, sys\nlistener = socket.create_server(('', 80))\n\
        while True: listener.accept()[0].send(open(sys.argv[1], 'rb').read())\n";
    project.write("web/serve.py", serve);
    project
        .write("web/get.py", "import socket\nprint(socket.create_connection((b's1', 80)).recv(99).decode().strip())\n");
    assert_marks(&project, &[], &[("web", "1 of 1", "")]);
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn sandboxes_share_the_ports_of_localhost() {
    let project = course("");
    let script = "run \"python3 -m http.server 700{id} --bind 127.0.0.1\" network=localhost port={id+7000}\n\
        cluster servers=2 clients=1\nkill s2\nrestart s2\ncut c1 s1\n\
        expect exec c1 \"python3 get.py 7002\" == 200\n! exec c1 \"python3 get.py 7001\"\n";
    project.write("scripts/localhost.txt", script);
    let get = "import sys, urllib.request\nprint(urllib.request.urlopen('http://localhost:' + sys.argv[1], timeout=1).status)\n";
    project.write("web/get.py", get);
    assert_marks(&project, &[], &[("web", "1 of 1", "")]);
}

/// The supervisor invents some files, such as `/dev/urandom`, and threads and processes have to work too.
#[needs(java, python3, make, "/usr/bin/ruby", "/usr/bin/node", "/usr/bin/go", "/usr/bin/javac", namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn other_languages_run_in_sandboxes() {
    let programs = [
        ("ruby", "echo.rb", "true", "ruby echo.rb"),
        ("node", "echo.js", "true", "node echo.js"),
        ("go", "echo.go", "echo 'all: ; go build echo.go' > Makefile && make", "./echo"),
        ("javac", "Echo.java", "javac Echo.java", "java Echo"),
    ];
    for (tool, file, build, program) in programs {
        let project = course("");
        project.write("scripts/echo.txt", "nodes 2\nworkload echo time=1s\n");
        project.write(
            format!("{tool}/{file}"),
            fs::read_to_string(format!("tests/grade/languages/{file}")).expect("a program"),
        );
        assert_marks(&project, &["--build", build, "--program", program], &[(tool, "1 of 1", "")]);
    }
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn resuming_grades_only_what_has_changed_and_keeps_the_files_of_the_teacher() {
    let project = shell_course();
    marks_of(&project, &["right", "wrong"]);
    let (first, evidence) = (project.read("grades/grades.csv"), "grades/wrong/alive/seed-1");
    assert!(golden(&grade(&project, &["right"])).contains("use --resume to keep those that are still valid"));
    project.write(format!("{evidence}/remarks.txt"), "mine");
    project.write(format!("{evidence}/output.txt"), "not run again");
    marks_of(&project, &["--resume", "right", "wrong"]);
    assert_eq!(
        [project.read("grades/grades.csv"), project.read(format!("{evidence}/output.txt"))],
        [first, "not run again".to_owned()]
    );
    project.write("wrong/server.sh", STAYS_ALIVE);
    assert_eq!(marks_of(&project, &["--resume", "wrong"]), ["wrong 1 of 1"]);
    let left: Vec<_> =
        fs::read_dir(project.join(evidence)).expect("our folder").flatten().map(|file| file.file_name()).collect();
    assert_eq!(left, ["remarks.txt"]);
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn resuming_with_less_removes_old_evidence_and_says_who_is_left_out() {
    let project = shell_course();
    marks_of(&project, &["--seeds", "1..2", "right", "wrong"]);
    let has_evidence = |seed: u8| project.join(format!("grades/wrong/alive/seed-{seed}")).exists();
    assert!(has_evidence(2));
    assert!(
        golden(&grade(&project, &["--resume", "wrong"])).contains("omit 1 submission graded earlier, such as right")
    );
    assert!(has_evidence(1) && !has_evidence(2));
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn untidy_student_archives_are_graded() {
    let project = shell_course();
    project.write("nested/hw3/server.sh", STAYS_ALIVE);
    project.write("nested/__MACOSX/._server.sh", "");
    assert_marks(&project, &[], &[("nested", "1 of 1", "")]);
    assert_marks(&project, &["--resume", "--program", "sh hw3/server.sh"], &[("nested", "1 of 1", "")]);

    let project = course("1");
    project.write("crlf/server.py", "#!/usr/bin/env python3\r\n");
    fs::set_permissions(project.join("crlf/server.py"), fs::Permissions::from_mode(0o755)).expect("our folder");
    assert_marks(
        &project,
        &["--program", "./server.py"],
        &[("crlf", "0 of 1", "CRLF"), ("right", "0 of 1", "chmod +x")],
    );
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn host_failure_gives_no_grade() {
    let project = shell_course();
    marks_of(&project, &["right"]);
    // A file is in the place of the folder for the evidence.
    project.write("grades/wrong/alive", "");
    assert_output!(golden(&grade(&project, &["--resume", "wrong", "right"])) + &project.read("grades/grades.csv"));
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn configuration_errors_are_rejected_before_grading() {
    let project = course("1");
    project.write("one.zip", "");
    project.write("other/right/server.py", "");
    let mut refusals = [
        &["one.zip"][..],
        &["right", "other/right"],
        &["--program", "pyhton3 server.py", "right"],
        &["--build", "mkae", "right"],
    ]
    .map(|words| golden(&grade(&project, words)))
    .concat();
    for script in
        ["nodes 1\nworkload echo\n", "# points two\nrun \"./a\"\nnodes 1\nworkload echo\n", "run \"./a\"\nnode 1\n"]
    {
        project.write("scripts/2.txt", script);
        refusals += &golden(&grade(&project, &["right"]));
    }
    assert!(!project.join("grades").exists());
    assert_output!(refusals);
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn included_files_count_for_resuming_and_a_matrix_is_refused() {
    let project = course("");
    let setup = "run \"sleep 1000\" network=ip\ncluster servers=1\n";
    project.write("scripts/parts/setup.txt", setup);
    project.write("scripts/a.txt", "include parts/setup.txt\nexpect alive s1\n");
    assert_marks(&project, &[], &[("right", "1 of 1", "")]);
    project.write("scripts/parts/setup.txt", format!("{setup}kill s1\n"));
    assert_marks(&project, &["--resume"], &[("right", "0 of 1", "")]);
    project.write("scripts/setup.txt", setup);
    for (values, error) in [("1s | 2s", "several values for `time`"), ("1s", "move it to a subdirectory")] {
        project.write(
            "scripts/a.txt",
            format!("param time = {values}\ninclude setup.txt\nexpect alive s1 within $time\n"),
        );
        let output = golden(&grade(&project, &["--resume", "right"]));
        assert!(output.starts_with("exit code: 2") && output.contains(error), "{output}");
    }
}

/// Returns a project with one script for `examples/homework`. Three of its five servers are a majority.
fn project_with_sockets(lines: &str) -> Project {
    let project = course("");
    let run = r#"run "python3 -S server.py {id}" client="python3 -S client.py {id}" network=localhost"#;
    project.write("scripts/put.txt", format!("{run}\ncluster servers=3 clients=1\n{lines}"));
    project
}

/// Adds `examples/homework` as a submission, with one replacement in its files.
fn submit_homework(project: &Project, name: &str, (right, wrong): (&str, &str)) {
    for file in ["server.py", "client.py"] {
        let text = fs::read_to_string(Path::new("examples/homework").join(file)).expect("the example");
        project.write(format!("{name}/{file}"), text.replace(right, wrong));
    }
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn each_bug_of_a_project_with_sockets_is_named() {
    let project = project_with_sockets(
        "c1: put \"a\" 1\nexpect output c1 contains success within 6s\ns2: failProcess\nexpect exit s2 within 1s\n",
    );
    let cases = [
        ("correct", ("", ""), "1 of 1", ""),
        ("server-thread", ("execute(message)", "execute(mesage)"), "0 of 1", "; s1 logged NameError: name 'mesage'"),
        ("client-raises", ("words[2])", "words[3])"), "0 of 1", "IndexError: list index out of range (client.py:"),
        ("one-port", ("5000 + ME", "5001"), "0 of 1", "s2 exited unexpectedly: exit status 1; last output: OSError"),
        ("other-word", ("\"success\"", "\"ok\""), "0 of 1", r#"; last lines: "ok", ">""#),
        ("client-quits", ("\nwhile True", "\nwhile False"), "0 of 1", "no new output on c1; c1 had exited"),
        ("stays", ("== \"failProcess\"", "== \"fail\""), "0 of 1", "s2 is still running"),
        ("prints", ("command = input()", "print('x' * 9999); continue"), "0 of 1", "wrote more than 1 MB of output"),
    ];
    cases.iter().for_each(|(name, bug, ..)| submit_homework(&project, name, *bug));
    assert_marks(&project, &["--output-limit", "1"], &cases.map(|(name, _, points, reason)| (name, points, reason)));
}

/// The working directory is on the simulated disk in the sandbox too, and `--program` leaves the client's command.
#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_snapshot_after_a_crash_finds_a_missing_sync() {
    let project =
        project_with_sockets("c1: put a 1\nwait 1s\ncrash s2\nrestart s2\ns2: printBlockchain\nsnapshot chain of=s2\n");
    submit_homework(&project, ".", ("", ""));
    let accept =
        master(&project, &["test", "scripts", "--accept", "--golden", "expectations"]).output().expect("the master");
    assert!(accept.status.success(), "{}", golden(&accept));
    for (name, bug) in [("syncs", ("", "")), ("never-syncs", ("os.fsync(", "id("))] {
        submit_homework(&project, name, bug);
        fs::rename(project.join(format!("{name}/server.py")), project.join(format!("{name}/node.py")))
            .expect("our file");
    }
    let options = ["--snapshots", "snapshots", "--program", "python3 -S node.py {id}"];
    assert_marks(&project, &options, &[("syncs", "1 of 1", ""), ("never-syncs", "0 of 1", "found `s2: empty output`")]);
}

/// Grades a server that executes shell commands before and after a wipe.
fn grade_with_wipe(network: &str, commands: &str) -> String {
    let project = Project::new();
    let script = format!(
        "run \"sh server.sh {{data}}\" network={network} ready=started\ncluster servers=1\n\
         kill s1\ndisk s1 wipe\nrestart s1\nexpect alive s1\n"
    );
    project.write("scripts/wipe.txt", script);
    project.write("store/server.sh", format!("echo 1 > $1/version; {commands}; echo started; {STAYS_ALIVE}"));
    project.write("store/input", "1\n");
    golden(&grade(&project, &["--deny-warnings", "store"]))
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn a_file_that_survives_a_wipe_earns_no_points() {
    for file in ["/tmp/rows", "/submission/rows", "/submission/input"] {
        let output = grade_with_wipe("ip", &format!("echo 2 > {file}"));
        assert!(output.contains("0 of 1 run passed") && output.contains(&format!("such as {file:?}")), "{output}");
    }
    let output = grade_with_wipe("ip", "echo s2 > /tmp/voted.lock");
    assert!(output.contains("0 of 1 run passed") && output.contains(r#"such as "/tmp/voted.lock"#), "{output}");
    let output = grade_with_wipe("ip", "touch /tmp/server.log; cp input $1; mkdir -p $GOCACHE; cp input $GOCACHE");
    assert!(output.starts_with("exit code: 0") && output.contains("1 of 1 run passed"), "{output}");
}

#[needs(python3, namespaces, ptrace)]
#[test]
fn a_wiped_copy_of_the_submission_is_replaced() {
    let output = grade_with_wipe("localhost", "test -e rows && exit 1; echo row > rows");
    assert!(output.starts_with("exit code: 0") && output.contains("1 of 1 run passed"), "{output}");
}

#[needs(python3, namespaces)]
#[test]
fn without_a_sandbox_a_store_on_the_host_is_reported() {
    let output_of = |commands: &str| {
        let project = Project::new();
        let script = "run \"sh server.sh\"\ncluster servers=1\nkill s1\ndisk s1 wipe\nrestart s1\nexpect alive s1\n";
        project.write("scripts/wipe.txt", script);
        let server = env!("CARGO_BIN_EXE_server");
        project.write("store/server.sh", format!("cd '{}'; {commands}; exec '{server}'", project.path().display()));
        golden(&grade(&project, &["--box", "off", "--deny-warnings", "store"]))
    };
    let output = output_of("cat rows >&2; echo row >> rows");
    assert!(!output.starts_with("exit code: 0") && output.contains("rows, which was written"), "{output}");
    let output = output_of("true");
    assert!(output.starts_with("exit code: 0"), "{output}");
}
