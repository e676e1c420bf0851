//! Turns the arguments and the result of a syscall into text of bounded length. It only reads the tracee.

use nix::libc;

use crate::abi::{Address, Flock, Iovec, MAX_SOCKADDR_BYTES, Msghdr, NULL, Plain, Pollfd};
use crate::arch::Stat;
use crate::diagnostics::shown_result;
use crate::ids::{Fd, Tid};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscall_log::constants::{EPOLL, FILE_TYPE, LOCK_TYPE, POLL, signal_name};
use crate::syscall_log::signatures::{Pointee, ValueKind, signature_of};
use crate::syscall_log::state::SyscallLog;
use crate::syscalls::{Class, class_of};

/// How much is shown of a buffer, of a path or other string, and of an array.
const MAX_BUFFER_BYTES: usize = 128;
const MAX_STRING_BYTES: usize = 1_024;
const MAX_ELEMENTS: usize = 16;
/// Stands for what is left out, or not written yet.
const OMITTED: &str = "...";

/// A syscall of a stopped thread.
pub(super) struct SyscallDecoder<'a> {
    pub supervisor: &'a Supervisor,
    pub log: &'a SyscallLog,
    pub tid: Tid,
    /// The registers at the entry.
    pub syscall: &'a Registers,
    /// `None` at the entry.
    pub result: Option<i64>,
}

impl SyscallDecoder<'_> {
    pub fn arguments(&self) -> Vec<String> {
        signature_of(self.syscall).0.iter().enumerate().map(|(index, kind)| self.argument(index, *kind)).collect()
    }

    /// Decodes what a successful syscall has written.
    pub fn update_outputs(&self, arguments: &mut [String]) {
        for (index, kind) in signature_of(self.syscall).0.iter().enumerate() {
            if self.result >= Some(0) && matches!(kind, ValueKind::Out(_) | ValueKind::InOut(_)) {
                arguments[index] = self.argument(index, *kind);
            }
        }
    }

    /// Returns the result, and says so if it is the filter's and not what Linux would return.
    pub fn outcome(&self, result: i64) -> String {
        let shown = match (signature_of(self.syscall).1, result) {
            (ValueKind::Omitted, _) => "?".to_owned(),
            (_, -4095..0) => format!("-1 {}", shown_result(result)),
            (kind, _) => self.value(kind, result.cast_unsigned(), 0),
        };
        let treatment = match (class_of(self.syscall.number()), self.syscall.number()) {
            (None | Some(Class::Refuse(_) | Class::Deny(_)), _) => "refused",
            (_, libc::SYS_clone | libc::SYS_unshare) if result == -i64::from(libc::EPERM) => "refused",
            (Some(Class::Skip), _) => "skipped",
            (_, libc::SYS_sync) if self.supervisor.disk.is_none() => "skipped",
            _ => return shown,
        };
        format!("{shown} ({treatment} by splitbrain)")
    }

    fn argument(&self, index: usize, kind: ValueKind) -> String {
        let args = self.syscall.args();
        self.value(kind, args[index], args.get(index + 1).copied().unwrap_or(0))
    }

    fn value(&self, kind: ValueKind, value: u64, next: u64) -> String {
        match kind {
            ValueKind::Int => (value as i32).to_string(),
            ValueKind::Long => value.cast_signed().to_string(),
            ValueKind::Mode => format!("0{:02o}", value as u16),
            ValueKind::Named(names) => names.show(value as u32),
            ValueKind::Signo => signal_name(value as i32),
            ValueKind::File => self.file(value as i32),
            ValueKind::Omitted => OMITTED.to_owned(),
            ValueKind::Futex if !self.log.has_fixed_addresses => format!("#{}", self.log.futexes.of(value)),
            ValueKind::Pointer | ValueKind::Futex => self.pointer(value),
            _ if value == NULL => self.pointer(value),
            ValueKind::Out(_) if self.result.is_none() => OMITTED.to_owned(),
            ValueKind::In(pointee) | ValueKind::Out(pointee) | ValueKind::InOut(pointee) => {
                self.pointee(pointee, value, next).unwrap_or_else(|| self.pointer(value))
            }
        }
    }

    /// Returns `None` for a bad pointer.
    fn pointee(&self, pointee: Pointee, address: Address, next: u64) -> Option<String> {
        let count = u64::from(next as u32);
        Some(match pointee {
            Pointee::Text => self.string(address)?,
            Pointee::Argv => self.argv(address)?,
            Pointee::Bytes => self.buffer(address, count.min(self.transferred()))?,
            Pointee::Iovecs => self.iovecs(address, count)?,
            Pointee::Msghdr => self.message(&self.read(address)?)?,
            Pointee::Sockaddr if self.result.is_some() => self.sockaddr(address, self.read(next)?)?,
            Pointee::Sockaddr => self.sockaddr(address, next as u32)?,
            Pointee::Integer => format!("[{}]", self.read::<i32>(address)?),
            Pointee::FilePair => list(self.read::<[i32; 2]>(address)?.map(|fd| self.file(fd))),
            Pointee::Timespec => seconds(self.read(address)?, 9),
            Pointee::Timeval => seconds(self.read(address)?, 6),
            Pointee::Itimerspec => {
                let [interval, value] = self.read::<[[i64; 2]; 2]>(address)?.map(|time| seconds(time, 9));
                format!("{{value={value}, interval={interval}}}")
            }
            Pointee::Stat => {
                let Stat { st_mode, st_size, .. } = self.read(address)?;
                format!("{{{}|0{:o}, size={st_size}}}", FILE_TYPE.show(st_mode & libc::S_IFMT), st_mode & 0o7777)
            }
            Pointee::Flock => {
                let Flock { l_type, l_start, l_len, .. } = self.read(address)?;
                format!("{{{}, start={l_start}, len={l_len}}}", LOCK_TYPE.show(l_type as u32))
            }
            Pointee::Pollfds => list(self.array(address, count)?.into_iter().map(|entry| self.pollfd(entry))),
            Pointee::FdSet => self.fd_set(address)?,
            Pointee::EpollEvent => self.epoll_event(self.read(address)?),
            Pointee::EpollEvents => {
                list(self.array(address, self.transferred())?.into_iter().map(|event| self.epoll_event(event)))
            }
            Pointee::Sigset => signal_set(self.read(address)?),
            Pointee::ExitStatus if self.result == Some(0) => OMITTED.to_owned(),
            Pointee::ExitStatus => exit_status(self.read(address)?),
        })
    }

    /// Returns how many bytes or elements are valid: all of an input, and of an output as many as the result says.
    fn transferred(&self) -> u64 {
        self.result.map_or(u64::MAX, i64::cast_unsigned)
    }

    /// Returns `None` for an invalid pointer, as do the readers below. A program may pass one, and its syscall is still
    /// logged.
    fn read<T: Plain>(&self, address: Address) -> Option<T> {
        self.supervisor.memory(self.tid).read(address).ok()
    }

    /// Reads enough of an array for [`list`].
    fn array<T: Plain>(&self, address: Address, count: u64) -> Option<Vec<T>> {
        self.supervisor.memory(self.tid).read_array(address, (count as usize).min(MAX_ELEMENTS + 1)).ok()
    }

    fn pointer(&self, address: Address) -> String {
        if address == NULL { "NULL".to_owned() } else { self.word(address) }
    }

    /// Shows a value unless it may be a random address.
    fn word(&self, value: u64) -> String {
        const LOWEST_MAPPING: Address = 1 << 16;
        if self.log.has_fixed_addresses || value < LOWEST_MAPPING { format!("{value:#x}") } else { "0x?".to_owned() }
    }

    fn file(&self, fd: i32) -> String {
        self.supervisor.shown_fd(self.log, self.tid, Fd(fd))
    }

    fn string(&self, address: Address) -> Option<String> {
        let bytes = self.supervisor.memory(self.tid).read_string(address, self.log.bytes_to_read(MAX_STRING_BYTES));
        Some(self.log.quoted(&bytes.ok()?, MAX_STRING_BYTES))
    }

    fn buffer(&self, address: Address, length: u64) -> Option<String> {
        let length = (length as usize).min(self.log.bytes_to_read(MAX_BUFFER_BYTES));
        Some(self.log.quoted(&self.supervisor.memory(self.tid).read_bytes(address, length).ok()?, MAX_BUFFER_BYTES))
    }

    fn argv(&self, address: Address) -> Option<String> {
        let mut words = Vec::new();
        for index in 0..=MAX_ELEMENTS {
            match self.read(address.wrapping_add((index * size_of::<Address>()) as u64))? {
                NULL => break,
                word => words.push(self.string(word)?),
            }
        }
        Some(list(words))
    }

    fn iovecs(&self, address: Address, count: u64) -> Option<String> {
        let (mut buffers, mut rest) = (Vec::new(), self.transferred());
        for Iovec { iov_base, iov_len } in self.array(address, count)? {
            buffers.push(self.buffer(iov_base, iov_len.min(rest)).unwrap_or_else(|| self.pointer(iov_base)));
            rest = rest.saturating_sub(iov_len);
        }
        Some(list(buffers))
    }

    fn message(&self, header: &Msghdr) -> Option<String> {
        let name = self.sockaddr(header.msg_name, header.msg_namelen).unwrap_or_else(|| self.pointer(header.msg_name));
        let buffers = self.iovecs(header.msg_iov, header.msg_iovlen)?;
        Some(format!("{{name={name}, iov={buffers}, controllen={}}}", header.msg_controllen))
    }

    fn sockaddr(&self, address: Address, length: u32) -> Option<String> {
        let bytes = self.supervisor.memory(self.tid).read_sockaddr(address, MAX_SOCKADDR_BYTES.min(length.into()));
        self.log.shown_sockaddr(&bytes.ok()?)
    }

    fn pollfd(&self, Pollfd { fd, events, revents }: Pollfd) -> String {
        let show = |events: i16| POLL.show(events.cast_unsigned().into());
        let is_ready = self.result.is_some() && revents != 0;
        let ready = if is_ready { format!(", revents={}", show(revents)) } else { String::new() };
        format!("{{{}, {}{ready}}}", self.file(fd), show(events))
    }

    fn fd_set(&self, address: Address) -> Option<String> {
        const MAX_FDS: usize = 1 << 16;
        let count = usize::try_from(self.syscall.args()[0] as i32).ok()?.min(MAX_FDS);
        let bits = self.supervisor.memory(self.tid).read_bytes(address, count.div_ceil(8)).ok()?;
        Some(list((0..count).filter(|fd| bits[fd / 8] >> (fd % 8) & 1 == 1).map(|fd| self.file(fd as i32))))
    }

    fn epoll_event(&self, [events, .., low, high]: [u32; size_of::<libc::epoll_event>() / 4]) -> String {
        format!("{{{}, data={}}}", EPOLL.show(events), self.word(u64::from(high) << 32 | u64::from(low)))
    }
}

fn list(elements: impl IntoIterator<Item = String>) -> String {
    let mut elements: Vec<_> = elements.into_iter().take(MAX_ELEMENTS + 1).collect();
    if let Some(excess) = elements.get_mut(MAX_ELEMENTS) {
        OMITTED.clone_into(excess);
    }
    format!("[{}]", elements.join(", "))
}

/// Shows a time whose fraction has so many digits, or the fields of an invalid one.
fn seconds([whole, fraction]: [i64; 2], digits: usize) -> String {
    if whole < 0 || !(0..10_i64.pow(digits as u32)).contains(&fraction) {
        return format!("{{{whole}, {fraction}}}");
    }
    format!("{}s", format!("{whole}.{fraction:0digits$}").trim_end_matches('0').trim_end_matches('.'))
}

/// Shows a set that has most signals by its complement, as `~[SIGKILL]`.
fn signal_set(set: u64) -> String {
    let (sign, set) = if set.count_ones() > u64::BITS / 2 { ("~", !set) } else { ("", set) };
    format!("{sign}{}", list((1..=64).filter(|signal| set >> (signal - 1) & 1 == 1).map(signal_name)))
}

fn exit_status(status: i32) -> String {
    if libc::WIFEXITED(status) {
        format!("[exited with {}]", libc::WEXITSTATUS(status))
    } else if libc::WIFSIGNALED(status) {
        format!("[killed by {}]", signal_name(libc::WTERMSIG(status)))
    } else if libc::WIFSTOPPED(status) {
        format!("[stopped by {}]", signal_name(libc::WSTOPSIG(status)))
    } else {
        "[continued]".to_owned()
    }
}
