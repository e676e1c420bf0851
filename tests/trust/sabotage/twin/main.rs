//! The program that the sabotage test runs, with or without a bug. It is compiled on its own, without dependencies,
//! because an interpreter would take longer to start than the rest of a run.
//!
//! | arguments | program |
//! |---|---|
//! | `lockstep [COLLECTION]`, `maelstrom [COLLECTION]` | a replicated store that serves every workload |
//! | `console DIRECTORY ID PEERS` | a register on disk, with a console |
//! | `get DIRECTORY`, `intact DIRECTORY` | commands for `exec` that read this register |
//! | `order LINE...` | a test for `drive` |

mod bug;
mod chain;
mod driver;
mod json;
mod register;
mod server;
mod state;

use std::process::ExitCode;

fn main() -> ExitCode {
    bug::note("started");
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let collection = arguments.get(1).map_or("", String::as_str);
    match arguments[0].as_str() {
        "lockstep" => server::serve_in_lockstep(collection),
        "maelstrom" => server::serve_with_own_clock(collection),
        "console" => register::console(&arguments[1], &arguments[2], &arguments[3]),
        "get" => return register::get(&arguments[1]),
        "intact" => return register::check_intact(&arguments[1]),
        "order" => driver::order_each(&arguments[1..]),
        other => panic!("unknown mode {other}"),
    }
    ExitCode::SUCCESS
}
