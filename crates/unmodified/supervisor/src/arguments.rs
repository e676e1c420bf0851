//! Decodes the registers of a syscall into the named, typed arguments of its handler.
//!
//! A handler is a function such as `fn bind(supervisor, call: &Syscall, fd: Fd, address: Address, length: u32)`.
//! It declares the arguments in the kernel's order, up to the last one that it needs. A 32-bit type takes the lower half
//! of its register, as in the kernel. Decoding never fails and reads no memory, so the handler decides the order of errors.

use std::ops::Deref;

use crate::ids::{Fd, Tid, VirtualPid};
use crate::registers::Registers;
use crate::time::ClockId;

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
pub struct RawArgs(std::array::IntoIter<u64, 6>);

impl RawArgs {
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
        RawArgs(self.args().into_iter()).take()
    }
}

macro_rules! from_one_register {
    ($($type:ty = |$register:ident| $value:expr;)*) => {$(
        impl FromArgs for $type {
            fn from_args(args: &mut RawArgs) -> Self {
                let $register = args.0.next().expect("a syscall has at most six arguments");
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
