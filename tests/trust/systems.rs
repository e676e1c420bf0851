//! One script gives the same results on every kind of system, or is refused with a reason: `--system`.

mod console_workloads;
mod consoles;
mod default_system;
mod dumps;
mod examples;
mod explanations;
mod failover;
mod files;
mod http;
mod operations;
mod probes;
mod read_back;
mod redis;
mod scenarios;
mod stale_reads;
mod table;

use crate::support::binary::golden;
use crate::support::project::Project;

/// Runs `master` in a project, and returns its exit code and output as one text.
fn master(project: &Project, arguments: &str) -> String {
    let Some(rest) = arguments.strip_prefix("test") else { return golden(&project.run_line(arguments)) };
    let output = project.test(&Vec::from_iter(rest.split_whitespace()));
    format!("exit code: {}\nstdout:\n{}stderr:\n{}", output.code, output.out, output.err)
}

/// Runs a script in a project.
fn run(project: &Project, script: &str) -> String {
    project.write("s.txt", script);
    master(project, "s.txt")
}

#[track_caller]
fn assert_says(output: &str, code: i32, part: &str) {
    let is_right = output.starts_with(&format!("exit code: {code}\n")) && output.contains(part);
    assert!(is_right, "expected exit code {code} and `{part}`:\n{output}");
}

/// The options of a store without replication, which keeps each key in a file of its data directory.
const FILE_STORE: &str =
    r#"run "sleep infinity" network=ip read="sh kv.sh {data} get {key}" write="sh kv.sh {data} put {key} {value}""#;

/// Returns a project with the client of [`FILE_STORE`]. A server with the file `.fail` runs that before each `put`.
fn file_store() -> Project {
    let client = r#"
cd "$1"
case $2 in
  put) test ! -f .fail || . ./.fail; case $3 in */*) mkdir -p "${3%/*}" ;; esac; printf %s "$4" >"$3" ;;
  get) test ! -f "$3" || cat "$3" ;;
  dump) for key in *; do test ! -f "$key" || printf '%s\t%s\n' "$key" "$(cat "$key")"; done ;;
esac
"#;
    Project::with_files(&[("kv.sh", client)])
}
