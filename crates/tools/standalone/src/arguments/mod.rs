//! The command lines of `server` and `client`. They are here because `master man` describes them too.

mod bench;
mod client;
mod server;

pub use bench::{BenchArguments, BenchFormat, refuse_foreign};
pub use client::{ClientArguments, ClientSubcommand};
pub use server::{RestoreArguments, ServerArguments, ServerSubcommand, default_data};
