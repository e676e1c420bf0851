//! Executes a program by the host's path, without showing it that path.
//!
//! The kernel would pass it to the interpreter of a script, and derive the name of the process and `AT_EXECFN` from it.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use rustix::fs::{Access, access};
use rustix::io::Errno;

use crate::abi::{Address, NULL, encode_all};
use crate::ids::Fd;
use crate::machine::path_walk::LastLink;
use crate::memory::UserMemory;
use crate::namespaces::staging::KernelCall;
use crate::namespaces::state::PathArgument;
use crate::state::Supervisor;

/// The kernel's limits: how much of a script it reads, and how many scripts may be each other's interpreters.
const HEAD_BYTES: u64 = 256;
const MAX_SCRIPTS: usize = 5;
/// Room for the option that `spin/runtimes.rs` inserts.
const MAX_OPTION_BYTES: u64 = 256;
/// More pointers than fit into the kernel's limit for arguments.
const MAX_ARGUMENTS: u64 = 1 << 20;

/// `execve` and `execveat`.
pub fn execve(supervisor: &mut Supervisor, call: &mut KernelCall, paths: &[PathArgument]) -> Result<(), Errno> {
    let [PathArgument { index, given, resolved }] = paths else { return Ok(()) };
    let tid = call.tid;
    let dirfd = if *index == 0 { Fd::CWD } else { call.registers.fd() };
    let name = match dirfd == Fd::CWD || given.starts_with(b"/") {
        true => given.clone(),
        false => [format!("/dev/fd/{dirfd}/").as_bytes(), given].concat(),
    };
    // For a script, these words replace the first argument.
    let mut words = vec![name.clone()];
    let mut program = resolved.clone();
    let mut is_redirected = resolved.is_redirected;
    for depth in 0.. {
        let Some(line) = interpreter_line(&program.on_host) else { break };
        if depth == MAX_SCRIPTS {
            return Err(Errno::LOOP);
        }
        program = supervisor.resolve_mounts(tid, &line[0], LastLink::Follow).ok_or(Errno::NOENT)?;
        is_redirected |= program.is_redirected;
        words.splice(..0, line);
    }
    if program.on_host.is_file() {
        supervisor.redirection_mut().paths.prefer(&program);
    }
    if !is_redirected {
        return Ok(());
    }
    let argv: Address = call.registers.decode_at(index + 1);
    if argv == supervisor.scratch(tid) {
        // The handler has put the pointers there, and after them the option that it has inserted.
        let option = read_pointers(supervisor.memory(tid), argv)?[1];
        call.skip_scratch_to(option - argv + MAX_OPTION_BYTES);
    }
    if words.len() > 1 {
        replace_first_argument(supervisor, call, index + 1, &words)?;
    }
    // The padding makes room for `name` at `AT_EXECFN`.
    let padding = b"/".repeat(name.len().saturating_sub(program.host_bytes().len()));
    let address = call.stage_string(supervisor, &[&padding, program.host_bytes()].concat())?;
    call.set_arg(*index, address);
    let pid = supervisor.tasks[tid].pid;
    supervisor.redirection_mut().executed_paths.insert(pid, name);
    // Only a failed `execve` returns.
    call.at_exit(move |supervisor, _| drop(supervisor.redirection_mut().executed_paths.remove(&pid)));
    Ok(())
}

fn replace_first_argument(
    supervisor: &Supervisor,
    call: &mut KernelCall,
    index: usize,
    words: &[Vec<u8>],
) -> Result<(), Errno> {
    let given = read_pointers(supervisor.memory(call.tid), call.registers.decode_at(index))?;
    let mut argv = words.iter().map(|word| call.stage_string(supervisor, word)).collect::<Result<Vec<_>, _>>()?;
    argv.extend(given.into_iter().skip(1).chain([NULL]));
    let address = call.stage(supervisor, &encode_all(&argv))?;
    call.set_arg(index, address);
    Ok(())
}

/// Reads an array up to its null pointer.
fn read_pointers(memory: UserMemory<'_>, array: Address) -> Result<Vec<Address>, Errno> {
    let mut pointers = Vec::new();
    for index in 0..MAX_ARGUMENTS {
        match memory.read_optional(array + index * size_of::<Address>() as u64)? {
            None | Some(NULL) => return Ok(pointers),
            Some(pointer) => pointers.push(pointer),
        }
    }
    Err(Errno::TOOBIG)
}

/// Returns the interpreter of an executable script, and its argument if it has one.
fn interpreter_line(path: &Path) -> Option<Vec<Vec<u8>>> {
    if !path.is_file() || access(path, Access::EXEC_OK).is_err() {
        return None;
    }
    let mut head = Vec::with_capacity(HEAD_BYTES as usize);
    File::open(path).ok()?.take(HEAD_BYTES - 1).read_to_end(&mut head).ok()?;
    parse_interpreter_line(&head)
}

/// Follows `fs/binfmt_script.c`, for which a carriage return is no whitespace.
fn parse_interpreter_line(head: &[u8]) -> Option<Vec<Vec<u8>>> {
    let is_space = |byte: &u8| b" \t".contains(byte);
    let trim = |text: &[u8]| {
        Some(text[text.iter().position(|it| !is_space(it))?..=text.iter().rposition(|it| !is_space(it))?].to_vec())
    };
    let line = trim(head.strip_prefix(b"#!")?.split(|byte| b"\n\0".contains(byte)).next()?)?;
    Some(line.splitn(2, is_space).filter_map(trim).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_has_an_interpreter_and_at_most_one_argument() {
        let parse = |head: &str| Some(String::from_utf8(parse_interpreter_line(head.as_bytes())?.join(&b'|')).unwrap());
        assert_eq!(parse("#! /bin/env \t-S a  b \necho").unwrap(), "/bin/env|-S a  b");
        assert_eq!(parse("#!/bin/sh\r\n").unwrap(), "/bin/sh\r");
        assert_eq!(["#! \n/bin/sh", "\x7fELF", ""].map(parse), [None, None, None]);
    }
}
