//! Finds out which kernel features this machine offers to tests, and makes Cargo rebuild the tests when programs are
//! installed or removed.

use std::env;
use std::fs::File;
use std::net::{Ipv6Addr, UdpSocket};
use std::process::{Command, ExitCode};

use nix::sys::ptrace;
use nix::unistd::geteuid;

/// The argument with which this program runs itself to try ptrace.
const TRY_PTRACE: &str = "--try-ptrace";

fn main() -> ExitCode {
    if env::args().any(|argument| argument == TRY_PTRACE) {
        return if ptrace::traceme().is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    let features = [
        ("linux", is_linux()),
        ("fixed_addresses", succeeds(Command::new("setarch").args(["-R", "true"]))),
        ("ptrace", is_linux() && allows_ptrace()),
        ("namespaces", allows_namespaces()),
        ("tun", File::options().read(true).write(true).open("/dev/net/tun").is_ok()),
        ("ipv6", UdpSocket::bind((Ipv6Addr::LOCALHOST, 0)).is_ok()),
        ("root", geteuid().is_root()),
    ];
    let offered: Vec<_> = features.into_iter().filter_map(|(name, is_offered)| is_offered.then_some(name)).collect();
    println!("cargo::rustc-env=OFFERED_FEATURES={}", offered.join(","));
    watch_installed_programs();
    ExitCode::SUCCESS
}

/// Returns false under the imitation of macOS too, which refuses `prctl`.
fn is_linux() -> bool {
    #[cfg(target_os = "linux")]
    if nix::sys::prctl::get_child_subreaper().is_ok() {
        return true;
    }
    false
}

fn allows_ptrace() -> bool {
    // The supervisor exists only for these.
    cfg!(any(target_arch = "x86_64", target_arch = "aarch64"))
        && env::current_exe().is_ok_and(|this| succeeds(Command::new(this).arg(TRY_PTRACE)))
}

fn allows_namespaces() -> bool {
    let mut unshare = Command::new("unshare");
    if !geteuid().is_root() {
        unshare.arg("--map-root-user");
    }
    succeeds(unshare.args(["--net", "--uts", "--ipc", "--pid", "--fork", "--mount-proc", "true"]))
}

fn succeeds(command: &mut Command) -> bool {
    command.output().is_ok_and(|output| output.status.success())
}

fn watch_installed_programs() {
    println!("cargo::rerun-if-env-changed=PATH");
    println!("cargo::rerun-if-env-changed=SPLITBRAIN_TEST_PYTHON");
    // Cargo scans a directory recursively, and treats a missing one as changed. PATH may list `.` or a whole drive.
    for directory in env::split_paths(&env::var_os("PATH").unwrap_or_default()) {
        if directory.is_absolute() && directory.ends_with("bin") && directory.is_dir() {
            println!("cargo::rerun-if-changed={}", directory.display());
        }
    }
}
