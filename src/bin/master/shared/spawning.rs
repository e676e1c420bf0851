//! Chooses how nodes start: in the master's memory, as its processes, or with a user's command.

use std::path::PathBuf;
use std::time::Duration;

use splitbrain_orchestrator::{InMemory, Interruption, Spawner};
use splitbrain_os::platform::platform;
use splitbrain_process::Processes;

use crate::arguments::WallLimits;

/// Returns what starts nodes: in the master's memory, or as processes. Only the latter binds this thread to a CPU.
pub fn spawner(in_process: bool, processes: impl FnOnce() -> Processes) -> Box<dyn Spawner> {
    if in_process { Box::new(InMemory) } else { Box::new(processes()) }
}

/// Returns what starts nodes as processes of this program. They keep their files in the directory `nodes`.
pub fn processes(nodes: PathBuf, limits: &WallLimits, interruption: &Interruption) -> Processes {
    let step_limit = Duration::from_secs(limits.step);
    Processes::on_this_processor(platform().own_program(), nodes, step_limit, interruption.clone())
}

/// Returns the line of a script that makes servers run this command.
pub fn run_statement(command: &str) -> String {
    format!("run \"{}\"", command.replace('\\', "\\\\").replace('"', "\\\""))
}
