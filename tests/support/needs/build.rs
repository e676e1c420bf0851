//! Finds out which kernel features this machine offers to tests, and makes Cargo rebuild the tests when programs are
//! installed or removed.

use std::fs::{self, File};
use std::net::{Ipv6Addr, UdpSocket};
use std::process::{Command, ExitCode};
use std::{env, io};

use nix::pty::openpty;
use nix::sys::ptrace;
use nix::unistd::{geteuid, read, write};

/// The argument with which this program runs itself to try ptrace.
const TRY_PTRACE: &str = "--try-ptrace";

fn main() -> ExitCode {
    if env::args().any(|argument| argument == TRY_PTRACE) {
        return if ptrace::traceme().is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    let features = [
        ("linux", is_linux()),
        ("child_lists", fs::metadata("/proc/thread-self/children").is_ok()),
        ("terminal_keys", handles_terminal_keys().unwrap_or(false)),
        ("fixed_addresses", has_fixed_addresses()),
        ("landlock", has_landlock()),
        ("ptrace", is_linux() && allows_ptrace()),
        ("namespaces", allows_namespaces()),
        ("tun", File::options().read(true).write(true).open("/dev/net/tun").is_ok()),
        ("ipv6", UdpSocket::bind((Ipv6Addr::LOCALHOST, 0)).is_ok()),
        ("no_seccomp", fs::read_to_string("/proc/self/status").is_ok_and(|status| status.contains("Seccomp:\t0"))),
        ("holes", reports_holes().unwrap_or(false)),
        ("birth_times", env::temp_dir().metadata().and_then(|directory| directory.created()).is_ok()),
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

/// Types a letter, which Ctrl-C must discard, and then Ctrl-D, which must end the input.
fn handles_terminal_keys() -> nix::Result<bool> {
    let terminal = openpty(None, None)?;
    // The newline ends the read on a host that ignores these keys.
    write(&terminal.master, b"a\x03\x04\n")?;
    Ok(read(&terminal.slave, &mut [0])? == 0)
}

fn has_fixed_addresses() -> bool {
    // This file exists with `CONFIG_CHECKPOINT_RESTORE`, which the supervisor needs to place mappings.
    fs::metadata("/proc/sys/kernel/ns_last_pid").is_ok() || succeeds(Command::new("setarch").args(["-R", "true"]))
}

/// Asks `landlock_create_ruleset` for its version. The crate for that would be compiled a second time for this script.
fn has_landlock() -> bool {
    is_linux() && succeeds(Command::new("perl").args(["-e", "exit(syscall(444, 0, 0, 1) < 3)"]))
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

/// Some file systems, such as fuse-overlayfs, report data throughout a file.
#[cfg(target_os = "linux")]
fn reports_holes() -> io::Result<bool> {
    use std::os::unix::fs::FileExt as _;

    use nix::unistd::{Whence, lseek};

    let path = env::temp_dir().join(format!("splitbrain-holes-{}", std::process::id()));
    let file = File::create_new(&path)?;
    fs::remove_file(path)?;
    file.write_all_at(b"x", 1 << 20)?;
    Ok(lseek(&file, 0, Whence::SeekData)? > 0)
}

#[cfg(not(target_os = "linux"))]
fn reports_holes() -> io::Result<bool> {
    Ok(false)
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
