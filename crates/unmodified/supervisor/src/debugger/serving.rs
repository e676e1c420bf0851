//! Answers the requests of `master debug` about a stopped process.

use std::path::Path;

use splitbrain_container::debug_link::{DebugReport, DebugRequest, DebugStop, DebugStopCause, StoppedThread};
use splitbrain_container::{NamedFrame, RawPath};

use crate::abi::Address;
use crate::arch::{FrameRegisters, float_registers, length_of_last_instruction};
use crate::code::unwind::Unwinder;
use crate::ids::Tid;
use crate::machine::paths::LastLink;
use crate::maps::{code_mappings, mappings_in};
use crate::process::proc_text;
use crate::stacks::frames::named_frames;
use crate::state::Supervisor;

/// When a panic has become an exit code, its stack is gone. In these functions it is still there.
const PANIC_FUNCTIONS: [&str; 3] = ["runtime.fatalpanic", "runtime.fatalthrow", "rust_panic"];

impl Supervisor {
    /// Reports a stop, and returns when the debugger has a new plan.
    pub(super) fn stop_for_debugger(&mut self, tid: Tid, cause: DebugStopCause) {
        let thread = self.tasks[tid].virtual_tid.0;
        let address = self.registers_of(tid).map_or(0, |registers| registers.pc());
        self.debugger().send(&DebugReport::Stopped(DebugStop {
            moment: self.debugger().moment,
            thread,
            address,
            cause,
        }));
        self.watchdog.pause();
        self.serve_debugger(Some(tid));
        self.watchdog.restart_limit();
        self.read_watched(tid);
    }

    /// Answers requests until one resumes the node. No thread has stopped before the program starts.
    pub(super) fn serve_debugger(&mut self, stopped: Option<Tid>) {
        let tid = || stopped.expect("the debugger asks only about a stopped process");
        while let Some(request) = self.debugger_mut().receive() {
            let report = match request {
                DebugRequest::Resume(plan) => return self.debugger_mut().plan = plan,
                DebugRequest::Attach(executable, pid) => {
                    self.debugger_mut().wanted = Some((executable, pid));
                    continue;
                }
                DebugRequest::Interrupt => continue,
                DebugRequest::Threads => DebugReport::Threads(self.stopped_threads(tid())),
                DebugRequest::Read(range) => DebugReport::Bytes(self.read_without_breakpoints(
                    tid(),
                    range.start,
                    (range.end - range.start) as usize,
                )),
                DebugRequest::Locate(path) => DebugReport::Path(self.locate_for(tid(), &path)),
                DebugRequest::InstructionBefore(end) => {
                    DebugReport::Addresses(Vec::from_iter(self.instruction_before(tid(), end)))
                }
                DebugRequest::Writer => DebugReport::Frames(self.frames_of_writer(tid())),
                DebugRequest::PanicFunctions => DebugReport::Addresses(self.panic_functions(tid())),
            };
            self.debugger().send(&report);
        }
    }

    fn stopped_threads(&self, first: Tid) -> Vec<StoppedThread> {
        let mut tids = self.tasks.process_of(first).threads.clone();
        tids.sort_by_key(|tid| *tid != first);
        tids.into_iter().filter_map(|tid| self.stopped_thread(tid)).collect()
    }

    fn stopped_thread(&self, tid: Tid) -> Option<StoppedThread> {
        let name = proc_text(&format!("/proc/{tid}/comm")).unwrap_or_default();
        let (registers, float_registers) = (self.registers_of(tid)?, float_registers(tid).ok()?);
        Some(StoppedThread {
            id: self.tasks[tid].virtual_tid.0,
            description: format!("{} {}", name.trim_end(), self.describe_thread(tid)),
            pc: registers.pc(),
            gdb_packet: registers.gdb_packet(&float_registers),
            registers: registers.to_words(),
            float_registers,
        })
    }

    fn locate_for(&self, tid: Tid, path: &Path) -> RawPath {
        let process = Path::new("/proc").join(tid.to_string());
        match path.strip_prefix("/proc/self") {
            Ok(name) => process.join(name).into(),
            Err(_) if path.is_relative() => process.join("cwd").join(path).into(),
            Err(_) => self.path_for_debugger(path),
        }
    }

    /// Returns a path to a file of the node that also works outside of its mount namespace.
    pub(super) fn path_for_debugger(&self, path: &Path) -> RawPath {
        // Outside, an absolute symlink would lead to the host's file.
        let resolved = self.path_on_host(path, LastLink::Follow).canonicalize().unwrap_or_else(|_| path.to_owned());
        Path::new(&format!("/proc/{}/root", std::process::id()))
            .join(resolved.strip_prefix("/").unwrap_or(&resolved))
            .into()
    }

    fn instruction_before(&self, tid: Tid, end: Address) -> Option<Address> {
        const DECODED_BYTES: u64 = 160;
        let start = mappings_in(self.tasks[tid].pid, &(end.checked_sub(DECODED_BYTES)?..end)).pop()?.addresses.start;
        Some(
            end - length_of_last_instruction(&self.read_without_breakpoints(tid, start, (end - start) as usize))?
                as u64,
        )
    }

    fn frames_of_writer(&self, tid: Tid) -> Vec<NamedFrame> {
        let Some(registers) = self.registers_of(tid) else { return Vec::new() };
        let frame = FrameRegisters { pc: registers.pc().saturating_sub(1), ..registers.frame() };
        let mut files = self.debugger().code.borrow_mut();
        named_frames(&Unwinder::new(self.tasks[tid].pid, &self.tasks.process_of(tid).memory, &mut files).unwind(frame))
    }

    fn panic_functions(&self, tid: Tid) -> Vec<Address> {
        let (mut files, mut addresses) = (self.debugger().code.borrow_mut(), Vec::new());
        for mapping in code_mappings(self.tasks[tid].pid) {
            let Some(file) = files.of(&mapping) else { continue };
            for function in &file.functions {
                if function
                    .symbol
                    .as_ref()
                    .is_some_and(|symbol| PANIC_FUNCTIONS.iter().any(|name| symbol.ends_with(name)))
                {
                    addresses.extend(file.mapped_address(function.addresses.start, &mapping));
                }
            }
        }
        addresses
    }
}
