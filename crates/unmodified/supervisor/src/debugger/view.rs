//! What the debugger can read of a node: threads, memory, code and paths.

use std::ops::Range;
use std::path::{Path, PathBuf};

use splitbrain_container::debug_link::StoppedThread;
use splitbrain_container::{NamedFrame, RawPath};

use crate::abi::Address;
use crate::arch::{FrameRegisters, float_registers, length_of_last_instruction};
use crate::code::file::CodeFiles;
use crate::code::unwind::Unwinder;
use crate::ids::Tid;
use crate::maps::{code_mappings, mappings_in};
use crate::process::proc_text;
use crate::registers::Registers;
use crate::stacks::frames::named_frames;
use crate::tasks::Tasks;
use crate::watchdog::Watchdog;

/// When a panic has become an exit code, its stack is gone. In these functions it is still there.
const PANIC_FUNCTIONS: [&str; 3] = ["runtime.fatalpanic", "runtime.fatalthrow", "rust_panic"];

/// A node whose threads are all stopped.
pub(super) struct NodeView<'a> {
    pub tasks: &'a Tasks,
    pub watchdog: &'a Watchdog,
    /// Returns the registers of a thread as its program sees them.
    pub registers_of: &'a dyn Fn(Tid) -> Option<Registers>,
    /// Says what a thread waits for.
    pub describe_thread: &'a dyn Fn(Tid) -> String,
    /// Translates a path through the node's emulated mounts.
    pub path_on_host: &'a dyn Fn(&Path) -> PathBuf,
}

impl NodeView<'_> {
    /// Reads memory as far as it is mapped, and as it would be without breakpoints.
    pub fn read(&self, tid: Tid, range: &Range<Address>) -> Vec<u8> {
        self.tasks.process_of(tid).read_without_breakpoints(range.start, (range.end - range.start) as usize)
    }

    /// Returns the threads of a process, starting with `first`.
    pub fn stopped_threads(&self, first: Tid) -> Vec<StoppedThread> {
        let mut tids = self.tasks.process_of(first).threads.clone();
        tids.sort_by_key(|tid| *tid != first);
        tids.into_iter().filter_map(|tid| self.stopped_thread(tid)).collect()
    }

    /// Returns `None` for a thread that has been killed.
    fn stopped_thread(&self, tid: Tid) -> Option<StoppedThread> {
        let name = proc_text(&format!("/proc/{tid}/comm")).unwrap_or_default();
        let registers = (self.registers_of)(tid)?;
        let float_registers = float_registers(tid).ok()?;
        Some(StoppedThread {
            id: self.tasks[tid].virtual_tid.0,
            description: format!("{} {}", name.trim_end(), (self.describe_thread)(tid)),
            pc: registers.pc(),
            gdb_packet: registers.gdb_packet(&float_registers),
            registers: registers.to_words(),
            float_registers,
        })
    }

    /// Returns the path by which other processes reach the file that a thread knows as `path`.
    pub fn locate(&self, tid: Tid, path: &Path) -> RawPath {
        let process = Path::new("/proc").join(tid.to_string());
        match path.strip_prefix("/proc/self") {
            Ok(name) => process.join(name).into(),
            Err(_) if path.is_relative() => process.join("cwd").join(path).into(),
            Err(_) => self.path_from_outside(path),
        }
    }

    /// Returns a path to a file of the node that also works outside of its mount namespace.
    pub fn path_from_outside(&self, path: &Path) -> RawPath {
        // Outside, an absolute symlink would lead to the host's file.
        let resolved = (self.path_on_host)(path).canonicalize().unwrap_or_else(|_| path.to_owned());
        let relative = resolved.strip_prefix("/").unwrap_or(&resolved);
        let root = format!("/proc/{}/root", std::process::id());
        Path::new(&root).join(relative).into()
    }

    /// Returns the address of the instruction that seems to end at `end`, by decoding the code before it.
    pub fn instruction_before(&self, tid: Tid, end: Address) -> Option<Address> {
        const DECODED_BYTES: u64 = 160;
        let window = end.checked_sub(DECODED_BYTES)?..end;
        let last_mapping = mappings_in(self.tasks[tid].pid, &window).pop()?;
        let code = self.read(tid, &(last_mapping.addresses.start..end));
        let length = length_of_last_instruction(&code)?;
        Some(end - length as u64)
    }

    /// Returns the stack of a thread that has just changed watched memory.
    pub fn frames_of_writer(&self, tid: Tid, files: &mut CodeFiles) -> Vec<NamedFrame> {
        let Some(registers) = (self.registers_of)(tid) else { return Vec::new() };
        // The thread is already past the instruction that has written.
        let frame = FrameRegisters { pc: registers.pc().saturating_sub(1), ..registers.frame() };
        let memory = &self.tasks.process_of(tid).memory;
        named_frames(&Unwinder::new(self.tasks[tid].pid, memory, files).unwind(frame))
    }

    /// Returns the addresses of the [`PANIC_FUNCTIONS`] in the process of a thread.
    pub fn panic_functions(&self, tid: Tid, files: &mut CodeFiles) -> Vec<Address> {
        let mut addresses = Vec::new();
        for mapping in code_mappings(self.tasks[tid].pid) {
            let Some(file) = files.of(&mapping) else { continue };
            for function in &file.functions {
                if let Some(symbol) = &function.symbol
                    && PANIC_FUNCTIONS.iter().any(|name| symbol.ends_with(name))
                    && let Some(address) = file.mapped_address(function.addresses.start, &mapping)
                {
                    addresses.push(address);
                }
            }
        }
        addresses
    }
}
