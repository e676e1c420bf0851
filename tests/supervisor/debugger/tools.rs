//! Core files, shells, the socket for editors, and errors.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use test_needs::needs;

use super::{batch, c_project, debug, master, run, text};
use crate::supervisor::setup::sample;
use crate::support::binary::Run;
use crate::support::messages::assert_output;
use crate::support::project::Project;
use crate::support::text::assert_in_order;

#[needs(cc, gdb, ptrace)]
#[test]
fn a_core_file_has_each_thread_once_and_outlives_the_node() {
    let project = c_project("\"./p crash\" folder={copy}", "wait 2s");
    let output = debug(&project, "--at 600ms --core core", &[]);
    let open = output.lines().find_map(|line| line.strip_prefix("open: gdb ")).unwrap();
    let mut gdb = Command::new("gdb");
    let output = run(gdb
        .current_dir(project.path())
        .args(shlex::split(open).unwrap())
        .args(batch("thread apply all bt; print other")));
    assert_in_order(&output, &["\nThread 2 ", "in evict", "\nThread 1 ", "in crash", "$1 = 2"]);
    assert!(!output.contains("Thread 3"), "{output}");
}

#[needs(cc, ptrace)]
#[test]
fn a_shell_has_a_copy_of_the_files_before_and_after_a_power_loss() {
    let lines = "exec s1 \"sh -c 'echo t > /tmp/own'\"\ncrash s1\nrestart s1\nexec s1 \"cat {data}/file\"";
    let project = c_project("\"./p recover {data}/file\"", lines);
    for (line, content) in sample(3, [(5, "s"), (4, "su"), (6, "ssu")]) {
        let output =
            debug(&project, &format!("s1 --at {line} --shell -- -c"), &["cat data/file tmp/own; ls tmp; rm data/file"]);
        assert!(output.starts_with(&format!("{content}t\nown\nstopped: ")), "{output}");
    }
}

#[needs(ptrace, holes)]
#[test]
fn the_copy_of_a_sparse_file_is_sparse() {
    let create = "sh -c 'cd {data}; truncate -s 1G big; echo end >> big'";
    let project =
        Project::with_script(&format!("run \"sleep 9\" network=ip\ncluster servers=1\nexec s1 \"{create}\"\n"));
    assert_in_order(&debug(&project, "--shell -- -c", &["tail -c 4 data/big; du -m data/big"]), &["end\n1\t"]);
}

#[needs(grep)]
#[test]
fn a_shell_also_shows_built_in_servers() {
    let project = Project::with_script("cluster servers=1 clients=1\nput c1 key needle\nkill s1\n");
    assert_in_order(&debug(&project, "--at 2 --shell -- -c", &["grep -rl needle data"]), &["exit status: 1"]);
    assert_in_order(&debug(&project, "--shell -- -c", &["grep -rl needle data"]), &["data/", "exit status: 0"]);
}

#[needs(cc, gdb, ptrace)]
#[test]
fn an_editor_needs_only_the_socket_which_is_private() {
    let project = c_project("\"./p crash\" folder={copy}", "wait 2s");
    let mut master = Run::begin(&mut master(&project, "debug s.txt --listen socket"), "");
    master.skip_stderr_until("connect: ");
    let socket = project.join("socket");
    assert_eq!(socket.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    let output = run(Command::new("gdb").current_dir(project.path()).args(batch("target remote socket; kill")));
    assert_in_order(&output, &["// crashes", "exit status: 0"]);
    assert_in_order(&text(&master.end()), &["exit status: 0"]);
    assert!(!socket.exists());
}

#[needs(ptrace)]
#[test]
fn a_run_that_does_not_repeat_is_reported() {
    let script = "run \"sleep 9\" network=ip share=.\ncluster servers=1\nexec s1 \"sh -c 'echo x >> runs; cat runs'\"\nexec s1 \"true\"\n";
    let project = Project::with_script(script);
    for tool in sample(2, ["--shell", "--core core"]) {
        assert_in_order(&run(&mut master(&project, &format!("debug s.txt {tool}"))), &["differs from its first run"]);
    }
}

#[needs(ptrace)]
#[test]
fn wrong_options_are_explained() {
    let project = Project::with_script("run \"sleep 9\" network=ip\ncluster servers=1 clients=1\nwait 1s\n");
    project.write("built-in.txt", "cluster servers=1\n");
    let outputs = [
        "s.txt s2 --core core",
        "s.txt c1 --core core",
        "s.txt --at 2 --core core",
        "s.txt --at 9 --core core",
        "s.txt --at 9s --core core",
        "s.txt --at soon",
        "s.txt --process etcd --core core",
        "s.txt --core s.txt",
        "s.txt --listen s.txt",
        "s.txt --gdb ./none",
        "built-in.txt --core core",
    ]
    .map(|options| format!("$ {options}\n{}\n", run(&mut master(&project, &format!("debug {options}")))));
    assert_output!(outputs.concat());
    assert!(!project.has("core"));
}
