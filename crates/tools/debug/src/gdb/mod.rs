//! Serves gdb's remote protocol for a [`Debuggee`], by means of `gdbstub`.
//!
//! `socket.rs` accepts the connection. `target.rs` answers questions, `files.rs` serves the node's files, and
//! `registers.rs` describes the CPU. `motion.rs` moves the process as gdb has asked. `monitor.rs` and
//! `session.gdb` add commands.

mod files;
mod monitor;
mod motion;
mod registers;
mod socket;
mod target;

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::Path;
use std::process::Command;

use gdbstub::common::Signal;
use gdbstub::stub::state_machine::GdbStubStateMachine as Stub;
use gdbstub::stub::{DisconnectReason, GdbStub, MultiThreadStopReason};
use splitbrain_core::base::Verdict;

use crate::child::TerminalChild;
use crate::debuggee::Debuggee;
use crate::gdb::socket::GdbConnection;
pub use crate::gdb::socket::PrivateSocket;
use crate::gdb::target::GdbTarget;
use crate::mapped_files::ExportedCode;

const PACKET_BYTES: usize = 1 << 16;

/// Runs gdb with these further arguments, until it exits.
pub fn run_gdb(debuggee: &mut Debuggee, program: &OsStr, arguments: &[OsString]) -> io::Result<Verdict> {
    let setup = debuggee.setup.clone();
    let code = ExportedCode::new(debuggee, &setup.scratch.join("code"))?;
    // The real path may be too long for a socket, or have characters that gdb's commands cannot quote.
    let directory = File::open(&setup.scratch)?;
    let path = format!("/proc/{}/fd/{}/gdb", std::process::id(), directory.as_raw_fd());
    let socket = PrivateSocket::bind(path.as_ref())?;
    let mut command = Command::new(program);
    command.arg("-q").arg(&code.executable);
    let settings = setup.scratch.join("session.gdb");
    fs::write(&settings, include_str!("session.gdb"))?;
    command.arg("-ix").arg(settings);
    if code.is_in_image {
        command.args(["-iex", "set sysroot target:"]);
    }
    command.arg("-iex").arg(search_path_setting(&code)).args(["-ex", &format!("target remote {path}")]).args(arguments);
    let mut gdb = TerminalChild::spawn(&mut command, &setup.interruption)?;
    let served = serve(debuggee, socket, &mut || gdb.has_exited());
    let verdict = gdb.wait();
    served.and(verdict)
}

/// Lets gdb find the libraries that the node has under other paths.
pub fn search_path_setting(code: &ExportedCode) -> OsString {
    let directories: BTreeSet<_> = code.paths.values().filter_map(|path| path.parent()).map(Path::as_os_str).collect();
    let mut setting = OsString::from("set solib-search-path .");
    for directory in directories {
        setting.extend([OsStr::new(":"), directory]);
    }
    setting
}

/// Serves the first client of a socket until it leaves. If `has_given_up`, no client is going to come.
pub fn serve(debuggee: &mut Debuggee, socket: PrivateSocket, has_given_up: &mut dyn FnMut() -> bool) -> io::Result<()> {
    let setup = debuggee.setup.clone();
    let Some(stream) = socket.accept(&mut || setup.interruption.happened() || has_given_up())? else { return Ok(()) };
    let mut target = GdbTarget::new(debuggee)?;
    let stub = GdbStub::builder(GdbConnection::new(stream))
        .packet_buffer_size(PACKET_BYTES)
        .build()
        .map_err(io::Error::other)?;
    let mut has_reported_interrupt = false;
    let mut next = stub.run_state_machine(&mut target);
    loop {
        next = match next {
            Ok(Stub::Idle(mut idle)) => {
                let Some(byte) = idle.borrow_conn().read(&setup.interruption) else { return Ok(()) };
                idle.incoming_data(&mut target, byte)
            }
            Ok(Stub::Running(mut running)) => {
                let connection = running.borrow_conn();
                connection.send_pending();
                // While the process runs, gdb sends nothing but Ctrl-C.
                let reason = target.move_process(&|| connection.has_input())?;
                has_reported_interrupt =
                    matches!(reason, MultiThreadStopReason::SignalWithThread { signal: Signal::SIGINT, .. });
                running.report_stop(&mut target, reason)
            }
            Ok(Stub::CtrlCInterrupt(interrupt)) => {
                // It may have crossed a stop that gdb hides, such as that of a false condition.
                target.is_interrupt_due = !has_reported_interrupt;
                interrupt.interrupt_handled(&mut target, None::<MultiThreadStopReason<u64>>)
            }
            Ok(Stub::Disconnected(mut end)) => {
                if end.get_reason() == DisconnectReason::Kill {
                    end.borrow_conn().confirm_kill();
                }
                return Ok(());
            }
            Err(error) => return Err(io::Error::other(error.to_string())),
        };
    }
}
