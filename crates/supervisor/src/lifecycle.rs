//! The beginnings and ends of processes and threads.

use std::{fs, io};

use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;

use crate::memory::Memory;
use crate::network::Network;
use crate::process::{Mapping, Process, SCRATCH_BYTES, SHOWN_TIME, is_go, mapping_at};
use crate::registers::Registers;
use crate::state::{End, Supervisor, Target};
use crate::thread::{AtEnd, Cause, Futex, Next, Task, Thread};
use crate::time::Nanoseconds;
use crate::tracing::{Signal, WaitStatus, wait_for};
use crate::vdso::{ShownTime, replace_functions};

impl Supervisor {
    /// Takes note of a thread or process that a thread has made, and gives it a number that is equal in each run.
    pub fn on_new_task(&mut self, id: i32, event: i32) -> io::Result<Option<Next>> {
        const IS_THREAD: u64 = 0x1_0000;
        const NUMBER_FOR_PARENT: u64 = 0x10_0000;
        const WORD_IS_CLEARED: u64 = 0x20_0000;
        const NUMBER_FOR_THREAD: u64 = 0x100_0000;
        let thread = Pid::from_raw(id);
        let new = i32::try_from(ptrace::getevent(thread)?).map_err(io::Error::other)?;
        match self.stopped_early.iter().position(|stopped| *stopped == new) {
            Some(position) => drop(self.stopped_early.remove(position)),
            None => drop(wait_for(Some(Pid::from_raw(new)))?),
        }
        let call = Registers::of(thread)?;
        let [first, _, for_parent, for_thread, ..] = call.arguments();
        let memory = self.memory_of(id);
        let (flags, for_parent, for_thread) = match call.call() {
            libc::SYS_clone3 => (memory.number(first), memory.number(first + 24), memory.number(first + 16)),
            libc::SYS_clone => (first, for_parent, for_thread),
            // `fork` and `vfork` have no arguments.
            _ => (0, 0, 0),
        };
        let process = self.threads[&id].process;
        let number = self.next_number();
        let own_process = if flags & IS_THREAD == 0 { new } else { process };
        if own_process == new {
            let Process { scratch, shown, is_go, has_signal_file, command, .. } = self.processes[&process];
            let mut begun = Process::new(Pid::from_raw(new), number, process)?;
            (begun.scratch, begun.shown, begun.is_go) = (scratch, shown, is_go);
            (begun.has_signal_file, begun.command) = (has_signal_file, command);
            self.processes.insert(new, begun);
        }
        for (flag, process, address) in
            [(NUMBER_FOR_PARENT, process, for_parent), (NUMBER_FOR_THREAD, own_process, for_thread)]
        {
            if flags & flag != 0 {
                self.processes[&process].memory.write(address, &number.to_le_bytes());
            }
        }
        let end_word = if flags & WORD_IS_CLEARED == 0 { 0 } else { for_thread };
        self.threads.insert(new, Thread { end_word, ..Thread::new(own_process, number) });
        self.make_ready(new, Next::Run);
        let answer = AtEnd { call, task: Task::Answer(i64::from(number)) };
        if event == libc::PTRACE_EVENT_VFORK {
            self.wait(id, call, Cause::SharedMemory { process: new }, None, 0);
            return Ok(None);
        }
        Ok(Some(Next::EndCall(answer)))
    }

    /// Takes note of a new program in a process, which has one thread and other memory.
    pub fn on_new_program(&mut self, process: i32) -> io::Result<()> {
        const END: u64 = 0;
        const IGNORED: u64 = 1;
        const RANDOM: u64 = 25;
        const SHARED_FUNCTIONS: u64 = 33;
        let id = Pid::from_raw(process);
        for thread in self.threads_of(process) {
            self.forget_thread(thread);
        }
        let memory = Memory::of(id)?;
        let number = self.processes[&process].number;
        self.threads.insert(process, Thread::new(process, number));
        // Above the stack pointer stand the count of arguments, the arguments, the environment, and pairs that tell the
        // program about the kernel. All of that moves down, and makes room between it and the texts to which it points.
        let mut registers = Registers::of(id)?;
        let begin = registers.0.rsp;
        let mut address = begin + 8 * (memory.number(begin) + 2);
        while memory.number(address) != 0 {
            address += 8;
        }
        address += 8;
        let mut vdso = None;
        loop {
            match memory.number(address) {
                END => break,
                RANDOM => memory.write(memory.number(address + 8), &self.random_bytes(16)),
                SHARED_FUNCTIONS => vdso = Some(address),
                _ => {}
            }
            address += 16;
        }
        let end = address + 16;
        let scratch = end - SCRATCH_BYTES;
        if let Some(pair) = vdso
            && !replace_functions(&memory, memory.number(pair + 8), scratch + SHOWN_TIME)
        {
            // Without these functions the program asks for the time by calls.
            memory.write_numbers(pair, &[IGNORED]);
        }
        let pairs = memory.read(begin, usize::try_from(end - begin).expect("it is small"));
        memory.write(begin - SCRATCH_BYTES, &pairs);
        registers.0.rsp -= SCRATCH_BYTES;
        registers.store(id)?;
        let is_go = is_go(format!("/proc/{process}/exe").as_ref());
        if id == self.program {
            // What the process did before it became the program must not matter.
            (self.looks, self.rounds_of_looks, self.counter) = (0, 0, 0);
        }
        let input = fs::metadata(format!("/proc/{process}/fd/0"));
        if input.is_ok_and(|input| self.streams.is_input(&input)) {
            // Go does not have to ask first whether there is a line.
            self.streams.input_may_block(!is_go)?;
        }
        let own = self.processes.get_mut(&process).expect("it runs");
        own.reads_input = None;
        (own.memory, own.scratch, own.is_go) = (memory, scratch, is_go);
        // Another time than the present one, so that this one is shown.
        own.shown = ShownTime { now: Nanoseconds::MAX, ..ShownTime::default() };
        self.release_memory_of(process);
        Ok(())
    }

    /// Lets the process go on whose memory this one has used.
    fn release_memory_of(&mut self, process: i32) {
        for id in self.waiting(|cause| matches!(cause, Cause::SharedMemory { process: user } if *user == process)) {
            let call = self.threads[&id].wait().expect("it waits").call;
            let answer = Task::Answer(i64::from(self.processes[&process].number));
            self.make_ready(id, Next::EndCall(AtEnd { call, task: answer }));
        }
    }

    /// Lets a thread end, and wakes those who wait for that.
    pub fn end_thread(&mut self, id: i32) -> io::Result<()> {
        let thread = Pid::from_raw(id);
        self.free_robust_locks(id);
        let process = self.threads[&id].process;
        let end_word = self.threads[&id].end_word;
        let futex = (end_word != 0).then(|| self.futex(id, end_word, false));
        ptrace::cont(thread, None)?;
        self.forget_thread(id);
        if self.threads_of(process).is_empty() {
            return self.await_end(process);
        }
        // The kernel keeps the first thread of a process until all others have ended.
        if id != process {
            wait_for(Some(thread))?;
        }
        // The kernel clears this word soon after.
        while end_word != 0 && self.processes[&process].memory.word(end_word) != 0 {
            std::thread::yield_now();
        }
        if let Some(futex) = futex {
            self.wake(&futex, u32::MAX, 1);
        }
        Ok(())
    }

    /// Waits until a process has ended that was told to, and tells its parent.
    pub fn await_end(&mut self, process: i32) -> io::Result<()> {
        if self.processes.get(&process).is_none_or(|process| process.has_ended) {
            return Ok(());
        }
        for thread in self.threads_of(process) {
            if thread != process {
                wait_for(Some(Pid::from_raw(thread)))?;
            }
            self.forget_thread(thread);
        }
        let status = loop {
            let status = wait_for(Some(Pid::from_raw(process)))?;
            // A signal may have stopped the process before it got the one that ends it.
            if matches!(status, WaitStatus::Exited(..) | WaitStatus::Signaled(..)) {
                break status;
            }
        };
        self.note_end(process, End::of(status));
        Ok(())
    }

    /// Takes note of the end of a process.
    pub fn note_end(&mut self, process: i32, end: End) {
        if process == self.program.as_raw() {
            if !self.outlives_program() {
                self.end = Some(end);
                return;
            }
            // The number of the process may belong to another one later.
            self.program = Pid::from_raw(0);
            self.program_end = Some(end.clone());
        }
        self.note_end_of_command(process, &end);
        self.network.iter_mut().for_each(Network::forget_closed_listeners);
        self.events += 1;
        self.release_memory_of(process);
        self.timers.retain(|timer| !matches!(timer.target, Target::Signal(owner, ..) if owner == process));
        let ended = self.processes.get_mut(&process).expect("it ran");
        ended.has_ended = true;
        let parent = ended.parent;
        self.interrupt_process(parent, Signal::SIGCHLD);
    }

    /// Forgets a process when its parent knows how it ended. Returns its number.
    pub fn forget_process(&mut self, process: i32) -> i32 {
        let number = self.virtual_pid(process);
        if self.processes.get(&process).is_some_and(|process| process.has_ended) {
            self.processes.remove(&process);
        }
        number
    }

    /// Returns the futex at an address. Only private ones belong to one process by the promise of the program.
    pub fn futex(&self, thread: i32, address: u64, is_private: bool) -> Futex {
        let process = self.threads[&thread].process;
        let mapping = if is_private { None } else { mapping_at(process, address) };
        match mapping.filter(|mapping| mapping.is_shared) {
            Some(Mapping { file, place, .. }) => Futex::Shared { file, place },
            None => Futex::Private(process, address),
        }
    }
}
