//! Tests that hosts which refuse syscalls give the same results as this one, or say what they lack.

use std::fs;
use std::path::Path;
use std::process::Output;

use test_needs::needs;
use test_series::one_of;

use super::setup::{master_after, sample};
use crate::support::binary::{Run, golden, kill, launcher_in, stdout_of};
use crate::support::hosts::{RESTRICT, master_on};
use crate::support::project::{Project, quoted};
use crate::support::waiting::wait_until;

const PROGRAMS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/supervisor/hosts");
/// With so many rounds, a process of `node.py` has more work than fits into its turn.
const ROUNDS_BEYOND_TURN: usize = 180;

fn start_on(host: &str, script: &str) -> Run {
    Run::begin(master_on(host, Path::new(PROGRAMS)).args(["--time", "virtual", "-v"]), script)
}

fn subcommand_on(host: &str, directory: &Path, arguments: &str) -> Output {
    Run::begin(master_on(host, directory).args(arguments.split(' ')), "").end()
}

fn on_idle_server(user: &str, commands: &str) -> String {
    format!("run \"sleep infinity\" network=ip folder={{project}} user={user}\ncluster servers=1\n{commands}")
}

/// Returns the transcript of a script, which must be the same with real namespaces and on `host`.
#[track_caller]
fn same_on(host: &str, script: &str) -> String {
    let [expected, found] = ["plain", host].map(|host| stdout_of(&start_on(host, script).end()));
    assert_eq!(expected.lines().zip(found.lines()).find(|(expected, found)| expected != found), None, "{script}");
    assert_eq!(expected.len(), found.len());
    found
}

#[needs(cc, python3, namespaces, ptrace)]
#[test]
fn random_paths_lead_where_they_do_with_real_mounts() {
    let mut transcripts = String::new();
    for seed in sample(7, 0..7) {
        let command = |calls: usize| format!("exec s1 \"python3 -S paths.py {seed} {calls}\"\n");
        let commands = format!("{}crash s1\nrestart s1\n{}", command(400 / one_of(5)), command(400 / one_of(40)));
        transcripts += &same_on("docker", &on_idle_server("app", &commands));
    }
    for result in ["= EXDEV", "= ENOTDIR", "= ('drwxrwxrwt'"] {
        assert!(transcripts.contains(result), "{result} is missing from {transcripts}");
    }
}

#[needs(cc, python3, namespaces, ptrace)]
#[test]
fn a_node_is_the_same_in_a_default_container() {
    let rounds = ROUNDS_BEYOND_TURN / one_of(60);
    let transcript = same_on("docker", &on_idle_server("app", &format!("exec s1 \"python3 -S node.py {rounds}\"\n")));
    let is_turn_cut_short = transcript.contains("b!aaa");
    assert_eq!(is_turn_cut_short, rounds == ROUNDS_BEYOND_TURN, "{transcript}");
}

#[needs(cc, python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_restarted_node_is_the_same_on_other_hosts() {
    let command = format!("exec s1 \"python3 -S node.py {ROUNDS_BEYOND_TURN}\"\n");
    let commands = format!("{command}kill s1\nrestart s1\n{command}");
    for (host, user) in [("ubuntu", "root"), ("linux-5.4", "app")] {
        same_on(host, &on_idle_server(user, &commands));
    }
}

#[needs("cc with libc.a", namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn addresses_repeat_on_a_host_that_keeps_them_random() {
    for linking in ["-static", "-static-pie", "-pie"] {
        let project = Project::with_program("p", &format!("cc {linking} tests/supervisor/hosts/mappings.c"));
        let script = on_idle_server("app", "exec s1 \"./p\"\n");
        let run = |host| stdout_of(&Run::begin(&mut master_on(host, project.path()), script.as_str()).end());
        // Where Linux puts libraries, and the heap of a static PIE, depends on its version.
        let reference = if linking == "-static" { "plain" } else { "aslr" };
        assert_eq!(run("aslr"), run(reference), "{linking}");
    }
}

#[needs(cc, ptrace)]
#[test]
fn random_addresses_are_a_gap_until_the_user_accepts_them() {
    for (host, value, passes) in
        [("aslr", "", true), ("aslr,no-placement", "", false), ("aslr,no-placement", "1", true)]
    {
        let mut master = master_on(host, Path::new(PROGRAMS));
        master.arg("--deny-warnings").env("SPLITBRAIN_ALLOW_ASLR", value);
        let output = Run::begin(&mut master, on_idle_server("app", "")).end();
        assert_eq!(output.status.success(), passes, "{}", golden(&output));
        assert_eq!(golden(&output).contains("accept this with SPLITBRAIN_ALLOW_ASLR=1"), !passes);
    }
}

#[needs(cc, root, setpriv, ptrace)]
#[test]
fn a_switch_of_the_user_that_root_cannot_follow_is_blamed_on_the_host() {
    let mut master = master_after("exec setpriv --bounding-set -sys_ptrace \"$RESTRICT\" docker", Path::new(PROGRAMS));
    let script = "run \"setpriv --reuid 4321 sleep 9\" network=ip\ncluster servers=1\n";
    let output = golden(&Run::begin(master.env("RESTRICT", &*RESTRICT), script).end());
    assert!(output.starts_with("exit code: 4") && output.contains("--cap-add SYS_PTRACE"), "{output}");
}

#[needs(cc, ipcmk, ptrace)]
#[test]
fn shared_memory_does_not_outlive_a_killed_master() {
    // The size tells this segment from those of other programs.
    let size = (70_000_000 + std::process::id()).to_string();
    let exists = || fs::read_to_string("/proc/sysvipc/shm").unwrap().split_whitespace().any(|field| field == size);
    let command = format!("exec s1 \"sh -c 'ipcmk -M {size}; while :; do /bin/true; done'\"\n");
    let run = start_on("docker", &on_idle_server("app", &command));
    wait_until("the segment exists", exists);
    kill(run.process(), "KILL");
    run.end();
    wait_until("the segment is removed", || !exists());
}

#[needs(cc, namespaces, ptrace)]
#[test]
fn doctor_names_what_a_host_lacks() {
    let report = |host| stdout_of(&subcommand_on(host, Path::new(PROGRAMS), "doctor"));
    let [plain, docker, no_ptrace] = ["plain", "docker", "no-ptrace"].map(report);
    for (report, line) in [
        (&plain, "ok       private directories for each node\n"),
        (&plain, "ok       the sandbox of `master grade`\n"),
        (&docker, "ok       virtual time for any program\n"),
        (&docker, "ok       private directories for each node, emulated\n"),
        (&docker, "missing  the sandbox of `master grade`\n"),
        (&docker, "remedy: in a container, use `docker run --privileged`\n"),
        (&no_ptrace, "missing  virtual time for any program\n           cause:  the kernel refused ptrace\n"),
    ] {
        assert!(report.contains(line), "{line} is missing from {report}");
    }
}

/// Returns a directory with `scripts` and the submission `ada`.
fn course() -> Project {
    let directory = Project::new();
    let script = "run \"sh echo.sh\"\nnodes 1\nworkload echo rate=10 time=300ms\nrequire availability == 1\n";
    for (path, text) in [("scripts/echo.txt", script), ("ada/echo.sh", include_str!("../maelstrom/echo.sh"))] {
        fs::create_dir(directory.join(path).parent().unwrap()).unwrap();
        directory.write(path, text);
    }
    directory
}

#[needs(sed, cc, root, setpriv, namespaces, ptrace)]
#[test]
fn an_ordinary_user_can_grade_on_an_older_kernel() {
    let directory = course();
    // That user may have no access to the checkout.
    let commands = "cp \"$0\" master && chown -R 65534 . && TMPDIR=$PWD exec setpriv --reuid 65534 --regid 65534 \
                    --clear-groups ./master grade --seeds 1..1 --scripts scripts --out out ada";
    let mut shell = launcher_in(&*RESTRICT, directory.path());
    let output =
        golden(&shell.args(["linux-6.3", "sh", "-c", commands, env!("CARGO_BIN_EXE_master")]).output().unwrap());
    assert!(output.starts_with("exit code: 0\nstdout:\nada  1 "), "{output}");
}

#[needs(sed, cc, root, setpriv, landlock, ptrace)]
#[test]
fn without_namespaces_only_root_grades_by_default() {
    let grade = |user: &str, options: &str| {
        let directory = course();
        let commands = format!(
            "cp \"$0\" master && chown -R {user} . && TMPDIR=$PWD exec setpriv --reuid {user} --regid {user} \
             --clear-groups ./master grade --scripts scripts --out out {options} ada"
        );
        let mut shell = launcher_in(&*RESTRICT, directory.path());
        let output = shell.args(["docker", "sh", "-c", &commands, env!("CARGO_BIN_EXE_master")]).output().unwrap();
        (golden(&output), directory.has("out"))
    };
    let (refusal, has_started) = grade("65534", "");
    assert!(refusal.starts_with("exit code: 4") && refusal.contains("--box weak") && !has_started, "{refusal}");
    for (user, options) in [("65534", "--box weak"), ("0", "")] {
        let (output, _) = grade(user, options);
        assert!(output.starts_with("exit code: 0\nstdout:\nada  1 "), "{output}");
    }
}

#[needs(sed, cc, ptrace)]
#[test]
fn without_a_supervisor_a_submission_gets_no_grade_instead_of_zero_points() {
    let hosts = if cfg!(target_arch = "x86_64") { &["no-ptrace", "no-tsc"][..] } else { &["no-ptrace"] };
    for host in hosts {
        let output = golden(&subcommand_on(host, course().path(), "grade --box off --scripts scripts --out out ada"));
        assert!(output.starts_with("exit code: 4") && output.contains("the kernel refused"), "{output}");
    }
}

#[needs(cc, perl, landlock, ptrace)]
#[test]
#[ignore = "slow"]
fn a_careless_submission_reaches_nothing_of_the_course_with_or_without_namespaces() {
    for (host, options, expected) in [
        ("plain", "", "ada  1 "),
        ("docker", "--box weak", "ada  1 "),
        ("docker", "--box weak --share .", "ada  1 "),
        ("docker", "--box off", "error: allowed: cat"),
        ("docker,no-landlock", "", "the kernel does not offer the Landlock"),
    ] {
        let project = Project::new();
        project
            .shell(&format!("cp -r {}/tests/grade/careless/. .; chmod -R a+rwX .", quoted(env!("CARGO_MANIFEST_DIR"))));
        let mut master = master_on(host, project.path());
        master.args("grade --scripts scripts --out grades ada ben".split(' ')).args(options.split_whitespace());
        master.arg("--build").arg(format!("sh probe.sh {}", quoted(&project)));
        let output = golden(&Run::begin(&mut master, "").end());
        assert!(output.contains(expected), "{host} {options}: {output}");
    }
}

#[needs(cc, perl, landlock, ptrace)]
#[test]
fn the_sandbox_without_namespaces_limits_the_disk_and_has_no_network() {
    let project = Project::with_files(&[
        ("scripts/a.txt", "run \"sh run.sh\" network=ip\ncluster servers=1\nwait 1s\nexpect alive s1\n"),
        ("ada/run.sh", "for name in /tmp/a b c; do head -c 900000 /dev/zero >$name; done; sleep 9"),
    ]);
    let mut master = master_on("docker", project.path());
    master.args("grade --scripts scripts --out out --disk-limit 2 --box weak ada".split(' '));
    master.args(["--build", "perl -e 'exit !!socket(my $udp, 2, 2, 0)'"]);
    let output = golden(&Run::begin(&mut master, "").end());
    assert!(output.contains("a server wrote more than 2 MB of files"), "{output}");
}

#[needs(linux)]
#[test]
fn the_record_of_a_failure_can_be_kept_on_another_file_system() {
    let project = Project::with_script("cluster servers=1 clients=1\nexpect get c1 a == 1\n");
    let temporary = Project::new_in("/dev/shm");
    let mut master = project.master(&["s.txt"]);
    master.env("TMPDIR", temporary.path()).env("SPLITBRAIN_KEEP_DIR", "kept").env_remove("SPLITBRAIN_KEEP_MB");
    let errors = String::from_utf8(master.output().unwrap().stderr).unwrap();
    let show = errors.lines().find_map(|line| line.strip_prefix("show: master ")).expect(&errors);
    assert!(
        show.starts_with("show kept/") && project.has("kept/.gitignore") && temporary.names("").is_empty(),
        "{errors}"
    );
    assert!(stdout_of(&project.run_line(show)).contains("c1"));
}

#[needs(mount, unshare, namespaces, ptrace)]
#[test]
fn a_temporary_directory_with_noexec_is_named_and_spares_the_programs_of_the_project() {
    let project = Project::new();
    fs::copy("/bin/sleep", project.join("server")).unwrap();
    let launch =
        r#"exec unshare -rm sh -c 'mount -t tmpfs -o noexec none "$TMPDIR" && SPLITBRAIN_KEEP_MB=0 exec "$@"' sh"#;
    let mut master = master_after(launch, project.path());
    let script = "run \"./server 99\" network=localhost\ncluster servers=1\n";
    let output = golden(&Run::begin(&mut master, script).end());
    assert!(output.starts_with("exit code: 0") && output.contains("`noexec`"), "{output}");
}
