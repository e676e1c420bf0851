//! The calls about numbers of processes and threads, and those that draw random numbers.

use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::sync::LazyLock;

use nix::libc;
use rustix::fs::{MemfdFlags, memfd_create};

use crate::registers::Registers;
use crate::state::Supervisor;
use crate::thread::Decision::{self, Answer, Make, MakeAs};
use crate::thread::{AtEnd, FileContent, Task};
use crate::time::{Nanoseconds, SECOND, UPTIME};

/// How many random numbers a program can read from one file.
const RANDOM_BYTES: usize = 1 << 16;
/// In this unit the kernel tells the time for which a process has computed.
const TICKS_PER_SECOND: u64 = 100;
/// How many pages of a process are in memory, as far as it knows. The kernel's own figure depends on what else the machine
/// does. In `stat` it has this place after the name.
const RESIDENT_PAGES: u64 = 4_096;
const RESIDENT_PLACE: usize = 21;
/// The virtual pid of the parent of the first process.
const PARENT: i64 = 9_999;
pub(super) const NO_SUCH_PROCESS: Decision = Answer(-(libc::ESRCH as i64));

pub(super) fn getpid(supervisor: &mut Supervisor, id: i32, _: &Registers) -> Decision {
    Answer(i64::from(supervisor.process_of(id).number))
}

pub(super) fn getppid(supervisor: &mut Supervisor, id: i32, _: &Registers) -> Decision {
    // A process whose parent has ended belongs to the first process of the machine.
    const ADOPTED: i64 = 1;
    let process = supervisor.process_of(id);
    if supervisor.threads[&id].process == supervisor.program.as_raw() {
        return Answer(PARENT);
    }
    let parent = supervisor.processes.get(&process.parent).filter(|parent| !parent.has_ended);
    Answer(parent.map_or(ADOPTED, |parent| i64::from(parent.number)))
}

pub(super) fn gettid(supervisor: &mut Supervisor, id: i32, _: &Registers) -> Decision {
    Answer(i64::from(supervisor.threads[&id].number))
}

pub(super) fn set_tid_address(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let thread = supervisor.threads.get_mut(&id).expect("it runs");
    thread.end_word = call.arguments()[0];
    Answer(i64::from(thread.number))
}

/// Returns the call with real pids in these arguments; 0 stays, since that is the caller itself.
fn with_real_pids(supervisor: &Supervisor, call: &Registers, arguments: &[usize]) -> Option<Registers> {
    arguments.iter().try_fold(*call, |changed, argument| match call.arguments()[*argument] as i32 {
        0 => Some(changed),
        number => Some(changed.with(*argument, u64::from(supervisor.real_pid(number)?.cast_unsigned()))),
    })
}

fn about(supervisor: &Supervisor, call: &Registers, arguments: &[usize], task: Task) -> Decision {
    with_real_pids(supervisor, call, arguments)
        .map_or(NO_SUCH_PROCESS, |changed| MakeAs(changed, AtEnd { call: *call, task }))
}

/// A call about one thread or process, which its first argument names.
pub(super) fn about_first(supervisor: &mut Supervisor, _: i32, call: &Registers) -> Decision {
    if call.arguments()[0] == 0 { Make } else { about(supervisor, call, &[0], Task::RestoreArguments) }
}

/// A call about one thread or process, which its second argument names.
pub(super) fn about_second(supervisor: &mut Supervisor, _: i32, call: &Registers) -> Decision {
    if call.arguments()[1] == 0 { Make } else { about(supervisor, call, &[1], Task::RestoreArguments) }
}

pub(super) fn setpgid(supervisor: &mut Supervisor, _: i32, call: &Registers) -> Decision {
    about(supervisor, call, &[0, 1], Task::RestoreArguments)
}

/// A call that returns the number of a process group or a session, of the process that its first argument names.
pub(super) fn group_of(supervisor: &mut Supervisor, _: i32, call: &Registers) -> Decision {
    about(supervisor, call, &[0], Task::GiveNumber)
}

/// A call that returns the number of a process group or a session, and has no argument.
pub(super) fn own_group(_: &mut Supervisor, _: i32, call: &Registers) -> Decision {
    MakeAs(*call, AtEnd { call: *call, task: Task::GiveNumber })
}

pub(super) fn getrandom(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [into, length, ..] = call.arguments();
    let length = length.min(1 << 25);
    let bytes = supervisor.random_bytes(usize::try_from(length).expect("it is small"));
    supervisor.memory_of(id).write(into, &bytes);
    Answer(length.cast_signed())
}

pub(super) fn open(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    open_path(supervisor, id, call, 0)
}

pub(super) fn openat(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    open_path(supervisor, id, call, 1)
}

/// Opens a file that is equal in each run in place of one that is not. `argument` is the number of the one with the path.
fn open_path(supervisor: &mut Supervisor, id: i32, call: &Registers, argument: usize) -> Decision {
    // Java publishes its figures in a file that is named after its process. Programs of other runs have the same number.
    const FIGURES_OF_JAVA: &[u8] = b"/tmp/hsperfdata_";
    const LONGEST_PATH: usize = 40;
    let address = call.arguments()[argument];
    let text = supervisor.memory_of(id).read(address, LONGEST_PATH);
    if text.starts_with(FIGURES_OF_JAVA) {
        return Answer(-i64::from(libc::EACCES));
    }
    let path = text.split(|byte| *byte == 0).next().unwrap_or_default();
    let content = match path {
        b"/dev/urandom" | b"/dev/random" => {
            let numbers = FileContent::Random(supervisor.random_bytes(RANDOM_BYTES));
            return open_new_file(supervisor, id, call, argument, numbers);
        }
        b"/proc/sys/kernel/random/uuid" => {
            let digits: String = supervisor.random_bytes(16).iter().map(|byte| format!("{byte:02x}")).collect();
            let [one, two, three, four, five] = [0..8, 8..12, 13..16, 17..20, 20..32].map(|part| &digits[part]);
            format!("{one}-{two}-4{three}-a{four}-{five}\n").into_bytes()
        }
        b"/etc/hosts" | b"/etc/resolv.conf" | b"/etc/nsswitch.conf" | b"/etc/gai.conf"
            if supervisor.network.is_some() =>
        {
            supervisor.network.as_ref().expect("it was checked").file_about_names(path)
        }
        b"/proc/uptime" => format!("{}.00 0.00\n", supervisor.now / SECOND + UPTIME).into_bytes(),
        b"/proc/loadavg" => b"0.00 0.00 0.00 1/1 1\n".to_vec(),
        _ if path.starts_with(b"/proc/") && path.len() < LONGEST_PATH => match supervisor.real_path(id, path) {
            Some(path) if path.ends_with("/stat") || path.ends_with("/status") => {
                let text = fs::read_to_string(&path).unwrap_or_default();
                supervisor.with_virtual_pids(&text).into_bytes()
            }
            Some(path) if path.ends_with("/statm") => {
                let text = fs::read_to_string(&path).unwrap_or_default();
                let words = text.split(' ').enumerate();
                let words =
                    words.map(|(place, word)| if place == 1 { RESIDENT_PAGES.to_string() } else { word.to_owned() });
                words.collect::<Vec<_>>().join(" ").into_bytes()
            }
            Some(path) => {
                let changed = call.with(argument, supervisor.write_path(id, &path));
                return MakeAs(changed, AtEnd { call: *call, task: Task::RestoreArguments });
            }
            None => return Make,
        },
        _ => return Make,
    };
    open_new_file(supervisor, id, call, argument, FileContent::Text(content))
}

/// Lets the program make a file in memory in place of opening one. It is the program's own, so that the program may read it
/// whatever its user and its rights are.
fn open_new_file(
    supervisor: &Supervisor,
    id: i32,
    call: &Registers,
    argument: usize,
    content: FileContent,
) -> Decision {
    /// A box refuses `memfd_create`, to the supervisor as well as to its program.
    static HAS_MEMFD: LazyLock<bool> = LazyLock::new(|| memfd_create("probe", MemfdFlags::CLOEXEC).is_ok());
    let [path, flags] = [argument, argument + 1].map(|argument| call.arguments()[argument]);
    let closes = flags & libc::O_CLOEXEC as u64;
    let made = if *HAS_MEMFD {
        let closes = if closes == 0 { 0 } else { u64::from(libc::MFD_CLOEXEC) };
        call.instead(libc::SYS_memfd_create, [path, closes, 0, 0, 0, 0])
    } else {
        let unnamed = (libc::O_TMPFILE | libc::O_RDWR) as u64 | closes;
        call.instead(libc::SYS_open, [supervisor.write_path(id, "/tmp"), unnamed, 0o600, 0, 0, 0])
    };
    MakeAs(made, AtEnd { call: *call, task: Task::FillFile(content) })
}

/// `capget` and `capset`, which name a thread in memory.
pub(super) fn capabilities(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    // The version stands before it.
    let address = call.arguments()[0] + 4;
    let number = supervisor.memory_of(id).word(address).cast_signed();
    if number == 0 {
        return Make;
    }
    let Some(thread) = supervisor.real_pid(number) else { return NO_SUCH_PROCESS };
    supervisor.memory_of(id).write(address, &thread.to_le_bytes());
    MakeAs(*call, AtEnd { call: *call, task: Task::Write(vec![(address, number.to_le_bytes().to_vec())]) })
}

impl Supervisor {
    /// Writes the content of a file that the program has made under this number.
    pub fn fill_file(&mut self, id: i32, file: i64, content: &FileContent) {
        let (FileContent::Text(bytes) | FileContent::Random(bytes)) = content;
        // The path leads to the file itself, with a place of its own to read and write: the program begins at 0.
        let path = format!("/proc/{}/fd/{file}", self.threads[&id].process);
        let filled = File::options().write(true).open(path).and_then(|file| {
            file.write_all_at(bytes, 0)?;
            file.metadata()
        });
        // An error is ignored: the program has got no file, or finds an empty one, and says so.
        if let (FileContent::Random(_), Ok(metadata)) = (content, filled) {
            self.random_files.insert((metadata.dev(), metadata.ino()));
        }
    }

    /// Returns the real path of a file in `/proc` about a process of the program, or of the folder with these: `/proc/10000/maps`
    /// names a virtual pid.
    pub(super) fn real_path(&self, id: i32, path: &[u8]) -> Option<String> {
        let real = |name: &str| match name {
            "self" => Some(self.threads[&id].process),
            "thread-self" => Some(id),
            number => self.real_pid(number.parse().ok()?),
        };
        let (process, file) =
            str::from_utf8(path).ok()?.strip_prefix("/proc/").map(|path| path.split_once('/').unwrap_or((path, "")))?;
        let process = real(process)?;
        match file.strip_prefix("task/").and_then(|file| file.split_once('/')) {
            Some((thread, file)) => Some(format!("/proc/{process}/task/{}/{file}", real(thread)?)),
            None => Some(format!("/proc/{process}/{file}")),
        }
    }

    /// Returns what the kernel says of a process in `stat` or `status`, with virtual pids, and without what differs in each
    /// run.
    fn with_virtual_pids(&self, text: &str) -> String {
        const LINES: [&str; 7] = ["Tgid", "Pid", "TracerPid", "NStgid", "NSpid", "NSpgid", "NSsid"];
        let supervisor = std::process::id().to_string();
        let virtual_pid = |word: &str| word.parse().map_or(word.to_owned(), |id| self.virtual_pid(id).to_string());
        let parent = |word: &str| if word == supervisor { PARENT.to_string() } else { virtual_pid(word) };
        if let Some((name, rest)) = text.rsplit_once(") ") {
            // After the state come the parent, the group, the session, a terminal, and the group that uses the terminal.
            let ticks = |time: Nanoseconds| (time / (SECOND / TICKS_PER_SECOND)).to_string();
            let words = rest.split(' ').enumerate().map(|(place, word)| match place {
                1 => parent(word),
                2 | 3 | 5 => virtual_pid(word),
                // The time for which the process has computed is all time, as `getrusage` says.
                11 => ticks(self.now),
                19 => ticks(UPTIME * SECOND),
                RESIDENT_PLACE => RESIDENT_PAGES.to_string(),
                // Faults of memory, other times for which it has computed, and the processor.
                7..=10 | 12..=14 | 36 => "0".to_owned(),
                _ => word.to_owned(),
            });
            let (id, name) = name.split_once(' ').unwrap_or((name, ""));
            return format!("{} {name}) {}", virtual_pid(id), words.collect::<Vec<_>>().join(" "));
        }
        let lines = text.lines().map(|line| match line.split_once(":\t") {
            Some(("PPid", id)) => format!("PPid:\t{}\n", parent(id)),
            Some((name, _)) if name.ends_with("_ctxt_switches") => format!("{name}:\t0\n"),
            Some((name @ ("VmHWM" | "VmRSS" | "RssAnon" | "RssFile" | "RssShmem"), _)) => {
                format!("{name}:\t{:>8} kB\n", RESIDENT_PAGES * 4)
            }
            Some((name @ "Cpus_allowed", _)) => format!("{name}:\t1\n"),
            Some((name @ "Cpus_allowed_list", _)) => format!("{name}:\t0\n"),
            Some((name, id)) if LINES.contains(&name) => format!("{name}:\t{}\n", virtual_pid(id)),
            _ => format!("{line}\n"),
        });
        lines.collect()
    }
}
