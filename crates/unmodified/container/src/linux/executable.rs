//! Replaces this process by a user's program.
//!
//! As in a shell, a text file without `#!` is a shell script. A program for another host is not, although glibc
//! treats it so.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::env::consts::{ARCH, OS};
use std::ffi::CString;
use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, iter};

use nix::libc;
use nix::unistd::execve;
use splitbrain_sys::arch::ELF_MACHINE;

use crate::command::program_command;
use crate::guard::not_started;
use crate::program_variables::program_variable;

/// How many bytes of a file show its format.
const HEADER_BYTES: u64 = 20;

/// A program and its arguments.
pub struct Executable<'a> {
    /// The program's name, and then the arguments.
    pub words: &'a [String],
    /// Whether its file is [foreign](is_foreign_program).
    pub is_foreign: bool,
}

impl<'a> Executable<'a> {
    /// Looks at the program's file. For a tracee the supervisor does that, so that these syscalls are not part of a run.
    pub(crate) fn find(words: &'a [String]) -> Self {
        let file = words.first().and_then(|name| program_paths(name).into_iter().find(|file| file.is_file()));
        Self { words, is_foreign: file.is_some_and(|file| is_foreign_program(&file)) }
    }

    /// Executes the program, whose environment `prepare` sets. Returns only on failure.
    pub fn exec(&self, prepare: impl Fn(&mut Command) -> &mut Command) -> io::Error {
        let mut command = match program_command(self.words) {
            Ok(command) => command,
            Err(error) => return error,
        };
        prepare(&mut command);
        let (name, arguments) = (&self.words[0], &self.words[1..]);
        if self.is_foreign {
            // The kernel may have an emulator for it.
            for file in program_paths(name) {
                let Err(error) = exec_without_shell(&file, &command);
                if error.raw_os_error() == Some(libc::ENOEXEC) {
                    let reason = format!("it is not a program for this host ({OS} on {ARCH}); compile it here");
                    return not_started(name, &io::Error::other(reason));
                }
            }
        }
        let mut error = command.exec();
        // glibc gives a script without `#!` to the shell, and musl does not.
        if error.raw_os_error() == Some(libc::ENOEXEC)
            && let Some(script) = program_paths(name).into_iter().find(|file| file.is_file())
        {
            error = prepare(Command::new("/bin/sh").arg(script).args(arguments)).exec();
        }
        not_started(name, &error)
    }
}

/// Returns whether a file is binary, but not a program for this host.
#[must_use]
pub fn is_foreign_program(file: &Path) -> bool {
    // If the file cannot be read, `exec` decides whether it runs.
    read_header(file).is_ok_and(|header| is_foreign(&header))
}

/// Returns the paths at which `PATH` may have a program.
#[must_use]
pub fn program_paths(name: &str) -> Vec<PathBuf> {
    let search_path = if name.contains('/') { None } else { program_variable("PATH") }.unwrap_or_default();
    env::split_paths(&search_path).map(|directory| directory.join(name)).collect()
}

fn read_header(file: &Path) -> io::Result<Vec<u8>> {
    let mut header = Vec::new();
    File::open(file)?.take(HEADER_BYTES).read_to_end(&mut header)?;
    Ok(header)
}

fn is_foreign(header: &[u8]) -> bool {
    match *header {
        [b'#', b'!', ..] => false,
        [0x7f, b'E', b'L', b'F', .., kind, _, low, high] => {
            ![libc::ET_EXEC, libc::ET_DYN].contains(&kind.into()) || u16::from_le_bytes([low, high]) != ELF_MACHINE
        }
        // A script may have binary data after its first line.
        _ => header.iter().take_while(|byte| **byte != b'\n').any(|byte| *byte == 0),
    }
}

fn exec_without_shell(file: &Path, command: &Command) -> io::Result<Infallible> {
    let mut variables: BTreeMap<_, _> = env::vars_os().collect();
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => variables.insert(name.to_owned(), value.to_owned()),
            None => variables.remove(name),
        };
    }
    let variables = variables.iter().map(|(name, value)| [name.as_bytes(), b"=", value.as_bytes()].concat());
    let variables: Vec<_> = variables.map(CString::new).collect::<Result<_, _>>()?;
    let words = iter::once(command.get_program()).chain(command.get_args());
    let words: Vec<_> = words.map(|word| CString::new(word.as_bytes())).collect::<Result<_, _>>()?;
    // Rust ignores this signal, and `Command` would restore it.
    splitbrain_sys::reset_signal_action(libc::SIGPIPE);
    Ok(execve(&CString::new(file.as_os_str().as_bytes())?, &words, &variables)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn elf(kind: u16, machine: u16) -> Vec<u8> {
        [b"\x7fELF".as_slice(), &[0; 12], &kind.to_le_bytes(), &machine.to_le_bytes()].concat()
    }

    #[test]
    fn binary_file_is_foreign_unless_built_for_this_host() {
        let cases = [
            (elf(libc::ET_EXEC, ELF_MACHINE), false),
            (elf(libc::ET_DYN, ELF_MACHINE), false),
            (b"#!/bin/sh\0".to_vec(), false),
            (b"tail $0\n\0".to_vec(), false),
            (Vec::new(), false),
            (elf(libc::ET_DYN, ELF_MACHINE + 1), true),
            (elf(libc::ET_REL, ELF_MACHINE), true),
            (b"\x7fELF\x02\x01\x01\0".to_vec(), true),
            (b"\xcf\xfa\xed\xfe\x0c\0\0\x01".to_vec(), true), // macOS
            (b"MZ\x90\0".to_vec(), true),                     // Windows
            (b"\xca\xfe\xba\xbe\0\0".to_vec(), true),         // a class of Java
        ];
        for (header, expected) in cases {
            assert_eq!(is_foreign(&header), expected, "{header:?}");
        }
    }
}
