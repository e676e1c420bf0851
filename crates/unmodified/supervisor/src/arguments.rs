//! Decodes the registers of a syscall into the named, typed arguments of its handler.
//!
//! A handler is a function such as `fn bind(supervisor, call: &Syscall, fd: Fd, address: Address, length: u32)`.
//! It declares the arguments in the kernel's order, up to the last one that it needs. A 32-bit type takes the lower half
//! of its register, as in the kernel. Decoding never fails and reads no memory, so the handler decides the order of errors.
//!
//! Arguments that are also read outside their handler, such as when a wait ends, have a struct here.

use std::ops::Deref;

use crate::abi::{Address, Iovec};
use crate::ids::{Fd, Tid, VirtualPid};
use crate::registers::Registers;
use crate::time::ClockId;
use crate::timers::TimerId;
use crate::tracing::Signal;

/// A syscall at whose entry a thread has stopped.
#[derive(Clone, Copy)]
pub struct Syscall {
    pub tid: Tid,
    pub registers: Registers,
}

impl Deref for Syscall {
    type Target = Registers;

    fn deref(&self) -> &Registers {
        &self.registers
    }
}

/// The argument registers that are not yet decoded.
pub struct RawArgs {
    registers: [u64; 6],
    next: usize,
}

impl RawArgs {
    /// Skips the next argument, and returns its index, by which a handler can replace it.
    pub fn take_index(&mut self) -> usize {
        let index = self.next;
        self.next += 1;
        index
    }

    /// Decodes the next argument.
    pub fn take<T: FromArgs>(&mut self) -> T {
        T::from_args(self)
    }
}

/// A value that a syscall takes in one register, or in several consecutive ones.
pub trait FromArgs {
    fn from_args(args: &mut RawArgs) -> Self;
}

impl Registers {
    /// Decodes the first arguments of the syscall.
    pub fn decode<T: FromArgs>(&self) -> T {
        self.decode_at(0)
    }

    /// Decodes the argument at an index. This is for code that replaces one kind of argument in many syscalls.
    pub fn decode_at<T: FromArgs>(&self, index: usize) -> T {
        T::from_args(&mut RawArgs { registers: self.args(), next: index })
    }
}

macro_rules! from_one_register {
    ($($type:ty = |$register:ident| $value:expr;)*) => {$(
        impl FromArgs for $type {
            fn from_args(args: &mut RawArgs) -> Self {
                let index = args.take_index();
                let $register = args.registers[index];
                $value
            }
        }
    )*};
}

from_one_register! {
    u64 = |register| register;
    i64 = |register| register.cast_signed();
    usize = |register| register as usize;
    u32 = |register| register as u32;
    i32 = |register| register as i32;
    Fd = |register| Fd::from_arg(register);
    VirtualPid = |register| VirtualPid::from_arg(register);
    ClockId = |register| ClockId::from_arg(register);
    TimerId = |register| TimerId(register as i32);
    Signal = |register| Signal(register as i32);
}

/// A buffer: its address, and then its length.
impl FromArgs for Iovec {
    fn from_args(args: &mut RawArgs) -> Self {
        Self { iov_base: args.take(), iov_len: args.take() }
    }
}

/// A function whose parameters are some state, a call, and then the arguments `Args` of that call.
pub trait TypedHandler<State, Call, Args, Output> {
    /// Calls the function with the decoded arguments.
    fn invoke(self, state: &mut State, call: &Call) -> Output;
}

macro_rules! typed_handlers {
    ($(($($value:ident: $type:ident),*);)*) => {$(
        impl<$($type: FromArgs),*> FromArgs for ($($type,)*) {
            #[allow(unused_variables, clippy::unused_unit, reason = "a syscall may have no arguments")]
            fn from_args(args: &mut RawArgs) -> Self {
                ($(args.take::<$type>(),)*)
            }
        }

        impl<Function, State, Call, Output, $($type: FromArgs),*> TypedHandler<State, Call, ($($type,)*), Output> for Function
        where
            Function: FnOnce(&mut State, &Call, $($type),*) -> Output,
            Call: Deref<Target = Registers>,
        {
            fn invoke(self, state: &mut State, call: &Call) -> Output {
                let ($($value,)*) = call.decode::<($($type,)*)>();
                self(state, call, $($value),*)
            }
        }
    )*};
}

typed_handlers! {
    ();
    (a: A);
    (a: A, b: B);
    (a: A, b: B, c: C);
    (a: A, b: B, c: C, d: D);
    (a: A, b: B, c: C, d: D, e: E);
    (a: A, b: B, c: C, d: D, e: E, f: F);
}

/// Defines structs whose fields are consecutive arguments.
macro_rules! argument_structs {
    ($($(#[$doc:meta])* pub struct $name:ident { $($visibility:vis $field:ident: $type:ty,)* })*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy)]
        pub struct $name {
            $($visibility $field: $type,)*
        }

        impl FromArgs for $name {
            fn from_args(args: &mut RawArgs) -> Self {
                Self { $($field: args.take(),)* }
            }
        }
    )*};
}

argument_structs! {
    /// `read`, `write` and all their forms. `pointer` leads to `count` bytes or `iovec`s, or to a `msghdr`.
    pub struct TransferArgs {
        _fd: Fd,
        pub pointer: Address,
        pub count: u64,
    }

    /// `pread64`, `pwrite64` and their vectored forms. Only `preadv2` and `pwritev2` have flags.
    pub struct PositionedArgs {
        _transfer: TransferArgs,
        pub offset: u64,
        _offset_high: u64,
        pub flags: i32,
    }

    /// `sendto` and `recvfrom`. Only the latter takes the length by its address.
    pub struct DatagramArgs {
        _transfer: TransferArgs,
        pub flags: i32,
        pub address: Address,
        pub length_address: Address,
    }

    /// `sendmsg` and `recvmsg`.
    pub struct MsgArgs {
        _fd: Fd,
        pub header: Address,
        pub flags: i32,
    }

    /// `sendmmsg` and `recvmmsg`. Only the latter has a timeout.
    pub struct MmsgArgs {
        _fd: Fd,
        pub headers: Address,
        pub count: u32,
        pub flags: i32,
        pub timeout: Address,
    }

    /// `bind` and `connect`.
    pub struct BindArgs {
        _fd: Fd,
        pub address: Address,
        pub length: u32,
    }

    /// `getsockname`, `getpeername`, `accept` and `accept4`.
    pub struct SocketNameArgs {
        _fd: Fd,
        pub address: Address,
        pub length_address: Address,
    }

    /// `getsockopt` and `setsockopt`. Only the former takes the length by its address.
    pub struct SockoptArgs {
        _fd: Fd,
        pub level: i32,
        pub name: i32,
        pub value: Address,
        pub length_address: Address,
    }

    /// `splice` and `copy_file_range`.
    pub struct CopyArgs {
        pub from: Fd,
        pub from_offset: Address,
        pub to: Fd,
        pub to_offset: Address,
        pub length: u64,
        pub flags: u64,
    }

    /// `fcntl`.
    pub struct FcntlArgs {
        pub fd: Fd,
        pub command: i32,
        pub arg: u64,
    }

    /// `futex`, with the names of futex(2). Some operations take a number in place of the timeout.
    pub struct FutexArgs {
        pub uaddr: Address,
        pub op: i32,
        pub val: u32,
        pub timeout: Address,
        pub uaddr2: Address,
        pub val3: u32,
    }

    /// `clock_nanosleep`.
    pub struct ClockNanosleepArgs {
        pub clock: ClockId,
        pub flags: i32,
        pub time: Address,
        pub remaining: Address,
    }

    /// A signal mask that a syscall sets while it waits.
    pub struct SigmaskArgs {
        pub address: Address,
        pub size: u64,
    }

    /// `ppoll`.
    pub struct PpollArgs {
        pub pollfds: Address,
        pub count: u32,
        pub timeout: Address,
        pub sigmask: SigmaskArgs,
    }

    /// `select` and `pselect6`. Only the latter has `sigmask`, which points to the address and the size of a mask.
    pub struct SelectArgs {
        pub count: i32,
        pub readfds: Address,
        pub writefds: Address,
        pub exceptfds: Address,
        pub timeout: Address,
        pub sigmask: Address,
    }

    /// `epoll_wait` and `epoll_pwait`. Only the latter has a mask.
    pub struct EpollWaitArgs {
        pub fd: Fd,
        pub events: Address,
        pub room: i32,
        pub timeout_ms: i32,
        pub sigmask: SigmaskArgs,
    }

    /// `io_getevents`.
    pub struct GeteventsArgs {
        pub context: Address,
        pub min: i64,
        pub max: i64,
        pub events: Address,
        pub timeout: Address,
    }

    /// `mmap`.
    pub struct MmapArgs {
        _address: Address,
        _length: u64,
        pub protection: i32,
        pub flags: i32,
        pub fd: Fd,
        pub offset: u64,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode<T: FromArgs>(registers: [u64; 6]) -> T {
        RawArgs { registers, next: 0 }.take()
    }

    #[test]
    fn narrow_types_ignore_the_upper_half() {
        const REGISTER: u64 = 0x1234_5678_ffff_ffff;
        let decoded: (i32, u32, Fd, VirtualPid, Address) = decode([REGISTER; 6]);
        assert_eq!(decoded, (-1, u32::MAX, Fd(-1), VirtualPid(-1), REGISTER));
    }

    #[test]
    fn nested_struct_takes_consecutive_registers() {
        let args: PositionedArgs = decode([10, 11, 12, 13, 14, 15]);
        assert_eq!(args.offset, 13);
        assert_eq!(args.flags, 15);
    }
}
