//! Learns from stops which fds and sites the hook can serve next time.

use std::fs::Metadata;
use std::rc::Rc;

use splitbrain_core::base::log_target::SCHEDULER;
use splitbrain_sys::syscall_hook::PASSED_SYSCALLS;

use crate::abi::Address;
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::{Fd, Tid};
use crate::machine::virtual_files::Content;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscall_buffer::patching::{PlannedPatch, map_buffer};
use crate::syscall_buffer::state::ReplacedCode;
use crate::syscalls::name_of;

/// Sockets.
impl Supervisor {
    /// Notes the result of a syscall at whose entry a thread is stopped, so that the next one may need no stop.
    pub fn note_bufferable(&mut self, tid: Tid, syscall: &Registers, result: i64) {
        if !self.may_patch() || !self.buffering.could_answer(syscall.number(), result) {
            return;
        }
        let Some(file) = self.tasks.process_of(tid).descriptors.get(syscall.fd()) else { return };
        let Some(socket) = file.ip_socket() else { return };
        if !self.network().is_tcp(socket) {
            return;
        }
        self.count_avoidable_stop(tid, syscall.number(), syscall.syscall_address());
        let network = self.network.as_mut().expect("node has a network");
        self.buffering.add_socket(&self.tasks, tid, &file, socket, result, network);
    }
}

/// Files.
impl Supervisor {
    /// Notes the status of an fd, which programs often ask for before they read it.
    pub fn note_status_of_fd(&mut self, tid: Tid, fd: Fd, file: &Metadata) {
        if self.may_pass_files() && self.may_pass_regular_files() {
            self.note_if_regular(tid, fd, file);
            self.give_file_slot(tid, fd);
        }
    }

    /// Gives a known fd a slot, if the hook can pass on its calls. Returns whether it can.
    pub fn give_file_slot(&mut self, tid: Tid, fd: Fd) -> bool {
        let Some(file) = self.passable_file(tid, fd) else { return false };
        let network = self.network.as_mut().expect("node has a network");
        self.buffering.add_file(&self.tasks, tid, &file, network);
        true
    }

    /// Notes a syscall at whose entry a thread is stopped, so that later ones on files may need no stop.
    pub fn learn_file_call(&mut self, tid: Tid, syscall: &Registers) {
        if PASSED_SYSCALLS.contains(&syscall.number()) && self.give_file_slot(tid, syscall.fd()) {
            self.count_stop_outside_go(tid, syscall);
        }
    }

    /// Returns the file of an fd, if the handlers of [`PASSED_SYSCALLS`] would leave them to the kernel.
    fn passable_file(&self, tid: Tid, fd: Fd) -> Option<Rc<Descriptor>> {
        if !self.may_pass_files() {
            return None;
        }
        let file = self.tasks.process_of(tid).descriptors.get(fd)?;
        let is_passable = match &file.kind {
            FileKind::Regular => self.may_pass_regular_files(),
            FileKind::Substitute(substitute) => matches!(substitute.file.content, Content::Text(_)),
            _ => false,
        };
        is_passable.then_some(file)
    }

    fn may_pass_files(&self) -> bool {
        // With a terminal, the stop of `isatty` counts.
        self.network.is_some() && self.terminal.is_none() && self.may_patch()
    }

    /// The disk and the check after a wipe have to see each read.
    fn may_pass_regular_files(&self) -> bool {
        self.disk.is_none() && self.last_wipe.is_none()
    }
}

/// Samples.
impl Supervisor {
    /// Notes a syscall that the vDSO has made only for a sample. Its function begins at `start`.
    pub fn note_sampled_read(&mut self, tid: Tid, syscall: &Registers, start: Address) {
        let process = self.tasks.process_of(tid);
        // Near the vDSO, a new buffer could be too far from the sites of a static program.
        let Some(buffer) = self.buffering.buffer_of(process) else { return };
        if process.hook_sampling().is_some() {
            buffer.borrow().set_clock_site(syscall.number(), syscall.syscall_address(), start);
            self.count_stop_outside_go(tid, syscall);
        }
    }
}

/// Patches.
impl Supervisor {
    fn may_patch(&self) -> bool {
        // These tools observe every syscall.
        let is_observed = self.debugger.is_some() || self.syscall_log.is_some() || self.stalls.is_some();
        self.buffering.is_enabled && !is_observed && self.options.cost.is_none()
    }

    /// Counts the stop of a call on a file, or of a sample.
    fn count_stop_outside_go(&mut self, tid: Tid, syscall: &Registers) {
        // With cgo, a buffer near libc would be too far from the site of Go's calls on sockets.
        if !self.tasks.process_of(tid).is_go {
            self.count_avoidable_stop(tid, syscall.number(), syscall.syscall_address());
        }
    }

    /// Counts a call that a patch of its site would save, and patches the site if that is frequent.
    fn count_avoidable_stop(&mut self, tid: Tid, number: i64, site: Address) {
        if self.tasks.process_of_mut(tid).patches.count_call(site)
            && !self.has_unpatchable_loop(tid)
            && let Some(replaced) = self.patch(tid, number, site)
        {
            self.tasks.process_of_mut(tid).patches.replaced.push(replaced);
        }
    }

    /// A thread that was taken out of a loop may be in the middle of the instructions that a patch replaces. One that
    /// is being observed must not notice any.
    fn has_unpatchable_loop(&self, tid: Tid) -> bool {
        self.tasks.process_of(tid).spin.was_preempted() || self.spin.has_known_loops() || self.is_process_observed(tid)
    }

    /// Leads the syscall instruction at `site` through the hook. Returns `None` if that is not possible.
    fn patch(&mut self, tid: Tid, number: i64, site: Address) -> Option<ReplacedCode> {
        let replaced = self.try_patch(tid, site);
        let outcome = if replaced.is_some() { "is patched" } else { "cannot be patched" };
        log::debug!(target: SCHEDULER, "the {} of thread {} at {site:#x} {outcome}", name_of(number), self.tasks.log_id(tid));
        replaced
    }

    fn try_patch(&mut self, tid: Tid, site: Address) -> Option<ReplacedCode> {
        let process = self.tasks.process_of(tid);
        let patch = PlannedPatch::find(&self.tasks, tid, site)?;
        if !process.patches.has_buffer() {
            let address = patch.address_for_buffer(tid)?;
            let inject = || self.inject(tid);
            let dup_fd = |fd| self.dup_fd(tid, fd);
            let buffer = map_buffer(&process.memory, self.scratch(tid), address, inject, dup_fd)?;
            self.tasks.process_of_mut(tid).patches.set_buffer(buffer);
        }
        patch.apply(self.tasks.process_of(tid))
    }
}
