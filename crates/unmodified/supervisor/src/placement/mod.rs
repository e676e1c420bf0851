//! Gives a program the addresses that it would have without address randomization, on a host that cannot turn that off.
//!
//! | file | job |
//! |---|---|
//! | `layout.rs` | computes where Linux would have loaded a program |
//! | `loading.rs` | moves it there, before its first instruction |
//! | `syscalls.rs` | chooses the address of each later mapping |
//! | `free_ranges.rs` | searches an address space as Linux does |
//! | `state.rs` | what is remembered between syscalls |
//!
//! The additional ptrace stops are hidden from the rest of the supervisor, so threads run in the same order as on other
//! hosts.
//!
//! Deliberately missing: the differences between kernels and file systems in the alignment of large mappings, and room
//! below a mapping with `MAP_GROWSDOWN`.

mod free_ranges;
mod layout;
mod loading;
pub mod state;
mod syscalls;
