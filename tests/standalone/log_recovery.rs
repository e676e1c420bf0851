//! Tests the program `server` with folders and disks that it cannot use: its messages, and that it changes nothing.
//!
//! Each case has a snapshot in `tests/standalone/snapshots/` with exit code, standard output and standard error, without the path
//! of the folder.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use splitbrain_protocols::node::log::frame;
use test_needs::needs;

use crate::support::messages::assert_output;
use crate::support::project::Project;

/// The first line that a server gets.
const INIT: &str = r#"{"src":"master","dest":"s1","now":0,"step":1,"body":{"type":"init","msg_id":1,"node_id":"s1","node_ids":["s1"],"lockstep":1,"seed":1,"incarnation":0,"timeouts":{"retry":300000}}}"#;

/// Returns the line with which a client writes a value.
fn write(number: u64, value: &str) -> String {
    format!(
        r#"{{"src":"c2","dest":"s1","now":0,"step":{},"body":{{"type":"write","msg_id":{number},"session":0,"key":"k","value":"{value}","clock":0}}}}"#,
        number + 1
    )
}

/// Returns the folder of server 1 of the cluster `main`, after three writes.
fn written() -> Project {
    let project = Project::new();
    let writes: Vec<_> = (1..=3).map(|number| write(number, "value")).collect();
    let output = serve(&project, &[], &[&[INIT.to_owned()], &writes[..]].concat());
    assert!(output.status.success(), "{}", golden_in(&project, &output));
    project
}

fn log_path(project: &Project) -> PathBuf {
    project.join("data").join("log")
}

fn log_bytes(project: &Project) -> Vec<u8> {
    fs::read(log_path(project)).expect("the log is there")
}

fn server(project: &Project, options: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_server"));
    command.arg("--data").arg(project.join("data")).args(options);
    command
}

/// Returns what a server prints for these lines.
fn serve(project: &Project, options: &[&str], lines: &[String]) -> Output {
    talk(&mut server(project, options), lines)
}

/// Returns what a server prints when it refuses to start. The folder must be unchanged.
fn refused(project: &Project, options: &[&str], init: &str) -> String {
    let before = listing(&project.join("data"));
    let output = serve(project, options, &[init.to_owned()]);
    assert_eq!(output.status.code(), Some(1), "{}", golden_in(project, &output));
    assert!(listing(&project.join("data")) == before, "something was changed: {}", golden_in(project, &output));
    golden_in(project, &output)
}

fn golden_in(project: &Project, output: &Output) -> String {
    golden(output, &project.join("data"))
}

/// Returns exit code, standard output and standard error, without the path of the folder.
fn golden(output: &Output, folder: &Path) -> String {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).replace(&folder.display().to_string(), "[data]");
    let code = output.status.code().expect("it is not killed by a signal");
    format!("exit code: {code}\nstdout:\n{}stderr:\n{}", text(&output.stdout), text(&output.stderr))
}

fn start(command: &mut Command) -> Child {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts")
}

/// Gives these lines to a program, and returns its output when it has ended.
fn talk(command: &mut Command, lines: &[String]) -> Output {
    let mut child = start(command);
    let mut input = child.stdin.take().expect("a pipe");
    for line in lines {
        // Writing fails if the program has ended already. Its output says why.
        let _ = writeln!(input, "{line}");
    }
    drop(input);
    child.wait_with_output().expect("it is our child")
}

/// Returns every file below a folder with its content. If there is a file in the place of the folder, returns that.
fn listing(place: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let Ok(entries) = fs::read_dir(place) else {
        return vec![(place.to_owned(), fs::read(place).unwrap_or_default())];
    };
    let mut paths: Vec<_> = entries.map(|entry| entry.expect("an entry").path()).collect();
    paths.sort();
    paths.into_iter().flat_map(|path| listing(&path)).collect()
}

/// Returns how many blocks a server has when it starts.
fn recovered(project: &Project) -> u64 {
    let output = serve(project, &[], &[INIT.to_owned()]);
    assert!(output.status.success(), "{}", golden_in(project, &output));
    let printed = String::from_utf8(output.stdout).unwrap();
    let done: serde_json::Value = serde_json::from_str(printed.lines().last().unwrap_or_default()).unwrap();
    done["body"]["state"]["length"].as_u64().unwrap_or_else(|| panic!("it tells its length: {printed}"))
}

#[test]
fn log_of_another_server_is_rejected() {
    let init = INIT.replace(r#""node_id":"s1""#, r#""node_id":"s2""#);
    assert_output!(refused(&written(), &[], &init));
}

#[test]
fn log_of_another_cluster_is_rejected() {
    assert_output!(founded_by(r#"{"format":1,"protocol":"gossip","cluster":"of a friend","node":"s1"}"#));
}

/// The server runs gossip, and the log belongs to another protocol.
#[test]
fn log_of_another_protocol_is_rejected() {
    assert_output!(founded_by(r#"{"format":1,"protocol":"raft","cluster":"main","node":"s1"}"#));
}

#[test]
fn log_in_another_format_is_rejected() {
    assert_output!(founded_by(r#"{"format":2,"protocol":"gossip","cluster":"main","node":"s1"}"#));
}

/// Returns what a server prints for a log that begins with this record.
fn founded_by(record: &str) -> String {
    let project = Project::new();
    let mut log = Vec::new();
    frame::write(0, &[record.as_bytes().to_vec()], &mut log);
    fs::create_dir(project.join("data")).unwrap();
    fs::write(log_path(&project), log).unwrap();
    refused(&project, &[], INIT)
}

/// The folder belongs to the user, and contains a file that happens to be called `log`.
#[test]
fn non_log_file_is_rejected() {
    let project = Project::new();
    fs::create_dir(project.join("data")).unwrap();
    fs::write(log_path(&project), "2026-01-01 12:00:00 started\n").unwrap();
    assert_output!(refused(&project, &[], INIT));
}

#[test]
fn tampered_record_is_rejected() {
    let project = Project::new();
    let owner = r#"{"format":1,"protocol":"gossip","cluster":"main","node":"s1"}"#;
    let life = r#"{"type":"life","incarnation":0}"#;
    let write = r#"{"type":"write","entry":{"key":"a","value":"1","stamp":{"clock":1,"server":"s1","incarnation":0},"request":{"client":"c2","session":0,"sequence":1},"nonce":7},"hash":"0b54378838c72c2121b6b129276a7a5b22798e3de208cc4e46da2b3e618556ed"}"#;
    let mut log = Vec::new();
    frame::write(0, &[owner, life, write].map(|record| record.as_bytes().to_vec()), &mut log);
    fs::create_dir(project.join("data")).unwrap();
    fs::write(log_path(&project), log).unwrap();
    assert_output!(refused(&project, &[], INIT));
}

#[test]
fn corrupt_frame_is_rejected() {
    let project = written();
    let mut bytes = log_bytes(&project);
    bytes[700] ^= 1;
    fs::write(log_path(&project), bytes).unwrap();
    assert_output!(refused(&project, &[], INIT));
}

/// A torn frame is no reason to refuse the log, because it was never acknowledged.
#[test]
fn torn_frame_is_discarded_on_recovery() {
    let project = written();
    let bytes = log_bytes(&project);
    assert_eq!(bytes.len(), 4 * 512);
    fs::write(log_path(&project), &bytes[..bytes.len() - 300]).unwrap();
    assert_eq!(recovered(&project), 2);
    assert_eq!(log_bytes(&project)[..3 * 512], bytes[..3 * 512]);
    assert_eq!(recovered(&project), 2, "and so it stays");
}

#[test]
fn second_server_on_one_directory_is_rejected() {
    let project = written();
    let mut first = start(&mut server(&project, &[]));
    let mut input = first.stdin.take().unwrap();
    writeln!(input, "{INIT}").unwrap();
    // A server that has answered has locked its folder.
    let mut output = [0];
    std::io::Read::read_exact(first.stdout.as_mut().unwrap(), &mut output).unwrap();
    assert_output!(refused(&project, &[], INIT));
    writeln!(input, "{}", write(4, "goes on")).unwrap();
    drop(input);
    assert!(first.wait_with_output().unwrap().status.success(), "the first one is not disturbed");
    assert_eq!(recovered(&project), 4);
}

#[test]
fn file_in_place_of_the_directory_is_rejected() {
    let project = Project::new();
    fs::write(project.join("data"), "mine").unwrap();
    assert_output!(refused(&project, &[], INIT));
}

#[test]
fn directory_in_place_of_the_log_is_rejected() {
    let project = Project::new();
    fs::create_dir_all(log_path(&project).join("deeper")).unwrap();
    assert_output!(refused(&project, &[], INIT));
}

/// Tests may run as root, for whom permissions do not matter. Not even root can create a folder here.
#[needs(linux)]
#[test]
fn uncreatable_directory_is_reported() {
    let folder = Path::new("/proc/self/data");
    let mut command = Command::new(env!("CARGO_BIN_EXE_server"));
    let output = talk(command.arg("--data").arg(folder), &[INIT.to_owned()]);
    assert_output!(golden(&output, folder));
}

/// Runs a server with a limit on the size of files, which has the effect of a full disk.
fn limited(project: &Project, blocks: u32, lines: &[String]) -> Output {
    let mut command = Command::new("sh");
    let script = format!("ulimit -f {blocks}; trap '' XFSZ; exec \"$@\"");
    command.args(["-c", &script, "sh", env!("CARGO_BIN_EXE_server"), "--data"]).arg(project.join("data"));
    talk(&mut command, lines)
}

/// Returns the size of a block in the shell's limit: 512 bytes by POSIX, and 1024 in some shells.
fn bytes_of_a_block() -> usize {
    let folder = Project::new();
    let script = "ulimit -f 1; trap '' XFSZ; head -c 5000 /dev/zero >\"$1\"";
    let path = folder.join("file");
    Command::new("sh").args(["-c", script, "sh"]).arg(&path).stderr(Stdio::null()).status().unwrap();
    usize::try_from(fs::metadata(&path).unwrap().len()).unwrap()
}

/// The first write fits, and only half of the second one does. The second must not be acknowledged, and the first must
/// survive.
#[test]
fn full_disk_is_reported() {
    let block = bytes_of_a_block();
    let project = Project::new();
    // The record of the incarnation takes one sector, and so does that of a small write. The large write needs up to
    // three blocks more than there are.
    let large = "x".repeat(4 * block);
    let lines = [INIT.to_owned(), write(1, "small"), write(2, &large), write(3, "after")];
    let blocks = u32::try_from((2 * 512_usize).div_ceil(block) + 1).unwrap();
    let output = limited(&project, blocks, &lines);
    assert_eq!(output.status.code(), Some(1));
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(printed.contains(r#""in_reply_to":1,"stamp""#) && !printed.contains(r#""in_reply_to":2"#), "{printed}");
    assert_eq!(log_bytes(&project).len(), usize::try_from(blocks).unwrap() * block, "a part of the frame is there");
    assert_output!(
        String::from_utf8_lossy(&output.stderr).replace(&project.join("data").display().to_string(), "[data]")
    );
    assert_eq!(recovered(&project), 1, "when there is room again");
}
