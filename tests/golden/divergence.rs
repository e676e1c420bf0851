//! What `--repeat` says about two runs that differ. The programs differ by a counter in a shared file.

use serde_json::Value;
use test_needs::needs;

use crate::support::messages::assert_output;
use crate::support::project::Project;

/// Sets `$n` to the number of the run.
const COUNT: &str = "echo >> count; n=$(wc -l < count)\n";

/// Returns a directory in which each server runs one of these shell scripts, followed by `commands`.
fn cluster(servers: &[&str], commands: &str) -> Project {
    let count = servers.len();
    let script =
        format!("run \"bash {{name}}.sh\" network=ip share=count\ncluster servers={count} clients=1\n{commands}");
    let folder = Project::with_scripts(&[("a.txt", &script)]);
    // `share` would create a directory.
    folder.write("count", "");
    for (server, id) in servers.iter().zip(1..) {
        folder.write(format!("s{id}.sh"), format!("{server}\nexec sleep 100\n"));
    }
    folder.write("snapshots/a/transcript.txt", "# printed lines only\n");
    folder
}

fn divergence(folder: &Project, repeat: &str) -> Value {
    let out = folder.test(&["--repeat", repeat, "--format", "json"]).out;
    serde_json::from_str::<Value>(out.lines().next().unwrap()).unwrap()["divergence"].take()
}

#[needs(bash, ptrace)]
#[test]
fn a_packet_is_shown_with_its_node_and_the_log_that_differs_earlier() {
    let s2 = r#"echo starting; sleep 1; printf 'drew \033[1m%s\377\n' $n
        for i in 1 2 3 4 5 6; do sleep 0.25; echo tick $i; done
        sleep 1; echo sending; echo "<value> $n" > /dev/udp/10.0.0.1/9; sleep 1; echo sent"#;
    let folder = cluster(&["", &format!("{COUNT}{s2}")], "wait 2s\nwait 3s\nexec c1 \"wc -l count\"\n");
    let output = folder.test(&["--repeat", "2", "--junit", "report.xml"]);
    assert_output!(output.golden());
    let report = folder.read("report.xml");
    for part in
        ["; run 1 and run 2 first differ in event", "&lt;value&gt; 2", r"\u{1b}[1m2\xff", "compare: master show"]
    {
        assert!(report.contains(part), "{part}\n{report}");
    }
}

#[needs(bash, ptrace)]
#[test]
fn other_events_are_a_notice_if_the_golden_files_match() {
    // Only the third run wakes earlier. Its log differs too, and that of the second run.
    let folder = cluster(&[&format!("{COUNT}echo run $n; sleep $((n == 3 ? 1 : 2))")], "wait 3s\n");
    let output = folder.test(&["--repeat", "3", "--junit", "report.xml"]);
    assert_output!(output.golden());
    assert!(folder.read("report.xml").contains("<system-out>run 1 and run 3 first differ in event"));
}

#[needs(bash, ptrace)]
#[test]
fn a_log_line_has_its_time_after_a_restart_and_a_long_output() {
    let s1 =
        "test -e $SPLITBRAIN_DATA/mark || { : > $SPLITBRAIN_DATA/mark; echo >> count; echo first; exec sleep 100; }
        sleep 1; printf '%0200000d\\n' 0; wc -l < count; sleep 1; echo later";
    let folder = cluster(&[s1], "wait 1s\nkill s1\nrestart s1\nwait 3s\n");
    let found = divergence(&folder, "2");
    assert_eq!((&found["source"], &found["node"]), (&"log".into(), &"s1".into()), "{found}");
    assert_eq!((found["at"].as_u64().map(|at| at / 100_000), found["script_line"].as_u64()), (Some(20), Some(6)));
    assert!(found["text"].as_str().unwrap().len() < 2_000, "{found}");
    assert_eq!(found["records"].as_array().unwrap().len(), 2);
}

#[needs(bash, ptrace)]
#[test]
fn the_output_of_a_command_is_compared_even_if_the_trace_omits_it() {
    let folder = cluster(&["echo >> count"], "wait 1s\nexpect exec c1 \"sh -c 'wc -l count >&2; echo ok'\" == ok\n");
    let found = divergence(&folder, "2");
    assert_eq!((&found["source"], &found["node"]), (&"event".into(), &"c1".into()), "{found}");
    let long = "echo ok; (cat long; wc -l count; cat long) >&2";
    let folder = cluster(&["echo >> count"], &format!("wait 1s\nexpect exec c1 \"sh -c '{long}'\" == ok\n"));
    // The trace has at most the first MiB of an output.
    folder.write("long", format!("1\n2\n{}last\n", format!("{:999}\n", 0).repeat(1_100)));
    let found = divergence(&folder, "2");
    assert_eq!((&found["source"], &found["script_line"]), (&"command".into(), &4.into()), "{found}");
    assert!(found["text"].as_str().unwrap().ends_with("  | last\n> | 2 count\n  | 1\n  | 2\n"), "{found}");
}

#[needs(bash, ptrace)]
#[test]
fn equal_runs_leave_no_notice_and_no_record() {
    let folder = cluster(&["echo hello"], "wait 1s\n");
    let output = folder.test(&["--repeat", "2"]);
    assert!(output.code == 0 && !output.out.contains("notice") && !folder.has_temporary(), "{output:?}");
}

#[needs(bash, namespaces, tun)]
#[test]
fn events_in_real_time_are_not_compared() {
    let folder = cluster(&[], "");
    // An external service makes the run use real time.
    let service = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = service.local_addr().unwrap().port();
    let script =
        format!("run \"sleep 100\" network=ip share=count outside=db:{port}=127.0.0.1:{port}\ncluster servers=1\n");
    folder.write("scripts/a.txt", format!("{script}wait 10ms\n"));
    assert_eq!(divergence(&folder, "2"), Value::Null);
    folder.write("scripts/a.txt", format!("{script}exec s1 \"sh -c 'echo >> count; wc -l count'\"\n"));
    let found = divergence(&folder, "2");
    assert_eq!(found["text"], "run 1 and run 2 used real time, in which no two runs have the same events\n");
}
