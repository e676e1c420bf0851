//! Sets breakpoints in the code of a process that has several threads, and handles their hits.
//!
//! Only one thread runs at a time. So no other thread can miss a breakpoint while one steps over it.

use std::collections::BTreeSet;
use std::io;
use std::rc::Rc;

use nix::libc;
use splitbrain_core::fault::Stall;

use crate::abi::Address;
use crate::arch::BREAKPOINT;
use crate::code::file::CodeFile;
use crate::ids::{Pid, Tid};
use crate::maps::{Mapping, code_mappings};
use crate::registers::Registers;
use crate::stalls::policy::{HitDecision, PlaceName, SiteDensity, StallPolicy};
use crate::stalls::sites::sites_in;
use crate::stalls::state::{Breakpoints, CodeSite};
use crate::state::Supervisor;
use crate::tracing::{Sequel, Signal, TraceEvent, Until, WaitStatus};

impl Supervisor {
    /// Numbers a new thread. With the second one its process gets breakpoints.
    pub fn prepare_stalls_of(&mut self, tid: Tid) {
        if self.stalls.is_none() {
            return;
        }
        let breakpoints = &mut self.tasks.process_of_mut(tid).breakpoints;
        breakpoints.created_threads += 1;
        let index = breakpoints.created_threads;
        self.tasks[tid].stalls.index = index;
        if index == 1 {
            self.search_code(self.tasks[tid].pid);
        }
    }

    /// Searches new libraries, at the syscall after the one that has mapped them. A search before that one forgets
    /// unloaded libraries, which mostly get their old addresses again.
    pub(super) fn follow_mappings(&mut self, tid: Tid, syscall: i64) {
        let breakpoints = &mut self.tasks.process_of_mut(tid).breakpoints;
        let is_mapping = syscall == libc::SYS_mmap && breakpoints.created_threads > 0;
        if std::mem::replace(&mut breakpoints.has_new_code, is_mapping) || is_mapping {
            self.search_code(self.tasks[tid].pid);
        }
    }

    /// Forgets the sites in code that has been unmapped, and finds those in new code.
    fn search_code(&mut self, pid: Pid) {
        let mappings = code_mappings(pid);
        let (stalls, process) = (self.stalls.as_mut().expect("node has stalls"), &mut self.tasks[pid]);
        let Breakpoints { sites, searched, .. } = &mut process.breakpoints;
        let current: Vec<_> = mappings.iter().map(|it| (it.addresses.clone(), it.file_id.clone())).collect();
        for (gone, _) in searched.iter().filter(|it| !current.contains(it)) {
            // `mprotect` splits a mapping, and leaves its breakpoints in place.
            sites.retain(|address, _| !gone.contains(address) || process.memory.peek(*address) == Some(BREAKPOINT));
        }
        for (mapping, _) in mappings.iter().zip(&current).filter(|(_, id)| !searched.contains(id)) {
            let Some(file) = stalls.files.of(mapping) else { continue };
            for (address, site) in chosen_sites(&stalls.policy, &file, mapping) {
                let is_wanted = stalls.policy.is_random_at(&site.place) || stalls.policy.has_due_command(&site.place);
                // The program, or `random_device.rs`, may have changed its code.
                if is_wanted && process.memory.peek(address) == Some(site.replaced) {
                    process.memory.poke(address, &BREAKPOINT);
                }
                sites.insert(address, Rc::new(site));
            }
        }
        *searched = current;
    }

    /// Sets the breakpoints of these places again.
    pub(super) fn arm_places(&mut self, pid: Pid, places: &[PlaceName]) {
        if self.tasks[pid].breakpoints.sites.is_empty() {
            return;
        }
        // No `munmap` stops the program.
        self.search_code(pid);
        let process = &self.tasks[pid];
        for (address, site) in process.breakpoints.sites.iter().filter(|(_, site)| places.contains(&site.place)) {
            if process.memory.peek(*address) == Some(site.replaced) {
                process.memory.poke(*address, &BREAKPOINT);
            }
        }
    }

    /// Holds a thread at a breakpoint, or lets it execute the instruction there. `registers` are those before it.
    pub fn on_stall_breakpoint(&mut self, tid: Tid, registers: Registers) -> io::Result<Sequel> {
        let address = registers.pc();
        let site = Rc::clone(&self.tasks.process_of(tid).breakpoints.sites[&address]);
        let is_counted = self.tasks[tid].stalls.counted.remove(&address);
        let decision = if is_counted { HitDecision::Pass } else { self.count_hit(tid, &site.place) };
        let is_random = matches!(decision, HitDecision::Random(_));
        let is_retired = match decision {
            HitDecision::Scripted(command) | HitDecision::Random(command) => {
                let (function, code, next) = (Some(site.function.to_string()), Some(site.code), site.next.clone());
                let stall = Stall { command, is_random, thread: self.thread_number(tid), function, code, next };
                return self.hold(tid, registers, stall).map(|()| Sequel::EndTurn);
            }
            HitDecision::Pass => false,
            HitDecision::Retire => true,
        };
        registers.store(tid)?;
        self.tasks.process_of(tid).memory.poke(address, &site.replaced);
        if is_retired { Ok(Sequel::Resume) } else { self.step_over(tid, address) }
    }

    /// Executes the instruction whose breakpoint has just been removed, and sets that again.
    fn step_over(&mut self, tid: Tid, address: Address) -> io::Result<Sequel> {
        let pid = self.tasks[tid].pid;
        let event = self.await_event(tid, Until::Instruction.into(), None)?;
        if let Some(process) = self.tasks.process(pid) {
            process.memory.poke(address, &BREAKPOINT);
        }
        if matches!(event, TraceEvent::Stop(WaitStatus::Stopped(_, Signal::SIGTRAP))) {
            return Ok(Sequel::Resume);
        }
        if self.tasks.thread(tid).is_some() {
            self.tasks[tid].stalls.counted.insert(address);
        }
        Ok(Sequel::Handle(event))
    }
}

/// Returns the sites in a mapping at which the seed or a command may hold a thread.
fn chosen_sites(policy: &StallPolicy, file: &CodeFile, mapping: &Mapping) -> Vec<(Address, CodeSite)> {
    let scripted: BTreeSet<&str> = policy.scripted_places().map(|place| &**place).collect();
    let names: BTreeSet<_> =
        scripted.iter().map(|place| place.rsplit_once("+0x").map_or(*place, |(name, _)| name)).collect();
    let (code_bytes, mut sites) = (file.code_bytes(), Vec::new());
    for function in &file.functions {
        let density = if file.is_runtime(function) {
            SiteDensity::None
        } else {
            policy.density(&file.key_of(function), code_bytes)
        };
        if density == SiteDensity::None && !file.is_named(function, &names) {
            continue;
        }
        let wanted = |place: &str, needed: Option<SiteDensity>| {
            scripted.contains(place) || needed.is_some_and(|needed| needed <= density) && policy.is_random_at(place)
        };
        let found = sites_in(file, function, density, &scripted);
        let found = found.into_iter().filter(|site| wanted(&site.place, site.density));
        sites.extend(found.filter_map(|site| Some((file.mapped_address(site.address, mapping)?, site))));
    }
    sites
}
