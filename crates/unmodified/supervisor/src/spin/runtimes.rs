//! Recognizes runtimes, and starts Java and Node.js with the option that makes their waiting loops cycles.
//!
//! Both count the rounds of a loop until another thread has compiled it, and that thread gets no turn.
//! With the option they wait for the compiler. It is an argument, because the JVM announces options
//! from the environment, and Node.js refuses this one there.
//!
//! Only programs under `network=localhost` get it. They are mostly course projects, which often wait in loops. A
//! large server would only lose time, because it would also wait for the compilation of code that it hardly uses.

use crate::abi::{Address, NULL, Plain as _, encode_all};
use crate::code::file::CodeFiles;
use crate::ids::Tid;
use crate::maps::code_mappings;
use crate::memory::UserMemory;
use crate::spin::state::LoopRuntime;
use crate::tasks::Tasks;

/// So many pointers fit into the scratch area, with the option.
const MAX_ARGUMENTS: usize = 500;
const POINTER_BYTES: usize = size_of::<Address>();

/// Returns the option for the program at a path.
fn option_for(path: &[u8]) -> Option<&'static str> {
    match path.rsplit(|byte| *byte == b'/').next()? {
        b"java" => Some("-Xbatch"),
        b"node" | b"nodejs" => Some("--no-concurrent-recompilation"),
        _ => None,
    }
}

fn go_runtime(tid: Tid) -> Option<LoopRuntime> {
    code_mappings(tid.as_pid()).iter().find_map(|mapping| {
        let file = CodeFiles::default().of(mapping)?;
        let select = &file.functions.iter().find(|it| it.symbol.as_deref() == Some("runtime.selectgo"))?.addresses;
        let start = file.mapped_address(select.start, mapping)?;
        Some(LoopRuntime::Go { select: start..start + (select.end - select.start) })
    })
}

fn python_runtime(tid: Tid) -> Option<LoopRuntime> {
    // This fails only if the process is gone or hidden, and it is then treated like any other program.
    let executable = std::fs::read_link(format!("/proc/{tid}/exe")).ok()?;
    executable.file_name()?.as_encoded_bytes().starts_with(b"python").then_some(LoopRuntime::Cpython)
}

/// Returns the runtime of a thread's process, which is recognized at the first call.
pub(super) fn runtime_of(tasks: &Tasks, tid: Tid) -> &LoopRuntime {
    let process = tasks.process_of(tid);
    let recognize = if process.is_go { go_runtime } else { python_runtime };
    process.spin.runtime.get_or_init(|| recognize(tid).unwrap_or(LoopRuntime::Other))
}

/// The arguments of an `execve` that lack the option of their runtime.
pub(super) struct MissingOption {
    option: &'static str,
    /// With the final null pointer.
    argv: Vec<Address>,
}

impl MissingOption {
    /// Returns `None` if the program at `path` needs no option, has it already, or has too many arguments.
    pub fn find(memory: UserMemory<'_>, path: &[u8], argv: Address) -> Option<Self> {
        let option = option_for(path)?;
        let pointers = memory.read_prefix(argv, MAX_ARGUMENTS * POINTER_BYTES);
        let mut argv: Vec<_> = pointers.chunks_exact(POINTER_BYTES).map(Address::decode).collect();
        let argc = argv.iter().position(|pointer| *pointer == NULL)?;
        if argc == 0 {
            return None;
        }
        argv.truncate(argc + 1);
        // A wrapper script may have the name of the runtime, and pass its arguments on.
        if memory.read_string(argv[1], option.len() + 1).is_ok_and(|first| first == option.as_bytes()) {
            return None;
        }
        Some(Self { option, argv })
    }

    /// Returns the bytes to write at `start`: an `argv` with the option as its first argument, and then the option.
    pub fn encode_at(mut self, start: Address) -> Vec<u8> {
        let argv_bytes = (self.argv.len() + 1) * POINTER_BYTES;
        self.argv.insert(1, start + argv_bytes as u64);
        [&encode_all(&self.argv), self.option.as_bytes(), &[0]].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_runtimes_themselves_get_an_option() {
        let paths = ["/usr/bin/java", "node", "/usr/bin/javac", "/opt/java/run", "./mynode"];
        assert_eq!(paths.map(|path| option_for(path.as_bytes()).is_some()), [true, true, false, false, false]);
    }
}
