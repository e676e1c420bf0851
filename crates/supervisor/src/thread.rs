//! A thread of the program: what it does, what becomes of its calls, and what it waits for.

use std::os::fd::OwnedFd;
use std::rc::Rc;

use crate::registers::Registers;
use crate::time::Nanoseconds;
use crate::tracing::Signal;

/// A thread of the program.
#[derive(Debug)]
pub(super) struct Thread {
    /// The virtual pid, which the program sees. Real pids differ in each run.
    pub number: i32,
    /// The real pid of the process to which the thread belongs.
    pub process: i32,
    pub state: State,
    /// The word that is cleared when the thread ends, for those who wait for that; 0 for none.
    pub end_word: u64,
    /// The address of its list of robust locks, which others get when it ends; 0 for none.
    pub robust_locks: u64,
    /// The wait that was broken off, until the thread makes its call again.
    pub interrupted: Option<Wait>,
    /// Whether the file of its next call was found ready, so that the call cannot wait.
    pub may_read: bool,
}

/// What a thread does.
#[derive(Debug)]
pub(super) enum State {
    /// It goes on like this when its turn comes.
    Ready(Next),
    /// It stands in its call. With `Cause::Files` the kernel has tried the call in vain, and it is made again; with the other
    /// causes the kernel has not begun it.
    Waits(Wait),
}

/// How a stopped thread goes on.
#[derive(Debug)]
pub(super) enum Next {
    /// With the registers with which it stopped.
    Run,
    /// With other registers.
    RunWith(Registers),
    /// With a signal.
    RunWithSignal(Signal),
    /// Into the handler of a signal, where it stops before the first instruction.
    EnterHandler(Signal),
    /// Until the kernel has carried out the call. `AtEnd` is what remains to be done then.
    EndCall(AtEnd),
}

/// What becomes of a call.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a decision is carried out at once, and never stored")]
pub(super) enum Decision {
    /// The kernel carries it out.
    Make,
    /// The kernel carries it out with these registers. Something remains to be done after that.
    MakeAs(Registers, AtEnd),
    /// The thread goes on with this result, without the kernel.
    Answer(i64),
    /// The thread waits. At the deadline the call ends as the kernel would end it.
    Wait(Cause, Option<Nanoseconds>),
    /// The thread waits for a time, and goes on with this result.
    WaitFor(Nanoseconds, i64),
    /// Virtual time cannot answer this.
    GiveUp(&'static str),
}

/// What remains to be done when the kernel has carried out a call in another form than the program made it.
#[derive(Clone, Debug)]
pub(super) struct AtEnd {
    /// The registers at the call of the program, which finds its own arguments again.
    pub call: Registers,
    pub task: Task,
}

/// The task that remains at the end of a call.
#[derive(Clone, Debug)]
pub(super) enum Task {
    /// Nothing but to give the program its own arguments back.
    RestoreArguments,
    /// To write these bytes into the memory, by address.
    Write(Vec<(u64, Vec<u8>)>),
    /// To write this into the empty file that the call has made in place of opening one.
    FillFile(FileContent),
    /// To write this code at this distance from the address that the call has returned.
    WriteCode(u64, &'static [u8]),
    /// To write the rest of what a call has to write. The thread now stands at the beginning of a call for that. So many
    /// bytes were written before.
    EnterRest(u64),
    /// To add what this call has written to the bytes that were written before.
    WriteRest(u64),
    /// To record the clock of the timerfd that the syscall has created.
    NoteTimerFile,
    /// To take note of the socket that the call has made, or of the connection that it has accepted.
    NoteSocket,
    NoteConnection,
    /// To write the sender of the datagram that the call has read, at this address if it is named in a `msghdr`.
    NoteDatagram {
        name: u64,
    },
    /// To replace the real pid in the result by the virtual one.
    GiveNumber,
    /// To answer with this result.
    Answer(i64),
    /// To await the end of these processes, which the call has killed.
    AwaitEnd(Vec<i32>),
    /// To find out whether the call, which did not wait, has found anything. If not, the thread waits until something has
    /// happened, and makes the call again.
    Look(Look),
    /// To let the thread read its file if that has something to read. The kernel was asked for that.
    Read,
}

/// The content of a file that would differ in each run.
#[derive(Clone, Debug)]
pub(super) enum FileContent {
    Text(Vec<u8>),
    /// Random numbers, of which a read gets as many as it wants.
    Random(Vec<u8>),
}

/// A call that was carried out without waiting.
#[derive(Clone, Debug)]
pub(super) struct Look {
    pub deadline: Option<Nanoseconds>,
    /// The bytes that the call overwrites if it finds nothing, by address.
    pub sets: Vec<(u64, Vec<u8>)>,
    pub answer: LookAnswer,
}

/// How a call says that it has found nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LookAnswer {
    /// By this result.
    Result(i64),
    /// By the result 0. Any other is the number of a process that has ended.
    Child,
    /// By the error `EAGAIN`. Otherwise a signal has come, with its `siginfo` at this address, if that is not 0.
    Signal(u64),
    /// By an empty `siginfo` at this address. Any other names a process that has ended.
    Siginfo(u64),
}

/// The wait of a thread in a call.
#[derive(Clone, Debug)]
pub(super) struct Wait {
    /// The registers at the call.
    pub call: Registers,
    pub cause: Cause,
    /// When the call ends without success; `None` for never.
    pub deadline: Option<Nanoseconds>,
    /// The result of the call at the deadline.
    pub at_deadline: i64,
    /// The position of this wait among all waits: who has waited longest goes on first.
    pub since: u64,
}

/// What a thread waits for.
#[derive(Clone, Debug)]
pub(super) enum Cause {
    /// A wake of this futex, by a caller whose mask has a bit in common.
    Futex { futex: Futex, mask: u32 },
    /// Its deadline, or a signal.
    Time,
    /// A later time: it has asked for the time again and again.
    Clock,
    /// An answer to the question for a connection, for the socket with this cookie.
    Connection { cookie: u64 },
    /// A line on standard input, which the call reads.
    Input,
    /// A line on standard input, for a call that only asks whether there is one. `found` are the bytes with which the call
    /// says so, by address.
    InputLook { found: Vec<(u64, Vec<u8>)> },
    /// Something to read in this file, of which the supervisor has a copy: an event, if it is one of `epoll`. There was nothing
    /// when `seen` counted what had happened.
    Readable { copy: Rc<OwnedFd>, seen: u64 },
    /// Anything that a call can find. The call is made again when something has happened that may have changed the
    /// answer: `seen` counts what had happened before. `sets` are the bytes that the call has overwritten, by address.
    Files { seen: u64, sets: Vec<(u64, Vec<u8>)> },
    /// Room in this file, of which the supervisor has a copy. The thread has written so many bytes before.
    Room { file: Rc<OwnedFd>, written: u64 },
    /// A `SIGCONT`. Another signal has stopped its process.
    Continuation,
    /// The end of a process that uses the memory of this one, or its change into another program.
    SharedMemory { process: i32 },
}

/// A word by which threads wait for each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Futex {
    /// In the memory of a process, by its number and the address.
    Private(i32, u64),
    /// In memory that several processes may share: the device and the inode of the file behind it, and the place in that.
    Shared { file: String, place: u64 },
}

impl Thread {
    pub fn new(process: i32, number: i32) -> Self {
        let state = State::Ready(Next::Run);
        Self { number, process, state, end_word: 0, robust_locks: 0, interrupted: None, may_read: false }
    }

    /// Takes what the thread does next, now that its turn has come.
    pub fn take_next(&mut self) -> Next {
        match &mut self.state {
            State::Ready(next) => std::mem::replace(next, Next::Run),
            State::Waits(_) => Next::Run,
        }
    }

    pub fn wait(&self) -> Option<&Wait> {
        if let State::Waits(wait) = &self.state { Some(wait) } else { None }
    }
}
