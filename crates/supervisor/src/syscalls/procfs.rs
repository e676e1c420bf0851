//! What a program with a network finds in the folder `/proc`: the processes of its node, by their virtual pids. Tools
//! such as `ps` and `pkill` need that.
//!
//! Deliberately missing: the files of that folder in the list. They can be opened by their names.

use std::fs;

use rustix::fs::{SeekFrom, seek};

use crate::registers::Registers;
use crate::state::Supervisor;
use crate::thread::Decision::{self, Answer, Make, MakeAs};
use crate::thread::{AtEnd, Task};

/// The length of an entry: an inode, a position, a length, a kind, and a name of up to twelve digits with a 0 at its
/// end.
const ENTRY_BYTES: u16 = 32;
const IS_FOLDER: u8 = 4;

/// Answers `getdents64` for `/proc`. The position in the folder is the number of entries that were returned before.
pub(super) fn getdents(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [folder, into, room, ..] = call.arguments();
    let process = supervisor.threads[&id].process;
    if fs::read_link(format!("/proc/{process}/fd/{}", folder as i32)).map_or(true, |path| path.as_os_str() != "/proc") {
        return Make;
    }
    let Some(folder) = supervisor.process_of(id).copy_of(folder) else { return Make };
    let Ok(place) = seek(&folder, SeekFrom::Current(0)) else { return Make };
    let processes = supervisor.processes_where(|_| true);
    let numbers = processes.iter().map(|id| supervisor.processes[id].number);
    let mut entries = Vec::new();
    for (number, place) in numbers.zip(1..).skip(place as usize).take(room as usize / usize::from(ENTRY_BYTES)) {
        let begin = entries.len();
        entries.extend(u64::from(number.cast_unsigned()).to_le_bytes());
        entries.extend(i64::to_le_bytes(place));
        entries.extend(ENTRY_BYTES.to_le_bytes());
        entries.push(IS_FOLDER);
        entries.extend(number.to_string().into_bytes());
        entries.resize(begin + usize::from(ENTRY_BYTES), 0);
    }
    let count = entries.len() as u64 / u64::from(ENTRY_BYTES);
    if seek(&folder, SeekFrom::Start(place + count)).is_err() {
        return Make;
    }
    supervisor.memory_of(id).write(into, &entries);
    Answer(entries.len() as i64)
}

/// Lets `newfstatat`, and `stat` of older programs, find `/proc/PID` by a virtual pid.
pub(super) fn stat(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    const LONGEST_PATH: usize = 40;
    let argument = usize::from(call.call() != nix::libc::SYS_stat);
    let text = supervisor.memory_of(id).read(call.arguments()[argument], LONGEST_PATH);
    let path = text.split(|byte| *byte == 0).next().unwrap_or_default();
    let real =
        if path.starts_with(b"/proc/") && path.len() < LONGEST_PATH { supervisor.real_path(id, path) } else { None };
    let Some(real) = real else { return Make };
    let changed = call.with(argument, supervisor.write_path(id, &real));
    MakeAs(changed, AtEnd { call: *call, task: Task::RestoreArguments })
}
