//! Sets breakpoints in the code of a process that has several threads, and handles their hits.
//!
//! Only one thread runs at a time. So no other thread can miss a breakpoint while one steps over it.

use std::collections::BTreeSet;
use std::rc::Rc;

use nix::libc;
use splitbrain_core::base::Time;
use splitbrain_core::fault::Stall;

use crate::abi::Address;
use crate::arch::{BREAKPOINT, BreakpointCode};
use crate::code::file::CodeFile;
use crate::ids::{Pid, Tid};
use crate::maps::{Mapping, code_mappings};
use crate::memory::AddressSpace;
use crate::process::Process;
use crate::stalls::node::Stalls;
use crate::stalls::policy::{HitDecision, PlaceName, SiteDensity, StallPolicy};
use crate::stalls::sites::sites_in;
use crate::stalls::state::{Breakpoints, CodeSite, MappingId};
use crate::tasks::Tasks;

/// What happens to a thread at a breakpoint.
pub(super) enum BreakpointDecision {
    Hold(Stall),
    /// It executes the `code` that the breakpoint has replaced.
    Execute {
        code: BreakpointCode,
        keeps_breakpoint: bool,
    },
}

impl Stalls {
    /// Sets the breakpoints of the commands that have become due.
    pub(super) fn begin_step(&mut self, tasks: &mut Tasks, now: Time) {
        let places = self.policy.begin_step(now);
        if places.is_empty() {
            return;
        }
        for pid in tasks.live_processes() {
            self.arm_places(pid, &mut tasks[pid], &places);
        }
    }

    /// Numbers a new thread. A process gets its breakpoints with its second thread.
    pub(super) fn add_thread(&mut self, tasks: &mut Tasks, tid: Tid) {
        let pid = tasks[tid].pid;
        tasks[pid].breakpoints.created_threads += 1;
        let index = tasks[pid].breakpoints.created_threads;
        tasks[tid].stalls.index = index;
        if index == 1 {
            self.search_code(pid, &mut tasks[pid]);
        }
    }

    /// Counts the hit of a breakpoint, and decides whether the thread is held there.
    pub(super) fn on_breakpoint(&mut self, tasks: &mut Tasks, tid: Tid, address: Address) -> BreakpointDecision {
        let site = Rc::clone(&tasks.process_of(tid).breakpoints.sites[&address]);
        let thread = &mut tasks[tid];
        let is_counted = thread.stalls.take_counted(address);
        let decision = if is_counted { HitDecision::Pass } else { self.count_hit(thread, &site.place) };
        let is_random = matches!(decision, HitDecision::Random(_));
        match decision {
            HitDecision::Scripted(command) | HitDecision::Random(command) => BreakpointDecision::Hold(Stall {
                command,
                is_random,
                thread: thread.stalls.number(),
                function: Some(site.function.to_string()),
                code: Some(site.fingerprint),
                next: site.description.clone(),
            }),
            HitDecision::Pass => BreakpointDecision::Execute { code: site.replaced, keeps_breakpoint: true },
            HitDecision::Retire => BreakpointDecision::Execute { code: site.replaced, keeps_breakpoint: false },
        }
    }

    /// Keeps the sites up to date while a process loads libraries. This runs at the entry of each syscall.
    pub(super) fn follow_mappings(&mut self, pid: Pid, process: &mut Process, syscall: i64) {
        let is_before_mmap = syscall == libc::SYS_mmap && process.breakpoints.created_threads > 0;
        let is_after_mmap = process.breakpoints.has_new_code;
        process.breakpoints.has_new_code = is_before_mmap;
        // The search before `mmap` forgets unloaded libraries, which mostly get their old addresses again.
        if is_before_mmap || is_after_mmap {
            self.search_code(pid, process);
        }
    }

    /// Forgets the sites in code that has been unmapped, and finds those in new code.
    fn search_code(&mut self, pid: Pid, process: &mut Process) {
        let mappings = code_mappings(pid);
        let current: Vec<_> = mappings.iter().map(MappingId::of).collect();
        let memory = &process.memory;
        let Breakpoints { sites, searched, .. } = &mut process.breakpoints;
        for gone in searched.iter().filter(|id| !current.contains(id)) {
            // `mprotect` splits a mapping, and leaves its breakpoints in place.
            sites.retain(|address, _| !gone.addresses.contains(address) || memory.peek(*address) == Some(BREAKPOINT));
        }
        for (mapping, id) in mappings.iter().zip(&current) {
            if searched.contains(id) {
                continue;
            }
            let Some(file) = self.files.of(mapping) else { continue };
            for (address, site) in chosen_sites(&self.policy, &file, mapping) {
                if self.policy.is_random_at(&site.place) || self.policy.has_due_command(&site.place) {
                    set_breakpoint(memory, address, &site);
                }
                sites.insert(address, Rc::new(site));
            }
        }
        *searched = current;
    }

    /// Sets the breakpoints of these places again.
    fn arm_places(&mut self, pid: Pid, process: &mut Process, places: &[PlaceName]) {
        if process.breakpoints.is_empty() {
            return;
        }
        // `munmap` causes no stop, so some sites may be gone.
        self.search_code(pid, process);
        for (address, site) in &process.breakpoints.sites {
            if places.contains(&site.place) {
                set_breakpoint(&process.memory, *address, site);
            }
        }
    }
}

fn set_breakpoint(memory: &AddressSpace, address: Address, site: &CodeSite) {
    // The program, or `random_device.rs`, may have changed its code.
    if memory.peek(address) == Some(site.replaced) {
        memory.poke(address, &BREAKPOINT);
    }
}

/// Returns the sites in a mapping at which the seed or a command may hold a thread.
fn chosen_sites(policy: &StallPolicy, file: &CodeFile, mapping: &Mapping) -> Vec<(Address, CodeSite)> {
    let scripted_places: BTreeSet<&str> = policy.scripted_places().map(|place| &**place).collect();
    let scripted_functions: BTreeSet<&str> = scripted_places.iter().copied().map(function_of).collect();
    let code_bytes = file.code_bytes();
    let mut sites = Vec::new();
    for function in &file.functions {
        let density = if file.is_runtime(function) {
            SiteDensity::None
        } else {
            policy.density(&file.key_of(function), code_bytes)
        };
        if density == SiteDensity::None && !file.is_named(function, &scripted_functions) {
            continue;
        }
        for site in sites_in(file, function, density, &scripted_places) {
            let is_scripted = scripted_places.contains(&*site.place);
            let is_included = site.density.is_some_and(|needed| needed <= density);
            let is_chosen = is_scripted || (is_included && policy.is_random_at(&site.place));
            if is_chosen && let Some(address) = file.mapped_address(site.address, mapping) {
                sites.push((address, site));
            }
        }
    }
    sites
}

/// Removes the offset from a place such as `main+0x1f`.
fn function_of(place: &str) -> &str {
    place.rsplit_once("+0x").map_or(place, |(function, _)| function)
}
