//! Tests `cluster service=NAME`: its names work in commands, placeholders, the network and reports.

use test_needs::needs;

use super::setup::sample;
use crate::support::binary::golden;
use crate::support::messages::assert_output;
use crate::support::project::Project;

const SERVICES: &str = r#"run "sh -c 'echo {db:NAME} {servers:NAME} > /tmp/peers; echo up; exec sleep 999'" network=ip ready=up
cluster service=api servers=1 clients=1
run "sleep 999" network=ip read="sh -c 'cat {data}/{key} 2>&- || true'" write="sh -c 'echo {value} > {data}/{key}'"
cluster service=db servers=2 clients=1
"#;

/// Runs `master` with these arguments on a script that starts the services, and continues with `lines`.
fn output(arguments: &[&str], lines: &str) -> String {
    output_of_script(arguments, &format!("{SERVICES}{lines}\n"))
}

/// Like [`output`], but saves the start of two nodes.
fn output_without_clients(arguments: &[&str], lines: &str) -> String {
    output_of_script(arguments, &format!("{}{lines}\n", SERVICES.replace(" clients=1", "")))
}

fn output_of_script(arguments: &[&str], script: &str) -> String {
    let directory = Project::new();
    directory.write("app.txt", script);
    golden(&directory.run(&[arguments, &["app.txt"]].concat(), ""))
}

#[needs(bash, getent, ptrace)]
#[test]
fn names_work_where_nodes_do() {
    let lines = r#"exec db,c2 "echo {name} {id} {servers:NAME/ID} {api:ADDRESS} {db: 1}"
expect exec c1 "getent ahostsv4 db2" contains 10.0.0.3
when db2 dies: kill api
kill db2
restart api,db
exec api "cat /tmp/peers"
cut api db
! exec api "timeout 1 bash -c 'echo > /dev/tcp/db2/80'"
db1: failProcess
may ! exec db1 "true""#;
    assert_output!(output(&["-v"], lines));
}

#[needs(ptrace)]
#[test]
fn a_workload_reaches_only_its_targets() {
    // The two servers of db share nothing.
    for (servers, code) in sample(2, [("db2", 0), ("api,db2", 5), ("db", 1)]) {
        let output = output_without_clients(&[], &format!("workload durable time=300ms servers={servers}"));
        assert!(output.starts_with(&format!("exit code: {code}")), "{output}");
    }
}

#[needs(ptrace)]
#[test]
fn reports_show_both_names() {
    let output = output_without_clients(&["show", "--node", "db"], "exec db2 \"false\"");
    assert!(
        output.contains("db2 (s3)") && output.contains("on db2 exited") && !output.contains("api1 (s1)"),
        "{output}"
    );
}

/// Data of a user that looks like the names of nodes.
const DATA: &str = "BEGIN s1 c1 server 2 s3 END";

/// Asserts that an output quotes [`DATA`], never in another form, and contains `named`, which has a service name.
fn assert_unedited(output: &str, named: &str) {
    assert!(output.contains(DATA) && output.contains(named), "no `{named}` or no data in {output}");
    // Diagrams cut long texts short.
    for rest in output.split("BEGIN").skip(1) {
        let shown = rest.split(['…', '\n']).next().unwrap_or_default().trim_end();
        let quoted = format!("BEGIN{shown}");
        assert!(quoted.starts_with(DATA) || DATA.starts_with(&quoted), "`{quoted}` in {output}");
    }
}

#[needs(ptrace)]
#[test]
fn messages_name_nodes_and_never_edit_data() {
    let cases = [
        ("exec s3 \"sh -c 'echo DATA; false'\"", "on db2 exited with code 1"),
        ("! exec s3 \"sh -c 'echo DATA; false'\"", "exec-failed db2 "),
        ("! exec s2,s3 \"echo DATA\"", "db2: BEGIN"),
        ("expect exec s2,s3 \"echo DATA\" == x \"DATA\"", "END\" on db1"),
        ("expect exec s3 \"sh -c 'echo \\\"\\\\\\\" DATA\\\" >&2'\" == x", "standard error: "),
        ("expect not alive s3 \"DATA\"", "found that db2 is alive"),
        ("snapshot state of=s3 exec=\"echo DATA\"", "db2: output of 1 line"),
        ("disk s3 fail syncs in \"DATA\"\nexec s3 \"sh -c 'echo > \\\"{data}/DATA\\\"'\"\ncrash s3", "~ db2 lost"),
        ("when s2 dies: disk s1 fail syncs in \"DATA\"\nkill s2", "~ db1 dies: disk api1 fail syncs in"),
        (
            "run \"sh -c 'echo DATA >&2; exit 1'\" network=ip\ncluster service=gone servers=1",
            "gone1 exited unexpectedly",
        ),
        (
            "run \"sh -c 'echo DATA >&2; sleep 999'\" network=ip port=80\ncluster service=slow servers=1 within 1s",
            "slow1 is not ready",
        ),
        (
            "run \"cat\" network=ip console=terminal\ncluster service=cat servers=1\ncat1: DATA\n\
             expect output cat1 contains x",
            "new output on cat1",
        ),
        (
            "run \"sleep 999\" network=ip read=\"sh -c 'echo DATA' {key}\" write=\"true {key} {value}\"\n\
             cluster service=kv servers=1\nworkload durable time=1s servers=kv",
            "kv1 returned",
        ),
    ];
    for (lines, named) in sample(cases.len(), cases) {
        assert_unedited(&output_without_clients(&["-v"], &lines.replace("DATA", DATA)), named);
    }
}

#[needs(ptrace)]
#[test]
fn reports_never_edit_data() {
    let check = format!("expect exec s2,s3 \"echo {DATA}\" == x \"{DATA}\"");
    let reports = [
        (&["show"][..], "cut s2 s3\n"),
        (&["explore", "--seeds", "1..1", "--script"], ""),
        (&["crashes", "--calls", "1"], "exec s2 \"mkdir {data}/d\"\ncrash s2\nrestart s2\n"),
    ];
    for (arguments, before) in sample(3, reports) {
        assert_unedited(&output_without_clients(arguments, &format!("{before}{check}")), "on db1");
    }
}

#[needs(ptrace)]
#[test]
fn crash_points_are_chosen_and_reported_by_name() {
    let lines = "exec db2 \"mkdir {data}/d\"\ncrash db\nrestart db\nexec db2 \"test -d {data}/d\"";
    let output = output_without_clients(&["crashes", "--node", "db2", "--calls", "1..1"], lines);
    assert!(output.contains("failed: 1 crash point of db2 (s3)"), "{output}");
}

#[needs(ptrace)]
#[test]
fn a_service_gets_no_program_name_or_adapter_of_another() {
    let with_adapter = |name| format!("run \"sleep 9\" network=ip adapter={name}\ncluster service={name} servers=1");
    let foreign_clients =
        format!("{}\n{} clients=1\nworkload register servers=cat at=clients", with_adapter("cat"), with_adapter("tac"));
    let cases = [
        ("exec api \"rm /tmp/peers\"\nkill api\njoinServer api1\nexec api \"cat /tmp/peers\"", 0, "db1,db2 api1"),
        ("run \"sleep 9\" network=ip names=db\ncluster service=web servers=1", 4, "has the name `db` too"),
        (&foreign_clients, 1, "needs a running client node"),
    ];
    for (lines, code, part) in sample(3, cases) {
        let output = output(&[], lines);
        assert!(output.starts_with(&format!("exit code: {code}")) && output.contains(part), "{output}");
    }
}

#[test]
fn formatting_keeps_the_names() {
    let lines = "cut api db2\npartition api db1 | db2\nwhen db2 dies: kill api\ncrash db2 at call 3\nkill api,db";
    let output = output(&["fmt"], lines);
    assert!(output.contains(lines), "{output}");
}

#[test]
fn wrong_uses_are_refused() {
    for (lines, error) in [
        ("crash db3", "expected one of db1 to db2"),
        ("connect db", "does not name a single server"),
        ("partition db | db1", "is named twice"),
        ("! exec c1 \"ping {bd:NAME}\"", "unknown service `bd`"),
        ("let db3 = api", "belongs to a service"),
        ("let db1 = api", "belongs to a service"),
        ("cluster service=db servers=1", "is already in use"),
        ("cluster service=db2 servers=1", "is not a valid service name"),
        ("cluster service=leader servers=1", "is a reserved word"),
        ("cluster service=bridge servers=1", "is a reserved word"),
        ("crash majority", "`majority` is ambiguous"),
        ("when db1 dies: partition halves", "`partition halves` is ambiguous"),
        ("printLeader", "`printLeader` is ambiguous"),
        ("role \"true\"", "`role \"true\" of=db`"),
        ("stall db for 1ms at \"main\"", "is not the name of a node"),
        ("run \"cat\" network=ip adapter=\"a {bd:NAME}\"\ncluster service=web servers=1", "unknown service `bd`"),
        ("cluster service=web servers=1 timeout=1s", "do not apply"),
        ("run \"cat\"\ncluster service=web servers=1", "needs a program that uses TCP or UDP"),
        ("run \"echo {bd:NAME}\" network=ip\ncluster service=web servers=1", "unknown service `bd`"),
    ] {
        let output = output(&[], lines);
        assert!(output.starts_with("exit code: 2") && output.contains(error), "{output}");
    }
}

#[needs(ptrace)]
#[test]
fn roles_and_reports_stay_within_a_service() {
    let lines = r#"cluster service=kv servers=3
role "test {id} = 2" of=kv
let some = followers,majority,minority
partition bridge
run "sleep 999" network=ip
cluster service=late servers=2
heal
role "test {id} = 1" of=db
printLeader
crash late1,follower
snapshot hosts of=db,late exec="uname -n"
exec db1 "sh -c 'echo s3; false'""#;
    assert_output!(output(&["-v"], lines));
}

#[needs(ptrace)]
#[test]
fn the_run_directory_links_members_to_their_nodes() {
    let directory = Project::new();
    let out = directory.path().to_str().unwrap();
    let target = |name| std::fs::read_link(directory.join("nodes").join(name)).ok();
    output_without_clients(&["--out", out], "");
    assert_eq!(target("db1"), Some("s2".into()));
    output_of_script(&["--out", out, "--force"], "run \"sleep 9\" network=ip\ncluster service=db servers=1");
    assert_eq!([target("db1"), target("db2")], [Some("s1".into()), None]);
}

#[needs(python3, ptrace)]
#[test]
fn services_on_localhost_cannot_share_a_port() {
    let script = r#"run "python3 -Sc 'import socket; socket.create_server((str(), {id+5000})).accept()'" network=localhost port={id+5000}
cluster service=db servers=1
cluster service=api servers=1"#;
    let output = output_of_script(&[], script);
    assert!(output.contains("start api1 on port 5001") && output.contains("db1 has that port"), "{output}");
}

#[test]
fn clients_need_adapters_only_for_the_targets_of_a_workload() {
    for (adapter, servers, is_refused) in [("a", "old", false), ("b", "new", false), ("a", "new", true)] {
        // The last line keeps the script from running.
        let lines = format!(
            "run \"a\" network=ip adapter=a\ncluster service=old servers=1 clients=1\n\
             run \"b\" network=ip adapter={adapter}\ncluster service=new servers=1 clients=1\n\
             workload register at=clients servers={servers}\nkill majority"
        );
        let output = output(&[], &lines);
        assert_eq!(output.contains("no adapter for new1"), is_refused, "{output}");
    }
}

#[needs(ptrace)]
#[test]
fn a_search_counts_majorities_within_services() {
    let output = output(&["explore", "--majority-serves", "--script"], "workload register servers=db1");
    assert!(output.contains("requires a service with at least three servers"), "{output}");
}

#[needs(ptrace)]
#[test]
fn a_stall_names_a_member_that_starts_later() {
    let lines = r#"run "sh -c 'echo; exec sleep 999'" network=ip threads=scripted
stall kv2 for 1ms at "syscall write"
cluster service=kv servers=2"#;
    let output = output_without_clients(&["-v"], lines);
    assert!(output.starts_with("exit code: 0") && output.contains("kv2 thread 1 held"), "{output}");
}
