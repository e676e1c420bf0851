//! A register in a file, for the checks of consoles, of `exec` and of crashes.

use std::fs::{self, File};
use std::io::{Write as _, stdin};
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::process::ExitCode;
use std::thread;

use crate::bug::{has, shows};
use crate::server::HEARTBEAT;

/// Serves the lines `set VALUE`, `get`, `id` and `quit`.
pub fn console(directory: &str, id: &str, peers: &str) {
    start_heartbeats(peers);
    // This gives `master crashes` disk calls before the first typed line.
    replace(Path::new(directory), "id", id);
    for line in stdin().lines() {
        let line = line.unwrap();
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["set", value] => set(directory, id, value),
            ["get"] if shows("quits-early") => return,
            ["get"] => println!("value {}", read(directory).unwrap_or_default()),
            ["id"] => println!("id {}", if shows("repeats-ids") { "0" } else { id }),
            ["quit"] if shows("ignores-quit") => {}
            ["quit"] => return,
            _ => panic!("unknown line {line}"),
        }
    }
}

/// Sends datagrams to the comma-separated addresses of the simulated servers, so that link faults hit something.
fn start_heartbeats(peers: &str) {
    let peers: Vec<SocketAddr> = peers.split(',').map(|peer| peer.parse().unwrap()).collect();
    let socket = UdpSocket::bind(("0.0.0.0", peers[0].port())).unwrap();
    thread::spawn(move || {
        loop {
            for peer in &peers {
                socket.send_to(b"alive", peer).ok();
            }
            thread::sleep(HEARTBEAT);
        }
    });
}

/// Prints the value, or fails if there is none.
pub fn get(directory: &str) -> ExitCode {
    match read(directory) {
        Some(value) => println!("{value}"),
        None if shows("invents-values") => println!("0"),
        None => return ExitCode::FAILURE,
    }
    ExitCode::SUCCESS
}

/// Fails if the file exists without its content, which no crash of a correct program can cause.
pub fn check_intact(directory: &str) -> ExitCode {
    if read(directory).is_some_and(|value| value.is_empty()) {
        shows("renames-before-sync");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn read(directory: &str) -> Option<String> {
    fs::read_to_string(Path::new(directory).join("value")).ok()
}

fn set(directory: &str, id: &str, value: &str) {
    let is_overwrite = read(directory).is_some();
    let is_ignored = is_overwrite && (shows("ignores-overwrites") || id == "2" && shows("stuck-follower"));
    if !is_ignored && !shows("loses-updates") {
        replace(Path::new(directory), "value", value);
    }
    println!("ok");
}

fn replace(directory: &Path, name: &str, content: &str) {
    // A client's directory is `/tmp`, which shows the entries of the host. So the name must be rare.
    let temporary = directory.join("twin-register.new");
    let mut file = File::create(&temporary).unwrap();
    file.write_all(content.as_bytes()).unwrap();
    if !has("renames-before-sync") {
        file.sync_all().unwrap();
    }
    fs::rename(temporary, directory.join(name)).unwrap();
    File::open(directory).unwrap().sync_all().unwrap();
}
